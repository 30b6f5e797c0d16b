//! The orders that an agent carries out.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV4};
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use server::faults;

use crate::store::Store;

/// An order, with the type of its result.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Order {
    /// Opens the gateway, through which the other hosts reach the ports of this one: [`Gateway`].
    OpenGateway {
        /// What a caller has to know.
        token: String,
        /// Where the other hosts reach this one; by default the address at which `chaos` has reached it.
        address: Option<IpAddr>,
        /// For all random choices of the proxies.
        seed: u64,
    },
    /// The time of a round trip to each of these gateways, or why this host cannot reach it:
    /// `Vec<Result<Duration, String>>`. Its own has to be open.
    TryGateways(Vec<SocketAddr>),
    /// The wall clock: nanoseconds since 1970 ([`u64`]).
    ReadClock,
    /// Those of these ports on which something listens already: [`Vec<u16>`].
    BusyPorts(Vec<u16>),
    /// Listens on ports of the loopback interface and forwards all connections.
    Forward(Vec<Forward>),
    /// Locks the store at these ports against other runs until the agent exits, and admits no other users of the host to its forwarded
    /// ports and proxies. `holder` describes this run to those that are refused.
    Lock { ports: Vec<u16>, holder: String },
    /// Looks for a store that somebody else has started here, and checks that its owner allows tests: [`FoundStore`].
    FindStore(RunningStore),
    /// Leads the connections of the store on this host to others through proxies, and resets those that exist. This
    /// replaces the redirects of earlier orders; an empty list only ends them. [`Order::EndNodes`] does so as well.
    Redirect(Vec<Redirect>),
    /// An order for a node. Orders for nodes are carried out one after the other: [`NodeReport`].
    Node { node: usize, order: NodeOrder },
    /// Suspends at once all nodes that the agent has started, without waiting for other orders. They never run again.
    Freeze,
    /// Ends all nodes, and kills what they have left behind: the ids of the processes that had outlived their
    /// nodes, or else that of one which is still there (`Result<Vec<i32>, i32>`). Nodes that somebody else has started
    /// are healed instead.
    EndNodes,
    /// The periods in which the disk or the processor of this host made no progress: [`Vec<PastStall>`].
    ReadStalls,
    /// Ends all nodes and removes all files. The agent exits after its reply.
    Exit,
    /// An order for the proxies, as `proxy` writes it.
    Proxy(serde_json::Value),
}

/// Where the other hosts reach this one.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Gateway {
    pub(crate) address: SocketAddr,
    /// Tells whether two hosts are the same: that of [`own_network`](super::own_network).
    pub(crate) network: String,
}

/// A store that runs on the host already, because somebody else has started it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RunningStore {
    /// Its ports, in the order of those of a node.
    pub(crate) ports: Vec<u16>,
    /// The command that starts it again, for a shell.
    pub(crate) restart: Option<String>,
    /// Set if its process is in another container, which shares only its network with the agent: no signal reaches it.
    pub(crate) is_out_of_reach: bool,
}

/// What an agent has found out about a [`RunningStore`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FoundStore {
    /// Where to connect on its host, for each of its ports.
    pub(crate) listening: Vec<SocketAddrV4>,
    /// All addresses of its host, at which other hosts may reach it.
    pub(crate) host: Vec<Ipv4Addr>,
}

/// Connections from a host to a port of another one, and the proxy on its loopback interface to which they go instead.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Redirect {
    /// All addresses of the other host.
    pub(crate) to: Vec<Ipv4Addr>,
    pub(crate) port: u16,
    pub(crate) proxy: u16,
}

/// A port on the loopback interface, and where its connections go.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Forward {
    pub(crate) port: u16,
    pub(crate) to: Destination,
}

/// Where a connection goes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Destination {
    /// Another port on the same loopback interface.
    Here(u16),
    /// An address of the same host.
    Address(SocketAddrV4),
    /// A port on the loopback interface of another host.
    Host { gateway: SocketAddr, port: u16 },
}

/// What a node is to do. The results are those of the methods of [`NodeProcess`](crate::cluster::NodeProcess).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum NodeOrder {
    /// Writes its files. Nothing is started.
    Prepare(Box<Blueprint>),
    AddArgument(String),
    Start,
    Ready,
    Kill,
    Stop,
    Pause,
    PauseUnlessExiting,
    Resume,
    CutPower {
        torn: Option<u64>,
    },
    AwaitPowerOff,
    SendCommand(faults::Command),
    /// Its reply to the last command: [`TimedAnswer`].
    Answer,
    LastAnswer,
    AllowExit(Option<i32>),
    AllowedExit {
        wait: bool,
    },
    EndedByItself,
    /// Copies its data and keeps the copy under this number.
    CopyData(u32),
    RestoreCopy(u32),
    DropCopy(u32),
    /// Reads a byte of one of its files, given by the path that the node has reported: [`u8`].
    ReadByte {
        file: PathBuf,
        offset: u64,
    },
    ReadLog,
    End,
}

impl NodeOrder {
    /// Whether it does nothing but wait, so that it need not be finished for a caller who has given up.
    pub(crate) fn only_waits(&self) -> bool {
        matches!(
            self,
            NodeOrder::Ready
                | NodeOrder::Answer
                | NodeOrder::LastAnswer
                | NodeOrder::AwaitPowerOff
                | NodeOrder::AllowedExit { .. }
        )
    }
}

/// Everything that an agent needs to start a node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Blueprint {
    pub(crate) store: Store,
    /// Additional arguments for every node.
    pub(crate) arguments: Vec<String>,
    pub(crate) in_process_faults: bool,
    /// Settings of the store, by name.
    pub(crate) settings: BTreeMap<String, String>,
    /// Set if the nodes run already, because somebody else has started them. Their ports in `seats` then lead to
    /// those of the stores.
    pub(crate) running: Option<RunningStore>,
    /// Identifier of the cluster.
    pub(crate) token: String,
    /// All nodes of the cluster. Their folders are below one of the agent.
    pub(crate) seats: Vec<SeatPorts>,
}

/// The ports of a node, and the addresses at which the prepared node reaches them.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct SeatPorts {
    pub(crate) name: String,
    pub(crate) ports: Vec<u16>,
    pub(crate) proxies: BTreeMap<u16, String>,
}

/// The state of a node after an order, and the result of the order.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct NodeReport {
    pub(crate) pid: Option<i32>,
    pub(crate) is_paused: bool,
    /// On the disk of the node's data; `u64::MAX` if that is unknown.
    pub(crate) free_bytes: u64,
    pub(crate) result: Result<serde_json::Value, NodeError>,
}

/// The reply of a node to a command for its disk or clock. The times are those of the host's
/// [`OsClock`](server::clock::OsClock).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct TimedAnswer {
    pub(crate) answer: faults::Answer,
    /// When the command was sent to the node.
    pub(crate) asked_at: Duration,
    /// When the reply had arrived.
    pub(crate) answered_at: Duration,
}

/// An error of a node, as text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
#[error("{what}")]
pub(crate) struct NodeError {
    pub(crate) what: String,
    /// See [`ClusterError::is_crash`](crate::cluster::ClusterError::is_crash).
    pub(crate) is_crash: bool,
}
