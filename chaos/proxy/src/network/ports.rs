//! Tracks which TCP ports of the nodes are open.
//!
//! The kernel does not announce a new listener, so the ports are polled. That alone would be too late: a node may open a port and ask a
//! peer to connect within microseconds, as Galera does to receive missed writes. So the closed ports of a node are also checked before
//! anything that it has sent is passed on. Whoever hears of a port from the node, even through others, finds it open.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use hosts::sockets::{Listeners, SocketKind};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::sleep;

use super::{Route, Shared, lock};
use crate::netns::Namespace;

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The ports that routes lead to in one namespace.
#[derive(Debug)]
pub(super) struct NodePorts {
    pub(super) listeners: Listeners,
    ports: BTreeMap<u16, Port>,
}

#[derive(Debug, Default)]
struct Port {
    /// Where the node accepts connections; `None` while the port is closed.
    address: Mutex<Option<SocketAddr>>,
    /// The numbers of the entrances that lead to the port.
    entrances: Vec<usize>,
}

/// The ports to check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PortFilter {
    All,
    Closed,
}

impl NodePorts {
    /// The ports of namespace `number`. Each of the `routes` has the entrance with its number.
    pub(super) fn new(namespace: &Namespace, number: usize, routes: &[Route]) -> io::Result<NodePorts> {
        let mut ports = BTreeMap::<u16, Port>::new();
        for (entrance, route) in routes.iter().enumerate().filter(|(_, route)| route.to == number) {
            ports.entry(route.port).or_default().entrances.push(entrance);
        }
        let listeners = Listeners::new(namespace.socket(SocketKind::Diagnosis)?);
        Ok(NodePorts { listeners, ports })
    }
}

impl Shared {
    /// Where the node at the end of a route accepted connections at the last check.
    pub(super) fn destination(&self, route: &Route) -> Option<SocketAddr> {
        *lock(&self.nodes[route.to].ports.ports[&route.port].address)
    }

    /// Checks ports of a node, and opens or closes their entrances.
    pub(super) fn refresh(self: &Arc<Self>, node: usize, filter: PortFilter) {
        let NodePorts { listeners, ports } = &self.nodes[node].ports;
        for (number, port) in ports {
            let mut address = lock(&port.address);
            if filter == PortFilter::Closed && address.is_some() {
                continue;
            }
            let own = SocketAddr::from((self.nodes[node].namespace.host(), *number));
            let now = if own.ip() == Ipv4Addr::LOCALHOST {
                listeners.address(*number)
            } else {
                listeners.accepts(own).then_some(own)
            };
            let has_changed = std::mem::replace(&mut *address, now) != now;
            drop(address);
            for entrance in port.entrances.iter().filter(|_| has_changed) {
                self.update_entrance(*entrance);
            }
        }
    }
}

pub(super) async fn poll(network: Arc<Shared>) {
    loop {
        for node in 0..network.nodes.len() {
            network.refresh(node, PortFilter::All);
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// A connection that checks the ports of the node at its other end after each read.
pub(super) struct PortCheckingStream {
    pub(super) stream: TcpStream,
    pub(super) network: Arc<Shared>,
    /// The node at the other end; `None` if the connection leads to the machine.
    pub(super) node: Option<usize>,
}

impl Borrow<TcpStream> for &mut PortCheckingStream {
    fn borrow(&self) -> &TcpStream {
        &self.stream
    }
}

impl AsyncRead for PortCheckingStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let read = ready!(Pin::new(&mut self.stream).poll_read(cx, buffer));
        if let Some(node) = self.node {
            // A connection may end because the node has died, and then its peer must be refused at once.
            let has_ended = buffer.filled().len() == before;
            self.network.refresh(node, if has_ended { PortFilter::All } else { PortFilter::Closed });
        }
        Poll::Ready(read)
    }
}

impl AsyncWrite for PortCheckingStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
