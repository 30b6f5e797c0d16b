//! An external cluster of which only a URL is known. It has no agents and no proxies: clients and observers connect to its addresses.

use std::time::Duration;

use futures_util::future::join_all;
use record::{CheckName, Role};
use scenario::store::{NodeOptions, Surveyed};
use scenario::testbed::ClusterError;
use stores::target::{Plan, Ports};
use tokio::time::{sleep, timeout};

use super::encryption::Encryption;
use super::{Cluster, ClusterConfig, NodeProcess, SETTLE_POLL_INTERVAL, SharedPid};
use crate::node::AddressNode;
use crate::proxy::FaultProxy;

/// The time for a sample, which may need a new connection with TLS and a login, over any distance.
pub(super) const SAMPLE_TIMEOUT: Duration = Duration::from_secs(2);

const ONLY_ROLES: &str = "its client learns only who leads";
/// The checks that the observers of [`stores::store::observe_by_client`] cannot support.
pub(super) const UNSUPPORTED_BY_CLIENT: &[(&str, &str)] = &[
    (CheckName::OneLeaderPerTerm.as_str(), ONLY_ROLES),
    (CheckName::LogMatching.as_str(), ONLY_ROLES),
    (CheckName::LeaderCompleteness.as_str(), ONLY_ROLES),
    (CheckName::AppliedWithinCommit.as_str(), ONLY_ROLES),
    (CheckName::Monotonic.as_str(), ONLY_ROLES),
    (CheckName::SameState.as_str(), ONLY_ROLES),
];

impl Cluster {
    /// The cluster at a URL, as it has described itself.
    pub fn at_url(spec: &ClusterConfig, surveyed: &Surveyed) -> Result<Cluster, ClusterError> {
        let kind = spec.store.kind(NodeOptions {
            command: spec.command.clone(),
            settings: spec.settings.clone(),
            is_elsewhere: true,
            ..NodeOptions::default()
        })?;
        let addresses = surveyed.addresses.clone();
        // No port of this machine leads to the nodes.
        let plan = Plan::new(&spec.folder, addresses.len(), &vec![0; addresses.len() * kind.ports()]);
        let mut cluster = Cluster::new(spec, kind, plan, Ports::default(), FaultProxy::embedded(0))?;
        cluster.target = surveyed.client.clone();
        for seat in &cluster.plan.seats {
            let node = Box::new(AddressNode(seat.name.clone()));
            cluster.nodes.push(NodeProcess::new(node, seat.clone(), None, SharedPid::default()));
        }
        cluster.encryption =
            Encryption { security: surveyed.access.security.clone(), ..Encryption::default() };
        (cluster.client_endpoints, cluster.url) = (addresses, Some(surveyed.clone()));
        Ok(cluster)
    }

    /// Whether only the URL of the cluster is known.
    pub fn is_at_url(&self) -> bool {
        self.url.is_some()
    }

    /// How many connections a client may open to each node; 0 leaves that to the client.
    pub fn connections(&self) -> usize {
        self.url.as_ref().map_or(0, |surveyed| surveyed.connections)
    }

    /// Waits until the addresses that answer lead to one leader at most.
    pub(super) async fn has_no_rival_leaders(&self) {
        let mut observers = self.observers();
        loop {
            let polls = observers.iter_mut().map(|observer| timeout(SAMPLE_TIMEOUT, observer.sample()));
            let samples = join_all(polls).await.into_iter().flatten().flatten();
            let mut leaders = Vec::from_iter(
                samples.filter(|sample| sample.role == Role::Leader).map(|sample| sample.incarnation),
            );
            leaders.dedup();
            if leaders.len() <= 1 || self.target.has_shards() {
                return;
            }
            sleep(SETTLE_POLL_INTERVAL).await;
        }
    }

    /// Where a program on this machine reaches the port for clients of a node, without a proxy.
    pub(crate) fn host_and_port(&self, node: usize) -> (String, String) {
        if let Some(external) = self.external() {
            let address = external.direct_address(node);
            return (address.ip().to_string(), address.port().to_string());
        }
        let address = self.address_for_clients(node);
        let (host, port) = address.rsplit_once(':').unwrap_or((&address, ""));
        (host.trim_matches(['[', ']']).to_owned(), port.to_owned())
    }

    /// The address at which this process reaches the port for clients of a node, without a proxy.
    pub(super) fn address_for_clients(&self, node: usize) -> String {
        if self.is_at_url() { self.client_endpoints[node].clone() } else { self.plan.seats[node].address() }
    }
}
