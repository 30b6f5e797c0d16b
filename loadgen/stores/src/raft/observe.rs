//! Samples the complete state of a node, through `StateService` (`proto/state.proto`).

use hosts::security::client::{Security, with_token};
use proto::raft::state_service_client::StateServiceClient;
use proto::raft::{DumpStateRequest, DumpStateResponse};
use record::{NodeLog, NodeSample, Role};
use tonic::transport::Channel;

use super::client::Raft;
use crate::store::{Answer, Observer, SAMPLE_TIMEOUT};
use crate::target::Target;
use crate::wire;

/// Samples the complete state of one node.
pub(super) struct StateObserver {
    client: StateServiceClient<Channel>,
    security: Security,
}

impl StateObserver {
    pub(super) fn new(address: &str, security: &Security) -> StateObserver {
        let channel = wire::channel(address, SAMPLE_TIMEOUT, security.without_token(), None);
        StateObserver { client: StateServiceClient::new(channel), security: security.clone() }
    }

    /// The node's state, with the digest at `digest_index`, or at its last applied index if that is 0.
    pub(super) async fn dump(&mut self, digest_index: u64) -> Option<DumpStateResponse> {
        let mut request = tonic::Request::new(DumpStateRequest { digest_index });
        if let Some(token) = with_token(&self.security, &|token| Raft.credential(token)).credential() {
            request.metadata_mut().insert("authorization", token.parse().ok()?);
        }
        let answer = self.client.dump_state(request).await;
        Some(answer.ok()?.into_inner())
    }
}

impl Observer for StateObserver {
    fn sample(&mut self) -> Answer<'_, NodeSample> {
        Box::pin(async { self.dump(0).await.map(sample) })
    }

    fn digest_at(&mut self, index: u64) -> Answer<'_, String> {
        Box::pin(async move {
            // The node returns another index if it does not have the digest for this one.
            let dump = self.dump(index).await?;
            (index > 0 && dump.digest_index == index).then(|| hex(dump.digest))
        })
    }
}

fn sample(dump: DumpStateResponse) -> NodeSample {
    NodeSample {
        time: 0,
        node: String::new(),
        role: role(dump.role()),
        term: dump.term,
        leader: non_empty(dump.leader_id),
        commit: dump.commit_index,
        applied: dump.applied_index,
        digest: Some(hex(dump.digest)),
        incarnation: Some(hex(dump.incarnation)),
        compared: None,
        log: Some(NodeLog {
            voted_for: non_empty(dump.voted_for),
            start: (dump.log_start_index, dump.log_start_term),
            runs: dump.log.iter().map(|run| (run.first_index, run.term)).collect(),
            last: dump.last_index,
            durable: dump.durable_index,
        }),
    }
}

pub(crate) fn role(role: proto::raft::Role) -> Role {
    match role {
        proto::raft::Role::Leader => Role::Leader,
        proto::raft::Role::Candidate => Role::Candidate,
        proto::raft::Role::PreCandidate => Role::PreCandidate,
        proto::raft::Role::Follower | proto::raft::Role::Unspecified => Role::Follower,
    }
}

pub(crate) fn non_empty(name: String) -> Option<String> {
    Some(name).filter(|name| !name.is_empty())
}

pub(crate) fn hex(number: u64) -> String {
    format!("{number:016x}")
}
