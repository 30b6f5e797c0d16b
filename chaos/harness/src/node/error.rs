//! Errors of nodes, and of the agents in front of them.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use hosts::place::AgentError;
use serde::{Deserialize, Serialize};
use stores::target::{Exit, LocalError};

use crate::store::StoreError;

/// A node of a store file runs, but was not ready in time. It is the source of the error that its start fails with.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{}; from {}: {tail}", self.what(), log.display())]
pub(crate) struct LateStart {
    pub(crate) limit: Duration,
    /// Why the last try of `ready` has failed.
    pub(crate) missing: String,
    pub(crate) log: PathBuf,
    /// The errors in the log, and its last lines.
    pub(crate) tail: String,
}

impl LateStart {
    /// The error of this node, which runs `program`.
    pub(crate) fn of(self, node: String, program: String) -> NodeError {
        let source = io::Error::new(io::ErrorKind::TimedOut, self);
        NodeError::Spawn { node, program, source }
    }

    /// The late start, if that is the source of a failed start.
    pub(crate) fn behind(source: &io::Error) -> Option<&LateStart> {
        source.get_ref()?.downcast_ref()
    }

    pub(crate) fn what(&self) -> String {
        format!("was not ready within {:?} (`node.starts_within`): {}", self.limit, self.missing)
    }
}

/// The message about a node that has not started, or not in time.
pub(crate) fn failed_start(node: &str, program: &str, source: &io::Error) -> String {
    match LateStart::behind(source) {
        Some(late) => format!("node {node} {late}"),
        None => format!("cannot start node {node} ({program}): {source}"),
    }
}

/// Why an operation on a node has failed. The public `ClusterError` has variants of the same names, and documents their fields.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NodeError {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Local(LocalError),
    #[error("{}", failed_start(node, program, source))]
    Spawn { node: String, program: String, source: io::Error },
    #[error("node {node} ended before it was ready ({exit}); from {}: {tail}", log.display())]
    EndedEarly { node: String, exit: Exit, log: PathBuf, tail: String },
    #[error("node {node} did not respond on port {port} within {waited:?}; see {}", log.display())]
    NotReady { node: String, port: u16, waited: Duration, log: PathBuf },
    #[error("node {node} {what}; from {}: {tail}", log.display())]
    Crashed { surroundings: bool, node: String, what: String, log: PathBuf, tail: String },
    /// A crash by SIGSEGV, which is not how a program gives up after an error.
    #[error(transparent)]
    Segfault(Box<NodeError>),
    /// The crash of an external node, whose log is unknown.
    #[error("node {node}: {what}")]
    ExternalCrash { node: String, what: String },
    #[error("node {node} was killed by the kernel because the machine ran out of memory")]
    OutOfMemory { node: String },
    #[error("node {node} was killed by another process (SIGKILL)")]
    Killed { node: String },
    #[error("node {node}: {what}")]
    Process { node: String, what: String },
    #[error("cannot prepare {}: {source}", path.display())]
    Folder { path: PathBuf, source: io::Error },
    /// This kind of node does not implement the operation.
    #[error("node {node} does not support `{operation}`")]
    Unsupported { node: String, operation: &'static str },
    #[error(transparent)]
    Agent(#[from] AgentError),
    #[error("on {host}: {what}")]
    OnHost { host: String, what: String, is_crash: bool },
}

impl From<LocalError> for NodeError {
    fn from(error: LocalError) -> NodeError {
        match error {
            LocalError::NotInstalled { name, package } => StoreError::not_installed(name, package).into(),
            LocalError::Folder { path, source } => NodeError::Folder { path, source },
            other => NodeError::Local(other),
        }
    }
}

impl NodeError {
    pub(crate) fn process(node: &str, what: impl Into<String>) -> NodeError {
        NodeError::Process { node: node.to_owned(), what: what.into() }
    }

    pub(super) fn unsupported(node: &str, operation: &'static str) -> NodeError {
        NodeError::Unsupported { node: node.to_owned(), operation }
    }

    pub(crate) fn wrong_response(node: &str) -> NodeError {
        NodeError::process(node, "internal error: its agent has responded to another request")
    }

    /// The end of a node by SIGKILL, which a process does not send to itself. `oom_kills` is how many processes the kernel has killed
    /// meanwhile because memory had run out.
    pub(crate) fn killed(node: String, oom_kills: u64) -> NodeError {
        match oom_kills {
            0 => NodeError::Killed { node },
            _ => NodeError::OutOfMemory { node },
        }
    }

    /// Whether the node is to blame rather than its environment.
    pub(crate) fn is_crash(&self) -> bool {
        match self {
            NodeError::Crashed { surroundings, .. } => !surroundings,
            NodeError::EndedEarly { exit, .. } => !exit.blames_surroundings(),
            NodeError::NotReady { .. } | NodeError::OutOfMemory { .. } | NodeError::ExternalCrash { .. } => {
                true
            }
            NodeError::OnHost { is_crash, .. } => *is_crash,
            NodeError::Segfault(crash) => crash.is_crash(),
            _ => self.is_late_start(),
        }
    }

    pub(super) fn is_late_start(&self) -> bool {
        matches!(self, NodeError::Spawn { source, .. } if LateStart::behind(source).is_some())
    }
}
