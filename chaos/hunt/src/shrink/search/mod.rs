//! The search for the smallest plan.

use std::time::Duration;

use super::Plan;

/// Whether a plan still reproduces the failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Answer {
    /// The plan reproduces the failure.
    Yes,
    /// The plan does not reproduce the failure, or is invalid.
    No,
    /// The time is up. The search ends.
    Stop,
}

/// Finds the smallest plan that still reproduces a failure, according to `reproduces`. `plan` is known to do so. `broken_at` is the time
/// of the violation in the recorded run, if known: later faults hardly matter.
///
/// If all answers are correct and the search is not stopped, the result is minimal: no single fault can be removed, and no single time
/// halved.
pub(super) async fn smallest(
    plan: Plan,
    broken_at: Option<Duration>,
    reproduces: impl AsyncFnMut(&Plan) -> Answer,
) -> Plan {
    let mut search = Search::new(plan, reproduces);
    if let Some(moment) = broken_at {
        search.try_plan(search.best.until(moment)).await;
    }
    loop {
        let before = search.best.clone();
        search.remove_items(|plan| plan.faults.clone(), Plan::with).await;
        search.shorten_times().await;
        // Shorter times may make a fault unnecessary, and fewer faults may allow shorter times.
        if search.best == before {
            return search.best;
        }
    }
}

/// A search among plans of the type `P`.
pub(super) struct Search<P, F> {
    /// The smallest plan so far that reproduces the failure.
    pub(super) best: P,
    /// Plans that did not reproduce the failure, so that none is tried twice.
    rejected: Vec<P>,
    reproduces: F,
    stopped: bool,
}

impl<P: PartialEq, F: AsyncFnMut(&P) -> Answer> Search<P, F> {
    pub(super) fn new(plan: P, reproduces: F) -> Search<P, F> {
        Search { best: plan, rejected: Vec::new(), reproduces, stopped: false }
    }

    /// Tries a plan, and makes it the best one if it reproduces the failure.
    pub(super) async fn try_plan(&mut self, plan: P) -> bool {
        if self.stopped || plan == self.best || self.rejected.contains(&plan) {
            return false;
        }
        match (self.reproduces)(&plan).await {
            Answer::Yes => self.best = plan,
            Answer::No => {
                self.rejected.push(plan);
                return false;
            }
            Answer::Stop => self.stopped = true,
        }
        !self.stopped
    }

    /// Delta debugging: splits a list of the plan into ever more parts, and tries each part alone and each complement. `items` returns that
    /// list, and `with` the plan with another one.
    pub(super) async fn remove_items<T: Clone>(
        &mut self,
        items: impl Fn(&P) -> Vec<T>,
        with: impl Fn(&P, Vec<T>) -> P,
    ) {
        let mut parts = 2;
        loop {
            let all = items(&self.best);
            if all.len() <= 1 || self.stopped {
                break;
            }
            let size = all.len().div_ceil(parts);
            let alone = all.chunks(size).map(<[T]>::to_vec);
            let complements = (0..all.len())
                .step_by(size)
                .map(|begin| [&all[..begin], &all[(begin + size).min(all.len())..]].concat());
            if self.try_lists(alone, &with).await {
                parts = 2;
            } else if self.try_lists(complements, &with).await {
                parts = (parts - 1).max(2);
            } else if parts < all.len() {
                parts = (2 * parts).min(all.len());
            } else {
                break;
            }
        }
        // The failure may need none of the items.
        self.try_plan(with(&self.best, Vec::new())).await;
    }

    /// Whether one of these lists reproduces the failure. The first one that does is kept.
    async fn try_lists<T>(
        &mut self,
        lists: impl Iterator<Item = Vec<T>>,
        with: &impl Fn(&P, Vec<T>) -> P,
    ) -> bool {
        for list in lists {
            if self.try_plan(with(&self.best, list)).await {
                return true;
            }
        }
        false
    }
}

impl<F: AsyncFnMut(&Plan) -> Answer> Search<Plan, F> {
    /// Halves all times together as long as possible, then each one separately.
    async fn shorten_times(&mut self) {
        while self.try_plan(self.best.halved(None)).await {}
        for time in 0..self.best.times() {
            while self.try_plan(self.best.halved(Some(time))).await {}
        }
    }
}

#[cfg(test)]
mod tests;
