//! `chaos shrink`.

mod trials;

use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use record::EvidenceLevel;
use reports::record::{DEFAULT_RUNS_ROOT, Outcome, RunFolder, default_run_path, unix_time_ms};
use serde_json::json;
use tokio::time::Instant;

use self::trials::{TrialRunner, halted_at};
use super::evidence::EvidenceArgs;
use super::recorded_run::RecordedRun;
use super::run::{non_empty_folder_error, options};
use super::trust::TrustArgs;
use super::{print_stdout, usage_error};
use crate::scenario::{ScenarioSpec, Span};
use crate::shrink::{Answer, Plan, Rule, Schedule, smallest};
use crate::symptom::{Rate, Symptom};

/// Extra runs of the smallest scenario, which measure how often it reproduces the failure.
const FINAL_RUNS: u32 = 10;
/// A quarter of the budget is reserved for them.
const FINAL_BUDGET_DIVISOR: u32 = 4;

#[derive(Debug, Args)]
pub(super) struct ShrinkArgs {
    /// Directory of a run that failed, its name in target/runs, or `latest`.
    run: PathBuf,

    /// Maximum number of runs per candidate scenario. The recorded scenario runs N times first; a candidate is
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
    evidence: EvidenceArgs,

    #[command(flatten)]
    trust: TrustArgs,

    /// Directory of the result [default: target/runs/NAME-shrunk-TIME].
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,

    /// Print the result as one JSON document.
    #[arg(long)]
    json: bool,
}

pub(super) fn main(arguments: ShrinkArgs) -> ExitCode {
    super::start_logging();
    let error = arguments.out.as_deref().and_then(non_empty_folder_error);
    let recorded = match error {
        Some(error) => Err(error),
        None => RecordedRun::read(&arguments.run, arguments.on.as_deref())
            .and_then(|recorded| require_violation(recorded.judged_by(arguments.evidence))),
    };
    let confirm = |(recorded, symptom)| Ok((arguments.trust.confirm(recorded)?, symptom));
    let (recorded, symptom) = match recorded.and_then(confirm) {
        Ok(result) => result,
        Err(error) => return usage_error(error),
    };
    let runtime = super::runtime().map_err(Into::into);
    super::exit_code(
        runtime.and_then(|runtime| engine::block_on(&runtime, shrink(&arguments, recorded, symptom))),
    )
}

/// Returns the run with its failure, or an error message if it did not fail.
fn require_violation(recorded: RecordedRun) -> Result<(RecordedRun, Symptom), String> {
    let run = recorded.folder.path().display();
    let level = recorded.scenario.demands.evidence();
    let is_left_out = |symptom: &Symptom| {
        let needed = symptom.checks.iter().map(|check| EvidenceLevel::of_check(check));
        needed.min().is_some_and(|needed| needed > level)
    };
    match recorded.symptom.clone() {
        Some(symptom) if symptom.is_violation() && is_left_out(&symptom) => Err(format!(
            "error: {run} ended as {symptom}, which `--evidence {level}` leaves out; repeat it with `chaos replay --evidence {level}`, and shrink that run if it fails"
        )),
        Some(symptom) if symptom.is_violation() => Ok((recorded, symptom)),
        Some(symptom) => Err(format!(
            "error: {run} ended as {symptom}, so there is no violation to reproduce"
        )),
        None => Err(format!(
            "error: {run} was killed before its verdict; repeat it with `chaos replay`"
        )),
    }
}

/// A scenario that reproduced the failure, and the directory of a run that did.
struct Candidate {
    scenario: ScenarioSpec,
    example: Option<PathBuf>,
}

/// The result of the search.
struct ShrinkResult {
    smallest: Candidate,
    /// Reproduction rates of the recorded scenario and of the smallest one.
    rates: (Rate, Rate),
    /// Why the search stopped early, if it did.
    stopped_because: Option<&'static str>,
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
    let folder = RunFolder::create(folder)?;
    let mut trials = TrialRunner::new(
        (recorded.arguments, recorded.scenario.demands.clone()),
        recorded.place,
        recorded.seed,
        symptom.clone(),
        folder.path().to_owned(),
        interrupt,
        arguments.budget.0,
    );
    trials.violation_at = halted_at(recorded.folder.path());
    let original = &recorded.scenario.scenario;
    let about = format!(
        "The smallest scenario found that reproduces the failure of {}: {}.",
        recorded.folder.path().display(),
        symptom
    );
    let result = search(arguments, original, &about, &mut trials).await?;
    let Some(result) = result else {
        let outcome = not_reproduced(&trials, &symptom, arguments);
        drop(trials);
        // The directory is empty.
        let _ = std::fs::remove_dir(folder.path());
        return Ok(outcome);
    };
    let scenario = &result.smallest.scenario;
    let path = scenario.write_to(&folder, &trials.demands)?;
    let file = path.display();
    let command = options(trials.arguments(), file, folder.path().to_owned(), recorded.seed)?.command;
    let document = json!({
        "schema": 1,
        "kind": "shrink",
        // Lossy, because JSON strings are Unicode, but file names may not be.
        "of": recorded.folder.path().to_string_lossy(),
        "found": symptom,
        "recorded": summary(original, result.rates.0),
        "smallest": summary(scenario, result.rates.1),
        "unfinished": result.stopped_because,
        "runs": trials.runs,
        "command": command,
    });
    folder.write_file("shrink.json", format!("{document:#}\n").as_bytes())?;
    let interrupted = trials.is_interrupted();
    let example = trials.finish(result.smallest.example.as_deref())?;
    print_stdout(&if arguments.json {
        format!("{document}\n")
    } else {
        format_result(original, &result, &symptom, &command, example.as_deref())
    })?;
    Ok(if interrupted {
        Outcome::Interrupted
    } else {
        Outcome::Pass
    })
}

/// Repeats the recorded scenario to get its reproduction rate, searches for smaller ones, and measures the result.
/// Returns nothing if the failure does not occur again.
async fn search(
    arguments: &ShrinkArgs,
    original: &ScenarioSpec,
    about: &str,
    trials: &mut TrialRunner,
) -> Result<Option<ShrinkResult>, Box<dyn Error>> {
    let started = Instant::now();
    let (end, search_end) = (
        started + arguments.budget.0,
        started + arguments.budget.0 / FINAL_BUDGET_DIVISOR * (FINAL_BUDGET_DIVISOR - 1),
    );
    trials.print_line(&format!("{}, as recorded", describe(original)));
    let (recorded, example) = trials
        .measure(original, arguments.tries, None, search_end)
        .await?;
    let Some(rule) = Rule::from(recorded) else {
        return Ok(None);
    };
    trials.print_line(&format!("  reproduced in {recorded}"));
    let mut accepted = vec![Candidate {
        scenario: original.clone(),
        example,
    }];
    let (schedule, plan) = Schedule::of_spec(original);
    let mut failure = None;
    let violation_at = trials.violation_at;
    smallest(plan, violation_at, async |plan: &Plan| {
        let Some(scenario) = schedule.spec(plan, about) else {
            return Answer::No;
        };
        match try_scenario(trials, scenario, recorded.runs, rule, search_end, &mut accepted).await {
            Ok(answer) => answer,
            Err(error) => {
                failure = Some(error);
                Answer::Stop
            }
        }
    })
    .await;
    if let Some(failure) = failure {
        return Err(failure);
    }
    let stopped_because = match trials.is_out_of_time(search_end) {
        true if trials.is_interrupted() => Some("it was interrupted"),
        true => Some("time ran out"),
        false => None,
    };
    let (smallest, rate) = confirm(trials, accepted, recorded.runs, rule, end).await?;
    Ok(Some(ShrinkResult {
        smallest,
        rates: (recorded, rate),
        stopped_because,
    }))
}

/// Measures how often the smallest scenario reproduces the failure. Few runs accepted it, which may have been luck: if it
/// does not reproduce the failure again, the one accepted before takes its place.
async fn confirm(
    trials: &mut TrialRunner,
    mut accepted: Vec<Candidate>,
    tries: u32,
    rule: Rule,
    until: Instant,
) -> Result<(Candidate, Rate), Box<dyn Error>> {
    loop {
        let mut candidate = accepted.pop().expect("the recorded scenario is never rejected");
        trials.print_line(&format!(
            "{}: measuring how often it reproduces the failure",
            describe(&candidate.scenario)
        ));
        let (mut rate, example) = trials
            .measure(&candidate.scenario, tries, Some(rule), until)
            .await?;
        let rejected = rule.decide(rate) == Some(false) || (rate.runs > 0 && rate.shown == 0);
        if rejected && !accepted.is_empty() {
            trials.print_line(&format!("  not reproduced again, in {rate}"));
            continue;
        }
        let left = FINAL_RUNS.saturating_sub(rate.runs);
        let (rest, newer) = trials.measure(&candidate.scenario, left, None, until).await?;
        candidate.example = newer.or(example).or(candidate.example);
        rate += rest;
        return Ok((candidate, rate));
    }
}

/// Runs a smaller scenario until the rule can decide, and adds it to the accepted ones if it reproduces the failure.
async fn try_scenario(
    trials: &mut TrialRunner,
    scenario: ScenarioSpec,
    tries: u32,
    rule: Rule,
    until: Instant,
    accepted: &mut Vec<Candidate>,
) -> Result<Answer, Box<dyn Error>> {
    let (rate, example) = trials.measure(&scenario, tries, Some(rule), until).await?;
    let (answer, word) = match rule.decide(rate) {
        Some(true) => (Answer::Yes, "reproduced"),
        Some(false) => (Answer::No, "not reproduced"),
        None if trials.is_out_of_time(until) => return Ok(Answer::Stop),
        // Runs that fail with an error decide nothing.
        None => (Answer::No, "no valid run"),
    };
    trials.print_line(&format!("{}: {word}, in {rate}", describe(&scenario)));
    if answer == Answer::Yes {
        accepted.push(Candidate { scenario, example });
    }
    Ok(answer)
}

/// Reports that the recorded scenario did not reproduce its failure, which leaves no basis for a search.
fn not_reproduced(trials: &TrialRunner, symptom: &Symptom, arguments: &ShrinkArgs) -> Outcome {
    if trials.is_interrupted() {
        return Outcome::Interrupted;
    }
    trials.print_line(&format!(
        "the recorded scenario did not reproduce the failure ({symptom}); increase --tries above {}, or --budget",
        arguments.tries
    ));
    Outcome::Inconclusive
}

/// `2 faults in 12s`.
fn describe(scenario: &ScenarioSpec) -> String {
    let duration = scenario.duration.value;
    match scenario.expand().len() {
        0 => format!("no fault in {duration}"),
        faults => format!("{} in {duration}", reports::count(faults, "fault")),
    }
}

fn summary(scenario: &ScenarioSpec, rate: Rate) -> serde_json::Value {
    let duration: Duration = scenario.duration.0;
    json!({ "faults": scenario.expand().len(), "duration": duration.as_nanos() as u64, "shows": rate })
}

fn format_result(
    original: &ScenarioSpec,
    result: &ShrinkResult,
    symptom: &Symptom,
    command: &[String],
    example: Option<&Path>,
) -> String {
    let scenario = &result.smallest.scenario;
    let mut text = format!("{}, from {}\n", describe(scenario), describe(original));
    for fault in scenario.expand() {
        text += &format!("  {fault}\n");
    }
    if let Some(why) = result.stopped_because {
        text += &format!("search stopped early: {why}\n");
    }
    let (recorded, smallest) = result.rates;
    text += &match smallest.runs {
        0 => format!("reproduces {symptom}; time ran out before the rate was measured\n"),
        _ => format!("reproduces {symptom} in {smallest}; the recorded scenario did in {recorded}\n"),
    };
    if let Some(example) = example {
        text += &format!(
            "example run, with its report and the data of all nodes: {}\n",
            example.display()
        );
    }
    text + &format!("run it with: {}\n", reports::shell_command(command))
}
