//! One run: start a cluster, load it, inject faults, heal them, check the results, and clean up.
//!
//! Whatever goes wrong, the run heals its faults, ends every process it started, and writes its record.

use std::path::PathBuf;

use loadgen::place::Inventory;
use reports::record::Verdict;
use tokio::sync::watch;

use crate::convert::Frozen;
use crate::scenario::{Demands, Scenario, ScenarioSpec};

pub use harness::runner::{
    Engine, FaultStep, HealError, Healed, PLACE_FILE, RunError, RunEvent, RunOptions, SCENARIO_FILE, heal,
    unhealed,
};

/// The result of a run.
#[derive(Debug)]
pub struct RunResult {
    /// Directory with the record of the run.
    pub folder: PathBuf,
    /// Outcome, reason and checks.
    pub verdict: Verdict,
}

/// Runs `scenario`. When `interrupt` turns true, the load stops, all faults are healed, and the data collected so far
/// is checked.
pub async fn run(
    scenario: &Scenario,
    options: &RunOptions,
    interrupt: watch::Receiver<bool>,
    on_event: &(dyn Fn(RunEvent) + Send + Sync),
) -> Result<RunResult, RunError> {
    run_in(None, scenario, options, interrupt, on_event).await
}

/// Like [`run()`], but real nodes run in `place` if one is given. The options `toxiproxy` and `proxy_api` then
/// have no effect.
pub async fn run_in(
    place: Option<&Inventory>,
    scenario: &Scenario,
    options: &RunOptions,
    interrupt: watch::Receiver<bool>,
    on_event: &(dyn Fn(RunEvent) + Send + Sync),
) -> Result<RunResult, RunError> {
    run_demanding(
        place,
        (scenario, &Demands::default()),
        options,
        interrupt,
        on_event,
    )
    .await
}

/// Like [`run_in`], but the run also fails if it does not meet the demands, such as the checks that the file of the scenario
/// [names](Demands::named_in).
pub async fn run_demanding(
    place: Option<&Inventory>,
    (scenario, demands): (&Scenario, &Demands),
    options: &RunOptions,
    interrupt: watch::Receiver<bool>,
    on_event: &(dyn Fn(RunEvent) + Send + Sync),
) -> Result<RunResult, RunError> {
    run_spec(place, (&scenario.spec(), demands), options, interrupt, on_event).await
}

/// Like [`run_demanding`], for any scenario.
pub async fn run_spec(
    place: Option<&Inventory>,
    (scenario, demands): (&ScenarioSpec, &Demands),
    options: &RunOptions,
    interrupt: watch::Receiver<bool>,
    on_event: &(dyn Fn(RunEvent) + Send + Sync),
) -> Result<RunResult, RunError> {
    let scenario = scenario.to_working().demanding(demands.clone());
    let executed = harness::runner::run(place, &scenario, options, interrupt, on_event).await;
    Ok(RunResult {
        folder: options.folder.clone(),
        verdict: executed.verdict()?,
    })
}
