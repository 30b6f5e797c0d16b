//! Finds the process and the user that own a socket.
//!
//! Queries the kernel for a single socket, as `ss` does (`sock_diag(7)`). Reading all of them from `/proc/net/tcp` takes some
//! milliseconds, and nodes whose connections are refused reconnect hundreds of times a second. That file is the fallback.
//!
//! Only finds processes of the same user, and IPv4 connections within this machine.

mod callers;
mod kind;
mod limit;
mod listeners;
mod ports;
mod table;

use std::fs::File;
use std::io::{self, Read, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4};
use std::os::fd::OwnedFd;
use std::sync::{Mutex, PoisonError};

use nix::sys::socket::AddressFamily;

pub use callers::Callers;
pub use kind::SocketKind;
pub use limit::{ConnectionLimit, Place};
pub use listeners::{Listener, listeners};
pub use ports::{is_local, is_proxy, listening_process};
pub use table::{Socket, open_sockets, tcp_sockets};

/// The remote address of a listening socket.
const ANY_REMOTE: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0);

/// What the kernel says about a socket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct FoundSocket {
    /// The inode; 0 if no process has the socket open.
    inode: u64,
    user: u32,
    /// The length of the send queue; meaningful only for a connection.
    unacknowledged_bytes: u32,
}

/// Whether this process listens on a port of 127.0.0.1.
pub fn listens(process: i32, port: u16) -> bool {
    let here = SocketAddrV4::new(Ipv4Addr::LOCALHOST, port);
    find(here, ANY_REMOTE).is_some_and(|socket| has_socket(process, socket.inode))
}

/// The index of the node, given by its processes, that owns the end `from` of the connection to `to`.
pub fn connection_owner(from: SocketAddr, to: SocketAddr, nodes: &[Vec<i32>]) -> Option<usize> {
    let (SocketAddr::V4(from), SocketAddr::V4(to)) = (from, to) else {
        return None;
    };
    let inode = find(from, to)?.inode;
    let owns_it = |processes: &Vec<i32>| processes.iter().any(|process| has_socket(*process, inode));
    nodes.iter().position(owns_it)
}

fn has_socket(process: i32, inode: u64) -> bool {
    open_sockets(process).any(|open| open == inode)
}

/// The TCP socket with these two ends.
fn find(local: SocketAddrV4, remote: SocketAddrV4) -> Option<FoundSocket> {
    find_by_netlink(local, remote).ok().or_else(|| find_in_proc(local, remote))
}

/// The message type for requests and replies.
const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLM_F_REQUEST: u16 = 1;
const NLMSGHDR_BYTES: usize = 16;
/// Offset of the remote port in an `inet_diag_msg`.
const REMOTE_PORT_OFFSET: usize = NLMSGHDR_BYTES + 6;
/// Offset of the length of the send queue in an `inet_diag_msg`.
const SEND_QUEUE_OFFSET: usize = NLMSGHDR_BYTES + 60;
/// Offset of the user in an `inet_diag_msg`.
const USER_OFFSET: usize = NLMSGHDR_BYTES + 64;
/// Offset of the inode in an `inet_diag_msg`.
const INODE_OFFSET: usize = NLMSGHDR_BYTES + 68;

/// Says on which ports of a network namespace connections are accepted.
#[derive(Debug)]
pub struct Listeners(Mutex<File>);

impl Listeners {
    /// Queries the namespace of `socket`, which is a [`SocketKind::Diagnosis`].
    pub fn new(socket: OwnedFd) -> Listeners {
        Listeners(Mutex::new(socket.into()))
    }

    /// The loopback address at which a TCP port is open, preferably 127.0.0.1. The kernel looks the listener up as it does for a
    /// connection, so this also finds one at `0.0.0.0` or `::`.
    pub fn address(&self, port: u16) -> Option<SocketAddr> {
        let addresses = [(Ipv4Addr::LOCALHOST, port).into(), (Ipv6Addr::LOCALHOST, port).into()];
        addresses.into_iter().find(|address| self.accepts(*address))
    }

    /// Whether a connection to this address would be accepted.
    pub fn accepts(&self, address: SocketAddr) -> bool {
        let channel = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        query(&channel, address, ANY_REMOTE.into()).is_ok()
    }

    /// The length of the send queue at the end `from` of a connection in this namespace; `None` if there is no such socket.
    pub fn unacknowledged_bytes(&self, from: SocketAddr, to: SocketAddr) -> Option<u32> {
        let channel = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        Some(query(&channel, from, to).ok()?.unacknowledged_bytes)
    }
}

fn find_by_netlink(local: SocketAddrV4, remote: SocketAddrV4) -> io::Result<FoundSocket> {
    query(&SocketKind::Diagnosis.create()?.into(), local.into(), remote.into())
}

/// Looks up one socket. The read need not wait: the kernel has replied by the time the write returns.
fn query(mut channel: &File, local: SocketAddr, remote: SocketAddr) -> io::Result<FoundSocket> {
    channel.write_all(&request(local, remote))?;
    let mut reply = [0; 512];
    let length = channel.read(&mut reply)?;
    let kind = u16::from_ne_bytes([reply[4], reply[5]]);
    // If there is no such connection, the kernel returns the socket that listens on the local address.
    let port = u16::from_be_bytes([reply[REMOTE_PORT_OFFSET], reply[REMOTE_PORT_OFFSET + 1]]);
    if kind != SOCK_DIAG_BY_FAMILY || length < INODE_OFFSET + 4 || port != remote.port() {
        return Err(io::ErrorKind::NotFound.into());
    }
    let number = |at: usize| u32::from_ne_bytes([reply[at], reply[at + 1], reply[at + 2], reply[at + 3]]);
    Ok(FoundSocket {
        inode: number(INODE_OFFSET).into(),
        user: number(USER_OFFSET),
        unacknowledged_bytes: number(SEND_QUEUE_OFFSET),
    })
}

/// An `nlmsghdr` and an `inet_diag_req_v2`.
fn request(local: SocketAddr, remote: SocketAddr) -> Vec<u8> {
    const BYTES: u32 = NLMSGHDR_BYTES as u32 + 56;
    const TCP: u8 = 6;
    const ANY_STATE: u32 = u32::MAX;
    let mut request = Vec::with_capacity(BYTES as usize);
    request.extend(BYTES.to_ne_bytes());
    request.extend(SOCK_DIAG_BY_FAMILY.to_ne_bytes());
    request.extend(NLM_F_REQUEST.to_ne_bytes());
    // No sequence number and no sender: there is only one reply.
    request.extend([0; 8]);
    let family = if local.is_ipv4() { AddressFamily::Inet } else { AddressFamily::Inet6 };
    request.extend([family as u8, TCP, 0, 0]);
    request.extend(ANY_STATE.to_ne_bytes());
    request.extend(local.port().to_be_bytes());
    request.extend(remote.port().to_be_bytes());
    for address in [local, remote] {
        match address.ip() {
            // With padding up to the size of an IPv6 address.
            IpAddr::V4(ip) => request.extend_from_slice(&(u128::from(ip.to_bits()) << 96).to_be_bytes()),
            IpAddr::V6(ip) => request.extend_from_slice(&ip.octets()),
        }
    }
    // Any interface and any socket cookie.
    request.extend([0; 4]);
    request.extend([u8::MAX; 8]);
    request
}

fn find_in_proc(local: SocketAddrV4, remote: SocketAddrV4) -> Option<FoundSocket> {
    let ends = (SocketAddr::from(local), SocketAddr::from(remote));
    let entry =
        table::entries("/proc/net/tcp").find(|entry| (entry.local_address, entry.remote_address) == ends)?;
    Some(FoundSocket { inode: entry.inode, user: entry.uid, unacknowledged_bytes: entry.tx_queue })
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn a_listener_is_found_at_every_usual_address() {
        let listeners = Listeners::new(SocketKind::Diagnosis.create().unwrap());
        for (bound, reached) in
            [("127.0.0.1", "127.0.0.1"), ("0.0.0.0", "127.0.0.1"), ("::", "127.0.0.1"), ("::1", "::1")]
        {
            // The system may have no IPv6.
            let Ok(listener) = TcpListener::bind((bound, 0)) else {
                continue;
            };
            let found = listeners.address(listener.local_addr().unwrap().port());
            assert_eq!(found.unwrap().ip().to_string(), reached);
        }
        assert_eq!(listeners.address(0), None);
    }

    #[test]
    fn sockets_are_attributed_to_their_process() {
        let own = std::process::id() as i32;
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        assert!(listens(own, address.port()));
        assert!(!listens(1, address.port()), "process 1 does not own this socket");
        let dialled = TcpStream::connect(address).unwrap();
        let (SocketAddr::V4(local), SocketAddr::V4(remote)) = (dialled.local_addr().unwrap(), address) else {
            panic!("127.0.0.1 is an IPv4 address");
        };
        let socket = find_by_netlink(local, remote).unwrap();
        assert_eq!(find_in_proc(local, remote), Some(socket), "both sources return the same inode and user");
        let from = dialled.local_addr().unwrap();
        assert_eq!(connection_owner(from, address, &[vec![], vec![1], vec![1, own]]), Some(2));
        assert_eq!(connection_owner(from, address, &[vec![], vec![1]]), None);
        assert_eq!(connection_owner(address, address, &[vec![own]]), None, "there is no such connection");
        drop(listener);
        assert!(!listens(own, address.port()));
    }
}
