//! `observations.jsonl`: client observations that are not operations on a single key.

use serde::{Deserialize, Serialize};

use crate::Nanos;

/// One line of the file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Observation {
    /// Message of a watch.
    Watch(WatchMessage),
    /// Result of a scan.
    Scan(ScanAnswer),
    /// Response to an idempotent write.
    Stamped(StampedAnswer),
}

/// A message of a watch. According to the store, it contains all changes of the watched keys in a range of indexes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchMessage {
    /// Id of the watch, counted from zero. It stays the same if the stream breaks and resumes on another node.
    pub watch: u32,
    /// Prefix of the watched keys.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub prefix: String,
    /// When the message arrived.
    pub time: Nanos,
    /// Node that sent the message.
    pub node: String,
    /// First index that this message covers.
    pub from: u64,
    /// Last index that this message covers.
    pub index: u64,
    /// The changes, in order.
    pub changes: Vec<Change>,
}

/// State of a key after the entry at an index.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    pub key: String,
    /// The key's value, as named in the history; absent after a delete.
    pub value: Option<String>,
    /// Raft index of the change.
    pub index: u64,
}

/// The result of a scan: the keys of a range at one index.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScanAnswer {
    /// When the request was sent.
    pub begun: Nanos,
    /// When the response arrived.
    pub time: Nanos,
    /// Node that responded.
    pub node: String,
    /// First key of the range.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub start: String,
    /// End of the returned range (exclusive); absent if it includes the last key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub end: Option<String>,
    /// The result reflects all entries up to this index.
    pub index: u64,
    /// The existing keys in order, each with its last change.
    pub entries: Vec<Change>,
}

/// Response to a stamped write. The stamp makes it take effect at most once, however often it is sent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StampedAnswer {
    /// Session id assigned by the store.
    pub session: u64,
    /// Sequence number within the session.
    pub sequence: u64,
    /// The key of the write.
    pub key: String,
    /// When the response arrived.
    pub time: Nanos,
    /// Node that responded.
    pub node: String,
    /// The response.
    pub reply: StampReply,
}

/// Responses to a stamped write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum StampReply {
    /// The write took effect, in the entry at this index.
    Done(u64),
    /// A compare-and-swap found another value, last changed at this index.
    Mismatch(u64),
    /// The session is unknown; the request had no effect.
    Expired,
}
