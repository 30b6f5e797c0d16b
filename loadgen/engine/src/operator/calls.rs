//! One call of the operator, and its record.

use std::sync::Arc;
use std::time::Duration;

use proto::metadata;
use proto::raft::{
    AddMemberRequest, GetMembershipRequest, GetMembershipResponse, GetRequest, GetResponse, MemberRole,
    MembershipChanged, PromoteMemberRequest, RemoveMemberRequest, ResponseHeader, TakeSnapshotRequest,
    TakeSnapshotResponse, TransferLeadershipRequest, TransferLeadershipResponse, UpdateMemberRequest,
};
use record::answers::{Done, Invalid, OperatorCall, OperatorReply, OperatorRequest, OperatorResult};
use tonic::Status;
use tonic::metadata::MetadataValue;

use super::{Operator, Stage};
use crate::auxiliary::is_not_executed;

/// The time limit of a call.
pub(super) const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// A request of `raft.AdminService` or `raft.MembershipService`, or a read.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "the names of the calls")]
pub enum Request {
    GetMembership(GetMembershipRequest),
    AddMember(AddMemberRequest),
    PromoteMember(PromoteMemberRequest),
    RemoveMember(RemoveMemberRequest),
    UpdateMember(UpdateMemberRequest),
    TransferLeadership(TransferLeadershipRequest),
    TakeSnapshot(TakeSnapshotRequest),
    Get(GetRequest),
}

/// The response to a [`Request`].
#[derive(Debug, Clone)]
#[expect(missing_docs, reason = "the names of the responses")]
pub enum Response {
    Membership(GetMembershipResponse),
    Changed(MembershipChanged),
    Transferred(TransferLeadershipResponse),
    Snapshot(TakeSnapshotResponse),
    Get(GetResponse),
}

impl Request {
    pub(super) fn transfer(to: &str) -> Request {
        Request::TransferLeadership(TransferLeadershipRequest { node_id: to.to_owned() })
    }

    /// The request as the record has it, with its condition. A read is not recorded.
    fn recorded(&self) -> Option<(OperatorRequest, Option<u64>)> {
        Some(match self {
            Request::GetMembership(_) => (OperatorRequest::Members, None),
            Request::AddMember(add) => (OperatorRequest::Add(add.node_id.clone()), add.expected_index),
            Request::PromoteMember(promote) => {
                (OperatorRequest::Promote(promote.node_id.clone()), promote.expected_index)
            }
            Request::RemoveMember(remove) => {
                (OperatorRequest::Remove(remove.node_id.clone()), remove.expected_index)
            }
            Request::UpdateMember(update) => {
                (OperatorRequest::Move(update.node_id.clone(), update.address.clone()), update.expected_index)
            }
            Request::TransferLeadership(transfer) => {
                (OperatorRequest::Transfer(transfer.node_id.clone()), None)
            }
            Request::TakeSnapshot(_) => (OperatorRequest::Snapshot, None),
            Request::Get(_) => return None,
        })
    }
}

impl Response {
    /// Its header, and what it says.
    fn content(&self) -> Option<(&Option<ResponseHeader>, OperatorResult)> {
        Some(match self {
            Response::Changed(changed) => (&changed.header, OperatorResult::Changed),
            Response::Transferred(transfer) => {
                (&transfer.header, OperatorResult::Leader(transfer.leader_id.clone()))
            }
            Response::Snapshot(taken) => (&taken.header, OperatorResult::Snapshot(taken.last_index)),
            Response::Membership(list) => {
                let (voters, others): (Vec<_>, Vec<_>) =
                    list.members.iter().partition(|member| member.role() == MemberRole::Voter);
                let says = OperatorResult::Members {
                    voters: voters.iter().map(|member| member.node_id.clone()).collect(),
                    others: others.iter().map(|member| member.node_id.clone()).collect(),
                    addresses: others
                        .iter()
                        .map(|member| (member.node_id.clone(), member.address.clone()))
                        .collect(),
                    committed: list.committed.then_some(list.index),
                };
                (&list.header, says)
            }
            Response::Get(_) => return None,
        })
    }
}

impl Operator {
    /// Makes a call and records it. If the future is dropped, its outcome stays unknown.
    pub(super) async fn call(
        &self,
        node: usize,
        request: Request,
        invalid: Option<Invalid>,
        timeout: Duration,
    ) -> Result<Response, Status> {
        let (calls, begun) = (self.requests.calls(), self.connections.now());
        let number = request.recorded().map(|(request, expected)| {
            calls.ask(OperatorCall { expected, invalid, ..OperatorCall::of(request, begun) })
        });
        let changes_nothing = matches!(request, Request::GetMembership(_));
        let result = self.connections.call(node, request, timeout).await;
        let reply = match result.as_ref().map(Response::content) {
            Ok(Some((header, says))) => {
                let ResponseHeader { node_id, term } = header.clone().unwrap_or_default();
                OperatorReply::Done(Done { time: self.connections.now(), node: node_id, term, says })
            }
            Err(error) if changes_nothing || is_not_executed(error) => OperatorReply::Refused,
            _ => OperatorReply::Unknown,
        };
        if let Some(number) = number {
            calls.answer(number, reply);
        }
        result
    }

    /// Asks a node for the members. Only one that takes itself for the leader answers.
    pub(super) async fn members(
        &self,
        node: usize,
        timeout: Duration,
    ) -> Result<Arc<GetMembershipResponse>, Status> {
        let request = Request::GetMembership(GetMembershipRequest {});
        let Response::Membership(list) = self.call(node, request, None, timeout).await? else {
            return Err(unexpected());
        };
        let (list, memory) = (Arc::new(list), &mut *self.memory());
        if is_settled(&list) && memory.settled.as_ref().is_none_or(|known| known.index != list.index) {
            for member in &list.members {
                let is_voter = member.role() == MemberRole::Voter;
                memory.learn(&member.node_id, if is_voter { Stage::Voter } else { Stage::Member });
            }
            list.removed.iter().for_each(|name| memory.learn(name, Stage::Removed));
            memory.settled = Some(Arc::clone(&list));
        }
        Ok(list)
    }
}

/// Whether no change is in progress.
pub(super) fn is_settled(list: &GetMembershipResponse) -> bool {
    list.committed && !list.joint
}

/// Whether an error comes from a node that took itself for the leader, or may have. Others name their term with a refusal, and the
/// errors of a connection have no outcome.
pub(super) fn is_of_leader(error: &Status) -> bool {
    let has = |name| error.metadata().contains_key(name);
    has(metadata::OUTCOME) && !(is_not_executed(error) && has(metadata::TERM))
}

/// The error of a call that has found no connection. Like a node that does not lead, it says that nothing was executed.
pub fn not_sent(why: &str) -> Status {
    let mut error = Status::unavailable(why);
    for (name, value) in [(metadata::OUTCOME, metadata::NOT_EXECUTED), (metadata::TERM, "0")] {
        error.metadata_mut().insert(name, MetadataValue::from_static(value));
    }
    error
}

/// The error for the response to another call, which no connection delivers.
pub(super) fn unexpected() -> Status {
    Status::internal("the response belongs to another call")
}
