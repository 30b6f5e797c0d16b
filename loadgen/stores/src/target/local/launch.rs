//! The interface for starting nodes of a store on this machine.

use std::fmt;
use std::future::ready;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use super::{Installed, LocalError, Plan, Startup};
use crate::target::NodeStatus;

/// A future in the signature of a trait that is used as an object.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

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

    /// Files that a node needs, such as its configuration: path and content. They are written before it starts, when its
    /// data directory exists.
    fn files(&self, _plan: &Plan, _node: usize) -> Vec<(PathBuf, String)> {
        Vec::new()
    }

    /// The command of node number `node` of `plan`, counted from zero. If a node consists of several programs, the command of the main one.
    fn command(&self, plan: &Plan, node: usize) -> NodeCommand;

    /// How many arguments of [`Launch::command`] must stay the last ones, such as a data directory.
    fn last_arguments(&self) -> usize {
        0
    }

    /// [`Launch::command`] with additional arguments, such as those of `--node-arg`.
    fn command_with(&self, plan: &Plan, node: usize, additional: &[String]) -> NodeCommand {
        let mut command = self.command(plan, node);
        let place = command.arguments.len() - self.last_arguments();
        command.arguments.splice(place..place, additional.iter().cloned());
        command
    }

    /// Whether a node without [files](Launch::files) creates its data directory by itself.
    fn creates_data_folder(&self) -> bool {
        true
    }

    /// Name and version of the software; `probed` is the status of a node.
    fn software(&self, probed: &NodeStatus) -> String {
        probed.software.clone()
    }

    /// When an acknowledged write is on disk, as text for reports.
    fn durability(&self) -> &'static str;

    /// For a store file: what starts its nodes, instead of the files and commands above. Fails if a program is not installed.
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

#[derive(Debug, Clone)]
pub struct NodeCommand {
    pub program: Program,
    /// The program's arguments.
    pub arguments: Vec<String>,
}

/// The program of a node.
#[derive(Debug, Clone, Copy)]
pub enum Program {
    /// This executable.
    Own,
    /// An installed program, found in the search path.
    Installed {
        name: &'static str,
        /// The package that contains the program.
        package: Package,
        /// Selects environment variables to remove, because they would change the program's behaviour.
        withheld: fn(&str) -> bool,
    },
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
