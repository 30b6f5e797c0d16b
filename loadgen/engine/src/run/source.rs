//! The source of operations: a plan with two cursors, or the clients of a closed loop.
//!
//! One cursor notices arrivals as soon as they are due, which measures the generator's own lateness. The other starts
//! them, possibly later if the limit of operations in flight is reached. So a backlog of any length needs almost no
//! memory.

use std::collections::VecDeque;
use std::time::Duration;

use record::Nanos;

use super::LoadConfig;
use crate::clock::nanos;
use crate::schedule::{Arrivals, Schedule};

/// Most times of noticing that are kept for waiting arrivals. Beyond that, later arrivals count as noticed with the
/// last of these: their queueing delay is then too long, but the scheduler's lateness stays correct.
const NOTICE_TIMES_MAX: usize = 100_000;

/// Most arrivals noticed or dropped before other tasks on the thread, such as signal handling, get a turn.
pub(super) const ARRIVALS_PER_ROUND_MAX: usize = 10_000;

/// The source of operations.
#[derive(Debug)]
pub(super) enum Source {
    /// An open loop with a plan.
    Planned(Box<Plan>),
    /// A closed loop: each client waits for its answer. `next` is the number of the next operation, `stride` the
    /// distance to the one after it.
    Closed { clients: usize, next: u64, stride: u64 },
}

/// A plan and the progress through it.
#[derive(Debug)]
pub(super) struct Plan {
    noticed: Schedule,
    started: Schedule,
    /// Position of the first arrival noticed at a time, and that time.
    notices: VecDeque<(u64, Nanos)>,
    catch_up: CatchUp,
    /// If arrivals were dropped from the end of the plan: when the next ones would have been due.
    pub(super) ends_early: Option<Nanos>,
}

/// An arrival that is due.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct DueArrival {
    /// Number of the operation in the whole plan.
    pub(super) number: u64,
    /// Position among the arrivals of this generator, from zero.
    pub(super) position: u64,
    /// Planned time, since the start of the plan.
    pub(super) at: Nanos,
    /// When it was noticed, on the run's clock.
    pub(super) noticed_at: Nanos,
}

/// Limits how fast a backlog is drained.
#[derive(Debug, Clone, Copy)]
struct CatchUp {
    factor: f64,
    /// Arrivals noticed and started when the backlog began.
    since: Option<(u64, u64)>,
}

impl Source {
    /// The source for this configuration.
    pub(super) fn from_config(config: &LoadConfig) -> Source {
        let length = config.warmup + config.duration;
        let share = config.share.unwrap_or_default();
        let plan = config.plan().schedule(length, config.seed);
        match plan.map(|plan| plan.split(share.index, share.of)) {
            Some(plan) => Source::Planned(Box::new(Plan {
                noticed: plan.clone(),
                started: plan,
                notices: VecDeque::new(),
                ends_early: None,
                catch_up: CatchUp { factor: config.catch_up, since: None },
            })),
            None => Source::Closed {
                clients: match config.arrivals {
                    Arrivals::Closed { clients } => share.part_of(clients),
                    _ => unreachable!("every other kind of arrivals has a plan"),
                },
                next: share.index,
                stride: share.of,
            },
        }
    }

    /// Arrivals noticed but not started.
    pub(super) fn backlog(&self) -> u64 {
        match self {
            Source::Planned(plan) => plan.backlog(),
            Source::Closed { .. } => 0,
        }
    }

    /// When the next arrival is due, since the start of the plan.
    pub(super) fn next_at(&self) -> Option<Nanos> {
        match self {
            Source::Planned(plan) => plan.noticed.peek().map(|arrival| arrival.at),
            Source::Closed { .. } => None,
        }
    }
}

impl Plan {
    /// Number of arrivals noticed so far.
    pub(super) fn noticed(&self) -> u64 {
        self.noticed.taken()
    }

    pub(super) fn backlog(&self) -> u64 {
        self.noticed.taken() - self.started.taken()
    }

    /// Notices the arrivals due at `elapsed`, and calls `each` with their planned times. `now` is recorded as the time
    /// of noticing. After [`ARRIVALS_PER_ROUND_MAX`] arrivals it stops early and returns the time reached. If `each` returns false, that was
    /// the last arrival of the plan.
    pub(super) fn notice(
        &mut self,
        elapsed: Nanos,
        now: Nanos,
        mut each: impl FnMut(Nanos) -> bool,
    ) -> Option<Nanos> {
        let first = self.noticed.taken();
        let mut reached = None;
        for _ in 0..ARRIVALS_PER_ROUND_MAX {
            reached = self.noticed.pop_due(elapsed).map(|arrival| arrival.at);
            let Some(at) = reached else { break };
            if !each(at) {
                // The rest of a burst is due at the same moment.
                let later = self.noticed.clone().find(|next| next.at > at);
                self.ends_early = later.map(|next| next.at);
                self.noticed.cut(0);
                reached = None;
                break;
            }
        }
        if self.noticed.taken() > first && self.notices.len() < NOTICE_TIMES_MAX {
            self.notices.push_back((first, now));
        }
        reached
    }

    /// The next due arrival, if the catch-up pace allows it.
    pub(super) fn take_paced(&mut self) -> Option<DueArrival> {
        let (noticed, started) = (self.noticed.taken(), self.started.taken());
        if started == noticed {
            self.catch_up.since = None;
            return None;
        }
        if !self.catch_up.allows(noticed, started) {
            return None;
        }
        self.take()
    }

    /// The next due arrival, regardless of the pace.
    pub(super) fn take(&mut self) -> Option<DueArrival> {
        if self.started.taken() == self.noticed.taken() {
            return None;
        }
        let position = self.started.taken();
        let arrival = self.started.next()?;
        while self.notices.get(1).is_some_and(|(first, _)| *first <= position) {
            self.notices.pop_front();
        }
        let noticed_at = self.notices.front().map_or(0, |(_, noticed_at)| *noticed_at);
        Some(DueArrival { number: arrival.number, position, at: arrival.at, noticed_at })
    }

    /// Records that the limit was reached: arrivals that wait now are a backlog.
    pub(super) fn limit_reached(&mut self) {
        let (noticed, started) = (self.noticed.taken(), self.started.taken());
        if noticed > started {
            self.catch_up.since.get_or_insert((noticed, started));
        }
    }
}

impl CatchUp {
    fn allows(&self, noticed: u64, started: u64) -> bool {
        let Some((noticed_then, started_then)) = self.since else {
            return true;
        };
        if self.factor.is_infinite() {
            return true;
        }
        let attempt_completed = (noticed - noticed_then) as f64;
        ((started - started_then) as f64) < attempt_completed * self.factor
    }
}

/// Length of the plan, warm-up included.
pub(super) fn plan_length(config: &LoadConfig) -> Nanos {
    nanos(config.warmup.saturating_add(config.duration).min(Duration::from_nanos(u64::MAX / 4)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::Rate;

    const MS: Nanos = 1_000_000;

    fn plan(catch_up: f64) -> Plan {
        let config = LoadConfig {
            arrivals: Arrivals::Constant { rate: Rate::per_second(1000) },
            duration: Duration::from_secs(10),
            catch_up,
            ..LoadConfig::default()
        };
        match Source::from_config(&config) {
            Source::Planned(plan) => *plan,
            Source::Closed { .. } => unreachable!(),
        }
    }

    #[test]
    fn each_arrival_has_its_time_of_noticing() {
        let mut plan = plan(f64::INFINITY);
        let mut planned = Vec::new();
        plan.notice(3 * MS, 100, |at| {
            planned.push(at);
            true
        });
        plan.notice(5 * MS, 200, |at| {
            planned.push(at);
            true
        });
        plan.notice(5 * MS, 300, |_| panic!("nothing is due"));
        assert_eq!(planned, [0, MS, 2 * MS, 3 * MS, 4 * MS, 5 * MS]);
        let noticed_at: Vec<_> = std::iter::from_fn(|| plan.take_paced()).map(|due| due.noticed_at).collect();
        assert_eq!(noticed_at, [100, 100, 100, 100, 200, 200]);
        assert_eq!(plan.backlog(), 0);
    }

    #[test]
    fn a_backlog_is_drained_at_the_configured_pace() {
        let mut plan = plan(2.0);
        plan.notice(99 * MS, 0, |_| true);
        plan.limit_reached();
        assert!(plan.take_paced().is_none(), "no new arrival");
        plan.notice(109 * MS, 0, |_| true);
        let started = std::iter::from_fn(|| plan.take_paced()).count();
        assert_eq!(started, 20, "two for each of ten new arrivals");
        plan.notice(2 * 99 * MS + MS, 0, |_| true);
        while plan.take_paced().is_some() {}
        assert_eq!(plan.backlog(), 0);
        plan.notice(300 * MS, 0, |_| true);
        assert_eq!(std::iter::from_fn(|| plan.take_paced()).count(), 101, "no backlog: starts as planned");
    }

    #[test]
    fn without_a_pace_the_whole_backlog_starts_at_once() {
        let mut plan = plan(f64::INFINITY);
        plan.notice(99 * MS, 0, |_| true);
        plan.limit_reached();
        assert_eq!(std::iter::from_fn(|| plan.take_paced()).count(), 100);
    }
}
