//! Finds the first operation that went wrong on a register with unique values.
//!
//! Correct operations after it contradict it too, so a contradiction in the whole history may accuse one of them.

use std::borrow::Cow;

use super::register::{NEVER, Op, ValueId};
use super::unique::UniqueWrites;
use super::zones::{self, Contradiction};

/// The contradiction in the shortest prefix that has one. `found` is that of the whole history.
pub(super) fn contradiction(writes: &UniqueWrites<'_>, mut found: Contradiction) -> Contradiction {
    let ops = &writes.ops[..];
    let mut by_end = Vec::from_iter((0..ops.len()).filter(|number| !ops[*number].is_unknown()));
    by_end.sort_by_key(|number| ops[*number].end);
    // Most histories go wrong only once, so the bisection first tries the end of what was found.
    let ends = found.operations().into_iter().map(|number| ops[number].end);
    let end = ends.filter(|end| *end != NEVER).max().unwrap_or(NEVER);
    let likely = by_end.partition_point(|number| ops[*number].end < end);
    let mut guesses = [likely, likely + 1].into_iter();
    let (mut passing, mut failing) = (0, by_end.len());
    while passing + 1 < failing {
        let guess = guesses.find(|guess| (passing + 1..failing).contains(guess));
        let completed = guess.unwrap_or(passing.midpoint(failing));
        let mut prefix = ops.to_vec();
        for open in &by_end[completed..] {
            prefix[*open].end = NEVER;
        }
        let ops = Cow::Owned(prefix);
        match zones::check(&UniqueWrites { ops, ..*writes }) {
            Ok(()) => passing = completed,
            Err(earlier) => (failing, found) = (completed, earlier),
        }
    }
    if let Contradiction::Conflict { older, newer } = &mut found {
        let accused = by_end[passing];
        if older.first_to_end.is_some_and(|first| !are_in_one_chain(writes, first as usize, accused)) {
            std::mem::swap(older, newer);
        }
        // Otherwise it has observed an open compare-and-swap that began too late.
        if newer.first_to_end.is_some_and(|first| ops[first as usize].end < ops[accused].start) {
            older.last_to_start = Some(accused as u32);
        }
    }
    found
}

/// Whether the values of two operations descend from the same write. Both must be in a chain, not in a cycle.
fn are_in_one_chain(writes: &UniqueWrites<'_>, one: usize, other: usize) -> bool {
    let mut replaced: Vec<Option<ValueId>> = vec![None; writes.values as usize];
    for op in writes.ops.iter() {
        if let Some(value) = op.action.written() {
            replaced[value as usize] = op.action.observed();
        }
    }
    let head = |op: &Op| {
        let value = op.action.observed().or(op.action.written());
        std::iter::successors(value, |value| replaced[*value as usize]).last()
    };
    head(&writes.ops[one]) == head(&writes.ops[other])
}
