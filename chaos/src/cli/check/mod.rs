//! `chaos check`.

mod run;
mod transactions;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use checker::history::read::{Format, ReadError, locate};
use checker::history::{History, LoadError, export, is_same_file};
use checker::transactions::Isolation;
use checker::transactions::{Loaded, load_either};
use checker::{self, Options};
use clap::Args;
use edges::output::Destination;
use edges::say;
use indicatif::ProgressStyle;
use judge::{Answers, Incomplete, Judgement, limit_history};
use record::answers::Answer;
use record::{
    Check, CheckName, CheckStatus, Event, EventKind, Function, MISMATCH, Nanos, Observation, Outcome,
    RecordError, Run, RunFolder, Verdict, with_causes,
};
use reports::cli::run_path;
use reports::detail::Detail;
use reports::document::Depth;
use reports::open_output;
use reports::{ColorMode, JudgedRun, is_archive, open_run};
use runner::SCENARIO_FILE;
use runner::folder::{FACTS_FILE, FolderError, SavedRun, Terms, record_files};
use scenario::syntax::Span;

use super::evidence::EvidenceArgs;
use super::{EXIT_FAILED, EXIT_USAGE, print_stdout, usage_error};

#[derive(Debug, Args)]
pub(super) struct CheckArgs {
    /// History file, or - for standard input; or a run: its directory, its name in target/runs, `latest`, or a file of `chaos pack`.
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

    /// Also write a page with this verdict and its proof.
    ///
    /// The page of a run links to its logs and files, so put it into the run folder.
    #[arg(long, value_name = "FILE")]
    report: Option<PathBuf>,

    /// Initial value of every register or counter, also in transactions, such as 0 [default: registers start without a value].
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
    /// For a run: the deadline for a recovery [default: as in the scenario in the run folder].
    ///
    /// If the run has stopped waiting before this deadline, the check is inconclusive.
    #[arg(long, value_name = "DURATION")]
    recovers_within: Option<Span>,
    /// For a run: the deadline for all nodes to reach the same state [default: as in the scenario in the run folder].
    #[arg(long, value_name = "DURATION")]
    converges: Option<Span>,

    #[command(flatten)]
    evidence: EvidenceArgs,

    /// Print one JSON document on standard output.
    #[arg(long)]
    json: bool,
}

impl CheckArgs {
    fn terms(&self) -> Terms {
        Terms {
            is_strict: self.strict,
            evidence: self.evidence.level,
            recovers_within: self.recovers_within,
            converges: self.converges,
        }
    }

    fn history_options(&self) -> Options {
        Options {
            model: self.model.clone(),
            initial: self.initial.clone(),
            final_reads_from: self.final_reads_from.map(|from| from.as_nanos() as Nanos),
            search_budget: self.budget,
            ..Options::default()
        }
    }
}

fn parse_steps(text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(0) | Err(_) => Err(String::from("expected a positive whole number of steps")),
        Ok(steps) => Ok(steps),
    }
}

pub(super) fn main(arguments: CheckArgs) -> ExitCode {
    let history = run_path(&arguments.history);
    let unpacked = match is_archive(&history).then(|| open_run(&history)).transpose() {
        Ok(unpacked) => unpacked,
        Err(error) if error.is_not_a_run() => return usage_error(format!("error: {}", with_causes(&error))),
        Err(error) => return super::exit_code(Err(error.into())),
    };
    let history = unpacked.as_ref().map_or(history, |folder| folder.path().to_owned());
    let arguments = &CheckArgs { history, ..arguments };
    let has_facts = arguments.history.join(FACTS_FILE).exists();
    let path = match locate(&arguments.history) {
        Ok(path) => path,
        // A run that has failed before its load has no history.
        Err(_) if has_facts => arguments.history.clone(),
        Err(error) => return load_failed(&error.into()),
    };
    // The folder of another tool has several histories.
    if path != arguments.history && !path.ends_with("history.jsonl") {
        say!("reading {}", path.display());
    }
    if let Some(problem) =
        overwritten_input(arguments, unpacked.as_ref().map_or(&path, |folder| folder.origin()))
    {
        return usage_error(format!("error: {problem}"));
    }
    // A pipe stays open, so that its reader waits for the export.
    let _export = match arguments.export.as_deref().map(open_output).transpose() {
        Ok(opened) => opened,
        Err(error) => return usage_error(error),
    };
    let report = match arguments.report.as_deref().map(open_output).transpose() {
        Ok(opened) => opened,
        Err(error) => return usage_error(error),
    };
    let started = Instant::now();
    let folder = match unpacked.map_or_else(|| RunFolder::open(&arguments.history), Ok) {
        Ok(folder) => Some(folder),
        Err(error) if !arguments.history.is_dir() || matches!(error, RecordError::NotARun { .. }) => None,
        Err(error) => return usage_error(format!("error: {}", with_causes(&error))),
    };
    let has_scenario = arguments.history.join(SCENARIO_FILE).exists();
    if let Some(folder) = folder.as_ref().filter(|_| has_facts && !has_scenario) {
        return usage_error(format!(
            "error: {}: {SCENARIO_FILE} is missing, so the guarantees of the store are unknown; put it back, or check history.jsonl alone",
            folder.origin().display()
        ));
    }
    if let Some(folder) = folder.as_ref().filter(|_| has_scenario) {
        match SavedRun::read(folder, arguments.terms()) {
            Ok(saved) => return run::check(arguments, folder, saved, started, report),
            Err(FolderError::Scenario(error)) if has_facts => return usage_error(error.to_string()),
            Err(FolderError::Scenario(error)) => say!(
                "note: the scenario of this run cannot be read, so all checks apply, even if the run left them out or the store \
                 does not guarantee to pass them\n{error}"
            ),
            Err(FolderError::History(error)) => return load_failed(&error),
            Err(error) => return usage_error(format!("error: {}", with_causes(&error))),
        }
    }
    if arguments.terms().has_deadline() {
        return usage_error(format!(
            "error: {}: a history has no deadlines; name the folder of a run of `chaos`",
            path.display()
        ));
    }

    match read_history(&path, arguments.format) {
        Ok((Loaded::Operations(history), is_truncated)) => {
            check_operations(arguments, folder.as_ref(), *history, is_truncated, started, report)
                .unwrap_or_else(|problem| usage_error(format!("error: {}: {problem}", path.display())))
        }
        Ok((Loaded::Transactions(history), is_truncated)) => {
            transactions::check_file(arguments, &path, *history, is_truncated, started, report)
        }
        Err(error) => load_failed(&error),
    }
}

/// The problem if an output would replace the `history`, or another file of its record.
fn overwritten_input(arguments: &CheckArgs, history: &Path) -> Option<String> {
    let of_run = record_files()
        .chain([record::VERDICT_FILE])
        .map(|name| ("a file of the run", arguments.history.join(name)));
    let mut inputs = [("the history", history.to_owned())].into_iter().chain(of_run);
    inputs.find_map(|(what, input)| {
        let mut outputs = [("--export", &arguments.export), ("--report", &arguments.report)].into_iter();
        let (flag, _) = outputs.find(|(_, file)| {
            file.as_ref().is_some_and(|file| is_same_file(&input, file).unwrap_or(false))
        })?;
        Some(format!("{flag} would overwrite {what}, {}", input.display()))
    })
}

/// Checks a history of operations on single keys that has no scenario. The reading began at `started`.
fn check_operations(
    arguments: &CheckArgs,
    folder: Option<&RunFolder>,
    mut history: History,
    is_truncated: bool,
    started: Instant,
    report: Option<Destination>,
) -> Result<ExitCode, String> {
    let read = started.elapsed();
    if arguments.isolation.is_some() {
        return Err(transactions::NO_TRANSACTIONS.to_owned());
    }
    let manifest = folder.and_then(|folder| folder.read_manifest().ok().flatten());
    let demands = arguments.terms().demands(manifest.as_ref());
    let (level, mut options) = (demands.evidence(), arguments.history_options());
    options.model = Some(data_type(arguments, &history)?.to_owned());
    options.final_reads_from =
        options.final_reads_from.or_else(|| folder?.read_timeline().ok()??.final_reads_from);
    let (observations, answers) =
        recorded_answers(&arguments.history).map_err(|error| with_causes(&error))?;
    let answers = Answers {
        observations: &observations,
        answers: &answers,
        final_reads_from: options.final_reads_from,
    };
    let left_out = limit_history(&mut history, &options, level);
    let mut checks = checker::check(&history, &options);
    checks.extend(unobserved(&history, &checks));
    checks.extend(answers.check_alone(&history, level));
    checks.extend(left_out.into_iter().chain(is_truncated.then(truncated)));
    let recorded = folder.map(Incomplete::of).transpose().map_err(|error| with_causes(&error))?;
    let mut judgement = recorded.unwrap_or_default().conclude(checks, Vec::new(), None, &demands);
    judgement.name_evidence(level);
    judgement.lead_with_loss();
    let name = folder.map_or(arguments.history.as_path(), RunFolder::origin);
    let took = times(history.operations().len(), "operation", read, started);
    let is_reported = show_history(arguments, name, &judgement, &took, report);
    let is_exported = arguments.export.as_ref().is_none_or(|file| write_export(&history, file));
    Ok(exit_code(&judgement.verdict, is_exported && is_reported))
}

/// Prints the verdict on a history that belongs to no run, and writes its page. Returns false after an error.
fn show_history(
    arguments: &CheckArgs,
    name: &Path,
    judgement: &Judgement,
    took: &str,
    report: Option<Destination>,
) -> bool {
    let run = Run {
        folder: name.display().to_string(),
        verdict: Some(judgement.verdict.clone()),
        ..Run::default()
    };
    let judged = JudgedRun::of_history(&run, judgement.anomalies.clone());
    show(arguments, &judged, judgement, took);
    write_report(arguments, report, || judged.page(&Detail::default()))
}

fn show(arguments: &CheckArgs, judged: &JudgedRun<'_>, judgement: &Judgement, took: &str) {
    print_stdout(if arguments.json {
        json(judgement)
    } else {
        judged.document_with_checks(Depth::Brief).text(Depth::Brief, ColorMode::Never) + took
    });
}

fn json(judgement: &Judgement) -> String {
    let document = judgement.verdict.document(&judgement.anomalies);
    serde_json::to_string(&document).expect("a verdict is plain data") + "\n"
}

/// The last line, for a reading that began at `started` and took `read`.
fn times(operations: usize, noun: &str, read: Duration, started: Instant) -> String {
    let (checked, operations) = (started.elapsed() - read, record::format::count(operations, noun));
    format!("{operations} read in {read:.2?}, checked in {checked:.2?}\n")
}

/// An output that could not be written fails a pass, and hides no other outcome.
fn exit_code(verdict: &Verdict, are_outputs_written: bool) -> ExitCode {
    match verdict.outcome.exit_code() {
        0 if !are_outputs_written => ExitCode::from(EXIT_FAILED),
        code => ExitCode::from(code),
    }
}

/// Writes the page if `--report` asks for it. Returns false after an error.
fn write_report(arguments: &CheckArgs, report: Option<Destination>, page: impl FnOnce() -> String) -> bool {
    let Some((report, file)) = report.zip(arguments.report.as_ref()) else {
        return true;
    };
    let written = report.write(page().as_bytes());
    written.inspect_err(|error| say!("error: cannot write {}: {error}", file.display())).is_ok()
}

/// A history in which no answer depends on the state of a key passes whatever the store has done.
fn unobserved(history: &History, checks: &[Check]) -> Option<Check> {
    let is_blind = |(invocation, completion): (Event, Option<Event>)| {
        let is_unconditional =
            matches!(invocation.f, Function::Write | Function::Delete | Function::Append | Function::Add);
        let is_answered = |end: Event| end.kind == EventKind::Ok || end.error.as_deref() == Some(MISMATCH);
        is_unconditional || !completion.is_some_and(is_answered)
    };
    let mut operations = (0..history.operations().len()).map(|number| history.both_ends(number));
    (checker::outcome(checks) == Outcome::Pass && operations.all(is_blind)).then(|| {
        let why = "no read was answered, so the history cannot show whether the writes took effect";
        CheckName::Traffic.check(CheckStatus::Inconclusive, why.to_owned())
    })
}

fn truncated() -> Check {
    let what = "the history is truncated in the middle of an event".to_owned();
    CheckName::Complete.check(CheckStatus::Inconclusive, what)
}

/// The data type of the keys. Returns an error if an option does not fit it.
fn data_type(arguments: &CheckArgs, history: &History) -> Result<&'static str, String> {
    let data_type =
        checker::data_type(history, arguments.model.as_deref()).map_err(|error| error.to_string())?;
    if let Some(initial) = &arguments.initial {
        match data_type {
            "register" => {}
            "counter" if initial.parse::<i64>().is_ok() => {}
            "counter" => {
                return Err(format!("--initial {initial} is not a whole number, but the keys are counters"));
            }
            other => {
                return Err(format!("--initial requires registers or counters, but the keys are {other}s"));
            }
        }
    }
    if arguments.final_reads_from.is_some() && data_type != "register" {
        return Err(format!("--final-reads-from requires registers, but the keys are {data_type}s"));
    }
    Ok(data_type)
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
    let bar = loadgen::progress_bar(None, super::BAR_HZ).with_style(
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

/// The responses beside the history, if `folder` is a run that has them.
fn recorded_answers(folder: &Path) -> Result<(Vec<Observation>, Vec<Answer>), RecordError> {
    let Ok(folder) = RunFolder::open(folder) else {
        return Ok(Default::default());
    };
    let observations = folder.read_observations()?;
    Ok((observations.map(|lines| lines.events).unwrap_or_default(), folder.read_answers()?))
}
