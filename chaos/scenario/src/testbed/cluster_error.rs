//! Errors of clusters and their nodes.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use hosts::place::AgentError;
use proxy::ProxyError;
use serde::{Deserialize, Serialize};
use stores::target::{Exit, LocalError, Ports};

use crate::store::StoreError;

/// The name of the local machine in messages.
pub const THIS_MACHINE: &str = "this machine";

/// A node of a store file runs, but was not ready in time. It is the source of the error that its start fails with.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{}; from {}: {tail}", self.what(), log.display())]
pub struct LateStart {
    pub limit: Duration,
    /// Why the last try of `ready` has failed.
    pub missing: String,
    pub log: PathBuf,
    /// The errors in the log, and its last lines.
    pub tail: String,
}

impl LateStart {
    /// The error of this node, which runs `program`.
    pub fn of(self, node: String, program: String) -> ClusterError {
        let source = io::Error::new(io::ErrorKind::TimedOut, self);
        ClusterError::Spawn { node, program, source }
    }

    /// The late start, if that is the source of a failed start.
    pub fn behind(source: &io::Error) -> Option<&LateStart> {
        source.get_ref()?.downcast_ref()
    }

    pub fn what(&self) -> String {
        format!("was not ready within {:?} (`node.starts_within`): {}", self.limit, self.missing)
    }
}

/// The message about a node that has not started, or not in time.
fn failed_start(node: &str, program: &str, source: &io::Error) -> String {
    match LateStart::behind(source) {
        Some(late) => format!("node {node} {late}"),
        None => format!("cannot start node {node} ({program}): {source}"),
    }
}

/// Why a cluster could not be started or changed, or how a node failed.
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    /// The program of the store was not found.
    #[error("there is no program `{name}`: {advice}")]
    NotInstalled { name: String, advice: String },
    /// A setting of the store is unknown or invalid.
    #[error("`with`: {0}")]
    Setting(String),
    /// All ports in the range are in use.
    #[error("no free port between {} and {}; stop something that listens there", Ports::RANGE.start, Ports::RANGE.end)]
    NoPort,
    /// The store cannot be started on this machine.
    #[error(transparent)]
    Local(LocalError),
    /// The process of a node could not be started.
    #[error("{}", failed_start(node, program, source))]
    Spawn { node: String, program: String, source: io::Error },
    /// A node ended before it was ready.
    #[error("node {node} ended before it was ready ({exit}); from {}: {tail}", log.display())]
    EndedEarly {
        node: String,
        exit: Exit,
        log: PathBuf,
        /// The errors in the node's log, and its last lines.
        tail: String,
    },
    /// A node did not respond in time.
    #[error("node {node} did not respond on port {port} within {waited:?}; see {}", log.display())]
    NotReady { node: String, port: u16, waited: Duration, log: PathBuf },
    /// A node exited unexpectedly, or with an error.
    #[error("node {node} {what}; from {}: {tail}", log.display())]
    Crashed {
        /// Whether the node blames its environment.
        surroundings: bool,
        node: String,
        what: String,
        log: PathBuf,
        /// The errors in the node's log, and its last lines.
        tail: String,
    },
    /// The end of a node that [has crashed](stores::target::Log::shows_crash), and did not give up. No fault excuses it.
    #[error(transparent)]
    Disorderly(Box<ClusterError>),
    /// The crash of an external node, whose log is unknown.
    #[error("node {node}: {what}")]
    ExternalCrash { node: String, what: String },
    /// The kernel killed a node because memory had run out.
    #[error("node {node} was killed by the kernel because the machine ran out of memory")]
    OutOfMemory { node: String },
    /// Another process killed a node.
    #[error("node {node} was killed by another process (SIGKILL)")]
    Killed { node: String },
    /// A process cannot be controlled.
    #[error("node {node}: {what}")]
    Process { node: String, what: String },
    /// A file or directory cannot be created or copied.
    #[error("cannot prepare {}: {source}", path.display())]
    Folder { path: PathBuf, source: io::Error },
    /// The data of the nodes could not be prepared for their first start.
    #[error("cannot prepare the data of the nodes: {0}")]
    Data(String),
    /// Cannot listen on a local port in front of a node.
    #[error("cannot listen on 127.0.0.1: {0}")]
    NoDoor(io::Error),
    /// The operation is not supported where the nodes run.
    #[error("this testbed cannot {0}")]
    Unsupported(String),

    /// Another host cannot be reached, or its agent refused a request.
    #[error(transparent)]
    Agent(#[from] AgentError),
    /// An error of a node on another host, as text.
    #[error("on {host}: {what}")]
    OnHost { host: String, what: String, is_crash: bool },
    /// The nodes cannot run on these hosts, which should have been refused before.
    #[error("internal error: the nodes cannot run on these hosts")]
    WrongHosts,
    /// A port is in use on a host, and so were other ports that were tried.
    #[error(
        "port {port} is in use on {host}, and so were others that were tried; stop what listens there between {} \
         and {}",
        Ports::RANGE.start,
        Ports::RANGE.end
    )]
    BusyPort { host: String, port: u16 },
    /// Two hosts are the same machine, or one of them is this machine.
    #[error(
        "{one} and {other} share a loopback interface; name another machine for each node, or give each container a \
         network of its own, without `--network host` (Compose: `network_mode`)"
    )]
    SharedLoopback { one: String, other: String },
    /// All addresses of a host belong to others too.
    #[error(
        "{host} has no address that only leads there, so the connections of external nodes cannot be told \
         apart; name the `address` at which they reach it in the file given with --on"
    )]
    NoOwnAddress { host: String },
    /// The nodes that run on the hosts already are not all members of one cluster.
    #[error("{0}; name the hosts of all members of one cluster in the file given with --on, and no others")]
    NotOneCluster(String),
    /// A host cannot connect to another one.
    #[error(
        "{from} cannot reach {to}: {what}; open the firewall between them for that port, which the system chooses unless the \
         file given with --on has one, as in `port: 7700`; or name another `address` of {to} there; for containers, create a network \
         and add `options: [--network, NAME]`"
    )]
    Unreachable { from: String, to: String, what: String },
    /// A proxy could not be created, changed or deleted.
    #[error(transparent)]
    Proxy(#[from] ProxyError),
    /// Some proxies could not be deleted at the end of the run.
    #[error(
        "proxies are left on the toxiproxy-server; run `chaos heal` with the folder of this run to delete them: {0}"
    )]
    ProxiesLeft(ProxyError),
}

impl From<LocalError> for ClusterError {
    fn from(error: LocalError) -> ClusterError {
        match error {
            LocalError::NotInstalled { name, package } => StoreError::not_installed(name, package).into(),
            LocalError::NoPort { source } if source.kind() == io::ErrorKind::AddrInUse => {
                ClusterError::NoPort
            }
            LocalError::Folder { path, source } => ClusterError::Folder { path, source },
            other => ClusterError::Local(other),
        }
    }
}

impl From<StoreError> for ClusterError {
    fn from(error: StoreError) -> ClusterError {
        match error {
            StoreError::NotInstalled { name, advice } => ClusterError::NotInstalled { name, advice },
            StoreError::Setting(problem) => ClusterError::Setting(problem),
        }
    }
}

impl ClusterError {
    pub fn process(node: &str, what: impl Into<String>) -> ClusterError {
        ClusterError::Process { node: node.to_owned(), what: what.into() }
    }

    pub fn unsupported(node: &str, operation: &str) -> ClusterError {
        ClusterError::Unsupported(format!("do `{operation}` on node {node}"))
    }

    pub fn wrong_response(node: &str) -> ClusterError {
        ClusterError::process(node, "internal error: its agent has responded to another request")
    }

    /// The end of a node by SIGKILL, which a process does not send to itself. `oom_kills` is how many processes the kernel has killed
    /// meanwhile because memory had run out.
    pub fn killed(node: String, oom_kills: u64) -> ClusterError {
        match oom_kills {
            0 => ClusterError::Killed { node },
            _ => ClusterError::OutOfMemory { node },
        }
    }

    /// Whether the node is to blame rather than its environment, given that the cluster was running before: a node that exits by
    /// itself or does not come back is unavailable to its users.
    pub fn is_crash(&self) -> bool {
        match self {
            ClusterError::Crashed { surroundings, .. } => !surroundings,
            ClusterError::EndedEarly { exit, .. } => !exit.blames_surroundings(),
            ClusterError::NotReady { .. }
            | ClusterError::OutOfMemory { .. }
            | ClusterError::ExternalCrash { .. } => true,
            ClusterError::Disorderly(crash) => crash.is_crash(),
            ClusterError::OnHost { is_crash, .. } => *is_crash,
            _ => self.may_wait_for_peers(),
        }
    }

    /// Trouble on this machine that no node is to blame for, such as a command of the user that has failed.
    pub fn here(what: String) -> ClusterError {
        ClusterError::at(THIS_MACHINE, what)
    }

    /// Trouble at an address that no node is to blame for.
    pub fn at(address: &str, what: String) -> ClusterError {
        ClusterError::OnHost { host: address.to_owned(), what, is_crash: false }
    }

    /// Whether a node runs, but was not ready in time.
    pub fn is_late_start(&self) -> bool {
        matches!(self, ClusterError::NotReady { .. }) || self.may_wait_for_peers()
    }

    /// Whether this is a late start by the `ready` of a store file, which may need other nodes. The probe of a port does not.
    pub(crate) fn may_wait_for_peers(&self) -> bool {
        matches!(self, ClusterError::Spawn { source, .. } if LateStart::behind(source).is_some())
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;
    use std::process::ExitStatus;

    use super::*;

    #[test]
    fn a_port_in_use_does_not_count_as_a_crash() {
        let ended = |code: i32| ClusterError::EndedEarly {
            node: "n2".into(),
            exit: Exit::from(ExitStatus::from_raw(code << 8)),
            log: PathBuf::new(),
            tail: "address already in use".into(),
        };
        assert!(!ended(5).is_crash());
        assert!(ended(6).is_crash() && ended(101).is_crash());
    }

    #[test]
    fn a_node_that_uses_up_the_memory_has_crashed() {
        assert!(ClusterError::killed("n2".into(), 1).is_crash());
        assert!(!ClusterError::killed("n2".into(), 0).is_crash());
    }

    #[test]
    fn a_crash_on_another_host_stays_a_crash() {
        let on_host = |is_crash| ClusterError::OnHost {
            host: "lab2".into(),
            what: "node n2 exited unexpectedly".into(),
            is_crash,
        };
        assert!(on_host(true).is_crash() && !on_host(false).is_crash());
        assert_eq!(on_host(true).to_string(), "on lab2: node n2 exited unexpectedly");
    }

    #[test]
    fn errors_of_folders_and_ports_keep_their_kind() {
        let folder =
            LocalError::Folder { path: "data".into(), source: io::ErrorKind::PermissionDenied.into() };
        assert!(matches!(ClusterError::from(folder), ClusterError::Folder { .. }));
        let port = |kind: io::ErrorKind| ClusterError::from(LocalError::NoPort { source: kind.into() });
        assert!(matches!(port(io::ErrorKind::AddrInUse), ClusterError::NoPort));
        // A permission error does not mean that the ports are in use.
        assert!(matches!(port(io::ErrorKind::PermissionDenied), ClusterError::Local(_)));
    }
}
