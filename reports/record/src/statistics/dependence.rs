//! Effective sample sizes for percentiles and shares of dependent values.
//!
//! Whether a value lies above a percentile is a Bernoulli trial, and such trials are correlated. Each percentile has its
//! own effective sample size: with one number for all, a few scattered slow values would hide the drift that makes the
//! median uncertain.
//!
//! The series is split into consecutive batches. For independent trials, the number of hits per batch is binomial; τ is
//! the ratio of the observed variance to the binomial one, and the effective size of n trials is n / τ. τ is the largest
//! value from batches of one, two and four times the length, times (t / z)² (Student) for the small number of batches.
//!
//! Memory is constant, and each value updates one counter. τ is never below one. In simulations with drift, scattered
//! slow values and bursts, at most 7 in 100 intervals missed if the series was a hundred times as long as its
//! autocorrelation. If values beyond a percentile lie in fewer than [`BATCHES_MIN`] batches, its effective size is zero:
//! too few events to estimate their rate.

use std::cmp::Ordering;

use hdrhistogram::{Counter, Histogram};

use super::Z_95;

/// Above this, neighbouring batches are merged in pairs.
const BATCHES_MAX: usize = 64;

/// Minimum number of batches for the estimates with twice and four times the length.
const LONG_BATCHES_MIN: usize = 8;

/// Minimum number of batches that must contain values beyond a percentile, or hits.
const BATCHES_MIN: usize = 5;

/// Buckets per power of two, as a power of two.
const BUCKET_BITS: u32 = 5;

/// Effective sample size as a fraction of the sample size, for the mean and for common percentiles.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct EssRatio {
    pub mean: f64,
    /// The ratio for the median.
    pub p50: f64,
    /// The ratio for the 90th percentile.
    pub p90: f64,
    /// The ratio for the 99th percentile.
    pub p99: f64,
    /// The ratio for the 99.9th percentile.
    pub p999: f64,
}

impl From<f64> for EssRatio {
    fn from(part: f64) -> EssRatio {
        EssRatio::new(part, [part; 4])
    }
}

impl EssRatio {
    /// The ratios for the mean, and for the median, the 90th, the 99th and the 99.9th percentile.
    pub fn new(mean: f64, [p50, p90, p99, p999]: [f64; 4]) -> EssRatio {
        EssRatio { mean, p50, p90, p99, p999 }
    }

    /// The ratios for the percentiles, in the order of [`EssRatio::new`].
    pub fn percentiles(self) -> [f64; 4] {
        [self.p50, self.p90, self.p99, self.p999]
    }

    /// The ratio for any quantile: the smaller of the neighbouring values.
    pub fn at(&self, quantile: f64) -> f64 {
        match quantile {
            ..=0.5 => self.p50,
            ..0.9 => self.p50.min(self.p90),
            0.9 => self.p90,
            ..0.99 => self.p90.min(self.p99),
            0.99 => self.p99,
            ..0.999 => self.p99.min(self.p999),
            _ => self.p999,
        }
    }

    /// Applies a function to each fraction.
    pub fn map(self, change: impl Fn(f64) -> f64) -> EssRatio {
        EssRatio::new(change(self.mean), self.percentiles().map(&change))
    }

    /// The ratios for a sample in which this share of the values is infinite, because operations failed. Failures come in bursts and
    /// have a ratio of their own, `failures`. Both are weighted by their part of the values beyond a percentile; beyond an
    /// infinite one, there are only failures.
    pub fn with_failures(self, share: f64, failures: f64) -> EssRatio {
        let combined = |quantile: f64, finite: f64| match share / (1.0 - quantile) {
            ..=0.0 => finite,
            failed @ ..1.0 => 1.0 / ((1.0 - failed) / finite + failed / failures),
            _ => failures,
        };
        EssRatio {
            mean: self.mean,
            p50: combined(0.5, self.p50),
            p90: combined(0.9, self.p90),
            p99: combined(0.99, self.p99),
            p999: combined(0.999, self.p999),
        }
    }

    /// The element-wise minimum.
    pub fn min(self, other: EssRatio) -> EssRatio {
        EssRatio {
            mean: self.mean.min(other.mean),
            p50: self.p50.min(other.p50),
            p90: self.p90.min(other.p90),
            p99: self.p99.min(other.p99),
            p999: self.p999.min(other.p999),
        }
    }

    /// Estimates the ratios from consecutive intervals, for a statement about the run that they come from.
    pub fn of_intervals<C: Counter>(slices: &[Histogram<C>]) -> EssRatio {
        let mut all = super::growing::<u64>();
        for slice in slices {
            for value in slice.iter_recorded() {
                let (at, count) = (value.value_iterated_to(), value.count_since_last_iteration());
                all.record_n(at, count).expect("the histogram resizes itself");
            }
        }
        let at = |quantile: f64| {
            let limit = all.value_at_quantile(quantile);
            let split = |slice: &Histogram<C>| {
                let mut split = Split { below: 0, at: 0, above: 0 };
                for value in slice.iter_recorded() {
                    let part = match value.value_iterated_to().cmp(&limit) {
                        Ordering::Less => &mut split.below,
                        Ordering::Equal => &mut split.at,
                        Ordering::Greater => &mut split.above,
                    };
                    *part += value.count_since_last_iteration();
                }
                split
            };
            let trials = exceedances(quantile, &slices.iter().map(split).collect::<Vec<_>>());
            // The batch length is not doubled: a growing load has no percentile that a repetition would reproduce, but it has
            // one in this run.
            1.0 / autocorrelation_time(trials, 0)
        };
        EssRatio {
            mean: mean_ess_ratio(slices, &all),
            p50: at(0.5),
            p90: at(0.9),
            p99: at(0.99),
            p999: at(0.999),
        }
    }
}

/// The ratio for the mean: variance of the values / (slice length × variance of the slices' means).
fn mean_ess_ratio<C: Counter>(slices: &[Histogram<C>], all: &Histogram<u64>) -> f64 {
    let (mean, variance) = (all.mean(), all.stdev().powi(2));
    let (length, degrees) = (all.len() as f64 / slices.len() as f64, slices.len() as f64 - 1.0);
    if all.is_empty() || variance <= 0.0 || degrees < 1.0 {
        return 1.0;
    }
    // Weighted by count, because the mean of a few values says little.
    let weighted = |slice: &Histogram<C>| slice.len() as f64 / length * (slice.mean() - mean).powi(2);
    let between: f64 = slices.iter().map(weighted).sum();
    1.0 / (length * (between / degrees) / variance).max(1.0)
}

/// Effective number of trials as a fraction of their number, from hits and trials of consecutive batches.
pub fn share_ess_ratio(batches: &[(u64, u64)]) -> f64 {
    1.0 / autocorrelation_time(batches.to_vec(), 2)
}

/// τ: the largest value for batches of this length, and for lengths that are doubled up to `doublings` times.
fn autocorrelation_time(batches: Vec<(u64, u64)>, doublings: u32) -> f64 {
    let mut batches = merged(batches);
    let mut tau = overdispersion(&batches);
    for _ in 0..doublings {
        batches = batches.chunks(2).map(sum).collect();
        if batches.len() >= LONG_BATCHES_MIN {
            tau = tau.max(overdispersion(&batches));
        }
    }
    tau
}

/// Whether enough batches have hits to estimate how often they occur.
fn has_enough_hits(batches: &[(u64, u64)]) -> bool {
    batches.iter().filter(|(hits, _)| *hits > 0).count() >= BATCHES_MIN
}

/// Merges batches until there are few enough that each is longer than the autocorrelation.
fn merged(mut batches: Vec<(u64, u64)>) -> Vec<(u64, u64)> {
    while batches.len() > BATCHES_MAX {
        batches = batches.chunks(2).map(sum).collect();
    }
    batches
}

/// Values of a batch relative to a percentile.
struct Split {
    below: u64,
    /// Values in the bucket of the percentile.
    at: u64,
    above: u64,
}

impl Split {
    fn total(&self) -> u64 {
        self.below + self.at + self.above
    }
}

/// For each batch, the number of values beyond a percentile, and of all values.
fn exceedances(quantile: f64, batches: &[Split]) -> Vec<(u64, u64)> {
    let all: u64 = batches.iter().map(Split::total).sum();
    let above: u64 = batches.iter().map(|batch| batch.above).sum();
    // With many equal values, the percentile is one of them, and too few lie above it. Values equal to it then count as
    // well.
    let many_are_equal = (above as f64) < all as f64 * (1.0 - quantile) / 2.0;
    let hits = |batch: &Split| batch.above + if many_are_equal { batch.at } else { 0 };
    batches.iter().map(|batch| (hits(batch), batch.total())).collect()
}

fn sum(batches: &[(u64, u64)]) -> (u64, u64) {
    batches.iter().fold((0, 0), |sum, batch| (sum.0 + batch.0, sum.1 + batch.1))
}

/// Ratio of the variance of hits per batch to that of independent trials, at least one.
fn overdispersion(batches: &[(u64, u64)]) -> f64 {
    let (hits, all) = sum(batches);
    let count = batches.iter().filter(|(_, of)| *of > 0).count() as f64;
    if hits == 0 || hits == all || count < 2.0 {
        return 1.0;
    }
    let share = hits as f64 / all as f64;
    let squares: f64 = batches.iter().map(|(hits, of)| (*hits as f64 - share * *of as f64).powi(2)).sum();
    let expected = all as f64 * share * (1.0 - share);
    let small_sample = student(count - 1.0) / Z_95;
    (count / (count - 1.0) * squares / expected * small_sample * small_sample).max(1.0)
}

/// 0.975 quantile of Student's t distribution: the Cornish-Fisher expansion (Abramowitz and Stegun 26.7.5), which is 3 %
/// too low with two degrees of freedom and less than 1 % with three.
fn student(degrees: f64) -> f64 {
    let z = Z_95;
    let z_to = |power: i32| z.powi(power);
    z + (z_to(3) + z) / (4.0 * degrees)
        + (5.0 * z_to(5) + 16.0 * z_to(3) + 3.0 * z) / (96.0 * degrees.powi(2))
        + (3.0 * z_to(7) + 19.0 * z_to(5) + 17.0 * z_to(3) - 15.0 * z) / (384.0 * degrees.powi(3))
}

/// z value for an interval that is checked repeatedly, so that all checks together miss in 5 % of runs: the constants of
/// Pocock (*Group sequential methods*, Biometrika 64, 1977), extrapolated beyond twenty looks by their growth per
/// doubling.
pub fn group_sequential_z(looks: u64) -> f64 {
    const POCOCK: [(f64, f64); 6] =
        [(1.0, 1.960), (2.0, 2.178), (3.0, 2.289), (5.0, 2.413), (10.0, 2.555), (20.0, 2.672)];
    const PER_DOUBLING: f64 = 0.115;
    let looks = looks.max(1) as f64;
    let known = POCOCK.iter().find(|(most, _)| looks <= *most);
    known.map_or_else(|| 2.672 + PER_DOUBLING * (looks / 20.0).log2(), |(_, z)| *z)
}

/// An ongoing series of trials, in a bounded number of batches.
#[derive(Debug, Clone, Default)]
pub struct Trials {
    batches: Vec<(u64, u64)>,
    /// Calls of [`Trials::record`] per batch.
    length: u32,
    /// Calls so far in the last batch.
    filled: u32,
}

impl Trials {
    /// Adds the next trials and their hits.
    pub fn record(&mut self, hits: u64, of: u64) {
        if self.filled == 0 || self.filled == self.length {
            if self.batches.len() == BATCHES_MAX {
                self.batches = self.batches.chunks(2).map(sum).collect();
                self.length *= 2;
            }
            self.length = self.length.max(1);
            self.batches.push((0, 0));
            self.filled = 0;
        }
        let last = self.batches.last_mut().expect("a batch was just added");
        (last.0, last.1) = (last.0 + hits, last.1 + of);
        self.filled += 1;
    }

    /// Effective number of trials as a fraction of their number, for repeated tests of whether hits are too frequent. Zero
    /// if too few batches have hits. The estimate includes one more batch without hits, because those so far may all
    /// belong to the same burst, and then show no dependence.
    pub fn ess_ratio(&self) -> f64 {
        if !has_enough_hits(&self.batches) {
            return 0.0;
        }
        let mut batches = self.batches.clone();
        let (_, trials) = sum(&batches);
        batches.push((0, trials / batches.len() as u64));
        1.0 / autocorrelation_time(batches, 1)
    }
}

/// Estimates the effective sample size of a series for each percentile.
#[derive(Debug, Clone, Default)]
pub struct PercentileEss {
    /// Histogram of each batch. All but the last have `length` values.
    batches: Vec<Vec<u32>>,
    length: u64,
    filled: u64,
}

impl PercentileEss {
    /// Adds the next value of the series.
    pub fn record(&mut self, value: u64) {
        if self.filled == self.length {
            self.start_batch();
        }
        let batch = self.batches.last_mut().expect("the first value adds a batch");
        let bucket = bucket(value);
        if batch.len() <= bucket {
            batch.resize(bucket + 1, 0);
        }
        batch[bucket] += 1;
        self.filled += 1;
    }

    /// Effective sample size as a fraction of the sample size; `mean` is the one for the mean.
    pub fn ess_ratio(&self, mean: f64) -> EssRatio {
        EssRatio {
            mean,
            p50: self.ess_ratio_at(0.5),
            p90: self.ess_ratio_at(0.9),
            p99: self.ess_ratio_at(0.99),
            p999: self.ess_ratio_at(0.999),
        }
    }

    fn ess_ratio_at(&self, quantile: f64) -> f64 {
        let buckets = self.batches.iter().map(Vec::len).max().unwrap_or(0);
        let count = |bucket: usize| -> u64 {
            self.batches.iter().filter_map(|batch| batch.get(bucket)).map(|count| u64::from(*count)).sum()
        };
        let all: u64 = (0..buckets).map(count).sum();
        let rank = (all as f64 * quantile).ceil() as u64;
        let mut below = 0;
        let limit = (0..buckets).find(|bucket| {
            below += count(*bucket);
            below >= rank
        });
        let limit = limit.unwrap_or(0);
        let sum = |buckets: &[u32]| -> u64 { buckets.iter().map(|count| u64::from(*count)).sum() };
        let split = |batch: &Vec<u32>| {
            let (below, rest) = batch.split_at(limit.min(batch.len()));
            let (at, above) = rest.split_at(1.min(rest.len()));
            Split { below: sum(below), at: sum(at), above: sum(above) }
        };
        let trials = exceedances(quantile, &self.batches.iter().map(split).collect::<Vec<_>>());
        if has_enough_hits(&trials) { share_ess_ratio(&trials) } else { 0.0 }
    }

    fn start_batch(&mut self) {
        if self.batches.len() == BATCHES_MAX {
            let mut batches = std::mem::take(&mut self.batches).into_iter();
            while let (Some(mut one), Some(other)) = (batches.next(), batches.next()) {
                one.resize(one.len().max(other.len()), 0);
                one.iter_mut().zip(other).for_each(|(sum, more)| *sum += more);
                self.batches.push(one);
            }
            self.length *= 2;
        }
        self.length = self.length.max(1);
        self.batches.push(Vec::new());
        self.filled = 0;
    }
}

/// Bucket of a value; each is about 3 % wide.
fn bucket(value: u64) -> usize {
    let buckets = 1 << BUCKET_BITS;
    if value < buckets {
        return value as usize;
    }
    let doubling = value.ilog2() - BUCKET_BITS;
    (u64::from(doubling) * buckets + (value >> doubling)) as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_affect_the_percentiles_that_they_reach() {
        let finite = EssRatio::new(0.3, [0.5, 0.5, 0.5, 0.0]);
        assert_eq!(finite.with_failures(0.0, 0.001), finite);
        // One in a thousand failed, in one burst: a tenth of the values beyond the 99th percentile.
        let few = finite.with_failures(0.001, 0.01);
        assert!((few.p99 - 1.0 / (0.9 / 0.5 + 0.1 / 0.01)).abs() < 1e-9, "{few:?}");
        assert!(few.p50 > 0.4, "{few:?}");
        // One in twenty: the 99th percentile is infinite.
        let many = finite.with_failures(0.05, 0.01);
        assert!((many.p90 - 1.0 / (1.0 + 0.5 / 0.01)).abs() < 1e-9, "{many:?}");
        assert_eq!((many.mean, many.p99, many.p999), (0.3, 0.01, 0.01));
        // Too few slow values.
        assert_eq!(finite.with_failures(0.000_1, 1.0).p999, 0.0);
    }

    #[test]
    fn buckets_have_no_gaps() {
        let mut last = 0;
        for value in 0..100_000 {
            let bucket = bucket(value);
            assert!(bucket == last || bucket == last + 1, "{value}: {bucket} after {last}");
            last = bucket;
        }
        assert_eq!(bucket(u64::MAX) + 1, 60 * 32);
    }

    #[test]
    fn correlated_trials_have_a_smaller_effective_size() {
        let scattered = [(5, 100); 40];
        assert_eq!(share_ess_ratio(&scattered), 1.0);
        let mut burst = [(0, 100); 40];
        burst[17] = (100, 100);
        burst[18] = (100, 100);
        assert!(share_ess_ratio(&burst) < 0.01, "{}", share_ess_ratio(&burst));
        for nothing in [&[][..], &[(0, 0)], &[(3, 9)], &[(0, 9), (0, 9)], &[(9, 9), (9, 9)]] {
            assert_eq!(share_ess_ratio(nothing), 1.0);
        }
    }

    #[test]
    fn student_quantiles_match_published_tables() {
        for (degrees, expected, allowed) in
            [(2.0, 4.303, 0.04), (3.0, 3.182, 0.01), (9.0, 2.262, 1e-3), (31.0, 2.040, 1e-3)]
        {
            let found: f64 = student(degrees);
            assert!((found / expected - 1.0).abs() < allowed, "{degrees}: {found}");
        }
    }

    #[test]
    fn repeated_looks_widen_the_interval() {
        let z_values = [1, 2, 4, 20, 40, 1000].map(group_sequential_z);
        assert_eq!(z_values[..4], [1.96, 2.178, 2.413, 2.672]);
        assert!(z_values.is_sorted() && z_values[5] < 3.4, "{z_values:?}");
    }

    #[test]
    fn the_number_of_batches_is_bounded() {
        let mut trials = Trials::default();
        (0..10_000).for_each(|number| trials.record(u64::from(number % 2 == 0), 1));
        assert!((BATCHES_MAX / 2..=BATCHES_MAX).contains(&trials.batches.len()));
        assert_eq!(sum(&trials.batches), (5_000, 10_000));
    }

    #[test]
    fn batches_without_variation_may_belong_to_one_burst() {
        let effective = |batches: u64, hits| {
            let mut trials = Trials::default();
            (0..batches).for_each(|_| trials.record(hits, 100));
            trials.ess_ratio() * batches as f64 * 100.0
        };
        assert_eq!((effective(2, 100), effective(4, 100)), (0.0, 0.0));
        // Each burst counts as about one value.
        assert!((5.0..10.0).contains(&effective(10, 100)), "{}", effective(10, 100));
        // Half of the values in each of 60 batches is no burst.
        assert!(effective(60, 50) > 3_000.0, "{}", effective(60, 50));
    }

    #[test]
    fn scattered_slow_values_do_not_hide_drift() {
        let mut series = PercentileEss::default();
        for number in 0..40_000_u64 {
            // A sine wave of eight periods, and one value in a thousand that is a thousand times as slow.
            let wave = ((number as f64 / 5_000.0 * std::f64::consts::TAU).sin() * 1_000.0) as u64;
            series.record(if number % 1_009 == 0 { 2_000_000 } else { 2_000 + wave });
        }
        let ess_ratio = series.ess_ratio(1.0);
        assert!(ess_ratio.p50 < 0.01 && ess_ratio.p999 > 0.3, "{ess_ratio:?}");
    }

    #[test]
    fn intervals_without_inner_variance_count_as_one_value_each() {
        let slices = |values: &dyn Fn(u64) -> Vec<u64>| -> Vec<Histogram<u64>> {
            let mut slices = Vec::new();
            for slice in 0..50 {
                let mut histogram = super::super::growing();
                values(slice).into_iter().for_each(|value| super::super::record(&mut histogram, value));
                slices.push(histogram);
            }
            slices
        };
        assert_eq!(EssRatio::of_intervals(&slices(&|_| (1..=100).collect())), EssRatio::from(1.0));
        let apart = EssRatio::of_intervals(&slices(&|slice| vec![1000 + 17 * (slice * 7 % 50); 100]));
        assert!((0.009..0.011).contains(&apart.mean) && apart.p50 < 0.011, "{apart:?}");
    }

    #[test]
    fn equal_values_are_independent_and_one_burst_is_not_enough_for_a_rate() {
        let (mut equal, mut burst) = (PercentileEss::default(), PercentileEss::default());
        for number in 0..10_000 {
            equal.record(1_000);
            burst.record(if (3_000..3_200).contains(&number) { 9_000 } else { 1_000 + number % 7 * 100 });
        }
        assert_eq!(equal.ess_ratio(1.0), EssRatio::from(1.0));
        let ess_ratio = burst.ess_ratio(1.0);
        assert!(ess_ratio.p50 > 0.2 && ess_ratio.p99 == 0.0, "{ess_ratio:?}");
    }

    #[test]
    fn quantiles_in_between_use_the_smaller_neighbour() {
        let ess_ratio = EssRatio { mean: 1.0, p50: 0.5, p90: 0.4, p99: 0.6, p999: 0.3 };
        let found = [0.1, 0.5, 0.7, 0.9, 0.95, 0.99, 0.995, 0.9999].map(|quantile| ess_ratio.at(quantile));
        assert_eq!(found, [0.5, 0.5, 0.4, 0.4, 0.4, 0.6, 0.3, 0.3]);
    }
}
