//! What an agent has to know to prepare a node.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use scenario::store::{Installation, NodeOptions, Store, StoreError, StoreKind};
use serde::{Deserialize, Serialize};
use stores::target::{NodeSpec, Plan};

/// The store of a node, and the cluster around it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NodeConfig {
    pub store: Store,
    /// Additional arguments for every node.
    pub arguments: Vec<String>,
    /// Whether nodes inject disk and clock faults into themselves on command.
    pub(crate) fault_injection: bool,
    /// What the tracer of the node watches.
    pub watch: tracer::Watch,
    /// Settings of the store, by name.
    pub settings: BTreeMap<String, String>,
    /// Set for an external cluster. The ports in `nodes` then lead to the ports of its members.
    pub external: Option<ExternalStore>,
    /// Identifier of the cluster.
    pub token: String,
    /// All nodes of the cluster.
    pub nodes: Vec<NodeAddresses>,
}

/// The ports of a node, and the addresses at which the prepared node reaches them.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct NodeAddresses {
    pub name: String,
    pub ports: Vec<u16>,
    pub proxies: BTreeMap<u16, String>,
}

/// How to find and restart the member of an external cluster on its host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExternalStore {
    /// The member's ports, in the same order as a managed node's ports.
    pub ports: Vec<u16>,
    pub installation: Installation,
    /// Whether the member responds to probes, without the login and the TLS of its clients.
    pub takes_probes: bool,
    /// The shell command that restarts the member.
    pub restart: Option<String>,
    /// Set if the member's process is in another container, which shares only its network with the agent: no signal reaches it.
    pub is_out_of_reach: bool,
}

impl NodeConfig {
    /// The store as an agent has it. `command` starts a node of the reference store.
    pub fn kind(&self, command: Vec<String>) -> Result<Arc<dyn StoreKind>, StoreError> {
        self.store.kind(NodeOptions {
            command,
            arguments: self.arguments.clone(),
            fault_injection: self.fault_injection,
            // The program of an external node is never started with these options, so it need not be installed.
            is_elsewhere: self.external.is_some(),
            is_without_client: true,
            settings: self.settings.clone(),
        })
    }

    /// Whether nodes know each other by their real addresses. Each host has a network of its own, so they can lead to proxies there.
    pub(crate) fn has_real_addresses(&self) -> bool {
        self.store.file().is_some_and(|file| !file.node.advertises_on_hosts)
            || self.store.info().wants_namespaces
    }

    /// How many ports of a node the other nodes reach through proxies: the last ones.
    pub(crate) fn peer_ports(&self) -> usize {
        self.store.info().peer_ports.len()
    }

    /// The plan of the whole cluster, with the directories of all nodes below `folder`.
    pub fn plan(&self, folder: &Path) -> Plan {
        let nodes = self.nodes.iter().map(|node| NodeSpec {
            proxies: node.proxies.clone(),
            ..NodeSpec::new(folder, node.name.clone(), &node.ports)
        });
        Plan { token: self.token.clone(), folder: folder.to_owned(), seats: nodes.collect() }
    }
}
