//! Results of the thresholds of a run.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Result of one threshold.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ThresholdResult {
    /// The threshold expression.
    pub expression: String,
    /// The result.
    pub verdict: ThresholdVerdict,
    /// Measured value in `unit`; absent if there was none, or if it is infinite because too many operations failed.
    pub measured: Option<f64>,
    /// 95 % confidence interval of `measured`, if known; an absent upper bound is infinite.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interval: Option<(f64, Option<f64>)>,
    /// Limit in `unit`.
    pub limit: f64,
    /// Unit of the numbers.
    pub unit: ThresholdUnit,
    /// Explanation in one sentence, with numbers.
    pub reason: String,
}

/// Results of a threshold.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ThresholdVerdict {
    /// The threshold holds.
    Pass,
    /// The threshold holds, but the limit lies within the confidence interval.
    Inconclusive,
    /// The threshold does not hold, or there was nothing to measure.
    Fail,
}

impl ThresholdVerdict {
    /// Whether it fails the run; an inconclusive result only does so with `strict`.
    pub fn counts_as_failure(self, strict: bool) -> bool {
        match self {
            ThresholdVerdict::Pass => false,
            ThresholdVerdict::Inconclusive => strict,
            ThresholdVerdict::Fail => true,
        }
    }
}

/// Units of thresholds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ThresholdUnit {
    /// A duration.
    Nanoseconds,
    /// A share of the operations, between 0 and 1 (above 1 for events that can occur several times per operation).
    Share,
    /// Events per second.
    PerSecond,
    /// A count.
    Count,
}
