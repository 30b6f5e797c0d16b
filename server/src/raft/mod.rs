//! The Raft core: one node's part of the protocol as a deterministic state machine.
//!
//! Events go into a [`Core`]: clock ticks, messages, proposals, reads, completed disk writes. [`Core::poll`] returns what to do
//! about them: messages to send, at most one disk request, entries to apply, reads to answer. The core has no clock, disk,
//! socket, thread or `async`. Its only randomness comes from its seed, and it iterates over nothing with a random order, so the
//! same events always give the same output.
//!
//! The rules that keep it correct while disk and network work in parallel:
//!
//! * **Responses wait for the disk, entries do not.** A leader sends entries before they are on its own disk (§10.2.1 of the
//!   thesis). A response that promises something (a vote, a matching log) is held back until the state it promises is durable.
//!   That includes rejections.
//! * **One ordered disk queue** carries votes, truncations and appends, numbered without gaps. "Durable up to n" is cumulative,
//!   so a completion can be late but never out of order.
//! * **A node counts its own vote and its own entries** only when they are durable, as for any other node. This also holds in a cluster
//!   of one.
//! * **A leader commits** only through an entry of its own term (§5.4.2 of the paper), so it appends an empty one first.
//! * **Reads** wait until a majority has confirmed the leader after the read arrived, and until the state machine has reached the
//!   commit index of that moment. Followers ask the leader for that index. A lease replaces the majority, if clocks can be
//!   trusted.
//! * **The log may start after a snapshot.** Everything before its start is committed, so it matches the log of any leader.
//! * **A configuration takes effect when it is appended**, and loses effect when it is truncated (§6 of the paper). Changes of
//!   voters go through a joint configuration. Until the log has its first configuration, the number of voters comes from
//!   [`Config::voters`].
//! * **A node without a vote** campaigns only if it has rejected a candidate, which may need it, and no leader follows. It does
//!   not count itself, and steps down once its log is committed (§4.2.2 of the thesis).
//! * **A node whose disk lost acknowledged entries** does not campaign, and votes only for candidates that have everything it may
//!   have acknowledged, until a leader has restored its log.
//!
//! Pre-vote, check-quorum and leader stickiness (a node that hears its leader rejects other candidates) keep a node with a bad
//! link from disturbing the rest, and a partitioned leader from misleading its clients for long.
//!
//! A broken internal invariant panics with the numbers involved and stops the node. Input from peers never does: the core ignores
//! an invalid message, and rejects one that proves a breach of the protocol (two leaders in a term, a conflict with a
//! committed entry) with a [`Violation`].

mod change;
mod config;
mod contradiction;
mod core;
mod election;
mod follower;
mod log;
mod membership;
mod message;
mod output;
mod progress;
mod quorum;
mod reads;
mod recovery;
mod replication;
mod snapshots;
mod stall;
mod transfer;

mod types;
mod view;
mod violation;

#[cfg(test)]
mod tests;

pub use self::core::{Core, Epoch};
pub use change::{Change, ChangeRefused};
pub use config::Config;
pub(crate) use contradiction::Committed;
#[cfg(test)]
pub(crate) use contradiction::Contradiction;
pub use membership::{Configuration, Member, NoConfiguration};
pub use message::{
    AppendRequest, AppendResponse, AppendResult, Heartbeat, HeartbeatResponse, Message, ReadIndexRequest,
    ReadIndexResponse, VoteRequest, VoteResponse,
};
pub use output::{Output, ReadToken, Refused, RoleKind};
pub use transfer::TransferRefused;
pub use types::{
    Entry, EntryKind, HardState, Index, Io, IoSeq, NodeId, Position, Recovered, SnapshotMeta, Term,
};
pub use violation::Violation;
