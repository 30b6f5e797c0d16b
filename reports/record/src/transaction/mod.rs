//! Transactions over several keys: the events of `transactions.jsonl`, the models of isolation, and the proofs of anomalies.
//!
//! Every key holds a list. A step appends an element that is unique for its key, or reads the whole list.

mod isolation;
mod phenomenon;
mod proof;
mod wording;

use serde::{Deserialize, Serialize, Serializer};

use crate::{EventKind, Nanos};

pub use isolation::{Isolation, Level, Order, UnknownIsolation};
pub use phenomenon::Phenomenon;
pub use proof::{Action, Edge, EdgeKind, Proof, ProofStep, ProofTransaction, list_text};

/// Name of the history of transactions in a run folder.
pub const TRANSACTIONS_FILE: &str = "transactions.jsonl";

/// One line of `transactions.jsonl`: the invocation or completion of a transaction.
///
/// A process has at most one open transaction. The times are the clock, so events of different processes may be in any order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransactionEvent {
    /// The version of the format.
    pub schema: Schema,
    /// The logical client.
    pub process: u64,
    /// Invocation, or kind of completion: `ok` is committed, and `fail` is rolled back.
    #[serde(rename = "type")]
    pub kind: EventKind,
    /// Time on the run's monotonic clock.
    pub time: Nanos,
    /// The steps. An `ok` repeats those of its invocation, with a list for each read; other completions need none.
    pub steps: Vec<Step>,
    /// Whether the transaction reads the final state of its keys, after the load. It is enough that one of its events says so.
    #[serde(rename = "final", default, skip_serializing_if = "std::ops::Not::not")]
    pub is_final: bool,
    /// Node that ran the transaction.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// Why the transaction failed or its outcome is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

impl TransactionEvent {
    /// An event without any optional field.
    pub fn new(process: u64, kind: EventKind, time: Nanos, steps: Vec<Step>) -> TransactionEvent {
        TransactionEvent {
            schema: Schema,
            process,
            kind,
            time,
            steps,
            is_final: false,
            node: None,
            error: None,
        }
    }
}

/// A step of a transaction, written as `["append","k","3"]`, `["r","k",null]` or `["r","k",["1","3"]]`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "(String, String, Option<Operand>)")]
pub enum Step {
    /// Appends an element to the list of a key.
    Append {
        key: String,
        /// The element, which no other step appends to this key.
        element: String,
    },
    /// Reads the list of a key.
    Read {
        key: String,
        /// The result; `None` until there is one. In a committed transaction, `None` is the empty list.
        list: Option<Vec<String>>,
    },
}

impl Step {
    pub fn key(&self) -> &str {
        let (Step::Append { key, .. } | Step::Read { key, .. }) = self;
        key
    }
}

impl Serialize for Step {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Step::Append { key, element } => ("append", key, element).serialize(serializer),
            Step::Read { key, list } => ("r", key, list).serialize(serializer),
        }
    }
}

/// The third part of a step in a file.
#[derive(Deserialize)]
#[serde(untagged)]
enum Operand {
    Element(String),
    List(Vec<String>),
}

impl TryFrom<(String, String, Option<Operand>)> for Step {
    type Error = &'static str;

    fn try_from((function, key, operand): (String, String, Option<Operand>)) -> Result<Step, &'static str> {
        let list = match (function.as_str(), operand) {
            ("append", Some(Operand::Element(element))) => return Ok(Step::Append { key, element }),
            ("r", Some(Operand::List(list))) => Some(list),
            ("r", None) => None,
            _ => return Err(r#"expected ["append", key, element] or ["r", key, list]"#),
        };
        Ok(Step::Read { key, list })
    }
}

/// The version of events and proofs, written as [`Schema::VERSION`]. No other number is read.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "u64", into = "u64")]
pub struct Schema;

impl Schema {
    /// The version that this crate writes.
    pub const VERSION: u64 = 1;
}

impl From<Schema> for u64 {
    fn from(_: Schema) -> u64 {
        Schema::VERSION
    }
}

impl TryFrom<u64> for Schema {
    type Error = String;

    fn try_from(found: u64) -> Result<Schema, String> {
        match found {
            Schema::VERSION => Ok(Schema),
            _ => Err(format!(
                "these transactions have schema version {found}, but this tool supports only {}; update it",
                Schema::VERSION
            )),
        }
    }
}
