//! Observes any store that implements `KeyValueService`, by `GetClusterStatus`.

use hosts::security::client::Security;
use proto::raft::key_value_service_client::KeyValueServiceClient;
use proto::raft::{GetClusterStatusRequest, GetClusterStatusResponse};
use record::{CheckName, NodeSample};
use tonic::transport::Channel;

use super::observe::{hex, non_empty, role};
use crate::store::probe::channel;
use crate::store::{Answer, Inspector, Observer, Protocol, observe_each};

/// `observer: raft`.
#[derive(Debug)]
pub(crate) struct StatusInspector;

impl Inspector for StatusInspector {
    fn protocol(&self, port: Option<&str>) -> Option<Protocol> {
        port.is_none().then_some(Protocol::KeyValue)
    }

    fn observers(&self, nodes: &[(String, String)], _: &Security) -> Vec<Box<dyn Observer>> {
        observe_each(nodes, |_, address| {
            StatusObserver(KeyValueServiceClient::new(channel(address).connect_lazy()))
        })
    }

    fn unsupported_checks(&self) -> &'static [(&'static str, &'static str)] {
        const NO_LOG: &str = "only nodes of `target: raft` expose their log";
        const { &[(CheckName::LogMatching.as_str(), NO_LOG), (CheckName::LeaderCompleteness.as_str(), NO_LOG)] }
    }
}

/// Samples the status of one node.
struct StatusObserver(KeyValueServiceClient<Channel>);

impl Observer for StatusObserver {
    fn sample(&mut self) -> Answer<'_, NodeSample> {
        Box::pin(async {
            let answer = self.0.get_cluster_status(GetClusterStatusRequest {}).await;
            Some(sample(answer.ok()?.into_inner()))
        })
    }
}

fn sample(status: GetClusterStatusResponse) -> NodeSample {
    let non_zero = |number: u64| (number != 0).then(|| hex(number));
    NodeSample {
        term: status.header.as_ref().map_or(0, |header| header.term),
        commit: status.commit_index,
        applied: status.applied_index,
        digest: non_zero(status.state_digest),
        incarnation: non_zero(status.incarnation),
        leader: non_empty(status.leader_id.clone()),
        ..NodeSample::bare("", 0, role(status.role()))
    }
}
