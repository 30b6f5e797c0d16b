//! The interface for starting nodes of a store on this machine.

use std::fmt;
use std::future::ready;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use storefile::{Settings, StoreFile};

use super::{Installed, LocalError, Plan, Startup};
use crate::target::NodeStatus;

/// A future in the signature of a trait that is used as an object.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// A store file with its settings. The module `declared` makes a [`Launch`] of it.
#[derive(Debug, Clone)]
pub(crate) struct FileLaunch {
    /// The store file, with the fields under `loadgen` in force.
    pub(crate) file: &'static StoreFile,
    /// The settings that were given.
    pub(crate) settings: Settings,
    pub(crate) has_leader: bool,
    /// Whether the status of a node names its software as well as the command `version` does.
    pub(crate) reports_software: bool,
}

impl FileLaunch {
    /// What the URL of a built-in client starts: `redis://` starts what `redis/store.yaml` says. `has_leader` is whether its probes name one.
    pub(crate) fn of_client(
        file: &'static StoreFile,
        settings: &Settings,
        has_leader: bool,
    ) -> Box<dyn Launch> {
        Box::new(FileLaunch {
            file: file.for_load(),
            settings: settings.clone(),
            has_leader,
            reports_software: true,
        })
    }
}

/// Starts local clusters of a target.
pub trait Launch: fmt::Debug + Send + Sync {
    /// Default and maximum number of nodes.
    fn nodes(&self) -> (usize, usize) {
        (3, 9)
    }

    /// Number of TCP ports that a node needs. The first is for clients.
    fn ports(&self) -> usize {
        1
    }

    /// Whether the cluster has a leader, which every node must know before the cluster is ready.
    fn has_leader(&self) -> bool {
        true
    }

    /// The arguments of node number `node` of `plan`, counted from zero, with additional ones such as those of `--node-arg`. If a node
    /// consists of several programs, those of the main one.
    fn arguments(&self, plan: &Plan, node: usize, additional: &[String]) -> Vec<String>;

    /// Whether the nodes are this executable. All others have a [startup](Launch::startup).
    fn has_own_nodes(&self) -> bool {
        true
    }

    /// Name and version of the software; `probed` is the status of a node.
    fn software(&self, installed: &Installed, probed: &NodeStatus) -> String;

    /// When an acknowledged write is on disk, as text for reports.
    fn durability(&self) -> &'static str;

    /// For a store file: what starts its nodes. Fails if a program is not installed.
    fn startup(&self, _: &Installed, _additional: &[String]) -> Result<Option<Arc<dyn Startup>>, LocalError> {
        Ok(None)
    }

    /// Why a cluster of so many nodes can never serve with its settings.
    fn settings_error(&self, _nodes: usize) -> Option<String> {
        None
    }

    /// Whether the cluster is only ready when a node has acknowledged a write, because its status says too little.
    fn awaits_write(&self) -> bool {
        false
    }

    /// `Some` once all nodes have joined the cluster. Only needed if their status does not show that. `limit` is the time for each
    /// response of a node.
    fn is_settled<'a>(&'a self, _: &'a Plan, _limit: Duration) -> BoxFuture<'a, Option<()>> {
        Box::pin(ready(Some(())))
    }

    /// Time limit for a new cluster to become ready.
    fn ready_timeout(&self) -> Duration {
        Duration::from_secs(30)
    }
}

/// The package that contains a program. The text says how to install it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Package {
    /// One or more packages of Debian, separated by spaces.
    Debian(&'static str),
    /// There is no Debian package: what to do instead, such as "download it from https://…".
    Other(&'static str),
}

impl fmt::Display for Package {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Package::Debian(names) => write!(f, "install it (Debian and Ubuntu: apt-get install {names})"),
            Package::Other(advice) => f.write_str(advice),
        }
    }
}
