//! The network that the nodes of a store get on this machine.

use std::path::Path;

use proxy::netns::{Unavailable, forbidden};

use super::Store;

/// How the nodes on this machine reach each other.
#[derive(Debug, Clone, PartialEq)]
pub enum LocalNetwork {
    /// Each node has a network namespace, in which the real addresses of the others lead through proxies.
    Namespaces,
    /// The nodes share the network of the machine, and advertise addresses that lead through proxies.
    Advertised,
    /// The nodes share the network of the machine and connect directly, so their links cannot fail. If the store wants namespaces, this
    /// holds the reason why they are unavailable.
    Direct(Option<Unavailable>),
}

impl Store {
    /// The network of the store's nodes. If the store wants namespaces, they are tried with `executable`.
    pub fn local_network(&self, executable: &Path) -> LocalNetwork {
        let info = self.info();
        match info.wants_namespaces.then(|| forbidden(executable)) {
            Some(None) => LocalNetwork::Namespaces,
            // Datagrams to an advertised address would have no route, and those to the real one would pass a partition.
            _ if info.advertises && self.udp_ports().is_empty() => LocalNetwork::Advertised,
            unavailable => LocalNetwork::Direct(unavailable.flatten()),
        }
    }

    /// Whether each node needs an IP address of its own.
    pub fn has_own_addresses(&self) -> bool {
        self.file().is_some_and(|file| file.has_own_addresses())
    }

    /// The ports of a node that carry UDP, counted from 0.
    pub fn udp_ports(&self) -> Vec<usize> {
        let ports = self.file().into_iter().flat_map(|file| file.port_list());
        let with_udp = ports.enumerate().filter(|(_, port)| port.udp);
        with_udp.map(|(number, _)| number).collect()
    }

    /// Whether a plain `random` draws link faults.
    pub(crate) fn draws_link_faults(&self) -> bool {
        self.file().and_then(|file| file.random_link_faults).unwrap_or(true)
    }
}
