//! A set. Reads return all elements.
//!
//! A set that only grows is decided exactly in O(n log n) for n elements in all results: later reads return larger sets, so their
//! sizes show the order. Sets with removals need the search.

use std::collections::{BTreeSet, HashMap};

use foldhash::fast::FixedState;

use super::{Interner, RecordedCall, UnsupportedOperation};
use crate::general::{self, Call, Kind, Model, SearchResult};

/// A call with its result. Elements are numbers.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Op {
    Add(u32),
    /// Removes an element, if present.
    Remove(u32),
    /// Returned these elements.
    Read(BTreeSet<u32>),
}

struct Set;

impl Model for Set {
    type Op = Op;
    type State = BTreeSet<u32>;

    fn init(&self) -> BTreeSet<u32> {
        BTreeSet::new()
    }

    fn step(&self, state: &BTreeSet<u32>, op: &Op) -> Option<BTreeSet<u32>> {
        let mut next = match op {
            Op::Read(seen) if seen != state => return None,
            _ => state.clone(),
        };
        match op {
            Op::Add(element) => next.insert(*element),
            Op::Remove(element) => next.remove(element),
            Op::Read(_) => false,
        };
        Some(next)
    }

    fn kind(&self, op: &Op) -> Kind {
        match op {
            Op::Add(_) | Op::Remove(_) => Kind::Blind,
            Op::Read(_) => Kind::Observation,
        }
    }
}

/// Searches for a linearization.
pub(crate) fn check(calls: &[Call<Op>], budget: usize) -> SearchResult {
    if calls.iter().any(|call| matches!(call.op, Op::Remove(_))) {
        return general::search(&Set, calls, budget);
    }
    if grows(calls, i64::MAX - 1) {
        return SearchResult::Linearizable;
    }
    // A history that is not linearizable up to one time is not linearizable up to any later time.
    let mut ends: Vec<(i64, usize)> = calls.iter().map(|call| call.end).zip(0..).collect();
    ends.sort_unstable();
    let first = ends.partition_point(|(end, _)| grows(calls, *end));
    SearchResult::NotLinearizable {
        stuck_at: ends[first].1,
    }
}

/// Whether the history of a growing set is linearizable up to `time`.
///
/// Reads of the same set are adjacent, smaller sets first. The elements that a set has in addition to the one before it were added
/// between them; adding an element again changes nothing. No operation may have ended before one that precedes it started.
fn grows(calls: &[Call<Op>], time: i64) -> bool {
    let completed = || calls.iter().filter(|call| call.end <= time);
    let mut reads: Vec<(&BTreeSet<u32>, &Call<Op>)> = Vec::new();
    for call in completed() {
        if let Op::Read(seen) = &call.op {
            reads.push((seen, call));
        }
    }
    reads.sort_by_key(|(seen, _)| seen.len());
    // For each element, the start of the first add and the earliest end of any.
    let mut adds: HashMap<u32, (i64, i64), FixedState> = HashMap::default();
    for call in calls.iter().filter(|call| call.start <= time) {
        if let Op::Add(element) = call.op {
            let end = if call.end <= time {
                call.end
            } else {
                general::NEVER
            };
            let (first_start, first_end) = adds.entry(element).or_insert((call.start, end));
            *first_start = call.start.min(*first_start);
            *first_end = end.min(*first_end);
        }
    }
    let nothing = BTreeSet::new();
    let (mut before, mut latest_start) = (&nothing, i64::MIN);
    for same in reads.chunk_by(|(a, _), (b, _)| a.len() == b.len()) {
        let seen = same[0].0;
        if same.iter().any(|(other, _)| *other != seen) || !before.is_subset(seen) {
            return false;
        }
        let start_of_reads = latest_start;
        for element in seen.difference(before) {
            match adds.remove(element) {
                Some((start, end)) if end >= start_of_reads => latest_start = latest_start.max(start),
                _ => return false,
            }
        }
        if same.iter().any(|(_, call)| call.end < latest_start) {
            return false;
        }
        latest_start = same
            .iter()
            .map(|(_, call)| call.start)
            .fold(latest_start, i64::max);
        before = seen;
    }
    adds.values().all(|(_, end)| *end >= latest_start)
}

/// `add` and `delete` with an element, and `read`, which returns all elements.
pub(super) fn op(call: &RecordedCall<'_>, texts: &mut Interner) -> Result<Op, UnsupportedOperation> {
    match (call.function, call.arguments) {
        ("add", [Some(element)]) => Ok(Op::Add(texts.number(element))),
        ("delete", [Some(element)]) => Ok(Op::Remove(texts.number(element))),
        ("read", _) => Ok(Op::Read(call.elements(texts).into_iter().collect())),
        _ => Err(call.unsupported()),
    }
}

#[cfg(test)]
mod tests {
    use rand::RngExt;

    use super::*;
    use crate::models::differential::compare;

    #[test]
    fn agrees_with_brute_force() {
        for removals in [0, 1] {
            let draw = |rng: &mut rand_chacha::ChaCha8Rng| match rng.random_range(0..6 + removals) {
                0..3 => Op::Add(rng.random_range(0..3)),
                3..6 => Op::Read((0..3).filter(|_| rng.random_bool(0.5)).collect()),
                _ => Op::Remove(rng.random_range(0..3)),
            };
            compare(&Set, draw, check);
            compare(&Set, draw, |calls, budget| general::search(&Set, calls, budget));
        }
    }
}
