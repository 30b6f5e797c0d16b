//! Whole scenarios on the simulator, which brings its own time and load.

use record::Manifest;
use record::answers::Answer;
use tokio::task::spawn_blocking;

use super::Run;
use super::failure::Failure;
use crate::folder::Observed;
use crate::sim;

/// Simulates a run on a thread of its own, because the simulation never yields and signals have to be handled.
pub(super) async fn run(run: &Run<'_>, manifest: &mut Manifest) -> Result<Observed, Failure> {
    manifest.nodes = sim::nodes(run.scenario);
    let stops = sim::StopConditions::of(&run.scenario.demands, run.options.keep_going);
    let seed = run.options.seed;
    let (scenario, folder, interrupt) = (run.scenario.clone(), run.folder.clone(), run.interrupt.clone());
    let simulated =
        spawn_blocking(move || sim::simulate_and_record(&scenario, seed, stops, &folder, interrupt));
    let record = simulated.await.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()))?;
    if let Some(Answer::Limits(limits)) = record.answers.first() {
        manifest.configuration["cluster"]["store"]["limits"] = serde_json::json!(limits);
    }
    Ok(Observed { record, ..Observed::default() })
}

#[cfg(test)]
mod tests {
    use record::Outcome;
    use scenario::Scenario;
    use tokio::sync::watch;

    use crate::run::{Engine, RunEvent, RunOptions, run};

    /// The interrupt comes from the thread that has started the simulation, as signals do.
    #[tokio::test]
    async fn a_recorded_simulation_can_be_interrupted() {
        let folder = tempfile::tempdir().unwrap();
        let options = RunOptions { engine: Engine::Sim, ..RunOptions::in_folder(folder.path().join("run")) };
        let text = "name: long\nduration: 10m\nworkload: { rate: 1/s }\n";
        let scenario = Scenario::parse("long.yaml", text).unwrap_or_else(|error| panic!("{error}"));
        let (sender, interrupt) = watch::channel(false);
        let on_event = |_: RunEvent| {};
        let run = run(None, &scenario, &options, interrupt, &on_event);
        let (result, _) = tokio::join!(run, async { sender.send_replace(true) });
        assert_eq!(result.verdict().unwrap().outcome, Outcome::Interrupted);
    }
}
