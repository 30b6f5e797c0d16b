//! The layout of a cluster on this machine: names, ports, directories and files of its nodes.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use hosts::place::node_name;

use super::folder::create_private_folder;
use super::{LocalError, Log};

/// The layout of a cluster to start.
#[derive(Debug, Clone)]
pub struct Plan {
    /// Random identifier of the cluster, for stores that need one.
    pub token: String,
    /// Parent of the nodes' directories.
    pub folder: PathBuf,
    /// The nodes.
    pub seats: Vec<NodeSpec>,
}

impl Plan {
    /// A cluster of `nodes` below `folder`, among which `ports` are distributed.
    pub fn new(folder: &Path, nodes: usize, ports: &[u16]) -> Plan {
        let nodes = ports.chunks(ports.len() / nodes).enumerate();
        Plan {
            token: format!("whitewater-{:016x}", hosts::random() as u64),
            folder: folder.to_owned(),
            seats: nodes.map(|(node, ports)| NodeSpec::new(folder, node_name(node), ports)).collect(),
        }
    }

    /// Creates the directory of node number `node`, for a node that creates its data directory by itself.
    pub fn prepare(&self, node: usize) -> Result<(), LocalError> {
        create_private_folder(&self.folder.join(&self.seats[node].name))
    }

    /// Peer addresses of all nodes except number `without`: `n1=127.0.0.1:1234,n2=127.0.0.1:1235`.
    pub fn addresses(&self, without: Option<usize>) -> String {
        let nodes = self.seats.iter().enumerate();
        let nodes = nodes.filter(|(number, _)| Some(*number) != without);
        let addresses =
            nodes.map(|(_, node_spec)| format!("{}={}", node_spec.name, node_spec.peer_address()));
        addresses.collect::<Vec<_>>().join(",")
    }
}

/// The configuration of one node.
#[derive(Debug, Clone)]
pub struct NodeSpec {
    /// `n1`, `n2` and so on.
    pub name: String,
    /// As many ports as [`Launch::ports`](super::Launch::ports) demands, on 127.0.0.1. The last one is for peers, and may
    /// be the only one.
    pub ports: Vec<u16>,
    /// Addresses (host:port) of the proxies in front of the node's ports for peers, if there are any, by port.
    pub proxies: BTreeMap<u16, String>,
    /// Data directory, which may not exist before the first start: see [`Plan::prepare`].
    pub data: PathBuf,
    /// File for the node's standard error.
    pub log: PathBuf,
}

impl NodeSpec {
    /// A node with these ports and a directory of its own below `folder`.
    pub fn new(folder: &Path, name: String, ports: &[u16]) -> NodeSpec {
        let folder = folder.join(&name);
        NodeSpec {
            name,
            ports: ports.to_vec(),
            proxies: BTreeMap::new(),
            data: folder.join("data"),
            log: folder.join("log"),
        }
    }

    /// Address for clients.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.ports[0])
    }

    /// Port on which the node listens for peers.
    pub fn peer_port(&self) -> u16 {
        self.ports[self.ports.len() - 1]
    }

    /// Address at which peers reach the node.
    pub fn peer_address(&self) -> String {
        self.address_for_peers(self.peer_port())
    }

    /// Address at which peers reach one of the node's ports.
    pub fn address_for_peers(&self, port: u16) -> String {
        let direct = || format!("127.0.0.1:{port}");
        self.proxies.get(&port).cloned().unwrap_or_else(direct)
    }

    /// The lines of the node's log that say why it has failed, joined into one: its errors, and its last lines.
    pub fn log_tail(&self) -> String {
        Log::read(&self.log, 0).cause()
    }
}
