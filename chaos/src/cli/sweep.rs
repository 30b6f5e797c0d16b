//! Runs many seeds on the simulator, on all processors.
//!
//! Only a summary of each seed is kept. A run that fails is repeated and recorded, since the same seed gives the same
//! run.

use std::collections::BTreeMap;
use std::error::Error;
use std::ops::ControlFlow;
use std::path::Path;
use std::time::{Duration, Instant};

use record::{DEFAULT_RUNS_ROOT, Outcome, REPORT_FILE, Verdict, default_run_path, drawn_seed, unix_time_ms};
use runner;
use runner::sim::{Coverage, Simulated, simulate};
use serde_json::json;
use tokio::sync::watch;

use super::parallel::ParallelRuns;
use super::run::{RunArgs, options};
use super::selection::SelectedScenario;
use super::{print_stderr, print_stdout};

/// Number of seeds listed for each outcome; the rest are only counted.
const SEEDS_SHOWN_MAX: usize = 5;

/// The summary of all seeds of one scenario.
#[derive(Default)]
struct Tally {
    seeds: u64,
    outcomes: BTreeMap<Outcome, u64>,
    /// The first seeds of each outcome except passes, with the reason.
    found: BTreeMap<Outcome, Vec<(u64, String)>>,
    coverage: Coverage,
    simulated: Duration,
    acknowledged: u64,
    /// Sum over the traces of all runs: independent of their order, and equal only if every run was the same.
    trace: u64,
}

impl Tally {
    fn add(&mut self, seed: u64, one: Simulated) {
        let outcome = one.verdict.outcome;
        self.seeds += 1;
        *self.outcomes.entry(outcome).or_default() += 1;
        self.coverage += one.coverage;
        self.simulated += Duration::from_nanos(one.length);
        self.acknowledged += one.acknowledged;
        self.trace = self.trace.wrapping_add(one.trace);
        if outcome != Outcome::Pass {
            let found = self.found.entry(outcome).or_default();
            found.push((seed, one.verdict.reason));
            // Threads finish in any order, but the report has to be the same each time.
            found.sort_unstable();
            found.truncate(SEEDS_SHOWN_MAX);
        }
    }

    /// The most severe outcome. With `drawn` (random) faults, some seeds are inconclusive because a fault finds no
    /// target; the result is still a pass if at least half of the seeds passed.
    fn outcome(&self, drawn: bool) -> Outcome {
        let worst = self.outcomes.keys().copied().max().unwrap_or(Outcome::Pass);
        let passed = self.outcomes.get(&Outcome::Pass).copied().unwrap_or(0);
        match worst {
            Outcome::Inconclusive if drawn && 2 * passed >= self.seeds => Outcome::Pass,
            worst => worst,
        }
    }
}

/// Runs the given number of seeds of each scenario.
pub(super) fn run(
    arguments: &RunArgs,
    selected: &[SelectedScenario],
    seeds: u64,
) -> Result<Outcome, Box<dyn Error>> {
    let runtime = hunt::scheduler::runtime()?;
    let interrupt = runtime.block_on(async { super::watch_for_interrupt() })?;
    let mut worst = Outcome::Pass;
    for selected in selected {
        let first = arguments.seed.or(selected.scenario.seed).unwrap_or_else(drawn_seed);
        let started = Instant::now();
        let tally = try_seeds(arguments, selected, first, seeds, || {
            // Signals are only handled while the runtime runs.
            runtime.block_on(tokio::task::yield_now());
            *interrupt.borrow()
        });
        let took = started.elapsed();
        // Printed first, in case recording fails.
        print_stdout(if arguments.json {
            format!("{}\n", to_json(selected, first, &tally, took))
        } else {
            format_tally(arguments, selected, first, &tally, took)?
        });
        if let Some((outcome, found)) = tally.found.last_key_value()
            && *outcome >= Outcome::Error
        {
            let (seed, reason) = &found[0];
            let (folder, verdict) = record_run(&runtime, arguments, selected, *seed, &interrupt)?;
            print_stderr(&format!("recorded seed {seed}: {folder}/{REPORT_FILE}"));
            if verdict.outcome != *outcome || verdict.reason != *reason {
                let message =
                    "internal error: the same seed gave another result; the simulator is not deterministic";
                return Err(format!("{message}: {}", verdict.reason).into());
            }
        }
        worst = worst.max(tally.outcome(selected.scenario.has_random_faults()));
        if *interrupt.borrow() {
            return Ok(worst.max(Outcome::Interrupted));
        }
        if arguments.fail_fast && worst >= Outcome::Error {
            break;
        }
    }
    Ok(worst)
}

fn try_seeds(
    arguments: &RunArgs,
    selected: &SelectedScenario,
    first: u64,
    seeds: u64,
    is_interrupted: impl Fn() -> bool,
) -> Tally {
    let mut tally = Tally::default();
    let runs = ParallelRuns {
        jobs: arguments.jobs.and_then(hunt::scheduler::Jobs::fixed),
        count: seeds,
        unit: "seed",
        label: &selected.label,
    };
    let work = |number| {
        let seed = first.wrapping_add(number);
        (seed, simulate(&selected.scenario, seed, arguments.keep_going))
    };
    runs.run(work, |one| {
        let mut stops = is_interrupted();
        if let Some((seed, one)) = one {
            stops |= arguments.fail_fast && one.verdict.outcome >= Outcome::Error;
            tally.add(seed, one);
        }
        if stops { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    tally
}

/// Repeats the run of a seed and records it. Returns its directory and verdict.
fn record_run(
    runtime: &tokio::runtime::Runtime,
    arguments: &RunArgs,
    selected: &SelectedScenario,
    seed: u64,
    interrupt: &watch::Receiver<bool>,
) -> Result<(String, Verdict), Box<dyn Error>> {
    let folder = match &arguments.out {
        Some(out) => out.join(&selected.label),
        None => default_run_path(Path::new(DEFAULT_RUNS_ROOT), &selected.label, unix_time_ms())?,
    };
    let options = options(arguments, &selected.source, folder, seed)?;
    let run = runner::run(None, &selected.scenario, &options, interrupt.clone(), &|_| {});
    let verdict = runtime.block_on(run).verdict()?;
    reports::cli::mark_latest_in_default_root(&options.folder);
    Ok((options.folder.display().to_string(), verdict))
}

fn to_json(selected: &SelectedScenario, first: u64, tally: &Tally, took: Duration) -> serde_json::Value {
    json!({
        "schema": 1,
        "kind": "sweep",
        "scenario": selected.label,
        "generator": selected.scenario.generator_version(),
        "first_seed": first,
        "seeds": tally.seeds,
        "outcomes": tally.outcomes,
        "found": tally.found.iter().map(|(outcome, found)| (outcome.name(), found)).collect::<BTreeMap<_, _>>(),
        "reached": tally.coverage,
        "acknowledged": tally.acknowledged,
        "simulated": tally.simulated.as_nanos() as u64,
        "trace": format!("{:016x}", tally.trace),
        "took": took.as_nanos() as u64,
    })
}

fn format_tally(
    arguments: &RunArgs,
    selected: &SelectedScenario,
    first: u64,
    tally: &Tally,
    took: Duration,
) -> std::io::Result<String> {
    let counted = tally
        .outcomes
        .iter()
        .map(|(outcome, count)| format!("{} {}", record::format::grouped(*count), outcome.name()));
    let generator = selected.scenario.generator_version().map(|version| format!(", generator {version}"));
    let generator = generator.unwrap_or_default();
    let mut text = format!(
        "{}: {} from {first}{generator}: {}\n  {} acknowledged in {:.0} s of simulated time, in {:.1} s of real time: {:.0} times \
         as fast\n  reached: {}\n",
        selected.label,
        record::format::plural(tally.seeds, "seed"),
        counted.collect::<Vec<_>>().join(", "),
        record::format::plural(tally.acknowledged, "operation"),
        tally.simulated.as_secs_f64(),
        took.as_secs_f64(),
        tally.simulated.as_secs_f64() / took.as_secs_f64(),
        tally.coverage,
    );
    for (outcome, found) in tally.found.iter().rev() {
        for (seed, reason) in found {
            let command = options(arguments, &selected.source, "".into(), *seed)?.command;
            text += &format!("  {}: {reason}\n    {}\n", outcome.name(), record::format::command(&command));
        }
        let help = reports::ExplainCommand::new(*outcome, false, []);
        text.extend(help.map(|command| format!("  help: {command}\n")));
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inconclusive_seeds_pass_only_if_their_faults_were_random() {
        let outcome = |passed: u64, drawn| {
            let outcomes = [(Outcome::Pass, passed), (Outcome::Inconclusive, 10 - passed)];
            let tally = Tally { seeds: 10, outcomes: outcomes.into(), ..Tally::default() };
            tally.outcome(drawn)
        };
        assert_eq!(outcome(5, true), Outcome::Pass);
        assert_eq!(outcome(4, true), Outcome::Inconclusive);
        assert_eq!(outcome(9, false), Outcome::Inconclusive);
    }
}
