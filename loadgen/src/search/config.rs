//! The parameters of a search, and the probe lengths that they require.

use std::time::Duration;

use thiserror::Error;

use super::probe::{Limits, operations_needed};
use crate::threshold::{Aggregation, Threshold};

/// Target number of values above a percentile, which sets the probe length. The confidence interval is then about as
/// wide as a third of the tail.
const BEYOND_WANTED: f64 = 25.0;

/// The parameters of a search.
#[derive(Debug, Clone)]
pub(crate) struct SearchConfig {
    /// Pass criteria of a probe.
    pub limits: Limits,
    /// Estimated capacity in operations per second. It affects only the number of probes.
    pub guess: f64,
    /// Accepted gap between the highest passing and the lowest failing rate, relative to the former.
    pub precision: f64,
    /// Lowest rate to try.
    pub rate_min: f64,
    /// Highest rate to try.
    pub rate_max: f64,
    /// Minimum length of a probe; percentiles may require more.
    pub length_min: Duration,
    /// Maximum length of a probe, except that an undecided one is repeated with at least twice its length. Later probes at
    /// that rate are as long.
    pub length_max: Duration,
    /// Minimum length of a recovery check.
    pub recovery_length: Duration,
    /// Maximum number of probes, not counting recovery checks and the final run at 90 %. When it is reached, the search
    /// returns its best result.
    pub probes_max: usize,
}

impl SearchConfig {
    /// Default parameters for `objectives`, with an error rate of at most 0.1 %.
    pub(crate) fn new(objectives: Vec<Threshold>) -> SearchConfig {
        SearchConfig {
            limits: Limits { objectives, errors_max: 0.001 },
            guess: 10_000.0,
            precision: 0.05,
            rate_min: 1.0,
            rate_max: 1e6,
            length_min: Duration::from_secs(10),
            length_max: Duration::from_secs(60),
            recovery_length: Duration::from_secs(2),
            probes_max: 40,
        }
    }

    /// Rejects parameters that cannot lead to a result.
    pub(crate) fn check(&self) -> Result<(), SearchConfigError> {
        let positive = |value: f64| value.is_finite() && value > 0.0;
        let invalid = |what: &str| Err(SearchConfigError(what.into()));
        if self.limits.objectives.is_empty() {
            return invalid("no objective: add one, such as --threshold 'p99<20ms'");
        }
        if !positive(self.precision) || self.precision > 1.0 {
            return invalid("the precision must be above 0 and at most 100 %");
        }
        if !positive(self.guess) || !positive(self.rate_min) || !positive(self.rate_max) {
            return invalid("rates must be above zero");
        }
        if self.rate_min > self.rate_max {
            return invalid("the lowest rate is above the highest");
        }
        if self.length_min.is_zero() || self.length_max < self.length_min {
            return invalid("the shortest probe must be above zero and no longer than the longest");
        }
        if self.probes_max == 0 {
            return invalid("at least one probe is needed");
        }
        match self.strictest() {
            Some(strictest) if self.rate_max < strictest.rate => {
                invalid(&strictest.advice(self, self.rate_max))
            }
            _ => Ok(()),
        }
    }

    /// The objective that needs the highest rate to be evaluated, if any needs a minimum number of operations.
    fn strictest(&self) -> Option<Requirement> {
        let needed = self.limits.objectives.iter().filter_map(|objective| {
            let operations = operations_needed(objective)?;
            let length = objective.over.map_or(self.length_max, |over| over.min(self.length_max));
            Some(Requirement {
                objective: objective.to_string(),
                operations,
                length,
                rate: operations as f64 / length.as_secs_f64().max(1e-9),
            })
        });
        needed.max_by(|a, b| a.rate.total_cmp(&b.rate))
    }

    /// The lowest rate at which the longest probe has enough operations for every objective, allowing for the variation
    /// of Poisson arrivals.
    pub(super) fn conclusive_rate(&self) -> f64 {
        self.strictest()
            .map_or(0.0, |strictest| strictest.rate * (1.0 + 4.0 / (strictest.operations as f64).sqrt()))
    }

    /// Advice for probes at `rate` that have too few operations.
    pub(super) fn advice(&self, rate: f64) -> String {
        match self.strictest() {
            Some(strictest) => strictest.advice(self, rate),
            None => format!("nothing was measured for the objective at {rate}/s"),
        }
    }

    /// Length of a probe at `rate`.
    pub(super) fn length(&self, rate: f64) -> Duration {
        let tail = |threshold: &Threshold| match threshold.aggregation {
            Aggregation::Percentile(percentile) => BEYOND_WANTED / (1.0 - percentile.quantile()),
            _ => 0.0,
        };
        let wanted = self.limits.objectives.iter().map(tail).fold(0.0, f64::max);
        let seconds = (wanted / rate).min(self.length_max.as_secs_f64());
        Duration::from_secs_f64(seconds).max(self.length_min)
    }
}

/// Invalid parameters of a search.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{0}")]
pub(crate) struct SearchConfigError(String);

/// The number of operations that an objective needs.
struct Requirement {
    objective: String,
    operations: u64,
    /// The time in which the operations must complete.
    length: Duration,
    /// The average rate that this requires.
    rate: f64,
}

impl Requirement {
    fn advice(&self, config: &SearchConfig, rate: f64) -> String {
        let Requirement { objective, operations, length, .. } = self;
        // Round up for the message.
        let seconds = length.as_secs_f64();
        let rate_needed = config.conclusive_rate().ceil();
        let advice = if config.length_max == *length {
            format!(
                "raise --max-probe-length to {:.0}s, or --max-rate",
                (seconds * rate_needed / rate).ceil()
            )
        } else {
            "use a longer `over`, or raise --max-rate".into()
        };
        format!(
            "{objective} needs {operations} operations, but {rate}/s gives about {:.0} in {seconds} s: \
             {advice} to {rate_needed}",
            rate * seconds
        )
    }
}
