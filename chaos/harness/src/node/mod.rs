//! What can be done to one node, wherever it runs.
//!
//! [`Node`] has three implementations:
//!
//! | type | the node is |
//! |---|---|
//! | [`ChildNode`] | a child process of this one: of `chaos`, or of its agent on another host |
//! | [`ExternalNode`] | a member of an external cluster, which outlives the run; it is controlled by the agent on its host |
//! | `agent::RemoteNode` | one of these two behind an agent; it forwards every operation |
//!
//! A cluster holds each of them in a [`SharedNode`], so that a task can wait for a start or a stop while faults go on.
//!
//! To add an operation, declare it in `operations.rs`, and implement it for the nodes that support it. Its request, its response, and
//! both ends of the agent's connection follow from the declaration. The other nodes return [`NodeError::Unsupported`].

mod address;
mod child;
mod cleanup_guard;
mod config;
mod data_copy;
mod declare;
mod error;
mod excuse;
pub(crate) mod external;
mod files;
mod freezer;
mod log_watch;
mod operations;
mod relaunch;
mod shared;
pub(crate) mod tracer;

pub(crate) use address::AddressNode;
pub(crate) use child::ChildNode;
pub(crate) use cleanup_guard::CleanupGuard;
pub(crate) use config::{ExternalStore, NodeAddresses, NodeConfig};
pub(crate) use data_copy::{FolderCopy, KeptCopy, remove};
pub(crate) use error::{LateStart, NodeError, failed_start};
pub(crate) use excuse::{Cause, Excuse, ExcusedFailure};
pub(crate) use external::ExternalNode;
pub(crate) use files::free_bytes;
pub use freezer::Freezer;
pub(crate) use freezer::{FreezeHost, SharedPid};
pub(crate) use log_watch::{LogWatch, WatchedLogs};
pub(crate) use operations::{Node, NodeRequest, NodeResponse, RawExit, Replacement, TimedAnswer};
pub(crate) use relaunch::{Relaunch, Relaunched};
pub(crate) use shared::SharedNode;
