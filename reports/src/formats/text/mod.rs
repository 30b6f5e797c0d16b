//! Summary of a run for a terminal, and as JSON.
//!
//! [`summary`] has at most [`LINES_MAX`] lines: the verdict comes first, the command to repeat the run last, and omitted
//! lines are counted. [`full_summary`] omits none, and [`brief_summary`] has only the essentials. Control characters from a record are
//! removed. The JSON form has a version, and fields are only added.

mod brief;
mod hunt;
mod verdict;

use std::io::{self, Write};

use edges::text::{Colours, for_terminal};
use record::statistic::{self, Output, Point};
use record::statistics::QUANTILE_SCALE;
use record::{
    Check, CheckStatus, FaultWindow, Measure, Operation, OperationLoad, Percentiles, ProcessRole, Run,
    RunKind, Suite, format,
};
use serde_json::{Value, json};

use super::suite::{faults, table};
use super::{FinishedRun, Format, FormatError};
use crate::colour::{ColorMode, Line, NO_EFFECT};
use crate::view::stages::StageTable;
use crate::view::{self, JudgedRun, Tone, Traffic, VerdictView};

pub use brief::brief_summary;
pub use hunt::hunt_summary;

/// Summary as text.
pub(super) struct Text;

impl Format for Text {
    fn name(&self) -> &'static str {
        "text"
    }

    fn about(&self) -> &'static str {
        "Summary in a few lines, as printed by `show`"
    }

    fn write(&self, finished: &FinishedRun, out: &mut dyn Write) -> Result<(), FormatError> {
        let text = for_terminal(&finished.judged().summary(), Colours::Escaped);
        Ok(out.write_all(text.as_bytes())?)
    }

    fn write_suite(&self, suite: &Suite, out: &mut dyn Write) -> Result<(), FormatError> {
        let mut text = table(suite);
        for scenario in &suite.scenarios {
            text += &format!("\n{}\n{}", format::printable(&scenario.scenario), faults(scenario));
        }
        Ok(writeln!(out, "{}", for_terminal(text.trim_end(), Colours::Escaped))?)
    }
}

/// Summary as JSON.
pub(super) struct Summary;

impl Format for Summary {
    fn name(&self) -> &'static str {
        "summary"
    }

    fn about(&self) -> &'static str {
        "Summary as JSON, as printed by `show --json`"
    }

    fn write(&self, finished: &FinishedRun, out: &mut dyn Write) -> Result<(), FormatError> {
        let mut document = finished.judged().summary_json();
        // Lossy, because JSON strings are Unicode, but file names may not be.
        document["folder"] = json!(finished.folder.origin().to_string_lossy());
        Ok(writeln!(out, "{document:#}")?)
    }

    fn write_suite(&self, suite: &Suite, out: &mut dyn Write) -> Result<(), FormatError> {
        serde_json::to_writer_pretty(&mut *out, suite).map_err(io::Error::from)?;
        Ok(writeln!(out)?)
    }
}

/// Schema version of [`summary_json`]. New fields do not change it.
pub const SUMMARY_VERSION: u32 = 1;

/// Maximum number of lines of a summary.
pub const LINES_MAX: usize = 20;

const CHECKS_MAX: usize = 5;
/// Lines below the headline of a [`summary`].
const FACTS_MAX: usize = 4;

/// The maximum number of lines of a summary, in total and of each kind.
struct Limits {
    lines: usize,
    checks: usize,
    notes: usize,
    /// Whether all errors are listed, or only the most frequent one.
    has_all_errors: bool,
}

/// Summary of a run in at most [`LINES_MAX`] lines.
pub fn summary(run: &Run) -> String {
    JudgedRun::of(run).summary()
}

/// Summary of a run with all notes, checks and faults.
pub fn full_summary(run: &Run) -> String {
    JudgedRun::of(run).full_summary()
}

impl JudgedRun<'_> {
    /// Like [`summary`].
    pub fn summary(&self) -> String {
        self.summary_in(ColorMode::Never)
    }

    /// The summary in colours, if standard output is to have them.
    pub fn summary_in(&self, color: ColorMode) -> String {
        let limits = Limits { lines: LINES_MAX, checks: CHECKS_MAX, notes: 3, has_all_errors: false };
        let verdict_view = self.verdict_view();
        let mut lines = vec![verdict::first_line(&verdict_view)];
        let facts = verdict_view.leading.iter().flat_map(verdict::facts);
        lines.extend(facts.chain(verdict::statements(&verdict_view)).take(FACTS_MAX).map(Line::from));
        lines.extend(verdict::explain_line(&verdict_view));
        color.joined(&limited_summary(self, lines, &limits))
    }

    /// Like [`full_summary`].
    pub fn full_summary(&self) -> String {
        self.full_summary_in(ColorMode::Never)
    }

    /// The full summary in colours, if standard output is to have them.
    pub fn full_summary_in(&self, color: ColorMode) -> String {
        let limits =
            Limits { lines: usize::MAX, checks: usize::MAX, notes: usize::MAX, has_all_errors: true };
        let verdict_view = VerdictView {
            // The other findings are listed among the checks.
            others: Vec::new(),
            ..self.verdict_view()
        };
        color.joined(&limited_summary(self, verdict::lines(&verdict_view), &limits))
    }

    /// Only the verdict, as summaries begin.
    pub fn verdict_text(&self) -> String {
        ColorMode::Never.joined(&verdict::lines(&self.verdict_view()))
    }

    /// Like [`summary_json`].
    pub fn summary_json(&self) -> Value {
        let mut document = summary_json(self.run);
        if self.run.verdict.is_some() {
            document["anomalies"] = json!(self.anomalies);
        }
        record::cost::add_to_json(&mut document["faults"], &self.costs);
        document
    }
}

/// Appends the rest of a summary, within `limits`, to `lines`, which hold the verdict.
fn limited_summary(judged: &JudgedRun<'_>, mut lines: Vec<Line>, limits: &Limits) -> Vec<Line> {
    let run = judged.run;
    lines.push(description(run).into());
    let store = run.manifest.as_ref().and_then(record::Manifest::store_with_lacks);
    lines.extend(store.map(|store| Line::from(format!("  store: {store}"))));
    let drawn = run.manifest.as_ref().and_then(view::drawn_by);
    lines.extend(drawn.map(|drawn| Line::from(format!("  episodes: {drawn}"))));
    add_notes(&mut lines, view::notes(run), limits.notes);
    let mut checks: Vec<_> = run.verdict.iter().flat_map(|v| &v.checks).collect();
    // Failed checks first, because not all may fit.
    checks.sort_by_key(|check| match check.status {
        CheckStatus::Violation | CheckStatus::Liveness | CheckStatus::NotPromised => 0,
        CheckStatus::Inconclusive => 1,
        CheckStatus::Pass | CheckStatus::Skipped => 2,
    });
    limited(&mut lines, checks, limits.checks, "check", check_line);
    if let Some(traffic) = Traffic::of(run) {
        lines.push((load_line(&traffic) + &missed_reads(run) + &run_statistics(run)).into());
        lines.extend(
            traffic.operations.iter().map(|(f, o)| Line::from(operation_line(*f, o, traffic.measure))),
        );
        if limits.has_all_errors {
            lines.extend(traffic.all_error_lines().into_iter().map(Line::from));
        } else if lines.len() + 2 < limits.lines {
            lines.extend(traffic.error_lines().into_iter().take(1).map(Line::from));
        }
    }
    let rerun = rerun_command(run).map(|command| Line::faint("rerun:", &format!(" {command}")));
    let room = limits.lines.saturating_sub(lines.len() + usize::from(rerun.is_some()));
    // A caveat, the titles, a stage, and the number of the others.
    if room >= 4 {
        limited(&mut lines, stage_lines(judged), room, "stage", Line::from);
    }
    let mut faults: Vec<_> = run.timeline.iter().flat_map(|t| &t.faults).enumerate().collect();
    // Ineffective faults first, because not all may fit and they affect the verdict.
    faults.sort_by_key(|(_, fault)| view::effective(fault));
    let room = limits.lines.saturating_sub(lines.len() + usize::from(rerun.is_some()));
    limited(&mut lines, faults, room, "fault", |(n, fault)| fault_line(n + 1, fault, judged.costs.get(n)));
    lines.extend(rerun);
    lines
}

/// The table of the stages, below its caveat; empty if the load has none.
fn stage_lines(judged: &JudgedRun<'_>) -> Vec<String> {
    let Some(stages) = &judged.stages else {
        return Vec::new();
    };
    let mut rows = vec![StageTable::COLUMNS.map(str::to_owned).to_vec()];
    rows.extend_from_slice(&stages.rows);
    let lines =
        stages.caveat.map(str::to_owned).into_iter().chain(format::aligned(&rows, |column| column > 0));
    lines.map(|line| format!("  {line}")).collect()
}

fn add_notes(lines: &mut Vec<Line>, notes: Vec<String>, max: usize) {
    limited(lines, notes, max, "note", |note| {
        Line::marked("  ", "note:", Tone::Warning, &format!(" {note}"))
    });
}

fn check_line(check: &Check) -> Line {
    status_line(check.status, &format!("{}: {}", check.name, check.detail))
}

/// The status of a check or a finding, and a text in the column after it.
fn status_line(status: CheckStatus, text: &str) -> Line {
    const STATUS_WIDTH: usize = 12;
    let tone = match status {
        CheckStatus::Pass => Tone::Good,
        CheckStatus::Violation | CheckStatus::Liveness => Tone::Bad,
        CheckStatus::Inconclusive => Tone::Warning,
        CheckStatus::NotPromised => Tone::Allowed,
        CheckStatus::Skipped => Tone::Neutral,
    };
    let word = format::check_status(status);
    let padding = " ".repeat(STATUS_WIDTH.saturating_sub(word.len()));
    Line::marked("  ", word, tone, &format!("{padding} {text}"))
}

/// The command that repeats the run, quoted for a shell.
pub(super) fn rerun_command(run: &Run) -> Option<String> {
    let manifest = run.manifest.as_ref()?;
    (!manifest.command.is_empty()).then(|| format::command(&manifest.command))
}

/// Adds at most `max` lines. If there are more items, the last line counts the rest.
fn limited<T>(lines: &mut Vec<Line>, items: Vec<T>, max: usize, noun: &str, line: impl Fn(T) -> Line) {
    let total = items.len();
    let shown = if total <= max { total } else { max.saturating_sub(1) };
    lines.extend(items.into_iter().take(shown).map(line));
    if total > shown && max > 0 {
        lines.push(format!("  … {}", format::plural((total - shown) as u64, &format!("more {noun}"))).into());
    }
}

fn description(run: &Run) -> String {
    let Some(m) = &run.manifest else {
        return format!("  {}", run.folder);
    };
    format!(
        "  {} {}, {}, {}, seed {}, {}",
        match m.kind {
            RunKind::Chaos => "chaos run",
            RunKind::Load => "load run",
        },
        m.name,
        view::duration(run),
        format::plural(m.nodes.len() as u64, "node"),
        m.seed,
        m.started_at
    )
}

fn load_line(t: &Traffic<'_>) -> String {
    let mut text = String::from("  load: ");
    if let Some(rates) = rates(t) {
        text += &format!("{rates}; ");
    }
    let c = t.counts;
    text += &format!("{} ok", format::grouped(c.ok));
    for (n, word) in [(c.failed, "failed"), (c.unknown, "unknown"), (c.unsent, "unsent")] {
        text += &format!(", {} {word}", format::grouped(n));
    }
    if let Some((length, began)) = t.longest_write_gap {
        text +=
            &format!("; longest write gap {} from {}", format::duration(length), format::timestamp(began));
    }
    text
}

/// The rate of successful operations, and the planned rate if there is one.
fn rates(t: &Traffic<'_>) -> Option<String> {
    let mut text = format!("{} ok", format::rate(t.ok_rate()?));
    if let Some(offered) = t.offered {
        text += &format!(" of {} offered", format::rate(offered));
    }
    Some(text)
}

fn operation_line(f: Operation, operation: &OperationLoad, measure: Measure) -> String {
    let mut text = format!("  {f:<7}{} time", measure.as_str());
    let Some(p) = view::latencies(operation, measure) else {
        return text + ": no operation succeeded";
    };
    for (statistic, point) in statistic::latencies(Output::Terminal) {
        let value = match p.at(point) {
            Some(nanos) => format::duration(nanos),
            None if p.supports(point) => "not recorded".into(),
            None => "too few samples".into(),
        };
        text += &format!("  {} {value}{}", statistic.label, effective_size_remark(p, point));
    }
    if let Some(p99) = p99_with_failures(p, operation.scheduled.as_ref()) {
        text += &format!("; p99 including failures {p99}");
    }
    text
}

/// The effective sample size, if it is too small for a confidence interval.
fn effective_size_remark(p: &Percentiles, point: Point) -> String {
    match effective_size_without_interval(p, point) {
        Some(effective) => format!(" (effective sample size {effective:.0}, too small for an interval)"),
        None => String::new(),
    }
}

/// The effective sample size of a known percentile, if it is too small for a confidence interval.
fn effective_size_without_interval(p: &Percentiles, point: Point) -> Option<f64> {
    let (Some(confidence), Point::Percentile(millionths)) = (&p.confidence, point) else {
        return None;
    };
    let has_no_interval = p.at(point).is_some() && p.interval(point).is_none();
    let quantile = f64::from(millionths) / f64::from(QUANTILE_SCALE);
    has_no_interval.then(|| confidence.effective_count_at(quantile))
}

/// p99 with failures counted as infinitely slow, if that changes it.
fn p99_with_failures(ok: &Percentiles, scheduled: Option<&Percentiles>) -> Option<String> {
    let scheduled = scheduled?;
    match scheduled.p99 {
        _ if scheduled.never.iter().any(|name| name == "p99") => Some("∞".into()),
        Some(p99) if ok.p99 != Some(p99) => Some(format::duration(p99)),
        _ => None,
    }
}

/// Whole-run statistics without a line of their own.
fn run_statistics(run: &Run) -> String {
    let statistics = statistic::of_run(Output::Terminal, run);
    statistics
        .map(|(statistic, value)| {
            format!("; {} {}", statistic.label, format::quantity(value, statistic.unit))
        })
        .collect()
}

fn missed_reads(run: &Run) -> String {
    let text = run.load.as_ref().and_then(view::missed_reads_text);
    text.map_or_else(String::new, |text| format!("; {text}"))
}

fn fault_line(number: usize, fault: &FaultWindow, cost: Option<&record::cost::FaultCost>) -> Line {
    let (effect, tone, why) = match fault.doubt() {
        None => ("effective", Tone::Neutral, String::new()),
        Some(_) if fault.evidence.is_empty() => ("effect not measured", Tone::Neutral, String::new()),
        Some(why) => (NO_EFFECT, Tone::Warning, format!(" ({why})")),
    };
    let mut parts = vec![why];
    parts.extend(cost.and_then(view::cost::phrase));
    let r = &fault.recovery;
    for (name, time) in [
        ("new leader", r.new_leader),
        ("first write", r.first_write),
        ("write gap", r.longest_write_gap),
        ("90 % throughput", r.throughput_back.filter(|time| *time > 0)),
        ("converged", r.converged),
    ] {
        parts.extend(time.map(|t| format!("{name} {}", format::duration(t))));
    }
    if let Some(lost) = r.lost_operations.filter(|lost| *lost > 0) {
        parts.push(format!("shortfall of {}", format::plural(lost, "operation")));
    }
    if r.progress_required == Some(false) {
        parts.push("no progress required".to_owned());
    }
    if fault.healed.is_none() {
        parts.push("never confirmed healed".to_owned());
    }
    let before = format!("  #{number} {} at {}: ", fault.label, format::timestamp(fault.injecting));
    Line::marked(&before, effect, tone, &parts.join(", "))
}

/// Summary of a run as JSON. `schema` is [`SUMMARY_VERSION`]; times are in nanoseconds.
pub fn summary_json(run: &Run) -> Value {
    let ending = run.ending();
    let manifest = run.manifest.as_ref();
    let resources = run.resources.as_ref();
    let mut document = json!({
        "schema": SUMMARY_VERSION,
        "name": run.name(),
        "kind": manifest.map(|m| m.kind),
        "partial": manifest.map(|m| m.partial),
        "seed": manifest.map(|m| m.seed),
        "command": manifest.map(|m| &m.command),
        "commit": manifest.and_then(|m| m.commit.as_ref()),
        "duration": manifest.map(|m| m.duration).filter(|duration| *duration > 0),
        "ending": ending.kind,
        "headline": ending.kind.word(),
        "reason": ending.reason,
        "outcome": run.verdict.as_ref().map(|v| v.outcome),
        "exit_code": ending.exit_code,
        "notes": view::notes(run),
        "checks": run.verdict.as_ref().map(|v| v.checks.iter().map(|c| json!({
            "name": c.name, "status": c.status, "detail": c.detail,
            "witness": c.witness.as_ref().map(|w| json!({ "key": w.key, "sentence": w.sentence })),
        })).collect::<Vec<_>>()),
        "load": Traffic::of(run).map(|t| load_json(run, &t)),
        "faults": run.timeline.as_ref().map(|t| t.faults.iter().map(|f| json!({
            "kind": f.kind, "label": f.label, "targets": f.targets, "injecting": f.injecting, "injected": f.injected,
            "healing": f.healing, "healed": f.undone(), "effective": view::effective(f), "evidence": f.evidence,
            "recovery": f.recovery,
        })).collect::<Vec<_>>()),
        "cpu_us_per_ok": {
            "generator": resources.and_then(|of| of.cpu_us_per_ok(ProcessRole::Client)),
            "servers": resources.and_then(|of| of.cpu_us_per_ok(ProcessRole::Server)),
        },
        "bottleneck": resources.and_then(|of| of.bottleneck.as_ref()),
    });
    if let Some(manifest) = manifest.filter(|manifest| manifest.store().is_some()) {
        document["store"] = manifest.configuration["cluster"]["store"].clone();
    }
    if let Some(verdict) = &run.verdict {
        document["allowed_anomaly"] = json!(verdict.is_allowed_anomaly());
    }
    if let Some(load) = &run.load {
        document["thresholds"] = json!(load.thresholds);
        document["outcomes"] = json!(load.total.as_ref().map(|total| &total.outcomes));
        document["endpoints"] = json!(load.endpoints);
        document["terms"] = json!(load.terms);
    }
    document
}

fn load_json(run: &Run, t: &Traffic<'_>) -> Value {
    let mut load = json!({
        "source": if run.load.is_some() { "load.json" } else { "history.jsonl" },
        "verdict": run.load.as_ref().map(|l| &l.verdict),
        "kind": run.load.as_ref().map(|l| l.kind),
        "offered_rate": t.offered,
        "ok_rate": t.ok_rate(),
        "planned": t.planned,
        "counts": t.counts,
        "reads_missed": run.load.as_ref().and_then(view::missed_reads).map(|(missed, all)| json!({
            "missed": missed, "of": all,
        })),
        "integrity_errors": run.load.as_ref().map(|l| l.integrity_errors),
        "longest_write_gap": t.longest_write_gap.map(|(length, began)| json!({ "length": length, "began": began })),
        "operations": t.operations.iter().map(|(f, o)| (f.to_string(), json!({
            "counts": o.counts,
            "response": o.response.as_ref().map(percentiles_json),
            "service": o.service.as_ref().map(percentiles_json),
            "scheduled": o.scheduled.as_ref().map(percentiles_json),
            "errors": o.errors,
        }))).collect::<serde_json::Map<_, _>>(),
    });
    for (statistic, value) in statistic::of_run(Output::Json, run) {
        load[statistic.name] = json!(value);
    }
    load
}

fn percentiles_json(p: &Percentiles) -> Value {
    let mut fields = json!({
        "count": p.count,
        "never": p.never,
        "effective_count": p.confidence.as_ref().map(|confidence| confidence.effective_count),
    });
    for (statistic, point) in statistic::latencies(Output::Json) {
        fields[statistic.name] = match point {
            Point::Mean => json!(p.mean),
            point => json!(p.at(point)),
        };
    }
    fields
}
