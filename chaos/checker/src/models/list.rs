//! An append-only list. Reads return the whole list.
//!
//! Reads show the order of the appends, which leaves few choices. So the time of the search grows with the number of calls, not with
//! the number of open calls.

use std::collections::HashSet;

use super::prefixes::{DEAD_END, Descendants, EMPTY, Prefix, Prefixes};
use super::{Interner, RecordedCall, UnsupportedOperation};
use crate::general::{self, Call, Kind, Model, SearchResult};

/// A call with its result. Elements are numbers.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Op {
    Append(u32),
    /// Returned this list.
    Read(Vec<u32>),
}

/// [`Op`], with a number for the list that was read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Step {
    Append(u32),
    Read(Prefix),
}

struct List<'a> {
    prefixes: Prefixes<'a, u32>,
    descendants: Descendants,
}

impl Model for List<'_> {
    type Op = Step;
    type State = Prefix;

    fn init(&self) -> Prefix {
        EMPTY
    }

    fn step(&self, state: &Prefix, op: &Step) -> Option<Prefix> {
        match *op {
            Step::Append(element) => Some(self.prefixes.extend(*state, &[element])),
            Step::Read(seen) => (seen == *state).then_some(*state),
        }
    }

    fn kind(&self, op: &Step) -> Kind {
        match op {
            Step::Append(_) => Kind::Blind,
            Step::Read(_) => Kind::Observation,
        }
    }

    fn may_lead_to(&self, state: &Prefix, observation: &Step) -> bool {
        matches!(observation, Step::Read(seen) if self.descendants.begins_with(*seen, *state))
    }

    fn is_dead_end(&self, state: &Prefix) -> bool {
        *state == DEAD_END
    }
}

/// Searches for a linearization.
pub(crate) fn check(calls: &[Call<Op>], budget: usize) -> SearchResult {
    let mut prefixes = Prefixes::new();
    let mut seen: HashSet<u32> = HashSet::new();
    let mut steps = Vec::with_capacity(calls.len());
    for call in calls {
        let op = match &call.op {
            Op::Append(element) => Step::Append(*element),
            Op::Read(_) if call.is_unknown() => Step::Read(EMPTY),
            Op::Read(list) => {
                seen.extend(list);
                Step::Read(prefixes.insert(list))
            }
        };
        steps.push(Call {
            start: call.start,
            end: call.end,
            op,
        });
    }
    let unseen = |call: &Call<Op>| match &call.op {
        Op::Append(element) => call.is_unknown() && !seen.contains(element),
        Op::Read(_) => call.is_unknown(),
    };
    let unobserved: Vec<bool> = calls.iter().map(unseen).collect();
    let model = List {
        descendants: prefixes.descendants(),
        prefixes,
    };
    super::check_observed(&steps, &unobserved, |steps| {
        general::search(&model, steps, budget)
    })
}

/// `append` with an element, and `read`, which returns all elements.
pub(super) fn op(call: &RecordedCall<'_>, texts: &mut Interner) -> Result<Op, UnsupportedOperation> {
    match (call.function, call.arguments) {
        ("append", [Some(element)]) => Ok(Op::Append(texts.number(element))),
        ("read", _) => Ok(Op::Read(call.elements(texts))),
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
        type Op = Op;
        type State = Vec<u32>;

        fn init(&self) -> Vec<u32> {
            Vec::new()
        }

        fn step(&self, state: &Vec<u32>, op: &Op) -> Option<Vec<u32>> {
            match op {
                Op::Append(element) => Some([state.as_slice(), &[*element]].concat()),
                Op::Read(seen) => (seen == state).then(|| state.clone()),
            }
        }
    }

    #[test]
    fn agrees_with_brute_force() {
        let draw = |rng: &mut rand_chacha::ChaCha8Rng| if rng.random_bool(0.5) {
            Op::Append(rng.random_range(0..2))
            } else {
            let length = rng.random_range(0..=3);
                Op::Read((0..length).map(|_| rng.random_range(0..2)).collect())
        };
        compare(&ReferenceModel, draw, check);
        compare(&ReferenceModel, draw, |calls, budget| {
            general::search(&ReferenceModel, calls, budget)
        });
    }
}
