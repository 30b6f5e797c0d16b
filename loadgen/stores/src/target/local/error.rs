//! Errors of local clusters. They are problems of this machine or of the options, never violations by the store.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use thiserror::Error;

use super::{Exit, Package, Ports};

/// How the system says that a port is in use. Installed stores pass that on to their log, and have no exit code for it.
const PORT_TAKEN: &str = "address already in use";

/// Why a local cluster could not be started, or failed.
#[derive(Debug, Error)]
pub enum LocalError {
    /// The target does not support local clusters.
    #[error("{scheme}:// cannot be started locally; name its nodes")]
    NotLocal {
        /// Scheme of the target.
        scheme: &'static str,
    },
    /// The number of nodes is not supported.
    #[error("a local cluster of this kind has 1 to {most} nodes, not {wanted}")]
    Nodes {
        /// Requested number of nodes.
        wanted: usize,
        /// Highest supported number.
        most: usize,
    },
    /// A program is not installed.
    #[error("{name} is not installed, or not on the PATH; {package}")]
    NotInstalled {
        /// Name of the program.
        name: &'static str,
        /// The package that contains the program, and the packages that it needs.
        package: Package,
    },
    /// The path of this executable is unknown.
    #[error("cannot start nodes: the path of this executable is unknown")]
    NoExecutable {
        /// The system's error.
        source: io::Error,
    },
    /// A directory or file cannot be created.
    #[error("cannot prepare {}: {source}", path.display())]
    Folder {
        /// The path of the directory or file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// The data directory is not empty.
    #[error("{} is not empty; name a new or empty directory", path.display())]
    NotEmpty {
        /// The directory's path.
        path: PathBuf,
    },
    /// Not enough ports in the range can be taken.
    #[error("no free port between {} and {}{}", Ports::RANGE.start, Ports::RANGE.end, advice_on_port(source))]
    NoPort {
        /// The system's error for the last port that was tried.
        source: io::Error,
    },
    /// A process could not be started.
    #[error("cannot start node {node}")]
    Spawn {
        /// Name of the node.
        node: String,
        /// The system's error.
        source: io::Error,
    },
    /// A node exited unexpectedly.
    #[error("node {node} ended by {exit}; from its log: {tail}")]
    Ended {
        /// Name of the node.
        node: String,
        /// Exit code or signal.
        exit: Exit,
        /// The errors in the node's log, and its last lines.
        tail: String,
    },
    /// The cluster was not ready in time.
    #[error("the cluster is not ready after {waited:?}: {missing}")]
    NotReady {
        /// The time limit.
        waited: Duration,
        /// What was missing at the last check.
        missing: String,
    },
    /// The temporary directory cannot be removed.
    #[error("the cluster is stopped, but its temporary directory cannot be removed")]
    NotRemoved {
        /// The system's error.
        source: io::Error,
    },
    /// The supervisor thread is gone, and the nodes with it. This is a bug.
    #[error("the supervisor of the nodes has crashed; please report this")]
    KeeperGone,
}

impl LocalError {
    /// Whether a node may have ended because one of its ports was in use. Only the exit codes of our own nodes have a known meaning.
    pub(super) fn may_be_port_conflict(&self, has_own_nodes: bool) -> bool {
        let LocalError::Ended { exit, tail, .. } = self else { return false };
        (has_own_nodes && exit.blames_surroundings()) || tail.to_lowercase().contains(PORT_TAKEN)
    }
}

/// Advice if all ports are in use. Other errors get none, because no listener causes them.
fn advice_on_port(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::AddrInUse => "; stop something that listens there",
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_program_may_be_none_of_debian() {
        let message = |package| LocalError::NotInstalled { name: "a", package }.to_string();
        let other = Package::Other("download it from https://a.example");
        assert!(message(other).ends_with("; download it from https://a.example"));
        assert!(message(Package::Debian("b c")).ends_with("apt-get install b c)"));
    }

    #[test]
    fn a_port_conflict_shows_in_the_exit_code_or_in_the_error_of_the_system() {
        let ended = |code: i32, tail: &str| LocalError::Ended {
            node: String::new(),
            exit: Exit::from_raw(code << 8),
            tail: tail.to_owned(),
        };
        assert!(ended(5, "in any words").may_be_port_conflict(true));
        assert!(!ended(5, "in any words").may_be_port_conflict(false));
        assert!(ended(1, "bind: Address already in use").may_be_port_conflict(false));
        assert!(!ended(1, "no such flag").may_be_port_conflict(true));
    }

    #[test]
    fn only_ports_in_use_are_blamed_on_what_listens_there() {
        let message = |kind: io::ErrorKind| LocalError::NoPort { source: kind.into() }.to_string();
        assert!(message(io::ErrorKind::AddrInUse).ends_with("; stop something that listens there"));
        assert!(message(io::ErrorKind::PermissionDenied).ends_with(&Ports::RANGE.end.to_string()));
    }
}
