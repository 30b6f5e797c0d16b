//! `loadgen compare`: tells whether one set of recorded runs is faster than another.
//!
//! Runs with different conditions are compared only with `--force`, and the result then lists the differences.

use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use clap::{Args, ValueEnum};
use edges::output::Destination;
use reports::cli::{ComparisonArgs, RUNS_MAX, RecordedRun, Sides};
use reports::compare::{
    Comparison, ComparisonVerdict, Difference, NOISE, checks, compare, format_differences, refusal,
};
use reports::document::{Depth, Headline, Place};
use reports::{
    ColorMode, Compared, Finding, SideBySide, append_markdown, check_headlines, findings_between,
    open_output, read_columns, wants_columns,
};
use serde_json::{Value, json};

use super::compare_gates::{Gates, code_of};
use super::ratio_file::{RatioArgs, RatioTask};
use super::tally::Tally;
use super::{CommandError, INVALID, USAGE, live_compare};
use crate::compare::Setup;

/// Options of the default trial: maximum write throughput.
pub(super) const DEFAULT_TRIAL: [(&str, Option<&str>); 5] = [
    ("closed", None),
    ("clients", Some("256")),
    ("mix", Some("put=1")),
    ("warmup", Some("2s")),
    ("duration", Some("10s")),
];

const REGRESSION: u8 = 1;

/// The fewest trials per side that can decide the metrics of a load.
const TRIALS_DEFAULT: usize = 6;

const EXAMPLES: &str = "\
Examples:
  # two stores, in alternating trials
  loadgen compare --target raft --target etcd --trials 6
  # two directories of recorded runs, also as Markdown
  loadgen compare base new --summary result.md
  # recorded runs, by their names in target/runs
  loadgen compare --base a1,a2,a3 --new b1,b2,b3

To fail a job if a new build of one store is worse, use `chaos gate`.";

const DETAILS: &str = "\
A metric changed if the difference is significant (Mann-Whitney test, Holm correction over all metrics, 5 %) and its whole interval \
lies beyond --noise; it is unchanged if the whole interval lies within. Anything else is undecided: use more runs, or a larger \
--noise. Use at least six alternating runs per side: a single run cannot show run-to-run variation.

Exit codes:
  0    no regression; or undecided, which is no pass (see --fail-on)
  1    a metric regressed, such as the error rate; the new runs have corrupt
       or missing values, or a violation of `chaos`
  2    wrong usage, or runs under different conditions
  5    disk error, or the store refuses an operation before a trial
  97   a trial was aborted
  98   no operation of a run succeeded; an undecided metric looks far worse;
       any metric or check undecided, with --fail-on undecided; --fail-on
       after `--` names the verdict of a trial
  99   a threshold failed in a new run";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, after_long_help = format!("{EXAMPLES}\n\n{DETAILS}"))]
pub(super) struct CompareArgs {
    #[command(flatten)]
    sides: ComparisonArgs,
    /// Target to measure; pass it twice, for the base and the new side, or more often for columns side by side. Without nodes, as in `raft` or `etcd`, each
    /// trial starts a fresh local cluster. Options of `loadgen run` follow after `--`. Unless they choose a loop,
    /// 256 closed-loop clients write 256-byte values for ten seconds per trial.
    #[arg(long, value_name = "URL", conflicts_with_all = ["base_run", "base"])]
    target: Vec<String>,
    /// Extra argument for every node of the second target; repeatable. Use it to compare two settings of one store:
    /// `--target raft --target raft --new-node-arg=--snapshot-entries=5000`.
    #[arg(long = "new-node-arg", value_name = "ARG", allow_hyphen_values = true, requires = "target")]
    new_node_arguments: Vec<String>,
    /// The directory with the programs of each target. With it, this command is `chaos gate`.
    #[arg(long, value_name = "DIR", requires = "target", hide = true)]
    #[arg(conflicts_with_all = ["new_node_arguments", "trials", "noise", "page", "record", "recorded", "side_by_side"])]
    programs: Vec<PathBuf>,
    /// Alternating trials per target.
    #[arg(long, visible_alias = "repeat", value_parser = trial_count, value_name = "N", default_value_t = TRIALS_DEFAULT, requires = "target")]
    trials: usize,
    /// Options of `loadgen run` for every trial, after `--`.
    #[arg(last = true, value_name = "OPTIONS OF RUN", requires = "target")]
    options: Vec<String>,
    /// Ignore changes up to this size, even if significant.
    #[arg(long, value_parser = percent, default_value_t = Percent(NOISE), value_name = "PERCENT")]
    noise: Percent,
    /// Exit with code 98 for this result.
    #[arg(long, value_enum, value_name = "RESULT")]
    fail_on: Option<FailOn>,
    /// Compare runs with different conditions.
    #[arg(long)]
    force: bool,
    /// Print the comparison as one JSON document.
    #[arg(long)]
    json: bool,
    /// Append the result to this file as Markdown; `-` is standard output.
    ///
    /// The default is the file in $GITHUB_STEP_SUMMARY, if set.
    #[arg(long, value_name = "FILE", alias = "markdown", conflicts_with_all = ["record", "recorded"])]
    summary: Option<PathBuf>,
    /// Write the result to this file as an HTML page, with the latency distributions.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["record", "recorded"])]
    page: Option<PathBuf>,
    // Must be last: its help heading applies to all options after it.
    #[command(flatten)]
    ratios: RatioArgs,
}

impl CompareArgs {
    /// Whether the runs are made for this comparison.
    fn is_live(&self) -> bool {
        !self.target.is_empty()
    }
}

/// Results that `--fail-on` turns into an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum FailOn {
    /// A regression of some metric is neither shown nor ruled out, whatever the others show.
    Undecided,
}

/// A fraction of one, written as a percentage.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Percent(pub(super) f64);

impl std::fmt::Display for Percent {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}%", self.0 * 100.0)
    }
}

pub(super) fn percent(text: &str) -> Result<Percent, String> {
    match text.strip_suffix('%').map(str::parse::<f64>) {
        Some(Ok(number)) if (0.0..100.0).contains(&number) => Ok(Percent(number / 100.0)),
        _ => Err(format!("`{text}` is not a percentage from 0% to below 100%, such as 1% or 2.5%")),
    }
}

fn trial_count(text: &str) -> Result<usize, String> {
    match text.parse::<usize>() {
        Ok(count @ 1..=RUNS_MAX) => Ok(count),
        _ => Err(format!("`{text}` is not a number of trials from 1 to {RUNS_MAX}")),
    }
}

pub(super) fn run(args: &CompareArgs) -> Result<u8, CommandError> {
    if !args.programs.is_empty() {
        return Err(become_gate(args));
    }
    let task = args.ratios.task()?;
    let (summary, page) = (output(args.summary.as_deref())?, output(args.page.as_deref())?);
    if let Some(columns) = columns(args, task.is_some())? {
        return show_columns(args, &columns, summary.as_ref(), page);
    }
    let (sides, gates) = sides(args, task.as_ref())?;
    let differences = differences(args, task.as_ref(), &sides);
    // Two live targets are meant to differ; the result still lists the differences.
    let force = args.force || args.is_live();
    let blocked = differences.iter().any(|(_, difference)| difference.blocks) && !force;
    let (base_trials, new_trials) = if blocked { (Vec::new(), Vec::new()) } else { sides.trials()? };
    let comparison = Comparison {
        trials: (sides.base.len(), sides.new.len()),
        ..compare(&base_trials, &new_trials, args.noise.0)
    };
    let ratios = match &task {
        Some(task) if !blocked => {
            let unmeasured = task.between(&setups(&sides.base)?, &setups(&sides.new)?)?;
            Some(args.ratios.evaluate(task, unmeasured, &base_trials, &new_trials)?)
        }
        _ => None,
    };
    let checked = check_headlines(&sides);
    let code = match &ratios {
        Some(ratios) => ratios.code,
        None if blocked => USAGE,
        None => with_checks(exit_code(&comparison, args.fail_on), &checked, args.fail_on),
    };
    let mut failures = gates.findings(&sides, task.is_some());
    if task.is_none() && !blocked {
        failures.extend(findings_between(&sides, &comparison, [&base_trials, &new_trials], args.noise.0));
    }
    failures.sort_by_key(|failure| failure.kind);
    let code = failures.first().filter(|_| [0, INVALID].contains(&code)).map_or(code, code_of);
    let mut findings = Vec::from_iter(checked.iter().flatten().take(1).map(Headline::to_string));
    findings.extend(failures.iter().map(Finding::to_string));
    let shown = (!blocked).then_some(&comparison);
    let compared = Compared {
        sides: &sides,
        differences: &differences,
        comparison: shown,
        noise: args.noise.0,
        findings: &failures,
    };
    let document = compared.document(Place::Nowhere);
    if task.is_none() {
        written(append_markdown(args.summary.as_deref().zip(summary.as_ref()), &document), code)?;
    }
    if let Some((path, page)) = args.page.as_deref().zip(page) {
        write_page(&page, path, &compared.page_document(place(&page, path)).page(), code)?;
    }
    let code = with_tallies(code, &sides);
    if args.json {
        let mut document = json_of_sides(&sides, &findings, &differences, args.force);
        match ratios {
            // The targets do not compete here: only their ratios matter.
            Some(ratios) => document["ratios"] = ratios.json,
            None => {
                document["noise"] = json!(args.noise.0);
                document["comparison"] = json!(comparison);
                let [base, new] = [&sides.base, &sides.new].map(|runs| runs.iter().map(|run| &run.run));
                document["checks"] = json!(checks(base, new));
            }
        }
        edges::streams::print(format!("{document:#}\n"));
        return Ok(code);
    }
    if blocked {
        let hint = "\nto see two stores, versions or settings next to each other, pass --side-by-side";
        return Err(CommandError::usage(refusal(&differences) + hint));
    }
    match ratios {
        Some(ratios) => {
            findings.push(ratios.text + &format_differences(&differences, args.force));
            edges::streams::print_wrapped(findings.join("\n"));
        }
        None => edges::streams::print_coloured(document.text(Depth::Brief, ColorMode::Auto)),
    }
    Ok(code)
}

/// Replaces this process with `chaos gate`, and returns only if that fails.
fn become_gate(args: &CompareArgs) -> CommandError {
    if args.target.len() != 2 || args.programs.len() != 2 {
        return CommandError::usage("to compare two builds, use `chaos gate BASE NEW --target STORE`");
    }
    let beside = std::env::current_exe().map(|own| own.with_file_name("chaos"));
    let mut gate =
        Command::new(beside.ok().filter(|chaos| chaos.is_file()).unwrap_or_else(|| "chaos".into()));
    gate.arg("gate").args(&args.programs).args(args.target.iter().map(|target| format!("--target={target}")));
    if let Some(summary) = &args.summary {
        gate.arg("--summary").arg(summary);
    }
    let error = gate.args(args.json.then_some("--json")).arg("--").args(&args.options).exec();
    CommandError::environment(format!("cannot start `chaos gate`, which compares two builds: {error}"))
}

/// A page in a pipe has no links.
fn place<'a>(page: &Destination, path: &'a Path) -> Place<'a> {
    if page.is_file() { Place::File(path) } else { Place::Nowhere }
}

/// The part of the document that a comparison and a check of ratios share.
fn json_of_sides(
    sides: &Sides,
    findings: &[String],
    differences: &[(String, Difference)],
    is_forced: bool,
) -> Value {
    let differences =
        differences.iter().map(|(run, difference)| json!({"run": run, "difference": difference}));
    json!({
        "base": labels(&sides.base),
        "new": labels(&sides.new),
        "forced": is_forced,
        "findings": findings,
        "differences": Vec::from_iter(differences),
    })
}

/// The columns, if there are more than two or they are asked for.
fn columns(args: &CompareArgs, has_ratios: bool) -> Result<Option<SideBySide>, CommandError> {
    let refusal = || {
        CommandError::usage(
            "--record, --recorded, --fail-on and --new-node-arg are about a base and a new side; leave them out",
        )
    };
    let needs_sides = has_ratios || args.fail_on.is_some() || !args.new_node_arguments.is_empty();
    if args.is_live() && (args.target.len() > 2 || wants_columns(&args.sides)) {
        if needs_sides {
            return Err(refusal());
        }
        return live_compare::columns(&args.target, &args.options, args.trials).map(Some);
    }
    match read_columns(&args.sides, args.force)? {
        Some(_) if needs_sides => Err(refusal()),
        columns => Ok(columns),
    }
}

fn show_columns(
    args: &CompareArgs,
    columns: &SideBySide,
    summary: Option<&Destination>,
    page: Option<Destination>,
) -> Result<u8, CommandError> {
    let code = if columns.has_violation() { REGRESSION } else { 0 };
    let document = columns.document(Place::Nowhere);
    written(append_markdown(args.summary.as_deref().zip(summary), &document), code)?;
    if let Some((path, page)) = args.page.as_deref().zip(page) {
        if args.is_live() {
            columns.render_runs()?;
        }
        write_page(&page, path, &columns.document(place(&page, path)).page(), code)?;
    }
    if args.json {
        edges::streams::print(format!("{:#}\n", columns.json()));
    } else {
        edges::streams::print_coloured(document.text(Depth::Brief, ColorMode::Auto));
    }
    Ok(code)
}

fn output(path: Option<&Path>) -> Result<Option<Destination>, CommandError> {
    path.map(open_output)
        .transpose()
        .map_err(|error| CommandError::usage(error.trim_start_matches("error: ")))
}

fn write_page(page: &Destination, path: &Path, html: &str, code: u8) -> Result<(), CommandError> {
    let result = page.write(html.as_bytes());
    written(result.map_err(|error| format!("cannot write {}: {error}", path.display())), code)
}

/// A file that cannot be written fails the command, but does not hide the exit code of a finding.
fn written(result: Result<(), String>, code: u8) -> Result<(), CommandError> {
    match result {
        Err(error) if code == 0 => return Err(CommandError::environment(error)),
        Err(error) => edges::say!("error: {error}"),
        Ok(()) => {}
    }
    Ok(())
}

/// The runs to compare, which are recorded ones or those of new trials, and their gates.
fn sides(args: &CompareArgs, task: Option<&RatioTask<'_>>) -> Result<(Sides, Gates), CommandError> {
    let (sides, gates) = if args.is_live() {
        let live = live_compare::Sides::of(&args.target, &args.new_node_arguments, &args.options)?;
        if args.json && live.streams() {
            return Err(CommandError::usage("--json prints one document: leave out --stream"));
        }
        let gates = live.gates();
        let (base, new) = live_folders(args, live, task)?;
        (Sides::read(&base, &new)?, gates)
    } else {
        (args.sides.read()?, Gates::default())
    };
    if let Some(task) = task {
        task.check_trial_count(sides.base.len().min(sides.new.len()))?;
    }
    Ok((sides, gates))
}

/// The differences in the conditions of the runs, without the differences that this command causes itself.
fn differences(args: &CompareArgs, task: Option<&RatioTask<'_>>, sides: &Sides) -> Vec<(String, Difference)> {
    let mut differences = sides.differences();
    if args.is_live() {
        differences.retain(|(_, difference)| !is_per_trial(difference));
    }
    if task.is_some() {
        // Recorded ratios may come from two different targets.
        for (_, difference) in &mut differences {
            difference.blocks &= !TARGET_SETTINGS.contains(&difference.what.as_str());
        }
    }
    differences
}

/// Runs the trials, after checking that their ratios would be usable.
fn live_folders(
    args: &CompareArgs,
    sides: live_compare::Sides,
    task: Option<&RatioTask<'_>>,
) -> Result<(Vec<PathBuf>, Vec<PathBuf>), CommandError> {
    if let Some(task) = task {
        task.check_trial_count(args.trials)?;
        let [base, new] = sides.configurations().map(|configuration| {
            let setup = Setup::of(configuration, None);
            setup.into_iter().collect::<Vec<Setup>>()
        });
        task.between(&base, &new)?;
    } else if args.trials < TRIALS_DEFAULT {
        let limit = if args.trials < reports::compare::trials_needed(1) {
            "no change of throughput or latency can be significant"
        } else {
            "a change can be significant only if the runs have few metrics"
        };
        edges::say!("warning: with --trials {}, {limit}; use at least {TRIALS_DEFAULT}", args.trials);
    }
    live_compare::trials(sides, args.trials)
}

/// The options and target of each run of a side.
fn setups(runs: &[RecordedRun]) -> Result<Vec<Setup>, CommandError> {
    let setup = |run: &RecordedRun| {
        let manifest = run.run.manifest.as_ref();
        let setup =
            manifest.and_then(|manifest| Setup::of(&manifest.configuration, Some(manifest.nodes.len())));
        setup.ok_or_else(|| {
            CommandError::usage(format!("the manifest of {} does not name its target", run.label))
        })
    };
    runs.iter().map(setup).collect()
}

fn exit_code(comparison: &Comparison, fail_on: Option<FailOn>) -> u8 {
    match comparison.verdict {
        ComparisonVerdict::NotComparable => USAGE,
        verdict if verdict.is_regression() => REGRESSION,
        _ if comparison.has_undecided() && fail_on == Some(FailOn::Undecided) => INVALID,
        _ => 0,
    }
}

/// The exit code, which would be `code` without checks.
fn with_checks(code: u8, [broken, undecided]: &[Option<Headline>; 2], fail_on: Option<FailOn>) -> u8 {
    match code {
        _ if broken.is_some() => REGRESSION,
        0 if undecided.is_some() && fail_on == Some(FailOn::Undecided) => INVALID,
        code => code,
    }
}

/// The exit code, which is `code` unless no operation of some run has succeeded.
fn with_tallies(code: u8, sides: &Sides) -> u8 {
    sides.base.iter().chain(&sides.new).fold(code, |code, run| {
        let load = run.run.load.as_ref();
        load.map_or(code, |load| Tally::of(load).exit_code(&run.label, code))
    })
}

/// Settings that this command chooses per trial, so they always differ.
const PER_TRIAL_SETTINGS: [&str; 6] = ["seed", "key_prefix", "tag", "endpoints", "name", "out"];

/// Settings in which two targets may differ when their ratios are recorded.
const TARGET_SETTINGS: [&str; 2] = ["target", "nodes"];

fn is_per_trial(difference: &Difference) -> bool {
    let last = difference.what.rsplit('.').next();
    last.is_some_and(|last| PER_TRIAL_SETTINGS.contains(&last))
}

fn labels(runs: &[RecordedRun]) -> Vec<&str> {
    runs.iter().map(|run| run.label.as_str()).collect()
}

#[cfg(test)]
mod tests {
    use reports::compare::{Change, Metric, MetricComparison};

    use super::*;

    #[test]
    fn percentages_parse_as_fractions() {
        assert_eq!(percent("1%"), Ok(Percent(0.01)));
        assert_eq!(percent("2.5%"), Ok(Percent(0.025)));
        assert_eq!(Percent(NOISE).to_string(), "1%");
        for wrong in ["1", "-1%", "100%", "%", "NaN%"] {
            assert!(percent(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn settings_chosen_per_trial_are_not_differences() {
        let difference =
            |what: &str| Difference { what: what.into(), base: "a".into(), new: "b".into(), blocks: false };
        for what in ["seed", "key_prefix", "load.workload.tag", "endpoints"] {
            assert!(is_per_trial(&difference(what)), "{what}");
        }
        assert!(!is_per_trial(&difference("value_size")));
    }

    /// A comparison in which the metrics changed like this.
    fn comparison(verdict: ComparisonVerdict, changes: &[Change]) -> Comparison {
        let metric = |change: &Change| MetricComparison {
            metric: Metric::Throughput,
            base: 1.0,
            new: 1.0,
            ratio: 1.0,
            interval: None,
            p: 1.0,
            p_adjusted: 1.0,
            change: *change,
        };
        Comparison {
            verdict,
            metrics: changes.iter().map(metric).collect(),
            trials: (6, 6),
            notes: Vec::new(),
        }
    }

    #[test]
    fn only_regressions_and_incomparable_runs_fail() {
        use ComparisonVerdict::*;
        for (verdict, code) in
            [(Improved, 0), (Unchanged, 0), (Undecided, 0), (Regressed, 1), (Mixed, 1), (NotComparable, 2)]
        {
            let comparison = comparison(verdict, &[Change::Undecided]);
            assert_eq!(exit_code(&comparison, None), code, "{verdict:?}");
        }
    }

    #[test]
    fn an_undecided_metric_fails_on_request_whatever_the_others_show() {
        for (verdict, changes, code) in [
            (ComparisonVerdict::Undecided, [Change::Undecided; 2], 98),
            (ComparisonVerdict::Improved, [Change::Improved, Change::Undecided], 98),
            (ComparisonVerdict::Improved, [Change::Improved; 2], 0),
            (ComparisonVerdict::Unchanged, [Change::Unchanged; 2], 0),
            (ComparisonVerdict::Regressed, [Change::Regressed, Change::Undecided], 1),
        ] {
            let comparison = comparison(verdict, &changes);
            assert_eq!(exit_code(&comparison, Some(FailOn::Undecided)), code, "{changes:?}");
        }
    }
}
