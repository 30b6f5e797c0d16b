//! Moves a proof to the first operation that shows its anomaly, which is the nearest to the cause. The checker returns any proof.

use std::collections::{HashMap, HashSet};

use checker::Options;
use record::{Anomaly, AnomalyKind, Check, CheckName, EventKind, Function, Nanos, Witness};
use storefile::guarantees::Allows;

use super::anomalies::Search;
use super::operation::{FIRST_STRONG_READER, Operation, history_of, witness};
use super::{Case, is_violation, origin};
use crate::seconds;

/// Each round finds the first violation of one key, and then the key with the earliest proof before that. Then the best proof stays.
const ROUNDS_MAX: usize = 8;
/// A bisection has about this many steps, which share the budget of one search.
const BISECTION_STEPS: usize = 16;

/// When the last answer on the key of a proof arrived.
pub fn shown_at(proof: &Witness) -> Nanos {
    let own = proof.operations.iter().filter(|(invoke, _)| invoke.key == proof.key);
    let events =
        own.map(|(invoke, end)| end.as_ref().filter(|end| end.kind != EventKind::Info).unwrap_or(invoke));
    events.map(|event| event.time).max().unwrap_or(0)
}

impl Case<'_> {
    /// Gives a failed check `linearizable` the proof of the shortest prefix of `operations` that fails it.
    pub(super) fn prove_first(&self, operations: &[Operation], checks: &mut [Check]) {
        let failed =
            checks.iter_mut().find(|check| check.name == CheckName::Linearizable && is_violation(check));
        let Some(Check { witness: Some(proof), detail, .. }) = failed else {
            return;
        };
        let quoted = |proof: &Witness| format!("{}: {}", proof.key, proof.sentence);
        let (original, mut until) = (quoted(proof), shown_at(proof));
        for _ in 0..ROUNDS_MAX {
            let Some(earlier) = self.proof_before(operations.iter(), until) else {
                break;
            };
            let of_key = operations.iter().filter(|one| one.key() == earlier.key);
            let mut ends: Vec<Nanos> =
                of_key.clone().map(Operation::finish).filter(|end| *end < until).collect();
            ends.sort_unstable();
            let up_to = |end: &Nanos| self.proof_before(of_key.clone(), end + 1).map(|proof| (proof, *end));
            let Some(first) = ends.get(ends.partition_point(|end| up_to(end).is_none())).and_then(up_to)
            else {
                break;
            };
            (*proof, until) = first;
        }
        *detail = detail.replace(&original, &quoted(proof));
    }

    /// The proof that what was known before `time` is not linearizable.
    fn proof_before<'o>(
        &self,
        operations: impl Iterator<Item = &'o Operation>,
        time: Nanos,
    ) -> Option<Witness> {
        let mut prefix: Vec<Operation> = operations.filter(|one| one.start() < time).cloned().collect();
        for operation in &mut prefix {
            operation.end.take_if(|end| end.time >= time);
        }
        let options = Options {
            index_order: false,
            final_reads_from: None,
            search_budget: self.options.search_budget / BISECTION_STEPS,
            ..self.options.clone()
        };
        self.check(&prefix, &options).into_iter().find(is_violation)?.witness
    }

    /// The lost writes. Their proof has the first read that missed one of them, and the final read.
    pub(super) fn lost_writes(&self, operations: &[Operation], final_reads_from: Nanos) -> Anomaly {
        let lost = checker::lost_writes(&history_of(operations), final_reads_from).lost;
        let numbers = |proof: &Witness| {
            Vec::from_iter(proof.operations.iter().map(|(invoke, _)| invoke.process as usize))
        };
        let by_write: HashMap<usize, &Witness> =
            lost.iter().map(|proof| (numbers(proof)[0], proof)).collect();
        let keys: HashSet<&str> = lost.iter().map(|proof| proof.key.as_str()).collect();
        // A read that may be stale shows no loss.
        let may_be_stale = self.context.guarantees.allows(Allows::StaleReads);
        let search = Search::new(self.recorded, operations.iter().filter(|one| keys.contains(one.key())));
        // A write that a later read returns was not lost yet.
        let mut last_seen = HashMap::<&str, Nanos>::new();
        for read in
            operations.iter().filter(|one| one.read().flatten().is_some() && one.start() < final_reads_from)
        {
            if search.source(read).is_some_and(|write| by_write.contains_key(&write.number)) {
                let last = last_seen.entry(read.key()).or_default();
                *last = read.start().max(*last);
            }
        }
        // Without a miss, the earlier writes of a key may have been overwritten before the loss.
        let mut in_order = Vec::from_iter(&lost);
        in_order.sort_by_key(|proof| numbers(proof)[0]);
        let last_of_key: HashMap<&str, &Witness> =
            in_order.into_iter().map(|proof| (proof.key.as_str(), proof)).collect();
        let miss = search.first_miss(
            |write| by_write.contains_key(&write.number),
            |read| {
                read.invoke.f == Function::Read
                    && read.start() < final_reads_from
                    && last_seen.get(read.key()).is_none_or(|seen| read.finish() > *seen)
                    && (!may_be_stale || read.invoke.process >= FIRST_STRONG_READER)
            },
        );
        let proof = match miss {
            Some((write, read)) => {
                let operations = [Some(write), search.source(read), Some(read)].into_iter().flatten();
                let final_read = numbers(by_write[&write.number]).pop();
                Some(witness(
                    self.recorded,
                    describe_miss(write, read),
                    operations.map(|one| one.number).chain(final_read),
                ))
            }
            None => last_of_key
                .into_values()
                .min_by_key(|proof| numbers(proof)[0])
                .map(|proof| self.with_origin(proof)),
        };
        let writes = self.recorded.iter().filter(|one| one.is_acknowledged_write()).count();
        Anomaly::new(AnomalyKind::LostWrites, (lost.len() as u64, writes as u64), proof)
    }

    /// The checker's proof of a loss. It also says what the final read has returned, if that is no value of its key.
    fn with_origin(&self, proof: &Witness) -> Witness {
        let last = proof.operations.last().map(|(invoke, _)| &self.recorded[invoke.process as usize]);
        let mut proof = self.as_recorded(proof);
        if let Some(read) = last.filter(|read| read.read().flatten().is_some_and(|text| text.contains(':'))) {
            proof.sentence += &format!(" there: it is {}", origin::describe(self.recorded, read));
        }
        proof
    }
}

fn describe_miss(write: &Operation, read: &Operation) -> String {
    format!(
        "{} was acknowledged at {}, but {} returned {} at {}, and the final read lacks it too",
        write.written().flatten().unwrap_or("a delete"),
        seconds(write.finish()),
        read.node().unwrap_or("the store"),
        read.read().flatten().unwrap_or("absent"),
        seconds(read.finish())
    )
}

/// Gives a check the count and the proof of the anomaly that it has found, so that a report has one version of each.
pub(super) fn align(checks: &mut [Check], anomaly: &Anomaly) {
    let Some(proof) = &anomaly.witness else { return };
    for check in checks.iter_mut().filter(|check| anomaly.checks.contains(&check.name)) {
        let is_same = match anomaly.kind {
            AnomalyKind::LostWrites => check.name == CheckName::LostWrites,
            AnomalyKind::ImpossibleReads => check.witness.as_ref().map(shown_at) == Some(shown_at(proof)),
            _ => false,
        };
        if is_same {
            check.detail = format!("{}: {}", anomaly.headline(), proof.sentence);
            check.witness = Some(proof.clone());
        }
    }
}
