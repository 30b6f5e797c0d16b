//! The proof of an anomaly of transactions as text, the same on the page and on the terminal.

use record::transaction::{Action, Isolation, Proof, ProofStep, ProofTransaction};
use record::{EventKind, Nanos, format};

use super::beginning;
use crate::document::{Column, Depth, Table};
use crate::row;

/// Maximum number of transactions and edges of a proof that are shown. Nearly all proofs have two or three.
pub(crate) const TRANSACTIONS_MAX: usize = 12;
/// Maximum number of steps of a transaction that are shown, unless the anomaly rests on more.
const STEPS_MAX: usize = 6;
/// Longer keys and values are truncated.
const CHARS_MAX: usize = 40;

/// A step with its index, or the number of steps that are left out at its place.
pub(crate) enum Shown<'a> {
    Step(usize, &'a ProofStep),
    Omitted(usize),
}

/// The steps that the anomaly rests on, and the first of the others.
pub(crate) fn shown_steps(transaction: &ProofTransaction) -> Vec<Shown<'_>> {
    let involved = transaction.steps.iter().filter(|step| step.is_involved).count();
    let mut room = [STEPS_MAX.saturating_sub(involved), 2 * STEPS_MAX];
    let mut shown = Vec::new();
    for (index, step) in transaction.steps.iter().enumerate() {
        match (&mut room[usize::from(step.is_involved)], shown.last_mut()) {
            (0, Some(Shown::Omitted(count))) => *count += 1,
            (0, _) => shown.push(Shown::Omitted(1)),
            (room, _) => {
                *room -= 1;
                shown.push(Shown::Step(index, step));
            }
        }
    }
    shown
}

impl Shown<'_> {
    /// `append 3 to key 7`, `read key 7 → [1 2]`, or `… 4 more steps`.
    pub(crate) fn text(&self) -> String {
        let step = match self {
            Shown::Step(_, step) => step,
            Shown::Omitted(count) => return format!("… {}", format::plural(*count as u64, "more step")),
        };
        let (key, value) = (beginning(&step.key, CHARS_MAX), step.value_text());
        match step.action {
            Action::Append => format!("append {} to key {key}", beginning(&value, CHARS_MAX)),
            Action::Write => format!("write {} to key {key}", beginning(&value, CHARS_MAX)),
            _ => format!("read key {key} → {}", beginning(&value, 2 * CHARS_MAX)),
        }
    }
}

/// The process and the node of a transaction, as far as they are known.
pub(crate) fn client(transaction: &ProofTransaction) -> String {
    let process = transaction.process.as_ref().map(|process| format!("process {process}"));
    let node = transaction.node.as_ref().map(|node| format!("at {node}"));
    beginning(&Vec::from_iter(process.into_iter().chain(node)).join(" "), CHARS_MAX)
}

pub(crate) fn outcome(transaction: &ProofTransaction) -> &'static str {
    match transaction.outcome {
        EventKind::Ok => "committed",
        EventKind::Fail => "failed",
        EventKind::Info | EventKind::Invoke => "unknown",
    }
}

/// One row for each transaction.
pub(crate) fn table(proof: &Proof) -> Table {
    let time = |time: Nanos| {
        if proof.has_clock {
            format!("{}.{:06} s", time / 1_000_000_000, time % 1_000_000_000 / 1000)
        } else {
            format!("event {time}")
        }
    };
    let row = |(number, transaction): (usize, &ProofTransaction)| {
        let steps: Vec<String> = shown_steps(transaction).iter().map(Shown::text).collect();
        let index = transaction.index.map(|index| format!(" (index {index})")).unwrap_or_default();
        row![
            format!("T{}", number + 1),
            client(transaction),
            transaction.start.map_or_else(|| "–".to_owned(), time),
            transaction.end.map_or_else(|| "never".to_owned(), time),
            outcome(transaction).to_owned(),
            steps.join(", "),
            format!("{}{index}", transaction.line),
        ]
    };
    let columns =
        ["", "client"].map(Column::text).into_iter().chain(["invoked", "completed"].map(Column::number));
    let columns =
        columns.chain(["outcome", "steps"].map(Column::text)).chain([Column::number("line").at(Depth::Page)]);
    Table::new(columns, proof.transactions.iter().enumerate().take(TRANSACTIONS_MAX).map(row))
        .styled("data proof")
}

/// The weakest model that is broken and the strongest that holds; `None` if the proof is about no model.
pub(crate) fn models(proof: &Proof) -> Option<String> {
    let holds = proof.holds.map_or("none", Isolation::as_str);
    Some(format!("weakest broken: {}; strongest that holds: {holds}", proof.broken?))
}
