//! Restarts nodes at another address.
//!
//! The other nodes keep the addresses that they were started with, where nothing listens any more. The moved node announces its new
//! address (`--advertise`), which is the same for all nodes. So it belongs to a [`PeerRouter`], and each link keeps its own proxy:
//!
//! ```text
//!  n1 ──┬──► old address of n2: refused
//!       └──► router of n2 ──► proxy n1-n2 ──► n2
//! ```
//!
//! Clients keep the address of their proxy, like a DNS name that follows the node.

use std::net::SocketAddr;

use proxy::reserve_port;
use scenario::testbed::ClusterError;
use tokio::net::{TcpListener, TcpSocket};

use super::Cluster;
use super::peer_router::PeerRouter;

/// The former address of a node. The port stays reserved without a listener. Otherwise the system could give it to another process,
/// which the other nodes would then reach.
pub(super) struct VacatedAddress {
    address: SocketAddr,
    _socket: Option<TcpSocket>,
}

impl Cluster {
    /// Moves a node that is not running to other ports, which it uses from its next start on. Only for a store whose nodes announce
    /// their addresses.
    pub async fn relocate(&mut self, node: usize) -> Result<(), ClusterError> {
        if self.deployment.is_some() {
            let what = "move nodes on other hosts to another address";
            return Err(ClusterError::Unsupported(what.to_owned()));
        }
        assert!(!self.kind.shares_addresses(), "the nodes of this store have fixed addresses");
        let mut left_ports: Vec<u16> = self.plan.seats[node].ports.clone();
        let port = self.plan.seats[node].peer_port();
        if let Some(router) = self.peer_routers.remove(&(node, port)) {
            left_ports.push(router.close().await);
        }
        let links = self.links.iter().filter(|link| link.to == node && link.from.is_some());
        left_ports.extend(links.map(|link| link.address.port()));
        let mut new_ports = self.ports.take(self.kind.ports() + self.nodes.len() - 1)?;
        self.plan.seats[node].ports = new_ports.split_off(self.nodes.len() - 1);
        self.redirect_links(node, &new_ports).await?;
        for port in left_ports {
            let address = SocketAddr::from(([127, 0, 0, 1], port));
            let socket = reserve_port(&address.to_string()).await;
            self.vacated
                .push((node, VacatedAddress { address, _socket: socket.ok().map(|(socket, _)| socket) }));
        }
        let listener = TcpListener::bind("127.0.0.1:0").await.map_err(ClusterError::NoDoor)?;
        let mut plan = self.plan_for_node(node, &self.plan);
        let port = plan.seats[node].peer_port();
        let address = listener.local_addr().map_err(ClusterError::NoDoor)?;
        plan.seats[node].proxies.insert(port, address.to_string());
        self.nodes[node].apply_plan(&plan, node)?;
        let routes = self.routes_to(node, port);
        self.peer_routers.insert((node, port), PeerRouter::new(listener, routes)?);
        Ok(())
    }

    /// Redirects all links to a node to its new ports. `ports` are the new ports of the proxies for the other nodes.
    async fn redirect_links(&mut self, node: usize, ports: &[u16]) -> Result<(), ClusterError> {
        let (node_spec, mut ports) = (&self.plan.seats[node], ports.iter());
        for link in self.links.iter_mut().filter(|link| link.to == node) {
            if link.from.is_none() {
                self.proxy.redirect(&link.name, None, &node_spec.address()).await?;
                link.port = node_spec.ports[0];
                continue;
            }
            let port = *ports.next().expect("one port for each other node");
            let listen = SocketAddr::from(([127, 0, 0, 1], port));
            let upstream = node_spec.peer_address();
            self.proxy.redirect(&link.name, Some(&listen.to_string()), &upstream).await?;
            (link.port, link.address) = (node_spec.peer_port(), listen);
        }
        Ok(())
    }

    /// All former addresses of a node.
    pub fn former_addresses(&self, node: usize) -> Vec<SocketAddr> {
        let left = self.vacated.iter().filter(|(moved, _)| *moved == node);
        left.map(|(_, vacated)| vacated.address).collect()
    }
}
