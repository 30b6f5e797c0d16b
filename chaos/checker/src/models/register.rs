//! A register with compare-and-swap. A delete writes [`ABSENT`].

use std::collections::HashSet;

use foldhash::fast::FixedState;

use super::{Interner, RecordedCall, UnsupportedOperation};
use crate::general::{self, Call, Kind, Model, SearchResult};
use crate::register::{ABSENT, Action};

/// The model of a register.
pub(crate) struct Register;

impl Model for Register {
    type Op = Action;
    type State = u32;

    fn init(&self) -> u32 {
        ABSENT
    }

    fn step(&self, state: &u32, op: &Action) -> Option<u32> {
        match *op {
            Action::Read(seen) => (seen == *state).then_some(*state),
            Action::Mismatch(expected) => (expected != *state).then_some(*state),
            Action::Write(left) => Some(left),
            Action::Swap(seen, left) => (seen == *state).then_some(left),
        }
    }

    fn kind(&self, op: &Action) -> Kind {
        match op {
            Action::Read(_) | Action::Mismatch(_) => Kind::Observation,
            Action::Write(_) => Kind::Overwrite,
            Action::Swap(..) => Kind::Conditional,
        }
    }
}

/// Searches for a linearization.
pub(crate) fn check(calls: &[Call<Action>], budget: usize) -> SearchResult {
    super::check_observed(calls, &unobserved(calls), |calls| {
        general::search(&Register, calls, budget)
    })
}

/// Marks changes of unknown outcome that no other call observed. The search can assume that they never took effect.
fn unobserved(calls: &[Call<Action>]) -> Vec<bool> {
    if calls.iter().any(|call| matches!(call.op, Action::Mismatch(_))) {
        // A mismatch may have observed any value but one.
        return vec![false; calls.len()];
    }
    let seen = |call: &Call<Action>| match call.op {
        Action::Read(seen) | Action::Swap(seen, _) => Some(seen),
        Action::Write(_) | Action::Mismatch(_) => None,
    };
    let known = calls.iter().filter(|call| !call.is_unknown());
    let mut all_seen: HashSet<u32, FixedState> = known.filter_map(seen).collect();
    let mut unobserved: Vec<bool> = calls.iter().map(Call::is_unknown).collect();
    loop {
        let before = all_seen.len();
        for (call, unobserved) in calls.iter().zip(&mut unobserved) {
            if let (true, Action::Write(left) | Action::Swap(_, left)) = (*unobserved, call.op)
                && all_seen.contains(&left)
            {
                *unobserved = false;
                all_seen.extend(seen(call));
            }
        }
        if all_seen.len() == before {
            return unobserved;
        }
    }
}

/// `read`, `write`, `delete`, and `cas` with the expected and the new value.
pub(super) fn op(call: &RecordedCall<'_>, texts: &mut Interner) -> Result<Action, UnsupportedOperation> {
    let mut number = |text: Option<&str>| text.map_or(ABSENT, |text| texts.number(text) + 1);
    match (call.function, call.arguments, call.results) {
        ("read", _, results) => Ok(Action::Read(number(results.first().copied().flatten()))),
        ("write", [value], _) => Ok(Action::Write(number(*value))),
        ("delete", _, _) => Ok(Action::Write(ABSENT)),
        ("cas", [expected, left], _) => Ok(Action::Swap(number(*expected), number(*left))),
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
        let draw = |rng: &mut rand_chacha::ChaCha8Rng| {
            let (a, b) = (rng.random_range(0..3), rng.random_range(0..3));
            match rng.random_range(0..12) {
                0..5 => Action::Read(a),
                5 => Action::Mismatch(a),
                6..9 => Action::Write(a),
                _ => Action::Swap(a, b),
            }
        };
        compare(&Register, draw, check);
    }

    #[test]
    fn agrees_without_compare_and_swaps() {
        let draw = |rng: &mut rand_chacha::ChaCha8Rng| match rng.random_range(0..2) {
            0 => Action::Read(rng.random_range(0..4)),
            _ => Action::Write(rng.random_range(0..4)),
        };
        compare(&Register, draw, check);
    }
}
