//! Tracks stalls: periods in which operations were pending and none was answered.
//!
//! Time without pending operations does not count, unless all recent operations failed and the pause is shorter than
//! [`PLAN_PAUSE_MIN`]. In a closed loop there is always a pending operation. Only the time of the load counts.

use record::Nanos;

/// Longer gaps between planned operations are pauses of the plan.
const PLAN_PAUSE_MIN: Nanos = 1_000_000_000;

/// Tracks the longest stall.
#[derive(Debug)]
pub(super) struct StallTracker {
    open_loop: bool,
    /// Start of the current stall, if there is one.
    since: Nanos,
    /// When the last operation ended, answered or not.
    last_end: Nanos,
    /// Whether the last operation ended without an answer.
    failed: bool,
    /// Number of pending operations.
    open: u64,
    /// Length and start of the longest stall.
    longest: (Nanos, Nanos),
}

impl StallTracker {
    /// The first stall may start at `begins`.
    pub(super) fn since(open_loop: bool, begins: Nanos) -> StallTracker {
        StallTracker {
            open_loop,
            since: begins,
            last_end: begins,
            failed: false,
            open: 0,
            longest: (0, begins),
        }
    }

    /// Adds a planned operation.
    pub(super) fn planned(&mut self, at: Nanos) {
        let paused = !self.failed || at.saturating_sub(self.last_end) > PLAN_PAUSE_MIN;
        if self.open_loop && self.open == 0 && paused {
            self.since = self.since.max(at);
            self.failed = false;
        }
        self.open += 1;
    }

    /// Removes an operation that ended during the load.
    pub(super) fn ended(&mut self, at: Nanos, answered: bool) {
        self.open = self.open.saturating_sub(1);
        self.last_end = self.last_end.max(at);
        self.until(at);
        if answered {
            self.since = self.since.max(at);
        }
        self.failed = !answered;
    }

    /// Ends the current stall with the answer to an operation that was never added.
    pub(super) fn answered_from_warmup(&mut self, at: Nanos) {
        if self.is_waiting() {
            self.until(at);
        }
        self.since = self.since.max(at);
    }

    /// Returns length and start of the longest stall, for a load that ended at `at`.
    pub(super) fn finish(mut self, at: Nanos) -> (Nanos, Nanos) {
        if self.is_waiting() {
            self.until(at);
        }
        self.longest
    }

    fn is_waiting(&self) -> bool {
        self.open > 0 || !self.open_loop
    }

    fn until(&mut self, at: Nanos) {
        let length = at.saturating_sub(self.since);
        if length > self.longest.0 {
            self.longest = (length, self.since);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const S: Nanos = 1_000_000_000;

    #[test]
    fn a_stall_lasts_until_the_next_answer() {
        let mut open = StallTracker::since(true, 0);
        open.planned(S);
        open.ended(S + 1, true);
        open.planned(2 * S);
        open.planned(3 * S);
        open.ended(4 * S, false);
        open.ended(6 * S, true);
        assert_eq!(open.finish(20 * S), (4 * S, 2 * S));
        let mut closed = StallTracker::since(false, 0);
        closed.planned(0);
        closed.ended(S, true);
        assert_eq!(closed.finish(5 * S), (4 * S, S), "no answer until the end");
    }

    #[test]
    fn pauses_of_the_plan_are_not_stalls() {
        let mut bursts = StallTracker::since(true, 0);
        for n in 0..4 {
            bursts.planned(n * 10 * S);
            bursts.ended(n * 10 * S + S / 10, n != 1);
        }
        assert_eq!(bursts.finish(60 * S).0, S / 10);
    }

    #[test]
    fn immediate_refusals_do_not_end_a_stall() {
        let mut refused = StallTracker::since(true, 0);
        for n in 0..40 {
            refused.planned(n * S / 10);
            refused.ended(n * S / 10 + 1, false);
        }
        assert_eq!(refused.finish(4 * S).0, 39 * S / 10 + 1);
    }
}
