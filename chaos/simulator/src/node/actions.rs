//! What a simulated node asks the simulator to do, and its replies to clients.

use proto::raft::WatchResponse;
use record::Nanos;
use server::kv::Applied;
use server::raft::{Entry, Index, Io, Message, NodeId, Term, Violation};
use server::replica::{AdminOutcome, Refusal};
use server::simulation::Found;
use tonic::Status;

/// Identifies an attempt of a client to execute an operation.
pub(crate) type Ticket = u64;

/// A response to a client.
#[derive(Debug, Clone)]
pub(crate) enum Reply {
    Applied(Applied),
    Found(Found),
    /// Not executed.
    Refused(Refusal),
    /// Not executed, because another leader's entry has replaced the write. Names the leader if the node knows it.
    Replaced(Option<NodeId>),
    /// The outcome is unknown.
    Unknown,
    /// The stream of a watch is open.
    Watching,
    /// A message of a watch stream, or the error that ends it.
    Changes(Box<Result<WatchResponse, Status>>),
}

/// A request of the operator, by its number in the record.
#[derive(Debug)]
pub(crate) struct AdminRequest(pub(crate) usize);

/// The response to an [`AdminRequest`] that a node has begun.
#[derive(Debug, Clone, Copy)]
pub(crate) enum AdminReply {
    Outcome(AdminOutcome),
    /// A snapshot up to this index is on the disk.
    Snapshot(Index),
}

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
    pub(crate) replies: Vec<(Ticket, Term, Reply)>,
    pub(crate) admin_replies: Vec<(AdminRequest, Term, AdminReply)>,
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
        *self = Actions {
            synced: std::mem::take(&mut self.synced),
            ..Actions::default()
        };
    }
}

/// Handles and removes all items of a buffer. Most buffers are empty after most steps, and draining even those takes time.
#[inline]
pub(crate) fn consume<T>(buffer: &mut Vec<T>, handle: impl FnMut(T)) {
    if !buffer.is_empty() {
        buffer.drain(..).for_each(handle);
    }
}
