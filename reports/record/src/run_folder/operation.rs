//! Operations of a load and their outcomes, as used by all counts, histograms and thresholds of a load run.
//!
//! Histories use [`Function`] instead.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Function;

/// Operations of a load. Older records call a get `read` and a put `write`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Operation {
    /// Linearizable read of one key.
    #[serde(alias = "read")]
    Get,
    /// Unconditional write of an existing key.
    #[serde(alias = "write")]
    Put,
    /// Unconditional write of a new key.
    Insert,
    /// Compare-and-swap.
    Cas,
    /// Delete of one key.
    Delete,
    /// Read of consecutive keys.
    Scan,
    /// Read-modify-write: a read followed by a write of the same key. Its parts are timed separately as well.
    Rmw,
}

impl Operation {
    /// All operations, in display order.
    pub const ALL: [Operation; 7] = [
        Operation::Get,
        Operation::Put,
        Operation::Insert,
        Operation::Cas,
        Operation::Delete,
        Operation::Scan,
        Operation::Rmw,
    ];

    /// The name used everywhere: records, command line, pages.
    pub fn as_str(self) -> &'static str {
        match self {
            Operation::Get => "get",
            Operation::Put => "put",
            Operation::Insert => "insert",
            Operation::Cas => "cas",
            Operation::Delete => "delete",
            Operation::Scan => "scan",
            Operation::Rmw => "rmw",
        }
    }

    /// Parses a name, including `read`, `write` and `update`.
    pub fn named(name: &str) -> Option<Operation> {
        match name {
            "read" => Some(Operation::Get),
            "write" | "update" => Some(Operation::Put),
            _ => Operation::ALL.into_iter().find(|operation| operation.as_str() == name),
        }
    }

    /// Whether the operation changes the store.
    pub fn is_write(self) -> bool {
        !matches!(self, Operation::Get | Operation::Scan)
    }

    /// The corresponding operation of a history, if it is one operation on one key there.
    pub fn function(self) -> Option<Function> {
        match self {
            Operation::Get => Some(Function::Read),
            Operation::Put | Operation::Insert => Some(Function::Write),
            Operation::Cas => Some(Function::Cas),
            Operation::Delete => Some(Function::Delete),
            Operation::Scan | Operation::Rmw => None,
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl From<Function> for Operation {
    fn from(function: Function) -> Operation {
        match function {
            Function::Read => Operation::Get,
            // Loads only write; the others modify a value as well.
            Function::Write | Function::Append | Function::Add | Function::Acquire | Function::Release => {
                Operation::Put
            }
            Function::Cas => Operation::Cas,
            Function::Delete => Operation::Delete,
        }
    }
}

/// Detailed outcome of an operation. The first four count as `ok` in [`Counts`](super::Counts); *ok* latencies are those
/// of the first three.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum OutcomeKind {
    /// Success.
    Ok,
    /// A read or delete of a missing key.
    NotFound,
    /// A compare-and-swap found another value.
    CasConflict,
    /// Data corruption: the response contains a value that was never written to this key.
    Integrity,
    /// The generator's timeout expired during an attempt.
    TimeoutClient,
    /// The server reported that the deadline was exceeded.
    TimeoutServer,
    /// No node accepted the operation before the deadline: there was no leader, or no connection.
    Unavailable,
    /// Every node redirected to another one until the deadline.
    NotLeader,
    /// The store was overloaded until the deadline.
    Overloaded,
    /// The connection broke during the request.
    Transport,
    /// Connections were refused until the deadline, so the operation was never sent.
    Refused,
    /// The store rejected the operation before execution; a retry would not help.
    Rejected,
    /// The store does not know whether the operation took effect.
    Unsure,
    /// An error that does not say whether the operation took effect.
    Unlabelled,
    /// The server cancelled the operation.
    Cancelled,
    /// Planned, but never sent, because the concurrency limit was reached or the run ended.
    Shed,
    /// Still in flight at the end of the run; its latency is its age.
    Unfinished,
}

impl OutcomeKind {
    /// All outcomes, in display order.
    pub const ALL: [OutcomeKind; 17] = [
        OutcomeKind::Ok,
        OutcomeKind::NotFound,
        OutcomeKind::CasConflict,
        OutcomeKind::Integrity,
        OutcomeKind::TimeoutClient,
        OutcomeKind::TimeoutServer,
        OutcomeKind::Unavailable,
        OutcomeKind::NotLeader,
        OutcomeKind::Overloaded,
        OutcomeKind::Transport,
        OutcomeKind::Refused,
        OutcomeKind::Rejected,
        OutcomeKind::Unsure,
        OutcomeKind::Unlabelled,
        OutcomeKind::Cancelled,
        OutcomeKind::Shed,
        OutcomeKind::Unfinished,
    ];

    /// The name used everywhere: records, logs, thresholds, pages.
    pub fn as_str(self) -> &'static str {
        match self {
            OutcomeKind::Ok => "ok",
            OutcomeKind::NotFound => "not_found",
            OutcomeKind::CasConflict => "cas_conflict",
            OutcomeKind::Integrity => "integrity",
            OutcomeKind::TimeoutClient => "timeout_client",
            OutcomeKind::TimeoutServer => "timeout_server",
            OutcomeKind::Unavailable => "unavailable",
            OutcomeKind::NotLeader => "not_leader",
            OutcomeKind::Overloaded => "overloaded",
            OutcomeKind::Transport => "transport",
            OutcomeKind::Refused => "refused",
            OutcomeKind::Rejected => "rejected",
            OutcomeKind::Unsure => "unsure",
            OutcomeKind::Unlabelled => "unlabelled",
            OutcomeKind::Cancelled => "cancelled",
            OutcomeKind::Shed => "shed",
            OutcomeKind::Unfinished => "unfinished",
        }
    }

    /// Whether the store responded successfully, so that the latency counts in the *ok* percentiles.
    pub fn is_good(self) -> bool {
        matches!(self, OutcomeKind::Ok | OutcomeKind::NotFound | OutcomeKind::CasConflict)
    }

    /// A short description, with which the error in a history begins.
    pub fn words(self) -> &'static str {
        match self {
            OutcomeKind::Ok => "ok",
            OutcomeKind::NotFound => "not found",
            OutcomeKind::CasConflict => "compare-and-swap conflict",
            OutcomeKind::Integrity => "corrupt value",
            OutcomeKind::TimeoutClient => "no answer before the deadline",
            OutcomeKind::TimeoutServer => "server-side timeout",
            OutcomeKind::Unavailable => "no node available before the deadline",
            OutcomeKind::NotLeader => "no leader reached before the deadline",
            OutcomeKind::Overloaded => "store overloaded until the deadline",
            OutcomeKind::Transport => "connection lost while waiting",
            OutcomeKind::Refused => "no connection before the deadline",
            OutcomeKind::Rejected => "rejected",
            OutcomeKind::Unsure => "store reports outcome unknown",
            OutcomeKind::Unlabelled => "error without outcome",
            OutcomeKind::Cancelled => "cancelled by the server",
            OutcomeKind::Shed => "never sent",
            OutcomeKind::Unfinished => "run ended first",
        }
    }
}

impl fmt::Display for OutcomeKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_match_serde_and_older_names_are_parsed() {
        for operation in Operation::ALL {
            let text = format!("\"{operation}\"");
            assert_eq!(serde_json::to_string(&operation).ok(), Some(text.clone()));
            assert_eq!(serde_json::from_str::<Operation>(&text).ok(), Some(operation));
        }
        for outcome in OutcomeKind::ALL {
            assert_eq!(serde_json::to_string(&outcome).ok(), Some(format!("\"{outcome}\"")));
        }
        assert_eq!(serde_json::from_str::<Operation>("\"read\"").ok(), Some(Operation::Get));
        assert_eq!(serde_json::from_str::<Operation>("\"write\"").ok(), Some(Operation::Put));
    }

    #[test]
    fn functions_round_trip_through_operations() {
        for function in [Function::Read, Function::Write, Function::Cas, Function::Delete] {
            assert_eq!(Operation::from(function).function(), Some(function));
        }
        assert_eq!(Operation::Scan.function(), None);
        assert_eq!(Operation::Insert.function(), Some(Function::Write));
    }
}
