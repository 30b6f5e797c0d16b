//! `chaos shrink`.

mod other_violations;
mod real_clock;
mod search;
mod trials;

use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use hunt::shrink::episodes;
use judge::symptom::Symptom;
use record::{DEFAULT_RUNS_ROOT, EvidenceLevel, Outcome, default_run_path, unix_time_ms};
use runner::Steering;
use scenario::Span;

use self::search::{Smallest, describe};
use super::evidence::EvidenceArgs;
use super::outputs::new_folder_error;
use super::recorded_run::RecordedRun;
use super::store_args::SecretArgs;
use super::trust::TrustArgs;
use super::{print_stderr, print_stdout, usage_error};

pub(super) use self::other_violations::{crash, move_try, other_violations, remove_other_violations};
pub(super) use self::real_clock::try_real_clock;
pub(super) use self::search::{Effort, Shrinking, shrink_run};
pub(super) use self::trials::remove;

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
    let error = arguments.out.as_deref().and_then(new_folder_error);
    let recorded = match error {
        Some(error) => Err(error),
        None => (arguments.secrets.secrets())
            .and_then(|secrets| RecordedRun::read(&arguments.run, arguments.on.as_deref(), secrets))
            .and_then(|recorded| require_violation(recorded.judged_by(arguments.evidence))),
    };
    let confirm = |(recorded, symptom)| Ok((arguments.trust.confirm(recorded)?, symptom));
    let (recorded, symptom) = match recorded.and_then(confirm) {
        Ok(result) => result,
        Err(error) => return usage_error(error),
    };
    let runtime = hunt::scheduler::runtime().map_err(Into::into);
    super::exit_code(runtime.and_then(|runtime| runtime.block_on(shrink(&arguments, recorded, symptom))))
}

/// Returns the run with its failure, or an error message if it did not fail.
fn require_violation(recorded: RecordedRun) -> Result<(RecordedRun, Symptom), String> {
    let run = recorded.folder.path().display();
    let level = recorded.scenario.scenario.demands.evidence();
    let is_left_out = |symptom: &Symptom| {
        let needed = symptom.checks.iter().map(|check| EvidenceLevel::of_check(check));
        needed.min().is_some_and(|needed| needed > level)
    };
    match recorded.symptom.clone() {
        Some(symptom) if symptom.is_violation() && is_left_out(&symptom) => Err(format!(
            "error: {run} ended as {symptom}, which `--evidence {level}` leaves out; repeat it with `chaos replay --evidence {level}`, and shrink that run if it fails"
        )),
        Some(symptom) if symptom.is_violation() => Ok((recorded, symptom)),
        Some(symptom) => {
            Err(format!("error: {run} ended as {symptom}, so there is no violation to reproduce"))
        }
        None => Err(format!("error: {run} was killed before its verdict; repeat it with `chaos replay`")),
    }
}

async fn shrink(
    arguments: &ShrinkArgs,
    recorded: RecordedRun,
    symptom: Symptom,
) -> Result<Outcome, Box<dyn Error>> {
    let interrupt = super::watch_for_interrupt()?;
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
        if trials::is_deterministic(&recorded) {
            "a simulated run is the same each time, so use the build that has recorded it".to_owned()
        } else {
            format!("increase --tries above {}, or --budget", arguments.tries)
        }
    });
    let shrunk =
        shrink_run(recorded, &symptom, &folder, effort, &Steering::default(), interrupt.clone()).await?;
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
