//! `chaos mutants`.

use std::error::Error;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, ValueEnum};
use edges::output::OutputFile;
use edges::streams::print_coloured;
use hunt::directory::folder_error;
use hunt::mutants::{Card, Event, Options, Results, cards, measure, page, select_mutants, select_scenarios};
use hunt::seeds::Threads;
use hunt::selection::SelectedScenario;
use record::{EvidenceLevel, MUTANTS_FILE, Outcome};
use reports::document::{Depth, Section};
use reports::{ColorMode, open_output};
use server::mutants::Mutant;

use super::meter::meter;
use super::{expectation, print_stderr, print_stdout, usage_error};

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

    /// Has no effect: there is one generator of episodes.
    #[arg(long = "generator", hide = true)]
    _generator: Option<u32>,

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
    let scenarios = match select_scenarios(arguments.scenarios.clone(), &print_stderr) {
        Ok(scenarios) => scenarios,
        Err(errors) => {
            errors.iter().for_each(edges::streams::say);
            return ExitCode::from(super::EXIT_USAGE);
        }
    };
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
    super::exit_code(run(arguments, &mutants, scenarios))
}

fn run(
    arguments: &MutantArgs,
    mutants: &[Card],
    scenarios: Vec<SelectedScenario>,
) -> Result<Outcome, Box<dyn Error>> {
    let MutantArgs { evidence, runs, keep_going, seeds, controls, budget, seed, everywhere, .. } = *arguments;
    let options = Options {
        with_episodes: arguments.parts.contains(&Part::Episodes),
        with_processes: arguments.parts.contains(&Part::Processes),
        with_scenarios: arguments.parts.contains(&Part::Scenarios),
        on_processes: &arguments.on_processes,
        out: &arguments.out,
        evidence,
        runs,
        keep_going,
        seeds,
        controls,
        budget,
        seed,
        everywhere,
    };
    let threads = Threads {
        jobs: arguments.jobs,
        interruptible: &super::interruptible(super::WINDING_UP)?,
        meter: |label, count| meter(label, count, "run"),
    };
    let (results, outcome) = measure(options, mutants, scenarios, &threads, &|event| {
        print_stderr(&match event {
            Event::FalseAlarm(alarm) => format!("false alarm: {alarm}"),
            Event::RanOnProcesses { bug, seed, symptom } => {
                format!("{bug} on real processes, seed {seed}: {symptom}")
            }
            Event::RunFailed { folder, reason } => format!("{}: {reason}", folder.display()),
        });
    })?;
    publish(arguments, &results, outcome)?;
    Ok(outcome)
}

fn publish(arguments: &MutantArgs, results: &Results, outcome: Outcome) -> Result<(), Box<dyn Error>> {
    let document = serde_json::to_string_pretty(results)? + "\n";
    OutputFile::write(&arguments.out.join(MUTANTS_FILE), document.as_bytes())?;
    if let Some(file) = &arguments.table {
        OutputFile::write(file, page(results, &cards()).as_bytes())?;
    }
    if arguments.json {
        print_stdout(serde_json::to_string(results)? + "\n");
        return Ok(());
    }
    let reason = match outcome {
        Outcome::Pass => "no false alarm, and no scenario has missed a bug that it has to find",
        Outcome::Violation => "a false alarm, or a bug that was not found as its card says",
        _ => "not all runs were made, or none without a bug",
    };
    let mut document = expectation::document("Planted bugs", outcome, reason);
    document.statements.extend(results.summary().lines().map(str::to_owned));
    document.sections.extend(reports::index::mutants::sections(&results.scenarios));
    document.add(Section::default().notes(results.shortcomings().lines().map(str::to_owned)));
    print_coloured(document.text(Depth::Full, ColorMode::Auto));
    Ok(())
}
