//! Evidence from the record of a completed run: its counts and its interval log.
//!
//! Operations belong to the phase in which they were planned. An interval that crosses the border of two phases belongs
//! to the one in which it begins. Intervals whose latencies were merged count as one. Operations and outcomes that did
//! not occur are zero or empty. Data that the record does not separate is missing rather than estimated: the throughput
//! of single operations within a phase, and latencies by endpoint. The record has the exact number of answers after the
//! measured time, but of failures only by interval.

use std::collections::{BTreeMap, BTreeSet};

use engine::recorder::Tag;
use engine::run_data::RunData;
use engine::{GAP_MIN, GAPS_MAX};
use hdrhistogram::Histogram;
use record::hlog::IntervalLog;
use record::percentiles::growing;
use record::statistics::EssRatio;
use record::{
    Counts, Interval, Load, LoopKind, Measure, Nanos, Operation, OperationLoad, OutcomeKind, ThresholdResult,
};

use super::evaluate::gate;
use super::evidence::{Query, TimeWindow};
use super::expression::{Metric, Tag as By, Threshold};
use super::measurements::{Measurements, Series, Slice, Tallies};

/// Evaluates the thresholds of a completed run.
pub(crate) fn results(thresholds: &[Threshold], data: &RunData) -> Vec<ThresholdResult> {
    if thresholds.is_empty() {
        return Vec::new();
    }
    let evidence = evidence_for(thresholds, &data.load, &data.latencies, data.measured_from());
    thresholds.iter().map(|threshold| gate(threshold, &evidence)).collect()
}

/// Converts a record to evidence, with only the series that the thresholds need, which saves memory for long runs. `measured_from` is
/// the start of the measured time on the run's clock.
fn evidence_for(
    thresholds: &[Threshold],
    load: &Load,
    log: &IntervalLog,
    measured_from: Nanos,
) -> Measurements {
    let (whole, windowed) = (series_of(thresholds.iter()), windowed_series(thresholds));
    gather(load, log, measured_from, &|series| whole.contains(series), &|series| windowed.contains(series))
}

/// Like [`evidence_for`], but with all series. Only these thresholds may have windows: data by interval takes most of the memory.
pub(crate) fn evidence_with_windows(
    thresholds: &[Threshold],
    load: &Load,
    log: &IntervalLog,
    measured_from: Nanos,
) -> Measurements {
    let windowed = windowed_series(thresholds);
    gather(load, log, measured_from, &|_| true, &|series| windowed.contains(series))
}

/// The series that thresholds need by interval.
fn windowed_series(thresholds: &[Threshold]) -> BTreeSet<Series> {
    let has_windows = |threshold: &&Threshold| threshold.over.is_some() || threshold.selector.phase.is_some();
    series_of(thresholds.iter().filter(has_windows))
}

/// The series that thresholds need.
fn series_of<'a>(thresholds: impl Iterator<Item = &'a Threshold>) -> BTreeSet<Series> {
    let series = thresholds.map(|threshold| Series::for_query(&Query::of(&threshold.selector, None)));
    let mut series: BTreeSet<Series> = series.collect();
    if series.contains(&Series::total(Metric::Scheduled)) {
        // `scheduled` is derived from `response`.
        series.insert(Series::total(Metric::Response));
    }
    series
}

/// `wanted` selects the latencies of the whole run, and `windowed` those by interval.
fn gather(
    load: &Load,
    log: &IntervalLog,
    measured_from: Nanos,
    wanted: &dyn Fn(&Series) -> bool,
    windowed: &dyn Fn(&Series) -> bool,
) -> Measurements {
    let measured =
        TimeWindow { start: measured_from, end: measured_from.saturating_add(load.length().unwrap_or(0)) };
    let mut evidence = Measurements::empty(measured);
    let intervals = merge_as_logged(&load.intervals, log);
    evidence.slices = intervals.iter().map(slice_of).collect();
    let open_loop = load.kind != LoopKind::Closed;
    evidence.known = known(open_loop);
    let mut ends = vec![OutcomeCounts::new(); evidence.slices.len()];
    for entry in &log.entries {
        let Some(tag) = entry.tag.as_deref().and_then(Tag::parse) else {
            continue;
        };
        let histogram = entry.histogram();
        add_histogram(&mut evidence.whole, tag, &histogram, wanted);
        let start = u64::try_from(entry.start).unwrap_or(0);
        if let Some(index) = nearest(&evidence.slices, start) {
            add_histogram(&mut evidence.slices[index], tag, &histogram, windowed);
            if tag.measure == Measure::main(open_loop) {
                *ends[index].entry((tag.operation, tag.outcome)).or_default() += histogram.len();
            }
        }
    }
    // A closed loop has no planned start times.
    let scheduled = Series::total(Metric::Scheduled);
    if open_loop && wanted(&scheduled) {
        add_scheduled(&mut evidence.whole, load.counts.total());
    }
    if open_loop && windowed(&scheduled) {
        for (slice, interval) in evidence.slices.iter_mut().zip(&intervals) {
            add_scheduled(slice, interval.planned);
        }
    }
    for (slice, ends) in evidence.slices.iter_mut().zip(&ends) {
        count_outcomes(slice, ends);
    }
    tallies(&mut evidence.whole, load);
    count_late(&mut evidence, load, &intervals);
    let phases = load.phases.iter();
    evidence.phases =
        phases.map(|phase| (phase.name.clone(), TimeWindow { start: phase.start, end: phase.end })).collect();
    outages(&mut evidence, load);
    let all = load.total.as_ref().and_then(recorded_ess_ratio);
    evidence.set_ess_ratio(None, all.unwrap_or_else(|| estimate_ess_ratio(log)));
    for (operation, load) in &load.operations {
        if let Some(ess_ratio) = recorded_ess_ratio(load) {
            evidence.set_ess_ratio(Some(*operation), ess_ratio);
        }
    }
    evidence
}

/// The effective sample size of the latencies of one operation or of all, if it is recorded. The recorder knows the order
/// of the latencies. Older records have one value for all percentiles, which is not used.
fn recorded_ess_ratio(load: &OperationLoad) -> Option<EssRatio> {
    let headline = load.response.as_ref().or(load.service.as_ref())?;
    let confidence = headline.confidence.as_ref()?;
    confidence.effective_counts.is_some().then(|| confidence.ess_ratio(headline.count))
}

/// Estimates the effective sample size from the intervals of a log.
fn estimate_ess_ratio(log: &IntervalLog) -> EssRatio {
    let slices: Vec<Histogram<u64>> = log.tagged(None).map(|entry| entry.histogram()).collect();
    EssRatio::of_intervals(&slices)
}

/// Merges the intervals whose latencies the log has merged, because their operations cannot be separated. The log
/// rounds its times, so the middle of an interval decides where it belongs.
fn merge_as_logged(intervals: &[Interval], log: &IntervalLog) -> Vec<Interval> {
    let mut ends = BTreeMap::<i64, i64>::new();
    for entry in &log.entries {
        let end = ends.entry(entry.start).or_insert(entry.start);
        *end = entry.start.saturating_add(entry.length).max(*end);
    }
    let mut merged: Vec<Interval> = Vec::new();
    let mut last = None;
    for interval in intervals {
        let middle = interval.start + interval.end.saturating_sub(interval.start) / 2;
        let middle = i64::try_from(middle).unwrap_or(i64::MAX);
        let within = ends.range(..=middle).next_back();
        let within = within.filter(|(_, end)| **end > middle).map(|(start, _)| *start);
        match merged.last_mut().filter(|_| within.is_some() && within == last) {
            Some(sum) => {
                sum.end = interval.end;
                sum.planned += interval.planned;
                sum.counts += interval.counts;
                sum.latency.count += interval.latency.count;
            }
            None => merged.push(interval.clone()),
        }
        last = within;
    }
    merged
}

/// The interval whose start is nearest to `start`. A log has millisecond resolution, so its rounded start may lie in
/// the previous interval. `slices` is sorted.
fn nearest(slices: &[Slice], start: Nanos) -> Option<usize> {
    let after = slices.partition_point(|slice| slice.stretch.start <= start);
    let distance = |index: usize| slices.get(index).map(|slice| slice.stretch.start.abs_diff(start));
    let before = after.checked_sub(1);
    let index = match (before, before.and_then(distance), distance(after)) {
        (Some(before), Some(near), Some(far)) if near < far => before,
        (Some(before), _, None) => before,
        _ => after,
    };
    (index < slices.len()).then_some(index)
}

fn slice_of(interval: &Interval) -> Slice {
    let mut slice = Slice::empty(TimeWindow { start: interval.start, end: interval.end });
    count(&mut slice.tallies, None, interval.counts);
    let failed = interval.planned.saturating_sub(interval.latency.count);
    slice.tallies.insert(Series::total(Metric::Scheduled), (failed, interval.planned));
    slice
}

/// Adds the number of operations, of one type or of all.
pub(super) fn count(tallies: &mut Tallies, operation: Option<Operation>, counts: Counts) {
    let ended = counts.total();
    for (metric, count) in [
        (Metric::Errors, ended - counts.ok),
        (Metric::Throughput, ended - counts.unsent),
        (Metric::Goodput, counts.ok),
    ] {
        let series = Series { operation, ..Series::total(metric) };
        tallies.insert(series, (count, ended));
    }
}

/// Adds a histogram to every wanted series that it belongs to.
pub(super) fn add_histogram(
    slice: &mut Slice,
    tag: Tag,
    values: &Histogram<u64>,
    wanted: &dyn Fn(&Series) -> bool,
) {
    let Tag { operation, outcome, measure } = tag;
    let metric = match measure {
        Measure::Response => Metric::Response,
        Measure::Service => Metric::Service,
        Measure::Attempt => Metric::Attempt,
        Measure::Lag => Metric::Lag,
    };
    let empty = growing();
    for operation in [None, Some(operation)] {
        let of = |metric| Series { operation, ..Series::total(metric) };
        let mut add = |series: Series, values: &Histogram<u64>, infinite| {
            if wanted(&series) {
                slice.add(series, values, infinite);
            }
        };
        // Lag covers all sent operations; other metrics cover only good outcomes by default.
        if outcome.is_good() || measure == Measure::Lag {
            add(of(metric), values, 0);
        }
        if measure != Measure::Lag {
            let outcome = Some(outcome);
            add(Series { outcome, ..of(metric) }, values, 0);
        }
        // Every planned operation has a response time, whatever its outcome.
        if measure == Measure::Response {
            if outcome.is_good() {
                add(of(Metric::Scheduled), values, 0);
            } else {
                add(of(Metric::Scheduled), &empty, values.len());
            }
        }
    }
}

/// Adds the `scheduled` series: response times of all planned operations, with failed ones as infinite.
fn add_scheduled(slice: &mut Slice, planned: u64) {
    let response = slice.latencies.get(&Series::total(Metric::Response));
    let response = response.map_or_else(growing, |(response, _)| response.clone());
    let infinite = planned.saturating_sub(response.len());
    slice.latencies.insert(Series::total(Metric::Scheduled), (response, infinite));
}

/// Number of operations by type and outcome.
pub(super) type OutcomeCounts = BTreeMap<(Operation, OutcomeKind), u64>;

/// Adds errors by operation and outcome, except for existing series. The total of an interval counts operations by
/// completion time, these series by planned time.
pub(super) fn count_outcomes(slice: &mut Slice, ends: &OutcomeCounts) {
    let mut ended = BTreeMap::<Option<Operation>, u64>::new();
    for ((operation, _), count) in ends {
        *ended.entry(None).or_default() += count;
        *ended.entry(Some(*operation)).or_default() += count;
    }
    let mut sums = BTreeMap::<Series, (u64, u64)>::new();
    for ((operation, outcome), count) in ends {
        let bad = if outcome.is_good() { 0 } else { *count };
        let answered = *outcome == OutcomeKind::Integrity;
        for (operation, outcome) in
            [(None, Some(*outcome)), (Some(*operation), None), (Some(*operation), Some(*outcome))]
        {
            let series = Series { operation, outcome, ..Series::total(Metric::Errors) };
            let of = ended.get(&operation).copied().unwrap_or(0);
            // A corrupt value was still returned, so it is not an error of the operation.
            let counts = outcome.is_some() || !answered;
            sums.entry(series).or_insert((0, of)).0 += if counts { bad } else { 0 };
        }
    }
    for (series, tally) in sums {
        slice.tallies.entry(series).or_insert(tally);
    }
}

/// The series that every record contains, so that a missing one is zero.
pub(super) fn known(open_loop: bool) -> BTreeSet<Series> {
    let mut known = BTreeSet::new();
    let operations = || std::iter::once(None).chain(Operation::ALL.map(Some));
    for operation in operations() {
        let mut add = |metric, outcome| {
            known.insert(Series { operation, outcome, ..Series::total(metric) });
        };
        let planned = [Metric::Response, Metric::Scheduled, Metric::Lag];
        let metrics = [Metric::Service, Metric::Attempt, Metric::Errors];
        let metrics = metrics.into_iter().chain(planned.into_iter().filter(|_| open_loop));
        for metric in metrics {
            add(metric, None);
            let outcomes = OutcomeKind::ALL.into_iter();
            let apart = metric.tags().contains(&By::Outcome);
            outcomes.filter(|_| apart).for_each(|outcome| add(metric, Some(outcome)));
        }
    }
    known
}

fn tallies(whole: &mut Slice, load: &Load) {
    count(&mut whole.tallies, None, load.counts);
    for (metric, count) in [(Metric::Retries, load.retries), (Metric::Redirects, load.redirects)] {
        let tally = (count, load.counts.total());
        whole.tallies.insert(Series::total(metric), tally);
    }
    for operation in Operation::ALL {
        let counts = load.operations.get(&operation).map(|load| load.counts);
        count(&mut whole.tallies, Some(operation), counts.unwrap_or_default());
    }
    let ends = load.operations.iter().flat_map(|(operation, operation_load)| {
        let outcomes = operation_load.outcomes.iter();
        outcomes.map(|(outcome, of_outcome)| ((*operation, *outcome), of_outcome.count))
    });
    count_outcomes(whole, &ends.collect());
    for endpoint in &load.endpoints {
        // An attempt sent before the measurement and answered in it counts as answered only.
        let failed = endpoint.attempts.saturating_sub(endpoint.ok);
        for (metric, count) in [
            (Metric::Errors, failed),
            (Metric::Throughput, endpoint.attempts),
            (Metric::Goodput, endpoint.ok),
            (Metric::Retries, endpoint.retries),
            (Metric::Redirects, endpoint.redirects),
        ] {
            let endpoint_name = Some(endpoint.endpoint.clone());
            let series = Series { endpoint: endpoint_name, ..Series::total(metric) };
            whole.tallies.insert(series, (count, endpoint.attempts));
        }
    }
}

/// Adds the operations that completed after the measured time. That time may end within an interval, whose failures count as in time, like
/// the failures of single operations: only for answers is the number recorded.
fn count_late(evidence: &mut Measurements, load: &Load, intervals: &[Interval]) {
    let end = evidence.whole.stretch.end;
    let begun = intervals.partition_point(|interval| interval.start < end);
    let mut after = Counts::default();
    for interval in &intervals[begun..] {
        after += interval.counts;
    }
    let answers = |ok| Counts { ok, ..Counts::default() };
    let late = |all: Counts, in_time: Option<u64>| all.ok.saturating_sub(in_time.unwrap_or(all.ok));
    let ok = late(load.counts, load.ok_in_time);
    if let Some(last) = evidence.slices[..begun].last_mut() {
        count(&mut last.late, None, answers(ok.saturating_sub(after.ok)));
    }
    let whole = &mut evidence.whole.late;
    count(whole, None, Counts { ok, ..after });
    for (operation, load) in &load.operations {
        let ok = late(load.counts, load.ok_in_time);
        count(whole, Some(*operation), answers(ok));
    }
}

/// Adds the recorded outages. The longest one is added even if it is short or the list was full. It also bounds the outages that are not
/// listed.
fn outages(evidence: &mut Measurements, load: &Load) {
    let mut gaps = load.write_gaps.clone();
    let at_most = match (load.longest_write_gap, load.write_gap_at_most) {
        (Some((length, start)), _) => {
            if !gaps.contains(&(start, length)) {
                gaps.push((start, length));
            }
            length
        }
        (None, Some(at_most)) => at_most,
        (None, None) => return,
    };
    let complete = load.longest_write_gap.is_some() && load.write_gaps.len() < GAPS_MAX;
    evidence.outages_untold = if complete { at_most.min(GAP_MIN - 1) } else { at_most };
    let windows = gaps.into_iter().map(|(start, length)| TimeWindow { start, end: start + length });
    evidence.outages = BTreeMap::from([(None, windows.collect())]);
}

#[cfg(test)]
pub(super) mod tests;
