//! Errors of local clusters. They are problems of this machine or of the options, never violations by the store.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use thiserror::Error;

use super::{Exit, Package, Ports, Program};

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
    #[error("node {node} ended by {how}; from its log: {tail}")]
    Ended {
        /// Name of the node.
        node: String,
        /// Exit code or signal.
        how: String,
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

/// An error, with the exit status of the node if it is about one.
#[derive(Debug)]
pub(super) struct StartFailure {
    pub(super) error: LocalError,
    pub(super) exit: Option<Exit>,
}

impl From<LocalError> for StartFailure {
    fn from(error: LocalError) -> StartFailure {
        StartFailure { error, exit: None }
    }
}

impl StartFailure {
    /// The same failure, for nodes that run this program. Only the exit codes of our own servers have a known meaning.
    pub(super) fn of_program(self, program: Program) -> StartFailure {
        let exit = self.exit.filter(|_| matches!(program, Program::Own));
        StartFailure { exit, ..self }
    }

    /// Whether a node may have ended because one of its ports was in use.
    pub(super) fn may_be_port_conflict(&self) -> bool {
        self.exit.is_some_and(Exit::blames_surroundings)
            || matches!(&self.error, LocalError::Ended { tail, .. } if tail.to_lowercase().contains(PORT_TAKEN))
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
        let ended = |code: i32, tail: &str| {
            let (node, how, tail) = (String::new(), String::new(), tail.to_owned());
            StartFailure {
                error: LocalError::Ended { node, how, tail },
                exit: Some(Exit::from_raw(code << 8)),
            }
        };
        let is_retried = |program| ended(5, "in any words").of_program(program).may_be_port_conflict();
        assert!(is_retried(Program::Own));
        assert!(!is_retried(Program::Installed {
            name: "patroni",
            package: Package::Debian("patroni"),
            withheld: |_| false,
        }));
        assert!(ended(1, "bind: Address already in use").may_be_port_conflict());
        assert!(!ended(1, "no such flag").may_be_port_conflict());
    }

    #[test]
    fn only_ports_in_use_are_blamed_on_what_listens_there() {
        let message = |kind: io::ErrorKind| LocalError::NoPort { source: kind.into() }.to_string();
        assert!(message(io::ErrorKind::AddrInUse).ends_with("; stop something that listens there"));
        assert!(message(io::ErrorKind::PermissionDenied).ends_with(&Ports::RANGE.end.to_string()));
    }
}
