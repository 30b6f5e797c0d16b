//! The nodes of an external cluster: one that this program has not started. The key `running` selects them.

use std::collections::BTreeSet;
use std::path::Path;

use notation::yaml::{Location, Problem, Spanned};
use serde::{Deserialize, Deserializer};

use super::NodeTls;
use crate::security::client::{Security, SecurityFiles};

/// What is known about the nodes of an external cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExternalNodes {
    /// How a node is started again.
    pub restart: Restart,
    /// The ports in the inventory file, if it names any.
    ports: Option<Vec<u16>>,
}

/// How a node is started again after its end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Restart {
    /// With this command for a shell on its host.
    Command(String),
    /// The inventory file names no restart command.
    Unknown,
    /// The node restarts in a new network namespace, as containers do, and its agent stays in the old one.
    InNewNetwork,
    /// The agent can neither restart nor suspend the node, because they share only a network, as in pods.
    OutOfReach,
}

impl Restart {
    /// The command for a shell, if there is one.
    pub fn command(&self) -> Option<&str> {
        match self {
            Restart::Command(command) => Some(command),
            Restart::Unknown | Restart::InNewNetwork | Restart::OutOfReach => None,
        }
    }
}

impl ExternalNodes {
    /// `ports` are the ports in the inventory file.
    pub(super) fn new(restart: Restart, ports: Option<&[Spanned<u16>]>) -> ExternalNodes {
        ExternalNodes { restart, ports: ports.map(|ports| ports.iter().map(|port| port.value).collect()) }
    }

    /// The ports of each node. `usual` are the store's default ports, for a file that names none.
    pub fn ports(&self, usual: &[u16]) -> Vec<u16> {
        self.ports.clone().unwrap_or_else(|| usual.to_vec())
    }
}

/// Reads the file that `token_file` names. `folder` is the directory of the file given with `--on`.
pub(super) fn read_login(
    file: &Spanned<String>,
    folder: &Path,
    tls: Option<&NodeTls>,
) -> Result<Security, Problem> {
    let files = SecurityFiles {
        token: Some(folder.join(&file.value)),
        ..tls.map(|tls| SecurityFiles::from(tls.security.clone())).unwrap_or_default()
    };
    Security::try_from(files).map_err(|error| {
        Problem::error(file.location(), error.to_string())
            .note("relative paths start at the directory of this file")
    })
}

/// Deserializes a field that is present, even if it is null. Otherwise an empty `running:` would count as absent, and start a new cluster.
pub(super) fn given<'de, T, D>(deserializer: D) -> Result<Option<T>, D::Error>
where
    T: Deserialize<'de>,
    D: Deserializer<'de>,
{
    T::deserialize(deserializer).map(Some)
}

/// The problem with a field that is given, but means nothing for these nodes.
pub(super) fn unused_field_problem(field: &str, location: Option<Location>, nodes: &str) -> Option<Problem> {
    let message = format!("`{field}` has no effect on {nodes}");
    location.map(|location| Problem::error(Some(location), message).note("leave it out"))
}

/// Mistakes in the ports of a file.
pub(super) fn port_problems(ports: Option<&[Spanned<u16>]>) -> Vec<Problem> {
    let (mut known, mut problems) = (BTreeSet::new(), Vec::new());
    for port in ports.into_iter().flatten() {
        if port.value == 0 {
            let problem = Problem::error(port.location(), "0 is not a port");
            problems.push(problem.note("give the one on which the nodes listen"));
        } else if !known.insert(port.value) {
            let problem = Problem::error(port.location(), format!("port {} is given twice", port.value));
            problems.push(problem.note("a node listens only once on each of its ports"));
        }
    }
    problems
}
