//! Decides which fault to inject or heal next.
//!
//! The schedule knows only the plan, the time, and whether conditions hold, so it can be tested without a cluster or a clock. Times
//! count from the start of the load.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::PlannedFault;
use crate::monitor::SAMPLE_INTERVAL;
use crate::syntax::Condition;

/// What to do with a fault in the plan.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FaultAction {
    Inject,
    /// The fault's `when` condition did not hold in time.
    GiveUp,
    /// `early` if its `until` condition holds.
    Heal {
        early: bool,
    },
}

/// What the caller has to do next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Next {
    /// Perform this action for the fault with this index in the plan.
    Do(FaultAction, usize),
    /// Wait until this time, then ask again.
    Wait(Duration),
    /// Nothing: the schedule is complete.
    Over,
}

/// How long a fault waits for a target that depends on the leader.
const TARGET_TIMEOUT: Duration = Duration::from_secs(3);

pub(crate) struct Schedule<'a> {
    plan: &'a [PlannedFault],
    /// The length of the run.
    length: Duration,
    steps: BTreeSet<(Duration, StepKind, usize)>,
    /// When each fault without a matching target was first due.
    without_target_since: BTreeMap<usize, Duration>,
}

/// Steps that are due at the same time run in this order: healing comes before new injections.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum StepKind {
    Heal,
    /// Healing has begun but is not complete.
    RetryHeal,
    Inject,
    /// The deadline of a `when` condition.
    ConditionTimeout,
}

impl<'a> Schedule<'a> {
    /// A schedule for all faults in `plan`.
    pub(crate) fn new(plan: &'a [PlannedFault], length: Duration) -> Schedule<'a> {
        let faults = plan.iter().enumerate();
        Schedule {
            plan,
            length,
            steps: faults.map(|(number, fault)| (fault.at, StepKind::Inject, number)).collect(),
            without_target_since: BTreeMap::new(),
        }
    }

    /// The next step at time `now`. `holds` evaluates a condition.
    pub(crate) fn next(&mut self, now: Duration, holds: impl Fn(Condition) -> bool) -> Next {
        let is_triggered = |step: &&(Duration, StepKind, usize)| self.condition(step).is_some_and(&holds);
        if let Some(&step) = self.steps.iter().find(is_triggered) {
            self.steps.remove(&step);
            let action = if step.1 == StepKind::Heal {
                FaultAction::Heal { early: true }
            } else {
                FaultAction::Inject
            };
            return Next::Do(action, step.2);
        }
        while let Some(&(at, kind, number)) = self.steps.first() {
            if at > now {
                let waits = self.steps.iter().any(|step| self.condition(step).is_some());
                return Next::Wait(if waits { at.min(now + SAMPLE_INTERVAL) } else { at });
            }
            self.steps.pop_first();
            let fault = &self.plan[number];
            match kind {
                StepKind::Heal | StepKind::RetryHeal => {
                    return Next::Do(FaultAction::Heal { early: false }, number);
                }
                StepKind::ConditionTimeout => return Next::Do(FaultAction::GiveUp, number),
                StepKind::Inject if fault.when.is_some_and(|when| !holds(when)) => {
                    // The latest start at which the whole fault still fits into the run.
                    let latest = self.length.saturating_sub(fault.length).max(now);
                    self.steps.insert((latest, StepKind::ConditionTimeout, number));
                }
                StepKind::Inject => return Next::Do(FaultAction::Inject, number),
            }
        }
        Next::Over
    }

    /// Schedules the end of a fault that was injected, fully or partly, at `injected`.
    pub(crate) fn schedule_heal(&mut self, number: usize, injected: Duration) {
        let fault = &self.plan[number];
        let end = (injected + fault.length).max(fault.end());
        let is_new = self.steps.insert((end, StepKind::Heal, number));
        assert!(is_new, "fault {number} was injected twice");
    }

    /// Retries a fault that has no target yet. Returns false once [`TARGET_TIMEOUT`] has passed.
    pub(crate) fn retry_targeting(&mut self, number: usize, now: Duration) -> bool {
        let since = *self.without_target_since.entry(number).or_insert(now);
        let waits = now < since + TARGET_TIMEOUT;
        if waits {
            self.steps.insert((now + SAMPLE_INTERVAL, StepKind::Inject, number));
        }
        waits
    }

    /// Checks again soon whether a fault has healed.
    pub(crate) fn retry_heal(&mut self, number: usize, now: Duration) {
        self.steps.insert((now + SAMPLE_INTERVAL, StepKind::RetryHeal, number));
    }

    /// Faults that are still waiting for a condition.
    pub(crate) fn waiting(&self) -> impl Iterator<Item = usize> {
        let waiting = self.steps.iter().filter(|(_, kind, _)| *kind == StepKind::ConditionTimeout);
        waiting.map(|(_, _, number)| *number)
    }

    /// The condition that triggers a step before its time, if any.
    fn condition(&self, (_, kind, number): &(Duration, StepKind, usize)) -> Option<Condition> {
        match kind {
            StepKind::Heal => self.plan[*number].until,
            StepKind::ConditionTimeout => self.plan[*number].when,
            StepKind::Inject | StepKind::RetryHeal => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;
    use crate::file::Scenario;

    fn plan(faults: &str) -> Vec<PlannedFault> {
        let text = format!("name: test\nduration: 30s\nfaults:\n{faults}");
        Scenario::parse("test.yaml", &text).unwrap_or_else(|error| panic!("{error}")).expand()
    }

    /// All actions with the second at which they are due, if conditions hold from second `from` on.
    fn timeline(plan: &[PlannedFault], from: u64) -> Vec<(u64, FaultAction, usize)> {
        let now = Cell::new(Duration::ZERO);
        let mut schedule = Schedule::new(plan, Duration::from_secs(30));
        let mut timeline = Vec::new();
        loop {
            match schedule.next(now.get(), |_| now.get() >= Duration::from_secs(from)) {
                Next::Over => return timeline,
                Next::Wait(until) => {
                    assert!(until > now.get());
                    now.set(until);
                }
                Next::Do(action, number) => {
                    timeline.push((now.get().as_secs(), action, number));
                    if action == FaultAction::Inject {
                        schedule.schedule_heal(number, now.get());
                    }
                }
            }
        }
    }

    const ON_TIME: FaultAction = FaultAction::Heal { early: false };
    const EARLY: FaultAction = FaultAction::Heal { early: true };

    #[test]
    fn faults_overlap_and_heal_before_the_next_is_injected() {
        let plan = plan(
            "- kill: { target: n1, at: 1s, for: 4s }\n- pause: { target: n2, at: 5s, for: 2s }\n\
             - latency: { target: n3, delay: 1ms, at: 2s, for: 1s }\n- snapshot: { target: n3, at: 5s }\n",
        );
        let (kill, latency, pause, snapshot) = (0, 1, 2, 3);
        assert_eq!(
            timeline(&plan, 99),
            [
                (1, FaultAction::Inject, kill),
                (2, FaultAction::Inject, latency),
                (3, ON_TIME, latency),
                (5, ON_TIME, kill),
                (5, FaultAction::Inject, pause),
                (5, FaultAction::Inject, snapshot),
                (5, ON_TIME, snapshot),
                (7, ON_TIME, pause),
            ]
        );
    }

    #[test]
    fn a_fault_waits_for_its_condition_while_it_fits_into_the_run() {
        let plan = plan("- kill: { target: n1, at: 3s, for: 4s, when: leader == n1 }\n");
        assert_eq!(timeline(&plan, 1), [(3, FaultAction::Inject, 0), (7, ON_TIME, 0)]);
        assert_eq!(timeline(&plan, 10), [(10, FaultAction::Inject, 0), (14, ON_TIME, 0)]);
        assert_eq!(timeline(&plan, 27), [(26, FaultAction::GiveUp, 0)]);
        let mut schedule = Schedule::new(&plan, Duration::from_secs(30));
        assert_eq!(schedule.waiting().count(), 0);
        schedule.next(Duration::from_secs(4), |_| false);
        assert_eq!(schedule.waiting().collect::<Vec<_>>(), [0]);
    }

    #[test]
    fn a_fault_without_a_target_does_not_delay_others() {
        let plan = plan(
            "- kill: { target: all, at: 1s, for: 1s }\n- latency: { target: leader, delay: 1ms, at: 1500ms, for: 1s }\n",
        );
        let mut schedule = Schedule::new(&plan, Duration::from_secs(30));
        let at = Duration::from_millis;
        assert_eq!(schedule.next(at(1000), |_| true), Next::Do(FaultAction::Inject, 0));
        schedule.schedule_heal(0, at(1000));
        assert_eq!(schedule.next(at(1500), |_| true), Next::Do(FaultAction::Inject, 1));
        assert!(schedule.retry_targeting(1, at(1500)));
        assert_eq!(schedule.next(at(1500), |_| true), Next::Wait(at(1550)));
        assert_eq!(schedule.next(at(2000), |_| true), Next::Do(FaultAction::Inject, 1));
        assert!(schedule.retry_targeting(1, at(2000)));
        assert_eq!(schedule.next(at(2000), |_| true), Next::Do(ON_TIME, 0));
        assert!(!schedule.retry_targeting(1, at(4500)), "three seconds are enough");
    }

    #[test]
    fn a_condition_ends_a_fault_early() {
        let plan = plan("- pause: { target: n1, at: 3s, for: 9s, until: follower_lag > 10 }\n");
        assert_eq!(timeline(&plan, 5), [(3, FaultAction::Inject, 0), (5, EARLY, 0)]);
        assert_eq!(timeline(&plan, 20), [(3, FaultAction::Inject, 0), (12, ON_TIME, 0)]);
    }
}
