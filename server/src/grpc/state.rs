//! `raft.StateService`: the internal state of a node, for external checkers.

use std::sync::Arc;

use proto::raft::state_service_server::StateService;
use proto::raft::{DumpStateRequest, DumpStateResponse, RoleChange as WireChange, WatchRoleRequest};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Request, Response, Status};

use super::deadline;
use super::refusal::{failure_status, not_executed};
use crate::node::{Handle, RoleChange, RolesReader, role};
use crate::raft::NodeId;
use crate::transport::Members;

/// Most concurrent `WatchRole` streams on one node.
const ROLE_WATCHES_MAX: usize = 256;

/// `raft.StateService`, served by one node.
pub(crate) struct StateHandler {
    node: Handle,
    members: Arc<Members>,
    role_watches: Arc<Semaphore>,
}

impl StateHandler {
    pub(crate) fn new(node: Handle, members: Arc<Members>) -> StateHandler {
        StateHandler { node, members, role_watches: Arc::new(Semaphore::new(ROLE_WATCHES_MAX)) }
    }
}

#[tonic::async_trait]
impl StateService for StateHandler {
    type WatchRoleStream = ReceiverStream<Result<WireChange, Status>>;

    async fn dump_state(
        &self,
        request: Request<DumpStateRequest>,
    ) -> Result<Response<DumpStateResponse>, Status> {
        let deadline = deadline::of(&request);
        let index = request.into_inner().digest_index;
        let dump = self.node.dump(index, deadline).await;
        dump.map(Response::new).map_err(failure_status)
    }

    async fn watch_role(
        &self,
        _: Request<WatchRoleRequest>,
    ) -> Result<Response<Self::WatchRoleStream>, Status> {
        let permit = self.role_watches.clone().try_acquire_owned().map_err(|_| {
            let text = format!("this node already serves {ROLE_WATCHES_MAX} role watches; retry later");
            not_executed(Code::ResourceExhausted, &text)
        })?;
        let (changes, stream) = mpsc::channel(16);
        let roles = self.node.roles().clone();
        tokio::spawn(follow(roles, self.members.clone(), changes, permit));
        Ok(Response::new(ReceiverStream::new(stream)))
    }
}

/// Forwards every role change until the client disconnects, falls too far behind, or the node stops.
async fn follow(
    roles: RolesReader,
    members: Arc<Members>,
    changes: mpsc::Sender<Result<WireChange, Status>>,
    _permit: OwnedSemaphorePermit,
) {
    let mut latest = roles.latest();
    let mut seen = 0;
    loop {
        let waited = tokio::select! {
            waited = latest.wait_for(|latest| *latest > seen) => waited.map(drop),
            () = changes.closed() => return,
        };
        if waited.is_err() {
            return;
        }
        let Some(new_changes) = roles.after(seen) else {
            let text = "the client read too slowly and missed changes; start a new watch";
            let _ = changes.send(Err(Status::out_of_range(text))).await;
            return;
        };
        for change in new_changes {
            seen = change.sequence;
            if changes.send(Ok(change_to_wire(change, &members))).await.is_err() {
                return;
            }
        }
    }
}

fn change_to_wire(change: RoleChange, members: &Members) -> WireChange {
    let name = |id: Option<NodeId>| id.map(|id| members.name_and_address(id).0).unwrap_or_default();
    WireChange {
        sequence: change.sequence,
        time_ns: change.time_ns,
        term: change.term,
        role: role(change.role).into(),
        voted_for: name(change.vote),
        leader_id: name(change.leader),
    }
}
