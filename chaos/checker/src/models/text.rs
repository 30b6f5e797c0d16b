//! A text with put, append and get, as in porcupine's key-value model. It is initially empty.

use super::prefixes::{DEAD_END, Descendants, EMPTY, Prefix, Prefixes};
use super::{Interner, RecordedCall, UnsupportedOperation};
use crate::general::{self, Call, Kind, Model, SearchResult};

/// A call with its result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Op<'a> {
    /// Replaces the text.
    Put(&'a str),
    Append(&'a str),
    /// Returned this text.
    Get(&'a str),
}

/// [`Op`], with numbers for whole texts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Step<'a> {
    Put(Prefix),
    Append(&'a [u8]),
    Get(Prefix),
}

struct Text<'a> {
    prefixes: Prefixes<'a, u8>,
    descendants: Descendants,
}

impl<'a> Model for Text<'a> {
    type Op = Step<'a>;
    type State = Prefix;

    fn init(&self) -> Prefix {
        EMPTY
    }

    fn step(&self, state: &Prefix, op: &Step<'a>) -> Option<Prefix> {
        match *op {
            Step::Put(left) => Some(left),
            Step::Append(more) => Some(self.prefixes.extend(*state, more)),
            Step::Get(seen) => (seen == *state).then_some(*state),
        }
    }

    fn kind(&self, op: &Step<'a>) -> Kind {
        match op {
            Step::Put(_) => Kind::Overwrite,
            Step::Append(_) => Kind::Blind,
            Step::Get(_) => Kind::Observation,
        }
    }

    fn may_lead_to(&self, state: &Prefix, observation: &Step<'a>) -> bool {
        matches!(observation, Step::Get(seen) if self.descendants.begins_with(*seen, *state))
    }

    fn is_dead_end(&self, state: &Prefix) -> bool {
        *state == DEAD_END
    }
}

/// Searches for a linearization, or decides exactly if all pieces are unique.
pub(crate) fn check(calls: &[Call<Op<'_>>], budget: usize) -> SearchResult {
    super::pieces::check(calls).unwrap_or_else(|| search(calls, budget))
}

/// Searches for a linearization.
fn search(calls: &[Call<Op<'_>>], budget: usize) -> SearchResult {
    let mut prefixes = Prefixes::new();
    let mut results: Vec<(Prefix, &str)> = Vec::new();
    for call in calls.iter().filter(|call| !call.is_unknown()) {
        if let Op::Get(seen) = call.op {
            results.push((prefixes.insert(seen.as_bytes()), seen));
        }
    }
    let mut next_result = results.iter();
    let steps = calls.iter().map(|call| Call {
        start: call.start,
        end: call.end,
        op: match call.op {
            Op::Put(left) => Step::Put(prefixes.extend(EMPTY, left.as_bytes())),
            Op::Append(more) => Step::Append(more.as_bytes()),
            Op::Get(_) if call.is_unknown() => Step::Get(EMPTY),
            Op::Get(_) => Step::Get(next_result.next().map_or(DEAD_END, |(seen, _)| *seen)),
        },
    });
    let steps: Vec<Call<Step<'_>>> = steps.collect();
    let unobserved = unobserved(&steps, &prefixes, results);
    let model = Text {
        descendants: prefixes.descendants(),
        prefixes,
    };
    super::check_observed(&steps, &unobserved, |steps| {
        general::search(&model, steps, budget)
    })
}

/// Marks changes of unknown outcome that no read shows. The search can assume that they never took effect.
fn unobserved(
    steps: &[Call<Step<'_>>],
    prefixes: &Prefixes<'_, u8>,
    mut results: Vec<(Prefix, &str)>,
) -> Vec<bool> {
    let are_extended = prefixes.are_extended();
    results.retain(|(prefix, _)| !are_extended[*prefix as usize]);
    results.sort_unstable_by_key(|(prefix, _)| *prefix);
    results.dedup_by_key(|(prefix, _)| *prefix);
    let was_seen = |more: &[u8]| {
        let more = std::str::from_utf8(more).unwrap_or_default();
        results.iter().any(|(_, result)| result.contains(more))
    };
    let is_unobserved = |call: &Call<Step<'_>>| match call.op {
        Step::Put(left) => left == DEAD_END,
        Step::Append(more) => !was_seen(more),
        Step::Get(_) => true,
    };
    steps
        .iter()
        .map(|call| call.is_unknown() && is_unobserved(call))
        .collect()
}

/// `write`, `append`, `delete`, and `read`, which returns the whole text. An absent text reads as empty.
pub(super) fn op<'a>(call: &RecordedCall<'a>, _: &mut Interner) -> Result<Op<'a>, UnsupportedOperation> {
    match (call.function, call.arguments, call.results) {
        ("write", [Some(left)], _) => Ok(Op::Put(left)),
        ("append", [Some(more)], _) => Ok(Op::Append(more)),
        ("delete", _, _) => Ok(Op::Put("")),
        ("read", _, results) => Ok(Op::Get(results.first().copied().flatten().unwrap_or_default())),
        _ => Err(call.unsupported()),
    }
}

#[cfg(test)]
mod tests {
    use rand::RngExt;

    use super::*;
    use crate::models::differential::compare;

    /// A straightforward model, which does not use the results of the reads.
    struct ReferenceModel;

    impl Model for ReferenceModel {
        type Op = Op<'static>;
        type State = String;

        fn init(&self) -> String {
            String::new()
        }

        fn step(&self, state: &String, op: &Op<'static>) -> Option<String> {
            match op {
                Op::Put(left) => Some(String::from(*left)),
                Op::Append(more) => Some(format!("{state}{more}")),
                Op::Get(seen) => (seen == state).then(|| state.clone()),
            }
        }
    }

    #[test]
    fn agrees_with_brute_force() {
        let short = ["", "a", "b", "ab"];
        let long = ["", "a", "b", "aa", "ab", "ba", "bb", "aab", "aba", "abb", "bab"];
        let draw = |rng: &mut rand_chacha::ChaCha8Rng| match rng.random_range(0..6) {
            0 => Op::Put(short[rng.random_range(0..4)]),
            1..4 => Op::Append(short[rng.random_range(1..4)]),
            _ => Op::Get(long[rng.random_range(0..long.len())]),
        };
        compare(&ReferenceModel, draw, search);
    }

    #[test]
    fn unique_pieces_are_decided_without_a_search() {
        // Writes each piece at most once, in fixed turns; all other calls are reads.
        let next = std::cell::Cell::new(0);
        let draw = |rng: &mut rand_chacha::ChaCha8Rng| {
            let seen = [
                "", "a", "b", "ab", "ba", "c", "ca", "cb", "abc", "bca", "cab", "d", "da", "ad",
            ];
            next.set((next.get() + 1) % 12);
            match (next.get(), rng.random_range(0..3)) {
                (0, 0) => Op::Append("a"),
                (3, 0) => Op::Append("b"),
                (6, 0..2) => Op::Put("c"),
                (9, 0) => Op::Put("d"),
                _ => Op::Get(seen[rng.random_range(0..seen.len())]),
            }
        };
        let decided = std::cell::Cell::new(0);
        compare(&ReferenceModel, draw, |calls, budget| {
            let found = super::super::pieces::check(calls);
            decided.set(decided.get() + usize::from(found.is_some()));
            found.unwrap_or_else(|| search(calls, budget))
        });
        assert!(decided.get() > crate::models::differential::histories() / 2, "only {} were decided", decided.get());
    }
}
