//! `raft.AdminService`: changes to a running cluster.

use std::sync::Arc;

use proto::raft::admin_service_server::AdminService;
use proto::raft::membership_service_server::MembershipService;
use proto::raft::{
    AddMemberRequest, GetMembershipRequest, GetMembershipResponse, MembershipChanged, PromoteMemberRequest,
    RemoveMemberRequest, TakeSnapshotRequest, TakeSnapshotResponse, TransferLeadershipRequest,
    TransferLeadershipResponse, UpdateMemberRequest,
};
use tokio::time::Instant;
use tonic::{Code, Request, Response, Status};

use super::deadline;
use super::refusal::{failure_status, not_executed};
use crate::node::{Admin, AdminDone, Handle};
use crate::token::{BadToken, Token};

/// Who may call the admin services.
#[derive(Clone)]
pub(crate) enum AdminAccess {
    /// Everyone who can connect: the node listens on a loopback address.
    Open,
    /// Callers with the token.
    Token(Token),
    /// Nobody: the node is reachable from other machines and has no token.
    Closed,
}

impl AdminAccess {
    /// `local`: the node can be reached only from its own machine.
    pub(crate) fn new(token: Option<Token>, local: bool) -> AdminAccess {
        match token {
            Some(token) => AdminAccess::Token(token),
            None if local => AdminAccess::Open,
            None => AdminAccess::Closed,
        }
    }

    pub(super) fn check<T>(&self, request: &Request<T>) -> Result<(), Status> {
        let token = match self {
            AdminAccess::Open => return Ok(()),
            AdminAccess::Token(token) => token,
            AdminAccess::Closed => {
                let text = "this node is reachable from other machines but was started without --admin-token-file, so it refuses \
                            backups and calls that change the cluster";
                return Err(not_executed(Code::PermissionDenied, text));
            }
        };
        match token.check(request.metadata()) {
            Ok(()) => Ok(()),
            Err(BadToken::Wrong) => Err(not_executed(Code::PermissionDenied, "wrong admin token")),
            Err(BadToken::Missing) => {
                let text = "missing admin token: send the metadata `authorization: Bearer <token>`, or use `server ctl --token-file`";
                Err(not_executed(Code::Unauthenticated, text))
            }
        }
    }
}

/// `raft.AdminService`, served by one node.
pub(crate) struct AdminHandler {
    node: Handle,
    node_id: Arc<str>,
    access: AdminAccess,
}

impl AdminHandler {
    pub(crate) fn new(node: Handle, node_id: &str, access: AdminAccess) -> AdminHandler {
        AdminHandler { node, node_id: node_id.into(), access }
    }

    /// Authorises a call. Returns its message, and the time at which the node gives up on it.
    fn admit<T>(&self, request: Request<T>) -> Result<(T, Option<Instant>), Status> {
        self.access.check(&request)?;
        let deadline = deadline::of(&request);
        Ok((request.into_inner(), deadline))
    }

    /// Authorises a call, lets the node execute it, and makes the response.
    async fn serve<T, R>(
        &self,
        request: Request<T>,
        respond: fn(AdminDone, &str) -> Result<R, Status>,
    ) -> Result<Response<R>, Status>
    where
        Admin: TryFrom<T, Error = Status>,
    {
        let (request, deadline) = self.admit(request)?;
        let done = self.node.admin(request.try_into()?, deadline).await;
        respond(done.map_err(failure_status)?, &self.node_id).map(Response::new)
    }
}

#[tonic::async_trait]
impl AdminService for AdminHandler {
    async fn get_membership(
        &self,
        request: Request<GetMembershipRequest>,
    ) -> Result<Response<GetMembershipResponse>, Status> {
        let (_, deadline) = self.admit(request)?;
        let membership = self.node.membership(deadline).await;
        membership.map(Response::new).map_err(failure_status)
    }

    async fn add_member(
        &self,
        request: Request<AddMemberRequest>,
    ) -> Result<Response<MembershipChanged>, Status> {
        self.serve(request, AdminDone::changed).await
    }

    async fn promote_member(
        &self,
        request: Request<PromoteMemberRequest>,
    ) -> Result<Response<MembershipChanged>, Status> {
        self.serve(request, AdminDone::changed).await
    }

    async fn remove_member(
        &self,
        request: Request<RemoveMemberRequest>,
    ) -> Result<Response<MembershipChanged>, Status> {
        self.serve(request, AdminDone::changed).await
    }

    async fn transfer_leadership(
        &self,
        request: Request<TransferLeadershipRequest>,
    ) -> Result<Response<TransferLeadershipResponse>, Status> {
        self.serve(request, AdminDone::transferred).await
    }

    async fn take_snapshot(
        &self,
        request: Request<TakeSnapshotRequest>,
    ) -> Result<Response<TakeSnapshotResponse>, Status> {
        self.serve(request, AdminDone::snapshot).await
    }
}

#[tonic::async_trait]
impl MembershipService for AdminHandler {
    async fn update_member(
        &self,
        request: Request<UpdateMemberRequest>,
    ) -> Result<Response<MembershipChanged>, Status> {
        self.serve(request, AdminDone::changed).await
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn every_kind_of_access_is_checked() {
        let request = |authorization: Option<&str>| {
            let mut request = Request::new(());
            if let Some(value) = authorization {
                request.metadata_mut().insert("authorization", value.parse().unwrap());
            }
            request
        };
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("token");
        fs::write(&file, "secret").unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).unwrap();
        let token = AdminAccess::new(Some(Token::read(&file).unwrap()), true);
        assert!(matches!(AdminAccess::new(None, true), AdminAccess::Open));
        assert!(matches!(AdminAccess::new(None, false), AdminAccess::Closed));
        let code =
            |access: &AdminAccess, value| access.check(&request(value)).map_err(|status| status.code());
        assert_eq!(code(&AdminAccess::Open, None), Ok(()));
        assert_eq!(code(&AdminAccess::Closed, Some("Bearer secret")), Err(Code::PermissionDenied));
        assert_eq!(code(&token, Some("Bearer secret")), Ok(()));
        assert_eq!(code(&token, Some("Bearer wrong")), Err(Code::PermissionDenied));
        for value in [None, Some("secret"), Some("Basic secret")] {
            assert_eq!(code(&token, value), Err(Code::Unauthenticated));
        }
    }
}
