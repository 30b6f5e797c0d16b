//! The links between nodes: two long-lived bidirectional streams for each peer.
//!
//! Each node dials every peer and sends its requests there; responses come back on the same stream. Votes and
//! heartbeats have a separate connection, so that they never queue behind log entries. All messages queued when a
//! stream becomes writable leave in one frame.
//!
//! Within one connection, messages arrive in order and at most once. They can be lost when a connection breaks or a
//! queue is full; the core tolerates that. Peers identify themselves in a handshake, and their names and stores are
//! remembered. The admin token and certificates decide who may connect as a node at all, see `access`. A node reveals
//! its store ID only to peers that it has identified.

mod accept;
mod access;
mod convert;
mod dial;
mod frames;
mod link_problems;
mod members;
mod processes;
mod receiving;
mod renewals;
mod snapshots;
mod witness;

pub(crate) use accept::PeerEndpoint;
pub(crate) use dial::{AbortOnDrop, dial_members};
pub(crate) use frames::StreamCloser;
pub(crate) use link_problems::quarantine_refusal;
pub(crate) use members::{DataDir, DataLoss, Members, MembersError, host};
pub(crate) use snapshots::send_snapshot;
pub(crate) use witness::leader_of;

use tokio::sync::{mpsc, oneshot};
use tonic::Status;

use crate::kv::Store;
use crate::raft::{Epoch, Index, Message, NodeId, Position, Term};
use crate::snapshot::Stored;

/// Supported versions of the peer protocol. Two nodes use the newest one that both support, so that a cluster can be
/// upgraded node by node.
const PROTOCOL_VERSIONS: std::ops::RangeInclusive<u32> = 3..=4;

/// Whether the handshake of this version includes the incarnations that the nodes know of each other.
fn includes_incarnations(version: u32) -> bool {
    version >= 4
}

/// Messages queued for one stream. The core has fewer appends in flight.
const QUEUE_MESSAGES_MAX: usize = 1024;

/// Converts the content of a frame and drops it, for fuzzing.
pub(crate) fn check_frame(frame: proto::peer::Frame) {
    for message in frame.messages {
        if let Ok(message) = convert::from_wire(message) {
            let weight = convert::weight(&message);
            assert_eq!(
                convert::from_wire(convert::to_wire(message)).map(|again| convert::weight(&again)).ok(),
                Some(weight)
            );
        }
    }
}

/// Events of the links, for the node's task.
pub(crate) enum LinkEvent {
    /// Both streams to a peer are open. `min_election_timeout_ms` is 0 if the peer does not honour leases.
    Up { peer: NodeId, epoch: Epoch, link: Link, store_id: u64, min_election_timeout_ms: u64 },
    /// One of the streams has ended.
    Down { peer: NodeId, epoch: Epoch },
    /// The peer `by` knows this node by an incarnation or a store that its data directory lacks.
    DataLost { loss: DataLoss, by: String },
    /// The peer `by` refuses this process: it has a link to another one of the same name.
    Refused { by: String },
    /// Responses of a peer on the streams of this epoch.
    Responses { peer: NodeId, epoch: Epoch, messages: Vec<Message> },
    /// A peer has dialled this node; responses to it go into `answers`.
    Accepted { peer: NodeId, append: bool, answers: mpsc::Sender<Message> },
    /// Requests of a peer on this stream.
    Requests { peer: NodeId, messages: Vec<Message>, stream: StreamCloser },
    /// The leader of `term` offers a snapshot that ends at `last`, or has sent another chunk. The reply decides whether
    /// the transfer continues.
    SnapshotOffered { peer: NodeId, term: Term, last: Position, wanted: oneshot::Sender<Result<(), Status>> },
    /// A snapshot is complete, and has not replaced the stored one yet. The reply returns the state if the snapshot is admitted.
    SnapshotLoaded {
        peer: NodeId,
        last: Position,
        store: Box<Store>,
        admitted: oneshot::Sender<Result<Box<Store>, Status>>,
    },
    /// A snapshot is complete and on disk. The reply goes to the sender.
    SnapshotReceived {
        peer: NodeId,
        term: Term,
        stored: Box<Stored>,
        store: Box<Store>,
        taken: oneshot::Sender<Result<(), Status>>,
    },
    /// A transfer to a peer, begun as the leader of `term`, has ended; `last` is `None` if it failed.
    SnapshotSent { peer: NodeId, term: Term, last: Option<Index> },
}

/// The queues of the two streams to a peer.
pub(crate) struct Link {
    control: mpsc::Sender<Message>,
    append: mpsc::Sender<Message>,
    /// Whether the peer's release includes the cluster ID in snapshots.
    pub(crate) keeps_identity: bool,
}

impl Link {
    /// Queues a message. It is dropped when the queue is full, as on any network.
    pub(crate) fn send(&self, message: Message) {
        let queue = if message.is_append() { &self.append } else { &self.control };
        let _ = queue.try_send(message);
    }
}
