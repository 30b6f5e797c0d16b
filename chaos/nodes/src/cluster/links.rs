//! The links between nodes, and from clients to nodes: each has its own proxy.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use hosts::sockets;
use scenario::store::Store;
use scenario::testbed::ClusterError;
use stores::target::{NodeSpec, node_name};

use super::Cluster;
use super::peer_router::PeerRoute;
use crate::proxy::{FaultProxy, ProxyError};

/// A UDP link is named like the TCP link on the same port, plus this suffix. The name of a port has no dot.
pub(super) const DATAGRAM_SUFFIX: &str = ".udp";

/// A link with its proxy.
#[derive(Debug, Clone)]
pub struct Link {
    /// The name of the proxy.
    pub name: String,
    /// The node that connects; `None` for clients.
    pub from: Option<usize>,
    /// The destination node.
    pub to: usize,
    /// The port of the destination node.
    pub port: u16,
    /// The address of the proxy, on the machine that connects.
    pub address: SocketAddr,
}

impl Link {
    /// Whether the link is for UDP. Its proxy forwards a tunnel, and not the connections of nodes.
    pub(crate) fn carries_datagrams(&self) -> bool {
        self.name.ends_with(DATAGRAM_SUFFIX)
    }
}

impl Cluster {
    /// All links, including those to clients.
    pub fn links(&self) -> &[Link] {
        &self.links
    }

    /// Whether the proxy of a link is on another host. An agent forwards connections to it, so they are accepted
    /// here even if the proxy refuses them.
    pub(crate) fn has_distant_proxy(&self, link: &Link) -> bool {
        self.deployment.is_some() && link.from.is_some()
    }

    /// The time that a request takes to the farthest host at the ends of a link, if the nodes run on other hosts.
    pub fn round_trip(&self, link: &Link) -> Option<Duration> {
        let deployment = self.deployment.as_ref()?;
        let ends = link.from.into_iter().chain([link.to]);
        ends.map(|node| deployment.round_trip(node)).max()
    }

    /// The ports of this machine on which the proxies of the cluster listen.
    pub fn proxy_ports(&self) -> Vec<u16> {
        let links = self.links.iter().filter(|link| !self.has_distant_proxy(link));
        links.map(|link| link.address.port()).collect()
    }

    /// The ports of a node to which other nodes connect through proxies.
    pub(super) fn ports_for_peers<'a>(&self, node_spec: &'a NodeSpec) -> &'a [u16] {
        &node_spec.ports[node_spec.ports.len() - self.peer_ports.len()..]
    }

    /// Creates the proxies of all links.
    pub(super) async fn create_links(&mut self) -> Result<(), ClusterError> {
        let links = self.planned_links();
        if let Some(deployment) = &mut self.deployment {
            self.links = deployment.create_proxies(&self.proxy, links).await?;
            return Ok(());
        }
        for link in links {
            let port = link.port;
            let link = create_proxy(Arc::clone(&self.proxy), link, port).await?;
            self.links.push(link);
        }
        Ok(())
    }

    /// All links, for proxies on any free port.
    fn planned_links(&self) -> Vec<Link> {
        let link = |from: Option<usize>, (to, port): (usize, u16), suffix: &str| Link {
            name: link_name(&self.link_prefix, from, to) + suffix,
            from,
            to,
            port,
            address: SocketAddr::from(([127, 0, 0, 1], 0)),
        };
        let (nodes, mut links) = (&self.plan.seats, Vec::new());
        for (to, node_spec) in nodes.iter().enumerate() {
            for from in (0..nodes.len()).filter(|from| *from != to) {
                let ports = self.ports_for_peers(node_spec).iter().zip(self.peer_ports);
                links.extend(ports.map(|(port, suffix)| link(Some(from), (to, *port), suffix)));
            }
            links.push(link(None, (to, node_spec.ports[0]), ""));
        }
        links
    }

    /// Deletes the proxies of all links. Returns an error if some are left.
    pub(super) async fn delete_links(&mut self) -> Option<ClusterError> {
        let links = std::mem::take(&mut self.links);
        if self.deployment.is_some() {
            // The agents close their proxies when they end.
            return None;
        }
        let mut left = None;
        for link in links {
            // The toxiproxy-server may have other proxies, which must stay. If it is gone, there is nothing
            // to delete.
            match self.proxy.delete(&link.name).await {
                Ok(()) | Err(ProxyError::ProxyNotFound { .. } | ProxyError::Unreachable { .. }) => {}
                Err(error) => left = left.or(Some(error)),
            }
        }
        left.map(ClusterError::ProxiesLeft)
    }

    /// The routes to a port of node `to`: the other nodes through their proxies, the node itself and nodes
    /// that have joined directly.
    pub(super) fn routes_to(&self, to: usize, port: u16) -> Vec<PeerRoute> {
        let home = SocketAddr::from(([127, 0, 0, 1], port));
        let direct = [&self.nodes[to]].into_iter().chain(&self.joining_nodes);
        let direct = direct.map(|node| PeerRoute { caller: node.shared_pid(), to: home });
        let links = self.links.iter().filter(|link| (link.to, link.port) == (to, port));
        let others = links.filter_map(|link| {
            Some(PeerRoute { caller: self.nodes[link.from?].shared_pid(), to: link.address })
        });
        others.chain(direct).collect()
    }
}

/// Creates the proxy of a link at its address, with this local port behind it. Returns the link with the port that the proxy has got.
pub(super) async fn create_proxy(
    proxy: Arc<FaultProxy>,
    mut link: Link,
    upstream: u16,
) -> Result<Link, ClusterError> {
    let (listen, upstream) = (link.address.to_string(), format!("127.0.0.1:{upstream}"));
    link.address = proxy.create_at(&link.name, &listen, &upstream).await?;
    Ok(link)
}

/// The ports among `ports` on which this process still listens.
pub fn still_open(ports: &[u16]) -> Vec<u16> {
    let own = std::process::id() as i32;
    ports.iter().copied().filter(|port| sockets::listens(own, *port)).collect()
}

/// The name of the proxy for a link.
fn link_name(prefix: &str, from: Option<usize>, to: usize) -> String {
    let from = from.map_or_else(|| "client".to_owned(), node_name);
    format!("{prefix}{from}-{}", node_name(to))
}

/// The names of all proxies in a cluster of `nodes` of this store.
pub fn link_names(prefix: &str, nodes: usize, store: &Store) -> Vec<String> {
    let mut names = Vec::new();
    for to in 0..nodes {
        names.push(link_name(prefix, None, to));
        for from in (0..nodes).filter(|from| *from != to) {
            let suffixes = store.info().peer_ports.iter();
            names.extend(suffixes.map(|suffix| link_name(prefix, Some(from), to) + suffix));
        }
    }
    // The proxies of all ports may have one for datagrams beside them.
    if !store.udp_ports().is_empty() {
        names.extend(names.clone().into_iter().map(|name| name + DATAGRAM_SUFFIX));
    }
    names
}
