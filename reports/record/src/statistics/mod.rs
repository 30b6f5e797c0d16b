//! The statistics behind confidence intervals, thresholds, searches and comparisons.
//!
//! | question | answer | module |
//! |---|---|---|
//! | What is the effective sample size of this series? | batch means | [`EffectiveSize`] |
//! | And for each percentile, or a share? | overdispersion of batches | [`PercentileEss`], [`share_ess_ratio`] |
//! | What is the confidence interval of a percentile? | order statistics | [`percentile_interval`] |
//! | And of the median of a few trials? | order statistics, exact | [`median_interval`] |
//! | Do two sets of trials differ? | Mann-Whitney U, exact for small sets | [`mann_whitney`] |
//! | By how much? | Hodges-Lehmann shift or ratio, with its interval | [`shift()`], [`ratio`] |
//! | And with several comparisons at once? | Holm's correction | [`holm`] |
//! | Does this series grow? | Theil-Sen slope, with its interval | [`theil_sen`] |
//! | How steady is it? | coefficient of variation | [`coefficient_of_variation`] |
//!
//! All functions are deterministic: nothing is resampled. If the input is too small for an answer, the result is `None`.
//! All intervals are two-sided at 95 %. No function assumes normally distributed latencies, or that consecutive values
//! are independent: the caller passes the effective sample size.

mod dependence;
mod effective;
mod histogram;
mod normal;
mod percentile;
mod ranks;
mod shift;
mod slope;
mod spread;

#[cfg(test)]
mod simulations;

pub use dependence::{EssRatio, PercentileEss, Trials, group_sequential_z, share_ess_ratio};
pub use effective::{EffectiveSize, LEVELS_MAX};
pub use histogram::{DIGITS, growing, record};
pub use normal::two_sided_z;
pub use percentile::{
    BEYOND_MIN, QUANTILE_SCALE, percentile_interval, percentile_interval_among, percentile_rank,
    supported_rank,
};
pub use ranks::{EXACT_MAX, MannWhitney, holm, mann_whitney, smallest_p};
pub use shift::{PAIRS_MAX, Shift, ratio, shift};
pub use slope::{POINTS_MAX, Slope, theil_sen};
pub use spread::{
    coefficient_of_variation, mean_interval, median, median_interval, share_interval, told_share,
};

/// Standard normal quantile at 0.975, for two-sided 95 % intervals.
pub const Z_95: f64 = 1.959_963_984_540_054;

/// A 95 % confidence interval; unknown bounds are infinite.
#[derive(Debug, Clone, Copy, PartialEq, serde::Serialize, serde::Deserialize)]
pub struct Interval {
    /// The lower bound.
    pub low: f64,
    /// The upper bound.
    pub high: f64,
}

impl Interval {
    /// Whether the interval contains `value`, bounds included.
    pub fn contains(&self, value: f64) -> bool {
        self.low <= value && value <= self.high
    }
}
