//! A cluster of processes, with a fault proxy on every link.
//!
//! Each direction between two nodes has its own proxy, and so has each node for its clients: `n1` reaches `n2` at the address of
//! the proxy `n1-n2`, and clients reach it at `client-n2`. If a store needs one address for each node, a router at that
//! address forwards each connection to the right proxy. Nodes in network namespaces reach the proxies at each other's real
//! addresses. Only the observer of this suite connects to nodes directly.
//!
//! The store decides how nodes are started ([`scenario::store`]). Dropping a cluster kills all its processes, even if a test or a run
//! fails. If this process is killed, the kernel kills the nodes, even suspended ones.
//!
//! The nodes can also run on other hosts, each beside an agent ([`Hosts`]). [`NodeProcess`] is one interface to
//! both. A cluster there is managed, which this module starts and ends, or `external`, which outlives the run. An external
//! cluster may also be no more than a `url`.

pub(crate) mod damage;
mod data_copy;
mod deployment;
mod encryption;
mod external;
#[cfg(test)]
pub mod fake_host;
mod hosts;
mod joining_nodes;
mod links;
mod members;
mod namespaces;
mod observers;
mod peer_router;
mod polling;
mod process;
mod relocation;
mod replacement;
mod secrets;
mod shutdown;
mod starting;
mod survey;
mod url;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use engine::client::Security;
use scenario::store::{LocalNetwork, NodeOptions, Protocol, SAMPLE_TIMEOUT, Store, StoreKind};
use scenario::testbed::{ClusterError, NodeNames};
use stores::target::{ClusterState, ClusterView, Installed, PlainFolder, Plan, Ports, Target};
use tokio::net::TcpListener;

use crate::node::ChildNode;
use crate::proxy::FaultProxy;
use deployment::Deployment;
use encryption::Encryption;
use namespaces::Namespaces;
use peer_router::PeerRouter;
use relocation::VacatedAddress;

pub use crate::node::{Freezer, SharedPid, remove};
pub use ::hosts::process::ProcessGroups;
pub use data_copy::DataCopy;
pub use hosts::{HostTiming, Hosts, PeerRoundTrip};
pub use links::{Link, link_names, still_open};
pub use polling::{MonitorGuard, start_monitor};
pub use process::NodeProcess;
pub use secrets::mask_files;
pub use stores::target::Exit;
pub use tracer::Watch;

/// Time between two polls of whether the nodes agree.
const SETTLE_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The most round trips to another host until a node there has responded to its observer: some observers ask twice, each time
/// on a new connection.
const SAMPLE_ROUND_TRIPS_MAX: u32 = 4;

/// A callback that gets a cluster whose nodes have their ports, files and namespaces, and no processes yet.
pub(crate) type OnPrepared<'a> = &'a (dyn Fn(&Cluster) + Sync);

/// How to start a cluster.
#[derive(Debug, Clone)]
pub struct ClusterConfig {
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
    /// What the tracer of each node watches. If nothing, there is none.
    pub watch: Watch,
    /// Prefix for the names of all proxies, to separate runs that share a toxiproxy-server.
    pub link_prefix: String,
    /// Settings of the store, by name.
    pub settings: BTreeMap<String, String>,
    /// The other hosts on which the nodes run; `None` for this machine. They outlive the cluster, with the files of the nodes.
    pub hosts: Option<Arc<Hosts>>,
}

/// A running cluster.
pub struct Cluster {
    kind: Arc<dyn StoreKind>,
    /// The program that starts others (`node-exec`).
    executable: PathBuf,
    /// The client for the load.
    target: Arc<dyn Target>,
    /// For each of a node's last ports, to which other nodes connect through proxies, a suffix for the names of its links.
    peer_ports: &'static [&'static str],
    /// Whether the store has a leader.
    has_leader: bool,
    nodes: Vec<NodeProcess>,
    /// Nodes that have joined during the run.
    joining_nodes: Vec<NodeProcess>,
    plan: Plan,
    ports: Ports,
    /// The router in front of each port that has one, by node and port.
    peer_routers: BTreeMap<(usize, u16), PeerRouter>,
    /// Set if each node has a network namespace.
    namespaces: Option<Namespaces>,
    /// The former addresses of nodes that have moved.
    vacated: Vec<(usize, VacatedAddress)>,
    proxy: Arc<FaultProxy>,
    client_endpoints: Vec<String>,
    links: Vec<Link>,
    link_prefix: String,
    freezer: Freezer,
    watch: Watch,
    /// The plan with the addresses that all nodes use for each other, if they are the same for all.
    shared_plan: Plan,
    /// Set if the nodes run on other hosts.
    deployment: Option<Deployment>,
    names: NodeNames,
    /// The name or id in its cluster of each external node, if it reports one.
    identities: Vec<Option<String>>,
    encryption: Encryption,
    /// The versions with which nodes have come back, in their order.
    later_versions: Vec<String>,
    /// Set if nothing else is known of the cluster.
    url: Option<scenario::store::Surveyed>,
    /// Declared after the nodes, so that its alias outlives them.
    folder: PlainFolder,
}

impl Cluster {
    /// Creates all proxies and starts all nodes. After an error, nothing is left running.
    pub async fn start(spec: &ClusterConfig, proxy: FaultProxy) -> Result<Cluster, ClusterError> {
        Cluster::start_watched(spec, proxy, &|_| {}).await
    }

    /// Like `start`, but calls `on_prepared` right before the nodes are started.
    pub(crate) async fn start_watched(
        spec: &ClusterConfig,
        proxy: FaultProxy,
        on_prepared: OnPrepared<'_>,
    ) -> Result<Cluster, ClusterError> {
        let mut cluster = Cluster::prepare(spec, proxy).await?;
        match cluster.try_start(spec, on_prepared).await {
            Ok(()) => Ok(cluster),
            Err(error) => {
                cluster.shutdown().await;
                Err(error)
            }
        }
    }

    /// Chooses the ports.
    async fn prepare(spec: &ClusterConfig, proxy: FaultProxy) -> Result<Cluster, ClusterError> {
        edges::secrets::remember_options(&spec.node_arguments);
        let kind = spec.store.kind(NodeOptions {
            command: spec.command.clone(),
            arguments: spec.node_arguments.clone(),
            fault_injection: spec.obedient,
            settings: spec.settings.clone(),
            is_elsewhere: spec.hosts.is_some(),
            is_without_client: false,
        })?;
        let (mut ports, mut deployment) = (Ports::default(), Deployment::of(spec)?);
        let taken = match &mut deployment {
            None => ports.take(spec.nodes * kind.ports())?,
            Some(deployment) => deployment.open_ports(0..spec.nodes, kind.ports(), &mut ports).await?,
        };
        let plan = Plan::new(&spec.folder, spec.nodes, &taken);
        Ok(Cluster { deployment, ..Cluster::new(spec, kind, plan, ports, proxy)? })
    }

    /// A cluster without nodes and links.
    fn new(
        spec: &ClusterConfig,
        kind: Arc<dyn StoreKind>,
        plan: Plan,
        ports: Ports,
        proxy: FaultProxy,
    ) -> Result<Cluster, ClusterError> {
        let folder = PlainFolder::create(&spec.folder, kind.startup().map(|startup| startup.file()))?;
        let plan = folder.apply(plan);
        Ok(Cluster {
            target: kind.target(),
            kind,
            executable: spec.executable().to_owned(),
            peer_ports: spec.store.info().peer_ports,
            has_leader: spec.store.info().has_leader,
            shared_plan: plan.clone(),
            nodes: Vec::new(),
            joining_nodes: Vec::new(),
            plan,
            ports,
            peer_routers: BTreeMap::new(),
            namespaces: None,
            vacated: Vec::new(),
            proxy: Arc::new(proxy),
            client_endpoints: Vec::new(),
            links: Vec::new(),
            link_prefix: spec.link_prefix.clone(),
            freezer: Freezer::default(),
            watch: spec.watch,
            deployment: None,
            names: NodeNames::default(),
            identities: Vec::new(),
            encryption: Encryption::default(),
            url: None,
            later_versions: Vec::new(),
            folder,
        })
    }

    async fn try_start(
        &mut self,
        spec: &ClusterConfig,
        on_prepared: OnPrepared<'_>,
    ) -> Result<(), ClusterError> {
        let network = spec.hosts.is_none().then(|| spec.store.local_network(spec.executable()));
        if let Some(LocalNetwork::Direct(unavailable)) = &network {
            if let Some(why) = unavailable.as_ref().filter(|_| spec.store.has_own_addresses()) {
                return Err(namespaces::failed(format!(
                    "each node needs an address of its own, but {why}; {}",
                    why.remedy()
                )));
            }
            self.peer_ports = &[];
        }
        self.create_links().await?;
        let clients = self.links.iter().filter(|link| link.from.is_none());
        self.client_endpoints = clients.map(|link| link.address.to_string()).collect();
        assert_eq!(self.client_endpoints.len(), spec.nodes, "each node has one link for its clients");
        if network == Some(LocalNetwork::Namespaces) {
            self.create_namespaces(spec).await?;
        }
        self.introduce_client(spec);
        if self.is_external() {
            return self.attach_external().await;
        }
        let mut plan = self.plan.clone();
        let has_real_addresses = self.has_real_addresses();
        let listeners = match &mut self.deployment {
            _ if !self.kind.shares_addresses() || has_real_addresses => Vec::new(),
            None => self.bind_shared_addresses(&mut plan).await?,
            Some(deployment) => {
                deployment.share_addresses(&mut plan, &self.links).await?;
                Vec::new()
            }
        };
        self.shared_plan = plan.clone();
        for node in 0..spec.nodes {
            let plan = self.plan_for_node(node, &plan);
            let process = self.prepare_node(&plan, node, node).await?;
            self.nodes.push(process);
        }
        for ((to, port), listener) in listeners {
            let router = PeerRouter::new(listener, self.routes_to(to, port))?;
            self.peer_routers.insert((to, port), router);
        }
        on_prepared(self);
        self.start_nodes().await?;
        if !self.state().lock().kept.is_empty() {
            self.introduce_client(spec);
        }
        Ok(())
    }

    /// Tells the client of a store file what it has to know of this cluster.
    fn introduce_client(&mut self, spec: &ClusterConfig) {
        let installed = Installed::new(spec.executable().to_owned(), None);
        let mut view = ClusterView {
            prefix: self.prefix(spec.nodes),
            direct_prefix: self.prefix(spec.nodes + 1),
            ..ClusterView::of_plan(&self.plan, self.kind.startup(), installed)
        };
        for (node, endpoint) in view.nodes.iter_mut().zip(&self.client_endpoints) {
            node.endpoint.clone_from(endpoint);
        }
        if let Some(target) = self.kind.target().for_cluster(&view) {
            self.target = target;
        }
    }

    /// What the commands of a store file have learnt of this cluster.
    pub fn state(&self) -> ClusterState {
        self.kind.startup().map(|startup| startup.state().clone()).unwrap_or_default()
    }

    /// Prepares a node without starting it. `number` counts all nodes, `node` those in `plan`.
    async fn prepare_node(
        &self,
        plan: &Plan,
        number: usize,
        node: usize,
    ) -> Result<NodeProcess, ClusterError> {
        let process = match &self.deployment {
            None => {
                let mut child = ChildNode::prepare(&self.kind, self.peer_ports.len(), plan, node)?;
                if let Some(namespace) = self.namespace(number) {
                    child.enclose(namespace);
                }
                let tracer = child.trace(&self.executable, self.watch)?;
                let (pid, excuse) = (child.shared_pid(), child.excuse());
                let mut process = NodeProcess::new(Box::new(child), plan.seats[node].clone(), None, pid);
                process.excuse = excuse;
                process.tracer = tracer.map(|tracer| Arc::new(tracer) as _);
                process.once_ready(self.port_opener(number))
            }
            Some(deployment) => deployment.prepare(plan, number, node).await?,
        };
        // An agent freezes only its child nodes.
        self.freezer.add(&process.shared_pid());
        Ok(process)
    }

    /// Gives each port for other nodes one address that is the same for all of them. The listeners are returned by node and port.
    async fn bind_shared_addresses(
        &self,
        plan: &mut Plan,
    ) -> Result<Vec<((usize, u16), TcpListener)>, ClusterError> {
        let mut listeners = Vec::new();
        for (node, node_spec) in plan.seats.iter_mut().enumerate() {
            for port in self.ports_for_peers(node_spec).to_vec() {
                let listener = TcpListener::bind("127.0.0.1:0").await.map_err(ClusterError::NoDoor)?;
                let address = listener.local_addr().map_err(ClusterError::NoDoor)?;
                node_spec.proxies.insert(port, address.to_string());
                listeners.push(((node, port), listener));
            }
        }
        Ok(listeners)
    }

    /// Whether each node has a network of its own, in which the real addresses of the others lead to the proxies.
    fn has_real_addresses(&self) -> bool {
        self.namespaces.is_some() || self.deployment.as_ref().is_some_and(Deployment::has_real_addresses)
    }

    /// The plan with the proxy addresses by which this node reaches the others.
    fn plan_for_node(&self, node: usize, plan: &Plan) -> Plan {
        let mut plan = plan.clone();
        if !self.kind.shares_addresses() && !self.has_real_addresses() {
            for link in self.links.iter().filter(|link| link.from == Some(node)) {
                let address = link.address.to_string();
                plan.seats[link.to].proxies.insert(link.port, address);
            }
        }
        plan
    }

    /// Waits until all nodes agree on who leads, and follow. Returns false after `limit`.
    pub async fn wait_until_settled(&self, limit: Duration) -> bool {
        if self.is_at_url() {
            return tokio::time::timeout(limit, self.has_no_rival_leaders()).await.is_ok();
        }
        let ask = || self.kind.is_settled(&self.shared_plan, self.sample_timeout());
        let settled = async {
            while ask().await.is_none() {
                tokio::time::sleep(SETTLE_POLL_INTERVAL).await;
            }
        };
        let either = async {
            tokio::select! {
                () = settled => {}
                // The members of an external cluster are never at the same index while other clients write.
                () = self.caught_up(), if self.is_external() => {}
            }
        };
        tokio::time::timeout(limit, either).await.is_ok()
    }

    /// Records that a node comes back with this version of the store.
    pub(crate) fn note_version(&mut self, version: String) {
        if !self.later_versions.contains(&version) {
            self.later_versions.push(version);
        }
    }

    /// The versions with which nodes have come back.
    pub fn later_versions(&self) -> &[String] {
        &self.later_versions
    }

    /// What the tracers of the nodes watch.
    pub fn watch(&self) -> Watch {
        self.watch
    }

    /// Whether the faults of disks are a matter for the tracers, and not for the nodes themselves.
    pub(crate) fn has_traced_disks(&self) -> bool {
        self.watch.disks || !self.kind.is_reference_store()
    }

    /// How the nodes are started and observed.
    pub fn kind(&self) -> &Arc<dyn StoreKind> {
        &self.kind
    }

    /// The directory that holds the directories of all nodes.
    pub fn folder(&self) -> &Path {
        self.folder.real()
    }

    /// The nodes with their directories and ports, and with the addresses that they advertise.
    pub fn shared_plan(&self) -> &Plan {
        &self.shared_plan
    }

    /// The proxies of all links.
    pub fn proxy(&self) -> &Arc<FaultProxy> {
        &self.proxy
    }

    /// The initial nodes, without those that have joined during the run.
    pub fn nodes(&self) -> &[NodeProcess] {
        &self.nodes
    }

    /// The names that the nodes use in their own cluster.
    pub fn names(&self) -> &NodeNames {
        &self.names
    }

    /// The other hosts on which the nodes run; `None` for this machine.
    pub fn hosts(&self) -> Option<&Hosts> {
        self.deployment.as_ref().map(Deployment::hosts)
    }

    /// A node that does not respond to its observer within this time is unreachable. It includes the round trips to other hosts.
    pub fn sample_timeout(&self) -> Duration {
        if self.is_at_url() {
            return url::SAMPLE_TIMEOUT;
        }
        let hosts = self.hosts().map(Hosts::timings).unwrap_or_default();
        let farthest = hosts.iter().map(|host| host.round_trip).max();
        SAMPLE_TIMEOUT + farthest.unwrap_or_default() * SAMPLE_ROUND_TRIPS_MAX
    }

    /// The client for the load.
    pub fn target(&self) -> Arc<dyn Target> {
        Arc::clone(&self.target)
    }

    /// The client with these of its settings changed.
    pub fn target_with(&self, settings: scenario::store::Settings) -> Result<Arc<dyn Target>, String> {
        match &self.url {
            Some(surveyed) => surveyed.access.client(settings),
            None => self.target.with_settings(&settings),
        }
    }

    /// What clients need for their connections to the nodes.
    pub fn security(&self) -> &Security {
        &self.encryption.security
    }

    /// The store file of the nodes, if they have one.
    pub fn file(&self) -> Option<&'static storefile::StoreFile> {
        self.kind.startup().map(|startup| startup.file())
    }

    /// Whether clients connect to this node.
    pub fn takes_clients(&self, node: usize) -> bool {
        self.is_at_url() || self.file().is_none_or(|file| file.takes_clients(node))
    }

    /// The name of the kind of a node, if the store has kinds.
    pub fn kind_of(&self, node: usize) -> Option<&'static str> {
        Some(&self.file().filter(|_| !self.is_at_url())?.kinds.of(node)?.name)
    }

    /// Whether every node accepts every operation, so that clients should use all of them.
    pub fn serves_anywhere(&self) -> bool {
        self.kind.serves_anywhere()
    }

    /// How to probe the port behind a link, if it responds to probes.
    pub fn protocol(&self, link: &Link) -> Option<Protocol> {
        if link.carries_datagrams() {
            return None;
        }
        let mut ports = self.plan.seats[link.to].ports.iter();
        let number = ports.position(|port| *port == link.port)?;
        let mut is_refused = false;
        if let Some(external) = self.external() {
            external.listening(link.to, number)?;
            if number == 0 && external.store.installation.probes_as_client {
                return self.kind.protocol(number);
            }
            is_refused = !external.store.takes_probes;
        }
        if self.encryption.ports.contains(&link.port) {
            Some(Protocol::TLS)
        } else {
            self.kind.protocol(number).filter(|_| !is_refused)
        }
    }

    /// Whether a node that does not exit in time after SIGTERM is killed, as a service manager would do. Only the reference store
    /// guarantees a time for that.
    pub(crate) fn kills_after_stop_timeout(&self) -> bool {
        !self.kind.is_reference_store() && !self.is_external()
    }

    /// One node, to control its process.
    pub fn node_mut(&mut self, node: usize) -> &mut NodeProcess {
        &mut self.nodes[node]
    }

    /// The proxy addresses for clients, in the order of the nodes.
    pub fn client_endpoints(&self) -> &[String] {
        &self.client_endpoints
    }
}
