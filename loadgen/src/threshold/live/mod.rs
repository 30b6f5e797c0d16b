//! Thresholds that may abort a run, and its measurements so far.
//!
//! Data is added once, and only to the series that the thresholds use, so the cost of a check does not grow with the
//! run. Intervals that no threshold checks separately are merged. Only intervals whose operations have all completed
//! count, and rates end with the plan. Outages, retries, redirects and endpoints are not available during a run.
//!
//! In a steady run, all checks of percentiles, means and error shares together abort at most about one healthy run in
//! twenty, even if neighbouring intervals are alike. Repeated checks raise the chance of a false alarm, so the confidence
//! intervals of a threshold widen with the number of its own checks. They also widen with the number of thresholds that
//! have such an interval (Bonferroni), because each of them may raise a false alarm. Nothing else of one threshold affects
//! another, even on the same measurements.
//!
//! The effective sample size comes from the intervals so far ([`Trials`]): it takes five of them with values beyond the
//! limit to abort a run. Five in a row that are almost entirely beyond it are no random variation, and then every
//! operation counts. With `over`, a check covers only its own window.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use engine::clock::nanos;
use engine::recorder::Tag;
use hdrhistogram::Histogram;
use record::statistics::{EssRatio, Trials, Z_95, group_sequential_z, two_sided_z};
use record::{Counts, Interval, Measure, Nanos, OutcomeKind, ThresholdResult};

use super::evaluate::{broken, due_window, has_interval};
use super::evidence::{Query, TimeWindow};
use super::expression::{Metric, Threshold};
use super::measurements::{Measurements, Series, Slice};
use super::recorded::{OutcomeCounts, add_histogram, count, count_outcomes, known};

/// Number of checks that the correction assumes from the start.
const CHECKS_MIN: u64 = 20;

/// Number of consecutive bad intervals after which every operation counts as independent.
const BAD_INTERVALS: u32 = 5;

/// Minimum percentage of operations beyond the limit in a bad interval.
const BAD_PERCENT: u64 = 90;

/// Share of healthy, steady runs that all thresholds with a confidence interval together may abort.
const FALSE_ALARMS: f64 = 0.05;

/// Accumulates the data of a run in progress, and checks its thresholds.
#[derive(Debug)]
pub(crate) struct LiveEvidence {
    evidence: Measurements,
    open_loop: bool,
    wanted: BTreeSet<Series>,
    /// The longest `over` of the thresholds.
    window: Nanos,
    /// Named phases with start and end, relative to the start of the load.
    plan: Vec<(String, Nanos, Nanos)>,
    warmup: Nanos,
    counts: Counts,
    /// The part of `counts` after the plan.
    late: Counts,
    ends: OutcomeCounts,
    /// Start of the latest interval with histograms.
    latest: Nanos,
    /// Number of leading intervals that are final or merged.
    merged: usize,
    changed: bool,
    thresholds: Vec<LiveThreshold>,
    /// Number of thresholds whose result has a confidence interval, and may therefore be a false alarm.
    uncertain: usize,
}

/// A threshold that may abort the run.
#[derive(Debug)]
struct LiveThreshold {
    threshold: Threshold,
    series: Series,
    /// How the threshold's values compare with the limit in each interval, for the effective sample size.
    trials: Trials,
    /// Number of consecutive bad intervals so far.
    bad_intervals: u32,
    /// Number of checks so far.
    checks: u64,
}

impl LiveThreshold {
    fn new(threshold: &Threshold) -> LiveThreshold {
        LiveThreshold {
            threshold: threshold.clone(),
            series: Series::for_query(&Query::of(&threshold.selector, None)),
            trials: Trials::default(),
            bad_intervals: 0,
            checks: 0,
        }
    }

    /// Whether operations of this phase count.
    fn covers(&self, phase: Option<&str>) -> bool {
        let wanted = self.threshold.selector.phase.as_deref();
        wanted.is_none() || wanted == phase
    }

    /// Counts the values beyond the limit, or the errors.
    fn add(&mut self, slice: &Slice, ends: &OutcomeCounts) {
        if let Some((values, infinite)) = slice.latencies.get(&self.series) {
            let (comparison, limit) = (self.threshold.comparison, self.threshold.limit.value());
            let holds = |value| comparison.holds(value, limit);
            let within = count_matching(values, holds) + if holds(f64::INFINITY) { *infinite } else { 0 };
            let all = values.len() + infinite;
            self.record(all - within, all);
        } else if self.series.metric == Metric::Errors {
            let matching = ends.iter().filter(|((operation, _), _)| {
                self.series.operation.is_none_or(|wanted| wanted == *operation)
            });
            let is_hit = |outcome: &OutcomeKind| {
                self.series.outcome.map_or(!outcome.is_good(), |wanted| wanted == *outcome)
            };
            let (mut hits, mut all) = (0, 0);
            for ((_, outcome), count) in matching {
                all += count;
                hits += if is_hit(outcome) { *count } else { 0 };
            }
            self.record(hits, all);
        }
    }

    fn record(&mut self, hits: u64, all: u64) {
        self.trials.record(hits, all);
        if hits * 100 < all * BAD_PERCENT {
            self.bad_intervals = 0;
        } else if all > 0 {
            self.bad_intervals += 1;
        }
    }

    /// The effective sample size for the next check, if there are `uncertain` thresholds. A smaller one gives the wider
    /// interval that repeated checks need.
    fn next_ess_ratio(&mut self, uncertain: usize) -> EssRatio {
        self.checks += 1;
        // Assume that at least as many checks follow as there have been.
        let checks = 2 * self.checks + CHECKS_MIN;
        let false_alarms = FALSE_ALARMS / uncertain.max(1) as f64;
        let z = match self.threshold.over {
            // Each window has other operations, so each check is another chance of a false alarm.
            Some(_) => two_sided_z(false_alarms / checks as f64),
            None => group_sequential_z(checks) + two_sided_z(false_alarms) - Z_95,
        };
        EssRatio::from(self.independent_share() * (Z_95 / z).powi(2))
    }

    fn independent_share(&self) -> f64 {
        if self.threshold.over.is_some() || self.bad_intervals >= BAD_INTERVALS {
            1.0
        } else {
            self.trials.ess_ratio()
        }
    }
}

/// The number of values for which `matches` holds.
fn count_matching(values: &Histogram<u64>, matches: impl Fn(f64) -> bool) -> u64 {
    let steps = values.iter_recorded();
    let matching = steps.filter(|step| matches(step.value_iterated_to() as f64));
    matching.map(|step| step.count_since_last_iteration()).sum()
}

impl LiveEvidence {
    /// `plan` lists the phases with start and end, relative to the start of the load. The measured time begins after
    /// `warmup`.
    pub(crate) fn new(
        thresholds: &[Threshold],
        open_loop: bool,
        plan: Vec<(String, Nanos, Nanos)>,
        warmup: Nanos,
    ) -> LiveEvidence {
        let mut evidence = Measurements::empty(TimeWindow { start: 0, end: 0 });
        evidence.known = known(open_loop);
        let selectors = thresholds.iter().map(|threshold| &threshold.selector);
        let wanted = selectors.map(|selector| Series::for_query(&Query::of(selector, None)));
        LiveEvidence {
            evidence,
            open_loop,
            wanted: wanted.collect(),
            window: thresholds.iter().filter_map(|threshold| threshold.over).map(nanos).max().unwrap_or(0),
            plan,
            warmup,
            counts: Counts::default(),
            late: Counts::default(),
            ends: OutcomeCounts::new(),
            latest: 0,
            merged: 0,
            changed: false,
            thresholds: thresholds.iter().map(LiveThreshold::new).collect(),
            uncertain: thresholds.iter().filter(|threshold| has_interval(threshold)).count(),
        }
    }

    /// Checks the thresholds if there is new data since the last call. Returns the first one that must stop the run.
    /// `elapsed` is the measured time so far.
    pub(crate) fn aborting(&mut self, elapsed: Duration) -> Option<ThresholdResult> {
        self.merge_old();
        if !std::mem::take(&mut self.changed) {
            return None;
        }
        for live in &mut self.thresholds {
            let Some(within) = due_window(&live.threshold, &self.evidence, elapsed) else {
                continue;
            };
            // Two thresholds on the same series have different sample sizes.
            let ess_ratio = live.next_ess_ratio(self.uncertain);
            self.evidence.independence = BTreeMap::from([(live.series.clone(), ess_ratio)]);
            let failed = broken(&live.threshold, &self.evidence, within);
            if failed.is_some() {
                return failed;
            }
        }
        None
    }

    /// Adds the histograms of an interval whose operations have all completed. Intervals arrive in order.
    pub(crate) fn histograms(&mut self, slice: TimeWindow, tagged: &[(Tag, Histogram<u64>)]) {
        if self.evidence.phases.is_empty() {
            self.begin(slice.start);
        }
        let index = self.slice_at(slice);
        let wanted = |series: &Series| self.wanted.contains(series);
        let mut ends = OutcomeCounts::new();
        for (tag, histogram) in tagged {
            add_histogram(&mut self.evidence.whole, *tag, histogram, &wanted);
            add_histogram(&mut self.evidence.slices[index], *tag, histogram, &wanted);
            if tag.measure == Measure::main(self.open_loop) {
                *ends.entry((tag.operation, tag.outcome)).or_default() += histogram.len();
            }
        }
        count_outcomes(&mut self.evidence.slices[index], &ends);
        let phase = self.phase_of(index).map(|phase| self.evidence.phases[phase].0.as_str());
        for live in self.thresholds.iter_mut().filter(|live| live.covers(phase)) {
            live.add(&self.evidence.slices[index], &ends);
        }
        for (end, count) in ends {
            *self.ends.entry(end).or_default() += count;
        }
        self.latest = self.latest.max(slice.start);
        self.count_whole();
    }

    /// Adds the operation counts of completed intervals, which arrive in order.
    pub(crate) fn intervals(&mut self, closed: &[Interval]) {
        for interval in closed {
            let window = TimeWindow { start: interval.start, end: interval.end };
            if self.evidence.phases.is_empty() {
                self.begin(interval.start);
            }
            let index = self.slice_at(window);
            count(&mut self.evidence.slices[index].tallies, None, interval.counts);
            self.counts += interval.counts;
            let phases = &self.evidence.phases;
            if phases.last().is_none_or(|(_, last)| interval.end <= last.end) {
                self.evidence.whole.stretch.end = interval.end;
            } else {
                self.late += interval.counts;
            }
        }
        if !closed.is_empty() {
            self.count_whole();
        }
    }

    fn begin(&mut self, measured_from: Nanos) {
        self.evidence.whole.stretch = TimeWindow { start: measured_from, end: measured_from };
        let begins = measured_from.saturating_sub(self.warmup);
        let phases = self.plan.iter().map(|(name, start, end)| {
            let window = TimeWindow { start: (begins + start).max(measured_from), end: begins + end };
            (name.clone(), window)
        });
        self.evidence.phases = phases.filter(|(_, window)| window.length() > 0).collect();
    }

    fn count_whole(&mut self) {
        self.changed = true;
        let whole = &mut self.evidence.whole;
        whole.tallies.clear();
        count(&mut whole.tallies, None, self.counts);
        count(&mut whole.late, None, self.late);
        count_outcomes(whole, &self.ends);
    }

    /// The index of an interval; adds it if it is new. Counts and histograms arrive in any order.
    fn slice_at(&mut self, window: TimeWindow) -> usize {
        let slices = &mut self.evidence.slices;
        let index = slices.partition_point(|slice| slice.stretch.start < window.start);
        if slices.get(index).is_none_or(|slice| slice.stretch.start != window.start) {
            slices.insert(index, Slice::empty(window));
        }
        index
    }

    /// Merges intervals that are too old for any `over`, separately for each phase. The last intervals of a phase are
    /// kept, because a window at its end is still checked after the phase.
    fn merge_old(&mut self) {
        while let Some(slice) = self.evidence.slices.get(self.merged) {
            let TimeWindow { start, end } = slice.stretch;
            let known = start < self.latest && end <= self.evidence.whole.stretch.end;
            if !known || end.saturating_add(self.window) > self.evidence.whole.stretch.end {
                return;
            }
            let phase = self.phase_of(self.merged);
            let ends = phase.map_or(Nanos::MAX, |phase| self.evidence.phases[phase].1.end);
            let joins = self.merged > 0
                && end.saturating_add(self.window) <= ends
                && self.phase_of(self.merged - 1) == phase;
            if joins {
                let slice = self.evidence.slices.remove(self.merged);
                self.evidence.merge(self.merged - 1, &slice);
            } else {
                self.merged += 1;
            }
        }
    }

    fn phase_of(&self, slice: usize) -> Option<usize> {
        let slice = &self.evidence.slices[slice];
        let mut phases = self.evidence.phases.iter();
        phases.position(|(_, window)| slice.begins_in(*window))
    }
}

#[cfg(test)]
mod tests;
