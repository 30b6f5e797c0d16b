//! Checks linearizability of the calls on one object by search, for any data type with a [`Model`].
//!
//! The problem is NP-complete (Gibbons and Korach 1997), so the search has a budget. [`SearchResult::Linearizable`] and
//! [`SearchResult::NotLinearizable`] are proved. A model speeds the search up by declaring the [`Kind`] of its calls; without it the
//! search is slower but just as exact.

mod beam;
mod bits;
mod configuration;
mod deferred;
mod explore;
mod sweep;

#[cfg(test)]
pub(super) mod brute_force;

use std::cell::Cell;
use std::hash::Hash;

/// The end of a call of unknown outcome: it may take effect at any time after its start, or never.
pub(crate) const NEVER: i64 = i64::MAX;

/// A call with its times. Two calls are concurrent unless one ended strictly before the other started.
#[derive(Debug, Clone)]
pub(crate) struct Call<O> {
    pub(crate) start: i64,
    /// [`NEVER`] if the outcome is unknown.
    pub(crate) end: i64,
    /// The request with its result.
    pub(crate) op: O,
}

impl<O> Call<O> {
    pub(crate) fn is_unknown(&self) -> bool {
        self.end == NEVER
    }
}

/// A property of a call that holds in every state. A wrong kind leads to wrong results; [`Kind::Conditional`] is always correct.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Never changes the state: a read.
    Observation,
    /// Always possible, with a new state that does not depend on the old one: a write.
    Overwrite,
    /// Always possible: an append whose result does not depend on the state.
    Blind,
    /// Anything else.
    Conditional,
}

/// The sequential specification of a data type.
pub(crate) trait Model {
    /// A call with its result. Equal ones are interchangeable.
    type Op: Clone + Eq + Hash;
    type State: Clone + Eq + Hash;

    fn init(&self) -> Self::State;

    /// The state after `op`; `None` if `op` cannot have this result in `state`.
    fn step(&self, state: &Self::State, op: &Self::Op) -> Option<Self::State>;

    fn kind(&self, _op: &Self::Op) -> Kind {
        Kind::Conditional
    }

    /// Whether blind changes may lead from this state to one in which this observation is possible.
    fn may_lead_to(&self, _state: &Self::State, _observation: &Self::Op) -> bool {
        true
    }

    /// Whether no observation or conditional call is possible in this state and those after it, until an overwrite. Any other state
    /// allows at least as much, so the search keeps few of these.
    fn is_dead_end(&self, _state: &Self::State) -> bool {
        false
    }
}

/// The result of a search.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SearchResult {
    /// A linearization exists.
    Linearizable,
    /// No linearization exists. The history up to the completion of this call is the shortest one without a linearization.
    NotLinearizable {
        /// Index of the call.
        stuck_at: usize,
    },
    /// The budget was spent before the search finished.
    BudgetSpent,
}

/// Searches for a linearization, in at most `budget` configurations.
pub(crate) fn search<M: Model>(model: &M, calls: &[Call<M::Op>], budget: usize) -> SearchResult {
    let events = sweep::events(model, calls);
    let mut remaining = budget;
    let found = beam::search::<M, 1>(model, calls, &events, &mut remaining)
        .or_else(|| beam::search::<M, 4>(model, calls, &events, &mut remaining))
        .or_else(|| beam::search::<M, 32>(model, calls, &events, &mut remaining))
        .unwrap_or(SearchResult::BudgetSpent);
    // A search that gave up counts as the whole budget.
    let taken = if found == SearchResult::BudgetSpent { budget } else { budget - remaining };
    STEPS.set(STEPS.get().saturating_add(taken));
    found
}

thread_local! {
    /// Steps of all searches on this thread.
    static STEPS: Cell<usize> = const { Cell::new(0) };
}

/// Runs searches whose steps count against no budget.
pub(crate) fn uncounted<T>(work: impl FnOnce() -> T) -> T {
    let before = STEPS.get();
    let result = work();
    STEPS.set(before);
    result
}

/// Returns the result of `work`, and the steps of all searches in it.
pub(crate) fn steps_of<T>(work: impl FnOnce() -> T) -> (T, usize) {
    let before = STEPS.replace(0);
    let result = work();
    let steps = STEPS.get();
    STEPS.set(before.saturating_add(steps));
    (result, steps)
}
