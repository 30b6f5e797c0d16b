//! The proof of an anomaly of transactions: a few transactions, and the edges between them.

use serde::{Deserialize, Serialize};

use super::{Isolation, Order, Phenomenon, Schema};
use crate::format::plural;
use crate::{Event, EventKind, Function, Nanos, Value, Witness};

/// The maximum number of edges in a sentence, and of transactions in a witness. The proof itself has all.
const SHOWN_MAX: usize = 12;
/// The maximum number of elements of a list in a message.
const ELEMENTS_MAX: usize = 6;

/// The proof of one anomaly. Its involved steps hold without the rest of the history, unless its conclusion says that more are needed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proof {
    /// The version of the format.
    pub schema: Schema,
    /// The kind of anomaly.
    pub phenomenon: Phenomenon,
    /// The weakest model that the anomaly breaks; `None` for a lost append.
    pub broken: Option<Isolation>,
    /// The strongest model that the whole history satisfies, if any.
    pub holds: Option<Isolation>,
    /// How often the history has the anomaly: the number of transactions that show it, or of components with a cycle.
    pub cases: u64,
    /// Whether times are nanoseconds. Otherwise they are the numbers of events.
    pub has_clock: bool,
    /// The transactions. Sentences call them T1, T2 and so on.
    pub transactions: Vec<ProofTransaction>,
    /// The edges; those of a cycle are in its order.
    pub edges: Vec<Edge>,
    /// The last clause of the sentence: what follows from the edges, or the whole anomaly if it has none.
    pub conclusion: String,
}

/// A transaction in a [`Proof`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProofTransaction {
    /// The logical client, if the history names it.
    pub process: Option<String>,
    /// The node that ran the transaction, if the history names it.
    pub node: Option<String>,
    /// The line of its last event in the history.
    pub line: u64,
    /// Jepsen's `:index` of that event.
    pub index: Option<u64>,
    /// `Ok`, `Fail` or `Info`.
    pub outcome: EventKind,
    /// When it was invoked; `None` if the history has only its completion.
    pub start: Option<Nanos>,
    /// When it completed; `None` if it never did.
    pub end: Option<Nanos>,
    /// All its steps.
    pub steps: Vec<ProofStep>,
}

/// A step in a [`Proof`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProofStep {
    /// What the step does.
    pub action: Action,
    pub key: String,
    /// The element or value that was written, or what was read.
    pub values: Vec<String>,
    /// Whether the anomaly rests on this step.
    pub is_involved: bool,
}

/// What a step does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Action {
    /// Appends an element to a list.
    Append,
    /// Writes a register.
    Write,
    ReadList,
    /// Reads a register, which has one value or none.
    ReadRegister,
    /// Reads a key, with an unknown result.
    ReadUnknown,
}

/// A reason why one transaction precedes another.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Edge {
    /// The earlier transaction, as an index into [`Proof::transactions`].
    pub from: usize,
    /// The later transaction.
    pub to: usize,
    pub kind: EdgeKind,
    /// The key of a dependency.
    pub key: Option<String>,
    /// The steps that make a dependency, as indexes into those of `from` and `to`.
    pub steps: Option<(usize, usize)>,
    /// The edge in plain words.
    pub clause: String,
}

/// The kinds of edges from a transaction A to a transaction B.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum EdgeKind {
    /// Write dependency: B changed a key after A.
    Ww,
    /// Read dependency: B read what A wrote.
    Wr,
    /// Anti-dependency: A read a key without what B wrote.
    Rw,
    /// One process ran A, and then B.
    Process,
    /// A was acknowledged before B began.
    Realtime,
}

impl EdgeKind {
    /// Elle's name.
    pub const fn as_str(self) -> &'static str {
        match self {
            EdgeKind::Ww => "ww",
            EdgeKind::Wr => "wr",
            EdgeKind::Rw => "rw",
            EdgeKind::Process => "process",
            EdgeKind::Realtime => "realtime",
        }
    }
}

impl Proof {
    /// Whether the transaction with this index is listed only as the writer of a value that was read. It may end long after the anomaly.
    pub fn is_only_source(&self, index: usize) -> bool {
        let transaction = &self.transactions[index];
        let mut involved = transaction.steps.iter().filter(|step| step.is_involved);
        transaction.outcome != EventKind::Fail
            && involved.all(|step| matches!(step.action, Action::Append | Action::Write))
            && self.edges.iter().all(|edge| edge.from != index && edge.to != index)
    }

    /// Elle's name of the anomaly, such as `G-single-item-realtime`.
    pub fn name(&self) -> String {
        let order = self.broken.filter(|_| self.phenomenon.is_cycle());
        let suffix = match order.map(Isolation::order) {
            Some(Order::Process) => "-process",
            Some(Order::Realtime) => "-realtime",
            Some(Order::None) | None => "",
        };
        format!("{}{suffix}", self.phenomenon.as_str())
    }

    /// The keys that the anomaly rests on, in order of appearance.
    pub fn keys(&self) -> Vec<&str> {
        let shown = self.transactions.iter().take(SHOWN_MAX);
        let mut keys = Vec::new();
        for step in shown.flat_map(|one| &one.steps) {
            if step.is_involved && !keys.contains(&step.key.as_str()) {
                keys.push(&step.key);
            }
        }
        keys
    }

    /// The proof as one sentence, with a clause for each edge.
    pub fn sentence(&self) -> String {
        let shown = self.edges.iter().take(SHOWN_MAX);
        let mut clauses: Vec<String> = shown.map(|edge| edge.clause.clone()).collect();
        if self.edges.len() > SHOWN_MAX {
            let more = plural((self.edges.len() - SHOWN_MAX) as u64, "more edge");
            clauses.push(format!("and so on for {more}"));
        }
        clauses.push(self.conclusion.clone());
        clauses.join("; ")
    }

    /// The proof for readers that know only operations on single keys: its sentence, and each involved step as an operation.
    pub fn witness(&self) -> Witness {
        let mut operations = Vec::new();
        for (number, transaction) in (0..).zip(&self.transactions).take(SHOWN_MAX) {
            let involved = transaction.steps.iter().filter(|step| step.is_involved);
            operations.extend(involved.take(SHOWN_MAX).map(|step| transaction.operation(number, step)));
        }
        Witness { key: self.keys().join(", "), sentence: self.sentence(), operations }
    }
}

impl ProofTransaction {
    /// A step as an invocation and its completion. `number` stands for a process that has none.
    fn operation(&self, number: u64, step: &ProofStep) -> (Event, Option<Event>) {
        let process = self.process.as_ref().and_then(|process| process.parse().ok());
        let one = || step.values.first().cloned().map_or(Value::Absent, Value::One);
        let (f, given, result) = match step.action {
            Action::Append => (Function::Append, one(), one()),
            Action::Write => (Function::Write, one(), one()),
            Action::ReadList => (Function::Read, Value::Absent, Value::List(step.values.clone())),
            Action::ReadRegister | Action::ReadUnknown => (Function::Read, Value::Absent, one()),
        };
        let event = |kind, value, time| {
            Event::bare(process.unwrap_or(number), kind, f, step.key.clone(), value, time)
        };
        let completion =
            self.end.map(|end| Event { node: self.node.clone(), ..event(self.outcome, result, end) });
        let start = self.start.or(self.end).unwrap_or(0);
        (event(EventKind::Invoke, given, start), completion)
    }
}

impl ProofStep {
    /// What was written or read: `3`, `[1 2]`, `nil`, or `?` if it is unknown.
    pub fn value_text(&self) -> String {
        match (self.action, self.values.first()) {
            (Action::ReadList, _) => list_text(&self.values),
            (Action::ReadUnknown, _) => "?".to_owned(),
            (_, Some(value)) => value.clone(),
            (_, None) => "nil".to_owned(),
        }
    }
}

/// A list in a message. Of a long one, only the end is shown, where reads differ: `[… 7 8 9]`.
pub fn list_text(elements: &[String]) -> String {
    let hidden = elements.len().saturating_sub(ELEMENTS_MAX);
    let omission = if hidden > 0 { "… " } else { "" };
    format!("[{omission}{}]", elements[hidden..].join(" "))
}
