//! Takes from a history the constraints that need no cause to be lifted, or the answers that are in doubt.

use std::collections::{HashMap, HashSet};

use checker::history::History;
use record::{Event, Function, Nanos};
use storefile::guarantees::{Allows, Guarantees};

use super::operation::{FIRST_SPARE_PROCESS, FIRST_STRONG_READER, Operation};
use crate::timeline::Terms;

/// The `recorded` operations without the reads that may be stale. A compare-and-swap that may lose an update becomes a plain write: one
/// that overlaps another write, or any if reads may be stale.
pub(super) fn weaken(
    recorded: &[Operation],
    guarantees: &Guarantees,
    final_reads_from: Option<Nanos>,
) -> Vec<Operation> {
    let has_indexes = recorded.iter().any(|operation| operation.index().is_some());
    let may_be_stale = guarantees.allows(Allows::StaleReads);
    // A failed write whose value a final read has returned shows that earlier ones were overwritten, not lost.
    let final_reads = recorded.iter().filter(|one| one.span(final_reads_from).is_final);
    let final_values: HashSet<_> =
        final_reads.filter_map(|read| Some((read.key(), Some(read.read()??)))).collect();
    let kept = recorded.iter().filter(|one| {
        !may_be_stale
            || one.is_change(has_indexes)
            || one.span(final_reads_from).is_final
            || one.invoke.process >= FIRST_STRONG_READER
            || final_values.contains(&(one.key(), one.attempted()))
    });
    let racing = match (guarantees.allows(Allows::LostUpdates), may_be_stale) {
        (true, true) => (0..recorded.len()).collect(),
        (true, false) => concurrent_writes(recorded),
        (false, _) => HashSet::new(),
    };
    let weakened = kept.map(|one| match one.written() {
        Some(_) if racing.contains(&one.number) => one.unconditional(),
        _ => one.clone(),
    });
    weakened.collect()
}

/// The history without the answers that these terms leave out. Such a write may have taken effect or not, whatever its condition.
pub fn without_doubted(history: &History, terms: Terms<'_>) -> History {
    let mut events: Vec<Event> = Vec::new();
    for operation in Operation::all(history) {
        if !terms.doubts(operation.node(), operation.finish()) {
            events.extend([operation.invoke].into_iter().chain(operation.end));
        } else if operation.invoke.f != Function::Read && !terms.doubts(None, operation.start()) {
            events.push(Event {
                process: FIRST_SPARE_PROCESS + operation.number as u64,
                ..operation.unconditional().invoke
            });
        }
    }
    History::new(&events).expect("the processes have some of their operations, or one each")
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
