//! Names and counts the anomalies of a history. Each one that is counted is proved by at most three operations, so a count is a lower
//! bound.

use std::collections::{BTreeMap, HashMap};

use record::{Anomaly, AnomalyKind, EventKind, Function, Nanos};

use super::operation::{Content, Operation, witness};
use super::origin;
use crate::seconds;

/// Some operations of a history, by key.
pub(super) struct Search<'a> {
    recorded: &'a [Operation],
    operations: Vec<&'a Operation>,
    /// The write of each value, by key and value.
    sources: HashMap<(&'a str, &'a str), &'a Operation>,
    /// The deletes that may have taken effect.
    deletes: HashMap<&'a str, Vec<&'a Operation>>,
}

/// The operations that prove an anomaly, the one that shows it last, and a sentence about them.
type Proof<'a> = (Vec<&'a Operation>, String);

/// One case of an anomaly: an operation, or two that contradict each other.
trait Instance {
    /// When clients had seen all of it.
    fn shown_at(&self) -> Nanos;
}

impl Instance for &Operation {
    fn shown_at(&self) -> Nanos {
        self.finish()
    }
}

impl Instance for (&Operation, &Operation) {
    fn shown_at(&self) -> Nanos {
        self.0.finish().max(self.1.finish())
    }
}

fn shown(content: Content<'_>) -> &str {
    content.unwrap_or("absent")
}

fn who(operation: &Operation) -> &str {
    operation.node().unwrap_or("the store")
}

/// Pairs every one of `later` with the one of `earlier` that has the highest rank among those that had completed before it
/// began. Only operations of the same group are compared.
fn after_best<'a, G: Ord, R: Ord>(
    earlier: &[&'a Operation],
    later: &[&'a Operation],
    group: impl Fn(&'a Operation) -> G,
    rank: impl Fn(&'a Operation) -> R,
) -> Vec<(&'a Operation, &'a Operation)> {
    let (mut earlier, mut later) = (earlier.to_vec(), later.to_vec());
    earlier.sort_by_key(|operation| operation.finish());
    later.sort_by_key(|operation| operation.start());
    let (mut earlier, mut best) = (earlier.into_iter().peekable(), BTreeMap::new());
    let pairs = later.into_iter().filter_map(|operation| {
        while let Some(done) = earlier.next_if(|done| done.finish() < operation.start()) {
            let best = best.entry(group(done)).or_insert(done);
            if rank(done) > rank(best) {
                *best = done;
            }
        }
        Some((*best.get(&group(operation))?, operation))
    });
    pairs.collect()
}

impl<'a> Search<'a> {
    /// `operations` may be weakened; proofs show them as they are `recorded`.
    pub(super) fn new(
        recorded: &'a [Operation],
        operations: impl IntoIterator<Item = &'a Operation>,
    ) -> Search<'a> {
        let (mut sources, mut deletes) = (HashMap::new(), HashMap::<_, Vec<_>>::new());
        let operations: Vec<&Operation> = operations.into_iter().collect();
        for write in operations.iter().copied() {
            match write.written() {
                Some(Some(value)) => drop(sources.insert((write.key(), value), write)),
                Some(None) => deletes.entry(write.key()).or_default().push(write),
                None => {}
            }
        }
        Search { recorded, operations, sources, deletes }
    }

    fn those(&self, is_wanted: impl Fn(&Operation) -> bool) -> Vec<&'a Operation> {
        self.operations.iter().copied().filter(|one| is_wanted(one)).collect()
    }

    fn reads(&self) -> Vec<&'a Operation> {
        self.those(|one| one.read().is_some())
    }

    pub(super) fn source(&self, read: &'a Operation) -> Option<&'a Operation> {
        self.sources.get(&(read.key(), read.read()??)).copied()
    }

    /// The anomaly of which `found` are the instances, with a proof of the first. `is_like` says among which operations they are counted.
    fn anomaly<T: Instance>(
        &self,
        kind: AnomalyKind,
        found: Vec<T>,
        is_like: impl Fn(&Operation) -> bool,
        prove: impl Fn(&T) -> Proof<'a>,
    ) -> Option<Anomaly> {
        let (operations, sentence) = prove(found.iter().min_by_key(|one| one.shown_at())?);
        let mut proof = witness(self.recorded, sentence, operations.iter().map(|one| one.number));
        operations.last()?.key().clone_into(&mut proof.key);
        let of = self.recorded.iter().filter(|one| is_like(one)).count();
        Some(Anomaly::new(kind, (found.len() as u64, of as u64), Some(proof)))
    }

    /// Whether a read has returned what its key held before this write, which has the `index`.
    fn is_before(&self, read: &'a Operation, write: &Operation, index: Option<u64>) -> bool {
        if read.read() == write.written() {
            return false;
        }
        let by_index = read.index().zip(index).is_some_and(|(seen, index)| seen < index);
        match read.read().flatten() {
            Some(_) => by_index || self.source(read).is_some_and(|source| source.latest() < write.start()),
            None => {
                let mut deletes = self.deletes.get(read.key()).into_iter().flatten();
                !deletes.any(|delete| delete.latest() >= write.start() && delete.start() <= read.finish())
            }
        }
    }

    /// The first of some reads that has missed one of some acknowledged writes, after that write.
    pub(super) fn first_miss(
        &self,
        is_write: impl Fn(&Operation) -> bool,
        is_read: impl Fn(&Operation) -> bool,
    ) -> Option<(&'a Operation, &'a Operation)> {
        let reads = self.those(|one| one.read().is_some() && is_read(one));
        let rank = |write: &Operation| (write.index(), write.start());
        let pairs = after_best(&self.those(is_write), &reads, Operation::key, rank).into_iter();
        pairs
            .filter(|(write, read)| self.is_before(read, write, write.index()))
            .min_by_key(Instance::shown_at)
    }

    pub(super) fn stale_reads(&self) -> Option<Anomaly> {
        let writes = self.those(Operation::is_acknowledged_write);
        let rank = |write: &Operation| (write.index(), write.start());
        let mut pairs = after_best(&writes, &self.reads(), Operation::key, rank);
        pairs.retain(|(write, read)| self.is_before(read, write, write.index()));
        self.anomaly(AnomalyKind::StaleReads, pairs, is_read, |(write, read)| {
            let newer = write.written().flatten().unwrap_or("a delete");
            let (node, value) = (who(read), shown(read.read().flatten()));
            let sentence =
                format!("{node} returned {value} to a read that began after {newer} was acknowledged");
            (self.source(read).into_iter().chain([*write, *read]).collect(), sentence)
        })
    }

    /// Reads that have returned an older value than an earlier read of the same client at the same node.
    pub(super) fn non_monotonic_reads(&self) -> Option<Anomaly> {
        let reads = self.those(|one| one.read().is_some() && one.node().is_some());
        let of_values: Vec<&Operation> =
            reads.iter().copied().filter(|read| self.source(read).is_some()).collect();
        let rank = |read: &'a Operation| (read.index(), self.source(read).map(Operation::start));
        let session = |read: &'a Operation| (read.key(), read.node(), read.invoke.process);
        let mut pairs = after_best(&of_values, &reads, session, rank);
        pairs.retain(|(first, second)| {
            self.source(first).is_some_and(|write| self.is_before(second, write, first.index()))
        });
        self.anomaly(AnomalyKind::NonMonotonicReads, pairs, is_read, |(first, second)| {
            let [newer, older] = [first, second].map(|read| shown(read.read().flatten()));
            let sentence =
                format!("{} returned {newer} to a client, and later {older}, which is older", who(second));
            (self.source(second).into_iter().chain([*first, *second]).collect(), sentence)
        })
    }

    /// Values that were seen although no write can have stored them.
    pub(super) fn impossible_reads(&self) -> Option<Anomaly> {
        self.failed_writes_applied().or_else(|| self.unwritten_values())
    }

    fn failed_writes_applied(&self) -> Option<Anomaly> {
        let has_failed = |one: &Operation| one.outcome() == EventKind::Fail && one.attempted().is_some();
        let value_of = |write: &'a Operation| Some((write.key(), write.attempted()?));
        let failed = self.recorded.iter().filter(|one| has_failed(one));
        let mut failed: HashMap<_, _> = failed.filter_map(|write| Some((value_of(write)?, write))).collect();
        for repeated in self.recorded.iter().filter(|one| !has_failed(one)).filter_map(value_of) {
            failed.remove(&repeated);
        }
        let pairs = self.operations.iter().filter_map(|&look| {
            let value = look.read().or(look.replaced().filter(|_| look.is_ok()))??;
            let write = *failed.get(&(look.key(), value))?;
            (write.start() <= look.finish()).then_some((write, look))
        });
        let mut pairs: Vec<_> = pairs.collect();
        pairs.sort_by_key(|(write, look)| (write.number, look.finish()));
        pairs.dedup_by_key(|(write, _)| write.number);
        self.anomaly(AnomalyKind::FailedWritesApplied, pairs, has_failed, |&(write, look)| {
            let sentence = format!(
                "{} had {} at {}, although the {} that wrote it failed at {}{}",
                who(look),
                shown(write.attempted()),
                seconds(look.finish()),
                if write.invoke.f == Function::Cas { "compare-and-swap" } else { "put" },
                seconds(write.finish()),
                write.error().map(|error| format!(" with `{error}`")).unwrap_or_default()
            );
            let mut operations = vec![write, look];
            operations.dedup();
            (operations, sentence)
        })
    }

    fn unwritten_values(&self) -> Option<Anomaly> {
        let mut reads = self.those(|one| one.read().flatten().is_some());
        reads.retain(|read| self.source(read).is_none_or(|write| write.start() > read.finish()));
        self.anomaly(AnomalyKind::ImpossibleReads, reads, is_read, |read| {
            let sentence = format!("{} returned {}", who(read), origin::describe(self.recorded, read));
            let write = origin::foreign_write(self.recorded, read);
            (write.into_iter().chain([*read]).collect(), sentence)
        })
    }

    pub(super) fn write_order(&self) -> Option<Anomaly> {
        let writes = self.those(|one| one.is_acknowledged_write() && one.index().is_some());
        let mut pairs = after_best(&writes, &writes, Operation::key, Operation::index);
        pairs.retain(|(first, second)| second.index() <= first.index());
        self.anomaly(AnomalyKind::WriteOrder, pairs, Operation::is_acknowledged_write, |(first, second)| {
            let [high, low] = [first, second].map(|write| write.index().unwrap_or_default());
            let sentence = format!(
                "a write got index {low} at {}, although one had been acknowledged with index {high} at {}",
                seconds(second.finish()),
                seconds(first.finish())
            );
            (vec![*first, *second], sentence)
        })
    }

    /// Compare-and-swaps that have replaced the same value as an earlier one.
    pub(super) fn lost_updates(&self) -> Option<Anomaly> {
        let is_swap = |one: &Operation| one.is_ok() && one.invoke.f == Function::Cas;
        let (mut first_of, mut pairs) = (HashMap::new(), Vec::new());
        for swap in self.those(is_swap) {
            // A key may be absent several times.
            let replaced = swap.replaced().flatten();
            if replaced.is_none() && self.deletes.contains_key(swap.key()) {
                continue;
            }
            let first = *first_of.entry((swap.key(), replaced)).or_insert(swap);
            if first.number != swap.number {
                pairs.push((first, swap));
            }
        }
        self.anomaly(AnomalyKind::LostUpdates, pairs, is_swap, |(first, second)| {
            let by = |swap: &Operation| format!("{} at {}", shown(swap.written().flatten()), who(swap));
            let value = shown(first.replaced().flatten());
            let sentence = format!("{value} was replaced twice, by {} and by {}", by(first), by(second));
            (vec![*first, *second], sentence)
        })
    }
}

fn is_read(operation: &Operation) -> bool {
    operation.read().is_some()
}
