//! Membership changes: a new node joins, becomes a voter, and is removed again.
//!
//! This happens in the background, so that other faults can coincide with the changes.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use loadgen::RunClock;
use proto::raft::{
    AddMemberRequest, MemberRole, MembershipChanged, PromoteMemberRequest, RemoveMemberRequest,
};
use record::answers::OperatorRequest;
use record::requests::Act;
use reports::record::Evidence;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};
use tonic::Status;

use super::admin::{client, members, with_timeout};
use super::operator_calls::recorded;
use crate::cluster::{Cluster, ClusterError};
use crate::monitor::Monitor;
use crate::testbed::{MEMBERSHIP_TIMEOUT, Occurrence, evidence_of};

/// The pause before a refused change is requested again.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// The direct address of each node, updated when a node moves.
type Addresses = Arc<Mutex<HashMap<String, String>>>;

/// A node that joins the cluster and is removed again. Dropping it stops all requests.
pub(super) struct JoiningNode {
    name: String,
    addresses: Addresses,
    leave: Option<oneshot::Sender<()>>,
    result: JoinHandle<MembershipResult>,
}

#[derive(Default)]
struct MembershipResult {
    evidence: Vec<Evidence>,
    is_removed: bool,
}

/// A membership change to request from the leader.
pub(super) enum Change {
    /// Adds the node at this address.
    Add(String),
    Promote,
    Remove,
}

/// Starts a new node, which then joins the cluster as a voter.
pub(super) async fn join(
    cluster: &mut Cluster,
    monitor: &Monitor,
    clock: RunClock,
) -> Result<JoiningNode, ClusterError> {
    let node = cluster.start_newcomer().await?;
    let (name, address) = (node.name().to_owned(), node.address());
    let (addresses, monitor) = (Arc::new(Mutex::new(cluster.addresses())), monitor.clone());
    let (leave, leave_requested) = oneshot::channel();
    Ok(JoiningNode {
        name: name.clone(),
        addresses: Arc::clone(&addresses),
        leave: Some(leave),
        result: tokio::spawn(async move {
            let mut result = MembershipResult::default();
            let added = change(&name, &Change::Add(address), &addresses, &monitor, clock).await;
            let is_added = added.is_ok();
            result
                .evidence
                .push(change_evidence(&name, ["joined", "join"], added));
            if is_added {
                let promoted = change(&name, &Change::Promote, &addresses, &monitor, clock).await;
                result
                    .evidence
                    .push(change_evidence(&name, ["got a vote", "get a vote"], promoted));
            }
            let _ = leave_requested.await;
            let removed = change(&name, &Change::Remove, &addresses, &monitor, clock).await;
            result.is_removed = removed.is_ok();
            result
                .evidence
                .push(change_evidence(&name, ["was removed", "be removed"], removed));
            result
        }),
    })
}

impl JoiningNode {
    /// Updates the addresses after a node, possibly the leader, has moved.
    pub(super) fn update_addresses(&self, cluster: &Cluster) {
        *lock(&self.addresses) = cluster.addresses();
    }

    /// Requests the node's removal. Returns whether that is complete.
    pub(super) fn leave(&mut self) -> bool {
        if let Some(leave) = self.leave.take() {
            let _ = leave.send(());
        }
        self.result.is_finished()
    }

    /// Waits for the removal, then ends the process. A node that could not be removed keeps running, because the cluster counts its
    /// vote.
    pub(super) async fn end(
        &mut self,
        cluster: &mut Cluster,
        evidence: &mut Vec<Evidence>,
    ) -> Result<(), ClusterError> {
        self.leave();
        let result = (&mut self.result).await.unwrap_or_default();
        evidence.extend(result.evidence);
        if result.is_removed {
            cluster.end_newcomer(&self.name).await
        } else {
            Ok(())
        }
    }
}

impl Drop for JoiningNode {
    fn drop(&mut self) {
        self.result.abort();
    }
}

fn lock(addresses: &Addresses) -> MutexGuard<'_, HashMap<String, String>> {
    addresses.lock().expect("no panic while the lock is held")
}

/// Evidence for a change. `done` and `tried` are the verb forms for success and failure.
fn change_evidence(name: &str, [done, tried]: [&str; 2], changed: Result<u64, Status>) -> Evidence {
    match changed {
        Ok(index) => evidence_of(
            true,
            format!("{name} {done} in the configuration at index {index}"),
        ),
        Err(status) => evidence_of(
            false,
            format!(
                "{name} could not {tried} within {MEMBERSHIP_TIMEOUT:?}: {}",
                status.message()
            ),
        ),
    }
}

/// Makes a change, and records how long that took.
async fn change(
    name: &str,
    change: &Change,
    addresses: &Addresses,
    monitor: &Monitor,
    clock: RunClock,
) -> Result<u64, Status> {
    let act = match change {
        Change::Add(_) => Act::Join,
        Change::Promote => Act::Promotion,
        Change::Remove => Act::Removal,
    };
    let requests = monitor.log().requests();
    requests.begin(act, name, clock.now());
    let changed = request_until_committed(name, change, addresses, monitor).await;
    requests.end(name, clock.now(), changed.is_ok());
    if changed.is_ok() {
        // The joining node gets the index after all monitored nodes.
        monitor.note_now(Occurrence::Membership, monitor.log().polls().len());
    }
    changed
}

/// Requests a change until it is committed. Returns the index of the new configuration, or the last error.
async fn request_until_committed(
    name: &str,
    change: &Change,
    addresses: &Addresses,
    monitor: &Monitor,
) -> Result<u64, Status> {
    let deadline = Instant::now() + MEMBERSHIP_TIMEOUT;
    loop {
        // The leader may also be a node that has joined during the run.
        let leader = monitor.leader_name();
        let leader = leader.and_then(|name| lock(addresses).get(&name).cloned());
        let error = match &leader {
            None => Status::unavailable("there was no leader"),
            Some(address) => match request_change(address, name, change, monitor).await {
                Ok(changed) => {
                    // The check `operator_answers` looks for the change in this list.
                    let _ = members(address, monitor).await;
                    return Ok(changed.index);
                }
                Err(error) => match applied_index(address, name, change, monitor).await {
                    // Made by an earlier leader whose response was lost.
                    Some(index) => return Ok(index),
                    None => error,
                },
            },
        };
        if Instant::now() > deadline {
            return Err(error);
        }
        sleep(RETRY_PAUSE).await;
    }
}

/// The index of the current configuration, if it is committed and contains the change.
async fn applied_index(leader: &str, name: &str, change: &Change, monitor: &Monitor) -> Option<u64> {
    let membership = members(leader, monitor).await.ok()?;
    let member = membership.members.iter().find(|member| member.node_id == name);
    let is_done = match change {
        Change::Add(_) => member.is_some(),
        Change::Promote => member.is_some_and(|member| member.role() == MemberRole::Voter),
        Change::Remove => member.is_none(),
    };
    (is_done && membership.committed && !membership.joint).then_some(membership.index)
}

pub(super) async fn request_change(
    leader: &str,
    name: &str,
    change: &Change,
    monitor: &Monitor,
) -> Result<MembershipChanged, Status> {
    let (mut client, node_id) = (client(leader), name.to_owned());
    let expected_index = None;
    match change {
        Change::Add(address) => {
            let address = address.clone();
            let request = AddMemberRequest {
                node_id,
                address,
                expected_index,
            };
            let call = client.add_member(with_timeout(request));
            recorded(monitor, OperatorRequest::Add(name.to_owned()), call).await
        }
        Change::Promote => {
            let request = PromoteMemberRequest {
                node_id,
                expected_index,
            };
            let call = client.promote_member(with_timeout(request));
            recorded(monitor, OperatorRequest::Promote(name.to_owned()), call).await
        }
        Change::Remove => {
            let request = RemoveMemberRequest {
                node_id,
                expected_index,
            };
            let call = client.remove_member(with_timeout(request));
            recorded(monitor, OperatorRequest::Remove(name.to_owned()), call).await
        }
    }
}
