//! The node: one task that owns the replica, the links to peers and the queue to the log, and the handle through which
//! requests reach it.
//!
//! In each turn, the task passes all events that have arrived to the [`Replica`](crate::replica::Replica), and then
//! carries out the effects that it returns: sends messages, submits log entries to the log's thread, answers requests.
//! It never waits for the disk or for a peer, and makes no protocol decisions: this module holds only queues, links,
//! files, threads, messages for people, and what the node reports about itself.

mod admin;
mod driver;
mod frozen;
mod identity;
mod inbox;
mod leaderless;
mod links;
mod quarantine;
mod requests;
mod roles;
mod service;
mod slow_reads;
mod snapshots;
mod status;
mod ticks;

pub use admin::{Admin, AdminDone, MemberChange};
pub(crate) use driver::{Driver, Parts};
pub(crate) use frozen::FrozenState;
pub(crate) use inbox::Inbox;
pub(crate) use quarantine::Evidence;
pub use requests::{
    Answer, ClientRequest, Clients, EventsRequest, Failure, Found, NodeRequest, Query, Read, ReadRequest,
    Responder, ResultValue,
};
pub(crate) use roles::{RoleChange, Roles, RolesReader};
pub use service::{Directory, Service};
pub use slow_reads::SlowReads;
pub(crate) use snapshots::SnapshotManager;
pub use status::header;
pub(crate) use status::role;

use std::sync::Arc;

use proto::raft::{Consistency, DumpStateResponse, GetClusterStatusResponse, GetMembershipResponse};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

use crate::kv::{Events, TooOld};
use crate::raft::{Index, Term};

/// Client requests, or batches of them, queued for the node. Further ones are refused. The replica limits how many operations wait.
pub(crate) const REQUESTS_MAX: usize = 16 << 10;
/// Status queries and admin requests queued for the node.
pub(crate) const CONTROL_MAX: usize = 256;

/// Sends requests to the node's task.
#[derive(Clone)]
pub(crate) struct Handle {
    requests: mpsc::Sender<ClientRequest>,
    control: mpsc::Sender<Control>,
    applied: watch::Receiver<Index>,
    roles: RolesReader,
}

impl Handle {
    pub(crate) fn new(
        requests: mpsc::Sender<ClientRequest>,
        control: mpsc::Sender<Control>,
        applied: watch::Receiver<Index>,
        roles: RolesReader,
    ) -> Handle {
        Handle { requests, control, applied, roles }
    }

    /// Submits a request and waits for its result.
    pub(crate) async fn request(
        &self,
        request: NodeRequest,
        deadline: Option<Instant>,
    ) -> Result<Answer<ResultValue>, Failure> {
        let (reply, answer) = Responder::one();
        let is_write = request.is_write();
        self.submit(ClientRequest::new(request, deadline, reply))?;
        await_reply(answer, deadline, Failure::late(is_write), Failure::dropped(is_write)).await?
    }

    /// Reads with the given consistency.
    pub(crate) async fn read(
        &self,
        query: Query,
        consistency: Consistency,
        deadline: Option<Instant>,
    ) -> Result<Answer<Found>, Failure> {
        let answer = self.request(NodeRequest::Read(query, consistency), deadline).await?;
        Ok(answer.map(ResultValue::into_found))
    }

    /// Submits several requests at once. Each has its own responder.
    pub(crate) fn batch(&self, requests: Vec<ClientRequest>) -> Result<(), Failure> {
        self.submit(ClientRequest::Several(requests))
    }

    /// The changes of keys with a prefix, from an index on.
    pub(crate) async fn events(
        &self,
        prefix: String,
        from: Index,
        bytes_max: usize,
    ) -> Result<(Term, Result<Events, TooOld>), Failure> {
        let (reply, answer) = oneshot::channel();
        self.submit(ClientRequest::Events(EventsRequest { prefix, from, bytes_max, reply }))?;
        answer.await.map_err(|_| Failure::Stopping)
    }

    /// The index of the last applied entry, as it advances.
    pub(crate) fn applied(&self) -> watch::Receiver<Index> {
        self.applied.clone()
    }

    /// The changes of this node's role.
    pub(crate) fn roles(&self) -> &RolesReader {
        &self.roles
    }

    /// Completes when the node has stopped and no longer answers.
    pub(crate) async fn stopped(&self) {
        self.requests.closed().await;
    }

    /// Whether the node has stopped and no longer answers.
    pub(crate) fn has_stopped(&self) -> bool {
        self.requests.is_closed()
    }

    /// The node's view of itself and its peers.
    pub(crate) async fn status(
        &self,
        deadline: Option<Instant>,
    ) -> Result<GetClusterStatusResponse, Failure> {
        self.query(Control::Status, deadline).await
    }

    /// The internal state for external checkers.
    pub(crate) async fn dump(
        &self,
        digest_index: Index,
        deadline: Option<Instant>,
    ) -> Result<DumpStateResponse, Failure> {
        self.query(|reply| Control::Dump(digest_index, reply), deadline).await
    }

    /// The members of the cluster.
    pub(crate) async fn membership(
        &self,
        deadline: Option<Instant>,
    ) -> Result<GetMembershipResponse, Failure> {
        self.query(Control::Membership, deadline).await?
    }

    /// A copy of everything applied, without using the disk. Waits while a snapshot or an older copy is in use.
    pub(crate) async fn frozen_state(&self) -> Result<Arc<FrozenState>, Failure> {
        self.query(Control::Freeze, None).await
    }

    /// Changes the cluster, or takes a snapshot. Completes when that is done.
    pub(crate) async fn admin(&self, admin: Admin, deadline: Option<Instant>) -> Result<AdminDone, Failure> {
        let answer = self.send_control(|reply| Control::Admin(admin, reply))?;
        // From here on the request may be executed at any moment.
        await_reply(answer, deadline, Failure::late(true), Failure::dropped(true)).await?
    }

    /// Transfers leadership away if this node leads, finishes pending work and stops.
    pub(crate) async fn stop(&self) {
        // If the queue is closed, the node has stopped already.
        let _ = self.control.send(Control::Stop).await;
    }

    async fn query<T>(
        &self,
        control: impl FnOnce(oneshot::Sender<T>) -> Control,
        deadline: Option<Instant>,
    ) -> Result<T, Failure> {
        let answer = self.send_control(control)?;
        let late = Failure::DeadlineExceeded { begun: false };
        await_reply(answer, deadline, late, Failure::Stopping).await
    }

    fn send_control<T>(
        &self,
        control: impl FnOnce(oneshot::Sender<T>) -> Control,
    ) -> Result<oneshot::Receiver<T>, Failure> {
        let (reply, answer) = oneshot::channel();
        self.control.try_send(control(reply)).map_err(queue_error)?;
        Ok(answer)
    }

    fn submit(&self, request: ClientRequest) -> Result<(), Failure> {
        self.requests.try_send(request).map_err(queue_error)
    }
}

fn queue_error<T>(error: mpsc::error::TrySendError<T>) -> Failure {
    match error {
        mpsc::error::TrySendError::Full(_) => Failure::Overloaded,
        mpsc::error::TrySendError::Closed(_) => Failure::Stopping,
    }
}

/// Waits for a reply. Returns `late` if the deadline passes first, and `dropped` if the sender is gone.
async fn await_reply<T>(
    answer: oneshot::Receiver<T>,
    deadline: Option<Instant>,
    late: Failure,
    dropped: Failure,
) -> Result<T, Failure> {
    match deadline {
        None => answer.await.map_err(|_| dropped),
        Some(deadline) => match tokio::time::timeout_at(deadline, answer).await {
            Ok(answer) => answer.map_err(|_| dropped),
            Err(_) => Err(late),
        },
    }
}

/// Requests that must get through even when the node is overloaded with client requests.
pub(crate) enum Control {
    Status(oneshot::Sender<GetClusterStatusResponse>),
    Dump(Index, oneshot::Sender<DumpStateResponse>),
    Membership(oneshot::Sender<Result<GetMembershipResponse, Failure>>),
    Admin(Admin, oneshot::Sender<Result<AdminDone, Failure>>),
    Freeze(oneshot::Sender<Arc<FrozenState>>),
    Stop,
}

impl Control {
    /// Whether the caller no longer waits. Then the request is dropped.
    fn is_abandoned(&self) -> bool {
        match self {
            Control::Status(reply) => reply.is_closed(),
            Control::Dump(_, reply) => reply.is_closed(),
            Control::Membership(reply) => reply.is_closed(),
            Control::Admin(_, reply) => reply.is_closed(),
            Control::Freeze(reply) => reply.is_closed(),
            Control::Stop => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn handle(room: usize) -> (Handle, mpsc::Receiver<Control>) {
        let (control_in, control) = mpsc::channel(room);
        let (requests, _) = mpsc::channel(1);
        let (_, applied) = watch::channel(0);
        let handle = Handle::new(requests, control_in, applied, Roles::new().reader());
        (handle, control)
    }

    fn snapshot() -> Admin {
        Admin::Snapshot
    }

    #[tokio::test]
    async fn a_lost_reply_leaves_only_a_change_in_doubt() {
        let (node, mut control) = handle(4);
        let dropping = tokio::spawn(async move { while control.recv().await.is_some() {} });
        assert_eq!(node.admin(snapshot(), None).await.unwrap_err(), Failure::Interrupted);
        assert_eq!(node.status(None).await.unwrap_err(), Failure::Stopping);
        dropping.abort();
        let _ = dropping.await;
        let refused = node.admin(snapshot(), None).await.unwrap_err();
        assert_eq!(refused, Failure::Stopping, "never received, so not executed");
    }

    #[tokio::test]
    async fn calls_to_a_busy_node_end_at_the_deadline() {
        let (node, _control) = handle(8);
        let soon = Some(Instant::now());
        let late = |begun| Failure::DeadlineExceeded { begun };
        assert_eq!(node.status(soon).await.unwrap_err(), late(false));
        assert_eq!(node.dump(0, soon).await.unwrap_err(), late(false));
        assert!(node.membership(soon).await.is_err_and(|failure| failure == late(false)));
        assert_eq!(node.admin(snapshot(), soon).await.unwrap_err(), late(true));
    }

    #[tokio::test]
    async fn a_full_queue_refuses_and_does_not_grow() {
        let (node, _control) = handle(2);
        let soon = || Some(Instant::now());
        for _ in 0..2 {
            assert!(matches!(node.status(soon()).await, Err(Failure::DeadlineExceeded { .. })));
        }
        assert_eq!(node.status(soon()).await.unwrap_err(), Failure::Overloaded);
        assert_eq!(node.admin(snapshot(), soon()).await.unwrap_err(), Failure::Overloaded);
    }
}
