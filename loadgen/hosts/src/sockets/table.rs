//! The TCP sockets of this machine, as `/proc` shows them, and the processes that have them open.

use std::fs;
use std::net::{IpAddr, SocketAddr};

/// A line of `/proc/net/tcp` or `/proc/net/tcp6`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Socket {
    /// Its own address.
    pub local: SocketAddr,
    /// The address of the other end.
    pub remote: SocketAddr,
    /// Its state, such as [`Socket::LISTENING`].
    pub state: u8,
    /// Its number: see [`open_sockets`].
    pub inode: u64,
}

impl Socket {
    /// The state of a connection.
    pub const ESTABLISHED: u8 = 0x01;
    /// The state of a socket that accepts connections.
    pub const LISTENING: u8 = 0x0a;

    /// `None` for the head of the table.
    pub fn parse(line: &str) -> Option<Socket> {
        let mut fields = line.split_ascii_whitespace().skip(1);
        Some(Socket {
            local: parse_address(fields.next()?)?,
            remote: parse_address(fields.next()?)?,
            state: u8::from_str_radix(fields.next()?, 16).ok()?,
            // Behind queues, timer, retransmissions, user and timeout.
            inode: fields.nth(5)?.parse().ok()?,
        })
    }
}

/// Parses `0100007F:C383`: the address as 32-bit words in native byte order, and the port.
fn parse_address(text: &str) -> Option<SocketAddr> {
    let (ip, port) = text.split_once(':')?;
    let mut octets = Vec::new();
    for start in (0..ip.len()).step_by(8) {
        let word = u32::from_str_radix(ip.get(start..start + 8)?, 16).ok()?;
        octets.extend(word.to_ne_bytes());
    }
    let ip = match <[u8; 4]>::try_from(octets.as_slice()) {
        Ok(octets) => IpAddr::from(octets),
        Err(_) => IpAddr::from(<[u8; 16]>::try_from(octets.as_slice()).ok()?),
    };
    Some(SocketAddr::new(ip, u16::from_str_radix(port, 16).ok()?))
}

/// The inodes of all sockets that a process has open; none if this user may not see them.
pub fn open_sockets(pid: i32) -> impl Iterator<Item = u64> {
    let files = fs::read_dir(format!("/proc/{pid}/fd"));
    files.into_iter().flatten().flatten().filter_map(|file| {
        let target = fs::read_link(file.path()).ok()?;
        let inode = target.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?;
        inode.parse().ok()
    })
}

#[cfg(all(test, target_endian = "little"))]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn addresses_are_parsed_in_native_byte_order() {
        let parsed = |text| parse_address(text).map(|address| address.to_string());
        assert_eq!(parsed("0100007F:C383").as_deref(), Some("127.0.0.1:50051"));
        let loopback = parsed("00000000000000000000000001000000:0050");
        assert_eq!(loopback.as_deref(), Some("[::1]:80"));
        let mapped = parsed("0000000000000000FFFF00000100007F:0050");
        assert_eq!(mapped.as_deref(), Some("[::ffff:127.0.0.1]:80"));
        for wrong in [
            "",
            ":",
            "0100007F",
            "0100007F:",
            "0100007G:0001",
            "01:0001",
            "0100007F:10000",
        ] {
            assert_eq!(parsed(wrong), None, "{wrong:?}");
        }
    }

    #[test]
    fn a_socket_is_parsed_with_both_ends() {
        let line = "   1: 0100007F:C383 0200007F:094C 01 00000000:00000000 02:00000A5E 00000000     0        0 4711 2 0000";
        let expected = Socket {
            local: "127.0.0.1:50051".parse().unwrap(),
            remote: "127.0.0.2:2380".parse().unwrap(),
            state: Socket::ESTABLISHED,
            inode: 4711,
        };
        assert_eq!(Socket::parse(line), Some(expected));
        assert_eq!(Socket::parse("  sl  local_address rem_address   st"), None);
    }
}
