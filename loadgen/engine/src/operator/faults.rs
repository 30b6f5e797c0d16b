//! What the faults of a scenario ask of the operator, with the evidence of their effect.

use std::time::Duration;

use proto::raft::TakeSnapshotRequest;
use record::{Evidence, evidence_of};
use tonic::Status;

use super::Operator;
use super::calls::{ANSWER_TIMEOUT, Request, Response, is_of_leader, unexpected};
use super::changes::Change;
use crate::auxiliary::is_not_executed;

/// The addition or promotion of a node has failed if it takes longer, whatever other faults are in force.
pub const MEMBERSHIP_TIMEOUT: Duration = Duration::from_secs(10);
/// A removal gets longer, because the cluster counts the vote of a node that stays. So does a single request, which a paused node reads
/// when it resumes.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(25);

/// A node, as a fault names it to the operator.
#[derive(Debug, Clone)]
pub struct Member {
    /// Its number for the [`Connections`](super::Connections).
    pub node: usize,
    /// Its name in the run.
    pub name: String,
    /// Its name in the cluster, which differs after a replacement.
    pub own_name: String,
}

/// What has become of a node that was to join and leave again.
#[derive(Debug, Default)]
pub struct Guest {
    /// One for each change.
    pub evidence: Vec<Evidence>,
    /// Whether the node is no member, so that its process may end.
    pub is_gone: bool,
}

impl Operator {
    /// Asks `leader` to transfer leadership to `successor`.
    pub async fn transfer(&self, leader: &Member, successor: &Member) -> Evidence {
        let answer =
            self.call(leader.node, Request::transfer(&successor.own_name), None, ANSWER_TIMEOUT).await;
        let (leader, name) = (&leader.name, &successor.name);
        match answer {
            Ok(Response::Transferred(answer)) => {
                let term = answer.header.map_or(0, |header| header.term);
                let what =
                    format!("{leader} transferred leadership; {} leads in term {term}", answer.leader_id);
                evidence_of(answer.leader_id == successor.own_name, what)
            }
            other => {
                evidence_of(false, format!("{leader} did not transfer leadership to {name}: {}", why(other)))
            }
        }
    }

    /// Asks a node to take a snapshot.
    pub async fn snapshot(&self, Member { node, name, .. }: &Member) -> Evidence {
        match self.call(*node, Request::TakeSnapshot(TakeSnapshotRequest {}), None, ANSWER_TIMEOUT).await {
            Ok(Response::Snapshot(taken)) => {
                let what =
                    format!("{name} took a snapshot up to index {}, {} bytes", taken.last_index, taken.bytes);
                evidence_of(taken.last_index > 0, what)
            }
            other => evidence_of(false, format!("{name} took no snapshot: {}", why(other))),
        }
    }

    /// Asks the node `via`, once, to remove a member. That has an effect if `via` led: by its answer, or else by `has_led`.
    pub async fn remove_once(&self, via: &Member, has_led: bool, member: &Member) -> Evidence {
        let request = Change::Remove.request(&member.own_name, None);
        let answer = self.call(via.node, request, None, REMOVAL_TIMEOUT).await;
        let has_led = has_led
            || answer.as_ref().err().is_none_or(|error| is_of_leader(error) && !is_not_executed(error));
        let role = if has_led { ", which led," } else { "" };
        let answer = answer.as_ref().map_or_else(Status::message, |_| "it agreed");
        evidence_of(has_led, format!("{}{role} was asked to remove {}: {answer}", via.name, member.name))
    }

    /// Makes a new node a learner and then a voter, and removes it once it is to `leave`. Calls `on_change` after each change.
    pub async fn host(
        &self,
        name: &str,
        address: String,
        leave: impl Future<Output = ()>,
        on_change: impl Fn(),
    ) -> Guest {
        let mut evidence = Vec::new();
        let mut note = |[done, tried]: [&str; 2], timeout: Duration, made: Result<u64, Status>| {
            evidence.push(match &made {
                Ok(index) => {
                    on_change();
                    evidence_of(true, format!("{name} {done} in the configuration at index {index}"))
                }
                Err(error) => evidence_of(
                    false,
                    format!("{name} could not {tried} within {timeout:?}: {}", error.message()),
                ),
            });
            made.is_ok()
        };
        let added = self.make_in_time(name, &Change::Add(address), MEMBERSHIP_TIMEOUT).await;
        let is_added = note(["joined", "join"], MEMBERSHIP_TIMEOUT, added);
        if is_added {
            let promoted = self.make_in_time(name, &Change::Promote, MEMBERSHIP_TIMEOUT).await;
            note(["got a vote", "get a vote"], MEMBERSHIP_TIMEOUT, promoted);
        }
        leave.await;
        let is_stranger = !is_added && self.is_member(name, MEMBERSHIP_TIMEOUT).await == Some(false);
        let is_gone = is_stranger || {
            let removed = self.make_in_time(name, &Change::Remove, REMOVAL_TIMEOUT).await;
            note(["was removed", "be removed"], REMOVAL_TIMEOUT, removed)
        };
        Guest { evidence, is_gone }
    }
}

fn why(failed: Result<Response, Status>) -> String {
    failed.err().unwrap_or_else(unexpected).message().to_owned()
}
