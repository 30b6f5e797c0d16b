//! The models by their definitions, without a graph: a search of all orders of commits.

use record::EventKind;
use record::transaction::{Isolation, Level, Order};

use super::random::{KEYS, Sample, Step, Transaction, written};

/// All that was written to each key, in order.
type State = [Vec<u32>; KEYS];

/// Whether some of the unknown transactions and all acknowledged ones have an order of commits that satisfies the model.
pub(super) fn satisfies(sample: &Sample, model: Isolation) -> bool {
    let candidates = sample.transactions.iter().filter(|one| one.outcome != EventKind::Fail);
    let mut search = Search { sample, model, committed: Vec::new(), states: vec![State::default()] };
    search.completes(&candidates.collect::<Vec<_>>())
}

struct Search<'a> {
    sample: &'a Sample,
    model: Isolation,
    committed: Vec<&'a Transaction>,
    /// The state before each commit, and after the last.
    states: Vec<State>,
}

impl<'a> Search<'a> {
    fn completes(&mut self, rest: &[&'a Transaction]) -> bool {
        if rest.iter().all(|one| one.outcome == EventKind::Info) {
            return true;
        }
        (0..rest.len()).any(|at| {
            let next = rest[at];
            if rest.iter().any(|other| self.precedes(other, next)) || !self.may_commit(next) {
                return false;
            }
            let mut state = self.states[self.committed.len()].clone();
            for (key, values) in state.iter_mut().enumerate() {
                values.extend(written(&next.steps, key));
            }
            self.committed.push(next);
            self.states.push(state);
            let completes = self.completes(&[&rest[..at], &rest[at + 1..]].concat());
            self.committed.pop();
            self.states.pop();
            completes
        })
    }

    fn precedes(&self, one: &Transaction, other: &Transaction) -> bool {
        let is_ordered = match self.model.order() {
            Order::None => false,
            Order::Process => one.process == other.process,
            Order::Realtime => true,
        };
        is_ordered && one.outcome == EventKind::Ok && one.end < other.start
    }

    fn may_commit(&self, next: &Transaction) -> bool {
        let now = self.committed.len();
        let reads = || {
            next.steps.iter().enumerate().filter_map(|(index, (key, step))| match step {
                Step::Read(result) if next.outcome == EventKind::Ok => {
                    Some((*key, result, written(&next.steps[..index], *key).collect::<Vec<u32>>()))
                }
                _ => None,
            })
        };
        let shows = |state: usize, key: usize, own: &[u32], result: &[u32]| {
            let all = [&self.states[state][key], own].concat();
            let hidden = if self.sample.has_registers { all.len().saturating_sub(1) } else { 0 };
            all[hidden..] == *result
        };
        let is_snapshot = |state: usize| reads().all(|(key, result, own)| shows(state, key, &own, result));
        match self.model.level() {
            Level::Serializable => is_snapshot(now),
            Level::SnapshotIsolation => {
                let writes = |one: &Transaction, key| written(&one.steps, key).next().is_some();
                let must_be_seen = |other: &&Transaction| {
                    self.precedes(other, next) || (0..KEYS).any(|key| writes(other, key) && writes(next, key))
                };
                let earliest = self.committed.iter().rposition(must_be_seen).map_or(0, |last| last + 1);
                (earliest..=now).any(is_snapshot)
            }
            // Each read returns some committed state, or the latest one with some of the transaction's own writes.
            Level::ReadCommitted => reads().all(|(key, result, own)| {
                (0..=now).any(|state| shows(state, key, &[], result))
                    || (1..=own.len()).any(|count| shows(now, key, &own[..count], result))
            }),
        }
    }
}
