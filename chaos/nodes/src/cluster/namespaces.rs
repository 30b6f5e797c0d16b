//! A network namespace for each node on this machine, and one for client programs.
//!
//! In a namespace, the real address of another node leads through the proxy of that link. On the machine, it leads to the node without a
//! proxy. So proxies, observers and probes work as they do without namespaces.
//!
//! If each node has an address of its own, the ports of the plan lead to it on the machine, whatever numbers it listens on. Its real
//! addresses exist only in namespaces, so its commands run in its own, and a last one without proxies is for programs that ask for `status`.

use std::io;
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;

use proxy::netns::{Keeper, Namespace};
use proxy::network::{LinkState, Network, Route};
use scenario::testbed::ClusterError;
use stores::target::{Addressing, subnet};
use tokio::net::TcpListener;

use super::links::DATAGRAM_SUFFIX;
use super::{Cluster, ClusterConfig, Link};

/// The namespaces of a cluster: one for each node, in order, and then one for client programs.
pub(super) struct Namespaces {
    network: Arc<Network>,
    keeper: Keeper,
    has_reported_failure: bool,
}

/// One port of one node.
#[derive(Clone, Copy)]
struct NodePort {
    to: usize,
    /// The port's number in the plan, and so on the machine.
    planned: u16,
    /// The number on which the node listens.
    own: u16,
    has_udp: bool,
}

impl Cluster {
    /// Creates the namespaces, the routes to the proxies of all links, and the links for datagrams.
    pub(super) async fn create_namespaces(&mut self, spec: &ClusterConfig) -> Result<(), ClusterError> {
        let kind = Arc::clone(&self.kind);
        let addressed = kind.startup().filter(|startup| startup.file().has_own_addresses());
        let count = u8::try_from(spec.nodes + 1 + usize::from(addressed.is_some())).map_err(failed)?;
        let keeper = Keeper::start_in(addressed.map(|_| subnet(&self.plan)), spec.executable(), count)
            .map_err(failed)?;
        let hosts: Vec<Ipv4Addr> = keeper.namespaces().iter().map(Namespace::host).collect();
        let own_ports = addressed.map(|startup| {
            let prefixes = keeper.namespaces().iter().map(|namespace| namespace.prefix().to_vec());
            startup.state().lock().addressing = Addressing::InNamespaces(prefixes.collect());
            startup.placeholders(&self.plan).nodes.swap_remove(0).ports
        });
        let (mut routes, udp_ports) = (Vec::new(), spec.store.udp_ports());
        for (to, node_spec) in self.plan.seats.clone().iter().enumerate() {
            for (number, &planned) in node_spec.ports.iter().enumerate() {
                let port = NodePort {
                    to,
                    planned,
                    own: own_ports.as_ref().map_or(planned, |ports| ports[number]),
                    has_udp: udp_ports.contains(&number),
                };
                routes.extend(self.routes_to_port(port, &hosts).await?);
            }
        }
        let network = Arc::new(Network::open(keeper.namespaces(), routes).map_err(failed)?);
        self.namespaces = Some(Namespaces { network, keeper, has_reported_failure: false });
        Ok(())
    }

    /// The routes from the machine and from all other namespaces, whose addresses are `hosts`.
    async fn routes_to_port(
        &mut self,
        port: NodePort,
        hosts: &[Ipv4Addr],
    ) -> Result<Vec<Route>, ClusterError> {
        let NodePort { to, planned, own, has_udp } = port;
        let (clients, is_shared) = (self.plan.seats.len(), hosts[to] == Ipv4Addr::LOCALHOST);
        let on_machine = |source: Ipv4Addr| Route {
            entrance: (source, planned).into(),
            source,
            ..Route::new(None, to, own)
        };
        let mut routes = vec![on_machine(Ipv4Addr::LOCALHOST)];
        if has_udp && is_shared {
            routes.push(self.datagram_route(&on_machine(Ipv4Addr::LOCALHOST), planned).await?);
        }
        for (from, &source) in hosts.iter().enumerate().filter(|(from, _)| *from != to) {
            let is_its = |link: &&Link| {
                (link.from.unwrap_or(clients), link.to, link.port) == (from, to, planned)
                    && !link.carries_datagrams()
            };
            let route = Route {
                entrance: (hosts[to], own).into(),
                source,
                proxy: self.links.iter().find(is_its).map(|link| (link.name.clone(), link.address)),
                ..Route::new(Some(from), to, own)
            };
            if let Some((name, _)) = route.proxy.as_ref().filter(|_| !is_shared && from < clients) {
                // Some stores know a peer by the address from which it connects, so each link goes on by a route of its own.
                let onward = on_machine(source);
                self.proxy.redirect(name, None, &onward.entrance.to_string()).await?;
                routes.push(onward);
            }
            if has_udp {
                routes.push(self.datagram_route(&route, planned).await?);
            }
            routes.push(route);
        }
        Ok(routes)
    }

    /// The route for UDP beside one for TCP. If the TCP route has a proxy, the UDP route gets a link of its own.
    async fn datagram_route(&mut self, beside: &Route, planned: u16) -> Result<Route, ClusterError> {
        let tunnel_end = TcpListener::bind("127.0.0.1:0").await.map_err(ClusterError::NoDoor)?;
        let upstream = tunnel_end.local_addr().map_err(ClusterError::NoDoor)?;
        let mut proxy = None;
        if let Some((name, _)) = &beside.proxy {
            let name = format!("{name}{DATAGRAM_SUFFIX}");
            let address = self.proxy.create(&name, &upstream.to_string()).await?;
            self.links.push(Link {
                name: name.clone(),
                from: beside.from.filter(|from| *from < self.plan.seats.len()),
                to: beside.to,
                port: planned,
                address,
            });
            proxy = Some((name, address));
        }
        Ok(Route { proxy, tunnel_end: Some(tunnel_end), ..*beside })
    }

    /// The namespace of a node, if the nodes have any.
    pub fn namespace(&self, node: usize) -> Option<&Namespace> {
        self.namespaces.as_ref()?.keeper.namespaces().get(node)
    }

    /// The command prefix that runs a program in a namespace; empty if there is no such namespace.
    pub(super) fn prefix(&self, number: usize) -> Vec<String> {
        let namespace = self.namespace(number);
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
        let namespaces = self.namespaces.as_mut().filter(|them| !them.has_reported_failure)?;
        let failure = if namespaces.keeper.has_ended() {
            "the process `keep-namespaces` was killed"
        } else {
            namespaces.network.failure()?
        };
        namespaces.has_reported_failure = true;
        Some(format!("the network namespaces of the nodes have failed: {failure}"))
    }

    /// Tells the namespaces what faults do to new connections, by the names of the links.
    pub fn set_link_states(&self, state_of: &dyn Fn(&str) -> LinkState) {
        if let Some(namespaces) = &self.namespaces {
            namespaces.network.set_link_states(state_of);
        }
    }
}

impl ClusterConfig {
    /// The program that starts the nodes.
    pub fn executable(&self) -> &Path {
        Path::new(self.command.first().map_or("", String::as_str))
    }
}

pub(super) fn failed(error: impl std::fmt::Display) -> ClusterError {
    ClusterError::NoDoor(io::Error::other(format!("in network namespaces: {error}")))
}
