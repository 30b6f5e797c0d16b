//! The reference store of Whitewater: a replicated key-value server on Raft, over gRPC.
//!
//! ```text
//!  clients ──► grpc ──► node ◄──► transport ◄──► other nodes
//!                        │ one task owns both:
//!         replica ◄──────┴────► wal ──► disk        one thread, group commit
//!           ├─ raft      (the protocol)
//!           └─ kv        (the replicated map)
//! ```
//!
//! * [`raft`]: the protocol as a function of events, without clock, disk, sockets or `async`.
//! * [`kv`]: the replicated map. `limits`: where a node evicts, forgets or refuses.
//! * [`replica`]: a node as a function of events: the protocol, the map, and the requests that wait for a result. The
//!   simulator of the test suite drives it as well.
//! * [`wal`]: the write-ahead log, which is on disk before anything is acknowledged; [`snapshot`]: the state that
//!   replaces the beginning of the log; [`disk`]: the file operations that both need.
//! * `transport`: the links between nodes. `grpc`: the services for clients. `node`: the task in the middle, which
//!   carries out the effects that the replica asks for.
//! * [`config`], [`run`], [`cli`]: from flags to a serving node and its exit code. `signals`: how it is stopped;
//!   [`tls`]: its certificates, reloaded while it runs. `ctl_support`: what `server ctl`, in the package `ctl`, needs of a node's code.
//! * [`identity`]: the IDs of a data directory: of its store, of its cluster, and of the peers it has met.
//! * `evidence`: the commit index and a quarantine, across restarts. `problems`: what a node reports as wrong.
//! * `restore`: makes a new cluster from a backup, or from the data directories of a lost cluster.
//! * [`clock`]: the clock of the protocol. `faults`: a disk and a clock that fail on command, for test suites; the
//!   `server` program has no way to use them.
//! * [`mutants`]: planted bugs that measure what a test suite can find; an optimised build has them only with the feature of that name.
//!
//! What a node guarantees: an acknowledged write is on the disks of a majority. Every response is linearizable unless
//! the request allows less, and then it says so. An error says whether the operation was executed. Damage on a node's
//! disk is never taken for the end of its log, and never changes the cluster's responses.

#[macro_use]
pub mod mutants;

pub mod cli;
pub mod clock;
pub mod config;
mod counters;
mod ctl_support;
pub mod damage_report;
pub mod disk;
mod evidence;
#[cfg(feature = "faults")]
pub mod faults;
pub mod fuzz;
mod grpc;
pub mod identity;
pub mod kv;
mod limits;
mod metrics;
mod node;
mod problems;
pub mod raft;
pub mod replica;
mod restore;
pub mod run;
mod seed;
mod signals;
pub mod simulation;
pub mod snapshot;
pub mod tls;
mod token;
mod transport;
pub mod wal;

/// Largest frame accepted from a peer.
const FRAME_BYTES_MAX: usize = 16 << 20;
