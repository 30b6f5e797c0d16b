//! The types of a threshold expression, and how they print.

use std::fmt;
use std::time::Duration;

use record::statistics::{BEYOND_MIN, percentile_rank};
use record::{Operation, OutcomeKind, ThresholdUnit};
use strum::{Display, EnumString, VariantArray};

/// One condition on a run. [`str::parse`] reads it, and its text parses to the same threshold.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Threshold {
    /// The measurements.
    pub selector: Selector,
    /// The statistic of these measurements.
    pub aggregation: Aggregation,
    /// How the statistic must compare with the limit.
    pub comparison: Comparison,
    pub limit: Limit,
    /// If set, the threshold must hold in every consecutive window of this length, and in a shorter last window of at
    /// least half the length.
    pub over: Option<Duration>,
    /// If set, the run is stopped as soon as the threshold fails.
    pub abort: Option<Abort>,
    /// The threshold passes if nothing was measured.
    pub allow_empty: bool,
}

/// When a threshold may stop the run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Abort {
    /// Minimum measured time.
    pub after: Duration,
}

/// Selects measurements.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Selector {
    pub metric: Metric,
    /// Only this operation.
    pub operation: Option<Operation>,
    /// Only operations with this outcome.
    pub outcome: Option<OutcomeKind>,
    /// Only this phase.
    pub phase: Option<String>,
    /// Only requests to this endpoint.
    pub endpoint: Option<String>,
}

/// A tag of a selector.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Display, EnumString)]
#[strum(serialize_all = "lowercase")]
pub(crate) enum Tag {
    #[strum(serialize = "op")]
    Operation,
    Outcome,
    Phase,
    Endpoint,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Display, EnumString, VariantArray)]
#[strum(serialize_all = "lowercase")]
pub(crate) enum Metric {
    /// From the planned start to the outcome, of operations that ended ok.
    Response,
    /// From the first attempt to the outcome, of operations that ended ok.
    Service,
    /// From the sending of an attempt to its response.
    Attempt,
    /// From the planned start to the first attempt.
    Lag,
    /// From the planned start, of all operations; failed ones count as infinitely slow.
    Scheduled,
    /// Operations that did not end ok.
    Errors,
    /// Completed operations, successful or not.
    Throughput,
    /// Operations that ended ok.
    Goodput,
    /// Repeated attempts, not counting redirects.
    Retries,
    /// Attempts that followed a leader hint.
    Redirects,
    /// Times without an acknowledged write; with `op`, without an acknowledged operation of that type.
    Unavailable,
}

/// The type of data behind a metric.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MetricKind {
    /// One duration per operation.
    Latency,
    /// A count.
    Tally,
    /// Periods of unavailability.
    Outages,
}

/// A statistic of a metric.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Aggregation {
    /// `pN`
    Percentile(Percentile),
    /// `max`
    Max,
    /// `mean`; of a throughput, the same as `rate`.
    Mean,
    /// `min`
    Min,
    /// `rate`: a share of the operations if the limit is in `%`, otherwise a rate per second.
    Rate,
    /// `count`
    Count,
    /// `longest`
    Longest,
}

/// A percentile strictly between 0 and 100, with up to four decimal places.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Percentile {
    millionths: u32,
}

impl Percentile {
    /// Converts from millionths: 990,000 is the 99th percentile. `None` unless the value is between 0 and 1,000,000.
    pub(crate) fn from_millionths(millionths: u32) -> Option<Percentile> {
        (1..1_000_000).contains(&millionths).then_some(Percentile { millionths })
    }

    /// As a fraction of one.
    pub(crate) fn quantile(self) -> f64 {
        f64::from(self.millionths) / 1e6
    }

    /// The one-based rank of this percentile among `total` values.
    pub(crate) fn rank(self, total: u64) -> u64 {
        percentile_rank(self.millionths, total)
    }

    /// The smallest sample size with [`BEYOND_MIN`] values beyond this percentile.
    pub(crate) fn values_needed(self) -> u64 {
        (BEYOND_MIN as f64 / (1.0 - self.quantile())).round() as u64
    }
}

/// A comparison operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Display)]
pub(crate) enum Comparison {
    #[strum(serialize = "<")]
    Below,
    #[strum(serialize = "<=")]
    AtMost,
    #[strum(serialize = ">")]
    Above,
    #[strum(serialize = ">=")]
    AtLeast,
}

impl Comparison {
    /// Whether `value` satisfies the comparison with `limit`.
    pub(crate) fn holds(self, value: f64, limit: f64) -> bool {
        match self {
            Comparison::Below => value < limit,
            Comparison::AtMost => value <= limit,
            Comparison::Above => value > limit,
            Comparison::AtLeast => value >= limit,
        }
    }

    /// Whether lower values are better.
    pub(crate) fn wants_little(self) -> bool {
        matches!(self, Comparison::Below | Comparison::AtMost)
    }
}

/// A limit as written.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Limit {
    /// The number, in `unit`.
    pub number: f64,
    /// The unit of `number`.
    pub unit: Unit,
}

/// Units of limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Display)]
pub(crate) enum Unit {
    #[strum(serialize = "us")]
    Microseconds,
    #[strum(serialize = "ms")]
    Milliseconds,
    #[strum(serialize = "s")]
    Seconds,
    #[strum(serialize = "%")]
    Percent,
    #[strum(serialize = "/s")]
    PerSecond,
    #[strum(serialize = "")]
    Count,
}

impl Limit {
    /// The number in its base unit: nanoseconds, a fraction of one, a rate per second, or a count.
    pub(crate) fn value(self) -> f64 {
        match self.unit {
            Unit::Microseconds => self.number * 1e3,
            Unit::Milliseconds => self.number * 1e6,
            Unit::Seconds => self.number * 1e9,
            Unit::Percent => self.number / 100.0,
            Unit::PerSecond | Unit::Count => self.number,
        }
    }

    /// The base unit.
    pub(crate) fn measured_in(self) -> ThresholdUnit {
        match self.unit {
            Unit::Microseconds | Unit::Milliseconds | Unit::Seconds => ThresholdUnit::Nanoseconds,
            Unit::Percent => ThresholdUnit::Share,
            Unit::PerSecond => ThresholdUnit::PerSecond,
            Unit::Count => ThresholdUnit::Count,
        }
    }
}

impl Metric {
    /// The type of the metric's data.
    pub(crate) fn kind(self) -> MetricKind {
        match self {
            Metric::Response | Metric::Service | Metric::Attempt | Metric::Lag | Metric::Scheduled => {
                MetricKind::Latency
            }
            Metric::Errors | Metric::Throughput | Metric::Goodput | Metric::Retries | Metric::Redirects => {
                MetricKind::Tally
            }
            Metric::Unavailable => MetricKind::Outages,
        }
    }

    /// The tags that the metric's selectors support.
    pub(crate) fn tags(self) -> &'static [Tag] {
        use Tag::{Endpoint, Operation, Outcome, Phase};
        match self {
            Metric::Response | Metric::Service | Metric::Attempt | Metric::Errors => {
                &[Operation, Outcome, Phase, Endpoint]
            }
            Metric::Lag | Metric::Scheduled | Metric::Unavailable => &[Operation, Phase],
            Metric::Throughput | Metric::Goodput => &[Operation, Phase, Endpoint],
            Metric::Retries | Metric::Redirects => &[Phase, Endpoint],
        }
    }
}

impl fmt::Display for Threshold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Threshold { selector, aggregation, comparison, limit, .. } = self;
        write!(f, "{selector}:{aggregation}{comparison}{limit}")?;
        if let Some(over) = self.over {
            write!(f, " over {}", humantime::format_duration(over).to_string().replace(' ', ""))?;
        }
        if let Some(abort) = self.abort {
            f.write_str(" abort")?;
            if !abort.after.is_zero() {
                let after = humantime::format_duration(abort.after).to_string();
                write!(f, " after {}", after.replace(' ', ""))?;
            }
        }
        f.write_str(if self.allow_empty { " allow-empty" } else { "" })
    }
}

impl fmt::Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.metric)?;
        let tags = [
            (Tag::Operation, self.operation.map(|operation| operation.to_string())),
            (Tag::Outcome, self.outcome.map(|outcome| outcome.to_string())),
            (Tag::Phase, self.phase.clone()),
            (Tag::Endpoint, self.endpoint.clone()),
        ];
        let tags = tags.into_iter().filter_map(|(tag, text)| Some(format!("{tag}={}", text?)));
        let tags: Vec<String> = tags.collect();
        if tags.is_empty() { Ok(()) } else { write!(f, "{{{}}}", tags.join(",")) }
    }
}

impl fmt::Display for Aggregation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Aggregation::Percentile(percentile) => return write!(f, "{percentile}"),
            Aggregation::Max => "max",
            Aggregation::Mean => "mean",
            Aggregation::Min => "min",
            Aggregation::Rate => "rate",
            Aggregation::Count => "count",
            Aggregation::Longest => "longest",
        })
    }
}

impl fmt::Display for Percentile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = format!("p{}.{:04}", self.millionths / 10_000, self.millionths % 10_000);
        f.write_str(text.trim_end_matches('0').trim_end_matches('.'))
    }
}

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.number, self.unit)
    }
}
