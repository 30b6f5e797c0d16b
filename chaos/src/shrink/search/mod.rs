//! The search for the smallest plan.

use std::collections::HashSet;
use std::time::Duration;

use super::Plan;

/// Whether a plan still reproduces the failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    /// It does.
    Yes,
    /// It does not, or it is invalid.
    No,
    /// The time is up. The search ends.
    Stop,
}

/// Finds the smallest plan that still reproduces a failure, according to `reproduces`. `plan` is known to do so. `broken_at` is the time
/// of the violation in the recorded run, if known: later faults hardly matter.
///
/// If all answers are correct and the search is not stopped, the result is minimal: no single fault can be removed, and no single time
/// halved.
pub async fn smallest(
    plan: Plan,
    broken_at: Option<Duration>,
    reproduces: impl AsyncFnMut(&Plan) -> Answer,
) -> Plan {
    let mut search = Search {
        best: plan,
        rejected: HashSet::new(),
        reproduces,
        stopped: false,
    };
    if let Some(moment) = broken_at {
        search.try_plan(search.best.until(moment)).await;
    }
    loop {
        let before = search.best.clone();
        search.remove_faults().await;
        search.shorten_times().await;
        // Shorter times may make a fault unnecessary, and fewer faults may allow shorter times.
        if search.best == before {
            return search.best;
        }
    }
}

struct Search<F> {
    /// The smallest plan so far that reproduces the failure.
    best: Plan,
    /// Plans that did not, so that none is tried twice.
    rejected: HashSet<Plan>,
    reproduces: F,
    stopped: bool,
}

impl<F: AsyncFnMut(&Plan) -> Answer> Search<F> {
    /// Tries a plan, and makes it the best one if it reproduces the failure.
    async fn try_plan(&mut self, plan: Plan) -> bool {
        if self.stopped || plan == self.best || self.rejected.contains(&plan) {
            return false;
        }
        match (self.reproduces)(&plan).await {
            Answer::Yes => self.best = plan,
            Answer::No => {
                self.rejected.insert(plan);
                return false;
            }
            Answer::Stop => self.stopped = true,
        }
        !self.stopped
    }

    /// Delta debugging: splits the faults into ever more parts, and tries each part alone and each complement.
    async fn remove_faults(&mut self) {
        let mut parts = 2;
        while self.best.faults.len() > 1 && !self.stopped {
            let count = self.best.faults.len();
            if self.keep_one_part(parts).await {
                parts = 2;
            } else if self.remove_one_part(parts).await {
                parts = (parts - 1).max(2);
            } else if parts < count {
                parts = (2 * parts).min(count);
            } else {
                break;
            }
        }
        // The failure may need no fault at all.
        self.try_plan(self.best.with(Vec::new())).await;
    }

    async fn keep_one_part(&mut self, parts: usize) -> bool {
        let faults = self.best.faults.clone();
        for part in faults.chunks(faults.len().div_ceil(parts)) {
            if self.try_plan(self.best.with(part.to_vec())).await {
                return true;
            }
        }
        false
    }

    async fn remove_one_part(&mut self, parts: usize) -> bool {
        let faults = self.best.faults.clone();
        let size = faults.len().div_ceil(parts);
        for begin in (0..faults.len()).step_by(size) {
            let end = (begin + size).min(faults.len());
            if self
                .try_plan(self.best.with([&faults[..begin], &faults[end..]].concat()))
                .await
            {
                return true;
            }
        }
        false
    }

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
