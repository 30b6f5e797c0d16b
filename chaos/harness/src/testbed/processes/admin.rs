//! Requests that an operator may make at any time: leadership transfers and snapshots.

use std::time::Duration;

use proto::raft::admin_service_client::AdminServiceClient;
use proto::raft::key_value_service_client::KeyValueServiceClient;
use proto::raft::{
    GetClusterStatusRequest, GetMembershipRequest, GetMembershipResponse, TakeSnapshotRequest,
    TransferLeadershipRequest,
};
use record::answers::OperatorRequest;
use reports::record::Evidence;
use tonic::transport::Channel;
use tonic::{Request, Status};

use super::operator_calls::recorded;
use crate::cluster::Cluster;
use crate::monitor::Monitor;
use crate::store::channel;
use crate::testbed::evidence_of;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// The names and the address of a node, for admin requests.
pub(super) struct Member {
    /// The node's name in the run.
    pub(super) name: String,
    /// The node's name in its cluster.
    own_name: String,
    address: String,
}

impl Member {
    pub(super) fn of(cluster: &Cluster, node: usize) -> Member {
        let process = &cluster.nodes()[node];
        Member {
            name: process.name().to_owned(),
            own_name: cluster.own_name(node),
            address: process.address(),
        }
    }
}

/// Asks the leader to transfer leadership to `successor`.
pub(super) async fn transfer(leader: &Member, successor: &Member, monitor: &Monitor) -> Evidence {
    let request = with_timeout(TransferLeadershipRequest {
        node_id: successor.own_name.clone(),
    });
    let (mut client, asked) = (
        client(&leader.address),
        OperatorRequest::Transfer(successor.own_name.clone()),
    );
    let answer = recorded(monitor, asked, client.transfer_leadership(request)).await;
    let (leader, name) = (&leader.name, &successor.name);
    match answer {
        Ok(answer) => {
            let term = answer.header.map_or(0, |header| header.term);
            // The next fault that targets the leader must hit the new one.
            monitor.sample_now().await;
            let what = format!(
                "{leader} transferred leadership; {} leads in term {term}",
                answer.leader_id
            );
            evidence_of(answer.leader_id == successor.own_name, what)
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

/// Asks a node to take a snapshot.
pub(super) async fn snapshot(Member { name, address, .. }: &Member, monitor: &Monitor) -> Evidence {
    let request = with_timeout(TakeSnapshotRequest {});
    let answer = recorded(
        monitor,
        OperatorRequest::Snapshot,
        client(address).take_snapshot(request),
    )
    .await;
    match answer {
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

/// Asks the leader at this address for the members.
pub(super) async fn members(leader: &str, monitor: &Monitor) -> Result<GetMembershipResponse, Status> {
    let request = with_timeout(GetMembershipRequest {});
    recorded(
        monitor,
        OperatorRequest::Members,
        client(leader).get_membership(request),
    )
    .await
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
