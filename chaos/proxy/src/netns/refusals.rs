//! Finds the closed ports that programs in a namespace try to reach, from the kernel's TCP resets and ICMP messages.

use std::collections::BTreeSet;
use std::io;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::net::UdpSocket;
use tokio::task::JoinSet;

use super::{Namespace, SocketKind};

/// A port of the loopback interface on which nothing listened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RefusedPort {
    /// The port number.
    pub port: u16,
    /// Whether the port is a UDP port.
    pub is_udp: bool,
}

/// Watches a namespace until it is dropped. It reads the header of every TCP segment there, so it is not for a cluster under load.
#[derive(Debug)]
pub struct Refusals {
    ports: Arc<Mutex<BTreeSet<RefusedPort>>>,
    _readers: JoinSet<()>,
}

impl Refusals {
    /// Starts to watch, within a runtime.
    pub fn watch(namespace: &Namespace) -> io::Result<Refusals> {
        let (ports, mut readers) = (Arc::default(), JoinSet::new());
        for kind in [SocketKind::RawTcp, SocketKind::RawIcmp] {
            // A raw socket is read like a UDP socket.
            let socket = UdpSocket::from_std(namespace.socket(kind)?.into())?;
            readers.spawn(read(socket, Arc::clone(&ports)));
        }
        Ok(Refusals { ports, _readers: readers })
    }

    /// The ports that were refused so far, over IPv4. They include declared ports that were closed at the time.
    pub fn ports(&self) -> BTreeSet<RefusedPort> {
        self.ports.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

async fn read(socket: UdpSocket, ports: Arc<Mutex<BTreeSet<RefusedPort>>>) {
    let mut head = [0; 128];
    while let Ok(length) = socket.recv(&mut head).await {
        let mut ports = ports.lock().unwrap_or_else(PoisonError::into_inner);
        ports.extend(refused_by(&head[..length]));
    }
}

fn refused_by(packet: &[u8]) -> Option<RefusedPort> {
    const ICMP: u8 = 1;
    const TCP: u8 = 6;
    const RST_ACK: u8 = 0x14;
    let (port, is_udp) = match split(packet)? {
        // Only the reset of a refused connection has the sequence number 0.
        (TCP, [high, low, _, _, 0, 0, 0, 0, _, _, _, _, _, RST_ACK, ..]) => ([*high, *low], false),
        // "Port unreachable", with the head of the datagram.
        (ICMP, [3, 3, _, _, _, _, _, _, sent @ ..]) => (*split(sent)?.1.get(2..)?.first_chunk()?, true),
        _ => return None,
    };
    let port = u16::from_be_bytes(port);
    Some(RefusedPort { port, is_udp })
}

/// The protocol and the payload of an IPv4 packet.
fn split(packet: &[u8]) -> Option<(u8, &[u8])> {
    let header_bytes = usize::from(packet.first()? & 0xf) * 4;
    Some((*packet.get(9)?, packet.get(header_bytes..)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn packet(protocol: u8, payload: &[u8]) -> Vec<u8> {
        let mut header = [0; 20];
        (header[0], header[9]) = (0x45, protocol);
        [&header, payload].concat()
    }

    #[test]
    fn only_refusals_name_a_port() {
        let refused = |is_udp| Some(RefusedPort { port: 258, is_udp });
        let segment = |sequence, flags| packet(6, &[1, 2, 9, 9, 0, 0, 0, sequence, 7, 7, 7, 7, 0x50, flags]);
        assert_eq!(refused_by(&segment(0, 0x14)), refused(false));
        assert_eq!(refused_by(&segment(1, 0x14)), None, "an open connection was reset");
        assert_eq!(refused_by(&segment(0, 0x10)), None);
        let unreachable = [&[3, 3, 0, 0, 0, 0, 0, 0], &packet(17, &[9, 9, 1, 2])[..]].concat();
        assert_eq!(refused_by(&packet(1, &unreachable)), refused(true));
        assert_eq!(refused_by(&packet(1, &unreachable[..30])), None);
    }
}
