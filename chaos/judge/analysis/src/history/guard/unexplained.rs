//! Notes that change no verdict, but may help to fix an adapter.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use record::format::{grouped, plural};
use record::{Anomaly, AnomalyKind};
use storefile::{Adapter, Claim};

use super::super::operation::Operation;
use super::doubts::{is_among, observed};

/// The number of different errors that are quoted.
const QUOTED_MAX: usize = 5;
/// Shorter numbers, such as status codes, tell errors apart. Longer ones tell requests apart.
const CODE_DIGITS_MAX: usize = 3;

/// How the adapter classified the error of an operation, and the store's error message.
pub(super) fn claim_of(operation: &Operation) -> Option<(Claim<'_>, &str)> {
    let (claim, text) = Claim::of(operation.error()?)?;
    // The history prefixes the message with the kind of failure and its endpoint.
    Some((claim, text.split_once(": ").map_or(text, |(_, words)| words)))
}

/// Counts the errors that no rule covers, by their text.
pub(super) fn errors(recorded: &[Operation]) -> Option<String> {
    let mut by_text: BTreeMap<String, (u64, &str)> = BTreeMap::new();
    for operation in recorded {
        if let Some((Claim::NoRule, words)) = claim_of(operation) {
            let parts = words.split(|one: char| !one.is_ascii_alphanumeric());
            let varies = |part: &&str| {
                *part == operation.key() || part.bytes().filter(u8::is_ascii_digit).count() > CODE_DIGITS_MAX
            };
            let stable: Vec<&str> = parts.filter(|part| !varies(part)).collect();
            by_text.entry(stable.join(" ")).or_insert((0, words)).0 += 1;
        }
    }
    let mut counted: Vec<(u64, &str)> = by_text.into_values().collect();
    counted.sort_by_key(|(times, _)| Reverse(*times));
    let total: u64 = counted.iter().map(|(times, _)| times).sum();
    let quoted = counted.iter().take(QUOTED_MAX);
    let mut quoted: Vec<String> =
        quoted.map(|(times, words)| format!("{} × `{words}`", grouped(*times))).collect();
    let others: u64 = counted.iter().skip(QUOTED_MAX).map(|(times, _)| times).sum();
    quoted.extend((others > 0).then(|| plural(others, "other")));
    (total > 0).then(|| {
        format!("{} without a rule, taken as unknown: {}", plural(total, "error"), quoted.join(", "))
    })
}

/// A note, if the proof of a violation needs an acknowledged write that nobody has seen.
pub(super) fn unseen_losses(
    recorded: &[Operation],
    anomalies: &[Anomaly],
    adapter: &Adapter,
) -> Option<String> {
    let kinds = [AnomalyKind::LostWrites, AnomalyKind::StaleReads];
    let violation =
        anomalies.first().filter(|first| kinds.contains(&first.kind) && first.demand.is_none())?;
    let seen = observed(recorded);
    let mut proof = violation.witness.iter().flat_map(|witness| witness.operations.clone());
    let is_unseen = proof.any(|(invoke, end)| {
        let write = Operation { number: 0, invoke, end };
        write.is_acknowledged_write() && !is_among(&write, &seen)
    });
    is_unseen.then(|| {
        format!(
            "the proof has an acknowledged write that nobody has read; make sure that `ok` by {} covers no error",
            adapter.acknowledges
        )
    })
}
