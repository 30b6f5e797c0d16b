//! The brief summary: the verdict, the numbers that matter most, and everything that qualifies them.

use std::collections::BTreeSet;

use record::statistic::{self, Output, Point};
use record::{FaultWindow, Manifest, Nanos, Percentiles, Run, RunKind, format};

use super::{
    add_notes, effective_size_without_interval, p99_with_failures, rates, rerun_command, stage_lines, verdict,
};
use crate::colour::{ColorMode, Line};
use crate::view::{self, JudgedRun, Traffic};

/// Maximum number of notes. A run has fewer, unless its record contradicts itself.
const NOTES_MAX: usize = 8;

/// The shortest gap between acknowledged writes that the summary mentions.
const LONG_WRITE_GAP: Nanos = 1_000_000_000;

/// A mark in the table of latencies.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Mark {
    TooFew,
    Uncertain,
}

impl Mark {
    fn sign(self) -> &'static str {
        match self {
            Mark::TooFew => "-",
            Mark::Uncertain => "~",
        }
    }

    fn meaning(self) -> &'static str {
        match self {
            Mark::TooFew => "too few samples for this percentile",
            Mark::Uncertain => "uncertain: too few independent samples for a confidence interval",
        }
    }
}

/// The placeholder for numbers that older records lack.
const NOT_RECORDED: &str = "n/a";

/// Brief summary of a run. `more` are lines that only the caller knows. The last line is the command that
/// repeats the run.
pub fn brief_summary(run: &Run, more: &[String]) -> String {
    JudgedRun::of(run).brief_summary_in(ColorMode::Never, more)
}

impl JudgedRun<'_> {
    /// The brief summary with `more` lines, and in colours if standard output is to have them.
    pub fn brief_summary_in(&self, color: ColorMode, more: &[String]) -> String {
        color.joined(&summary(self, more))
    }
}

fn summary(judged: &JudgedRun<'_>, more: &[String]) -> Vec<Line> {
    let run = judged.run;
    let mut lines = verdict::lines(&judged.verdict_view());
    let manifest = run.manifest.as_ref();
    lines.extend(match manifest.map(|manifest| manifest.kind) {
        Some(RunKind::Chaos) => chaos_lines(judged),
        Some(RunKind::Load) | None => load_lines(judged),
    });
    lines.extend(Traffic::of(run).iter().flat_map(Traffic::error_lines).map(Line::from));
    lines.extend(more.iter().cloned().map(Line::from));
    lines.extend(rerun_command(run).map(|command| Line::faint("rerun:", &format!("  {command}"))));
    lines
}

fn load_lines(judged: &JudgedRun<'_>) -> Vec<Line> {
    let run = judged.run;
    let mut lines = stage_lines(judged);
    if !lines.is_empty() {
        lines.insert(0, String::new());
    }
    let notes = view::notes(run);
    if let Some(traffic) = Traffic::of(run).filter(|traffic| !traffic.operations.is_empty()) {
        let rates = rates(&traffic).map_or_else(String::new, |rates| format!("{rates}; "));
        lines.push(String::new());
        lines.push(format!("  {rates}{} times:", traffic.measure.as_str()));
        lines.extend(table(run, &traffic));
        lines.extend(worse_with_failures(&traffic));
        let missed = run.load.as_ref().and_then(view::missed_reads_text);
        // A note may already report the reads that found nothing, with an explanation.
        let missed = missed.filter(|_| view::missed_note(run).is_none());
        lines.extend(missed.map(|text| format!("  {text}")));
        lines.push(String::new());
    }
    let mut lines: Vec<Line> = lines.into_iter().map(Line::from).collect();
    add_notes(&mut lines, notes, NOTES_MAX);
    lines
}

/// A row for each operation, and the meanings of the marks in it.
fn table(run: &Run, traffic: &Traffic<'_>) -> Vec<String> {
    let has_unsent = traffic.counts.unsent > 0;
    let mut titles = vec!["", "rate", "ok", "failed", "unknown"];
    titles.extend(has_unsent.then_some("unsent"));
    titles.extend(statistic::latencies(Output::Terminal).map(|(statistic, _)| statistic.label));
    let mut rows = vec![titles.into_iter().map(str::to_owned).collect::<Vec<String>>()];
    let mut marks = BTreeSet::new();
    for (name, operation) in traffic.operations {
        let load = run.load.as_ref();
        let rate = load.and_then(|load| load.ok_per_second_of(*name));
        let counts = operation.counts;
        let mut row = vec![name.to_string(), rate.map_or_else(|| NOT_RECORDED.into(), format::rate)];
        row.extend([counts.ok, counts.failed, counts.unknown].map(format::grouped));
        row.extend(has_unsent.then(|| format::grouped(counts.unsent)));
        let latencies = view::latencies(operation, traffic.measure);
        for (_, point) in statistic::latencies(Output::Terminal) {
            let (mark, value) = latency(latencies, point);
            row.push(format!("{}{value}", mark.map_or("", Mark::sign)));
            marks.extend(mark);
        }
        rows.push(row);
    }
    let marks = marks.into_iter();
    let marks = marks.map(|mark| format!("{}  {}", mark.sign(), mark.meaning()));
    let lines = format::aligned(&rows, |column| column > 0).into_iter().chain(marks);
    lines.map(|line| format!("  {line}")).collect()
}

/// A cell of the table: its mark, and the text after it.
fn latency(latencies: Option<&Percentiles>, point: Point) -> (Option<Mark>, String) {
    let Some(latencies) = latencies else {
        return (Some(Mark::TooFew), String::new());
    };
    match latencies.at(point) {
        Some(value) => (
            effective_size_without_interval(latencies, point).map(|_| Mark::Uncertain),
            format::duration(value),
        ),
        None if latencies.supports(point) => (None, NOT_RECORDED.to_owned()),
        None => (Some(Mark::TooFew), String::new()),
    }
}

/// The operations whose p99 looks better in the table than it is with failures.
fn worse_with_failures(traffic: &Traffic<'_>) -> Option<String> {
    let worse = traffic.operations.iter().filter_map(|(name, operation)| {
        let ok = view::latencies(operation, traffic.measure)?;
        let p99 = p99_with_failures(ok, operation.scheduled.as_ref())?;
        let is_shown = ok.p99.map(format::duration).as_ref() == Some(&p99);
        (!is_shown).then(|| format!("{name} {p99}"))
    });
    let worse: Vec<String> = worse.collect();
    (!worse.is_empty()).then(|| format!("  p99 including failures: {}", worse.join(", ")))
}

/// Notes, and a line each for a store with a file or with settings, the load and the faults.
fn chaos_lines(judged: &JudgedRun<'_>) -> Vec<Line> {
    let run = judged.run;
    let has_settings = |manifest| record::Label::of(manifest).is_some_and(|label| !label.settings.is_empty());
    let mut lines = Vec::new();
    add_notes(&mut lines, view::notes_without_latencies(run), NOTES_MAX);
    let manifest = run
        .manifest
        .as_ref()
        .filter(|manifest| view::has_store_file(&manifest.configuration) || has_settings(manifest));
    let store = manifest.and_then(Manifest::store_with_lacks);
    lines.extend(store.map(|store| Line::from(format!("  store:  {store}"))));
    let limits = run.manifest.as_ref().and_then(view::small_limits);
    lines.extend(limits.map(|limits| Line::from(format!("  limits: {limits}"))));
    let faults = faults_line(judged);
    lines.extend(Traffic::of(run).map(|traffic| {
        // With faults, their recovery times say more.
        let gap = traffic.longest_write_gap.filter(|_| faults.is_none());
        let gap = gap.filter(|(length, _)| *length >= LONG_WRITE_GAP);
        let gap = gap.map(|(length, _)| format!("; longest write gap: {}", format::duration(length)));
        Line::from(load_line(&traffic) + &gap.unwrap_or_default())
    }));
    lines.extend(faults.map(Line::from));
    lines
}

/// Rates, and the outcomes that occurred.
fn load_line(traffic: &Traffic<'_>) -> String {
    let rates = rates(traffic).map_or_else(String::new, |rates| format!("{rates}; "));
    let counts = traffic.counts;
    let mut text = format!("  load:   {rates}{} ok", format::grouped(counts.ok));
    for (count, outcome) in
        [(counts.failed, "failed"), (counts.unknown, "unknown"), (counts.unsent, "unsent")]
    {
        if count > 0 {
            text += &format!(", {} {outcome}", format::grouped(count));
        }
    }
    text
}

/// How many faults took effect, and the highest cost.
fn faults_line(judged: &JudgedRun<'_>) -> Option<String> {
    let run = judged.run;
    let timeline = run.timeline.as_ref()?;
    let faults = &timeline.faults;
    if faults.is_empty() {
        return None;
    }
    let effective = faults.iter().filter(|fault| view::effective(fault)).count();
    let drawn = run.manifest.as_ref().and_then(view::drawn_by).map(|by| format!(", {by},"));
    let text = format!("  faults: {effective} of {}{} took effect", faults.len(), drawn.unwrap_or_default());
    // A run that was stopped early has no complete recovery times.
    if timeline.halt.is_some() || run.manifest.as_ref().is_some_and(|manifest| manifest.partial) {
        return Some(text);
    }
    // If no later write succeeded after one fault, none did after any later fault. The record has no writes after the load.
    let without_write = faults
        .iter()
        .filter(|fault| fault.injected.is_some() && fault.recovery.first_write.is_none())
        .min_by_key(|fault| fault.injected);
    Some(match without_write {
        Some(FaultWindow { label, .. }) => {
            format!("{text}; until the end of the load, no write that began after {label} succeeded")
        }
        None => text + &highest_cost(judged).unwrap_or_else(|| slowest_recovery(run)),
    })
}

/// `None` for an older run, which has only its recovery times.
fn highest_cost(judged: &JudgedRun<'_>) -> Option<String> {
    let (fault, cost) = judged.costliest_fault()?;
    Some(format!("; highest cost: {}, by {}", view::cost::phrase(cost)?, fault.label))
}

/// The longest time to a first write, and a longer one without any write, which may begin after that.
fn slowest_recovery(run: &Run) -> String {
    let Some((time, fault)) = view::slowest(run, |fault| fault.recovery.first_write) else {
        return String::new();
    };
    let mut text =
        format!("; slowest recovery: {} to the first write after {}", format::duration(time), fault.label);
    if let Some((gap, fault)) = view::slowest(run, |fault| fault.recovery.longest_write_gap)
        && gap > time
    {
        text += &format!("; longest write gap: {} after {}", format::duration(gap), fault.label);
    }
    text
}
