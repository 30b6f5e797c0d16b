//! Runs a scenario on the server's own replica, log and snapshots, in one thread and in simulated time. The scenario and a seed decide
//! everything.

use crate::convert::Frozen;
use crate::scenario::{Demands, Scenario, ScenarioSpec};

pub use harness::sim::{Coverage, Simulated};

/// Why the simulator cannot run this scenario, one sentence for each reason.
pub fn refusals(scenario: &Scenario) -> Vec<String> {
    harness::sim::refusals(&scenario.to_working())
}

/// Simulates a scenario with one seed. The run ends at the first broken invariant. With `keep_going` it ignores them, and is judged only
/// by the checks for real processes. After a [refusal](refusals), the outcome is an error.
pub fn simulate(scenario: &Scenario, seed: u64, keep_going: bool) -> Simulated {
    harness::sim::simulate(&scenario.to_working(), seed, keep_going)
}

/// Like [`simulate`], for any scenario, and with the checks that are demanded.
pub fn simulate_demanding(
    (scenario, demands): (&ScenarioSpec, &Demands),
    seed: u64,
    keep_going: bool,
) -> Simulated {
    harness::sim::simulate(
        &scenario.to_working().demanding(demands.clone()),
        seed,
        keep_going,
    )
}
