//! Starts temporary clusters on this machine, for targets without endpoints.
//!
//! The reference store and the echo server are this executable, started as a node (`loadgen node`, `loadgen
//! node-echo`); other stores must be installed. Nodes listen only on loopback addresses, on free ports, with empty data directories.
//!
//! - A started cluster is ready: every node answers, and all know the same leader.
//! - Stopping or dropping a cluster leaves no process and no temporary directory behind.
//! - If this process is killed, the nodes end as well (`PR_SET_PDEATHSIG`), even suspended ones, and so do the servers of
//!   PostgreSQL, which Patroni detaches. The temporary directory then remains until the next cluster is started.
//! - Nodes are never restarted.

mod error;
mod folder;
mod installed;
mod launch;
mod log;
mod plain_folder;
mod plan;
mod ports;
mod ready;
mod starting;
mod startup;
mod state;
mod supervisor;
mod task;

use std::ffi::OsString;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::{ClusterView, Target};
use folder::{prepare_folder, remove_node_folders};
use ready::ReadinessProbe;
use starting::Starting;
use supervisor::Supervisor;
pub use supervisor::stop_all;

pub use error::LocalError;
pub use folder::TemporaryFolder;
pub(crate) use folder::create_private_folder;
pub use hosts::place::node_name;
pub use hosts::process::Exit;
pub use installed::Installed;
pub(crate) use launch::FileLaunch;
pub use launch::{BoxFuture, Launch, Package};
pub use log::Log;
pub use plain_folder::PlainFolder;
pub(crate) use plain_folder::{aliases_of, has_plain_characters, other_user, plain_here};
pub use plan::{NodeSpec, Plan};
pub use ports::Ports;
pub use startup::{Attempts, StartOrder, Started, StartingNodes, Startup};
pub use state::{Addressing, ClusterState, Learnt, subnet};
pub use task::StepOutput;
pub(crate) use task::{printed_version, run_to_end};

/// How often a cluster is started if its ports are taken.
const STARTS_MAX: u32 = 4;

/// Options of a local cluster. The defaults are those of the target.
#[derive(Debug, Clone, Default)]
pub struct LocalOptions {
    /// Number of nodes; by default three, or one for the echo server.
    pub nodes: Option<usize>,
    /// Directory for data and logs, with a subdirectory for each node. It must be new or empty, and is kept. By default a
    /// temporary directory is used and removed with the cluster.
    pub dir: Option<PathBuf>,
    /// Executable that acts as a node; by default this one. Needed by tests, which are other executables.
    pub executable: Option<PathBuf>,
    /// Search path for other programs, in the format of `PATH`, which is the default.
    pub search_path: Option<OsString>,
    /// Additional arguments for each node.
    pub node_arguments: Vec<String>,
}

impl LocalOptions {
    /// Why a cluster of this target can never serve with its settings. [`LocalCluster::start`] would only find that out by trying.
    pub fn settings_error(&self, target: &dyn Target) -> Option<String> {
        let launch = target.launch()?;
        launch.settings_error(count(&*launch, self.nodes).ok()?)
    }
}

/// One node of a local cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalNode {
    /// `n1`, `n2` and so on.
    pub name: String,
    /// Client address as host:port.
    pub address: String,
    /// Process id of the store itself, not of a wrapper. For a node of several programs, the ID of their parent.
    pub pid: u32,
}

/// Describes a local cluster in reports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Description {
    /// Scheme of the target.
    pub scheme: &'static str,
    /// Name and version of the software.
    pub software: String,
    /// Number of nodes.
    pub nodes: usize,
    /// Command-line arguments of the first node.
    pub flags: Vec<String>,
    /// When an acknowledged write is on disk.
    pub durability: &'static str,
    /// File system of the data, such as `ext4`.
    pub filesystem: String,
    /// Whether that file system is in memory, where syncing is free and gives no durability.
    pub in_memory: bool,
}

impl fmt::Display for Description {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Description { software, nodes, durability, filesystem, .. } = self;
        let nodes = record::format::count(nodes, "node");
        write!(f, "{software}, {nodes} on this machine, {durability}; data on {filesystem}")?;
        if self.in_memory {
            f.write_str(", which is in memory: nothing waits for a disk")?;
        }
        Ok(())
    }
}

/// A running cluster. Dropping it kills its processes and waits until they are gone.
#[derive(Debug)]
pub struct LocalCluster {
    target: Arc<dyn Target>,
    nodes: Vec<LocalNode>,
    /// Of the nodes that take clients.
    endpoints: Vec<String>,
    description: Description,
    folder: PathBuf,
    supervisor: Supervisor,
    /// Declared last, so that the ports are released when nothing listens there any more.
    _ports: Ports,
}

impl LocalCluster {
    /// Starts a cluster and waits until it is ready. If something else takes one of its ports before the node does, it
    /// tries again with other ports. Must be called within a tokio runtime.
    ///
    /// # Errors
    /// Fails if the target does not support local clusters, a program is missing, a directory cannot be created or is not
    /// empty, a node exits, or the cluster is not ready within half a minute (two minutes for PostgreSQL and Galera). Nothing is left
    /// running then.
    pub async fn start(target: Arc<dyn Target>, options: &LocalOptions) -> Result<LocalCluster, LocalError> {
        let launch = target.launch().ok_or(LocalError::NotLocal { scheme: target.scheme() })?;
        let mut starts = 1;
        loop {
            match LocalCluster::start_once(&target, &*launch, options).await {
                Err(failed) if failed.may_be_port_conflict(launch.has_own_nodes()) && starts < STARTS_MAX => {
                    starts += 1
                }
                ended => return ended,
            }
            if let Some(folder) = &options.dir {
                remove_node_folders(folder);
            }
        }
    }

    async fn start_once(
        target: &Arc<dyn Target>,
        launch: &dyn Launch,
        options: &LocalOptions,
    ) -> Result<LocalCluster, LocalError> {
        let count = count(launch, options.nodes)?;
        let executable = match &options.executable {
            Some(executable) => executable.clone(),
            None => std::env::current_exe().map_err(|source| LocalError::NoExecutable { source })?,
        };
        let installed = Installed::new(executable, options.search_path.clone());
        let (folder, temporary) = prepare_folder(options.dir.as_deref())?;
        let mut ports = Ports::default();
        let additional = &options.node_arguments;
        let startup = launch.startup(&installed, additional)?;
        let plain = PlainFolder::create(&folder, startup.as_ref().map(|startup| startup.file()))?;
        let plan = plain.apply(Plan::new(&folder, count, &ports.take(count * launch.ports())?));
        let supervisor = Supervisor::new(temporary, plain)?;
        let starting = Starting {
            launch,
            startup: startup.clone(),
            installed: &installed,
            additional,
            plan: &plan,
            supervisor: &supervisor,
            pids: Vec::new(),
        };
        let pids = starting.run().await?;
        let view = ClusterView::of_plan(&plan, startup.as_deref(), installed.clone());
        let client = target.for_cluster(&view);
        let client = client.unwrap_or_else(|| Arc::clone(target));
        let takes_clients =
            |node: usize| startup.as_ref().is_none_or(|startup| startup.file().takes_clients(node));
        let for_clients = view.nodes.iter().enumerate().filter(|(node, _)| takes_clients(*node));
        let for_clients = Vec::from_iter(for_clients.map(|(_, node)| node.clone()));
        let probe = ReadinessProbe::new(&client, launch, &plan, &for_clients);
        let status = probe.wait(&supervisor, startup.as_deref()).await?;
        let (filesystem, in_memory) = filesystem(&folder);
        Ok(LocalCluster {
            target: client,
            nodes: nodes(&view, &pids),
            endpoints: for_clients.iter().map(|node| node.endpoint.clone()).collect(),
            description: Description {
                scheme: target.scheme(),
                software: launch.software(&installed, &status),
                nodes: count,
                flags: launch.arguments(&plan, 0, additional),
                durability: if additional.is_empty() {
                    launch.durability()
                } else {
                    "durability is not stated, because --node-arg may change it"
                },
                filesystem,
                in_memory,
            },
            folder,
            supervisor,
            _ports: ports,
        })
    }

    /// The kind of store, as a client of this cluster.
    pub fn target(&self) -> &Arc<dyn Target> {
        &self.target
    }

    pub fn nodes(&self) -> &[LocalNode] {
        &self.nodes
    }

    /// Client addresses of the nodes, as host:port.
    pub fn endpoints(&self) -> Vec<String> {
        self.endpoints.clone()
    }

    /// Name and process id of each node.
    pub fn pids(&self) -> Vec<(String, u32)> {
        self.nodes.iter().map(|node| (node.name.clone(), node.pid)).collect()
    }

    /// The description for reports.
    pub fn description(&self) -> &Description {
        &self.description
    }

    /// Directory of the nodes' data and logs.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Checks that all nodes are running.
    ///
    /// # Errors
    /// Names a node that has exited, and how it ended.
    pub async fn check(&self) -> Result<(), LocalError> {
        self.supervisor.check().await
    }

    /// Kills the nodes without a graceful shutdown, and removes the temporary directory.
    ///
    /// # Errors
    /// Fails if a node had exited before, or if the directory cannot be removed. The nodes are stopped in any case.
    pub async fn stop(self) -> Result<(), LocalError> {
        self.supervisor.stop().await
    }
}

fn count(launch: &dyn Launch, wanted: Option<usize>) -> Result<usize, LocalError> {
    let (default, most) = launch.nodes();
    match wanted.unwrap_or(default) {
        wanted if (1..=most).contains(&wanted) => Ok(wanted),
        wanted => Err(LocalError::Nodes { wanted, most }),
    }
}

fn nodes(cluster: &ClusterView, pids: &[u32]) -> Vec<LocalNode> {
    let nodes = cluster.nodes.iter().zip(pids);
    nodes
        .map(|(node, pid)| LocalNode { name: node.name.clone(), address: node.endpoint.clone(), pid: *pid })
        .collect()
}

/// File system of a directory, and whether it is in memory.
fn filesystem(folder: &Path) -> (String, bool) {
    use nix::sys::statfs;
    let Ok(about) = statfs::statfs(folder) else {
        return ("an unknown file system".to_owned(), false);
    };
    let kind = about.filesystem_type();
    let known = [
        (statfs::TMPFS_MAGIC, "tmpfs"),
        (statfs::EXT4_SUPER_MAGIC, "ext4"),
        (statfs::XFS_SUPER_MAGIC, "xfs"),
        (statfs::BTRFS_SUPER_MAGIC, "btrfs"),
        (statfs::OVERLAYFS_SUPER_MAGIC, "overlayfs"),
        (statfs::NFS_SUPER_MAGIC, "nfs"),
    ];
    let name = known.iter().find(|(magic, _)| *magic == kind);
    let name = name.map_or_else(|| format!("file system {:#x}", kind.0), |(_, name)| (*name).into());
    (name, kind == statfs::TMPFS_MAGIC)
}
