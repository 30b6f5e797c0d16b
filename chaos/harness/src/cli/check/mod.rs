//! `chaos check`.

mod recorded;
mod transactions;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use checker::history::read::{Format, ReadError, locate};
use checker::history::{History, LoadError, export, is_same_file};
use checker::transactions::Isolation;
use checker::transactions::internal::{Loaded, load_either};
use checker::{self, Options};
use clap::Args;
use edges::say;
use indicatif::ProgressStyle;
use record::answers::Answer;
use record::{CheckName, EvidenceLevel};
use reports::cli::run_path;
use reports::record::{
    Anomaly, Check, CheckStatus, Event, Nanos, Observation, Outcome, RecordError, Run, RunFolder, RunKind,
    Timeline, Verdict,
};
use reports::{JudgedRun, with_causes};

use self::recorded::RecordedRun;
use super::evidence::EvidenceArgs;
use super::outputs::open_output;
use super::{EXIT_FAILED, EXIT_USAGE, print_stdout, usage_error};
use crate::analysis::coverage;
use crate::analysis::history::Judged;
use crate::runner::SCENARIO_FILE;
use crate::scenario::{Demands, Scenario};
use crate::verdict::{Answers, Judgement, history_options, limit_checks, limit_history, locks};

#[derive(Debug, Args)]
pub(super) struct CheckArgs {
    /// History file, or - for standard input; or a run: its directory, its name in target/runs, or `latest`.
    ///
    /// The directory may also come from a run of Jepsen or Maelstrom, such as store/latest.
    ///
    /// A file may be compressed with gzip or zstd.
    history: PathBuf,

    /// Format of the history [default: detected].
    #[arg(long, value_enum)]
    format: Option<Format>,

    /// Data type of the keys [default: detected from the functions in the history].
    #[arg(long, value_name = "TYPE", value_parser = clap::builder::PossibleValuesParser::new(checker::DATA_TYPES))]
    model: Option<String>,

    /// For transactions: the model of isolation to hold them to [default: strict-serializable; for a run, what its store promises].
    ///
    /// One of read-committed, snapshot-isolation and serializable; each with strong-session- in front, which adds the order of each
    /// process; and strong-read-committed, strong-snapshot-isolation and strict-serializable, which add real-time order.
    #[arg(long, value_name = "MODEL", conflicts_with = "strict")]
    isolation: Option<Isolation>,

    /// For a file of transactions: also write a page that draws the anomalies.
    #[arg(long, value_name = "FILE")]
    report: Option<PathBuf>,

    /// Initial value of every register or counter, such as 0 [default: registers start without a value].
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    initial: Option<String>,

    /// Search steps allowed for one key. A step visits one possible state of the key; ten million take seconds to
    /// minutes.
    ///
    /// All keys together may take ten times as many, plus a hundred for each operation.
    #[arg(long, value_name = "STEPS", default_value_t = checker::SEARCH_BUDGET, value_parser = parse_steps)]
    budget: usize,

    /// Treat reads that start at or after this time of the run (such as 31.5s) as the final reads of their keys, and
    /// check registers for lost writes [default: as recorded in the run folder].
    #[arg(long, value_name = "DURATION", value_parser = edges::units::duration)]
    final_reads_from: Option<Duration>,

    /// Also write the history as Jepsen's history.edn, so that other checkers can confirm the verdict. Histories in
    /// porcupine's text format keep that format. `-` is standard output.
    ///
    /// In a history with several keys, values are written as [key value]. Jepsen's independent checker needs them as
    /// tuples: (update op :value (fn [[k v]] (jepsen.independent/tuple k v))).
    #[arg(long, value_name = "FILE")]
    export: Option<PathBuf>,

    /// For a run: count an anomaly as a violation even if the manual of the store allows it.
    #[arg(long)]
    strict: bool,

    #[command(flatten)]
    evidence: EvidenceArgs,

    /// Print one JSON document on standard output.
    #[arg(long)]
    json: bool,
}

fn parse_steps(text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(0) | Err(_) => Err(String::from("expected a positive whole number of steps")),
        Ok(steps) => Ok(steps),
    }
}

pub(super) fn main(arguments: CheckArgs) -> ExitCode {
    let history = run_path(&arguments.history);
    let arguments = &CheckArgs { history, ..arguments };
    let path = match locate(&arguments.history) {
        Ok(path) => path,
        Err(error) => return load_failed(&error.into()),
    };
    // The folder of another tool has several histories.
    if path != arguments.history && !path.ends_with("history.jsonl") {
        say!("reading {}", path.display());
    }
    if let Some(file) = &arguments.export
        && is_same_file(&path, file).unwrap_or(false)
    {
        return usage_error(format!(
            "error: --export would overwrite the history, {}",
            path.display()
        ));
    }
    // A pipe stays open, so that its reader waits for the export.
    let _export = match arguments.export.as_deref().map(open_output).transpose() {
        Ok(opened) => opened,
        Err(error) => return usage_error(error),
    };
    let report = match transactions::open_report(arguments, &path) {
        Ok(opened) => opened,
        Err(error) => return usage_error(error),
    };
    let started = Instant::now();
    match read_history(&path, arguments.format) {
        Ok((Loaded::Operations(history), is_truncated)) => {
            check_operations(arguments, &path, *history, is_truncated, started)
        }
        Ok((Loaded::Transactions(history), is_truncated)) => {
            transactions::check_file(arguments, &path, &history, is_truncated, started, report)
        }
        Err(error) => load_failed(&error),
    }
}

/// Checks a history of operations on single keys, and the rest of its run if it has one. The reading began at `started`.
fn check_operations(
    arguments: &CheckArgs,
    path: &Path,
    mut history: History,
    is_truncated: bool,
    started: Instant,
) -> ExitCode {
    let read = started.elapsed();
    let folder = RunFolder::open(&arguments.history).ok();
    let manifest = folder
        .as_ref()
        .and_then(|folder| folder.read_manifest().ok().flatten());
    let demands = manifest.as_ref().map(Demands::recorded).unwrap_or_default();
    let level = arguments.evidence.level.unwrap_or(demands.evidence());
    let demands = demands.or_strict(arguments.strict).with_evidence(level);
    let scenario = recorded_scenario(&arguments.history)
        .map(|scenario| scenario.demanding(demands).with_demanded_checks());
    if let Some(problem) = transactions::misplaced_flag(arguments, scenario.as_ref()) {
        return usage_error(format!("error: {}: {problem}", path.display()));
    }
    let timeline = recorded_timeline(&arguments.history).unwrap_or_default();
    let effects = folder
        .as_ref()
        .filter(|_| !timeline.faults.is_empty())
        .map(RunFolder::read_effects);
    let effects = match effects.transpose() {
        Ok(effects) => effects.unwrap_or_default(),
        Err(error) => return usage_error(format!("error: {error}")),
    };
    let final_reads_from = final_reads_flag(arguments).or(timeline.final_reads_from);
    let options = match check_options(arguments, &history, scenario.as_ref(), final_reads_from) {
        Ok(options) => options,
        Err(problem) => return usage_error(format!("error: {}: {problem}", path.display())),
    };
    let (observations, answers) = match recorded_answers(&arguments.history) {
        Ok(recorded) => recorded,
        Err(error) => return usage_error(format!("error: {}", with_causes(&error))),
    };
    let answers = Answers {
        observations: &observations,
        answers: &answers,
        final_reads_from,
    };
    let left_out = limit_history(&mut history, &options, level);
    let run = scenario.as_ref().map(|scenario| RecordedRun {
        scenario,
        folder: folder.as_ref(),
        manifest: manifest.as_ref(),
        timeline: &timeline,
        effects: &effects,
        answers,
    });
    let judged = match &run {
        Some(run) => run.judge(&history, &options, arguments.isolation),
        None => Ok(Judged {
            checks: [
                checker::check(&history, &options),
                answers.check_alone(&history, level),
            ]
            .concat(),
            anomalies: Vec::new(),
        }),
    };
    let Judged {
        mut checks,
        mut anomalies,
    } = match judged {
        Ok(judged) => judged,
        Err(error) => return usage_error(format!("error: {}", with_causes(&error))),
    };
    checks.extend(left_out);
    if let Some((scenario, folder)) = scenario.as_ref().zip(folder.as_ref()) {
        locks::add_recorded(scenario, folder, &mut checks, &mut anomalies);
    }
    checks.extend(is_truncated.then(truncated));
    let recorded = match recorded_verdict(&arguments.history) {
        Ok(recorded) => recorded,
        Err(error) => return usage_error(format!("error: {error}")),
    };
    let coverage = scenario
        .as_ref()
        .and_then(|_| coverage(&history, options.final_reads_from));
    let mut judgement = with_recorded(checks, anomalies, coverage, recorded, level);
    if let Some(scenario) = &scenario {
        judgement.explain_reads(scenario.workload.reads);
    }
    judgement.name_evidence(level);
    judgement.lead_with_loss();
    let Judgement { verdict, anomalies } = judgement;
    let text = if arguments.json {
        serde_json::to_string(&verdict.document(&anomalies)).expect("a verdict is plain data") + "\n"
    } else {
        let (checked, operations) = (started.elapsed() - read, history.operations().len());
        let operations = reports::count(operations, "operation");
        let took = format!("{operations} read in {read:.2?}, checked in {checked:.2?}\n");
        let run = Run {
            verdict: Some(verdict.clone()),
            timeline: Some(timeline),
            ..Run::default()
        };
        let opening = scenario.map(|_| JudgedRun::new(&run, anomalies).verdict_text() + "\n");
        opening.unwrap_or_default() + &format_verdict(&verdict) + &took
    };
    print_stdout(text);
    let exported = arguments
        .export
        .as_ref()
        .is_none_or(|file| write_export(&history, file));
    match verdict.outcome.exit_code() {
        0 if !exported => ExitCode::from(EXIT_FAILED),
        code => ExitCode::from(code),
    }
}

fn truncated() -> Check {
    let what = "the history is truncated in the middle of an event".to_owned();
    CheckName::Complete.check(CheckStatus::Inconclusive, what)
}

/// The verdict from the end of the run; absent for a history that is not from a run.
fn recorded_verdict(path: &Path) -> Result<Option<Verdict>, RecordError> {
    if !path.is_dir() {
        return Ok(None);
    }
    let folder = match RunFolder::open(path) {
        Err(RecordError::NotARun { .. }) => return Ok(None),
        folder => folder?,
    };
    let is_run = folder
        .read_manifest()?
        .is_some_and(|run| run.kind == RunKind::Chaos);
    let unfinished = || Verdict {
        outcome: Outcome::Inconclusive,
        reason: "the run was killed before its verdict, so only its history was checked".to_owned(),
        checks: Vec::new(),
    };
    if is_run {
        Ok(Some(folder.read_verdict()?.unwrap_or_else(unfinished)))
    } else {
        Ok(None)
    }
}

/// Adds the recorded checks of nodes, faults and recoveries, which a history cannot reproduce.
fn with_recorded(
    mut checks: Vec<Check>,
    anomalies: Vec<Anomaly>,
    coverage: Option<String>,
    recorded: Option<Verdict>,
    level: EvidenceLevel,
) -> Judgement {
    let Some(recorded) = recorded else {
        limit_checks(&mut checks, level);
        return Judgement::new(checks, anomalies, coverage);
    };
    let is_new = |check: &Check| checks.iter().all(|judged| judged.name != check.name);
    let others: Vec<Check> = recorded.checks.into_iter().filter(is_new).collect();
    // A run that ended without these checks never got to them.
    let is_unfinished =
        others.is_empty() || matches!(recorded.outcome, Outcome::Error | Outcome::Interrupted);
    checks.extend(others.into_iter().map(|check| Check {
        detail: format!("as recorded: {}", check.detail),
        ..check
    }));
    limit_checks(&mut checks, level);
    let mut judgement = Judgement::new(checks, anomalies, coverage);
    let verdict = &mut judgement.verdict;
    // The errors of the run may explain why the store did not recover.
    let is_excused = (recorded.outcome, verdict.outcome) == (Outcome::Error, Outcome::Liveness);
    if is_excused || (is_unfinished && recorded.outcome > verdict.outcome) {
        (verdict.outcome, verdict.reason) = (recorded.outcome, recorded.reason);
    }
    judgement
}

/// The checks that the scenario and the command line ask for; without a scenario, all of them. Returns an error if an option does
/// not fit the data type of the history.
fn check_options(
    arguments: &CheckArgs,
    history: &History,
    scenario: Option<&Scenario>,
    final_reads_from: Option<Nanos>,
) -> Result<Options, String> {
    let data_type =
        checker::data_type(history, arguments.model.as_deref()).map_err(|error| error.to_string())?;
    if let Some(initial) = &arguments.initial {
        match data_type {
            "register" => {}
            "counter" if initial.parse::<i64>().is_ok() => {}
            "counter" => {
                return Err(format!(
                    "--initial {initial} is not a whole number, but the keys are counters"
                ));
            }
            other => {
                return Err(format!(
                    "--initial requires registers or counters, but the keys are {other}s"
                ));
            }
        }
    }
    let from_flag = final_reads_flag(arguments);
    if from_flag.is_some() && data_type != "register" {
        return Err(format!(
            "--final-reads-from requires registers, but the keys are {data_type}s"
        ));
    }
    let requested = match scenario {
        Some(scenario) => history_options(scenario, final_reads_from),
        None => Options {
            final_reads_from,
            ..Options::default()
        },
    };
    Ok(Options {
        model: Some(data_type.to_owned()),
        initial: arguments.initial.clone(),
        // The flag asks for lost writes even if the scenario allows them.
        final_reads_from: from_flag.or(requested.final_reads_from),
        search_budget: arguments.budget,
        ..requested
    })
}

fn final_reads_flag(arguments: &CheckArgs) -> Option<Nanos> {
    arguments.final_reads_from.map(|from| from.as_nanos() as Nanos)
}

fn write_export(history: &History, file: &Path) -> bool {
    let Err(error) = export(history, file) else {
        return true;
    };
    say!("error: cannot write {}: {}", file.display(), with_causes(&error));
    false
}

/// Reads a history. Also returns whether the file is truncated.
fn read_history(path: &Path, format: Option<Format>) -> Result<(Loaded, bool), LoadError> {
    // Drawn on a terminal only, and not for files that load at once.
    let bar = loadgen::internal::progress_bar(None, super::BAR_HZ).with_style(
        ProgressStyle::with_template("reading {wide_bar} {bytes} of {total_bytes}, {eta} left")
            .expect("the template is valid"),
    );
    let loaded = load_either(path, format, |bytes, total| {
        if let Some(total) = total.filter(|total| Some(*total) != bar.length()) {
            bar.set_length(total);
        }
        bar.set_position(bytes);
    });
    bar.finish_and_clear();
    let (history, summary) = loaded?;
    if summary.has_left_out() {
        say!("{summary}");
    }
    Ok((history, summary.cut_short.is_some()))
}

/// Returns a usage error for what the user can correct, and a failure for I/O errors.
fn load_failed(error: &LoadError) -> ExitCode {
    say!("error: {error}");
    match error {
        LoadError::Read(ReadError::Unreadable { source, .. }) => {
            say!("  {source}");
            ExitCode::from(match source.kind() {
                std::io::ErrorKind::NotFound => EXIT_USAGE,
                _ => EXIT_FAILED,
            })
        }
        _ => ExitCode::from(EXIT_USAGE),
    }
}

/// The verdict as text.
fn format_verdict(verdict: &Verdict) -> String {
    let mut text = String::new();
    let width = verdict
        .checks
        .iter()
        .map(|check| check.name.len())
        .fold(13, usize::max);
    for check in &verdict.checks {
        let status = match check.status {
            CheckStatus::Pass => "pass",
            CheckStatus::Violation => "VIOLATION",
            CheckStatus::Liveness => "LIVENESS",
            CheckStatus::Inconclusive => "inconclusive",
            CheckStatus::Skipped => "skipped",
            CheckStatus::NotPromised => "allowed",
        };
        text += &format!("{status:12} {:width$}  {}\n", check.name, check.detail);
        // The detail of a check of transactions has its whole proof.
        let is_of_keys = check.name != CheckName::Isolation && check.name != CheckName::LostAppends;
        let witness = check.witness.iter().filter(|_| is_of_keys);
        for (invocation, completion) in witness.flat_map(|witness| &witness.operations) {
            text += &format_operation(invocation, completion.as_ref());
        }
    }
    text
}

/// An operation of a witness, as JSON lines from the history.
fn format_operation(invocation: &Event, completion: Option<&Event>) -> String {
    let json = |event: &Event| serde_json::to_string(event).expect("an event is plain data");
    let completion = completion.map_or(String::from("never ended"), json);
    format!("  {} … {completion}\n", json(invocation))
}

/// The responses beside the history, if `folder` is a run that has them.
fn recorded_answers(folder: &Path) -> Result<(Vec<Observation>, Vec<Answer>), RecordError> {
    let Ok(folder) = RunFolder::open(folder) else {
        return Ok(Default::default());
    };
    let observations = folder.read_observations()?;
    Ok((
        observations.map(|lines| lines.events).unwrap_or_default(),
        folder.read_answers()?,
    ))
}

/// The scenario, if `folder` is a run that has one. Prints a note if it cannot be read.
fn recorded_scenario(folder: &Path) -> Option<Scenario> {
    let path = folder.join(SCENARIO_FILE);
    if !path.exists() {
        return None;
    }
    let note = "note: the scenario of this run cannot be read, so all checks apply, even if the run left them out or the store \
                does not guarantee to pass them";
    // The version that recorded the run may have accepted settings that are refused now.
    let unchecked = || {
        let mut scenario = Scenario::unchecked(&reports::text_file::read(&path).ok()?).ok()?;
        scenario.cluster.target.value = scenario.cluster.target.resolved(folder).ok()?;
        Some(scenario)
    };
    let scenario = Scenario::load(&path).or_else(|error| unchecked().ok_or(error));
    scenario.inspect_err(|error| say!("{note}\n{error}")).ok()
}

/// The timeline, if `folder` is a run that has one.
fn recorded_timeline(folder: &Path) -> Option<Timeline> {
    RunFolder::open(folder).ok()?.read_timeline().ok()?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_that_the_run_has_excused_stays_excused() {
        let detail = "no write was acknowledged for 9 s".to_owned();
        let outage = Check::new("recovers_within", CheckStatus::Liveness, detail);
        for outcome in [Outcome::Liveness, Outcome::Error] {
            let recorded = Verdict {
                outcome,
                reason: "as printed by the run".to_owned(),
                checks: vec![outage.clone()],
            };
            assert_eq!(
                with_recorded(Vec::new(), Vec::new(), None, Some(recorded), EvidenceLevel::All)
                    .verdict
                    .outcome,
                outcome
            );
        }
    }
}
