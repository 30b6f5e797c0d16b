//! Checks linearizability by brute force, for comparison with the search.

use std::collections::HashSet;

use super::{Call, Model, NEVER};

/// The sets of calls that were tried, each with the state after them.
type Tried<M> = HashSet<(u32, <M as Model>::State)>;

/// Whether a few calls are linearizable, by trying every order.
pub(crate) fn is_linearizable<M: Model>(model: &M, calls: &[Call<M::Op>]) -> bool {
    fn go<M: Model>(
        model: &M,
        calls: &[Call<M::Op>],
        done: u32,
        state: M::State,
        tried: &mut Tried<M>,
    ) -> bool {
        let open = |n: &usize| done & (1 << n) == 0;
        let earliest_end = (0..calls.len()).filter(open).map(|n| calls[n].end).min();
        let Some(earliest_end) = earliest_end.filter(|end| *end != NEVER) else {
            return true;
        };
        if !tried.insert((done, state.clone())) {
            return false;
        }
        let mut next = (0..calls.len()).filter(open).filter(|n| calls[*n].start <= earliest_end);
        next.any(|n| {
            let state = model.step(&state, &calls[n].op);
            state.is_some_and(|state| go(model, calls, done | 1 << n, state, tried))
        })
    }
    go(model, calls, 0, model.init(), &mut HashSet::new())
}

/// The calls as known at `time`: the outcome of those that had not completed is unknown.
pub(crate) fn known_at<O: Clone>(calls: &[Call<O>], time: i64) -> Vec<Call<O>> {
    let begun = calls.iter().filter(|call| call.start <= time);
    let as_known =
        begun.map(|call| Call { end: if call.end > time { NEVER } else { call.end }, ..call.clone() });
    as_known.collect()
}
