//! A cluster of processes, with a fault proxy on every link.

use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use harness::cluster::released_error;
use loadgen::target::Target;

use crate::convert::Frozen;
use crate::proxy::FaultProxy;
use crate::store::Store;

pub use harness::cluster::{
    ClusterError, DataCopy, DiskError, Exit, Freezer, HostTiming, Hosts, Link, NodeProcess, still_open,
};

/// How to start a cluster.
#[derive(Debug, Clone)]
pub struct ClusterSpec {
    /// The number of nodes; their names are `n1`, `n2` and so on.
    pub nodes: usize,
    /// The directory for data and logs; the files of node `n1` go to `n1/`.
    pub folder: PathBuf,
    /// The store under test.
    pub store: Store,
    /// The executable and first arguments for a node of the reference store. The executable also starts the nodes of other stores
    /// (`node-exec`).
    pub command: Vec<String>,
    /// Additional arguments for every node.
    pub node_arguments: Vec<String>,
    /// Fault injection: let nodes inject disk and clock faults into themselves on command. The reference store must support `--obey`.
    pub obedient: bool,
    /// Run each node below a tracer, so that its power can be cut.
    pub own_disks: bool,
    /// Prefix for the names of all proxies, to separate runs that share a toxiproxy-server.
    pub link_prefix: String,
    /// Settings of the store, by name.
    pub settings: BTreeMap<String, String>,
    /// The other hosts on which the nodes run; `None` for this machine. They outlive the cluster, with the files of the nodes.
    pub hosts: Option<Arc<Hosts>>,
}

/// A running cluster.
pub struct Cluster(pub(crate) harness::cluster::Cluster);

/// The names of all proxies that a cluster of this size and store may have.
pub fn link_names(prefix: &str, nodes: usize, store: &Store) -> Vec<String> {
    harness::cluster::link_names(prefix, nodes, &store.to_working())
}

impl Cluster {
    /// Creates all proxies and starts all nodes. After an error, nothing is left running.
    pub async fn start(spec: &ClusterSpec, proxy: FaultProxy) -> Result<Cluster, ClusterError> {
        let spec = spec.clone();
        // Other stores cannot inject faults into themselves.
        let disks = spec.own_disks || spec.obedient && spec.store != Store::Raft;
        let watch = harness::cluster::Watch {
            disks,
            ..Default::default()
        };
        let config = harness::cluster::ClusterConfig {
            nodes: spec.nodes,
            folder: spec.folder,
            store: spec.store.to_working(),
            command: spec.command,
            node_arguments: spec.node_arguments,
            obedient: spec.obedient,
            watch,
            link_prefix: spec.link_prefix,
            settings: spec.settings,
            hosts: spec.hosts,
        };
        harness::cluster::Cluster::start(&config, proxy)
            .await
            .map(Cluster)
            .map_err(released_error)
    }

    /// The directory that holds the directories of all nodes.
    pub fn folder(&self) -> &Path {
        self.0.folder()
    }

    /// The proxies of all links.
    pub fn proxy(&self) -> &Arc<FaultProxy> {
        self.0.proxy()
    }

    /// The initial nodes, without those that have joined during the run.
    pub fn nodes(&self) -> &[NodeProcess] {
        self.0.nodes()
    }

    /// The client for the load.
    pub fn target(&self) -> Arc<dyn Target> {
        self.0.target()
    }

    /// Whether every node accepts every operation, so that clients should use all of them.
    pub fn serves_anywhere(&self) -> bool {
        self.0.serves_anywhere()
    }

    /// Checks that need more information than the nodes provide, each with the reason.
    pub fn unsupported_checks(&self) -> &'static [(&'static str, &'static str)] {
        self.0.unsupported_checks()
    }

    /// One node, to control its process.
    pub fn node_mut(&mut self, node: usize) -> &mut NodeProcess {
        self.0.node_mut(node)
    }

    /// The addresses of the client proxies, in the order of the nodes.
    pub fn client_endpoints(&self) -> &[String] {
        self.0.client_endpoints()
    }

    /// All links, including those to clients.
    pub fn links(&self) -> &[Link] {
        self.0.links()
    }

    /// The ports of this machine on which the proxies of the cluster listen.
    pub fn proxy_ports(&self) -> Vec<u16> {
        self.0.proxy_ports()
    }

    /// The name of the next node to join. Names are never reused, because a store remembers removed members.
    pub fn next_newcomer(&self) -> String {
        self.0.next_newcomer()
    }

    /// Starts a node that waits to be added to the cluster. It reaches the other nodes directly, and ends with the cluster at the
    /// latest.
    pub async fn start_newcomer(&mut self) -> Result<&NodeProcess, ClusterError> {
        self.0.start_newcomer().await.map_err(released_error)
    }

    /// Ends the process of a node that has joined during the run.
    pub async fn end_newcomer(&mut self, name: &str) -> Result<(), ClusterError> {
        self.0.end_newcomer(name).await
    }

    /// The direct address of each node, including those that have joined during the run.
    pub fn addresses(&self) -> HashMap<String, String> {
        self.0.addresses()
    }

    /// Moves a node that is not running to other ports, which it uses from its next start on. Only for a store whose nodes announce
    /// their addresses.
    pub async fn relocate(&mut self, node: usize) -> Result<(), ClusterError> {
        self.0.relocate(node).await.map_err(released_error)
    }

    /// All former addresses of a node.
    pub fn former_addresses(&self, node: usize) -> Vec<SocketAddr> {
        self.0.former_addresses(node)
    }

    /// Suspends all nodes at once, even while this cluster is borrowed.
    pub fn freezer(&self) -> Freezer {
        self.0.freezer()
    }

    /// Suspends all nodes, and waits until they are. Continues after errors, and returns the first. External nodes keep running.
    pub async fn pause_all(&mut self) -> Result<(), ClusterError> {
        self.0.pause_all().await
    }

    /// Kills all nodes without letting them run again, so that their data stays as it is. A node that cannot be killed is left to
    /// [`Cluster::shutdown`]. External nodes keep running.
    pub async fn kill_all(&mut self) {
        self.0.kill_all().await;
    }

    /// Stops all nodes, gracefully if possible, and then deletes the proxies. Returns an error for each node that did not stop
    /// cleanly, and one if proxies are left.
    pub async fn shutdown(&mut self) -> Vec<ClusterError> {
        self.0.shutdown().await
    }
}

#[doc(hidden)]
impl Cluster {
    #[deprecated(since = "0.2.0", note = "use `pause_all`")]
    pub async fn hold_still(&mut self) -> Result<(), ClusterError> {
        self.pause_all().await
    }

    #[deprecated(since = "0.2.0", note = "use `proxy_ports`")]
    pub fn doors(&self) -> Vec<u16> {
        self.proxy_ports()
    }

    #[deprecated(since = "0.2.0", note = "use `unsupported_checks`")]
    pub fn untold(&self) -> &'static [(&'static str, &'static str)] {
        self.unsupported_checks()
    }
}
