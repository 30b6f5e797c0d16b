//! One operation at one node: what was sent, what came back, and how the client classified it.

use std::sync::Arc;

use notation::yaml::Location;
use storefile::model::Operation;
use stores::call::Call;
use stores::outcome::Answer;

use super::finding::Row;

/// An operation that was sent once, and not repeated.
#[derive(Debug, Clone)]
pub(super) struct Attempt {
    /// The node, counted from 0, and its name.
    pub(super) node: usize,
    pub(super) name: String,
    pub(super) call: Call,
    pub(super) classification: Classification,
    /// The requests and responses as they were written. A built-in client has none.
    pub(super) raw: Vec<Row>,
    /// The rule that matched, or else the place of the operation in the file.
    pub(super) location: Option<Location>,
}

/// How the client classified an operation. Each error has the message of the store or of the system.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Classification {
    Answer(Answer),
    /// The operation was not executed, according to a rule or to the client program.
    Fail(String),
    /// The outcome is unknown, according to a rule or to the client program.
    Unknown(String),
    /// No rule covers the response.
    NoRule(String),
    /// The request was sent, and no response came.
    NoResponse(String),
    /// The request was not sent.
    NotSent(String),
    /// The client program crashed, hung or printed invalid output.
    BrokenClient(String),
}

impl Classification {
    /// The class and the message of an error; `None` for an answer.
    pub(super) fn error(&self) -> Option<(&'static str, &str)> {
        Some(match self {
            Classification::Answer(_) => return None,
            Classification::Fail(words) => ("fail", words),
            Classification::Unknown(words) => ("unknown", words),
            Classification::NoRule(words) => ("no rule", words),
            Classification::NoResponse(words) => ("no response", words),
            Classification::NotSent(words) => ("not sent", words),
            Classification::BrokenClient(words) => ("broken client", words),
        })
    }

    /// The outcome as text for the user.
    pub(super) fn describe(&self) -> String {
        match self {
            Classification::Answer(Answer::Read { value: Some(value), .. }) => format!("the value {value:?}"),
            Classification::Answer(Answer::Read { value: None, .. }) => "absent".to_owned(),
            Classification::Answer(Answer::Mismatch { .. }) => "mismatch".to_owned(),
            Classification::Answer(_) => "ok".to_owned(),
            Classification::NoRule(_) => "unknown, because no rule matches".to_owned(),
            error => {
                let (meaning, words) = error.error().unwrap_or_default();
                format!("{meaning}: {words}")
            }
        }
    }
}

impl Attempt {
    pub(super) fn key(&self) -> &Arc<str> {
        match &self.call {
            Call::Put { key, .. } | Call::Get { key } | Call::Cas { key, .. } | Call::Delete { key } => key,
            Call::Scan { start, .. } => start,
        }
    }

    /// What the key holds if the operation is executed.
    pub(super) fn written(&self) -> Option<&str> {
        match &self.call {
            Call::Put { value, .. } | Call::Cas { value, .. } => Some(value),
            _ => None,
        }
    }

    /// The answer to a read: a value, or none.
    pub(super) fn found(&self) -> Option<Option<&str>> {
        match &self.classification {
            Classification::Answer(Answer::Read { value, .. }) => Some(value.as_deref()),
            _ => None,
        }
    }

    pub(super) fn is_answered(&self) -> bool {
        matches!(self.classification, Classification::Answer(_))
    }

    pub(super) fn is_acknowledged(&self) -> bool {
        matches!(&self.classification, Classification::Answer(answer) if answer.is_acknowledged_write())
    }

    pub(super) fn is_mismatch(&self) -> bool {
        matches!(self.classification, Classification::Answer(Answer::Mismatch { .. }))
    }

    /// Whether the client claims that nothing was changed.
    pub(super) fn is_denied(&self) -> bool {
        self.is_mismatch() || matches!(self.classification, Classification::Fail(_))
    }

    /// The name of the operation in the file.
    pub(super) fn operation(&self) -> &'static str {
        name_of(operation_of(&self.call))
    }

    /// The operation, its raw requests and responses, and their meaning.
    pub(super) fn rows(&self) -> Vec<Row> {
        let key = self.key();
        let arguments = match &self.call {
            Call::Put { value, .. } | Call::Cas { expected: None, value, .. } => format!("{key} = {value:?}"),
            Call::Cas { expected: Some(expected), value, .. } => {
                format!("{key} from {expected:?} to {value:?}")
            }
            _ => key.to_string(),
        };
        let mut rows = vec![(format!("{} at {}", self.operation(), self.name), arguments)];
        rows.extend(self.raw.iter().cloned());
        rows.push(("  taken as".to_owned(), self.classification.describe()));
        rows
    }
}

/// The rows for a request and its response.
pub(super) fn raw_rows(request: String, response: Option<String>) -> [Row; 2] {
    let response = response.unwrap_or_else(|| "(nothing)".to_owned());
    [("  sent".to_owned(), request), ("  received".to_owned(), response)]
}

pub(super) fn operation_of(call: &Call) -> Operation {
    match call {
        Call::Put { .. } => Operation::Write,
        Call::Get { .. } | Call::Scan { .. } => Operation::Read,
        Call::Cas { expected: None, .. } => Operation::Create,
        Call::Cas { .. } => Operation::Cas,
        Call::Delete { .. } => Operation::Delete,
    }
}

pub(super) fn name_of(operation: Operation) -> &'static str {
    match operation {
        Operation::Read => "read",
        Operation::Write => "write",
        Operation::Cas => "cas",
        Operation::Create => "create",
        Operation::Delete => "delete",
        Operation::Status => "status",
        Operation::Txn => "txn",
    }
}
