//! Finds the smallest scenario that still reproduces a failure.

use crate::convert::Frozen;
use crate::scenario::Scenario;

pub use harness::shrink::{Answer, Injection, Plan, Rule, smallest};

/// A scenario whose faults can be removed and moved.
pub struct Schedule(harness::shrink::Schedule);

impl Schedule {
    /// Splits a scenario into its faults and their times.
    pub fn of(scenario: &Scenario) -> (Schedule, Plan) {
        let (schedule, plan) = harness::shrink::Schedule::of(&scenario.to_working());
        (Schedule(schedule), plan)
    }

    /// The scenario with the times of this plan. Returns nothing if it is invalid, for example because a fault needs a process
    /// that another has killed.
    pub fn scenario(&self, plan: &Plan, about: &str) -> Option<Scenario> {
        Scenario::from_working(self.0.scenario(plan, about)?).ok()
    }
}
