//! Read access to the state of a core.

use super::core::{Core, Role};
use super::output::RoleKind;
use super::types::{Index, NodeId, Position, Term};

impl Core {
    /// The current role.
    pub fn role(&self) -> RoleKind {
        match self.role {
            Role::Follower => RoleKind::Follower,
            Role::PreCandidate { .. } => RoleKind::PreCandidate,
            Role::Candidate { .. } => RoleKind::Candidate,
            Role::Leader(_) => RoleKind::Leader,
        }
    }

    /// The current term.
    pub fn term(&self) -> Term {
        self.hard_state.term
    }

    /// The leader of the current term, if known.
    pub fn leader(&self) -> Option<NodeId> {
        self.leader
    }

    /// The commit index.
    pub fn commit(&self) -> Index {
        self.log.commit()
    }

    /// Position of the last log entry.
    pub fn last(&self) -> Position {
        self.log.last()
    }

    /// The position right before the first entry still in the log.
    pub fn base(&self) -> Position {
        self.log.base()
    }

    /// The lowest index such that the log entries after it, up to `end`, take at most `bytes` in memory.
    pub fn index_before_bytes(&self, end: Index, bytes: u64) -> Index {
        self.log.index_before_bytes(end, bytes)
    }

    /// The bytes that the log entries after `index` take in memory. The time grows with their number.
    pub(crate) fn bytes_after(&self, index: Index) -> u64 {
        let last = self.log.last().index;
        self.log.range_bytes(index.clamp(self.log.base().index, last) + 1, last) as u64
    }

    /// The first entry of each term in the log.
    pub fn term_runs(&self) -> Vec<Position> {
        self.log.term_runs()
    }

    /// The term of the entry at `index`, if the log still has it or starts right after it.
    pub fn term_at(&self, index: Index) -> Option<Term> {
        self.log.term_at(index)
    }

    /// The last index that is on this node's disk.
    pub fn durable_index(&self) -> Index {
        self.log.durable()
    }

    /// The last index known to be on a follower's disk; 0 if this node is not the leader.
    pub fn matched(&self, peer: NodeId) -> Index {
        self.progress_of(peer).map_or(0, |progress| progress.matched)
    }

    /// Whether a follower needs a snapshot; false if this node is not the leader.
    pub fn receives_snapshot(&self, peer: NodeId) -> bool {
        self.progress_of(peer).is_some_and(|progress| progress.receives_snapshot())
    }

    /// How many nodes vote until the log has a configuration: [`Config::voters`](super::Config::voters).
    pub fn voters_told(&self) -> usize {
        self.config.voters
    }

    /// The candidate that this node voted for in the current term.
    pub fn vote(&self) -> Option<NodeId> {
        self.hard_state.vote
    }

    /// Whether a leadership transfer is in progress.
    pub fn is_transferring(&self) -> bool {
        matches!(&self.role, Role::Leader(leadership) if leadership.transfer.is_some())
    }

    /// Whether this node should not lead: the caller says so, or its disk has stalled.
    pub fn is_unfit(&self) -> bool {
        self.unfit || self.disk_is_stalled()
    }

    /// Entries that this node acknowledged, up to this position, may be missing until the log reaches it again.
    pub fn suspect(&self) -> Option<Position> {
        self.recovering_until
    }

    /// Whether a follower is connected and has responded within an election timeout; false if this node is not the leader.
    pub(super) fn responds(&self, peer: NodeId) -> bool {
        let Some(progress) = self.progress_of(peer) else {
            return false;
        };
        self.connected.contains_key(&peer) && progress.ticks_since_response < self.config.election_ticks.end
    }

    pub(super) fn progress_of(&self, peer: NodeId) -> Option<&super::progress::Progress> {
        match &self.role {
            Role::Leader(leadership) => leadership.progress.get(&peer),
            _ => None,
        }
    }
}
