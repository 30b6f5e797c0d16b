//! A network namespace for each node on this machine, and one for client programs.
//!
//! In a namespace, the real address of another node leads through the proxy of that link. On the machine, it leads to the node without a
//! proxy. So proxies, observers and probes work as they do without namespaces.

use std::io;
use std::path::Path;
use std::sync::Arc;

use proxy::netns::{Keeper, Namespace};
use proxy::network::{LinkState, Network, Route};
use tokio::net::TcpListener;

use super::links::DATAGRAM_SUFFIX;
use super::{Cluster, ClusterConfig, ClusterError, Link};

/// The namespaces of a cluster: one for each node, in order, and then one for client programs.
pub(super) struct Namespaces {
    network: Arc<Network>,
    keeper: Keeper,
    has_reported_failure: bool,
}

impl Cluster {
    /// Creates the namespaces, the routes to the proxies of all links, and the links for datagrams.
    pub(super) async fn create_namespaces(&mut self, spec: &ClusterConfig) -> Result<(), ClusterError> {
        let count = u8::try_from(spec.nodes + 1).map_err(failed)?;
        let keeper = Keeper::start(spec.executable(), count).map_err(failed)?;
        let mut routes = Vec::new();
        let udp_ports = spec.store.udp_ports();
        for (to, node_spec) in self.plan.seats.clone().iter().enumerate() {
            let places = (0..=spec.nodes).filter(|from| *from != to).map(Some);
            for from in places.chain([None]) {
                for (number, &port) in node_spec.ports.iter().enumerate() {
                    let route = self.route(from, to, port);
                    if udp_ports.contains(&number) {
                        routes.push(self.datagram_route(&route).await?);
                    }
                    routes.push(route);
                }
            }
        }
        let network = Arc::new(Network::open(keeper.namespaces(), routes).map_err(failed)?);
        self.namespaces = Some(Namespaces {
            network,
            keeper,
            has_reported_failure: false,
        });
        Ok(())
    }

    /// The route for TCP, through the proxy of its link if there is one.
    fn route(&self, from: Option<usize>, to: usize, port: u16) -> Route {
        let clients = self.plan.seats.len();
        let is_its = |link: &&Link| {
            (Some(link.from.unwrap_or(clients)), link.to, link.port) == (from, to, port)
                && !link.carries_datagrams()
        };
        let link = self.links.iter().find(is_its);
        Route {
            from,
            to,
            port,
            proxy: link.map(|link| (link.name.clone(), link.address)),
            tunnel_end: None,
        }
    }

    /// The route for UDP beside one for TCP. If the TCP route has a proxy, the UDP route gets a link of its own.
    async fn datagram_route(&mut self, beside: &Route) -> Result<Route, ClusterError> {
        let tunnel_end = TcpListener::bind("127.0.0.1:0")
            .await
            .map_err(ClusterError::NoDoor)?;
        let upstream = tunnel_end.local_addr().map_err(ClusterError::NoDoor)?;
        let mut proxy = None;
        if let Some((name, _)) = &beside.proxy {
            let name = format!("{name}{DATAGRAM_SUFFIX}");
            let address = self.proxy.create(&name, &upstream.to_string()).await?;
            self.links.push(Link {
                name: name.clone(),
                from: beside.from.filter(|from| *from < self.plan.seats.len()),
                to: beside.to,
                port: beside.port,
                address,
            });
            proxy = Some((name, address));
        }
        Ok(Route {
            proxy,
            tunnel_end: Some(tunnel_end),
            ..*beside
        })
    }

    /// The namespace of a node, if the nodes have any.
    pub(crate) fn namespace(&self, node: usize) -> Option<&Namespace> {
        self.namespaces.as_ref()?.keeper.namespaces().get(node)
    }

    /// The command prefix that runs a client program in its namespace; empty without namespaces.
    pub(super) fn client_prefix(&self) -> Vec<String> {
        let namespace = self.namespace(self.plan.seats.len());
        namespace.map_or_else(Vec::new, |namespace| namespace.prefix().to_vec())
    }

    /// A callback that makes the open ports of a node reachable at once.
    pub(super) fn port_opener(&self, node: usize) -> Option<Box<dyn Fn() + Send + Sync>> {
        let network = Arc::downgrade(&self.namespaces.as_ref()?.network);
        Some(Box::new(move || {
            if let Some(network) = network.upgrade() {
                network.refresh(node);
            }
        }))
    }

    /// Why the nodes may not have reached each other, although no fault was to partition them. Returned once.
    pub(crate) fn take_network_failure(&mut self) -> Option<String> {
        let namespaces = self
            .namespaces
            .as_mut()
            .filter(|them| !them.has_reported_failure)?;
        let failure = if namespaces.keeper.has_ended() {
            "the process `keep-namespaces` was killed"
        } else {
            namespaces.network.failure()?
        };
        namespaces.has_reported_failure = true;
        Some(format!(
            "the network namespaces of the nodes have failed: {failure}"
        ))
    }

    /// Tells the namespaces what faults do to new connections, by the names of the links.
    pub(crate) fn set_link_states(&self, state_of: &dyn Fn(&str) -> LinkState) {
        if let Some(namespaces) = &self.namespaces {
            namespaces.network.set_link_states(state_of);
        }
    }
}

impl ClusterConfig {
    /// The program that starts the nodes.
    pub(crate) fn executable(&self) -> &Path {
        Path::new(self.command.first().map_or("", String::as_str))
    }
}

fn failed(error: impl std::error::Error) -> ClusterError {
    ClusterError::NoDoor(io::Error::other(format!("in network namespaces: {error}")))
}
