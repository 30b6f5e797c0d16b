//! Takes from a history the constraints that need no cause to be lifted, or the answers that are in doubt.

use std::collections::{HashMap, HashSet};

use checker::history::History;
use record::{Event, Function, Nanos};
use storefile::guarantees::{Allows, Guarantees};

use super::operation::{Content, FIRST_SPARE_PROCESS, FIRST_STRONG_READER, Operation};
use crate::timeline::{Timeline, Unknown};

/// The `recorded` operations without the answers that may be stale, or may come from a partial write. A compare-and-swap that may lose an
/// update becomes a plain write: one that overlaps another write, or any if reads may be stale.
pub(super) fn weaken(
    recorded: &[Operation],
    guarantees: &Guarantees,
    timeline: &Timeline<'_>,
    final_reads_from: Option<Nanos>,
) -> Vec<Operation> {
    let has_indexes = recorded.iter().any(|operation| operation.index().is_some());
    let allows = |allows, one: &Operation| {
        guarantees.allows(allows) && timeline.is_allowed(one.node(), one.period(), |own| own.allows(allows))
    };
    // A failed write whose value a final read has returned shows that earlier ones were overwritten, not lost.
    let final_reads = recorded.iter().filter(|one| one.span(final_reads_from).is_final);
    let final_values: HashSet<_> =
        final_reads.filter_map(|read| Some((read.key(), Some(read.read()??)))).collect();
    let racing =
        if guarantees.allows(Allows::LostUpdates) { concurrent_writes(recorded) } else { HashSet::new() };
    let diverged = timeline
        .rollbacks
        .iter()
        .find(|one| one.allowance.allows == Allows::Divergence && one.period.until < Nanos::MAX);
    let diverged_until =
        diverged.filter(|_| guarantees.allows(Allows::Divergence)).map(|one| one.period.until);
    let may_be_partial = guarantees.allows(Allows::PartialWrites) || diverged_until.is_some();
    let rewrites = Rewrites::of(if may_be_partial { recorded } else { &[] });
    let partial = if guarantees.allows(Allows::PartialWrites) {
        beside_partial_writes(recorded, &rewrites, timeline)
    } else {
        HashSet::new()
    };
    let weakened = recorded.iter().filter_map(|one| {
        let may_be_stale = allows(Allows::StaleReads, one);
        // Nodes that have diverged may differ in a key until it is written again.
        let is_partial = partial.contains(&one.number) && allows(Allows::PartialWrites, one)
            || diverged_until.is_some_and(|until| one.start() <= rewrites.after(one.key(), until));
        if one.is_change(has_indexes) {
            let may_race = allows(Allows::LostUpdates, one) && (may_be_stale || racing.contains(&one.number));
            return Some(if may_race || is_partial { one.unconditional() } else { one.clone() });
        }
        let is_current = !may_be_stale
            || one.span(final_reads_from).is_final
            || one.invoke.process >= FIRST_STRONG_READER
            || final_values.contains(&(one.key(), one.attempted()));
        (is_current && !is_partial).then(|| one.clone())
    });
    weakened.collect()
}

/// The acknowledged writes of each key, in order.
struct Rewrites<'a>(HashMap<&'a str, Vec<&'a Operation>>);

impl<'a> Rewrites<'a> {
    fn of(recorded: &'a [Operation]) -> Rewrites<'a> {
        let mut all = HashMap::<_, Vec<_>>::new();
        for write in recorded.iter().filter(|one| one.is_acknowledged_write()) {
            all.entry(write.key()).or_default().push(write);
        }
        Rewrites(all)
    }

    /// When the first write to a key that began after this time was acknowledged.
    fn after(&self, key: &str, time: Nanos) -> Nanos {
        let first =
            self.0.get(key).and_then(|all| all.get(all.partition_point(|write| write.start() <= time)));
        first.map_or(Nanos::MAX, |write| write.finish())
    }
}

/// The numbers of the operations that have seen a write, or may have, which had not been acknowledged when they began.
fn beside_partial_writes(
    recorded: &[Operation],
    rewrites: &Rewrites<'_>,
    timeline: &Timeline<'_>,
) -> HashSet<usize> {
    // Until when a write of each content was under way, and with `None` any write, by key.
    let mut open = HashMap::<(&str, Option<Content<'_>>), Nanos>::new();
    let (mut ends, mut writes) = (Vec::from_iter(recorded), recorded.iter().peekable());
    ends.sort_by_key(|one| one.finish());
    ends.retain(|one| {
        while let Some(write) = writes.next_if(|write| write.start() <= one.finish()) {
            for content in write.written().into_iter().flat_map(|content| [Some(content), None]) {
                let until = open.entry((write.key(), content)).or_default();
                let is_late = || timeline.assumptions.grant(Unknown::LateWrite, || write.key().to_owned());
                let ends = if write.is_ok() || is_late() {
                    write.latest()
                } else {
                    rewrites.after(write.key(), write.finish())
                };
                *until = ends.max(*until);
            }
        }
        let seen = one.read().or(one.replaced()).map(Some).or(one.missed().map(|_| None));
        seen.and_then(|seen| open.get(&(one.key(), seen))).is_some_and(|until| *until >= one.start())
    });
    ends.into_iter().map(|one| one.number).collect()
}

/// The history without the answers that `is_doubted` by their node and time. Such a write may have taken effect or not, whatever its
/// condition. It is left out too if nothing counts any more from its start on.
pub fn without_answers(history: &History, is_doubted: impl Fn(Option<&str>, Nanos) -> bool) -> History {
    let (mut events, is_over) = (Vec::<Event>::new(), is_doubted(None, Nanos::MAX));
    let operations = Operation::all(history);
    // The history may be the result of an earlier call.
    let taken =
        operations.iter().map(|one| one.invoke.process).filter(|process| *process < FIRST_STRONG_READER);
    let first_spare = taken.fold(FIRST_SPARE_PROCESS, u64::max) + 1;
    for operation in operations {
        if !is_doubted(operation.node(), operation.finish()) {
            events.extend([operation.invoke].into_iter().chain(operation.end));
        } else if operation.invoke.f != Function::Read && !(is_over && is_doubted(None, operation.start())) {
            events.push(Event {
                process: first_spare + operation.number as u64,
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
