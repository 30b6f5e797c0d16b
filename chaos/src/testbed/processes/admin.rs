//! Requests that an operator may make at any time: leadership transfers and snapshots.

use std::time::Duration;

use proto::raft::admin_service_client::AdminServiceClient;
use proto::raft::key_value_service_client::KeyValueServiceClient;
use proto::raft::{GetClusterStatusRequest, TakeSnapshotRequest, TransferLeadershipRequest};
use reports::record::Evidence;
use tonic::Request;
use tonic::transport::Channel;

use crate::cluster::Cluster;
use crate::monitor::Monitor;
use crate::store::channel;
use crate::testbed::evidence_of;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// Asks the leader to transfer leadership to `successor`.
pub(super) async fn transfer(cluster: &Cluster, successor: usize, monitor: &Monitor) -> Evidence {
    let name = |node: usize| cluster.nodes()[node].name();
    let successor_name = name(successor);
    let Some(leader) = monitor.leader() else {
        return evidence_of(false, "there was no leader to transfer from".to_owned());
    };
    if leader == successor {
        return evidence_of(false, format!("{successor_name} led already; nothing was done"));
    }
    let request = with_timeout(TransferLeadershipRequest {
        node_id: cluster.own_name(successor),
    });
    let mut leading = client(&cluster.nodes()[leader].address());
    let answer = leading.transfer_leadership(request).await;
    match answer.map(tonic::Response::into_inner) {
        Ok(answer) => {
            let term = answer.header.map_or(0, |header| header.term);
            // The next fault that targets the leader must hit the new one.
            monitor.sample_now().await;
            let what = format!(
                "{} transferred leadership; {} leads in term {term}",
                name(leader),
                answer.leader_id
            );
            evidence_of(answer.leader_id == cluster.own_name(successor), what)
        }
        Err(status) => {
            let what = format!(
                "{} did not transfer leadership to {successor_name}: {}",
                name(leader),
                status.message()
            );
            evidence_of(false, what)
        }
    }
}

/// Asks a node to take a snapshot.
pub(super) async fn snapshot(cluster: &Cluster, node: usize) -> Evidence {
    let node = &cluster.nodes()[node];
    let answer = client(&node.address())
        .take_snapshot(with_timeout(TakeSnapshotRequest {}))
        .await;
    match answer.map(tonic::Response::into_inner) {
        Ok(taken) => {
            let what = format!(
                "{} took a snapshot up to index {}, {} bytes",
                node.name(),
                taken.last_index,
                taken.bytes
            );
            evidence_of(taken.last_index > 0, what)
        }
        Err(status) => evidence_of(
            false,
            format!("{} took no snapshot: {}", node.name(), status.message()),
        ),
    }
}

/// Why a node reports that it should not lead; empty if it does not.
pub(super) async fn ineligible_reason(address: &str) -> String {
    let mut client = KeyValueServiceClient::new(channel(address).connect_lazy());
    let status = client
        .get_cluster_status(with_timeout(GetClusterStatusRequest {}))
        .await;
    status.map_or_else(|_| String::new(), |status| status.into_inner().unfit)
}

pub(super) fn with_timeout<T>(request: T) -> Request<T> {
    let mut request = Request::new(request);
    request.set_timeout(ANSWER_TIMEOUT);
    request
}

/// Connects directly, not through the proxies: link faults must not affect requests of an operator.
pub(super) fn client(address: &str) -> AdminServiceClient<Channel> {
    AdminServiceClient::new(channel(address).timeout(ANSWER_TIMEOUT).connect_lazy())
}
