//! `chaos mutants`.

use std::error::Error;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Args;
use reports::record::{
    Aim, MutantScore, MutantTrials, Outcome, SCHEMA_VERSION, git_commit, rfc3339, unix_time_ms,
};
use server::mutants::Mutant;

use super::parallel::ParallelRuns;
use super::selection::{Conditions, checkout_folder, select_scenarios};
use super::{print_stderr, print_stdout, usage_error};
use crate::mutants::{Bench, Card, Ended, Task, cards, summary, table};
use crate::runner::Engine;
use crate::scenario::INCLUDED;

/// The scenario that is not aimed at any particular bug.
const GENERIC_SCENARIO: &str = "random-mix";

#[derive(Debug, Args)]
pub(super) struct MutantArgs {
    /// Try only these bugs, such as `M07,M12`.
    #[arg(long, value_name = "BUG", value_delimiter = ',')]
    only: Vec<String>,

    /// Runs of each scenario with each bug. Bugs that were not caught get more runs while the budget lasts.
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,

    /// Control runs: of the random mix without a bug, and as many for each harmless change.
    #[arg(long, value_name = "N", default_value_t = 200)]
    controls: u64,

    /// Start no run after this time.
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = humantime::parse_duration)]
    budget: Duration,

    /// Number of threads [default: one per processor].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1024))]
    jobs: Option<u32>,

    /// The first seed.
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,

    /// Directory of the scenarios [default: chaos/scenarios if it exists, or else the built-in scenarios].
    #[arg(long, value_name = "DIR")]
    scenarios: Option<PathBuf>,

    /// Try each bug with every other scenario too, a twentieth as often as with the random mix and its own scenario.
    #[arg(long)]
    everywhere: bool,

    /// Directory for the results, mutants.json, which `reports index` shows.
    #[arg(long, value_name = "DIR", default_value = "target/runs/mutants")]
    out: PathBuf,

    /// Also write the results as a Markdown page.
    #[arg(long, value_name = "FILE")]
    table: Option<PathBuf>,

    /// Print the results as JSON instead of the summary.
    #[arg(long)]
    json: bool,
}

pub(super) fn main(arguments: &MutantArgs) -> ExitCode {
    if Mutant::all().is_empty() {
        return usage_error(
            "error: this build contains no planted bugs; run `cargo run --release -p chaos --features mutants -- mutants`",
        );
    }
    // Removes bugs planted by the environment, since bugs are tried one at a time.
    server::mutants::plant(&[]);
    let mutants = match select_mutants(&arguments.only) {
        Ok(mutants) => mutants,
        Err(error) => return usage_error(format!("error: {error}")),
    };
    let paths = match arguments.scenarios.clone().or_else(checkout_folder) {
        Some(folder) => vec![folder],
        None => INCLUDED.iter().map(|one| PathBuf::from(one.name)).collect(),
    };
    let conditions = Conditions {
        engine: Engine::Sim,
        ..Conditions::default()
    };
    let (selected, errors) = select_scenarios(&paths, &conditions);
    let scenarios: Vec<_> = selected.into_iter().map(|selected| selected.scenario).collect();
    if !errors.is_empty()
        || !scenarios
            .iter()
            .any(|scenario| scenario.name.value == GENERIC_SCENARIO)
    {
        errors.iter().for_each(|error| eprintln!("{error}"));
        return usage_error(format!(
            "error: --scenarios must name a directory with the built-in scenarios, among them {GENERIC_SCENARIO}"
        ));
    }
    let bench = Bench::of(scenarios, GENERIC_SCENARIO, &mutants, arguments.everywhere);
    super::exit_code(run(arguments, bench))
}

fn select_mutants(only: &[String]) -> Result<Vec<Card>, String> {
    let cards = cards();
    for id in only {
        let card = cards.iter().find(|card| card.id == *id);
        let card = card.ok_or_else(|| format!("no such bug: {id}; chaos/mutants/cards.yaml lists them"))?;
        if let Some(why) = &card.left_out {
            return Err(format!("{id} is not available: {why}"));
        }
        if !card.is_for_checks() {
            let advice = "use `loadgen compare` as shown in chaos/MUTANTS.md";
            return Err(format!(
                "{id} only makes the store slow, which no check can detect: {advice}"
            ));
        }
        if card.on_processes {
            let scenario = card.scenario.as_deref().unwrap_or_default();
            return Err(format!(
                "{id} requires real processes: run `chaos run {scenario} --node-arg=--mutant={id}`"
            ));
        }
        if let Some(test) = &card.test {
            return Err(format!(
                "no scenario can trigger {id}; a test in {test}.rs of the store finds it"
            ));
        }
    }
    let is_selected = |card: &Card| match only {
        [] => card.is_simulated(),
        _ => only.contains(&card.id),
    };
    Ok(cards.into_iter().filter(is_selected).collect())
}

/// Returns a violation if a bug was missed or a control run failed, and inconclusive if time ran out.
fn run(arguments: &MutantArgs, mut bench: Bench) -> Result<Outcome, Box<dyn Error>> {
    let runtime = super::runtime()?;
    let interrupt = runtime.block_on(async { super::watch_for_interrupt() })?;
    let is_interrupted = || {
        // Signals are only handled while the runtime runs.
        runtime.block_on(tokio::task::yield_now());
        *interrupt.borrow()
    };
    let (started_at, started) = (unix_time_ms(), Instant::now());
    while started.elapsed() < arguments.budget && !is_interrupted() {
        let tasks = bench.next_round(arguments.seed, arguments.seeds, arguments.controls);
        if tasks.is_empty() {
            break;
        }
        let until = started + arguments.budget;
        let ended = run_trials(arguments, &bench, &tasks, || {
            Instant::now() >= until || is_interrupted()
        });
        for false_alarm in ended.into_iter().filter_map(|ended| bench.note(ended)) {
            print_stderr(&format!("false alarm: {false_alarm}"));
        }
    }
    let (controls, alarms) = bench.controls();
    let score = MutantScore {
        schema: SCHEMA_VERSION,
        started_at: rfc3339(started_at),
        commit: git_commit(".".as_ref()),
        command: reports::command_line(),
        seeds: arguments.seeds,
        mutants: bench.runs(),
        controls,
        alarms,
    };
    std::fs::create_dir_all(&arguments.out)?;
    score.write(&arguments.out)?;
    if let Some(file) = &arguments.table {
        std::fs::write(file, table(&score, &cards()))?;
    }
    let unexpected_checks = unexpected_checks(&score);
    print_stdout(&if arguments.json {
        serde_json::to_string(&score)? + "\n"
    } else {
        summary(&score) + &format_missed(&score) + &unexpected_checks
    })?;
    let has =
        |what: fn(&MutantTrials) -> bool| score.mutants.iter().flat_map(|runs| &runs.scenarios).any(what);
    Ok(if alarms > 0 || has(is_missed) || !unexpected_checks.is_empty() {
        Outcome::Violation
    } else if is_interrupted() {
        Outcome::Interrupted
    } else if controls == 0 || has(|trials| trials.runs == 0) {
        Outcome::Inconclusive
    } else {
        Outcome::Pass
    })
}

/// Whether a scenario that should find the bug did not.
fn is_missed(trials: &MutantTrials) -> bool {
    trials.runs > 0 && trials.caught == 0 && matches!(trials.aim, Aim::Generic | Aim::Aimed)
}

/// Lists the bugs that a scenario missed, and those that were not tried in time.
fn format_missed(score: &MutantScore) -> String {
    let mut text = String::new();
    for runs in &score.mutants {
        let missed = runs.scenarios.iter().filter(|trials| is_missed(trials));
        let missed =
            missed.map(|trials| format!("{} ({})", trials.scenario, reports::count(trials.runs, "run")));
        let missed: Vec<String> = missed.collect();
        if !missed.is_empty() {
            text += &format!("not caught: {} by {}: {}\n", runs.id, missed.join(", "), runs.bug);
        }
        if runs.scenarios.iter().any(|trials| trials.runs == 0) {
            text += &format!(
                "not tried with every scenario, because time ran out: {}\n",
                runs.id
            );
        }
    }
    text
}

/// Lists bugs that their own scenario caught, but by none of the checks on their card.
fn unexpected_checks(score: &MutantScore) -> String {
    let cards = cards();
    let lines = score.mutants.iter().filter_map(|runs| {
        let card = cards.iter().find(|card| card.id == runs.id)?;
        let aimed = runs.trials(Aim::Aimed);
        let found: Vec<&str> = aimed
            .flat_map(|trials| trials.checks.keys().map(String::as_str))
            .collect();
        let is_expected = found
            .iter()
            .any(|check| card.checks.iter().any(|named| named == check));
        (!found.is_empty() && !is_expected).then(|| {
            let (found, named) = (found.join(", "), card.checks.join(", "));
            format!("{} was caught by {found}, but its card names {named}\n", runs.id)
        })
    });
    lines.collect()
}

/// Runs the tasks on all threads until `should_stop`.
fn run_trials(
    arguments: &MutantArgs,
    bench: &Bench,
    tasks: &[Task],
    should_stop: impl Fn() -> bool,
) -> Vec<Ended> {
    let mut ended = Vec::new();
    let runs = ParallelRuns {
        jobs: arguments.jobs,
        count: tasks.len() as u64,
        unit: "run",
        label: "planted bugs",
    };
    let work = |number| bench.run(tasks[number as usize]);
    runs.run(work, |one| {
        ended.extend(one);
        if should_stop() {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    });
    ended
}
