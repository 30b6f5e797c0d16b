//! The agent that runs nodes on another host: its `protocol`, its `client`, and its `server`, which is `chaos agent`.
//!
//! An agent runs on each host, started through the login that the user already has (`ssh`, `podman`). It speaks gRPC over its
//! standard input and output, so it needs no open port for its requests, and it exits when the connection ends: then it kills its
//! nodes, closes its proxies and removes its files, whether `chaos` has finished, was killed, or lost the network.
//!
//! Stores are started as on this machine: on ports of the loopback interface, which no network reaches. All hosts share these ports.
//! Where no node listens on one, an agent does, and forwards the connections to the host of the node:
//!
//! ```text
//!  chaos                       host 1                                        host 2
//!  client ─► proxy ─► port ═══════════════════════ standard input ══════════► port ─► n2
//!                              n1 ─► proxy n1-n2 ─► port ─► token ─► gateway ─► port ─► n2
//! ```
//!
//! The proxies of a link run beside the node that connects, so each agent holds the proxies of its own node.
//!
//! An external cluster keeps its addresses. The agent beside each member listens on the ports that `chaos` has chosen for
//! the node, and forwards connections to the store. The store knows nothing of proxies, so the agent has the packet filter of its host
//! redirect the connections to other members there. At the end, the agent heals the store instead of killing it.

mod client;
mod network;
mod protocol;
mod remote_node;
mod request_queue;
mod server;
pub(crate) mod upload;
mod version;

pub(crate) use self::server::Proxies;
pub use self::server::{host_addresses, kill_nodes, main};
pub use client::Agent;
pub(crate) use client::ForwardedPort;
pub(crate) use hosts::place::AgentError;
pub(crate) use network::own_network;
pub use protocol::*;
pub(crate) use remote_node::RemoteNode;
pub(crate) use version::with_version;
