//! What a simulated node asks the simulator to do.

use bytes::Bytes;
use record::Nanos;
use server::raft::{Entry, Index, Io, Message, NodeId, Violation};

use super::Reply;

/// Identifies an attempt of a client to execute an operation.
pub(crate) type Ticket = u64;

/// Why a received snapshot was not installed.
#[derive(Debug)]
pub(crate) enum SnapshotError {
    Disk,
    /// The sender was not allowed to send the snapshot.
    ProtocolViolation(Violation),
}

/// The actions that result from one step of a node.
#[derive(Debug, Default)]
pub(crate) struct Actions {
    pub(crate) send: Vec<(NodeId, Message)>,

    pub(crate) replies: Vec<(Ticket, Reply)>,
    /// The writes that have reached the replica, with their commands.
    pub(crate) writes: Vec<(Ticket, Bytes)>,
    /// The writes that have ended, and whether the client is told that they are in no log entry that takes effect.
    pub(crate) ended_writes: Vec<(Ticket, bool)>,
    /// A call has its deadline at this time.
    pub(crate) deadline: Option<Nanos>,
    /// The node has begun a membership change before the previous one was safe.
    pub(crate) changed_too_early: bool,
    /// Followers that need a snapshot.
    pub(crate) snapshots: Vec<NodeId>,
    /// Start a disk write of this many bytes.
    pub(crate) write: Option<usize>,
    /// A snapshot is being written. The simulator calls [`Node::snapshot_taken`](super::Node::snapshot_taken) when it is done.
    pub(crate) snapshot_begun: bool,
    /// The next turn is due at this time, even without new input.
    pub(crate) turn_by: Option<Nanos>,
    /// Close the connections to these peers.
    pub(crate) disconnect: Vec<NodeId>,
    /// The shutdown is complete, and all requests have got a response.
    pub(crate) stopped: bool,
    /// Entries that were applied, with the digest of the state after each.
    pub(crate) applied: Vec<(Entry, u64)>,
    /// A read was served from a state before this entry, which was committed before the read arrived.
    pub(crate) stale: Option<Index>,
    /// A follower that has to get another snapshot, because the log entries after its last one were deleted.
    pub(crate) starved: Option<NodeId>,
    /// Requests that the log has synced.
    pub(crate) synced: Vec<Io>,
}

impl Actions {
    /// Drops everything except what is already on disk.
    pub(crate) fn discard(&mut self) {
        *self = Actions { synced: std::mem::take(&mut self.synced), ..Actions::default() };
    }
}

/// Handles and removes all items of a buffer. Most buffers are empty after most steps, and draining even those takes time.
#[inline]
pub(crate) fn consume<T>(buffer: &mut Vec<T>, handle: impl FnMut(T)) {
    if !buffer.is_empty() {
        buffer.drain(..).for_each(handle);
    }
}
