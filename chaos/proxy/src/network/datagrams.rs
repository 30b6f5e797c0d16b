//! Carries the datagrams of a route over one TCP connection, the *tunnel*, so that they meet the faults and the counters of its proxy.
//!
//! A frame is the length of a datagram and the caller's port, each in two bytes, and then the datagram. Replies use the same frames.
//! Datagrams are never split or joined, and are dropped if the tunnel is full or refused.
//!
//! The callee sees the caller's own port as the source. If that is a declared one, it is the entrance of the opposite route, which then
//! carries the replies. For any other port, a socket in the callee's namespace receives them.

use std::collections::VecDeque;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use hosts::sockets::SocketKind;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::sync::mpsc;
use tokio::task::{AbortHandle, JoinSet};

use super::ports::PortFilter;
use super::{Route, Shared};
use crate::relay::accept;

/// Frames that may wait for a tunnel. Further datagrams are dropped.
const QUEUE_FRAMES_MAX: usize = 1024;
/// The most undeclared ports of a caller that get replies. The least recently used one is evicted.
const REPLY_PORTS_MAX: usize = 128;
/// The usual start of the ephemeral ports. A lower port is not taken in the callee's namespace, since the callee may want it.
const EPHEMERAL_PORT_MIN: u16 = 32_768;
const DATAGRAM_BYTES_MAX: usize = u16::MAX as usize;

type Frame = Vec<u8>;

/// Where a route leads.
#[derive(Clone)]
struct Callee {
    network: Arc<Shared>,
    to: usize,
    port: u16,
    /// The address of the caller.
    caller: Ipv4Addr,
}

/// Starts both ends of a route for UDP.
pub(super) fn open(network: &Arc<Shared>, route: Route) -> io::Result<()> {
    let tunnel_end = route.tunnel_end.expect("a route for UDP has a tunnel");
    let next = route.proxy.map_or(tunnel_end.local_addr()?, |(_, proxy)| proxy);
    let callee =
        Callee { network: Arc::clone(network), to: route.to, port: route.port, caller: route.source };
    let entrance = Arc::clone(&network.datagram_entrances[&(route.from, route.entrance)]);
    let (queue, frames) = mpsc::channel(QUEUE_FRAMES_MAX);
    network.spawn(receive(Arc::clone(network), route.from, Arc::clone(&entrance), None, queue));
    network.spawn(keep_tunnel(route.source, next, frames, entrance));
    network.spawn(accept_tunnels(callee, tunnel_end));
    Ok(())
}

/// Queues the datagrams that `node` sends to a socket. `port` is the caller's port; by default, the source port of the datagram.
async fn receive(
    network: Arc<Shared>,
    node: Option<usize>,
    socket: Arc<UdpSocket>,
    port: Option<u16>,
    queue: mpsc::Sender<Frame>,
) {
    let mut buffer = Vec::with_capacity(DATAGRAM_BYTES_MAX);
    while let Ok((_, sender)) = socket.recv_buf_from(&mut buffer).await {
        if let Some(node) = node {
            network.refresh(node, PortFilter::Closed);
        }
        let _ = queue.try_send(frame(port.unwrap_or(sender.port()), &buffer));
        buffer.clear();
    }
}

fn frame(port: u16, datagram: &[u8]) -> Frame {
    [&(datagram.len() as u16).to_be_bytes(), &port.to_be_bytes(), datagram].concat()
}

/// Reads the next datagram into `datagram`, and returns the caller's port.
async fn read_frame(tunnel: &mut (impl AsyncRead + Unpin), datagram: &mut Vec<u8>) -> io::Result<u16> {
    let (length, port) = (tunnel.read_u16().await?, tunnel.read_u16().await?);
    datagram.resize(length.into(), 0);
    tunnel.read_exact(datagram).await?;
    Ok(port)
}

async fn write_frames(
    tunnel: &mut (impl AsyncWrite + Unpin),
    frames: &mut mpsc::Receiver<Frame>,
) -> io::Result<()> {
    while let Some(frame) = frames.recv().await {
        tunnel.write_all(&frame).await?;
    }
    Ok(())
}

/// Runs the caller's end of a route. It opens a tunnel for the first datagram, and again after a fault has closed it.
async fn keep_tunnel(
    caller: Ipv4Addr,
    next: SocketAddr,
    mut frames: mpsc::Receiver<Frame>,
    entrance: Arc<UdpSocket>,
) {
    while let Some(first) = frames.recv().await {
        if let Err(error) = use_tunnel(caller, next, &first, &mut frames, &entrance).await {
            tracing::debug!(%next, %error, "a tunnel for datagrams has ended");
        }
    }
}

async fn use_tunnel(
    caller: Ipv4Addr,
    next: SocketAddr,
    first: &[u8],
    frames: &mut mpsc::Receiver<Frame>,
    entrance: &UdpSocket,
) -> io::Result<()> {
    let mut tunnel = TcpStream::connect(next).await?;
    tunnel.set_nodelay(true)?;
    tunnel.write_all(first).await?;
    let (replies, mut requests) = tunnel.split();
    let deliver_replies = async {
        let (mut replies, mut datagram) = (BufReader::new(replies), Vec::new());
        loop {
            let port = read_frame(&mut replies, &mut datagram).await?;
            let _ = entrance.send_to(&datagram, (caller, port)).await;
        }
    };
    tokio::select! {
        ended = write_frames(&mut requests, frames) => ended,
        ended = deliver_replies => ended,
    }
}

async fn accept_tunnels(callee: Callee, listener: TcpListener) {
    loop {
        let (tunnel, _) = accept(&listener).await;
        let served = serve_tunnel(callee.clone(), tunnel);
        // The caller's end reports why a tunnel has ended.
        callee.network.spawn(async { drop(served.await) });
    }
}

/// Runs the callee's end of a tunnel.
async fn serve_tunnel(callee: Callee, mut tunnel: TcpStream) -> io::Result<()> {
    tunnel.set_nodelay(true)?;
    let (requests, mut replies) = tunnel.split();
    let (queue, mut frames) = mpsc::channel(QUEUE_FRAMES_MAX);
    let mut sources = Sources { callee, queue, undeclared: VecDeque::new(), receivers: JoinSet::new() };
    let deliver_requests = async {
        let (mut requests, mut datagram) = (BufReader::new(requests), Vec::new());
        loop {
            let port = read_frame(&mut requests, &mut datagram).await?;
            let source = sources.socket(port).await;
            let Callee { network, to, port, .. } = &sources.callee;
            let source = source.inspect_err(|error| network.record_failure("send to", *port, error))?;
            let _ = source.send_to(&datagram, (network.nodes[*to].namespace.host(), *port)).await;
        }
    };
    tokio::select! {
        ended = write_frames(&mut replies, &mut frames) => ended,
        ended = deliver_requests => ended,
    }
}

/// The sockets that stand in for the caller's sockets, in the namespace of the callee.
struct Sources {
    callee: Callee,
    /// The queue of replies.
    queue: mpsc::Sender<Frame>,
    /// The sockets for undeclared ports, by the caller's port; the most recently used is at the back.
    undeclared: VecDeque<(u16, Arc<UdpSocket>, AbortHandle)>,
    receivers: JoinSet<()>,
}

impl Sources {
    async fn socket(&mut self, port: u16) -> io::Result<Arc<UdpSocket>> {
        let Callee { network, to, caller, .. } = &self.callee;
        if let Some(entrance) = network.datagram_entrances.get(&(Some(*to), (*caller, port).into())) {
            return Ok(Arc::clone(entrance));
        }
        let known = self.undeclared.iter().rposition(|(known, ..)| *known == port);
        let source = match known.and_then(|index| self.undeclared.remove(index)) {
            Some(source) => source,
            None => self.create(port).await?,
        };
        let socket = Arc::clone(&source.1);
        self.undeclared.push_back(source);
        Ok(socket)
    }

    async fn create(&mut self, port: u16) -> io::Result<(u16, Arc<UdpSocket>, AbortHandle)> {
        if self.undeclared.len() == REPLY_PORTS_MAX
            && let Some((.., receiver)) = self.undeclared.pop_front()
        {
            receiver.abort();
        }
        while self.receivers.try_join_next().is_some() {}
        let Callee { network, to, caller, .. } = &self.callee;
        let socket = network.outside_socket(*to, SocketKind::Udp).await?;
        if port < EPHEMERAL_PORT_MIN
            || rustix::net::bind(&socket, &SocketAddr::from((*caller, port))).is_err()
        {
            rustix::net::bind(&socket, &SocketAddr::from((*caller, 0)))?;
        }
        let socket = Arc::new(UdpSocket::from_std(socket.into())?);
        let (network, queue) = (Arc::clone(network), self.queue.clone());
        let replies = receive(network, Some(*to), Arc::clone(&socket), Some(port), queue);
        Ok((port, socket, self.receivers.spawn(replies)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn frames_keep_the_bounds_of_datagrams_and_a_part_of_one_is_none() {
        let large = vec![7; 65_507];
        let stream = [frame(1, b""), frame(2, &large), frame(3, b"cut off")].concat();
        let (mut stream, mut datagram) = (&stream[..stream.len() - 1], Vec::new());
        assert_eq!(read_frame(&mut stream, &mut datagram).await.unwrap(), 1);
        assert!(datagram.is_empty());
        assert_eq!(read_frame(&mut stream, &mut datagram).await.unwrap(), 2);
        assert_eq!(datagram, large);
        assert!(read_frame(&mut stream, &mut datagram).await.is_err());
    }
}
