//! Latencies of one kind, and their percentiles.
//!
//! Minimum, maximum and mean are exact; percentiles come from a histogram with three significant digits. A percentile
//! with fewer than ten values beyond it is left out. Operations that failed can count as infinitely slow; a percentile
//! that is certainly among them is reported as such.

use hdrhistogram::Histogram;

use crate::statistic::percentiles;
pub use crate::statistics::{DIGITS, growing, record};
use crate::statistics::{
    EssRatio, QUANTILE_SCALE, percentile_interval_among, percentile_rank, share_interval, supported_rank,
};
use crate::{Confidence, Nanos, Percentiles};

/// A set of latencies that can grow.
#[derive(Debug, Clone)]
pub struct Latencies {
    histogram: Histogram<u64>,
    min: Nanos,
    max: Nanos,
    sum: u128,
}

impl Default for Latencies {
    fn default() -> Self {
        Latencies { histogram: growing(), min: Nanos::MAX, max: 0, sum: 0 }
    }
}

impl Latencies {
    /// Joins a histogram with the exact minimum, maximum and sum. `None` if they contradict each other.
    pub fn from_parts(histogram: Histogram<u64>, min: Nanos, max: Nanos, sum: u128) -> Option<Latencies> {
        if histogram.is_empty() {
            return Some(Latencies::default());
        }
        let count = u128::from(histogram.len());
        let fits = (u128::from(min) * count..=u128::from(max) * count).contains(&sum);
        let mut resizable = growing();
        (fits && resizable.add(&histogram).is_ok()).then_some(Latencies {
            histogram: resizable,
            min,
            max,
            sum,
        })
    }

    /// Histogram, minimum, maximum and sum.
    pub fn parts(&self) -> (&Histogram<u64>, Nanos, Nanos, u128) {
        (&self.histogram, self.min, self.max, self.sum)
    }

    /// Adds a value.
    pub fn record(&mut self, value: Nanos) {
        record(&mut self.histogram, value);
        self.min = self.min.min(value);
        self.max = self.max.max(value);
        self.sum += u128::from(value);
    }

    /// Adds all values of `other`.
    pub fn absorb(&mut self, other: &Latencies) {
        self.histogram.add(&other.histogram).expect("the histogram resizes itself");
        self.min = self.min.min(other.min);
        self.max = self.max.max(other.max);
        self.sum += other.sum;
    }

    /// Number of values.
    pub fn count(&self) -> u64 {
        self.histogram.len()
    }

    /// Number of values above this one, to the precision of the histogram.
    pub fn above(&self, value: Nanos) -> u64 {
        let next = self.histogram.next_non_equivalent(value);
        if next > self.max { 0 } else { self.histogram.count_between(next, self.max) }
    }

    /// Drops the exact minimum, maximum and sum.
    pub fn into_histogram(self) -> Histogram<u64> {
        self.histogram
    }

    /// The value with this rank, counted from 1.
    pub fn at_rank(&self, rank: u64) -> Nanos {
        // The middle between two ranks, so that rounding cannot reach the next one.
        let quantile = (rank as f64 - 0.5) / self.count() as f64;
        self.histogram.value_at_quantile(quantile).clamp(self.min, self.max)
    }

    /// The percentiles of the statistics registry, without confidence intervals.
    pub fn percentiles(&self) -> Percentiles {
        let mut all = self.percentiles_with_intervals(1.0);
        all.confidence = None;
        for further in &mut all.further {
            further.interval = None;
        }
        all
    }

    /// The percentiles with confidence intervals. `ess_ratio` is the effective sample size as a fraction of the sample size.
    pub fn percentiles_with_intervals(&self, ess_ratio: impl Into<EssRatio>) -> Percentiles {
        self.percentiles_among(self.count(), ess_ratio)
    }

    /// The percentiles and confidence intervals of `total` values, where those that were not recorded here count as infinite.
    pub fn percentiles_among(&self, total: u64, ess_ratio: impl Into<EssRatio>) -> Percentiles {
        let total = total.max(self.count());
        let any = self.count() > 0;
        let complete = any && total == self.count();
        let ess_ratio = ess_ratio.into();
        let exact = Percentiles {
            count: total,
            min: any.then_some(self.min),
            mean: complete.then(|| self.sum as f64 / total as f64),
            max: complete.then_some(self.max),
            never: self.never(total),
            confidence: self.confidence(total, ess_ratio).map(Box::new),
            ..Percentiles::default()
        };
        let mut all = exact.with(|millionths| self.percentile(millionths, total));
        if all.confidence.is_some() {
            for further in &mut all.further {
                let millionths = (further.quantile * f64::from(QUANTILE_SCALE)).round() as u32;
                further.interval = self.interval(millionths, total, ess_ratio);
            }
        }
        all
    }

    /// Names of the percentiles that are certainly infinite.
    fn never(&self, total: u64) -> Vec<String> {
        let infinite = percentiles().filter(|(_, millionths)| self.is_infinite(*millionths, total));
        infinite.map(|(statistic, _)| statistic.name.to_owned()).collect()
    }

    /// Whether a percentile is certainly infinite: by its rank if the sample is large enough, otherwise if the confidence
    /// interval of the infinite share lies above it.
    fn is_infinite(&self, millionths: u32, total: u64) -> bool {
        if percentile_rank(millionths, total) <= self.count() {
            return false;
        }
        let beyond = 1.0 - quantile(millionths);
        let missing = share_interval((total - self.count()) as f64, total as f64);
        supported_rank(millionths, total).is_some() || missing.is_some_and(|missing| missing.low > beyond)
    }

    /// Confidence intervals of the percentiles; `None` if the sample is too small for a median.
    fn confidence(&self, total: u64, ess_ratio: EssRatio) -> Option<Confidence> {
        self.percentile(500_000, total)?;
        let effective = effective(total, ess_ratio);
        let interval = |millionths| self.interval(millionths, total, ess_ratio);
        Some(Confidence {
            effective_count: effective.mean,
            effective_counts: Some(effective.into()),
            p50: interval(500_000),
            p90: interval(900_000),
            p99: interval(990_000),
            p999: interval(999_000),
        })
    }

    /// Confidence interval of one percentile.
    fn interval(&self, millionths: u32, total: u64, ess_ratio: EssRatio) -> Option<(Nanos, Nanos)> {
        self.percentile(millionths, total)?;
        let quantile = quantile(millionths);
        let effective = effective(total, ess_ratio).at(quantile);
        let interval = percentile_interval_among(&self.histogram, total, quantile, effective)?;
        let finite = interval.low.is_finite() && interval.high.is_finite();
        finite.then_some((interval.low as Nanos, interval.high as Nanos))
    }

    /// A percentile; `None` if it is infinite or the sample is too small.
    fn percentile(&self, millionths: u32, total: u64) -> Option<Nanos> {
        let rank = supported_rank(millionths, total)?;
        (rank <= self.count()).then(|| self.at_rank(rank))
    }
}

/// Effective sample sizes, from fractions of `total`.
fn effective(total: u64, ess_ratio: EssRatio) -> EssRatio {
    ess_ratio.map(|ess_ratio| total as f64 * ess_ratio.min(1.0))
}

fn quantile(millionths: u32) -> f64 {
    f64::from(millionths) / f64::from(QUANTILE_SCALE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::statistic::Point;

    fn latencies(values: impl IntoIterator<Item = Nanos>) -> Latencies {
        let mut latencies = Latencies::default();
        values.into_iter().for_each(|value| latencies.record(value));
        latencies
    }

    #[test]
    fn a_new_percentile_is_recorded_beside_the_older_ones_with_its_interval() {
        let all = latencies((1..=100_000).map(|n| n * 200)).percentiles_with_intervals(1.0);
        let all = serde_json::to_value(all).unwrap();
        assert!(all["p99"].is_u64() && all["confidence"]["p99"].is_array());
        let mut further = all["further"].as_array().unwrap().iter();
        let further = further.find(|further| further["name"] == "p95").unwrap();
        assert_eq!(further["quantile"], 0.95);
        let value = further["value"].as_u64().unwrap() as f64;
        assert!((value / 19e6 - 1.0).abs() < 0.001, "{value}");
        let (low, high) = (further["interval"][0].as_f64(), further["interval"][1].as_f64());
        assert!(low.unwrap() < value && value < high.unwrap(), "{further}");
        let mut latencies = Latencies::default();
        (1..=20_000).for_each(|n| latencies.record(n));
        assert_eq!(latencies.percentiles().interval(Point::Percentile(950_000)), None);
        // Records of older tools do not have this percentile.
        let older: Percentiles = serde_json::from_str(r#"{"count":1,"p50":5}"#).unwrap();
        assert_eq!(older.at(Point::Percentile(950_000)), None);
        assert_eq!(older.at(Point::Percentile(500_000)), Some(5));
    }

    #[test]
    fn percentiles_match_the_sorted_values() {
        let p = latencies((1..=10_000).map(|n| n * 1000)).percentiles();
        let close = |found: Option<Nanos>, expected: f64| {
            let found = found.unwrap() as f64;
            assert!((found / expected - 1.0).abs() < 0.001, "{found} for {expected}");
        };
        close(p.p50, 5_000_000.0);
        close(p.p90, 9_000_000.0);
        close(p.p99, 9_900_000.0);
        close(p.p999, 9_990_000.0);
        assert_eq!((p.count, p.min, p.max), (10_000, Some(1000), Some(10_000_000)));
        assert_eq!(p.mean, Some(5_000_500.0));
    }

    #[test]
    fn any_number_of_nanoseconds_can_be_recorded() {
        let all = latencies([0, 1, u64::MAX / 2, u64::MAX]);
        assert_eq!((all.count(), all.percentiles().max), (4, Some(u64::MAX)));
    }

    #[test]
    fn a_percentile_with_fewer_than_ten_values_beyond_it_is_left_out() {
        let p = latencies(1..=19).percentiles();
        assert_eq!((p.p50, p.min, p.max), (None, Some(1), Some(19)));
        let p = latencies(1..=20).percentiles();
        assert_eq!((p.p50, p.p90), (Some(10), None));
        let p = latencies(1..=999).percentiles();
        assert!(p.p90.is_some() && p.p99.is_none());
        assert!(latencies(1..=1000).percentiles().p99.is_some());
        assert_eq!(latencies([]).percentiles(), Percentiles::default());
    }

    #[test]
    fn missing_values_count_as_infinitely_slow() {
        let fast = latencies(std::iter::repeat_n(1000, 980));
        let p = fast.percentiles_among(1000, 1.0);
        assert_eq!(p.count, 1000);
        assert!(p.p50.is_some() && p.p90.is_some());
        assert_eq!((p.p99, p.mean, p.max), (None, None, None), "2 % are infinite");
        // p99 of 1000 values is rank 990: with 11 infinite values it is infinite, with ten it is not.
        assert_eq!(latencies(std::iter::repeat_n(1, 989)).percentiles_among(1000, 1.0).p99, None);
        assert_eq!(latencies(std::iter::repeat_n(1, 990)).percentiles_among(1000, 1.0).p99, Some(1));
    }

    #[test]
    fn certainly_infinite_percentiles_are_named() {
        let never =
            |finite, total| latencies(std::iter::repeat_n(1000, finite)).percentiles_among(total, 1.0).never;
        assert!(never(500, 500).is_empty() && never(0, 0).is_empty());
        // Too few for a 99th percentile, but nearly half are infinite.
        let above = |least: u32| {
            let higher = percentiles().filter(|(_, millionths)| *millionths > least);
            higher.map(|(statistic, _)| statistic.name).collect::<Vec<_>>()
        };
        assert_eq!(never(310, 500), above(620_000));
        assert!(never(310, 500).contains(&"p99".to_owned()));
        assert_eq!(never(0, 500), above(0));
        assert!(never(989, 1000).contains(&"p99".to_owned()));
        assert!(!never(990, 1000).contains(&"p99".to_owned()));
        // One in a hundred may be chance.
        assert!(!never(99, 100).contains(&"p99".to_owned()));
    }

    #[test]
    fn a_small_effective_sample_size_is_reported_without_intervals() {
        let p = latencies(1..=5000).percentiles_with_intervals(0.0084);
        let confidence = p.confidence.unwrap();
        assert!(p.p99.is_some() && confidence.p99.is_none());
        assert!((confidence.effective_count - 42.0).abs() < 0.01);
    }

    #[test]
    fn values_above_a_limit_are_counted() {
        let all = latencies([0, 1000, 1000, 1001, 5000]);
        assert_eq!((all.above(1000), all.above(999), all.above(5000)), (2, 4, 0));
        assert_eq!(latencies([]).above(1), 0);
    }
}
