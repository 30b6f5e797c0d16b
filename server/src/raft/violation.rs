//! Violations of the protocol by peers.

use super::types::{Index, NodeId, Term};

/// A message that no correct node sends: it was forged, or two nodes disagree about committed entries. The core has ignored it.
/// The caller should close the connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Violation {
    /// A second node claims to lead the same term.
    #[error("node {from} claims to lead term {term}, which node {leader} leads")]
    TwoLeaders {
        /// The node that claims to lead.
        from: NodeId,
        /// The disputed term.
        term: Term,
        /// The leader that this node knows.
        leader: NodeId,
    },
    /// An append contains an entry that differs from a committed one.
    #[error(
        "node {from} has an entry of term {found} at index {index}, where an entry of term {known} is committed"
    )]
    CommittedEntry {
        /// Sender of the append.
        from: NodeId,
        /// Index of the first difference.
        index: Index,
        /// Term of the committed entry.
        known: Term,
        /// Term of the entry received.
        found: Term,
    },
    /// A snapshot ends with an entry that differs from a committed one.
    #[error(
        "the snapshot of node {from} ends with term {found} at index {index}, where an entry of term {known} is committed"
    )]
    Snapshot {
        /// Sender of the snapshot.
        from: NodeId,
        /// Last index of the snapshot.
        index: Index,
        /// Term of the committed entry.
        known: Term,
        /// Term of the snapshot's last entry.
        found: Term,
    },
}
