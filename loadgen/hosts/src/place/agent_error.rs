//! Errors of the agents of `chaos`.

use std::io;
use std::path::PathBuf;

use super::connection::START_TIMEOUT;

/// Why an agent could not be started or did not handle a request.
#[derive(Debug, thiserror::Error)]
pub enum AgentError {
    /// The program that connects to the host could not be started.
    #[error("cannot connect to {host}; check that this program is installed: {source}")]
    Start {
        /// The name of the host.
        host: String,
        /// The error of the operating system.
        source: io::Error,
    },
    /// Something other than the agent has written to the connection, and no agent has followed.
    #[error(
        "{host} has printed {output:?}, and no agent has answered; a login there must neither wait for input nor print without end"
    )]
    Printed {
        /// The name of the host.
        host: String,
        /// The last lines of the output.
        output: String,
    },
    /// The login, or the start of a container, takes too long.
    #[error("no agent has answered on {host} within {:?}{}", START_TIMEOUT, explanation(.said))]
    Silent {
        /// The name of the host.
        host: String,
        /// The last lines on standard error.
        said: String,
    },
    /// The connection has ended.
    #[error("the connection to {host} has ended{}", explanation(.said))]
    Lost {
        /// The name of the host.
        host: String,
        /// The last lines that the agent or `ssh` wrote to standard error.
        said: String,
    },
    /// The agent refused the request.
    #[error("{host}: {what}")]
    Refused {
        /// The name of the host.
        host: String,
        /// What the agent replied.
        what: String,
        /// Whether the proxy that the request names does not exist.
        is_missing: bool,
    },
    /// The port is in use on this machine.
    #[error("cannot forward port {port} to {host}; stop what listens there on this machine: {source}")]
    Port {
        /// The name of the host.
        host: String,
        port: u16,
        /// The error of the operating system.
        source: io::Error,
    },
    /// A file of a node could not be written on this machine.
    #[error("cannot write {}: {source}", path.display())]
    File {
        /// The path of the file.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
}

fn explanation(said: &str) -> String {
    match said {
        "" => "; check that the host is up".to_owned(),
        said => format!(": {said}"),
    }
}
