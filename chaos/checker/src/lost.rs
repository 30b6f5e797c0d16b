//! Checks that the final reads return every acknowledged write that was not overwritten.
//!
//! The check only compares acknowledged writes with the last successful read of each key. So it also finds lost writes in histories
//! that are linearizable because of many operations of unknown outcome.

use record::format::count;
use record::{Check, CheckName, CheckStatus, Event, EventKind, Nanos, Value, Witness};

use super::register::{ABSENT, Action, Op, OperationsByKey, Register, ValueId, ValueNumbers};
use super::witness::{display_value, seconds};
use crate::history::History;

/// The maximum number of lost writes or unread keys in a message; the rest are only counted.
const LISTED_MAX: usize = 5;

/// The result of the check for lost writes.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct LostWrites {
    /// The number of writes that were checked, including deletes and compare-and-swaps: those acknowledged before the last read of
    /// their key.
    pub judged: usize,
    /// The lost writes, by key and time.
    pub lost: Vec<Witness>,
    /// Keys with acknowledged writes, but without a successful final read.
    pub unread: Vec<String>,
}

/// Finds lost writes. Reads invoked at `final_reads_from` or later return the final value of their key.
pub fn lost_writes(history: &History, final_reads_from: Nanos) -> LostWrites {
    find(history, final_reads_from, None)
}

fn find(history: &History, final_reads_from: Nanos, initial: Option<&str>) -> LostWrites {
    let mut found = LostWrites::default();
    let (keys, mut numbers) = (OperationsByKey::new(history), ValueNumbers::new(history, initial));
    for key in 0..keys.keys() {
        let register = Register::new(history, keys.of(key), &mut numbers);
        Key { history, key: history.key(key as u32), ops: &register.ops }.check_writes(
            &register,
            final_reads_from,
            &mut found,
        );
    }
    found.lost.sort_by_key(|witness| (witness.key.clone(), acknowledged_at(witness)));
    found.unread.sort();
    found
}

fn acknowledged_at(witness: &Witness) -> Nanos {
    witness.operations.first().and_then(|(_, ended)| ended.as_ref()).map_or(0, |ended| ended.time)
}

/// The check `lost_writes`.
pub(super) fn check(history: &History, final_reads_from: Nanos, initial: Option<&str>) -> Check {
    let found = find(history, final_reads_from, initial);
    let (status, detail) = if !found.lost.is_empty() {
        let detail = format!(
            "{} of {} lost: {}",
            found.lost.len(),
            count(found.judged, "acknowledged write"),
            list(found.lost.iter().map(|one| one.sentence.as_str()), "; ", "; ")
        );
        (CheckStatus::Violation, detail)
    } else if !found.unread.is_empty() {
        let keys = list(found.unread.iter().map(String::as_str), ", ", " ");
        (CheckStatus::Inconclusive, format!("no successful final read: {keys}"))
    } else if found.judged == 0 {
        (CheckStatus::Inconclusive, String::from("no write was acknowledged"))
    } else {
        let writes = count(found.judged, "acknowledged write");
        let detail = format!("{writes}, all found or overwritten");
        (CheckStatus::Pass, detail)
    };
    Check { witness: found.lost.into_iter().next(), ..CheckName::LostWrites.check(status, detail) }
}

/// The first texts with `separator` between them, and how many more there are after `last_separator`.
fn list<'a>(texts: impl ExactSizeIterator<Item = &'a str>, separator: &str, last_separator: &str) -> String {
    let more = match texts.len().saturating_sub(LISTED_MAX) {
        0 => String::new(),
        more => format!("{last_separator}and {more} more"),
    };
    texts.take(LISTED_MAX).collect::<Vec<_>>().join(separator) + &more
}

struct Key<'a> {
    history: &'a History,
    key: &'a str,
    ops: &'a [Op],
}

impl Key<'_> {
    fn check_writes(&self, register: &Register, final_reads_from: Nanos, found: &mut LostWrites) {
        let from = i64::try_from(final_reads_from).unwrap_or(i64::MAX);
        let acknowledged = || self.ops.iter().filter(|op| op.action.written().is_some() && !op.is_unknown());
        let reads = self.ops.iter().filter(|op| matches!(op.action, Action::Read(_)) && op.start >= from);
        // A failed compare-and-swap is not one of the final reads.
        let reads =
            reads.filter(|op| self.history.operations()[op.operation as usize].outcome == EventKind::Ok);
        let Some(last) = reads.max_by_key(|op| (op.end, op.operation)) else {
            if acknowledged().next().is_some() {
                found.unread.push(self.key.to_owned());
            }
            return;
        };
        let Some(value) = last.action.observed() else {
            return;
        };
        let sources: Vec<&Op> = self
            .ops
            .iter()
            .filter(|op| op.action.written() == Some(value) && may_be_seen(op, last, value))
            .collect();
        // A failed write that has taken effect is not linearizable. But what it has overwritten is not lost.
        let operation = |number: u32| &self.history.operations()[number as usize];
        let failed = register.failed.get(&value).filter(|_| sources.is_empty() && value != ABSENT);
        let failed_at = failed.and_then(|failed| operation(*failed).end());
        for op in acknowledged().filter(|op| op.end < last.start) {
            let is_overwritten = failed_at.is_some_and(|at| operation(op.operation).start <= at);
            found.judged += 1;
            // Usually the last source follows the write.
            if !is_overwritten && !sources.iter().rev().any(|source| may_follow(op, source)) {
                found.lost.push(self.lost(op, last, &sources));
            }
        }
    }

    fn lost(&self, write: &Op, last: &Op, sources: &[&Op]) -> Witness {
        let (began, ended) = self.both_ends(write);
        let (_, read) = self.both_ends(last);
        let written = match &began.value {
            Value::One(text) => Some(text.as_str()),
            Value::Pair(_, text) => text.as_deref(),
            Value::Absent | Value::List(_) => None,
        };
        let what = match written {
            Some(_) => display_value(written),
            None => format!("the delete of {}", self.key),
        };
        let acknowledged = ended.as_ref().map_or(0, |ended| ended.time);
        let (returned, when, who) = match &read {
            Some(read) => {
                let returned = match &read.value {
                    Value::One(text) => display_value(Some(text)),
                    _ => String::from("absent"),
                };
                (returned, read.time, read.node.as_deref().unwrap_or("the store"))
            }
            None => (String::from("absent"), 0, "the store"),
        };
        let why = match sources {
            [] if last.action.observed() == Some(ABSENT) => ", as if nothing had been written",
            [] => ", which was never written",
            _ => ", which is older",
        };
        let sentence = format!(
            "{what} was acknowledged at {}, but a final read from {who} returned {returned} at {}{why}",
            seconds(acknowledged),
            seconds(when)
        );
        let source = sources.first().map(|source| self.both_ends(source));
        let operations = [Some((began, ended)), source, Some(self.both_ends(last))];
        Witness { key: self.key.to_owned(), sentence, operations: operations.into_iter().flatten().collect() }
    }

    fn both_ends(&self, op: &Op) -> (Event, Option<Event>) {
        self.history.both_ends(op.operation as usize)
    }
}

/// Whether a read can have seen the value of this write. It can have seen only deletes up to the index in its response: that is the
/// index of the last delete or, in a store without tombstones, the current index.
fn may_be_seen(write: &Op, read: &Op, value: ValueId) -> bool {
    match (write.index, read.index) {
        (Some(written), Some(seen)) if value == ABSENT && seen != 0 => written <= seen,
        _ => true,
    }
}

/// Whether `source`, which wrote the final value, may be this write or a later one: by index if both responses have one, otherwise by
/// time.
fn may_follow(write: &Op, source: &Op) -> bool {
    if source.operation == write.operation {
        return true;
    }
    if source.end < write.start {
        return false;
    }
    match (source.index, write.index) {
        (Some(source), Some(write)) => source > write,
        _ => true,
    }
}
