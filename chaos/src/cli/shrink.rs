//! `chaos shrink`.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use clap::Args;
use hunt::directory::new_folder_error;
use hunt::recorded_run::RecordedRun;
use hunt::scheduler::Interruptible;
use hunt::shrink::{
    Control, Effort, Event, Shrinking, Smallest, episodes, other_violations, shrink_run, violation_of,
};
use indicatif::ProgressBar;
use judge::symptom::Symptom;
use record::{DEFAULT_RUNS_ROOT, Outcome, default_run_path, unix_time_ms};
use runner::Steering;
use scenario::{Scenario, Span};

use super::evidence::EvidenceArgs;
use super::run::parse_flags;
use super::store_args::SecretArgs;
use super::trust::TrustArgs;
use super::{print_stderr, print_stdout, print_timed, progress_bar, usage_error};

#[derive(Debug, Args)]
pub(super) struct ShrinkArgs {
    /// Directory of a run that failed, its name in target/runs, or `latest`.
    run: PathBuf,

    /// Maximum number of runs per candidate scenario. The first one that fails runs N times (once if all runs are the same); a smaller one is
    /// accepted if it violates the same check at least half as often.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=100))]
    tries: u32,

    /// Stop after this time with the smallest scenario found so far. The last quarter is reserved for measuring how
    /// often it fails.
    #[arg(long, value_name = "TIME", default_value = "10m")]
    budget: Span,

    /// Run the nodes where this file says [default: where they ran before, after a question or with --trust].
    #[arg(long, value_name = "FILE")]
    on: Option<PathBuf>,

    #[command(flatten)]
    secrets: SecretArgs,

    #[command(flatten)]
    evidence: EvidenceArgs,

    #[command(flatten)]
    trust: TrustArgs,

    /// Directory of the result [default: target/runs/NAME-shrunk-TIME].
    #[arg(short, long, alias = "output", value_name = "DIR")]
    out: Option<PathBuf>,

    /// Print the result as one JSON document.
    #[arg(long)]
    json: bool,
}

pub(super) fn main(arguments: ShrinkArgs) -> ExitCode {
    super::start_logging();
    match read(&arguments) {
        Ok((recorded, symptom)) => super::exit_code(shrink(&arguments, recorded, symptom)),
        Err(error) => usage_error(error),
    }
}

/// Returns the run with its failure, or an error message.
fn read(arguments: &ShrinkArgs) -> Result<(RecordedRun, Symptom), String> {
    arguments.out.as_deref().and_then(new_folder_error).map_or(Ok(()), Err)?;
    let (on, secrets) = (arguments.on.as_deref(), arguments.secrets.secrets()?);
    let recorded = RecordedRun::read(&arguments.run, on, secrets, parse_flags, &print_stderr)?;
    let recorded = recorded.judged_by(arguments.evidence.level);
    let symptom = violation_of(&recorded)?;
    Ok((arguments.trust.confirm(recorded)?, symptom))
}

fn shrink(
    arguments: &ShrinkArgs,
    recorded: RecordedRun,
    symptom: Symptom,
) -> Result<Outcome, Box<dyn Error>> {
    let Interruptible { runtime, interrupt } = super::interruptible(super::WINDING_UP)?;
    let name = format!("{}-shrunk", recorded.scenario.label);
    let folder = match &arguments.out {
        Some(out) => out.clone(),
        None => default_run_path(Path::new(DEFAULT_RUNS_ROOT), &name, unix_time_ms())?,
    };
    let effort = Effort {
        tries: arguments.tries,
        budget: arguments.budget.0,
        first_run_max: Duration::ZERO,
        is_part_of_hunt: false,
        keeps_missed_deadlines: true,
    };
    let original = describe(&recorded.scenario.scenario);
    let advice = recorded.planting_advice.clone().unwrap_or_else(|| {
        if recorded.is_deterministic() {
            "a simulated run is the same each time, so use the build that has recorded it".to_owned()
        } else {
            format!("increase --tries above {}, or --budget", arguments.tries)
        }
    });
    let (bar, started) = (progress_bar(effort.budget.as_secs()), Instant::now());
    let control = Control {
        steering: &Steering::default(),
        interrupt: interrupt.clone(),
        on_event: &|event| show(&bar, started.elapsed(), event),
    };
    let shrunk = runtime.block_on(shrink_run(recorded, &symptom, &folder, effort, control));
    bar.finish_and_clear();
    let shrunk = shrunk?;
    match &shrunk {
        Shrinking::Found(smallest) => print_stdout(if arguments.json {
            format!("{}\n", smallest.document)
        } else {
            format_result(&original, smallest, &symptom)
        }),
        Shrinking::NotReproduced { .. } if *interrupt.borrow() => {}
        Shrinking::NotReproduced { runs: 0, had_errors } => print_stderr(if *had_errors {
            "no run reached a verdict; see the errors above"
        } else {
            "no run reached a verdict in time; increase --budget"
        }),
        Shrinking::NotReproduced { .. } => {
            print_stderr(&format!("the runs did not reproduce the failure ({symptom}); {advice}"))
        }
    }
    for run in other_violations(&folder) {
        print_stderr(&format!("note: a run had another violation, and is kept in {}", run.display()));
    }
    Ok(match shrunk {
        _ if *interrupt.borrow() => Outcome::Interrupted,
        Shrinking::Found(_) => Outcome::Pass,
        Shrinking::NotReproduced { .. } => Outcome::Inconclusive,
    })
}

/// Shows an event at this time of the search.
fn show(bar: &ProgressBar, time: Duration, event: Event<'_>) {
    let print = |line: String| print_timed(bar, time, &line);
    let advance = |message: String| {
        bar.set_position(time.as_secs());
        bar.set_message(message);
    };
    match event {
        Event::Starts { scenario, is_recorded } => {
            let how = if is_recorded { "as recorded" } else { "up to the failure" };
            print(format!("{}, {how}", describe(scenario)));
        }
        Event::Reproduced(rate) => print(format!("  reproduced in {rate}")),
        Event::Tried { scenario, rate, is_kept } => print(match is_kept {
            Some(true) => format!("{}: kept, reproduced in {rate}", describe(scenario)),
            Some(false) => format!("{}: rejected, reproduced in {rate}", describe(scenario)),
            None => format!("{}: rejected, too few valid runs", describe(scenario)),
        }),
        Event::Measures(scenario) => {
            print(format!("{}: measuring how often it reproduces the failure", describe(scenario)));
        }
        Event::Rejected(rate) => print(format!("  rejected, reproduced in {rate}")),
        Event::Simulates { run, seed } => advance(format!("run {run}: seed {seed}")),
        Event::Progress { run, elapsed, total } => {
            advance(format!(
                "run {run}: {} of {}",
                Span(Duration::from_secs(elapsed.as_secs())),
                Span(total)
            ));
        }
        Event::RunFailed(reason) => print(format!("  run failed with an error: {reason}")),
        Event::NotRemoved(error) => bar.suspend(|| print_stderr(error)),
    }
}

/// `2 faults in 12s`, or `1 episode with 3 steps`.
fn describe(scenario: &Scenario) -> String {
    if !scenario.episodes.is_empty() {
        return episodes::size(scenario);
    }
    let duration = scenario.duration.value;
    match scenario.expand().len() {
        0 => format!("no fault in {duration}"),
        faults => format!("{} in {duration}", record::format::count(faults, "fault")),
    }
}

fn format_result(original: &str, result: &Smallest, symptom: &Symptom) -> String {
    let scenario = &result.scenario;
    let mut text = format!("{}, from {original}\n", describe(scenario));
    for line in episodes::outline(scenario) {
        text += &format!("  {line}\n");
    }
    for fault in scenario.expand() {
        text += &format!("  {fault}\n");
    }
    if let Some(why) = result.stopped_because {
        text += &format!("search stopped early: {why}\n");
    }
    let (recorded, smallest) = result.rates;
    text += &match smallest.runs {
        0 => format!("reproduces {symptom}; time ran out before the rate was measured\n"),
        _ if recorded.runs == 0 => format!("reproduces {symptom} in {smallest}\n"),
        _ => format!("reproduces {symptom} in {smallest}; the recorded scenario did in {recorded}\n"),
    };
    if let Some(example) = &result.example {
        text += &format!("example run, with its report and the data of all nodes: {}\n", example.display());
    }
    text + &format!("run it with: {}\n", record::format::command(&result.command))
}
