//! The processes that this one starts on this machine: nodes, commands of the user, and steps of a benchmark.
//!
//! [`Child`] starts, signals and reaps them, for `loadgen` and `chaos` alike. Each is [`Supervised`] by the hidden command `node-group` of
//! the running executable, so that it does not outlive its parent. For a node of a single process, `node-exec` has the kernel see to that:
//! below a supervisor, its PID and the signal that has ended it would not be those that a run samples and judges.
//! [`ProcessGroups`] finds the orphans of nodes.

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
pub use node_group::{GroupArgs, Supervised, group, group_command};
pub use program::{find_program, why_not_runnable};

/// The effective user of this process; 0 is root.
pub fn own_uid() -> u32 {
    nix::unistd::geteuid().as_raw()
}
