//! Takes from a history exactly the constraints that excuses lift. What remains has to be linearizable.
//!
//! | excuse | what changes |
//! |---|---|
//! | stale reads | the reads that it covers are set aside |
//! | a loss | reads within its reach are set aside; a write within its reach only stays if an operation outside saw its value |
//! | lost updates | a compare-and-swap that overlaps another write loses its condition; with stale reads, every one loses it |

use std::cell::LazyCell;
use std::collections::{HashMap, HashSet};

use record::{EventKind, Function, Nanos};
use stores::store::Allows;

use super::excuses::Excuse;
use super::operation::{Content, Operation};

/// The `recorded` operations without the constraints that `excuses` lift.
pub(super) fn weaken(
    recorded: &[Operation],
    excuses: &[Excuse],
    final_reads_from: Option<Nanos>,
) -> Vec<Operation> {
    debug_assert!(
        recorded.iter().enumerate().all(|(at, one)| one.number == at),
        "proofs look operations up by their number, so only the whole history may be weakened"
    );
    let has = |allows| excuses.iter().any(|excuse| excuse.allowance.allows == allows);
    let loss = |operation: &Operation| {
        let reaching = excuses
            .iter()
            .filter(|excuse| excuse.is_loss() && excuse.reaches(operation));
        reaching.map(|excuse| excuse.until).max()
    };
    let is_final = |read: &Operation| final_reads_from.is_some_and(|from| read.start() >= from);
    let may_be_stale = |read: &Operation| excuses.iter().any(|excuse| excuse.allows_stale(read));
    // In a store with indexes, a delete without one has only read that its key is absent.
    let has_indexes = recorded.iter().any(|operation| operation.index().is_some());
    let is_idle = |one: &Operation| {
        one.invoke.f == Function::Delete && one.is_ok() && has_indexes && one.index().is_none()
    };
    // A mismatch may be due to a write that is set aside, unless the compare-and-swap expected the value of a later write.
    let starts = LazyCell::new(|| -> HashMap<(&str, Content<'_>), Nanos> {
        recorded
            .iter()
            .filter_map(|write| Some(((write.key(), Some(write.written()??)), write.start())))
            .collect()
    });
    let proves_mismatch = |swap: &Operation| {
        swap.missed().is_some_and(|expected| {
            let written = starts.get(&(swap.key(), expected)).copied().unwrap_or(0);
            let mut losses = excuses.iter().filter(|excuse| excuse.is_loss());
            losses.all(|loss| swap.finish() < loss.from || written > loss.until)
        })
    };
    // A failed write whose value a final read has returned shows that earlier ones were overwritten, not lost.
    let final_reads = recorded.iter().filter(|one| is_final(one));
    let final_values: HashSet<_> = final_reads
        .filter_map(|read| Some((read.key(), Some(read.read()??))))
        .collect();
    let is_applied_failure = |write: &Operation| {
        let value = (write.key(), write.attempted());
        final_values.contains(&value) && !starts.contains_key(&value)
    };
    let is_kept = |operation: &&Operation| match operation.written() {
        Some(_) if !is_idle(operation) => true,
        _ if is_final(operation) || is_applied_failure(operation) => true,
        _ => {
            (operation.read().is_some() || is_idle(operation) || proves_mismatch(operation))
                && loss(operation).is_none()
                && !may_be_stale(operation)
        }
    };
    let kept: Vec<&Operation> = recorded.iter().filter(is_kept).collect();
    let outside = kept
        .iter()
        .copied()
        .filter(|one| is_final(one) || loss(one).is_none());
    let seen = Seen::by(outside);
    let concurrent = if has(Allows::LostUpdates) && has(Allows::StaleReads) {
        (0..recorded.len()).collect()
    } else if has(Allows::LostUpdates) {
        concurrent_writes(recorded)
    } else {
        HashSet::new()
    };
    let weakened = kept
        .into_iter()
        .filter_map(|operation| match (operation.written(), loss(operation)) {
            (Some(value), Some(until)) => seen.survivor(operation, value, until),
            (Some(_), None) if concurrent.contains(&operation.number) => Some(operation.unconditional()),
            _ => Some(operation.clone()),
        });
    weakened.collect()
}

/// What the operations outside of all losses have observed.
#[derive(Default)]
struct Seen<'a> {
    /// By key and value: whether the value was seen for certain, and not only by a compare-and-swap of unknown outcome.
    values: HashMap<(&'a str, &'a str), bool>,
    /// By key: the operations that found it absent, or may have.
    absences: HashMap<&'a str, Vec<&'a Operation>>,
    /// By key: the acknowledged writes.
    writes: HashMap<&'a str, Vec<&'a Operation>>,
}

impl<'a> Seen<'a> {
    fn by(operations: impl Iterator<Item = &'a Operation>) -> Seen<'a> {
        let mut seen = Seen::default();
        for operation in operations {
            let key = operation.key();
            match operation.read().or(operation.replaced()) {
                Some(Some(value)) => {
                    *seen.values.entry((key, value)).or_default() |= operation.outcome() != EventKind::Info;
                }
                Some(None) => seen.absences.entry(key).or_default().push(operation),
                None => {}
            }
            if operation.is_acknowledged_write() {
                seen.writes.entry(key).or_default().push(operation);
            }
        }
        seen
    }

    /// The weakened form of a write within a loss that ends at `until`; `None` if the write is set aside.
    fn survivor(&self, write: &Operation, value: Content<'_>, until: Nanos) -> Option<Operation> {
        let key = write.key();
        let is_certain = match value {
            _ if !write.is_ok() => false,
            Some(value) => *self.values.get(&(key, value))?,
            // Deletes cannot be told apart. One may have survived if its key was absent before it was written again.
            None => {
                let later = self
                    .writes
                    .get(key)
                    .into_iter()
                    .flatten()
                    .filter(|next| next.start() > until);
                let overwritten = later.map(|next| next.finish()).min().unwrap_or(Nanos::MAX);
                let mut absences = self.absences.get(key)?.iter();
                // The new leader may have found it absent before `until`.
                absences.find(|absent| absent.latest() >= write.start() && absent.start() <= overwritten)?;
                false
            }
        };
        let mut write = write.unconditional();
        write.end = write.end.filter(|_| is_certain);
        Some(write)
    }
}

/// The numbers of the writes that overlap another one on the same key.
fn concurrent_writes(recorded: &[Operation]) -> HashSet<usize> {
    let mut last_to_finish: HashMap<&str, &Operation> = HashMap::new();
    let mut writes: Vec<&Operation> = recorded.iter().filter(|one| one.written().is_some()).collect();
    writes.sort_by_key(|write| write.start());
    let mut concurrent = HashSet::new();
    for write in writes {
        if !write.is_ok() {
            concurrent.insert(write.number);
        }
        let earlier = last_to_finish.entry(write.key()).or_insert(write);
        if earlier.number != write.number && earlier.finish() >= write.start() {
            concurrent.extend([earlier.number, write.number]);
        }
        if write.finish() > earlier.finish() {
            *earlier = write;
        }
    }
    concurrent
}
