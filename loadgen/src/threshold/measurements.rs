//! Evidence from histograms and counters per interval.
//!
//! A query returns exactly the series that was filled in, never a sum of others, so totals need their own series
//! without operation. An interval belongs to the window in which it begins. The rates of throughput and goodput do not
//! include operations that completed after the measured time.

use std::collections::{BTreeMap, BTreeSet};

use hdrhistogram::Histogram;
use record::percentiles::growing;
use record::statistics::{EssRatio, share_ess_ratio};
use record::{Nanos, Operation, OutcomeKind};

use super::evidence::{Evidence, Missing, Outages, Query, Sample, Tally, TimeWindow};
use super::expression::{Metric, Tag};

/// How far an interval may begin before the window that it belongs to.
const SLACK_MAX: Nanos = 10_000_000;

/// Identifies a series of measurements.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Series {
    pub metric: Metric,
    /// The operation; `None` for all operations.
    pub operation: Option<Operation>,
    /// The outcome; `None` for the default of the metric.
    pub outcome: Option<OutcomeKind>,
    /// The endpoint; `None` for all endpoints.
    pub endpoint: Option<String>,
}

impl Series {
    /// A metric over all operations, outcomes and endpoints.
    pub(crate) fn total(metric: Metric) -> Series {
        Series { metric, operation: None, outcome: None, endpoint: None }
    }

    pub(super) fn for_query(query: &Query<'_>) -> Series {
        Series {
            metric: query.metric,
            operation: query.operation,
            outcome: query.outcome,
            endpoint: query.endpoint.map(str::to_owned),
        }
    }
}

impl std::fmt::Display for Series {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", self.metric)?;
        let tags = [
            (Tag::Operation, self.operation.map(Operation::as_str)),
            (Tag::Outcome, self.outcome.map(OutcomeKind::as_str)),
            (Tag::Endpoint, self.endpoint.as_deref()),
        ];
        for (tag, text) in tags {
            if let Some(text) = text {
                write!(f, " {tag}={text}")?;
            }
        }
        Ok(())
    }
}

/// The measurements of one interval.
#[derive(Debug, Clone)]
pub(crate) struct Slice {
    /// The time of the interval.
    pub stretch: TimeWindow,
    /// Histograms of latencies in nanoseconds, and the number of infinite latencies.
    pub latencies: BTreeMap<Series, (Histogram<u64>, u64)>,
    /// Counts, and the number of operations that they refer to. For `scheduled`, the number of infinite latencies, and of
    /// all.
    pub tallies: Tallies,
    /// The part of `tallies` that completed after the measured time.
    pub late: Tallies,
}

/// Counts by series, and the number of operations that they refer to.
pub(crate) type Tallies = BTreeMap<Series, (u64, u64)>;

impl Slice {
    /// An interval without measurements.
    pub(crate) fn empty(stretch: TimeWindow) -> Slice {
        Slice { stretch, latencies: BTreeMap::new(), tallies: Tallies::new(), late: Tallies::new() }
    }

    /// Adds latencies and a number of infinite ones.
    pub(super) fn add(&mut self, series: Series, values: &Histogram<u64>, infinite: u64) {
        let (into, beyond) = self.latencies.entry(series).or_insert_with(|| (growing(), 0));
        into.add(values).expect("a histogram that grows takes every value of another");
        *beyond += infinite;
    }

    /// Whether the interval belongs to a window. The clocks of several generators differ slightly, so it may begin shortly before the
    /// window.
    pub(super) fn begins_in(&self, within: TimeWindow) -> bool {
        let slack = (self.stretch.length() / 10).min(SLACK_MAX);
        (within.start..within.end).contains(&self.stretch.start.saturating_add(slack))
    }
}

/// The measurements of a whole run.
#[derive(Debug, Clone)]
pub(crate) struct Measurements {
    /// The whole measured time.
    pub whole: Slice,
    /// The same data by interval, in order; required for phases and windows.
    pub slices: Vec<Slice>,
    /// Named phases.
    pub phases: Vec<(String, TimeWindow)>,
    /// Times without an acknowledged operation, by operation; `None` stands for writes of any type. Empty if they were
    /// not measured.
    pub outages: BTreeMap<Option<Operation>, Vec<TimeWindow>>,
    /// Upper bound of the length of outages that are not listed; zero if the list is complete.
    pub outages_untold: Nanos,
    /// Series that are zero if they are missing. Any other missing series is unknown.
    pub known: BTreeSet<Series>,
    /// Effective sample size of each series, relative to its sample size. By default, it is 1 for latencies, follows from
    /// the intervals for shares, and from response times and failures for `scheduled`.
    pub independence: BTreeMap<Series, EssRatio>,
}

impl Measurements {
    /// A run without measurements.
    pub(crate) fn empty(measured: TimeWindow) -> Measurements {
        Measurements {
            whole: Slice::empty(measured),
            slices: Vec::new(),
            phases: Vec::new(),
            outages: BTreeMap::new(),
            outages_untold: 0,
            known: BTreeSet::new(),
            independence: BTreeMap::new(),
        }
    }

    /// The intervals of a query: the whole run, or those that begin in its window.
    fn slices_of(&self, query: &Query<'_>) -> Result<Vec<&Slice>, Missing> {
        let Some(within) = query.within else {
            return Ok(vec![&self.whole]);
        };
        if self.slices.is_empty() {
            return Err(Missing("the record has no data by interval".into()));
        }
        let slices = self.slices.iter();
        Ok(slices.filter(|slice| slice.begins_in(within)).collect())
    }

    /// The count of a series in an interval, or zero if the series is known to be empty.
    fn tally_in(&self, slice: &Slice, series: &Series) -> Option<(u64, u64)> {
        slice.tallies.get(series).copied().or_else(|| {
            let every_outcome = Series { outcome: None, ..series.clone() };
            let of = slice.tallies.get(&every_outcome).map_or(0, |(_, of)| *of);
            self.known.contains(series).then_some((0, of))
        })
    }

    /// The count of a series for its rate, and the duration. Errors count whenever they occur.
    fn achieved(&self, series: &Series, selected: &[&Slice]) -> (u64, Nanos) {
        let is_throughput = matches!(series.metric, Metric::Throughput | Metric::Goodput);
        let count = |tallies: &Tallies| tallies.get(series).map_or(0, |(count, _)| *count);
        let counts = selected.iter().map(|slice| {
            if is_throughput {
                count(&slice.tallies).saturating_sub(count(&slice.late))
            } else {
                count(&slice.tallies)
            }
        });
        let end = self.whole.stretch.end;
        let times = selected.iter().map(|slice| {
            let TimeWindow { start, end: until } = slice.stretch;
            until.min(end).saturating_sub(start)
        });
        (counts.sum(), times.sum())
    }

    /// Sets the effective sample size of the latencies of one operation, or of all series.
    pub(crate) fn set_ess_ratio(&mut self, operation: Option<Operation>, ess_ratio: EssRatio) {
        let series = self.whole.latencies.keys();
        let matching = series.filter(|series| operation.is_none() || series.operation == operation);
        self.independence.extend(matching.map(|series| {
            let metric = match series.metric {
                // See `scheduled_ess_ratio`.
                Metric::Scheduled => Metric::Response,
                metric => metric,
            };
            (Series { metric, ..series.clone() }, ess_ratio)
        }));
    }

    /// Effective sample size of a `scheduled` series, in which this share of the operations is infinite. Failures come in
    /// bursts of their own, which affect all operations.
    fn scheduled_ess_ratio(&self, series: &Series, within: Option<TimeWindow>, share: f64) -> EssRatio {
        let response = Series { metric: Metric::Response, ..series.clone() };
        let finite = self.independence.get(&response).copied();
        let slices = self.slices.iter();
        let slices = slices.filter(|slice| within.is_none_or(|within| slice.begins_in(within)));
        let failures = slices.filter_map(|slice| slice.tallies.get(&Series::total(Metric::Scheduled)));
        let failures: Vec<(u64, u64)> = failures.copied().collect();
        finite.unwrap_or(EssRatio::from(1.0)).with_failures(share, share_ess_ratio(&failures))
    }

    /// Merges an interval into another one.
    pub(super) fn merge(&mut self, into: usize, slice: &Slice) {
        let target = &self.slices[into];
        let both = target.tallies.keys().chain(slice.tallies.keys());
        let tallies = both.map(|series| {
            let (count, of) = self.tally_in(target, series).unwrap_or_default();
            let (more, more_of) = self.tally_in(slice, series).unwrap_or_default();
            (series.clone(), (count + more, of + more_of))
        });
        let tallies = tallies.collect();
        let target = &mut self.slices[into];
        target.tallies = tallies;
        target.stretch.end = slice.stretch.end;
        for (series, (values, infinite)) in &slice.latencies {
            target.add(series.clone(), values, *infinite);
        }
    }

    /// Effective sample size of a share, estimated from the variation between intervals, because errors come in bursts.
    fn ess_ratio_of_share(&self, series: &Series) -> f64 {
        if let Some(known) = self.independence.get(series) {
            return known.mean;
        }
        let by_interval = |series: &Series| -> Vec<(u64, u64)> {
            let slices = self.slices.iter();
            slices.filter_map(|slice| self.tally_in(slice, series)).collect()
        };
        let mut tallies = by_interval(series);
        if tallies.is_empty() {
            // The record does not separate endpoints by interval, so assume the bursts of all operations.
            tallies = by_interval(&Series::total(series.metric));
        }
        share_ess_ratio(&tallies)
    }
}

fn missing(series: &Series) -> Missing {
    Missing(format!("the record has no `{series}`"))
}

impl Evidence for Measurements {
    fn measured(&self) -> TimeWindow {
        self.whole.stretch
    }

    fn phases(&self) -> Vec<(String, TimeWindow)> {
        self.phases.clone()
    }

    fn has_separate_data(&self, within: TimeWindow) -> bool {
        self.slices.is_empty() || self.slices.iter().any(|slice| slice.begins_in(within))
    }

    fn latencies(&self, query: &Query<'_>) -> Result<Sample, Missing> {
        let series = Series::for_query(query);
        let slices = self.slices_of(query)?;
        let tells = |slice: &Slice| slice.latencies.contains_key(&series);
        if !self.known.contains(&series) && !self.slices.iter().chain([&self.whole]).any(tells) {
            return Err(missing(&series));
        }
        let found = slices.iter().filter_map(|slice| slice.latencies.get(&series));
        let mut histogram = growing::<u64>();
        let mut infinite = 0;
        for (part, beyond) in found {
            histogram.add(part).map_err(|error| {
                Missing(format!("the histograms of `{series}` cannot be merged: {error}"))
            })?;
            infinite += beyond;
        }
        let total = histogram.len() + infinite;
        let ess_ratio = match self.independence.get(&series) {
            Some(known) => *known,
            None if series.metric == Metric::Scheduled => {
                let share = infinite as f64 / total.max(1) as f64;
                self.scheduled_ess_ratio(&series, query.within, share)
            }
            None => EssRatio::from(1.0),
        };
        Ok(Sample { total, ess_ratio, histogram, extremes: None })
    }

    fn tally(&self, query: &Query<'_>) -> Result<Tally, Missing> {
        let series = Series::for_query(query);
        let slices = self.slices_of(query)?;
        let tells = |slice: &Slice| self.tally_in(slice, &series).is_some();
        let known = match query.within {
            None => tells(&self.whole),
            // A total does not help with a window.
            Some(_) => self.slices.iter().any(tells),
        };
        if !known {
            let mut missing = missing(&series);
            missing.0 += if tells(&self.whole) { " by interval" } else { "" };
            return Err(missing);
        }
        let found = slices.iter().filter_map(|slice| self.tally_in(slice, &series));
        let (count, of) = found.fold((0, 0), |sums, part| (sums.0 + part.0, sums.1 + part.1));
        let (achieved, time) = self.achieved(&series, &slices);
        Ok(Tally { count, of, achieved, time, effective_of: of as f64 * self.ess_ratio_of_share(&series) })
    }

    fn outages(&self, query: &Query<'_>) -> Result<Outages, Missing> {
        let outages = self.outages.get(&query.operation).ok_or_else(|| {
            let of = query.operation.map_or_else(|| "writes".into(), |operation| operation.to_string());
            Missing(format!("the record has no outages of {of}"))
        })?;
        let within = query.within.unwrap_or(self.whole.stretch);
        let inside = outages.iter().filter_map(|outage| outage.intersection(within));
        Ok(Outages {
            lengths: inside.map(TimeWindow::length).collect(),
            untold: self.outages_untold.min(within.length()),
        })
    }
}
