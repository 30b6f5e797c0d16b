//! A beam search with backtracking: it keeps few configurations, and more only where few are not enough.
//!
//! If a history is linearizable, a few configurations usually lead to a linearization. If none of them can continue, the search goes
//! back to a checkpoint and retries with a larger width, first to a recent checkpoint and finally to the start. Only a search that has
//! dropped no configuration since the start proves that a history is not linearizable.

use std::collections::VecDeque;

use super::configuration::Configuration;
use super::sweep::{CallEvent, Stop, Sweep};
use super::{Call, Model, SearchResult};

/// The number of configurations per state that are kept at first, and its growth factor after each dead end.
const INITIAL_WIDTH: usize = 1;
const WIDTH_GROWTH: usize = 4;

/// The number of events between checkpoints. Tests have short histories, so they make one after each event.
const CHECKPOINT_EVERY: usize = if cfg!(test) { 1 } else { 32 };

/// The number of checkpoints that are kept, besides the start.
const CHECKPOINTS_MAX: usize = 16;

/// The limits of a search.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    /// The number of configurations that may still be tried.
    pub(super) budget: usize,
    /// The number of configurations per state that are kept.
    pub(super) width: usize,
}

/// The state of the search after some events.
struct Checkpoint<'a, M: Model, const W: usize> {
    /// The number of events so far.
    at: usize,
    sweep: Sweep<'a, M, W>,
    configurations: Vec<Configuration<M::State, W>>,
}

impl<M: Model, const W: usize> Checkpoint<'_, M, W> {
    fn copy(&self) -> Self {
        Self { at: self.at, sweep: self.sweep.copy(), configurations: self.configurations.clone() }
    }
}

/// `None` if more than `64 * W` calls are open at once.
pub(super) fn search<M: Model, const W: usize>(
    model: &M,
    calls: &[Call<M::Op>],
    events: &[CallEvent],
    budget: &mut usize,
) -> Option<SearchResult> {
    let limits = Limits { budget: *budget, width: INITIAL_WIDTH };
    let sweep = Sweep::<M, W>::new(model, calls, limits);
    let configurations = vec![Configuration::new(model.init())];
    let start = Checkpoint { at: 0, sweep, configurations };
    let mut checkpoints = VecDeque::new();
    let mut current = start.copy();
    // The width is reset only when the search gets further than before. Otherwise it could alternate between two checkpoints forever.
    let (mut furthest, mut failures) = (0, 0);
    while let Some(event) = events.get(current.at) {
        if current.at > furthest {
            (current.sweep.limits.width, failures) = (INITIAL_WIDTH, 0);
        }
        if current.at.is_multiple_of(CHECKPOINT_EVERY) {
            checkpoints.push_back(current.copy());
            if checkpoints.len() > CHECKPOINTS_MAX {
                checkpoints.pop_front();
            }
        }
        let stop = current.sweep.advance(*event, &mut current.configurations);
        *budget = current.sweep.limits.budget;
        match stop {
            None => current.at += 1,
            Some(Stop::TooManyOpen) => return None,
            Some(Stop::BudgetSpent) => return Some(SearchResult::BudgetSpent),
            Some(Stop::DeadEnd) if !current.sweep.is_incomplete => {
                return Some(SearchResult::NotLinearizable { stuck_at: event.call });
            }
            Some(Stop::DeadEnd) => {
                let width = current.sweep.limits.width.saturating_mul(WIDTH_GROWTH);
                (furthest, failures) = (furthest.max(current.at), failures + 1);
                checkpoints.truncate(checkpoints.len().saturating_sub(1 << failures.min(16)));
                current = checkpoints.pop_back().unwrap_or_else(|| start.copy());
                current.sweep.limits = Limits { budget: *budget, width };
            }
        }
    }
    Some(SearchResult::Linearizable)
}
