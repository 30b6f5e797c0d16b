//! A counter. Its initial value is 0.

use super::{Interner, RecordedCall, UnsupportedOperation};
use crate::general::{self, Call, Kind, Model, SearchResult};

/// A call with its result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Op {
    /// Adds an amount, which may be negative.
    Add(i64),
    /// Returned this value.
    Read(i64),
}

struct Counter;

impl Model for Counter {
    type Op = Op;
    type State = i64;

    fn init(&self) -> i64 {
        0
    }

    fn step(&self, state: &i64, op: &Op) -> Option<i64> {
        match *op {
            Op::Add(amount) => Some(state.wrapping_add(amount)),
            Op::Read(seen) => (seen == *state).then_some(*state),
        }
    }

    fn kind(&self, op: &Op) -> Kind {
        match op {
            Op::Add(_) => Kind::Blind,
            Op::Read(_) => Kind::Observation,
        }
    }
}

/// Searches for a linearization.
pub(crate) fn check(calls: &[Call<Op>], budget: usize) -> SearchResult {
    general::search(&Counter, calls, budget)
}

/// `add` with an amount, and `read`. An absent counter reads as 0.
pub(super) fn op(call: &RecordedCall<'_>, _: &mut Interner) -> Result<Op, UnsupportedOperation> {
    let number = |text: Option<&str>| text.map_or(Ok(0), |text| text.parse().map_err(|_| call.unsupported()));
    match (call.function, call.arguments, call.results) {
        ("add", [amount], _) => Ok(Op::Add(number(*amount)?)),
        ("read", _, results) => Ok(Op::Read(number(results.first().copied().flatten())?)),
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
        for amounts in [1..=1, -1..=2] {
            let draw = |rng: &mut rand_chacha::ChaCha8Rng| if rng.random_bool(0.5) {
                Op::Add(rng.random_range(amounts.clone()))
                } else {
                Op::Read(rng.random_range(0..4))
            };
            compare(&Counter, draw, check);
        }
    }
}
