//! The measurements that thresholds are evaluated against.
//!
//! `Measurements` implements [`Evidence`] for histograms and counters per interval.

use std::fmt;

use hdrhistogram::Histogram;
use record::statistics::EssRatio;
use record::{Nanos, Operation, OutcomeKind};

use super::expression::{Metric, Selector};

/// Measurements by metric, operation, outcome, endpoint and time.
pub(crate) trait Evidence: fmt::Debug {
    /// The measured time: from the end of the warm-up to the end of the plan, or up to now during a run.
    fn measured(&self) -> TimeWindow;

    /// The named phases in order. A name may occur several times.
    fn phases(&self) -> Vec<(String, TimeWindow)>;

    /// Whether the data of a shorter last window is separate from that of its neighbours.
    fn has_separate_data(&self, _within: TimeWindow) -> bool {
        true
    }

    /// The latencies of a [`super::MetricKind::Latency`] metric. The sample is empty if no operation matches.
    fn latencies(&self, query: &Query<'_>) -> Result<Sample, Missing>;

    /// The count of a metric whose kind is [`super::MetricKind::Tally`].
    fn tally(&self, query: &Query<'_>) -> Result<Tally, Missing>;

    /// The times without an acknowledged write within the query; with [`Query::operation`], without an acknowledged
    /// operation of that type.
    fn outages(&self, query: &Query<'_>) -> Result<Outages, Missing>;
}

/// A query for measurements.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Query<'a> {
    pub metric: Metric,
    /// Only this operation; `None` for all.
    pub operation: Option<Operation>,
    /// Only this outcome; `None` for the default of the metric.
    pub outcome: Option<OutcomeKind>,
    /// Only requests to this endpoint; `None` for all.
    pub endpoint: Option<&'a str>,
    /// Only operations planned in this window; `None` for the whole measured time.
    pub within: Option<TimeWindow>,
}

impl<'a> Query<'a> {
    pub(super) fn of(selector: &'a Selector, within: Option<TimeWindow>) -> Query<'a> {
        Query {
            metric: selector.metric,
            operation: selector.operation,
            outcome: selector.outcome,
            endpoint: selector.endpoint.as_deref(),
            within,
        }
    }
}

/// A time window on the run's clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TimeWindow {
    /// Start, inclusive.
    pub start: Nanos,
    /// End, exclusive.
    pub end: Nanos,
}

impl TimeWindow {
    /// The window's length; zero if the end is before the start.
    pub(crate) fn length(self) -> Nanos {
        self.end.saturating_sub(self.start)
    }

    /// The overlap; `None` if it is empty.
    pub(crate) fn intersection(self, other: TimeWindow) -> Option<TimeWindow> {
        let common = TimeWindow { start: self.start.max(other.start), end: self.end.min(other.end) };
        (common.length() > 0).then_some(common)
    }
}

/// Latencies.
#[derive(Debug, Clone)]
pub(crate) struct Sample {
    /// Finite latencies in nanoseconds.
    pub histogram: Histogram<u64>,
    /// Number of all latencies, including the infinite ones of failed operations; at least the size of the histogram.
    pub total: u64,
    /// Effective sample size relative to the sample size.
    pub ess_ratio: EssRatio,
    /// The exact finite minimum and maximum, if known. The histogram rounds to three digits.
    pub extremes: Option<(Nanos, Nanos)>,
}

/// A count.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Tally {
    pub count: u64,
    /// Number of operations that the count refers to.
    pub of: u64,
    /// The part of the count within `time`; later operations count, but do not add to the rate.
    pub achieved: u64,
    /// Duration for the rate.
    pub time: Nanos,
    /// Effective sample size of `of`, for the interval of a share. Errors come in bursts, which reduce it.
    pub effective_of: f64,
}

/// Times without an acknowledged operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Outages {
    /// The length of each gap. Gaps shorter than 100 ms do not count as outages.
    pub lengths: Vec<Nanos>,
    /// Upper bound of the length of outages that are not listed; zero if the list is complete.
    pub untold: Nanos,
}

/// The reason why the record cannot answer a query.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Missing(pub String);
