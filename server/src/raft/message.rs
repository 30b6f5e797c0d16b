//! The messages between nodes, as plain data.

use std::sync::Arc;

use super::types::{Entry, Index, Position, Term};

/// A message between two nodes. Requests use the connection that their sender dialled; responses return on the connection of the
/// request.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Message {
    /// Asks for a vote or a pre-vote.
    VoteRequest(VoteRequest),
    /// Grants or refuses a vote.
    VoteResponse(VoteResponse),
    /// Replicates log entries.
    AppendRequest(AppendRequest),
    /// Acknowledges durable entries, or reports a mismatch.
    AppendResponse(AppendResponse),
    /// Shows that the leader is alive.
    Heartbeat(Heartbeat),
    /// Shows that the follower is alive.
    HeartbeatResponse(HeartbeatResponse),
    /// Leadership transfer: asks the receiver to start an election at once.
    TimeoutNow {
        /// The leader's term.
        term: Term,
    },
    /// A follower asks for a read index.
    ReadIndexRequest(ReadIndexRequest),
    /// The read index for a follower.
    ReadIndexResponse(ReadIndexResponse),
}

impl Message {
    /// Whether this is log traffic. Votes and heartbeats must never queue behind it.
    pub fn is_append(&self) -> bool {
        matches!(self, Message::AppendRequest(_) | Message::AppendResponse(_))
    }

    /// Whether this is a response.
    pub fn is_response(&self) -> bool {
        matches!(
            self,
            Message::VoteResponse(_)
                | Message::AppendResponse(_)
                | Message::HeartbeatResponse(_)
                | Message::ReadIndexResponse(_)
        )
    }
}

/// See `peer.proto`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct VoteRequest {
    /// The candidate's term; in a pre-vote, the term it would enter.
    pub term: Term,
    /// Position of the candidate's last entry.
    pub last: Position,
    /// Whether this is a pre-vote, which changes no state at the voter.
    pub pre_vote: bool,
    /// Whether the leader asked the candidate to take over.
    pub transfer: bool,
}

/// See `peer.proto`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct VoteResponse {
    /// If granted, the term of the request, else the voter's own term.
    pub term: Term,
    /// Whether the vote was granted.
    pub granted: bool,
    /// Copied from the request.
    pub pre_vote: bool,
}

/// See `peer.proto`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct AppendRequest {
    /// The leader's term.
    pub term: Term,
    /// Position of the entry before the first one sent.
    pub prev: Position,
    /// Contiguous entries; may be empty.
    pub entries: Arc<[Entry]>,
    /// The leader's commit index.
    pub commit: Index,
    /// The leader's latest read round.
    pub read_seq: u64,
}

/// See `peer.proto`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct AppendResponse {
    /// The responder's term.
    pub term: Term,
    /// How far the logs match, or why the append was rejected.
    pub result: AppendResult,
    /// Copied from the request.
    pub read_seq: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum AppendResult {
    /// All entries up to this index match the leader's log and are on the responder's disk.
    Matched(Index),
    /// The entry at `rejected` (the `prev` of the request) does not match. `hint` is the last position at or before it whose term is
    /// not later than the request's term.
    Rejected {
        /// Index of `prev` in the request.
        rejected: Index,
        /// Where the leader should probe next.
        hint: Position,
    },
}

/// See `peer.proto`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Heartbeat {
    /// The leader's term.
    pub term: Term,
    /// The leader's commit index, capped at the last entry the leader knows the receiver to have.
    pub commit: Index,
    /// The leader's latest read round.
    pub read_seq: u64,
    /// The leader's commit index, not capped; 0 from a release that does not send it.
    pub leader_commit: Index,
    /// The last entry that the receiver ever acknowledged to this leader, also before a restart; index 0 if none.
    pub confirmed: Position,
}

/// See `peer.proto`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct HeartbeatResponse {
    /// The responder's term.
    pub term: Term,
    /// Copied from the request.
    pub read_seq: u64,
    /// The responder should not become leader.
    pub unfit: bool,
}

/// See `peer.proto`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct ReadIndexRequest {
    /// The follower's term.
    pub term: Term,
    /// Unique across restarts of the node.
    pub id: u64,
}

/// See `peer.proto`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct ReadIndexResponse {
    /// The responder's term.
    pub term: Term,
    /// Copied from the request.
    pub id: u64,
    /// The read may be served once this index is applied; `None` if the responder is not the leader.
    pub index: Option<Index>,
}
