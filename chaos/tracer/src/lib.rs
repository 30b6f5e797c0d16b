//! Disk and clock faults for any program, without root.
//!
//! ```text
//! Tracer ── requests ──► `node-tracer` ── ptrace ──► `node-traced`, which becomes the node, and all its descendants
//!        ◄── reports ───      └─ journal: what a power cut would undo
//! ```
//!
//! Each node has one tracer process, which outlives the node's restarts. The node remains a child of whoever starts it, and works on its
//! real files. A seccomp filter stops only the system calls that the run has to [`Watch`].
//!
//! | module | job |
//! |---|---|
//! | `client`, `protocol` | start the tracer process, and talk to it |
//! | `engine` | follows the threads of the node |
//! | `engine::abi` | has the registers and the numbers of calls of each architecture |
//! | `engine::disk` | decodes calls on files, and applies the rules to them |
//! | `engine::journal` | remembers what is not durable |
//! | `engine::crash` | decides what a power cut leaves of that, and makes it so: in place, or in copies |
//! | `engine::clock` | skews the readings of clocks, and translates timeouts |
//!
//! Guarantees:
//!
//! * A power cut never takes synced data. What the tracer cannot see is kept, and named in its [`Report`].
//! * The monotonic clock of a node never goes back, and the clock of the machine is never set.
//! * The tracer touches only the process that it is given, and its descendants. They are killed when it ends.

mod client;
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
mod engine;
mod protocol;

pub use client::{TracedArgs, Tracer, TracerArgs, TracerError, check, check_user};
pub use engine::{exec_traced, serve};
pub use protocol::{
    Action, ChangeId, ClockReadings, CrashPoint, CrashState, CrashStates, FastClock, FirstSight, Hits, Loss,
    Model, Moment, Operation, Report, Request, Rule, RuleId, SeenOperation, Skew, Undone, Watch,
};

/// Registers, the numbers of calls and the code for the vDSO are those of x86-64 and aarch64.
#[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
mod engine {
    use std::io;

    use crate::{TracedArgs, TracerArgs, TracerError};

    /// Fails on this architecture.
    pub fn serve(_: &TracerArgs) -> io::Result<()> {
        Err(io::Error::other(TracerError::Architecture))
    }

    /// Fails on this architecture.
    pub fn exec_traced(_: &TracedArgs) -> io::Result<()> {
        Err(io::Error::other(TracerError::Architecture))
    }
}
