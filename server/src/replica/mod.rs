//! A node as a deterministic state machine: the Raft core, the map, and the requests that wait for an answer.
//!
//! ```text
//!              node (a task)          simulator (one thread, no clock)
//!                    └──────────┬──────────┘
//!        events in              ▼              effects out
//!  time, messages, writes ► Replica ► messages, one disk request, answers,
//!  reads, admin, disk        │    │   snapshots to take and to send
//!                         raft    kv
//! ```
//!
//! The driver passes events to a [`Replica`], then calls [`poll`](Replica::poll) and [`apply`](Replica::apply): one turn.
//! Everything that arrives between two turns is handled together, which is how batches form. A replica has no clock, disk,
//! thread, socket or `async`. Time is an argument, and the same events have the same effects. The driver owns the connections,
//! the log on disk and the snapshot files, and carries out the [`Effects`] in order.
//!
//! A replica alone decides:
//!
//! * when a write is proposed, and which writes share a disk request (`batcher`);
//! * what each client learns about its write or read, also when leadership ends, a snapshot replaces the log, or the node stops
//!   (`requests`, [`waiting`]);
//! * whether a lease is still valid after a read;
//! * when to take a snapshot, and how much of the log to keep for followers that lag (`snapshots`, `disk_space`);
//! * the outcome of membership changes and leadership transfers (`admin`);
//! * when the first configuration and the cluster id go into the log (`bootstrap`).

mod admin;
mod batcher;
mod bootstrap;
mod disk_space;
mod effects;
mod requests;
mod room;
mod snapshots;
mod turn;
pub mod waiting;

#[cfg(test)]
mod tests;

pub use admin::{AdminOutcome, AdminRefused};
pub use bootstrap::Bootstrap;
pub use effects::{Effects, PendingRequest, Refusal, RequestIds};
pub use snapshots::{SnapshotLimits, SnapshotResult};
pub use turn::{Clocks, PeerInfo, Replica};
