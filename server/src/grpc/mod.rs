//! The gRPC services for clients: they validate requests, pass them to the node, and translate its results and errors into the types of
//! the `.proto` files. What a node reports about itself has these types already.

mod admin;
mod admin_calls;
mod batch;
pub mod batch_operation;
pub(crate) mod deadline;
pub(crate) mod framing;
mod key_value;
mod maintenance;
pub(crate) mod memory;
mod refusal;
mod single;
mod state;
mod watch;

pub(crate) use admin::{AdminAccess, AdminHandler};
pub(crate) use batch::OPERATIONS_MAX as BATCH_OPERATIONS_MAX;
pub(crate) use key_value::{KeyValueCall, KeyValueHandler};
pub(crate) use maintenance::MaintenanceHandler;
pub use refusal::failure_status;
pub(crate) use single::PendingCall;
pub use single::UnaryRequest;
pub(crate) use state::StateHandler;
pub use watch::{WatchCursor, WatchState};

/// Longest key, in bytes.
pub(crate) const KEY_BYTES_MAX: usize = 4096;
/// Longest value, in bytes.
pub(crate) const VALUE_BYTES_MAX: usize = 1 << 20;
/// Longest request, in bytes: a batch of operations, or one of the longest keys with two of the longest values.
pub(crate) const REQUEST_BYTES_MAX: usize = 5 << 20;
