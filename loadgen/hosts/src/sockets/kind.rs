//! Creates sockets that are neither bound nor connected.

use std::io;
use std::os::fd::OwnedFd;

use rustix::net::{AddressFamily, SocketFlags, SocketType, ipproto, netlink, socket_with};

/// What a socket is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SocketKind {
    /// TCP over IPv4.
    Tcp,
    /// TCP over IPv6.
    Tcp6,
    /// UDP over IPv4.
    Udp,
    /// `sock_diag` queries about other sockets, see [`Listeners`](super::Listeners).
    Diagnosis,
    /// Copies of all TCP segments.
    RawTcp,
    /// Copies of all ICMP messages.
    RawIcmp,
}

impl SocketKind {
    /// All kinds, in the order of their numbers in requests to a keeper.
    pub const ALL: [SocketKind; 6] = [
        SocketKind::Tcp,
        SocketKind::Tcp6,
        SocketKind::Udp,
        SocketKind::Diagnosis,
        SocketKind::RawTcp,
        SocketKind::RawIcmp,
    ];

    /// A new socket in the namespace of this thread. It does not block.
    pub fn create(self) -> io::Result<OwnedFd> {
        let (family, kind, protocol) = match self {
            SocketKind::Tcp => (AddressFamily::INET, SocketType::STREAM, None),
            SocketKind::Tcp6 => (AddressFamily::INET6, SocketType::STREAM, None),
            SocketKind::Udp => (AddressFamily::INET, SocketType::DGRAM, None),
            SocketKind::Diagnosis => (AddressFamily::NETLINK, SocketType::DGRAM, Some(netlink::SOCK_DIAG)),
            SocketKind::RawTcp => (AddressFamily::INET, SocketType::RAW, Some(ipproto::TCP)),
            SocketKind::RawIcmp => (AddressFamily::INET, SocketType::RAW, Some(ipproto::ICMP)),
        };
        let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
        Ok(socket_with(family, kind, flags, protocol)?)
    }
}
