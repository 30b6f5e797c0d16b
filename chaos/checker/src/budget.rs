//! The search budget that all keys share.
//!
//! Keys are checked in parallel, but the result must not depend on the number of threads. So only the steps of earlier keys count
//! against the budget of a key. If the earlier keys that have already finished spent the budget, the key gets no long search. When
//! all keys have finished, the sum over all earlier keys decides.

use std::sync::{Mutex, PoisonError};

/// The budget of all keys together, as a multiple of the budget of one key.
const TOTAL_BUDGET_FACTOR: usize = 10;

/// Uncounted steps per operation, so that a large history of easy keys is always decided.
const FREE_STEPS_PER_OPERATION: usize = 100;

/// Assigns keys to threads in order, each with its budget.
pub(super) struct Budget {
    per_key: usize,
    state: Mutex<State>,
}

struct State {
    next: usize,
    /// Counted steps of the finished keys.
    taken: usize,
}

impl Budget {
    pub(super) fn new(per_key: usize) -> Budget {
        let state = Mutex::new(State { next: 0, taken: 0 });
        Budget { per_key, state }
    }

    /// Adds the steps of the last key, and returns the next key with the total steps of the finished keys, all of which precede it.
    pub(super) fn next_key(&self, taken: usize) -> (usize, usize) {
        // A poisoned lock is harmless: no panic can happen between the two updates.
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.taken = state.taken.saturating_add(taken);
        state.next += 1;
        (state.next - 1, state.taken)
    }

    /// The budget of a key with this many operations, after `taken` steps of earlier keys.
    pub(super) fn allowed(&self, operations: usize, taken: usize) -> usize {
        if self.is_spent(taken) {
            self.per_key.min(FREE_STEPS_PER_OPERATION.saturating_mul(operations))
        } else {
            self.per_key
        }
    }

    /// The steps of a key beyond its uncounted ones.
    pub(super) fn counted(operations: usize, steps: usize) -> usize {
        steps.saturating_sub(FREE_STEPS_PER_OPERATION.saturating_mul(operations))
    }

    /// Whether earlier keys have spent the shared budget, so that only uncounted steps are left.
    pub(super) fn is_spent(&self, taken: usize) -> bool {
        taken >= self.per_key.saturating_mul(TOTAL_BUDGET_FACTOR)
    }
}
