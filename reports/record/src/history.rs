//! `history.jsonl`: operations as observed by clients.

use serde::{Deserialize, Serialize};

use crate::Nanos;

/// Error of a compare-and-swap that found another value, which is in the event's `value`. The value is absent if the store does not report
/// it.
pub const MISMATCH: &str = "mismatch";

/// The error of a simulated operation that a follower has refused, as it should.
pub const FOLLOWER_REFUSAL: &str = "refused by a follower";

/// Process numbers of auxiliary clients start here, above the process numbers of any load.
pub const FIRST_AUXILIARY_PROCESS: u64 = 1 << 40;
/// The `error` of an event whose response may be truncated.
pub const NO_LENGTH: &str = "the response has no Content-Length";

/// One line of the history: the invocation or completion of an operation.
///
/// A process (a logical client) has at most one open operation. After [`EventKind::Info`] its id is retired, because the
/// operation may still take effect at any later time.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Event {
    /// The logical client.
    pub process: u64,
    /// Invocation, or kind of completion.
    #[serde(rename = "type")]
    pub kind: EventKind,
    /// The requested operation.
    pub f: Function,
    pub key: String,
    /// For a write, the new value. For a read, `Absent` at invocation, and the value read at completion (`Absent` for a
    /// missing key). For a compare-and-swap, `[expected, new]`.
    pub value: Value,
    /// Time on the run's monotonic clock.
    pub time: Nanos,
    /// Raft index in the response: of the entry for writes, of the key's last change for reads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<u64>,
    /// Node that responded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Term of the response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub term: Option<u64>,
    /// Why the operation failed or its outcome is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

impl Event {
    /// An event without any optional field.
    pub fn bare(process: u64, kind: EventKind, f: Function, key: String, value: Value, time: Nanos) -> Event {
        Event { process, kind, f, key, value, time, index: None, node: None, term: None, error: None }
    }
}

/// Invocation, or outcome of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum EventKind {
    /// The operation starts.
    Invoke,
    /// The operation succeeded.
    Ok,
    /// The operation did not take effect, and never will.
    Fail,
    /// The outcome is unknown: the operation may have taken effect, or may still do so.
    Info,
}

/// Operations in a history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Function {
    /// Linearizable read of one key.
    Read,
    /// Unconditional write.
    Write,
    /// Compare-and-swap. A mismatch is a `fail`, with the actual value as the first element of its `value`.
    Cas,
    /// Delete a key.
    Delete,
    /// Append to a list or a text. This and the following ones only occur in imported histories.
    Append,
    /// Add to a set or to a counter.
    Add,
    /// Acquire a mutex.
    Acquire,
    /// Release a mutex.
    Release,
}

impl Function {
    /// All operations.
    pub const ALL: [Function; 8] = [
        Function::Read,
        Function::Write,
        Function::Cas,
        Function::Delete,
        Function::Append,
        Function::Add,
        Function::Acquire,
        Function::Release,
    ];

    /// Parses a name, including `get` and `put`, the names that key-value stores use.
    pub fn from_name(name: &str) -> Option<Function> {
        match name {
            "get" => Some(Function::Read),
            "put" => Some(Function::Write),
            _ => Function::ALL.into_iter().find(|function| function.as_str() == name),
        }
    }

    /// The function's name in a history.
    pub fn as_str(self) -> &'static str {
        match self {
            Function::Read => "read",
            Function::Write => "write",
            Function::Cas => "cas",
            Function::Delete => "delete",
            Function::Append => "append",
            Function::Add => "add",
            Function::Acquire => "acquire",
            Function::Release => "release",
        }
    }
}

/// The value of an [`Event`]: `null`, `"v"`, or `["expected", "new"]` (either side may be `null`).
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Value {
    /// No value: a read at invocation, a read of a missing key, or a delete.
    Absent,
    One(String),
    /// Expected and new value of a compare-and-swap.
    Pair(Option<String>, Option<String>),
    /// Elements of a list or a set. Two elements are parsed as a pair; the function tells them apart.
    List(Vec<String>),
}
