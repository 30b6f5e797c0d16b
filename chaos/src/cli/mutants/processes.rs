//! The part of `chaos mutants` with real processes. It shows whether real clients and faults find the same bugs as simulated ones.

use std::error::Error;
use std::time::Instant;

use hunt::mutants::ProcessRuns;
use judge::symptom::Symptom;
use record::{Outcome, default_run_path, unix_time_ms};
use runner;

use super::Session;
use crate::cli::print_stderr;
use crate::cli::recorded_run::parse;
use crate::cli::run::options;
use crate::cli::selection::SelectedScenario;

/// Runs the scenario with each bug in turn, until each is found or the budget is spent. Only the folders of finds are kept.
pub(super) fn run(
    session: &Session<'_>,
    selected: &SelectedScenario,
    bugs: &[String],
) -> Result<Vec<ProcessRuns>, Box<dyn Error>> {
    let untried = |id: &String| ProcessRuns { id: id.clone(), ..ProcessRuns::default() };
    let (mut all, started): (Vec<ProcessRuns>, _) = (bugs.iter().map(untried).collect(), Instant::now());
    for _ in 0..session.arguments.seeds {
        for bug in all.iter_mut().filter(|bug| bug.checks.is_empty()) {
            if !session.is_over(started) {
                run_once(session, selected, bug)?;
            }
        }
    }
    Ok(all)
}

fn run_once(
    session: &Session<'_>,
    selected: &SelectedScenario,
    bug: &mut ProcessRuns,
) -> Result<(), Box<dyn Error>> {
    let (seed, started) = (session.arguments.seed.wrapping_add(bug.runs), Instant::now());
    let planted = format!("--node-arg=--mutant={}", bug.id);
    let words = ["chaos", "run", &selected.label, "--evidence", "service", &planted];
    let arguments = parse(&words.map(str::to_owned)).expect("these are options of `chaos run`");
    let scenario = selected.scenario.clone().judged_by(arguments.evidence.level.unwrap_or_default());
    let folder = default_run_path(&session.arguments.out, &bug.id, unix_time_ms())?;
    let options = options(&arguments, &selected.source, folder.clone(), seed)?;
    let run = runner::run(None, &scenario, &options, session.interrupt.clone(), &|_| {});
    let finished = session.runtime.block_on(run).result?;
    let (verdict, symptom) = (finished.verdict(), Symptom::of(finished.verdict()));
    print_stderr(&format!("{} on real processes, seed {seed}: {symptom}", bug.id));
    if verdict.outcome == Outcome::Error {
        print_stderr(&format!("{}: {}", folder.display(), verdict.reason));
    } else if symptom.is_violation() {
        (bug.checks, bug.folder) = (symptom.checks, Some(folder));
    } else {
        std::fs::remove_dir_all(&folder)?;
    }
    bug.runs += u64::from(verdict.outcome != Outcome::Interrupted);
    bug.seconds += started.elapsed().as_secs();
    Ok(())
}
