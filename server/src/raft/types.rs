//! The basic types of the protocol: nodes, terms, positions, entries.

use std::fmt;

use bytes::Bytes;

/// A term, which has at most one leader. Starts at 0, before the first election.
pub type Term = u64;

/// An index in the log. The first entry has index 1; 0 is the position before it.
pub type Index = u64;

/// A node's id: a hash of its name, so it is the same on every node and after every restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(pub u64);

impl NodeId {
    /// The id of the node called `name`: FNV-1a, 64 bits. The handshake refuses two names with the same id.
    pub fn of(name: &str) -> NodeId {
        let hash = name.bytes().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
            (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
        });
        NodeId(hash)
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// Term and index of an entry. Ordered as logs are compared in elections (§5.4.1 of the Raft paper): the later term wins, then
/// the longer log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Position {
    /// Term in which the entry was proposed.
    pub term: Term,
    /// Index of the entry.
    pub index: Index,
}

impl Position {
    /// Greater than the position of any entry: an unknown part of the log may be missing.
    pub const UNKNOWN_LOSS: Position = Position { term: Term::MAX, index: (1 << 62) - 1 };
}

/// What an entry contains.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum EntryKind {
    /// A command for the state machine.
    #[default]
    Command,
    /// A new cluster membership: an encoded `raft.storage.Configuration`, see [`Configuration`].
    ///
    /// [`Configuration`]: super::Configuration
    Configuration,
}

/// One log entry. A clone shares the payload.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Entry {
    /// Term in which the entry was proposed.
    pub term: Term,
    pub index: Index,
    /// How to read the payload.
    pub kind: EntryKind,
    /// Empty in the first entry of a new leader. Should own its memory: the state machine may keep parts of it for a long time.
    pub payload: Bytes,
}

impl Entry {
    /// Term and index.
    pub fn position(&self) -> Position {
        Position { term: self.term, index: self.index }
    }
}

/// Term and vote, which must survive a restart.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct HardState {
    /// The current term.
    pub term: Term,
    /// The candidate that this node voted for in that term.
    pub vote: Option<NodeId>,
}

/// Number of an [`Io`] request. Requests are numbered from 1 without gaps and must reach the disk in that order.
pub type IoSeq = u64;

/// One request to the log on disk. Requests are executed in order. Within one, the order is: hard state, `suspect`, reset,
/// truncation, entries, `trusted`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Io {
    /// Number of this request.
    pub seq: IoSeq,
    /// The new hard state, if it changed.
    pub hard_state: Option<HardState>,
    /// Discard the whole log and start it after this position. A snapshot up to here is already durable.
    pub reset: Option<Position>,
    /// Remove this entry and all later ones.
    pub truncate_from: Option<Index>,
    /// Append these entries. They are contiguous and follow the last entry on disk.
    pub entries: std::sync::Arc<[Entry]>,
    /// This node may have lost entries that it acknowledged, up to here: see [`Recovered::suspect`].
    pub suspect: Option<Position>,
    /// The lost entries are restored.
    pub trusted: bool,
}

/// What a snapshot covers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct SnapshotMeta {
    /// The last entry included.
    pub last: Position,
    /// The configuration as of that entry; `None` if the log had none yet.
    pub configuration: Option<std::sync::Arc<super::Configuration>>,
}

/// What was found on disk at startup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Recovered {
    /// The last hard state written.
    pub hard_state: HardState,
    /// The newest usable snapshot, already restored into the state machine.
    pub snapshot: SnapshotMeta,
    /// The position right before `entries`; never after the end of the snapshot.
    pub base: Position,
    /// The log after `base`, without gaps.
    pub entries: Vec<Entry>,
    /// Acknowledged entries were lost to disk damage, none of them after this position. Until the log reaches it again, this node
    /// must not campaign, nor vote for a candidate whose log ends before it.
    pub suspect: Option<Position>,
}
