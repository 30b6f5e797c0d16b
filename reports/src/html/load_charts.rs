//! Throughput and latency over time.
//!
//! Throughput is counted when operations end, latency by planned start, as the page explains. If several intervals share
//! a column, counts are added, and each percentile is the highest one and labelled so, because percentiles cannot be
//! averaged.

use maud::{Html, html};
use record::statistic::{self, Output, Point, Statistic};
use record::{FaultWindow, Interval, Measure, Nanos, Percentiles, format};

use super::axis::{RIGHT, TimeAxis, ValueAxis, fine, px};
use super::chart::{self, Column, Figure, Spanned, Table};
use crate::view::{Traffic, seconds};

/// Maximum number of distinguishable columns.
const SLOTS_MAX: usize = 600;

const TOP: f64 = 14.0;
const HEIGHT: f64 = 170.0;
const BOTTOM: f64 = TOP + HEIGHT;

/// The columns of a chart, each with one or more intervals.
pub(super) struct Slots {
    slots: Vec<Interval>,
    /// Intervals per column.
    merged: usize,
}

impl Slots {
    pub(super) fn of(intervals: &[Interval]) -> Slots {
        let mut valid: Vec<&Interval> = intervals.iter().filter(|i| i.end > i.start).collect();
        valid.sort_by_key(|i| i.start);
        let merged = valid.len().div_ceil(SLOTS_MAX).max(1);
        Slots { slots: valid.chunks(merged).filter_map(merge).collect(), merged }
    }

    /// The columns for rates. A short last one has too few operations for a rate, so the one before includes it.
    fn for_rates(&self) -> Vec<Interval> {
        let mut slots = self.slots.clone();
        if let [.., before, last] = slots.as_mut_slice()
            && last.end - last.start < (before.end - before.start) / 2
        {
            *before = join(before, last);
            slots.pop();
        }
        slots
    }

    /// The label of a latency statistic.
    fn label(&self, statistic: &Statistic, point: Point) -> Column<'static> {
        match point {
            Point::Percentile(_) if self.merged > 1 => Column::Highest(statistic.label),
            _ => Column::Number(statistic.label),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }
}

fn merge(intervals: &[&Interval]) -> Option<Interval> {
    intervals.iter().copied().cloned().reduce(|a, b| join(&a, &b))
}

fn join(a: &Interval, b: &Interval) -> Interval {
    let (x, y) = (&a.latency, &b.latency);
    let mut counts = a.counts;
    counts += b.counts;
    Interval {
        start: a.start.min(b.start),
        end: a.end.max(b.end),
        planned: a.planned.saturating_add(b.planned),
        counts,
        latency: Percentiles {
            count: x.count.saturating_add(y.count),
            min: [x.min, y.min].into_iter().flatten().min(),
            max: x.max.max(y.max),
            ..Percentiles::default()
        }
        .with(|millionths| {
            let point = Point::Percentile(millionths);
            x.at(point).max(y.at(point))
        }),
    }
}

fn per_second(slot: &Interval, n: u64) -> f64 {
    n as f64 / seconds(slot.end - slot.start)
}

fn not_unknown(slot: &Interval) -> u64 {
    slot.counts.ok.saturating_add(slot.counts.failed)
}

fn ended(slot: &Interval) -> u64 {
    not_unknown(slot).saturating_add(slot.counts.unknown)
}

/// Operations per second by outcome.
pub(super) fn throughput(
    traffic: &Traffic<'_>,
    slots: &Slots,
    faults: &[FaultWindow],
    time: &TimeAxis,
) -> Figure {
    let all = &slots.for_rates();
    let offered = traffic.planned.is_some() && traffic.measure == Measure::Response;
    let max = all
        .iter()
        .map(|s| per_second(s, ended(s).max(if offered { s.planned } else { 0 })))
        .fold(0.0, f64::max);
    let axis = ValueAxis::linear(TOP, HEIGHT, max, format::rate);
    let area = |above: fn(&Interval) -> u64, below: fn(&Interval) -> u64| {
        stacked(all, time, &axis, |s| per_second(s, below(s)), |s| per_second(s, above(s)))
    };
    let content = html! {
        path.ok d=(area(|s| s.counts.ok, |_| 0)) {}
        path.failed d=(area(not_unknown, |s| s.counts.ok)) {}
        path.unknown d=(area(ended, not_unknown)) {}
        // The fault bands lie above the areas, which would hide them, and below the line.
        (chart::fault_bands(faults, time, TOP, HEIGHT))
        @if offered { path.offered d=(steps(all, time, |s| Some(axis.y(per_second(s, s.planned))))) {} }
        // Marks for counts that are too small to be visible as an area.
        path.failed-mark d=(marks(all, time, TOP - 9.0, |s| s.counts.failed > 0)) {}
        path.unknown-mark d=(marks(all, time, TOP - 4.5, |s| s.counts.unknown > 0)) {}
    };
    Figure {
        id: "throughput",
        heading: "Throughput",
        summary: throughput_summary(traffic, all),
        legend: html! {
            div.legend {
                (chart::key("ok", "ok")) (chart::key("failed", "failed")) (chart::key("unknown", "unknown"))
                @if offered { (chart::line_key("offered", "offered")) }
                @if !faults.is_empty() { (chart::key("band", "fault")) }
            }
        },
        plot: (TOP, BOTTOM),
        frame: chart::value_grid(&axis),
        content,
        how_to_read: html! {
            "Operations per second by outcome, stacked, counted when they ended"
            @if offered { "; the dashed line is the planned rate" }
            ". “Unknown” operations, such as timeouts, may have taken effect. Marks above the plot show every interval with \
             failed or unknown operations."
            (columns_note(slots))
        },
        table: throughput_table(all, offered),
    }
}

fn throughput_summary(traffic: &Traffic<'_>, slots: &[Interval]) -> String {
    let mut text = String::new();
    if let Some(rate) = traffic.ok_rate() {
        text = format!("{} acknowledged on average", format::rate(rate));
        if let Some(offered) = traffic.offered {
            text += &format!(", {} offered", format::rate(offered));
        }
        text += ".";
    }
    // The last interval of a load also has the operations that were in flight, and so ends a little after it.
    let is_under_load = |slot: &&Interval| traffic.end.is_none_or(|end| slot.start.midpoint(slot.end) < end);
    let lowest = slots
        .iter()
        .filter(is_under_load)
        .min_by(|a, b| per_second(a, a.counts.ok).total_cmp(&per_second(b, b.counts.ok)));
    if let Some(lowest) = lowest.filter(|_| slots.len() > 1) {
        text += &format!(
            " Lowest: {} from {} to {}.",
            format::rate(per_second(lowest, lowest.counts.ok)),
            format::timestamp(lowest.start),
            format::timestamp(lowest.end)
        );
    }
    text.trim_start().to_owned()
}

fn throughput_table(slots: &[Interval], offered: bool) -> Table {
    let mut head = ["from", "to", "ok", "failed", "unknown"].map(Column::Number).to_vec();
    if offered {
        head.insert(2, Column::Number("planned"));
    }
    let rows = slots.iter().map(|s| {
        let counts = [s.counts.ok, s.counts.failed, s.counts.unknown].map(format::grouped);
        let planned = offered.then(|| format::grouped(s.planned));
        let times = [format::timestamp(s.start), format::timestamp(s.end)];
        ((s.start, s.end), times.into_iter().chain(planned).chain(counts).collect())
    });
    Table { head, rows: rows.collect(), left_out: None }
}

/// Latency percentiles on a logarithmic axis. `None` without latencies.
pub(super) fn latency(
    traffic: &Traffic<'_>,
    slots: &Slots,
    faults: &[FaultWindow],
    time: &TimeAxis,
) -> Option<Figure> {
    let all = &slots.slots;
    let lines = lines(all);
    let values = || {
        all.iter().flat_map(|slot| {
            let latencies = lines.iter().map(|(_, point)| slot.latency.at(*point));
            latencies.flatten().collect::<Vec<Nanos>>()
        })
    };
    let axis = ValueAxis::log_duration(TOP, HEIGHT, values().min()?, values().max()?);
    let line = |point| steps(all, time, |slot| Some(axis.y(slot.latency.at(point)? as f64)));
    let without_success = || all.iter().filter(|slot| slot.planned > 0 && slot.latency.count == 0);
    let content = html! {
        (chart::fault_bands(faults, time, TOP, HEIGHT))
        @for slot in without_success() {
            (Spanned::new(time, slot.start, slot.end).bar("never", TOP, HEIGHT, html! {
                title { (format::plural(slot.planned, "operation")) " planned, none succeeded" }
            }))
        }
        // Lower lines are on top.
        @for (_, point) in lines.iter().rev() { path.(class(*point)) d=(line(*point)) {} }
    };
    let measure = measure(traffic.measure);
    Some(Figure {
        id: "latency",
        heading: "Latency",
        summary: latency_summary(traffic, all),
        legend: html! {
            div.legend {
                @for (statistic, point) in &lines { (chart::line_key(class(*point), &slots.label(statistic, *point).name())) }
                @if without_success().next().is_some() { (chart::key("never", "planned, none succeeded")) }
                @if !faults.is_empty() { (chart::key("band", "fault")) }
            }
        },
        plot: (TOP, BOTTOM),
        frame: chart::value_grid(&axis),
        content,
        how_to_read: html! {
            (measure.0) " of successful operations, by the interval in which they " (measure.1) ". The axis is \
             logarithmic. Lines have gaps where fewer than ten operations lie beyond the percentile. Failed and \
             unknown operations are only included in the table below, in “response incl. failures”."
            (columns_note(slots))
        },
        table: latency_table(slots),
    })
}

const P50: Point = Point::Percentile(500_000);
const P90: Point = Point::Percentile(900_000);
const P99: Point = Point::Percentile(990_000);

/// The lines of the chart: the headline statistics that any interval has, and p90 if no interval is large enough for p99.
fn lines(slots: &[Interval]) -> Vec<(&'static Statistic, Point)> {
    let no_p99 = !any_has(slots, P99);
    let statistics = statistic::latencies(Output::Page).filter(|(statistic, point)| {
        let is_drawn = statistic.outputs.contains(&Output::Headline) || no_p99 && *point == P90;
        is_drawn && any_has(slots, *point)
    });
    statistics.collect()
}

fn any_has(slots: &[Interval], point: Point) -> bool {
    slots.iter().any(|slot| slot.latency.at(point).is_some())
}

/// The common percentiles have a colour each.
fn class(point: Point) -> &'static str {
    match point {
        P50 => "p50",
        P90 => "p90",
        P99 => "p99",
        Point::Max => "max",
        _ => "percentile",
    }
}

/// Description of a measure, and of the time that an operation is counted at.
fn measure(measure: Measure) -> (&'static str, &'static str) {
    match measure {
        Measure::Response => {
            ("Response time, from the planned start to the outcome,", "were planned to start")
        }
        Measure::Service => ("Service time, from the first attempt to the outcome,", "started"),
        Measure::Attempt => ("Time of single attempts, from request to response,", "were sent"),
        Measure::Lag => ("Lag, from the planned start to the first attempt,", "were planned to start"),
    }
}

fn latency_summary(traffic: &Traffic<'_>, slots: &[Interval]) -> String {
    let kind = if traffic.measure == Measure::Response { "Response" } else { "Service" };
    let mut text = format!("{kind} time");
    let worst = slots.iter().filter_map(|s| s.latency.max.map(|max| (max, s))).max_by_key(|(max, _)| *max);
    if let Some((max, slot)) = worst {
        text += &format!(": maximum {}, around {}", format::duration(max), format::timestamp(slot.start));
    }
    text += ".";
    if !any_has(slots, P99) {
        text += " No interval has the 1,000 operations needed for p99.";
    }
    text
}

fn latency_table(slots: &Slots) -> Table {
    let columns: Vec<_> =
        statistic::latencies(Output::Screen).filter(|(_, point)| any_has(&slots.slots, *point)).collect();
    let mut head = ["from", "to", "samples"].map(Column::Number).to_vec();
    head.extend(columns.iter().map(|(statistic, point)| slots.label(statistic, *point)));
    let rows = slots.slots.iter().map(|slot| {
        let latency = &slot.latency;
        let mut cells =
            vec![format::timestamp(slot.start), format::timestamp(slot.end), format::grouped(latency.count)];
        let latencies = columns.iter().map(|(_, point)| latency.at(*point));
        cells.extend(latencies.map(|latency| chart::or_dash(latency, format::duration)));
        ((slot.start, slot.end), cells)
    });
    Table { head, rows: rows.collect(), left_out: Some("–: too few samples in this interval.".into()) }
}

fn columns_note(slots: &Slots) -> Html {
    html! {
        @if slots.merged > 1 {
            " Each column combines " (slots.merged) " intervals: counts are added, and each percentile is the highest one."
        }
    }
}

/// The area between two step lines.
fn stacked(
    slots: &[Interval],
    time: &TimeAxis,
    axis: &ValueAxis,
    low: impl Fn(&Interval) -> f64,
    high: impl Fn(&Interval) -> f64,
) -> String {
    let mut path = String::new();
    // Adjacent non-empty columns share one outline.
    for run in slots.chunk_by(|a, b| a.end == b.start && (high(a) > low(a)) == (high(b) > low(b))) {
        if run.iter().all(|s| high(s) <= low(s)) {
            continue;
        }
        path += &format!("M{} {}", fine(time.x(run[0].start)), px(axis.y(low(&run[0]))));
        for s in run {
            path += &format!("V{}H{}", px(axis.y(high(s))), fine(time.x(s.end)));
        }
        for s in run.iter().rev() {
            path += &format!("V{}H{}", px(axis.y(low(s))), fine(time.x(s.start)));
        }
        path.push('Z');
    }
    path
}

/// A step line with gaps where there is no value.
fn steps(slots: &[Interval], time: &TimeAxis, y: impl Fn(&Interval) -> Option<f64>) -> String {
    time.steps(slots.iter().filter_map(|slot| Some((slot.start, slot.end, y(slot)?))))
}

/// Short dashes at a fixed height over matching columns.
fn marks(slots: &[Interval], time: &TimeAxis, y: f64, has: impl Fn(&Interval) -> bool) -> String {
    let mut path = String::new();
    for slot in slots.iter().filter(|s| has(s)) {
        let from = time.x(slot.start).min(RIGHT - 2.0);
        path += &format!("M{} {}H{}", fine(from), px(y), fine(time.x(slot.end).max(from + 2.0)));
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;
    use record::Counts;

    fn interval(start: Nanos, end: Nanos, ok: u64, p50: Option<Nanos>) -> Interval {
        Interval {
            start,
            end,
            planned: ok,
            counts: Counts { ok, ..Counts::default() },
            latency: Percentiles { count: ok, p50, max: p50, ..Percentiles::default() },
        }
    }

    #[test]
    fn merged_columns_show_and_name_the_highest_percentile() {
        let many: Vec<Interval> = (0..1500).map(|n| interval(n, n + 1, 2, (n == 4).then_some(99))).collect();
        let slots = Slots::of(&many);
        assert_eq!(slots.merged, 3);
        assert_eq!(slots.slots.len(), 500);
        assert_eq!(slots.slots.iter().map(|s| s.counts.ok).sum::<u64>(), 3000);
        assert_eq!(slots.slots[1].latency.p50, Some(99));
        assert_eq!(slots.slots[2].latency.p50, None);
        let names =
            |slots: &Slots| latency_table(slots).head.into_iter().map(Column::name).collect::<Vec<_>>();
        assert_eq!(names(&slots), ["from", "to", "samples", "highest p50", "max"]);
        assert_eq!(names(&Slots::of(&many[..600])), ["from", "to", "samples", "p50", "max"]);
    }

    #[test]
    fn a_short_last_interval_has_latencies_but_no_rate_of_its_own() {
        let slots = Slots::of(&[interval(0, 100, 10, Some(3)), interval(100, 110, 9, Some(5))]);
        let rates = slots.for_rates();
        assert_eq!((rates.len(), rates[0].end, rates[0].counts.ok), (1, 110, 19));
        let medians: Vec<_> = slots.slots.iter().map(|slot| slot.latency.p50).collect();
        assert_eq!(medians, [Some(3), Some(5)]);
    }

    #[test]
    fn intervals_without_length_are_not_drawn() {
        assert!(Slots::of(&[interval(5, 5, 1, None), interval(9, 3, 1, None)]).is_empty());
    }

    #[test]
    fn lines_have_gaps_where_there_is_no_value() {
        let time = TimeAxis::new(0, 400);
        let all: Vec<Interval> =
            (0..4).map(|n| interval(n * 100, n * 100 + 100, 1, (n != 1).then_some(7))).collect();
        let path = steps(&Slots::of(&all).slots, &time, |s| s.latency.p50.map(|_| 50.0));
        assert_eq!(path.matches('M').count(), 2, "{path}");
    }
}
