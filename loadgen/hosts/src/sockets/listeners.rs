//! The ports on which processes wait for connections or datagrams, in whichever network namespace they are.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::net::SocketAddr;

use super::{Socket, open_sockets};

/// A TCP socket that listens, or a UDP socket that is bound and not connected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Listener {
    /// The local address.
    pub address: SocketAddr,
    /// Whether the socket is a UDP socket.
    pub is_udp: bool,
}

/// The listeners of these processes, which share one network namespace.
pub fn listeners(pids: &[i32]) -> Vec<Listener> {
    let own: BTreeSet<u64> = pids.iter().flat_map(|pid| open_sockets(*pid)).collect();
    if own.is_empty() {
        return Vec::new();
    }
    let mut found = BTreeSet::new();
    for (table, is_udp) in [("tcp", false), ("tcp6", false), ("udp", true), ("udp6", true)] {
        // Some of the processes may have ended.
        let open = |pid| File::open(format!("/proc/{pid}/net/{table}")).ok();
        let Some(table) = pids.iter().rev().find_map(open) else {
            continue;
        };
        let lines = BufReader::new(table).lines().map_while(Result::ok);
        let sockets = lines.filter_map(|line| Socket::parse(&line));
        // Listeners come first in a table of TCP, and the rest is long beside a busy store.
        let waiting = sockets.take_while(|socket| is_udp || socket.state == Socket::LISTENING);
        let waiting = waiting.filter(|socket| socket.remote.port() == 0 && own.contains(&socket.inode));
        found.extend(waiting.map(|socket| Listener { address: socket.local, is_udp }));
    }
    found.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, UdpSocket};

    use super::*;

    #[test]
    fn only_sockets_that_wait_are_listeners() {
        let tcp = TcpListener::bind("127.0.0.1:0").unwrap();
        let udp = UdpSocket::bind("127.0.0.1:0").unwrap();
        let connected = UdpSocket::bind("127.0.0.1:0").unwrap();
        connected.connect(udp.local_addr().unwrap()).unwrap();
        let found = listeners(&[std::process::id().cast_signed()]);
        let has = |address, is_udp| found.contains(&Listener { address, is_udp });
        assert!(has(tcp.local_addr().unwrap(), false) && has(udp.local_addr().unwrap(), true));
        assert!(!has(connected.local_addr().unwrap(), true));
        assert_eq!(listeners(&[]), []);
    }
}
