//! The part of `chaos mutants` with real processes. It shows whether real clients and faults find the same bugs as simulated ones.

use std::error::Error;
use std::time::Instant;

use judge::symptom::Symptom;
use record::{EvidenceLevel, Outcome, default_run_path, unix_time_ms};

use super::measure::{Event, Session};
use super::results::ProcessRuns;
use crate::flags::RunFlags;
use crate::scheduler::Interruptible;
use crate::selection::SelectedScenario;

/// Runs the scenario with each bug in turn, until each is found or the budget is spent. Only the folders of finds are kept.
pub(super) fn run(
    session: &Session<'_>,
    selected: &SelectedScenario,
    bugs: &[String],
) -> Result<Vec<ProcessRuns>, Box<dyn Error>> {
    let untried = |id: &String| ProcessRuns { id: id.clone(), ..ProcessRuns::default() };
    let (mut all, started): (Vec<ProcessRuns>, _) = (bugs.iter().map(untried).collect(), Instant::now());
    for _ in 0..session.options.seeds {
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
    let (seed, started) = (session.options.seed.wrapping_add(bug.runs), Instant::now());
    let (level, node_arguments) = (EvidenceLevel::Service, vec![format!("--mutant={}", bug.id)]);
    let flags = RunFlags { evidence: Some(level), node_arguments, ..RunFlags::default() };
    let scenario = selected.scenario.clone().judged_by(level);
    let folder = default_run_path(session.options.out, &bug.id, unix_time_ms())?;
    let options = flags.options(&selected.source, folder.clone(), seed)?;
    let Interruptible { runtime, interrupt } = session.threads.interruptible;
    let run = runner::run(None, &scenario, &options, interrupt.clone(), &|_| {});
    let finished = runtime.block_on(run).result?;
    let (verdict, symptom) = (finished.verdict(), Symptom::of(finished.verdict()));
    (session.on_event)(Event::RanOnProcesses { bug: &bug.id, seed, symptom: &symptom });
    if verdict.outcome == Outcome::Error {
        (session.on_event)(Event::RunFailed { folder: &folder, reason: &verdict.reason });
    } else if symptom.is_violation() {
        (bug.checks, bug.folder) = (symptom.checks, Some(folder));
    } else {
        std::fs::remove_dir_all(&folder)?;
    }
    bug.runs += u64::from(verdict.outcome != Outcome::Interrupted);
    bug.seconds += started.elapsed().as_secs();
    Ok(())
}
