//! The requests that an agent handles, and their results. Both cross the connection as JSON.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV4};
use std::path::{Path, PathBuf};
use std::time::Duration;

use record::with_causes;
use scenario::store::{Settings, Store};
use scenario::testbed::{ClusterError, LateStart};
use serde::{Deserialize, Serialize};

use super::upload::Piece;
use crate::node::{ExternalStore, NodeConfig, NodeRequest, NodeResponse};

/// A request to a host, with the type of its result.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Request {
    /// Opens the gateway, through which the other hosts reach the ports of this one: `Gateway`.
    OpenGateway {
        /// The shared secret that authenticates callers.
        token: String,
        /// Where the other hosts reach this one; by default the address at which `chaos` has reached it.
        address: Option<IpAddr>,
        /// The gateway's port. By default, the system chooses.
        port: Option<u16>,
        /// The seed for all random choices of the proxies.
        seed: u64,
    },
    /// The time of a round trip to each of these gateways, or why this host cannot reach it:
    /// `Vec<Result<Duration, String>>`. This host's own gateway has to be open.
    TryGateways(Vec<SocketAddr>),
    /// The wall clock: nanoseconds since 1970 ([`u64`]).
    ReadClock,
    /// The given ports that are already in use: [`Vec<u16>`].
    BusyPorts(Vec<u16>),
    /// Listens on ports of the loopback interface and forwards all connections.
    Forward(Vec<Forward>),
    /// Locks the store at these ports against other runs until the agent exits, and admits no other users of the host to its forwarded
    /// ports and proxies. `holder` describes this run to the runs that are refused.
    Lock { ports: Vec<u16>, holder: String },
    /// Finds the external node on this host, and checks that its owner allows tests: `FoundStore`.
    FindStore(ExternalStore),
    /// Redirects the connections of the store on this host to others through proxies, and resets existing connections. This
    /// replaces the redirects of earlier requests; an empty list only ends them. [`Request::EndNodes`] does so as well.
    Redirect(Vec<Redirect>),
    /// Writes a part of a file that nodes need.
    Upload(Piece),
    /// The version that the file of this store reports here with these settings: `Option<String>`.
    ReadVersion(Store, Settings),
    /// Prepares node number `node` without starting it: `NodeReport`.
    PrepareNode { node: usize, config: Box<NodeConfig> },
    /// An operation on a prepared node: `NodeReport`. The operations of all nodes are handled one after the other.
    Node { node: usize, request: NodeRequest },
    /// A request to the tracer of a node, which does not wait for its operations: [`tracer::Report`].
    Tracer { node: usize, request: tracer::Request },
    /// Suspends all child nodes at once, without waiting for other requests. They never run again.
    Freeze,
    /// Kills all child nodes and their orphans, and heals external nodes. Returns the PIDs of the orphans that it killed. Fails with the
    /// PID of a survivor: `Result<Vec<i32>, i32>`.
    EndNodes,
    /// The periods in which the disk or the processor of this host made no progress: `Vec<PastStall>`.
    ReadStalls,
    /// When the logs of the nodes have grown: `Option<WatchedLogs>`.
    ReadLogTimes,
    /// Ends all nodes and removes all files. The agent exits after its reply.
    Exit,
    /// A request for the proxies, as `proxy` writes it.
    Proxy(serde_json::Value),
}

/// Where the other hosts reach this one.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Gateway {
    pub address: SocketAddr,
    /// Tells whether two hosts are the same: the host's [`own_network`](super::own_network).
    pub network: String,
}

/// What an agent has found out about an [`ExternalStore`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FoundStore {
    /// Where to connect on its host, for each of its ports that is open.
    pub(crate) listening: Vec<Option<SocketAddrV4>>,
    /// All addresses of its host, at which other hosts may reach it.
    pub host: Vec<Ipv4Addr>,
}

/// Connections from a host to a port of another one, and the proxy on its loopback interface to which they go instead.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Redirect {
    /// All addresses of the other host.
    pub to: Vec<Ipv4Addr>,
    pub port: u16,
    pub proxy: u16,
}

/// A port on the loopback interface, and where its connections go.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Forward {
    pub port: u16,
    pub to: Destination,
}

/// Where a connection goes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Destination {
    /// Another port on the same loopback interface.
    Here(u16),
    /// An address of the same host.
    Address(SocketAddrV4),
    /// A member of an external cluster on another host, directly, so that it sees the address of this one.
    Member(SocketAddrV4),
    /// A port on the loopback interface of another host.
    Host { gateway: SocketAddr, port: u16 },
}

/// The state of a node after a request, and the result of the request.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct NodeReport {
    pub pid: Option<i32>,
    pub is_paused: bool,
    /// The free space on the disk with the node's data, if known.
    pub free_bytes: Option<u64>,
    pub result: Result<NodeResponse, NodeFailure>,
}

/// A [`ClusterError`] on the connection, with a variant for each kind that a verdict tells apart. Its paths are those at which `chaos`
/// keeps the files after the run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum NodeFailure {
    /// The node did not respond in time, which a stall of its host can explain.
    NotReady {
        node: String,
        port: u16,
        waited: Duration,
        log: PathBuf,
    },
    LateStart {
        node: String,
        program: String,
        late: LateStart,
    },
    /// The node is to blame.
    Crash(String),
    /// Any [`ClusterError::Disorderly`].
    Segfault(String),
    Other(String),
}

impl NodeFailure {
    /// `folder` holds the directories of the agent's nodes.
    pub(super) fn new(error: ClusterError, folder: &Path) -> NodeFailure {
        let here = format!("{}/", folder.display());
        let relocated = |text: String| text.replace(&here, "nodes/");
        if let ClusterError::Spawn { node, program, source } = &error
            && let Some(late) = LateStart::behind(source)
        {
            return NodeFailure::LateStart {
                node: node.clone(),
                program: program.clone(),
                late: LateStart {
                    limit: late.limit,
                    missing: relocated(late.missing.clone()),
                    log: relocated(late.log.display().to_string()).into(),
                    tail: relocated(late.tail.clone()),
                },
            };
        }
        match error {
            ClusterError::NotReady { node, port, waited, log } => {
                NodeFailure::NotReady { node, port, waited, log: relocated(log.display().to_string()).into() }
            }
            ClusterError::Disorderly(crash) => NodeFailure::Segfault(relocated(with_causes(&*crash))),
            error if error.is_crash() => NodeFailure::Crash(relocated(with_causes(&error))),
            error => NodeFailure::Other(relocated(with_causes(&error))),
        }
    }

    /// The error for the caller of the agent on `host`.
    pub(super) fn on_host(self, host: &str) -> ClusterError {
        let on_host = |what, is_crash| ClusterError::OnHost { host: host.to_owned(), what, is_crash };
        match self {
            NodeFailure::NotReady { node, port, waited, log } => {
                ClusterError::NotReady { node: format!("{node} on {host}"), port, waited, log }
            }
            NodeFailure::LateStart { node, program, late } => late.of(format!("{node} on {host}"), program),
            NodeFailure::Crash(what) => on_host(what, true),
            NodeFailure::Segfault(what) => ClusterError::Disorderly(Box::new(on_host(what, true))),
            NodeFailure::Other(what) => on_host(what, false),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;

    const FOLDER: &str = "/tmp/whitewater-1";

    #[test]
    fn errors_name_files_where_they_will_be_after_the_run() {
        let error = ClusterError::Folder {
            path: Path::new(FOLDER).join("n1/data"),
            source: io::Error::other("disk full"),
        };
        let expected = NodeFailure::Other("cannot prepare nodes/n1/data: disk full".to_owned());
        assert_eq!(NodeFailure::new(error, Path::new(FOLDER)), expected);
    }

    /// As on this machine: with a stall of its host, the verdict is inconclusive.
    #[test]
    fn a_late_start_on_another_host_stays_a_late_start() {
        let error = ClusterError::NotReady {
            node: "n1".to_owned(),
            port: 2380,
            waited: Duration::from_secs(9),
            log: Path::new(FOLDER).join("n1/log"),
        };
        let error = NodeFailure::new(error, Path::new(FOLDER)).on_host("db1");
        assert!(matches!(error, ClusterError::NotReady { .. }), "{error}");
        assert_eq!(
            error.to_string(),
            "node n1 on db1 did not respond on port 2380 within 9s; see nodes/n1/log"
        );
    }
}
