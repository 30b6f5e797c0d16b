//! An external cluster of which only a URL is known. It has no agents and no proxies: clients and observers connect to its addresses.

use std::time::Duration;

use futures_util::future::join_all;
use hosts::security::client::with_token;
use loadgen::target::{Installed, Plan, Ports};
use record::{CheckName, Role};
use stores::target::{ClusterView, NodeConnection};
use stores::wire::Options;
use tokio::time::{sleep, timeout};

use super::encryption::Encryption;
use super::{Cluster, ClusterConfig, ClusterError, NodeProcess, SETTLE_POLL_INTERVAL, SharedPid};
use crate::node::AddressNode;
use crate::proxy::FaultProxy;
use crate::store::Access;
use crate::store::{NodeOptions, Settings};

/// The time for a sample, which may need a new connection with TLS and a login, over any distance.
pub(super) const SAMPLE_TIMEOUT: Duration = Duration::from_secs(2);
/// The time for the first answer at each address.
const FIRST_ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// So many connections show a load balancer that draws among two nodes, in all but one of 256 cases.
const BALANCER_TRIES: usize = 8;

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
    /// The cluster at the addresses of a URL. Nothing is sent yet.
    pub(crate) fn at_url(spec: &ClusterConfig, access: Access) -> Result<Cluster, ClusterError> {
        let kind = spec.store.kind(NodeOptions {
            command: spec.command.clone(),
            settings: spec.settings.clone(),
            is_elsewhere: true,
            ..NodeOptions::default()
        })?;
        let addresses = access.url.addresses().to_vec();
        // No port of this machine leads to the nodes.
        let plan = Plan::new(
            &spec.folder,
            addresses.len(),
            &vec![0; addresses.len() * kind.ports()],
        );
        let mut cluster = Cluster::new(spec, kind, plan, Ports::default(), FaultProxy::embedded(0))?;
        let target = access.client(Settings::new()).map_err(ClusterError::here)?;
        let view = ClusterView::of_endpoints(&addresses, Installed::new(spec.executable().to_owned(), None));
        cluster.target = target.for_cluster(&view).unwrap_or(target);
        for seat in &cluster.plan.seats {
            let node = Box::new(AddressNode(seat.name.clone()));
            cluster
                .nodes
                .push(NodeProcess::new(node, seat.clone(), None, SharedPid::default()));
        }
        cluster.encryption = Encryption {
            security: access.security.clone(),
            ..Encryption::default()
        };
        (cluster.client_endpoints, cluster.url) = (addresses, Some(access));
        Ok(cluster)
    }

    /// Whether only the URL of the cluster is known.
    pub(crate) fn is_at_url(&self) -> bool {
        self.url.is_some()
    }

    /// A new connection with the TLS and the login of the clients.
    pub(super) fn connect_as_client(
        &self,
        address: &str,
        security: &loadgen::client::Security,
    ) -> NodeConnection {
        let security = with_token(security, &|token| self.target.credential(token));
        let options = Options {
            connect_timeout: FIRST_ANSWER_TIMEOUT,
            keep_alive: FIRST_ANSWER_TIMEOUT,
            waiting_max: 1,
        };
        NodeConnection::new(&self.target, address, options, security)
    }

    /// Asks each address of the URL who it is. Returns the software that they name.
    pub(crate) async fn survey(&self) -> Result<Vec<String>, ClusterError> {
        let mut software = Vec::new();
        for address in &self.client_endpoints {
            let asked = self
                .connect_as_client(address, self.security())
                .survey(FIRST_ANSWER_TIMEOUT)
                .await;
            let (status, shards) = asked.map_err(|error| {
                let advice = if error.to_string().contains("CertificateRequired") {
                    "add --tls-cert and --tls-key"
                } else {
                    "correct the URL, or leave that node out of it"
                };
                ClusterError::at(address, format!("no node answers: {error}; {advice}"))
            })?;
            if shards
                .iter()
                .any(|shard| shard.nodes[0].id != shards[0].nodes[0].id)
                && !self.target.has_shards()
            {
                return Err(ClusterError::at(
                    address,
                    format!(
                        "the cluster has several shards; name it by a store file with `shards`, as in \
                     redis-cluster.yaml@{address}"
                    ),
                ));
            }
            if (!self.serves_anywhere() || self.target.has_shards())
                && self.leads_elsewhere_too(address, &status.node).await
            {
                let what = "connections reach several nodes in turn, although not all of them take a write; name each node, or an address that leads to the leader";
                return Err(ClusterError::at(address, what.to_owned()));
            }
            software
                .extend(Some(status.software).filter(|name| !name.is_empty() && !software.contains(name)));
        }
        Ok(software)
    }

    /// Whether new connections to an address also reach another node than this one.
    async fn leads_elsewhere_too(&self, address: &str, node: &str) -> bool {
        for _ in 0..BALANCER_TRIES {
            let status = self
                .connect_as_client(address, self.security())
                .status(FIRST_ANSWER_TIMEOUT)
                .await;
            if status.is_ok_and(|status| status.node != node) {
                return true;
            }
        }
        false
    }

    /// Waits until the addresses that answer lead to one leader at most.
    pub(super) async fn has_no_rival_leaders(&self) {
        let mut observers = self.observers();
        loop {
            let polls = observers
                .iter_mut()
                .map(|observer| timeout(SAMPLE_TIMEOUT, observer.sample()));
            let samples = join_all(polls).await.into_iter().flatten().flatten();
            let mut leaders = Vec::from_iter(
                samples
                    .filter(|sample| sample.role == Role::Leader)
                    .map(|sample| sample.incarnation),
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
        if self.is_at_url() {
            self.client_endpoints[node].clone()
        } else {
            self.plan.seats[node].address()
        }
    }
}
