//! `chaos mutants`.

mod processes;
mod scenarios;

use std::error::Error;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::{Args, ValueEnum};
use edges::output::OutputFile;
use hunt::mutants::{Bench, Card, LevelBench, LevelScore, Limits, Results, cards, page};
use record::{
    EvidenceLevel, MUTANTS_FILE, MutantScore, Outcome, SCHEMA_VERSION, git_commit, rfc3339, unix_time_ms,
};
use runner::Engine;
use scenario::{INCLUDED, Scale};
use server::mutants::Mutant;
use tokio::runtime::Runtime;
use tokio::sync::watch;

use super::outputs::{folder_error, open_output};
use super::parallel::ParallelRuns;
use super::selection::{Conditions, SelectedScenario, checkout_folder, select_scenarios};
use super::{print_stderr, print_stdout, usage_error};

/// The scenarios that are not aimed at any particular bug.
const GENERIC_SCENARIO: &str = "random-mix";
const EPISODES_SCENARIO: &str = "episodes";
/// The default of `--runs`, as a multiple of `--seeds`: the total for a bug that the first runs of episodes have missed.
const RUNS_FACTOR: u64 = 10;

/// A part of the score.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// The scenario `episodes` in the simulator, at each level of evidence.
    Episodes,
    /// The scenario `episodes` on real processes, for a few bugs.
    Processes,
    /// The random mix and the designed scenarios in the simulator.
    Scenarios,
}

#[derive(Debug, Args)]
pub(super) struct MutantArgs {
    /// Try only these bugs, such as `M07,M12`.
    #[arg(long, value_name = "BUG", value_delimiter = ',')]
    only: Vec<String>,

    /// Measure only these parts.
    #[arg(
        long,
        value_enum,
        value_name = "PART",
        value_delimiter = ',',
        default_value = "episodes,processes,scenarios"
    )]
    parts: Vec<Part>,

    /// The lowest level of evidence at which episodes are scored. The runs of a bug end when that level has found it.
    #[arg(long, value_name = "LEVEL", default_value = "history", value_parser = super::evidence::parser())]
    evidence: EvidenceLevel,

    /// The most runs of episodes with each bug [default: ten times --seeds].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=100_000))]
    runs: Option<u64>,

    /// Go on with the runs of episodes after a find, and count how many find the bug.
    #[arg(long)]
    keep_going: bool,

    /// The bugs to try on real processes [default: the selected bugs whose cards say so].
    #[arg(long, value_name = "BUG", value_delimiter = ',')]
    on_processes: Vec<String>,

    /// Runs of each scenario with each bug. Bugs that were not caught get more runs while the budget lasts.
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..))]
    seeds: u64,

    /// Control runs: of episodes and of the random mix without a bug, and as many of the mix for each harmless change.
    #[arg(long, value_name = "N", default_value_t = 200)]
    controls: u64,

    /// Start no run of a part after this time.
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = edges::units::duration)]
    budget: Duration,

    /// Number of threads [default: one per processor].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1024))]
    jobs: Option<u32>,

    /// The version of the generator that draws the episodes [default: that of the scenario `episodes`].
    #[arg(long, value_name = "VERSION")]
    generator: Option<u32>,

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
    #[arg(short, long, alias = "output", value_name = "DIR", default_value = "target/runs/mutants")]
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
    let mutants = match (select_mutants(&arguments.only), select_mutants(&arguments.on_processes)) {
        (Ok(mutants), Ok(_)) => mutants,
        (Err(error), _) | (_, Err(error)) => return usage_error(format!("error: {error}")),
    };
    let paths = match arguments.scenarios.clone().or_else(checkout_folder) {
        Some(folder) => vec![folder],
        None => INCLUDED.iter().map(|one| PathBuf::from(one.name)).collect(),
    };
    let conditions = Conditions {
        engine: Engine::Sim,
        scale: Scale { generator: arguments.generator, ..Scale::default() },
        ..Conditions::default()
    };
    let (mut selected, mut errors) = select_scenarios(&paths, &conditions);
    // The directory may come from an earlier release, which lacks this scenario.
    if selected.iter().all(|one| one.scenario.name.value != EPISODES_SCENARIO) {
        let (episodes, more_errors) = select_scenarios(&[EPISODES_SCENARIO.into()], &conditions);
        selected.extend(episodes);
        errors.extend(more_errors);
    }
    let has = |name| selected.iter().any(|one| one.scenario.name.value == name);
    if !errors.is_empty() || !has(GENERIC_SCENARIO) {
        errors.iter().for_each(edges::streams::say);
        return usage_error(format!(
            "error: --scenarios must name a directory with the built-in scenarios, among them {GENERIC_SCENARIO}"
        ));
    }
    if let Some(error) = folder_error(&arguments.out) {
        return usage_error(error);
    }
    // A table in the directory of the results can be checked only when that exists.
    let table = arguments.table.as_deref().filter(|table| table.parent() != Some(arguments.out.as_path()));
    // A pipe stays open, so that its reader waits for the table.
    let _table = match table.map(open_output).transpose() {
        Ok(opened) => opened,
        Err(error) => return usage_error(error),
    };
    super::exit_code(run(arguments, &mutants, selected))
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
            return Err(format!("{id} only makes the store slow, which no check can detect: {advice}"));
        }
        if card.on_processes {
            let scenario = card.scenario.as_deref().unwrap_or_default();
            return Err(format!(
                "{id} requires real processes: run `chaos run {scenario} --node-arg=--mutant={id}`"
            ));
        }
        if let Some(test) = &card.test {
            return Err(format!("no scenario can trigger {id}; a test in {test}.rs of the store finds it"));
        }
    }
    let is_selected = |card: &Card| match only {
        [] => card.is_simulated(),
        _ => only.contains(&card.id),
    };
    Ok(cards.into_iter().filter(is_selected).collect())
}

/// What all parts share.
struct Session<'a> {
    arguments: &'a MutantArgs,
    runtime: Runtime,
    interrupt: watch::Receiver<bool>,
}

/// Returns a violation after a false alarm, or if a scenario has missed a bug that it should find; and inconclusive if time ran out.
fn run(
    arguments: &MutantArgs,
    mutants: &[Card],
    selected: Vec<SelectedScenario>,
) -> Result<Outcome, Box<dyn Error>> {
    let runtime = hunt::scheduler::runtime()?;
    let session =
        &Session { arguments, interrupt: runtime.block_on(async { super::watch_for_interrupt() })?, runtime };
    std::fs::create_dir_all(&arguments.out)?;
    let mut results = Results {
        scenarios: MutantScore {
            schema: SCHEMA_VERSION,
            started_at: rfc3339(unix_time_ms()),
            commit: git_commit(".".as_ref()),
            command: record::format::command_line(),
            seeds: arguments.seeds,
            ..MutantScore::default()
        },
        episodes: None,
        processes: Vec::new(),
    };
    let (episodes, others): (Vec<_>, Vec<_>) =
        selected.into_iter().partition(|one| one.scenario.name.value == EPISODES_SCENARIO);
    let episodes = episodes.first().ok_or("a file named `episodes` hides the built-in scenario")?;
    let mut outcomes = vec![Outcome::Pass];
    if arguments.parts.contains(&Part::Episodes) {
        let score = results.episodes.insert(session.score_episodes(episodes, mutants));
        outcomes.extend((!score.alarms.is_empty()).then_some(Outcome::Violation));
        outcomes.extend(score.cut_short_of(score.limits.first_runs).map(|_| Outcome::Inconclusive));
    }
    if arguments.parts.contains(&Part::Processes) {
        let mut bugs = arguments.on_processes.clone();
        if bugs.is_empty() {
            let marked = mutants.iter().filter(|card| card.also_on_processes);
            bugs.extend(marked.map(|card| card.id.clone()));
        }
        results.processes = processes::run(session, episodes, &bugs)?;
    }
    if arguments.parts.contains(&Part::Scenarios) {
        let mut known = mutants.to_vec();
        known.retain(|card| !card.held_out);
        let others = others.into_iter().map(|one| one.scenario).collect();
        let bench = Bench::new(others, GENERIC_SCENARIO, &known, arguments.everywhere);
        scenarios::run(session, bench, &mut results.scenarios);
        outcomes.push(scenarios::outcome(&results.scenarios));
    }
    publish(arguments, &results)?;
    Ok(match outcomes.into_iter().max() {
        Some(Outcome::Violation) => Outcome::Violation,
        _ if session.is_interrupted() => Outcome::Interrupted,
        outcome => outcome.unwrap_or(Outcome::Pass),
    })
}

fn publish(arguments: &MutantArgs, results: &Results) -> Result<(), Box<dyn Error>> {
    let document = serde_json::to_string_pretty(results)? + "\n";
    OutputFile::write(&arguments.out.join(MUTANTS_FILE), document.as_bytes())?;
    if let Some(file) = &arguments.table {
        OutputFile::write(file, page(results, &cards()).as_bytes())?;
    }
    print_stdout(if arguments.json {
        serde_json::to_string(results)? + "\n"
    } else {
        let late = results.episodes.as_ref().map(LevelScore::late_finds);
        results.summary() + &late.unwrap_or_default() + &scenarios::complaints(&results.scenarios)
    });
    Ok(())
}

impl Session<'_> {
    fn is_interrupted(&self) -> bool {
        // Signals are only handled while the runtime runs.
        self.runtime.block_on(tokio::task::yield_now());
        *self.interrupt.borrow()
    }

    /// Whether a part that began at `started` may start no further run.
    fn is_over(&self, started: Instant) -> bool {
        started.elapsed() >= self.arguments.budget || self.is_interrupted()
    }

    /// Executes `count` runs on all threads, until the part [is over](Session::is_over).
    fn simulate<T: Send>(
        &self,
        label: &str,
        count: u64,
        started: Instant,
        work: impl Fn(u64) -> T + Sync,
    ) -> Vec<T> {
        let mut ended = Vec::new();
        let runs = ParallelRuns { jobs: self.arguments.jobs, count, unit: "run", label };
        runs.run(work, |one| {
            ended.extend(one);
            if self.is_over(started) { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        ended
    }

    fn score_episodes(&self, selected: &SelectedScenario, mutants: &[Card]) -> LevelScore {
        let arguments = self.arguments;
        let runs = arguments.runs.unwrap_or(arguments.seeds.saturating_mul(RUNS_FACTOR));
        let limits = Limits {
            first_seed: arguments.seed,
            first_runs: arguments.seeds.min(runs),
            runs,
            controls: arguments.controls,
            evidence: arguments.evidence,
            keeps_going: arguments.keep_going,
        };
        let bench = LevelBench::new(selected.scenario.clone(), mutants, limits);
        self.simulate(EPISODES_SCENARIO, bench.tasks(), Instant::now(), |task| bench.run(task));
        let score = bench.score();
        for false_alarm in &score.alarms {
            print_stderr(&format!("false alarm: {false_alarm}"));
        }
        score
    }
}
