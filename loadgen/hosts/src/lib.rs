//! Internal: the processes, sockets and machines that `loadgen` and `chaos` run nodes and agents on. Other programs use the
//! paths that `loadgen` re-exports; everything else here may change with any release.
//!
//! * [`process`]: starts, signals and reaps the processes of nodes on this machine; none outlives its parent.
//! * [`proc`] reads `/proc`, and [`sockets`] finds the process and the user that own a socket.
//! * [`place`]: SSH hosts, containers and pods, and the pipe to an agent there.
//! * [`http`]: serves and fetches the metrics page of a process.
//! * [`security`]: TLS certificates and tokens for connections to nodes.
//!
//! This crate knows no store, no load and no fault.

pub mod http;
pub mod place;
pub mod proc;
pub mod process;
pub mod security;
pub mod sockets;

/// A random number from the kernel, for ids and secrets. No seed reproduces it.
///
/// # Panics
/// If the kernel provides none, as the standard library does for its first hash table.
pub fn random() -> u128 {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).expect("the kernel provides random numbers");
    u128::from_ne_bytes(bytes)
}
