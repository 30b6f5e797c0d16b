//! The TCP sockets of this machine, as `/proc` shows them, and the processes that have them open.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read};
use std::net::SocketAddr;

use procfs_core::net::{TcpNetEntries, TcpNetEntry};
use procfs_core::{ExplicitSystemInfo, FromBufReadSI};

/// Addresses are written in native byte order. Nothing else here matters for sockets.
const SYSTEM: ExplicitSystemInfo = ExplicitSystemInfo {
    boot_time_secs: 0,
    ticks_per_second: 0,
    page_size: 0,
    is_little_endian: cfg!(target_endian = "little"),
};

/// A line of `/proc/net/tcp` or `/proc/net/tcp6`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Socket {
    /// The local address.
    pub local: SocketAddr,
    /// The address of the other end.
    pub remote: SocketAddr,
    /// The TCP state, such as [`Socket::LISTENING`].
    pub state: u8,
    /// The inode of the socket: see [`open_sockets`].
    pub inode: u64,
}

impl Socket {
    /// The state of a connection.
    pub const ESTABLISHED: u8 = 0x01;
    /// The state of a socket that accepts connections.
    pub const LISTENING: u8 = 0x0a;

    /// Parses a line of the table; `None` for its header.
    pub fn parse(line: &str) -> Option<Socket> {
        parse_entry(line).as_ref().map(Socket::of)
    }

    fn of(entry: &TcpNetEntry) -> Socket {
        Socket {
            local: entry.local_address,
            remote: entry.remote_address,
            state: entry.state.to_u8(),
            inode: entry.inode,
        }
    }
}

/// All TCP sockets of this network namespace in one state.
pub fn tcp_sockets(state: u8) -> Vec<Socket> {
    let mut sockets = Vec::new();
    for table in ["/proc/net/tcp", "/proc/net/tcp6"] {
        for socket in entries(table).map(|entry| Socket::of(&entry)) {
            if socket.state == state {
                sockets.push(socket);
            } else if state == Socket::LISTENING {
                // Listeners come first. The rest is long beside a busy store, which is looked for twenty times a second.
                break;
            }
        }
    }
    sockets
}

/// The sockets in a table, read only as far as they are used; none if it cannot be read.
pub(super) fn entries(table: &'static str) -> impl Iterator<Item = TcpNetEntry> {
    let lines = File::open(table).into_iter().flat_map(|file| BufReader::new(file).lines());
    lines.map_while(Result::ok).skip(1).filter_map(|line| parse_entry(&line))
}

fn parse_entry(line: &str) -> Option<TcpNetEntry> {
    // The parser skips the header of a table.
    let table = Read::chain(&b"\n"[..], line.as_bytes());
    TcpNetEntries::from_buf_read(table, &SYSTEM).ok()?.0.pop()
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

#[cfg(target_endian = "little")]
#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_parsed_in_native_byte_order() {
        let parsed = |text: &str| {
            let line = format!("0: {text} 00000000:0000 0A 00000000:00000000 00:00000000 00000000 0 0 900 1");
            Socket::parse(&line).map(|socket| socket.local.to_string())
        };
        assert_eq!(parsed("0100007F:C383").as_deref(), Some("127.0.0.1:50051"));
        let loopback = parsed("00000000000000000000000001000000:0050");
        assert_eq!(loopback.as_deref(), Some("[::1]:80"));
        let mapped = parsed("0000000000000000FFFF00000100007F:0050");
        assert_eq!(mapped.as_deref(), Some("[::ffff:127.0.0.1]:80"));
        for wrong in ["", ":", "0100007F", "0100007F:", "0100007G:0001", "01:0001", "0100007F:10000"] {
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
