//! A mutex.

use super::{Interner, RecordedCall, UnsupportedOperation};
use crate::general::{self, Call, Model, SearchResult};

/// A call on the mutex. Holders are numbers; all are equal if the history does not name them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Op {
    /// Possible if the mutex is free.
    Acquire(u32),
    /// Possible for the holder.
    Release(u32),
}

struct Mutex;

impl Model for Mutex {
    type Op = Op;
    /// The holder, if there is one.
    type State = Option<u32>;

    fn init(&self) -> Option<u32> {
        None
    }

    fn step(&self, holder: &Option<u32>, op: &Op) -> Option<Option<u32>> {
        match *op {
            Op::Acquire(by) => holder.is_none().then_some(Some(by)),
            Op::Release(by) => (*holder == Some(by)).then_some(None),
        }
    }
}

/// Searches for a linearization.
pub(crate) fn check(calls: &[Call<Op>], budget: usize) -> SearchResult {
    general::search(&Mutex, calls, budget)
}

/// `acquire` and `release`, with the holder if the history names it.
pub(super) fn op(call: &RecordedCall<'_>, texts: &mut Interner) -> Result<Op, UnsupportedOperation> {
    let holder = call.arguments.first().copied().flatten();
    let holder = holder.map_or(0, |holder| texts.number(holder) + 1);
    match call.function {
        "acquire" => Ok(Op::Acquire(holder)),
        "release" => Ok(Op::Release(holder)),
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
        for holders in [1, 2] {
            let draw = |rng: &mut rand_chacha::ChaCha8Rng| {
                let by = rng.random_range(0..holders);
                if rng.random_bool(0.5) {
                    Op::Acquire(by)
                } else {
                    Op::Release(by)
                }
            };
            compare(&Mutex, draw, check);
        }
    }
}
