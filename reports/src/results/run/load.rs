//! What the clients of a run have measured. A missing number has an explanation.

use std::collections::BTreeSet;

use record::statistic::{self, Output, Point, Statistic};
use record::statistics::{QUANTILE_SCALE, supported_rank};
use record::{Counts, Load, Nanos, Percentiles, Run, ThresholdVerdict, format};

use crate::document::{Cell, Column, Depth, Fact, Row, Section, Table, Tone};
use crate::row;
use crate::view::stages::StageTable;
use crate::view::{self, JudgedRun, Traffic, repeats};

/// The shortest time without a write that a brief text mentions.
const LONG_WRITE_GAP: Nanos = 1_000_000_000;
const INCLUDING_FAILURES: &str = "response incl. failures";

/// What the marks among latencies mean.
const TOO_FEW: &str = "-  too few samples for this percentile";
const UNCERTAIN: &str = "~  uncertain: too few independent samples for a confidence interval";
const NOT_RECORDED: &str = "n/a  not recorded";
const INFINITE: &str = "∞  too many operations failed";

pub(super) fn numbers(judged: &JudgedRun<'_>, traffic: &Traffic<'_>) -> Vec<Fact> {
    let (run, counts) = (judged.run, traffic.counts);
    let kinds = [(counts.failed, "failed"), (counts.unknown, "unknown"), (counts.unsent, "unsent")];
    let others = kinds.iter().filter(|(count, _)| *count > 0);
    let outcomes = format!("{} ok", format::grouped(counts.ok))
        + &String::from_iter(others.map(|(count, kind)| format!(", {} {kind}", format::grouped(*count))));
    let offered =
        traffic.offered.map(|rate| format!(" of {} offered", format::rate(rate))).unwrap_or_default();
    let load = match traffic.ok_rate() {
        Some(rate) => Cell::from(format::rate(rate)).aside(format!("ok{offered}; {outcomes}")),
        None => outcomes.into(),
    };
    let mut numbers = vec![Fact::new("load", load)];
    // The table of operations has them too.
    numbers.extend(latencies(traffic).into_iter().map(|fact| fact.at(Depth::Page)));
    numbers.extend(statistic::of_run(Output::Headline, run).map(|(statistic, value)| {
        Fact::new(statistic.label, format::quantity(value, statistic.unit)).at(Depth::Full)
    }));
    let corrupt = run
        .load
        .as_ref()
        .map(|load| load.integrity_errors)
        .filter(|reads| *reads > 0 && run.verdict.is_none());
    let aside = "returned a value never written to that key; see history.jsonl";
    numbers.extend(
        corrupt.map(|reads| Fact::new("corrupt", Cell::from(format::plural(reads, "read")).aside(aside))),
    );
    // Where faults have a cost, that is the one figure of an outage.
    numbers.extend(write_gap(run, traffic).filter(|_| judged.shows_write_gaps()));
    numbers
}

fn write_gap(run: &Run, traffic: &Traffic<'_>) -> Option<Fact> {
    let (length, bound, aside) = match traffic.longest_write_gap {
        Some((length, began)) => {
            let own = run.load.as_ref().and_then(|load| load.own_backoff_in_gap).filter(|own| *own > 0);
            let own = own.map(|own| {
                format!(", of which the load generator's own backoff was {}", format::duration(own))
            });
            (length, "", format!("from {}{}", format::timestamp(began), own.unwrap_or_default()))
        }
        // Several generators know no more.
        None => (run.load.as_ref()?.write_gap_at_most?, "at most ", String::new()),
    };
    let fact =
        Fact::new("longest write gap", Cell::from(bound.to_owned() + &format::duration(length)).aside(aside));
    Some(fact.at(if length >= LONG_WRITE_GAP { Depth::Brief } else { Depth::Full }))
}

fn latencies(traffic: &Traffic<'_>) -> Vec<Fact> {
    let Some((label, all)) = traffic.main_latency() else {
        return Vec::new();
    };
    let facts = statistic::latencies(Output::Headline).filter_map(|(statistic, point)| {
        let aside =
            format!("{} time, {label}{}", traffic.measure.as_str(), interval(all, point).unwrap_or_default());
        let name = if point == Point::Max { "slowest" } else { statistic.label };
        Some(Fact::new(name, Cell::from(format::duration(all.at(point)?)).aside(aside)))
    });
    facts.collect()
}

/// `; 95 % CI 1 ms to 2 ms`, or why a percentile has none.
fn interval(all: &Percentiles, point: Point) -> Option<String> {
    let (Some(confidence), Point::Percentile(millionths)) = (&all.confidence, point) else {
        return None;
    };
    Some(match all.interval(point) {
        Some((low, high)) => format!("; 95 % CI {} to {}", format::duration(low), format::duration(high)),
        None => {
            let size = confidence.effective_count_at(f64::from(millionths) / f64::from(QUANTILE_SCALE));
            format!("; effective sample size {size:.0}, too small for an interval")
        }
    })
}

pub(super) fn thresholds(run: &Run) -> Section {
    let rows = run.load.iter().flat_map(|load| &load.thresholds).map(|threshold| {
        let result = match threshold.verdict {
            ThresholdVerdict::Pass => Cell::badge(Tone::Good, "pass"),
            ThresholdVerdict::Inconclusive => Cell::badge(Tone::Warning, "inconclusive"),
            ThresholdVerdict::Fail => Cell::badge(Tone::Bad, "failed"),
        };
        row![result, Cell::code(&threshold.expression), &threshold.reason]
    });
    Section::new("thresholds", "Thresholds").table(Table::new([""; 3].map(Column::text), rows))
}

pub(super) fn stages(stages: &StageTable) -> Section {
    let numbers = StageTable::COLUMNS[1..].iter().copied().map(Column::number);
    let columns = [Column::text(StageTable::COLUMNS[0])].into_iter().chain(numbers);
    let section = Section::new("stages", "Each stage")
        .table(Table::new(columns, stages.rows.iter().map(Row::from_iter)));
    let legend = "Response times of successful operations. Failures count in the stage in which they end. –: too few samples.";
    section.remarks(stages.caveat).at(Depth::Page).remarks([legend])
}

pub(super) fn sections(run: &Run, traffic: &Traffic<'_>) -> Vec<Section> {
    let mut sections = vec![operations(run, traffic), all_percentiles(run, traffic), errors(traffic)];
    sections.extend(run.load.as_ref().map(|load| generator(run, load, traffic)));
    sections
}

/// A row for each operation.
fn operations(run: &Run, traffic: &Traffic<'_>) -> Section {
    let statistics = || statistic::latencies(Output::Terminal);
    let titles = ["rate", "ok", "failed", "unknown", "unsent"]
        .into_iter()
        .chain(statistics().map(|(one, _)| one.label));
    let (mut marks, mut worse) = (BTreeSet::new(), Vec::new());
    let rows = Vec::from_iter(traffic.operations.iter().map(|(name, operation)| {
        let (counts, ok) = (operation.counts, view::latencies(operation, traffic.measure));
        let rate = run.load.as_ref().and_then(|load| load.ok_per_second_of(*name));
        let unsent = (traffic.counts.unsent > 0).then_some(counts.unsent);
        let mut row = row![name.as_str(), Cell::measured(rate, format::rate)];
        row.cells
            .extend([counts.ok, counts.failed, counts.unknown].map(|count| format::grouped(count).into()));
        row.cells.push(Cell::measured(unsent, format::grouped));
        row.cells.extend(statistics().map(|one| latency(ok, one, None, &mut marks).into()));
        // The p99 of the table looks better than it is with failures.
        if let Some((ok, scheduled)) = ok.zip(operation.scheduled.as_ref()) {
            let p99 = scheduled
                .p99
                .map(format::duration)
                .filter(|p99| Some(p99) != ok.p99.map(format::duration).as_ref());
            let is_infinite = scheduled.never.iter().any(|name| name == "p99");
            worse.extend(
                if is_infinite { Some("∞".to_owned()) } else { p99 }.map(|p99| format!("{name} {p99}")),
            );
        }
        row
    }));
    let table = Table::new([Column::text("")].into_iter().chain(titles.map(Column::number)), rows);
    let worse = (!worse.is_empty()).then(|| format!("p99 including failures: {}", worse.join(", ")));
    // A note may already report the reads that found nothing, with an explanation.
    let missed =
        run.load.as_ref().and_then(view::missed_reads_text).filter(|_| view::missed_note(run).is_none());
    let section =
        Section::new("latencies", format!("Operations and their {} times", traffic.measure.as_str()));
    let section = section.at(if run.verdict.is_some() { Depth::Full } else { Depth::Brief }).table(table);
    let section = section.remarks(marks).remarks(worse).remarks(missed);
    section.at(Depth::Full).remarks(view::source_note(run).filter(|_| run.verdict.is_some()))
}

/// A latency as text. `scheduled` has the counts if the sample includes operations that did not succeed.
fn latency(
    sample: Option<&Percentiles>,
    (statistic, point): (&Statistic, Point),
    scheduled: Option<&Counts>,
    marks: &mut BTreeSet<&str>,
) -> String {
    let (mark, value) = match sample.map(|sample| (sample, sample.at(point))) {
        Some((sample, Some(value))) => {
            let is_percentile = matches!(point, Point::Percentile(_));
            let is_uncertain =
                is_percentile && sample.confidence.is_some() && sample.interval(point).is_none();
            (is_uncertain.then_some(UNCERTAIN), format::duration(value))
        }
        Some((sample, None))
            if sample.is_infinite(statistic)
                || scheduled.is_some_and(|counts| is_among_failed(point, counts)) =>
        {
            (Some(INFINITE), String::new())
        }
        Some((sample, None)) if sample.supports(point) => (Some(NOT_RECORDED), String::new()),
        _ => (Some(TOO_FEW), String::new()),
    };
    marks.extend(mark);
    String::from_iter(mark.and_then(|mark| mark.split(' ').next())) + &value
}

/// Whether a point of the distribution lies among the operations that did not succeed, which are the slowest. Older records
/// do not say which percentiles are infinite.
fn is_among_failed(point: Point, counts: &Counts) -> bool {
    let all = counts.total();
    let rank = match point {
        Point::Min => Some(all.min(1)),
        Point::Percentile(millionths) => supported_rank(millionths, all),
        Point::Mean | Point::Max => Some(all),
    };
    rank.is_some_and(|rank| rank > counts.ok)
}

fn all_percentiles(run: &Run, traffic: &Traffic<'_>) -> Section {
    let statistics = || statistic::latencies(Output::Page);
    let (mut rows, mut marks) = (Vec::new(), BTreeSet::new());
    for (name, one) in traffic.operations {
        let measures =
            [("response", &one.response), ("service", &one.service), (INCLUDING_FAILURES, &one.scheduled)];
        for (measure, sample) in
            measures.into_iter().filter_map(|(name, sample)| Some((name, sample.as_ref()?)))
        {
            let scheduled = (measure == INCLUDING_FAILURES).then_some(&one.counts);
            let mut row = row![name.as_str(), measure, format::grouped(sample.count)];
            row.cells
                .extend(statistics().map(|one| latency(Some(sample), one, scheduled, &mut marks).into()));
            rows.push(row);
        }
    }
    let columns = [Column::text("operation"), Column::text("measured"), Column::number("samples")];
    let table =
        Table::new(columns.into_iter().chain(statistics().map(|(one, _)| Column::number(one.label))), rows);
    let legend = "Response: from the planned start to the outcome, as a user experiences it. Service: from the first attempt, without \
                  the queueing before the store. Both are of successful operations; with failures, those count as infinitely slow.";
    let hint = if run.load.is_some() { "of response and service times" } else { "of service times" };
    let section = Section::new("all-percentiles", "All percentiles").folded(hint);
    section.at(Depth::Page).table(table).remarks([legend]).remarks(marks)
}

/// Each error once, with the operations that had it.
fn errors(traffic: &Traffic<'_>) -> Section {
    let all = traffic
        .operations
        .iter()
        .flat_map(|(name, one)| one.errors.iter().map(move |(text, n)| (*n, name, text)));
    let mut groups = repeats::grouped(all, |(.., text)| *text);
    let total = |same: &[(u64, _, _)]| same.iter().map(|(count, ..)| *count).fold(0, u64::saturating_add);
    groups.sort_by_key(|same| std::cmp::Reverse(total(same)));
    let rows = groups.iter().map(|same| {
        let operations =
            Vec::from_iter(same.iter().map(|(count, name, _)| format!("{} {name}", format::grouped(*count))));
        row![format::grouped(total(same)), operations.join(", "), same[0].2]
    });
    let table =
        Table::new([Column::number("times"), Column::text("operations"), Column::text("error")], rows);
    Section::new("errors", "Errors").at(Depth::Full).table(table)
}

/// How exact the figures are, and what the load has cost the generator.
fn generator(run: &Run, load: &Load, traffic: &Traffic<'_>) -> Section {
    let mut facts = Vec::new();
    if let Some((label, all)) = traffic.main_latency().filter(|(_, all)| all.confidence.is_some()) {
        let percentiles = statistic::percentiles_in(Output::Terminal).filter_map(|(statistic, point)| {
            Some(format!("{} {}{}", statistic.label, format::duration(all.at(point)?), interval(all, point)?))
        });
        facts.extend(Fact::lines(label, percentiles));
    }
    if let Some(lag) = &load.lag {
        let p99 = |delay: &Percentiles| delay.p99.map_or_else(|| "n/a".to_owned(), format::duration);
        let [total, pacer, queue] = [&lag.total, &lag.pacer, &lag.queue].map(p99);
        facts.push(Fact::new("start delay", format!("p99 {total} (scheduler {pacer}; queue {queue})")));
    }
    // A test with faults runs clients, proxies and checks in one process.
    let whose = if run.verdict.is_some() { ", with the proxies" } else { "" };
    let cores = load.client_cores().map(|cores| format!("{:.0} % of a core{whose}; ", cores * 100.0));
    let (redirects, retries) =
        (format::count(load.redirects, "redirect"), format::count(load.retries, "retry"));
    facts.push(Fact::new("generator", format!("{}{redirects}, {retries}", cores.unwrap_or_default())));
    let asked = Vec::from_iter(load.endpoints.iter().filter(|endpoint| endpoint.attempts > 0).map(|one| {
        let (name, retries) =
            (one.node.as_ref().unwrap_or(&one.endpoint), format::count(one.retries, "retry"));
        format!("{name} {} ({} ok, {} redirected to it, {retries})", one.attempts, one.ok, one.redirects)
    }));
    if load.redirects + load.retries > 0 || asked.len() > 1 {
        facts.extend(Fact::lines("requests", asked));
    }
    let statistics = statistic::of_run(Output::Terminal, run);
    facts.extend(statistics.map(|(one, value)| Fact::new(one.label, format::quantity(value, one.unit))));
    Section::new("generator", "The measurement").at(Depth::Full).facts(facts)
}
