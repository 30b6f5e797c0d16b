//! `load.json`: counts, rates and latencies of a load.

use std::collections::BTreeMap;
use std::ops::AddAssign;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::statistics::EssRatio;

use super::{Operation, OutcomeKind, ThresholdResult};
use crate::Nanos;

/// Results of a load. The default is an empty load.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Load {
    /// Open or closed loop.
    pub kind: LoopKind,
    /// Planned operations per second; absent in a closed loop.
    pub rate: Option<f64>,
    /// Operations planned by the end of the run; the sum of all counts.
    pub planned: u64,
    /// Outcomes of all operations.
    pub counts: Counts,
    /// Operations that succeeded during the load, also those begun in the warm-up. Absent in older records.
    #[serde(default)]
    pub ok_in_time: Option<u64>,
    /// Totals by operation.
    pub operations: BTreeMap<Operation, OperationLoad>,
    /// All operations together.
    #[serde(default)]
    pub total: Option<OperationLoad>,
    /// Start delay of operations; absent in a closed loop.
    #[serde(default)]
    pub lag: Option<Lag>,
    /// Consecutive intervals. Counts are by completion time, latencies by planned start.
    pub intervals: Vec<Interval>,
    /// Whether the measurement is valid.
    pub verdict: LoadVerdict,
    /// Retries after a redirect.
    pub redirects: u64,
    /// Retries for any other reason.
    pub retries: u64,
    /// Requests sent, including redirects and retries.
    #[serde(default)]
    pub attempts: u64,
    /// Requests by endpoint, in the order given.
    #[serde(default)]
    pub endpoints: Vec<EndpointLoad>,
    /// Responses by Raft term, in order.
    #[serde(default)]
    pub terms: Vec<TermLoad>,
    /// Stages of the schedule; a single one called `steady` if it has none.
    #[serde(default)]
    pub phases: Vec<LoadPhase>,
    /// CPU time of the generator's process, in nanoseconds.
    pub client_cpu: Option<Nanos>,
    /// Duration and start of the longest gap from a write that is due to the next acknowledged one. A slow answer is no gap.
    pub longest_write_gap: Option<(Nanos, Nanos)>,
    /// Upper bound of the longest gap, if it is unknown because there were several generators.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub write_gap_at_most: Option<Nanos>,
    /// Start and duration of the first 10,000 such gaps of at least 0.1 s.
    #[serde(default)]
    pub write_gaps: Vec<(Nanos, Nanos)>,
    /// Part of the longest gap in which the generator was only backing off, so that the store may have been ready
    /// earlier.
    #[serde(default)]
    pub own_backoff_in_gap: Option<Nanos>,
    /// Reads that returned a value that was never written to that key.
    pub integrity_errors: u64,
    /// Results of the thresholds.
    #[serde(default)]
    pub thresholds: Vec<ThresholdResult>,
}

impl Load {
    /// Duration of the load, without warm-up and drain. In older records, which do not separate the drain, the time
    /// covered by all intervals.
    pub fn length(&self) -> Option<Nanos> {
        let start = self.phases.iter().map(|phase| phase.start).min();
        let end = self.phases.iter().map(|phase| phase.end).max();
        let planned = start.zip(end).and_then(|(start, end)| end.checked_sub(start));
        planned
            .filter(|length| *length > 0 && (self.ok_in_time.is_some() || self.intervals.is_empty()))
            .or_else(|| span(&self.intervals))
    }

    /// Successful operations per second, without the drain.
    pub fn ok_per_second(&self) -> Option<f64> {
        self.rate_of(self.ok_in_time.unwrap_or(self.counts.ok))
    }

    /// Successful operations per second for one kind of operation; `None` if the record lacks it.
    pub fn ok_per_second_of(&self, operation: Operation) -> Option<f64> {
        let load = self.operations.get(&operation)?;
        let is_all = self.ok_in_time.is_none_or(|in_time| in_time == self.counts.ok);
        self.rate_of(load.ok_in_time.or(is_all.then_some(load.counts.ok))?)
    }

    /// CPU cores used by the generator's process, from the first measured operation to the last response.
    pub fn client_cores(&self) -> Option<f64> {
        Some(self.client_cpu? as f64 / span(&self.intervals)? as f64)
    }

    /// Results by operation, after the results of `all` operations together.
    pub fn by_operation(&self) -> impl Iterator<Item = (&'static str, &OperationLoad)> {
        let total = self.total.iter().map(|total| ("all", total));
        let single = self.operations.iter();
        total.chain(single.map(|(operation, load)| (operation.as_str(), load)))
    }

    /// Latencies of successful operations, by operation and measure.
    pub fn latencies(&self) -> impl Iterator<Item = (&'static str, &'static str, &Percentiles)> {
        self.by_operation().flat_map(|(operation, load)| {
            let latencies = load.latencies();
            latencies.map(move |(measure, percentiles)| (operation, measure, percentiles))
        })
    }

    fn rate_of(&self, count: u64) -> Option<f64> {
        Some(count as f64 / (self.length()? as f64 / 1e9))
    }
}

/// Time covered by the intervals, without warm-up and preload.
fn span(intervals: &[Interval]) -> Option<Nanos> {
    let start = intervals.iter().map(|interval| interval.start).min()?;
    let end = intervals.iter().map(|interval| interval.end).max()?;
    end.checked_sub(start).filter(|length| *length > 0)
}

/// How operations are scheduled.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum LoopKind {
    /// Open loop with constant gaps.
    Constant,
    /// Open loop with exponential gaps.
    Poisson,
    /// Open loop whose rate changes in stages.
    Stages,
    /// Open loop with repeated bursts.
    Burst,
    /// Open loop with a schedule from a file.
    Replay,
    /// Closed loop: each response triggers the next request. There are no planned start times, so there is no response
    /// time.
    #[default]
    Closed,
}

/// Numbers of operations by outcome.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Counts {
    /// Successful operations, including a compare-and-swap that found another value.
    pub ok: u64,
    /// Operations that certainly did not take effect.
    pub failed: u64,
    /// Operations that may have taken effect, including those in flight at the end.
    pub unknown: u64,
    /// Planned operations that were never sent, because the run ended or the concurrency limit was reached.
    pub unsent: u64,
}

impl Counts {
    /// Sum of all outcomes.
    pub fn total(&self) -> u64 {
        // Saturating, so that a damaged file cannot cause an overflow.
        self.ok.saturating_add(self.failed).saturating_add(self.unknown).saturating_add(self.unsent)
    }
}

impl AddAssign for Counts {
    fn add_assign(&mut self, more: Counts) {
        // Saturating for the same reason as the total.
        self.ok = self.ok.saturating_add(more.ok);
        self.failed = self.failed.saturating_add(more.failed);
        self.unknown = self.unknown.saturating_add(more.unknown);
        self.unsent = self.unsent.saturating_add(more.unsent);
    }
}

/// Results of one kind of operation.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct OperationLoad {
    /// Outcomes.
    pub counts: Counts,
    /// Operations that succeeded during the load, also those begun in the warm-up. Absent in older records.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ok_in_time: Option<u64>,
    /// Response time: from the planned start to the outcome, for `ok` operations. Absent in a closed loop.
    pub response: Option<Percentiles>,
    /// Service time: from the first attempt to the outcome, for `ok` operations.
    pub service: Option<Percentiles>,
    /// Latency of single attempts. It does not depend on the retry policy.
    #[serde(default)]
    pub attempt: Option<Percentiles>,
    /// Response time of all planned operations, where those that are not `ok` count as infinitely slow. Absent in a
    /// closed loop.
    pub scheduled: Option<Percentiles>,
    /// Number of errors by text.
    pub errors: BTreeMap<String, u64>,
    /// Latency of the parts of composite operations: `read` and `write` of a read-modify-write.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub parts: BTreeMap<String, Percentiles>,
    /// Detailed outcomes with their response time, or service time in a closed loop. Operations that never ended have
    /// their age.
    #[serde(default)]
    pub outcomes: BTreeMap<OutcomeKind, OutcomeLoad>,
}

impl OperationLoad {
    /// Latencies of successful operations, by measure.
    pub fn latencies(&self) -> impl Iterator<Item = (&'static str, &Percentiles)> {
        let measures = [
            (Measure::Response, &self.response),
            (Measure::Service, &self.service),
            (Measure::Attempt, &self.attempt),
        ];
        let measures = measures.into_iter();
        measures.filter_map(|(measure, percentiles)| Some((measure.as_str(), percentiles.as_ref()?)))
    }
}

/// Operations with the same outcome.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct OutcomeLoad {
    /// The number of operations.
    pub count: u64,
    /// The latency of the operations.
    pub latency: Percentiles,
}

/// Start delay of operations.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Lag {
    /// From the planned start to the first attempt.
    pub total: Percentiles,
    /// Scheduling delay of the generator.
    pub pacer: Percentiles,
    /// Time in the generator's queue, waiting for the concurrency limit.
    pub queue: Percentiles,
}

/// Requests to one endpoint.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct EndpointLoad {
    /// The endpoint's address.
    pub endpoint: String,
    /// Id of the node, if it reported one.
    pub node: Option<String>,
    /// Requests sent to the endpoint.
    pub attempts: u64,
    /// Successful requests.
    pub ok: u64,
    /// Requests that another endpoint redirected here.
    pub redirects: u64,
    /// Retries for any other reason.
    pub retries: u64,
    /// Requests that the endpoint redirected to another node.
    pub redirected_away: u64,
}

/// Responses in one term.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct TermLoad {
    /// The term.
    pub term: u64,
    /// Successful operations.
    pub ok: u64,
    /// Successful operations that were redirected.
    pub redirected: u64,
    /// Successful operations that were retried.
    pub retried: u64,
    /// Time of the first response.
    pub first: Nanos,
    /// Time of the last response.
    pub last: Nanos,
}

/// A named stage of the schedule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LoadPhase {
    /// The stage's name.
    pub name: String,
    /// When the stage begins.
    pub start: Nanos,
    /// When the stage ends.
    pub end: Nanos,
}

/// Kinds of latency. The tags in `latency.hlog` are `<operation>.<outcome>.<measure>`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Measure {
    /// Response time, from the planned start.
    Response,
    /// Service time, from the first attempt.
    Service,
    /// Duration of a single attempt.
    Attempt,
    /// From the planned start to the first attempt.
    Lag,
}

impl Measure {
    /// All measures.
    pub const ALL: [Measure; 4] = [Measure::Response, Measure::Service, Measure::Attempt, Measure::Lag];

    /// The main measure of a load. In a closed loop, nothing has a planned start.
    pub fn main(open_loop: bool) -> Measure {
        if open_loop { Measure::Response } else { Measure::Service }
    }

    /// The name that record, logs, thresholds and pages share.
    pub fn as_str(self) -> &'static str {
        match self {
            Measure::Response => "response",
            Measure::Service => "service",
            Measure::Attempt => "attempt",
            Measure::Lag => "lag",
        }
    }
}

/// Latency percentiles in nanoseconds. A percentile is absent if fewer than ten values lie beyond it, or if it is
/// infinite (see `never`).
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Percentiles {
    /// Number of values.
    pub count: u64,
    /// Smallest value.
    pub min: Option<Nanos>,
    /// Mean.
    pub mean: Option<f64>,
    /// Median.
    pub p50: Option<Nanos>,
    /// 90th percentile.
    pub p90: Option<Nanos>,
    /// 99th percentile.
    pub p99: Option<Nanos>,
    /// 99.9th percentile.
    pub p999: Option<Nanos>,
    /// 99.99th percentile.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub p9999: Option<Nanos>,
    /// Largest value.
    pub max: Option<Nanos>,
    /// Names of the percentiles (such as `p99`) that are infinite, because too many operations failed. Other absent ones
    /// have too few values.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub never: Vec<String>,
    /// Further percentiles of the statistics registry, without a field of their own.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub further: Vec<FurtherPercentile>,
    /// Confidence intervals of the percentiles, if the run was long enough.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub confidence: Option<Box<Confidence>>,
}

/// A percentile without a field of its own in [`Percentiles`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct FurtherPercentile {
    /// The percentile's name, such as `p95`.
    pub name: String,
    /// The quantile, such as 0.95.
    pub quantile: f64,
    /// The value in nanoseconds.
    pub value: Nanos,
    /// The percentile's 95 % confidence interval, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interval: Option<(Nanos, Nanos)>,
}

/// 95 % confidence intervals of percentiles, from order statistics and the effective sample size. They do not include
/// run-to-run noise.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Confidence {
    /// Effective sample size for the mean.
    pub effective_count: f64,
    /// Effective sample size for each percentile. Absent in older records, whose intervals use the one for the mean.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effective_counts: Option<EffectiveCounts>,
    /// Interval of the median.
    pub p50: Option<(Nanos, Nanos)>,
    /// Interval of the 90th percentile.
    pub p90: Option<(Nanos, Nanos)>,
    /// Interval of the 99th percentile.
    pub p99: Option<(Nanos, Nanos)>,
    /// Interval of the 99.9th percentile.
    pub p999: Option<(Nanos, Nanos)>,
}

/// Effective sample sizes, percentile by percentile.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct EffectiveCounts {
    /// Effective sample size for the median.
    pub p50: f64,
    /// Effective sample size for the 90th percentile.
    pub p90: f64,
    /// Effective sample size for the 99th percentile.
    pub p99: f64,
    /// Effective sample size for the 99.9th percentile.
    pub p999: f64,
}

impl Confidence {
    /// The effective sample sizes as fractions of `count`.
    pub fn ess_ratio(&self, count: u64) -> EssRatio {
        self.effective().map(|effective| (effective / count.max(1) as f64).min(1.0))
    }

    /// Effective sample size for a quantile.
    pub fn effective_count_at(&self, quantile: f64) -> f64 {
        self.effective().at(quantile)
    }

    fn effective(&self) -> EssRatio {
        let mean = self.effective_count;
        match self.effective_counts {
            Some(EffectiveCounts { p50, p90, p99, p999 }) => EssRatio::new(mean, [p50, p90, p99, p999]),
            None => EssRatio::from(mean),
        }
    }
}

impl From<EssRatio> for EffectiveCounts {
    fn from(ess_ratio: EssRatio) -> EffectiveCounts {
        let [p50, p90, p99, p999] = ess_ratio.percentiles();
        EffectiveCounts { p50, p90, p99, p999 }
    }
}

/// Results of one interval.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Interval {
    /// When the interval begins.
    pub start: Nanos,
    /// When the interval ends.
    pub end: Nanos,
    /// Operations planned to start in the interval.
    pub planned: u64,
    /// Operations that ended in the interval.
    pub counts: Counts,
    /// Latency of `ok` operations that were planned to start in the interval (response time), or in a closed loop did start in it
    /// (service time).
    pub latency: Percentiles,
}

/// Whether the measurement is valid, and if not, why.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "is", content = "because", rename_all = "kebab-case")]
pub enum LoadVerdict {
    /// The measurement is valid.
    Valid,
    /// The generator, not the store, was the limit.
    GeneratorBound(String),
    /// The store could not keep up with the schedule. The numbers are valid for an overloaded store.
    Overloaded(String),
    /// The measurement was too noisy to be reproducible.
    Noisy(String),
    /// The load never reached a steady state: the backlog grew until the end.
    Unsteady(String),
    /// Too few operations, or too short a run, for a result.
    TooThin(String),
}

impl Default for LoadVerdict {
    fn default() -> LoadVerdict {
        LoadVerdict::TooThin("nothing was measured".into())
    }
}
