//! Requests that an operator may make at any time: leadership transfers and snapshots.

use std::time::Duration;

use futures_util::future::join_all;
use proto::raft::admin_service_client::AdminServiceClient;
use proto::raft::key_value_service_client::KeyValueServiceClient;
use proto::raft::{GetClusterStatusRequest, TakeSnapshotRequest, TransferLeadershipRequest};
use reports::record::Evidence;
use tonic::Request;
use tonic::transport::Channel;

use super::proofs::Observed;
use crate::cluster::Cluster;
use crate::monitor::Monitor;
use crate::store::channel;
use crate::testbed::{Occurrence, evidence_of};

const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// The nodes of the reference store as a request needs them, so that it can run beside the schedule.
pub(super) struct Admin {
    /// The name of each in the run, its name in the cluster, and its address.
    nodes: Vec<(String, String, String)>,
    monitor: Monitor,
}

impl Admin {
    pub(super) fn of(cluster: &Cluster, monitor: &Monitor) -> Admin {
        let nodes = cluster.nodes().iter().enumerate();
        let nodes =
            nodes.map(|(number, node)| (node.name().to_owned(), cluster.own_name(number), node.address()));
        Admin {
            nodes: nodes.collect(),
            monitor: monitor.clone(),
        }
    }

    /// Asks the leader to transfer leadership to each of these nodes in turn.
    pub(super) async fn transfers(self, nodes: Vec<usize>) -> Observed {
        let mut evidence = Vec::new();
        for node in nodes {
            evidence.push(self.transfer(node).await);
        }
        (evidence, Ok(()))
    }

    /// Asks these nodes to take a snapshot, all at once.
    pub(super) async fn snapshots(self, nodes: Vec<usize>) -> Observed {
        let snapshots = Vec::from_iter(nodes.into_iter().map(|node| self.snapshot(node)));
        (join_all(snapshots).await, Ok(()))
    }

    async fn snapshot(&self, node: usize) -> Evidence {
        let (name, _, address) = &self.nodes[node];
        let evidence = snapshot(name, address).await;
        if evidence.effective {
            self.monitor.note_now(Occurrence::Snapshot, node);
        }
        evidence
    }

    async fn transfer(&self, successor: usize) -> Evidence {
        let (name, own_name, _) = &self.nodes[successor];
        let (leader, _, address) = match self.monitor.leader() {
            None => return evidence_of(false, "there was no leader to transfer from".to_owned()),
            Some(leader) if leader == successor => {
                return evidence_of(false, format!("{name} led already; nothing was done"));
            }
            Some(leader) => &self.nodes[leader],
        };
        let request = with_timeout(TransferLeadershipRequest {
            node_id: own_name.clone(),
        });
        let answer = client(address).transfer_leadership(request).await;
        match answer.map(tonic::Response::into_inner) {
            Ok(answer) => {
                let term = answer.header.map_or(0, |header| header.term);
                // The next fault that targets the leader must hit the new one.
                self.monitor.sample_now().await;
                let what = format!(
                    "{leader} transferred leadership; {} leads in term {term}",
                    answer.leader_id
                );
                evidence_of(answer.leader_id == *own_name, what)
            }
            Err(status) => {
                let why = status.message();
                evidence_of(
                    false,
                    format!("{leader} did not transfer leadership to {name}: {why}"),
                )
            }
        }
    }
}

/// Asks a node to take a snapshot.
pub(super) async fn snapshot(name: &str, address: &str) -> Evidence {
    let request = with_timeout(TakeSnapshotRequest {});
    let answer = client(address).take_snapshot(request).await;
    match answer.map(tonic::Response::into_inner) {
        Ok(taken) => {
            let what = format!(
                "{name} took a snapshot up to index {}, {} bytes",
                taken.last_index, taken.bytes
            );
            evidence_of(taken.last_index > 0, what)
        }
        Err(status) => evidence_of(false, format!("{name} took no snapshot: {}", status.message())),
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
