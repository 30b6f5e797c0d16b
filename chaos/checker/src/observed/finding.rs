//! The results of the checks, and the parts of their sentences.

use record::{Change, Check, CheckName, CheckStatus, Nanos, ScanAnswer, WatchMessage, Witness};

use crate::history::History;
use crate::witness::{display_value, seconds};

/// Why a check fails.
pub(super) enum Finding {
    Violation(Box<Witness>),
    /// Something has not arrived by the end of the run.
    Overdue(String),
}

/// The check with its violations, or else with the first other finding, or else with the detail of a pass.
pub(super) fn conclude(
    name: CheckName,
    findings: impl IntoIterator<Item = Finding>,
    passed: impl FnOnce() -> String,
) -> Check {
    let (mut witnesses, mut overdue) = (Vec::new(), None);
    for finding in findings {
        match finding {
            Finding::Violation(witness) => witnesses.push(*witness),
            Finding::Overdue(detail) => overdue = overdue.or(Some(detail)),
        }
    }
    let mut witnesses = witnesses.into_iter();
    match (witnesses.next(), overdue) {
        (None, None) => name.check(CheckStatus::Pass, passed()),
        (None, Some(detail)) => name.check(CheckStatus::Liveness, detail),
        (Some(first), _) => {
            let check = name.check(CheckStatus::Violation, format!("{}: {}", first.key, first.sentence));
            Check { witness: Some(first), further: witnesses.collect(), ..check }
        }
    }
}

/// A violation, with the operations of these numbers as its proof.
pub(super) fn witness(history: &History, key: &str, sentence: String, operations: &[u32]) -> Box<Witness> {
    let mut numbers = operations.to_vec();
    numbers.sort_unstable();
    numbers.dedup();
    Box::new(Witness {
        key: key.to_owned(),
        sentence,
        operations: numbers.iter().map(|number| history.both_ends(*number as usize)).collect(),
    })
}

/// A change in a message: `k1 = v`, or `the delete of k1`.
pub(super) fn display_change(key: &str, value: Option<&str>) -> String {
    match value {
        Some(_) => format!("{key} = {}", display_value(value)),
        None => format!("the delete of {key}"),
    }
}

pub(super) fn display_reported(reported: &Change) -> String {
    display_change(&reported.key, reported.value.as_deref())
}

/// A node and a time in a message: `n1 at 3.2 s`.
pub(super) fn node_at(node: &str, time: Nanos) -> String {
    format!("{node} at {}", seconds(time))
}

/// `n1 at 3.2 s sent watch 0 k1 = v`.
pub(super) fn sent(message: &WatchMessage, change: &Change) -> String {
    let by = node_at(&message.node, message.time);
    format!("{by} sent watch {} {}", message.watch, display_reported(change))
}

/// `n1 at 3.2 s returned a scan with`.
pub(super) fn scanned(scan: &ScanAnswer) -> String {
    format!("{} returned a scan with", node_at(&scan.node, scan.time))
}
