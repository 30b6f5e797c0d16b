//! Chooses ports that stay free while a node is down, so that it can restart on them.

use std::io;
use std::net::TcpListener;
use std::ops::Range;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixListener};

use super::LocalError;

/// The ports of one cluster. No other cluster on this machine takes them before this is dropped, even while nothing
/// listens on them.
#[derive(Debug, Default)]
pub struct Ports {
    /// An abstract Unix socket for each port, whose unique name acts as a lock. The system closes them with the process.
    claims: Vec<UnixListener>,
}

impl Ports {
    /// Below the default range of ephemeral ports, so that no outgoing connection takes the port of a node that is
    /// down.
    pub const RANGE: Range<u16> = 20_000..32_000;

    /// Takes `count` ports on which nothing listens, starting at a random place in the range.
    ///
    /// # Errors
    /// If there are not enough free ports.
    pub fn take(&mut self, count: usize) -> Result<Vec<u16>, LocalError> {
        let start = (hosts::random() % Self::RANGE.len() as u128) as u16;
        let candidates =
            (Self::RANGE.start + start..Self::RANGE.end).chain(Self::RANGE.start..Self::RANGE.start + start);
        // The error if the range itself is too small.
        let mut source = io::Error::from(io::ErrorKind::AddrInUse);
        let free = candidates.filter_map(|port| match claim(port) {
            Ok(claim) => Some((port, claim)),
            Err(error) => {
                source = error;
                None
            }
        });
        let (ports, claims): (Vec<u16>, Vec<UnixListener>) = free.take(count).unzip();
        if ports.len() < count {
            return Err(LocalError::NoPort { source });
        }
        self.claims.extend(claims);
        Ok(ports)
    }
}

/// Claims a port among all clusters on this machine, if nothing listens there.
fn claim(port: u16) -> io::Result<UnixListener> {
    let name = SocketAddr::from_abstract_name(format!("whitewater-port-{port}"))?;
    let claim = UnixListener::bind_addr(&name)?;
    TcpListener::bind(("127.0.0.1", port))?;
    Ok(claim)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_belongs_to_one_cluster_until_that_is_gone() {
        let mut cluster = Ports::default();
        let taken = cluster.take(100).unwrap();
        assert!(taken.iter().all(|port| claim(*port).is_err()), "{taken:?}");
        drop(cluster);
        assert!(taken.iter().any(|port| claim(*port).is_ok()), "{taken:?}");
    }
}
