//! Evaluates thresholds.
//!
//! A threshold fails if nothing was measured (unless it allows that), if a percentile has fewer than [`BEYOND_MIN`]
//! values above it, or if the record lacks the metric. It is inconclusive if the limit lies within the 95 % confidence
//! interval. [`gate`], which decides exit codes, then goes by the measured value and fails it beyond the limit. Counts,
//! rates per second, minima, maxima and outages are exact statements about this run and have no interval. Neither has a
//! share with a limit of zero, because only the exact value can be zero.

use std::time::Duration;

use engine::GAP_MIN;
use engine::clock::nanos;
use record::format::quantity;
use record::statistics::{BEYOND_MIN, Interval, mean_interval, percentile_interval_among, share_interval};
use record::{ThresholdResult, ThresholdUnit, ThresholdVerdict};

use super::evidence::{Evidence, Missing, Outages, Query, Sample, Tally, TimeWindow};
use super::expression::{Aggregation, Metric, MetricKind, Percentile, Threshold};

/// Maximum number of windows that `over` may create.
pub(crate) const WINDOWS_MAX: u64 = 10_000;

/// Evaluates a threshold. With `over`, or if its phase occurs several times, each window is evaluated on its own, and
/// the worst result counts. If the limit lies within the confidence interval, the result is inconclusive, even if the
/// measured value is beyond the limit.
pub(crate) fn evaluate(threshold: &Threshold, evidence: &dyn Evidence) -> ThresholdResult {
    evaluate_all(threshold, evidence, false)
}

/// Like [`evaluate`], but for a run that is not repeated: a measured value beyond the limit fails, however uncertain it
/// is. Inconclusive results hold, but are not statistically certain.
pub(crate) fn gate(threshold: &Threshold, evidence: &dyn Evidence) -> ThresholdResult {
    evaluate_all(threshold, evidence, true)
}

fn evaluate_all(threshold: &Threshold, evidence: &dyn Evidence, is_final: bool) -> ThresholdResult {
    let time_windows = match time_windows(threshold, evidence) {
        Ok(time_windows) => time_windows,
        Err(reason) => {
            return result(threshold, &WindowResult::without_value(ThresholdVerdict::Fail, reason));
        }
    };
    let decided = |reading: WindowResult| {
        if is_final { reading.decided(threshold) } else { reading }
    };
    let readings = time_windows.iter().map(|within| decided(evaluate_window(threshold, evidence, *within)));
    let worst =
        readings.reduce(|worst, next| if next.is_worse_than(&worst, threshold) { next } else { worst });
    let Some(mut worst) = worst else {
        let reason = "there is no time window to evaluate".into();
        return result(threshold, &WindowResult::without_value(ThresholdVerdict::Fail, reason));
    };
    if time_windows.len() > 1 {
        worst.reason = format!("{}; the worst of {} windows", worst.reason, time_windows.len());
    }
    result(threshold, &worst)
}

/// The window that a threshold checks after this measured time: with `over`, the last one of that length. The outer `None` if it must
/// not stop the run yet, because its `abort` delay has not passed.
pub(super) fn due_window(
    threshold: &Threshold,
    evidence: &dyn Evidence,
    elapsed: Duration,
) -> Option<Option<TimeWindow>> {
    threshold.abort.filter(|abort| abort.after <= elapsed)?;
    latest_window(threshold, evidence)
}

/// The result of a threshold if it fails within the window with statistical certainty. Missing or insufficient measurements never
/// stop a run, nor does a minimum count that can still be reached.
pub(super) fn broken(
    threshold: &Threshold,
    evidence: &dyn Evidence,
    within: Option<TimeWindow>,
) -> Option<ThresholdResult> {
    if count_may_still_suffice(threshold) {
        return None;
    }
    let reading = evaluate_window(threshold, evidence, within);
    let is_broken = reading.value.is_some() && reading.verdict == ThresholdVerdict::Fail;
    is_broken.then(|| result(threshold, &reading))
}

/// Whether a minimum count can still be reached. Only the window of `over` has ended during a run, and the latencies of
/// its last interval may be missing.
fn count_may_still_suffice(threshold: &Threshold) -> bool {
    let is_minimum = threshold.aggregation == Aggregation::Count && !threshold.comparison.wants_little();
    let is_complete = threshold.over.is_some() && threshold.selector.metric.kind() == MetricKind::Tally;
    is_minimum && !is_complete
}

/// Whether the result has a confidence interval. All others are exact statements about the run.
pub(super) fn has_interval(threshold: &Threshold) -> bool {
    let (aggregation, limit) = (threshold.aggregation, threshold.limit);
    match threshold.selector.metric.kind() {
        MetricKind::Latency => matches!(aggregation, Aggregation::Percentile(_) | Aggregation::Mean),
        // The interval of a share assumes at most one event per operation, which is true only of errors.
        MetricKind::Tally => {
            let is_share = limit.measured_in() == ThresholdUnit::Share && aggregation != Aggregation::Count;
            is_share && threshold.selector.metric == Metric::Errors && limit.value() > 0.0
        }
        MetricKind::Outages => false,
    }
}

/// The window that an aborting threshold checks; the outer `None` if it has not begun.
fn latest_window(threshold: &Threshold, evidence: &dyn Evidence) -> Option<Option<TimeWindow>> {
    let mut within = None;
    if let Some(phase) = &threshold.selector.phase {
        let begun = evidence.phases().into_iter().filter(|(name, _)| name == phase);
        let begun = begun.filter_map(|(_, window)| window.intersection(evidence.measured()));
        within = Some(begun.last()?);
    }
    match threshold.over {
        None => Some(within),
        Some(over) => {
            let all = within.unwrap_or_else(|| evidence.measured());
            let start = all.end.checked_sub(nanos(over)).filter(|start| *start >= all.start)?;
            Some(Some(TimeWindow { start, end: all.end }))
        }
    }
}

/// The windows that a threshold checks; `None` stands for the whole run. The remainder that `over` leaves at the end counts if it has at
/// least half the length, unless the threshold requires a minimum count.
fn time_windows(threshold: &Threshold, evidence: &dyn Evidence) -> Result<Vec<Option<TimeWindow>>, String> {
    let mut time_windows = vec![None];
    if let Some(phase) = &threshold.selector.phase {
        let phases = evidence.phases();
        time_windows =
            phases.iter().filter(|(name, _)| name == phase).map(|(_, window)| Some(*window)).collect();
        if time_windows.is_empty() {
            return Err(unknown_phase_error(phase, phases.iter().map(|(name, _)| name.as_str())));
        }
    }
    let Some(over) = threshold.over else {
        return Ok(time_windows);
    };
    let over = nanos(over).max(1);
    // A shorter window cannot reach the same minimum count.
    let shorter_is_fair = threshold.aggregation != Aggregation::Count || threshold.comparison.wants_little();
    let mut windows = Vec::new();
    for window in time_windows {
        let window = window.unwrap_or_else(|| evidence.measured());
        let count = window.length() / over;
        let rest = TimeWindow { start: window.start + count * over, end: window.end };
        let rest = Some(rest).filter(|rest| {
            shorter_is_fair && rest.length() >= over.div_ceil(2) && evidence.has_separate_data(*rest)
        });
        if count > WINDOWS_MAX - windows.len() as u64 {
            return Err(format!(
                "`over` would create more than {WINDOWS_MAX} windows; use a longer duration"
            ));
        }
        windows.extend((0..count).map(|i| {
            let start = window.start + i * over;
            Some(TimeWindow { start, end: start + over })
        }));
        windows.extend(rest.map(Some));
    }
    if windows.is_empty() {
        Err(format!(
            "the measured time is shorter than half of {}",
            quantity(over as f64, ThresholdUnit::Nanoseconds)
        ))
    } else {
        Ok(windows)
    }
}

/// Error text for an unknown phase.
pub(super) fn unknown_phase_error<'a>(phase: &str, phases: impl Iterator<Item = &'a str>) -> String {
    let mut names: Vec<&str> = phases.collect();
    names.dedup();
    let names = names.join(", ");
    let names = if names.is_empty() { "none" } else { &names };
    format!("the run has no phase `{phase}`; it has {names}")
}

/// The result of one window.
struct WindowResult {
    verdict: ThresholdVerdict,
    value: Option<f64>,
    interval: Option<Interval>,
    /// The measured value in words, if there is one.
    measured: String,
    reason: String,
}

impl WindowResult {
    fn without_value(verdict: ThresholdVerdict, reason: String) -> WindowResult {
        WindowResult { verdict, value: None, interval: None, measured: String::new(), reason }
    }

    /// Fails a measured value beyond the limit, however uncertain it is.
    fn decided(self, threshold: &Threshold) -> WindowResult {
        let holds = |value| threshold.comparison.holds(value, threshold.limit.value());
        match self.value {
            Some(value) if self.verdict == ThresholdVerdict::Inconclusive && !holds(value) => {
                let limit = quantity(threshold.limit.value(), threshold.limit.measured_in());
                WindowResult {
                    verdict: ThresholdVerdict::Fail,
                    reason: format!(
                        "{}, which is not {} {limit}, but not statistically \
                         certain; use a longer run",
                        self.measured, threshold.comparison
                    ),
                    ..self
                }
            }
            _ => self,
        }
    }

    fn is_worse_than(&self, other: &WindowResult, threshold: &Threshold) -> bool {
        let badness = |reading: &WindowResult| {
            if threshold.comparison.wants_little() {
                reading.value.unwrap_or(f64::NEG_INFINITY)
            } else {
                -reading.value.unwrap_or(f64::INFINITY)
            }
        };
        (self.verdict, badness(self)) > (other.verdict, badness(other))
    }
}

/// The data of one window.
enum Measurement {
    Value(f64, Option<Interval>),
    /// The value is only known to lie in this range, which does not contain the limit.
    Between(f64, f64),
    Nothing,
    TooFew {
        needed: u64,
        have: u64,
    },
}

fn evaluate_window(
    threshold: &Threshold,
    evidence: &dyn Evidence,
    within: Option<TimeWindow>,
) -> WindowResult {
    let subject = format!("{} of {}", threshold.aggregation, threshold.selector);
    let period = within.map_or_else(String::new, |window| {
        let time = |nanos| quantity(nanos as f64, ThresholdUnit::Nanoseconds);
        format!(" between {} and {}", time(window.start), time(window.end))
    });
    match find(threshold, evidence, &Query::of(&threshold.selector, within)) {
        Err(Missing(what)) => {
            WindowResult::without_value(ThresholdVerdict::Fail, format!("{subject} is unknown: {what}"))
        }
        Ok(Measurement::Nothing) if threshold.allow_empty => WindowResult::without_value(
            ThresholdVerdict::Pass,
            format!("nothing was measured{period}, which is allowed"),
        ),
        Ok(Measurement::Nothing) => WindowResult::without_value(
            ThresholdVerdict::Fail,
            format!("nothing was measured{period}; add `allow-empty` to accept that"),
        ),
        Ok(Measurement::TooFew { needed, have }) => WindowResult::without_value(
            ThresholdVerdict::Fail,
            format!("{subject} needs {needed} operations, but {have} were measured{period}"),
        ),
        Ok(Measurement::Between(least, most)) => {
            compare_range(threshold, least, most, &format!("{subject}{period}"))
        }
        Ok(Measurement::Value(value, interval)) => {
            compare(threshold, value, interval, &format!("{subject}{period}"))
        }
    }
}

fn compare_range(threshold: &Threshold, least: f64, most: f64, subject: &str) -> WindowResult {
    let (unit, limit) = (threshold.limit.measured_in(), threshold.limit.value());
    let mut reason = if most.is_infinite() {
        format!("{subject} was at least {}", quantity(least, unit))
    } else {
        format!("{subject} was at most {}", quantity(most, unit))
    };
    let verdict = if threshold.comparison.holds(least, limit) {
        ThresholdVerdict::Pass
    } else {
        reason += &format!(", which is not {} {}", threshold.comparison, quantity(limit, unit));
        ThresholdVerdict::Fail
    };
    WindowResult::without_value(verdict, reason)
}

fn compare(threshold: &Threshold, value: f64, interval: Option<Interval>, subject: &str) -> WindowResult {
    let (unit, limit) = (threshold.limit.measured_in(), threshold.limit.value());
    let holds = |value| threshold.comparison.holds(value, limit);
    let limit_in_interval = interval.is_some_and(|interval| holds(interval.low) != holds(interval.high));
    let mut reason = if value.is_infinite() {
        format!("{subject} is infinite, because too many operations failed")
    } else {
        format!("{subject} was {}", quantity(value, unit))
    };
    if let Some(Interval { low, high }) = interval {
        reason += &format!(" (95 % interval {} to {})", quantity(low, unit), quantity(high, unit));
    }
    let measured = reason.clone();
    let wanted = format!("{} {}", threshold.comparison, quantity(limit, unit));
    let verdict = if limit_in_interval {
        reason += &format!(": the limit {wanted} lies within the interval; use a longer run");
        ThresholdVerdict::Inconclusive
    } else if holds(value) {
        ThresholdVerdict::Pass
    } else {
        reason += &format!(", which is not {wanted}");
        ThresholdVerdict::Fail
    };
    WindowResult { verdict, value: Some(value), interval, measured, reason }
}

fn find(threshold: &Threshold, evidence: &dyn Evidence, query: &Query<'_>) -> Result<Measurement, Missing> {
    Ok(match query.metric.kind() {
        MetricKind::Latency => of_latencies(threshold.aggregation, &evidence.latencies(query)?),
        MetricKind::Tally => of_tally(threshold, &evidence.tally(query)?),
        MetricKind::Outages => of_outages(threshold, &evidence.outages(query)?)?,
    })
}

/// The exact value, or a range that does not contain the limit.
fn of_outages(threshold: &Threshold, outages: &Outages) -> Result<Measurement, Missing> {
    let holds = |value: f64| threshold.comparison.holds(value, threshold.limit.value());
    let longest = outages.lengths.iter().max().copied().unwrap_or(0);
    let (least, most) = match threshold.aggregation {
        Aggregation::Count => {
            let count = outages.lengths.iter().filter(|length| **length >= GAP_MIN).count() as f64;
            let more = outages.untold >= GAP_MIN;
            (count, if more { f64::INFINITY } else { count })
        }
        _ => (longest as f64, longest.max(outages.untold) as f64),
    };
    if least == most {
        Ok(Measurement::Value(least, None))
    } else if holds(least) == holds(most) {
        Ok(Measurement::Between(least, most))
    } else {
        let unit = threshold.limit.measured_in();
        let (least, most) = (quantity(least, unit), quantity(most, unit));
        Err(Missing(format!("the record only shows that it was between {least} and {most}")))
    }
}

fn of_latencies(aggregation: Aggregation, sample: &Sample) -> Measurement {
    let (finite, total) = (sample.histogram.len(), sample.total.max(sample.histogram.len()));
    if total == 0 {
        return Measurement::Nothing;
    }
    let complete = finite == total;
    let or_infinite = |value: f64| if complete { value } else { f64::INFINITY };
    let (min, max) = sample.extremes.unwrap_or((sample.histogram.min(), sample.histogram.max()));
    match aggregation {
        Aggregation::Percentile(percentile) => of_percentile(percentile, sample, total, (min, max)),
        Aggregation::Max => Measurement::Value(or_infinite(max as f64), None),
        Aggregation::Min if finite == 0 => Measurement::Value(f64::INFINITY, None),
        Aggregation::Min => Measurement::Value(min as f64, None),
        Aggregation::Mean => {
            let (mean, deviation) = (sample.histogram.mean(), sample.histogram.stdev());
            let mean = or_infinite(mean);
            let interval = mean_interval(mean, deviation, total as f64 * sample.ess_ratio.mean);
            // Without an effective sample size, the interval of the mean is unbounded.
            let interval = interval.unwrap_or(Interval { low: 0.0, high: f64::INFINITY });
            Measurement::Value(mean, complete.then_some(interval))
        }
        // The parser rejects `rate` and `longest` for latencies.
        Aggregation::Count | Aggregation::Rate | Aggregation::Longest => {
            Measurement::Value(total as f64, None)
        }
    }
}

fn of_percentile(percentile: Percentile, sample: &Sample, total: u64, extremes: (u64, u64)) -> Measurement {
    let rank = percentile.rank(total);
    if total - rank < BEYOND_MIN {
        return Measurement::TooFew { needed: percentile.values_needed(), have: total };
    }
    let finite = sample.histogram.len();
    let value = if rank > finite {
        f64::INFINITY
    } else {
        // The middle of the rank's step is safe from rounding to the next rank.
        let quantile = (rank as f64 - 0.5) / finite as f64;
        let value = sample.histogram.value_at_quantile(quantile);
        value.clamp(extremes.0, extremes.1) as f64
    };
    let interval = percentile_interval_among(
        &sample.histogram,
        total,
        percentile.quantile(),
        total as f64 * sample.ess_ratio.at(percentile.quantile()),
    );
    let interval = interval.map_or(Interval { low: 0.0, high: f64::INFINITY }, |Interval { low, high }| {
        Interval { low: low.max(0.0), high }
    });
    Measurement::Value(value, Some(interval))
}

fn of_tally(threshold: &Threshold, tally: &Tally) -> Measurement {
    if tally.of == 0 && tally.count == 0 {
        return Measurement::Nothing;
    }
    let count = tally.count as f64;
    match (threshold.aggregation, threshold.limit.measured_in()) {
        (Aggregation::Count, _) => Measurement::Value(count, None),
        (_, ThresholdUnit::Share) => {
            let share = count / (tally.of.max(1)) as f64;
            let effective_size = tally.effective_of.clamp(0.0, tally.of as f64);
            let interval = has_interval(threshold).then(|| {
                let interval = share_interval(share * effective_size, effective_size);
                // Without an effective sample size, every share is possible.
                interval.unwrap_or(Interval { low: 0.0, high: 1.0 })
            });
            Measurement::Value(share, interval)
        }
        _ => match tally.time {
            0 => Measurement::Nothing,
            time => Measurement::Value(tally.achieved as f64 / (time as f64 / 1e9), None),
        },
    }
}

fn result(threshold: &Threshold, reading: &WindowResult) -> ThresholdResult {
    let finite = |value: f64| value.is_finite().then_some(value);
    ThresholdResult {
        expression: threshold.to_string(),
        verdict: reading.verdict,
        measured: reading.value.and_then(finite),
        interval: reading.interval.and_then(|interval| Some((finite(interval.low)?, finite(interval.high)))),
        limit: threshold.limit.value(),
        unit: threshold.limit.measured_in(),
        reason: reading.reason.clone(),
    }
}
