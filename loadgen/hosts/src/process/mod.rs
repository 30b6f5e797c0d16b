//! The processes of nodes on this machine.
//!
//! A node is started through the hidden commands `node-exec` or `node-group` of the running executable, so that the kernel kills it when
//! its parent ends. [`ProcessGroups`] finds what it has left behind.

mod exit;
mod groups;
mod node_exec;
mod node_group;
mod program;
mod tree;

pub use exit::Exit;
pub use groups::{NODES_VARIABLE, ProcessGroups};
pub use node_exec::{ExecArgs, exec, exec_command};
pub use node_group::{GroupArgs, group, group_command};
pub use program::find_program;
pub use tree::process_tree;
