//! The processes of nodes on this machine.
//!
//! [`Child`] starts, signals and reaps them, for `loadgen` and `chaos` alike. A node is started through the hidden commands `node-exec`
//! or `node-group` of the running executable, so that the kernel kills it when its parent ends.
//! [`ProcessGroups`] finds its orphans.

mod child;
mod exit;
mod groups;
mod node_exec;
mod node_group;
mod program;

pub use child::{Child, ChildError, Processes};
pub use exit::Exit;
pub use groups::{NODES_VARIABLE, ProcessGroups};
pub use node_exec::fail;
pub use node_exec::{ExecArgs, exec, exec_command};
pub use node_group::{GroupArgs, group, group_command, task_command};
pub use program::{find_program, why_not_runnable};

/// The effective user of this process; 0 is root.
pub fn own_uid() -> u32 {
    nix::unistd::geteuid().as_raw()
}
