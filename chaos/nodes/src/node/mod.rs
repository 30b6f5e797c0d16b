//! What can be done to one node, wherever it runs.
//!
//! `Node` has three implementations:
//!
//! | type | the node is |
//! |---|---|
//! | `ChildNode` | a child process of this one: of `chaos`, or of its agent on another host |
//! | `ExternalNode` | a member of an external cluster, which outlives the run; it is controlled by the agent on its host |
//! | `agent::RemoteNode` | one of these two behind an agent; it forwards every operation |
//!
//! A cluster holds each of them in a `SharedNode`, so that a task can wait for a start or a stop while faults go on.
//!
//! To add an operation, declare it in `operations.rs`, and implement it for the nodes that support it. Its request, its response, and
//! both ends of the agent's connection follow from the declaration. The other nodes return `ClusterError::Unsupported`.

mod address;
pub mod assertions;
mod child;
mod cleanup_guard;
mod config;
mod data_copy;
mod declare;
pub(crate) mod external;
mod files;
mod freezer;
mod log_watch;
mod operations;
mod shared;
pub(crate) mod tracer;

pub(crate) use address::AddressNode;
pub(crate) use child::ChildNode;
pub(crate) use cleanup_guard::CleanupGuard;
pub use config::ExternalStore;
pub(crate) use config::{NodeAddresses, NodeConfig};
pub use data_copy::remove;
pub(crate) use data_copy::{FolderCopy, KeptCopy};
pub(crate) use external::ExternalNode;
pub(crate) use freezer::FreezeHost;
pub use freezer::{Freezer, SharedPid};
pub use log_watch::{LogWatch, WatchedLogs};
pub(crate) use operations::{Node, NodeRequest, NodeResponse, RawExit, Replacement, TimedAnswer};
pub(crate) use shared::SharedNode;
