//! Completes the operations that contradict each other to a proof: checked alone, they are a violation for the same reason.

use std::collections::{HashMap, HashSet};

use super::general::{self, SearchResult};
use super::models;
use super::register::{ABSENT, Action, Op, Register, ValueId};

/// The most operations in a proof.
pub(super) const OPERATIONS_MAX: usize = 16;
/// The most operations before the end of a failed search among which a proof is looked for.
pub(super) const WINDOW_MAX: usize = 64;
/// The budget of a search among those.
pub(super) const WINDOW_STEPS_MAX: usize = 20_000;
/// The most sources of one operation in a proof that has no room for all.
const NEAR_SOURCES_MAX: usize = 3;
/// The end of the sentence if the operations shown are no proof by themselves.
pub(super) const INCOMPLETE: &str = "; that takes more operations to show than are listed";

/// The values that these operations may have written, and the initial one. A compare-and-swap that `needs_source` counts only if its
/// expected value does.
fn possible_values<'a>(
    ops: impl Iterator<Item = &'a Op>,
    needs_source: impl Fn(&Op) -> bool,
) -> HashSet<ValueId> {
    let mut swaps_from = HashMap::<ValueId, Vec<ValueId>>::new();
    let mut found = vec![ABSENT];
    for op in ops {
        match op.action {
            Action::Swap(from, to) if needs_source(op) => swaps_from.entry(from).or_default().push(to),
            action => found.extend(action.written()),
        }
    }
    let mut values = HashSet::new();
    while let Some(value) = found.pop() {
        values.insert(value);
        found.extend(swaps_from.remove(&value).unwrap_or_default());
    }
    values
}

/// The same operations, but a compare-and-swap of unknown outcome does nothing if its expected value cannot have been there, or is
/// also its new value.
pub(super) fn without_impossible_swaps(register: &Register) -> Vec<Op> {
    let values = possible_values(register.ops.iter(), Op::is_unknown);
    let possible = |op: &Op| match op.action {
        Action::Swap(from, to) if op.is_unknown() && (from == to || !values.contains(&from)) => {
            Op { action: Action::Swap(ABSENT, ABSENT), ..*op }
        }
        _ => *op,
    };
    register.ops.iter().map(possible).collect()
}

/// The operations on one key, in order of invocation.
#[derive(Clone, Copy)]
pub(super) struct Ops<'a>(pub(super) &'a [Op]);

impl Ops<'_> {
    /// The last operation that may have written the value which this one has observed, or else any that writes it.
    pub(super) fn source(self, number: usize) -> Option<usize> {
        let op = &self.0[number];
        let value = op.action.observed().filter(|value| *value != ABSENT)?;
        let mut writers = (0..self.0.len()).filter(|other| *other != number && self.writes(*other, value));
        let earlier = writers.clone().rfind(|other| self.0[*other].start <= op.end);
        earlier.or_else(|| writers.next())
    }

    /// The first operation to complete that has observed a value which no other one writes.
    pub(super) fn first_without_source(self) -> Option<usize> {
        let mut writers = HashMap::<ValueId, usize>::new();
        for value in self.0.iter().filter_map(|op| op.action.written()) {
            *writers.entry(value).or_default() += 1;
        }
        let lacks_source = |op: &Op| {
            let observed = op.action.observed().filter(|value| *value != ABSENT && !op.is_unknown());
            observed.is_some_and(|value| {
                writers.get(&value).copied().unwrap_or(0) == usize::from(op.action.written() == Some(value))
            })
        };
        (0..self.0.len())
            .filter(|number| lacks_source(&self.0[*number]))
            .min_by_key(|number| self.0[*number].end)
    }

    /// An operation, its source, the source of that, and so on.
    pub(super) fn ancestry(self, number: usize) -> impl Iterator<Item = usize> {
        std::iter::successors(Some(number), move |number| self.source(*number)).take(WINDOW_MAX)
    }

    /// The first change that leads to this operation and was also invoked after `time`, or else the operation itself.
    pub(super) fn first_change_after(self, time: i64, number: usize) -> usize {
        let is_late = |op: &Op| !op.is_unknown() && op.start > time;
        let earlier = self.ancestry(number).skip(1);
        earlier.take_while(|other| is_late(&self.0[*other])).last().unwrap_or(number)
    }

    /// Adds the sources of the observed values, nearest first. Returns false if there is no room for all.
    pub(super) fn add_sources(self, chosen: &mut Vec<usize>) -> bool {
        let mut next = 0;
        while let Some(&number) = chosen.get(next) {
            next += 1;
            if let Some(source) = self.source(number).filter(|_| !self.has_source(chosen, number)) {
                if chosen.len() >= OPERATIONS_MAX {
                    return false;
                }
                chosen.push(source);
            }
        }
        true
    }

    /// Adds the sources that lead back to a write or a chosen operation in a few steps. Returns the operations that still have none.
    pub(super) fn add_near_sources(self, chosen: &mut Vec<usize>) -> Vec<usize> {
        for number in chosen.clone() {
            let near = Vec::from_iter(self.ancestry(number).take(NEAR_SOURCES_MAX + 1));
            let last = near.iter().position(|one| self.has_source(chosen, *one));
            if let Some(last) = last.filter(|last| chosen.len() + last <= OPERATIONS_MAX) {
                chosen.extend(&near[1..=last]);
            }
        }
        let mut open =
            Vec::from_iter(chosen.iter().copied().filter(|number| !self.has_source(chosen, *number)));
        open.sort_by_key(|number| self.0[*number].action.observed());
        open.dedup_by_key(|number| self.0[*number].action.observed());
        open
    }

    /// A proof that no linearization has `stuck`, if one is found near it. It is `usual`, with its sources, if that suffices.
    pub(super) fn around(self, stuck: usize, usual: &[usize]) -> Option<Vec<usize>> {
        // If no write of the whole history leads to an acknowledged compare-and-swap, a proof cannot show one.
        let reachable = possible_values(self.0.iter(), |_| true);
        let needs_source =
            |op: &Op| op.is_unknown() || op.action.observed().is_some_and(|value| reachable.contains(&value));
        let is_proof = |chosen: &[usize]| {
            self.impossible_values(chosen, needs_source).is_empty() && self.get_stuck_at(chosen, stuck)
        };
        let mut chosen = usual.to_vec();
        if self.add_sources(&mut chosen) && is_proof(&chosen) {
            return Some(chosen);
        }
        let end = self.0.partition_point(|op| op.start <= self.0[stuck].end);
        let with_sources = |size: usize| {
            let mut window = Vec::from_iter(end.saturating_sub(size)..end);
            window.extend((!window.contains(&stuck)).then_some(stuck));
            let mut next = 0;
            while let Some(&number) = window.get(next).filter(|_| window.len() < 2 * WINDOW_MAX) {
                next += 1;
                window.extend(self.source(number).filter(|_| !self.has_source(&window, number)));
                if next == window.len() {
                    window.extend(self.source_of_cycle(&window, end, needs_source));
                }
            }
            window
        };
        let mut windows = [WINDOW_MAX / 8, WINDOW_MAX / 2, WINDOW_MAX].into_iter().map(with_sources);
        let mut chosen = windows.find(|window| is_proof(window))?;
        // The last operation that may have written the observed value stays. Without it, the rest would prove something else.
        let kept = [Some(stuck), self.source(stuck)];
        loop {
            let before = chosen.len();
            for number in chosen.clone().into_iter().filter(|number| !kept.contains(&Some(*number))) {
                let others = Vec::from_iter(chosen.iter().copied().filter(|other| *other != number));
                if is_proof(&others) {
                    chosen = others;
                }
            }
            if chosen.len() == before {
                return (before <= OPERATIONS_MAX).then_some(chosen);
            }
        }
    }

    /// The values that the chosen operations observe but cannot have written, as in a cycle of compare-and-swaps.
    fn impossible_values(self, chosen: &[usize], needs_source: impl Fn(&Op) -> bool) -> HashSet<ValueId> {
        let ops = chosen.iter().map(|number| &self.0[*number]);
        let possible = possible_values(ops.clone(), needs_source);
        let observed = ops.filter_map(|op| op.action.observed());
        observed.filter(|value| !possible.contains(value)).collect()
    }

    /// An operation that writes one of the impossible values and needs none of them: the last before the number `end`, or else any.
    fn source_of_cycle(
        self,
        chosen: &[usize],
        end: usize,
        needs_source: impl Fn(&Op) -> bool,
    ) -> Option<usize> {
        let values =
            Some(self.impossible_values(chosen, &needs_source)).filter(|values| !values.is_empty())?;
        let is_impossible = |value: Option<ValueId>| value.is_some_and(|value| values.contains(&value));
        (0..end).rev().chain(end..self.0.len()).find(|number| {
            let op = &self.0[*number];
            is_impossible(op.action.written()) && !(needs_source(op) && is_impossible(op.action.observed()))
        })
    }

    /// Whether these operations have the sources of their values, and a search among them ends at `stuck`.
    fn get_stuck_at(self, chosen: &[usize], stuck: usize) -> bool {
        if !chosen.iter().all(|number| self.has_source(chosen, *number)) {
            return false;
        }
        let mut sorted = chosen.to_vec();
        sorted.sort_unstable();
        let calls = Vec::from_iter(sorted.iter().map(|number| self.0[*number].call()));
        let result = general::uncounted(|| models::register::check(&calls, WINDOW_STEPS_MAX));
        matches!(result, SearchResult::NotLinearizable { stuck_at } if sorted[stuck_at] == stuck)
    }

    /// Whether an operation has observed nothing, the initial value, or a value that another of the chosen ones writes.
    fn has_source(self, chosen: &[usize], number: usize) -> bool {
        let observed = self.0[number].action.observed();
        let is_written = |value| chosen.iter().any(|other| *other != number && self.writes(*other, value));
        observed.is_none_or(|value| value == ABSENT || is_written(value))
    }

    fn writes(self, number: usize, value: ValueId) -> bool {
        self.0[number].action.written() == Some(value)
    }
}
