//! Records the calls of the reference store's admin service, with their responses.

use engine::auxiliary::is_not_executed;
use proto::raft::{
    GetMembershipResponse, MemberRole, MembershipChanged, ResponseHeader, TakeSnapshotResponse,
    TransferLeadershipResponse,
};
use record::answers::{Done, OperatorReply, OperatorRequest, OperatorResult};
use tonic::{Response, Status};

use crate::monitor::Monitor;

/// A response of the admin service.
pub(super) trait AdminResponse {
    /// Its header, and what it says.
    fn content(&self) -> (Option<ResponseHeader>, OperatorResult);
}

/// Makes a call. If that is cancelled, its outcome stays unknown.
pub(super) async fn recorded<T: AdminResponse>(
    monitor: &Monitor,
    request: OperatorRequest,
    call: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<T, Status> {
    let calls = monitor.log().requests().calls();
    let number = calls.ask(request, monitor.now());
    let result = call.await.map(Response::into_inner);
    let reply = match &result {
        Ok(response) => {
            let (header, says) = response.content();
            let ResponseHeader { node_id, term } = header.unwrap_or_default();
            OperatorReply::Done(Done {
                time: monitor.now(),
                node: node_id,
                term,
                says,
            })
        }
        Err(error) if is_not_executed(error) => OperatorReply::Refused,
        Err(_) => OperatorReply::Unknown,
    };
    calls.answer(number, reply);
    result
}

impl AdminResponse for MembershipChanged {
    fn content(&self) -> (Option<ResponseHeader>, OperatorResult) {
        (self.header.clone(), OperatorResult::Changed)
    }
}

impl AdminResponse for TransferLeadershipResponse {
    fn content(&self) -> (Option<ResponseHeader>, OperatorResult) {
        (
            self.header.clone(),
            OperatorResult::Leader(self.leader_id.clone()),
        )
    }
}

impl AdminResponse for TakeSnapshotResponse {
    fn content(&self) -> (Option<ResponseHeader>, OperatorResult) {
        (self.header.clone(), OperatorResult::Snapshot(self.last_index))
    }
}

impl AdminResponse for GetMembershipResponse {
    fn content(&self) -> (Option<ResponseHeader>, OperatorResult) {
        let [voters, others] = [true, false].map(|votes| {
            let members = self
                .members
                .iter()
                .filter(|member| (member.role() == MemberRole::Voter) == votes);
            members.map(|member| member.node_id.clone()).collect()
        });
        (self.header.clone(), OperatorResult::Members { voters, others })
    }
}
