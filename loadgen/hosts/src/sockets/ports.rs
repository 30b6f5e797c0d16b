//! Finds the process that listens at an address: from `/proc/net/tcp` to the socket, and from there to the process that
//! has it open.
//!
//! Only addresses of this machine are searched. Known proxies are not mistaken for a store. No connection is opened.

use std::net::{IpAddr, SocketAddr, UdpSocket};

use super::{Socket, open_sockets, tcp_sockets};
use crate::proc::all_processes;

/// Proxies that listen in place of a store. Their CPU usage is not the store's.
const PROXIES: [&str; 6] = [
    "docker-proxy",
    // The kernel truncates names to 15 bytes.
    "toxiproxy-serve",
    "haproxy",
    "envoy",
    "socat",
    "kubectl",
];

/// Whether `address` belongs to this machine, which is a condition for binding a socket to it.
pub fn is_local(address: IpAddr) -> bool {
    address.is_loopback() || address.is_unspecified() || UdpSocket::bind((address, 0)).is_ok()
}

/// Whether a process with this name is a known proxy.
pub fn is_proxy(name: &str) -> bool {
    PROXIES.contains(&name)
}

/// The process that listens at `address`; `None` if there is none, or if its user's processes are not visible.
pub fn listening_process(address: SocketAddr) -> Option<u32> {
    let (_, inode) = listening_socket(&tcp_sockets(Socket::LISTENING), address)?;
    owner(inode)
}

/// Whether a listener matches the exact address, which is better than a wildcard, and the inode of its socket.
fn listening_socket(sockets: &[Socket], wanted: SocketAddr) -> Option<(bool, u64)> {
    let fits = |socket: &Socket| {
        let ip = socket.local.ip();
        let exact = ip.to_canonical() == wanted.ip().to_canonical();
        let listens = socket.state == Socket::LISTENING && socket.local.port() == wanted.port();
        (listens && (exact || ip.is_unspecified())).then_some((exact, socket.inode))
    };
    sockets.iter().filter_map(fits).max()
}

/// The process that has the socket open, rather than an init process that has opened it for a server.
fn owner(inode: u64) -> Option<u32> {
    let has_it = |pid: &i32| open_sockets(*pid).any(|open| open == inode);
    let owner = all_processes().into_iter().find(has_it)?;
    owner.try_into().ok()
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[cfg(target_endian = "little")]
    #[test]
    fn the_listener_at_the_exact_address_is_preferred() {
        let table = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n\
             0: 00000000:0050 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 900 1\n\
             1: 0100007F:0050 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 100 1\n\
             2: 0100007F:0051 0100007F:0050 01 00000000:00000000 00:00000000 00000000     0        0 300 1\n\
             3: torn\n";
        let sockets: Vec<Socket> = table.lines().filter_map(Socket::parse).collect();
        let at = |text: &str| listening_socket(&sockets, text.parse().unwrap());
        assert_eq!(at("127.0.0.1:80"), Some((true, 100)));
        assert_eq!(at("127.0.0.2:80"), Some((false, 900)));
        assert_eq!(at("127.0.0.1:81"), None, "a connection, not a listener");
        assert_eq!(at("127.0.0.1:82"), None);
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn a_listener_of_this_process_is_found() {
        for bind in ["127.0.0.1:0", "0.0.0.0:0"] {
            let listener = TcpListener::bind(bind).unwrap();
            let address = SocketAddr::from(([127, 0, 0, 1], listener.local_addr().unwrap().port()));
            assert_eq!(listening_process(address), Some(std::process::id()));
            drop(listener);
        }
    }

    #[test]
    fn remote_addresses_and_proxies_are_recognised() {
        assert!(is_local("127.0.0.1".parse().unwrap()) && is_local("::1".parse().unwrap()));
        // Reserved for documentation (RFC 5737).
        assert!(!is_local("192.0.2.1".parse().unwrap()));
        assert!(is_proxy("docker-proxy") && !is_proxy("server"));
    }
}
