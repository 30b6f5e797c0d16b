//! The admin calls: how each request translates into a request to the node, and the result into a response.

use proto::metadata;
use proto::raft::{
    AddMemberRequest, MembershipChanged, PromoteMemberRequest, RemoveMemberRequest, TakeSnapshotRequest,
    TakeSnapshotResponse, TransferLeadershipRequest, TransferLeadershipResponse, UpdateMemberRequest,
};
use tonic::{Code, Status};

use super::refusal::{not_executed, with_metadata};
use crate::config::NodeName;
use crate::node::{Admin, AdminDone, MemberChange, header};

impl TryFrom<AddMemberRequest> for Admin {
    type Error = Status;

    fn try_from(request: AddMemberRequest) -> Result<Admin, Status> {
        let (name, address) = (check_name(&request.node_id)?, request.address);
        Ok(Admin::Change { change: MemberChange::Add { name, address }, expected: request.expected_index })
    }
}

impl TryFrom<PromoteMemberRequest> for Admin {
    type Error = Status;

    fn try_from(request: PromoteMemberRequest) -> Result<Admin, Status> {
        let name = check_name(&request.node_id)?;
        Ok(Admin::Change { change: MemberChange::Promote { name }, expected: request.expected_index })
    }
}

impl TryFrom<RemoveMemberRequest> for Admin {
    type Error = Status;

    fn try_from(request: RemoveMemberRequest) -> Result<Admin, Status> {
        let name = check_name(&request.node_id)?;
        Ok(Admin::Change { change: MemberChange::Remove { name }, expected: request.expected_index })
    }
}

impl TryFrom<UpdateMemberRequest> for Admin {
    type Error = Status;

    fn try_from(request: UpdateMemberRequest) -> Result<Admin, Status> {
        let (name, address) = (check_name(&request.node_id)?, request.address);
        Ok(Admin::Change { change: MemberChange::Update { name, address }, expected: request.expected_index })
    }
}

impl TryFrom<TransferLeadershipRequest> for Admin {
    type Error = Status;

    fn try_from(request: TransferLeadershipRequest) -> Result<Admin, Status> {
        let name = Some(request.node_id).filter(|name| !name.is_empty());
        Ok(Admin::Transfer { name: name.as_deref().map(check_name).transpose()? })
    }
}

impl TryFrom<TakeSnapshotRequest> for Admin {
    type Error = Status;

    fn try_from(_: TakeSnapshotRequest) -> Result<Admin, Status> {
        Ok(Admin::Snapshot)
    }
}

impl AdminDone {
    /// The response of the node `node_id` to a change of members.
    pub fn changed(self, node_id: &str) -> Result<MembershipChanged, Status> {
        match self {
            AdminDone::Changed { index, term } => {
                Ok(MembershipChanged { header: header(node_id, term), index })
            }
            other => Err(unexpected(&other)),
        }
    }

    /// Its response to a leadership transfer.
    pub fn transferred(self, node_id: &str) -> Result<TransferLeadershipResponse, Status> {
        match self {
            AdminDone::Transferred { term, leader } => {
                Ok(TransferLeadershipResponse { header: header(node_id, term), leader_id: leader })
            }
            other => Err(unexpected(&other)),
        }
    }

    /// Its response to a request for a snapshot.
    pub fn snapshot(self, node_id: &str) -> Result<TakeSnapshotResponse, Status> {
        match self {
            AdminDone::Snapshot { last, bytes } => Ok(TakeSnapshotResponse {
                header: header(node_id, last.term),
                last_index: last.index,
                last_term: last.term,
                bytes,
            }),
            other => Err(unexpected(&other)),
        }
    }
}

pub(super) fn unexpected(done: &AdminDone) -> Status {
    let status = Status::internal(format!("unexpected result from the node: {done:?}"));
    with_metadata(status, metadata::OUTCOME, metadata::UNKNOWN)
}

fn check_name(name: &str) -> Result<String, Status> {
    let parsed = name.parse::<NodeName>();
    parsed.map(|name| name.0).map_err(|why| not_executed(Code::InvalidArgument, &why))
}
