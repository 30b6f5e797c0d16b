//! Connects the [operator](engine::operator) of the reference store to real nodes.

use std::convert::Infallible;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use engine::auxiliary::timed_out;
use engine::operator::{Connections, Member, Operator, Request, Response, Routine, not_sent};
use proto::raft::GetClusterStatusRequest;
use proto::raft::admin_service_client::AdminServiceClient;
use proto::raft::key_value_service_client::KeyValueServiceClient;
use proto::raft::membership_service_client::MembershipServiceClient;
use record::Nanos;
use scenario::monitor::Monitor;
use scenario::store::channel;
use stores::target::BoxFuture;
use tonic::Status;
use tonic::transport::Channel;

use super::Processes;
use crate::cluster::Cluster;

const STATUS_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause before a node that does not lead is asked again.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// The direct address of each node, those that have joined last. Clones share them.
#[derive(Clone, Default)]
pub(super) struct Addresses(Arc<Mutex<Vec<String>>>);

impl Addresses {
    /// Follows nodes that have joined or moved.
    pub(super) fn update(&self, cluster: &Cluster) {
        *self.lock() = cluster.direct_addresses();
    }

    fn lock(&self) -> MutexGuard<'_, Vec<String>> {
        self.0.lock().expect("no panic while the lock is held")
    }
}

struct DirectConnections {
    addresses: Addresses,
    monitor: Monitor,
}

impl Connections for DirectConnections {
    fn now(&self) -> Nanos {
        self.monitor.now()
    }

    fn nodes(&self) -> usize {
        self.addresses.lock().len()
    }

    fn call(
        &self,
        node: usize,
        request: Request,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<Response, Status>> {
        let endpoint = channel(&self.addresses.lock()[node]);
        let answer = async move {
            let channel = endpoint.connect().await;
            call(channel.map_err(|error| not_sent(&record::with_causes(&error)))?, request, timeout).await
        };
        Box::pin(
            async move { tokio::time::timeout(timeout, answer).await.unwrap_or_else(|_| Err(timed_out())) },
        )
    }

    fn sleep(&self, time: Duration) -> BoxFuture<'static, ()> {
        Box::pin(tokio::time::sleep(time))
    }

    fn retry_pause(&self) -> Duration {
        RETRY_PAUSE
    }
}

async fn call(channel: Channel, request: Request, timeout: Duration) -> Result<Response, Status> {
    let mut admin = AdminServiceClient::new(channel.clone());
    let response = match request {
        Request::GetMembership(get) => {
            admin.get_membership(within(timeout, get)).await?.map(Response::Membership)
        }
        Request::AddMember(add) => admin.add_member(within(timeout, add)).await?.map(Response::Changed),
        Request::PromoteMember(promote) => {
            admin.promote_member(within(timeout, promote)).await?.map(Response::Changed)
        }
        Request::RemoveMember(remove) => {
            admin.remove_member(within(timeout, remove)).await?.map(Response::Changed)
        }
        Request::TransferLeadership(transfer) => {
            admin.transfer_leadership(within(timeout, transfer)).await?.map(Response::Transferred)
        }
        Request::TakeSnapshot(take) => {
            admin.take_snapshot(within(timeout, take)).await?.map(Response::Snapshot)
        }
        Request::UpdateMember(update) => MembershipServiceClient::new(channel)
            .update_member(within(timeout, update))
            .await?
            .map(Response::Changed),
        Request::Get(get) => {
            KeyValueServiceClient::new(channel).get(within(timeout, get)).await?.map(Response::Get)
        }
    };
    Ok(response.into_inner())
}

fn within<T>(timeout: Duration, request: T) -> tonic::Request<T> {
    let mut request = tonic::Request::new(request);
    request.set_timeout(timeout);
    request
}

impl Processes {
    /// The operator of the reference store.
    pub(super) fn operator(&self) -> Operator {
        self.addresses.update(&self.cluster);
        let connections =
            DirectConnections { addresses: self.addresses.clone(), monitor: self.monitor.clone() };
        // Real runs do not repeat anyway.
        Operator::new(Arc::new(connections), self.monitor.log().requests().clone(), self.clock.now())
    }

    /// Runs the routine of that operator until the future is dropped.
    pub fn keep_operator_busy(&self, routine: Routine) -> BoxFuture<'static, Infallible> {
        let operator = self.operator();
        Box::pin(async move { operator.keep_busy(&routine).await })
    }
}

/// A node, as the operator is to know it.
pub(super) fn member(cluster: &Cluster, node: usize) -> Member {
    Member { node, name: cluster.nodes()[node].name().to_owned(), own_name: cluster.own_name(node) }
}

/// Why a node reports that it should not lead; empty if it does not.
pub(super) async fn ineligible_reason(address: &str) -> String {
    let mut client = KeyValueServiceClient::new(channel(address).connect_lazy());
    let status = client.get_cluster_status(within(STATUS_TIMEOUT, GetClusterStatusRequest {})).await;
    status.map_or_else(|_| String::new(), |status| status.into_inner().unfit)
}
