//! Effective sample size by batch means: the number of independent values with the same information as a series of
//! dependent ones.
//!
//! The method of latte (`EffectiveSampleSizeEstimator` in its `stats` module), which is the batch-means estimate of the
//! integrated autocorrelation time (Law and Kelton, *Simulation Modeling and Analysis*, section 9.5.3). Level k holds the
//! means of batches of 2^k neighbours. For independent values the variance of these means is var / 2^k; a larger one
//! shows dependence. The autocorrelation time is τ = max over k of 2^k · var(batch means at k) / var(values). Higher
//! levels are used only while τ > 0.2 · 2^k, that is while batches are shorter than the dependence. The effective sample
//! size is n / τ.
//!
//! Memory is constant ([`LEVELS_MAX`] levels), recording updates two levels on average without a division, and estimates
//! can be merged. τ is never below one, so an alternating series does not count as longer than it is. Only the order of
//! values matters, not their times.

/// Number of levels. Batches have at most 2^31 values; longer dependence is not detected.
pub const LEVELS_MAX: usize = 32;

/// Minimum number of batch means for a variance estimate; higher levels are ignored.
const BATCHES_MIN: u64 = 16;

/// The next level is used if the autocorrelation time exceeds this fraction of the batch length.
const NEXT_LEVEL_RATIO: f64 = 0.2;

/// Sums over the batch means of one level, relative to [`EffectiveSize::origin`].
#[derive(Debug, Clone, Copy, Default)]
struct Level {
    count: u64,
    sum: f64,
    sum_of_squares: f64,
    /// Mean of a batch that has no neighbour yet.
    pending: Option<f64>,
}

impl Level {
    fn variance(&self) -> f64 {
        let n = self.count as f64;
        ((self.sum_of_squares - self.sum * self.sum / n) / (n - 1.0)).max(0.0)
    }

    /// The same batch means relative to an origin that lies `by` lower.
    fn shifted(mut self, by: f64) -> Level {
        let n = self.count as f64;
        self.sum_of_squares += 2.0 * by * self.sum + n * by * by;
        self.sum += n * by;
        self.pending = self.pending.map(|mean| mean + by);
        self
    }
}

/// Estimates the effective sample size of a series.
#[derive(Debug, Clone)]
pub struct EffectiveSize {
    /// The first value. Sums are relative to it, which keeps the squares precise.
    origin: f64,
    levels: [Level; LEVELS_MAX],
}

impl Default for EffectiveSize {
    fn default() -> Self {
        EffectiveSize { origin: 0.0, levels: [Level::default(); LEVELS_MAX] }
    }
}

impl EffectiveSize {
    /// Adds the next value of the series. Values must be finite.
    pub fn record(&mut self, value: f64) {
        debug_assert!(value.is_finite(), "{value} is not finite");
        if self.levels[0].count == 0 {
            self.origin = value;
        }
        let mut mean = value - self.origin;
        for level in &mut self.levels {
            level.count += 1;
            level.sum += mean;
            level.sum_of_squares += mean * mean;
            match level.pending.take() {
                None => {
                    level.pending = Some(mean);
                    return;
                }
                Some(neighbour) => mean = (neighbour + mean) * 0.5,
            }
        }
    }

    /// Adds a concurrent series. Batches without a neighbour at the end of the other series are lost to higher levels, so
    /// do not use this to join consecutive parts of one series.
    pub fn merge(&mut self, other: &EffectiveSize) {
        if self.count() == 0 {
            *self = other.clone();
            return;
        }
        let by = other.origin - self.origin;
        for (level, theirs) in self.levels.iter_mut().zip(other.levels) {
            let theirs = theirs.shifted(by);
            level.count += theirs.count;
            level.sum += theirs.sum;
            level.sum_of_squares += theirs.sum_of_squares;
            level.pending = level.pending.or(theirs.pending);
        }
    }

    /// Number of values.
    pub fn count(&self) -> u64 {
        self.levels[0].count
    }

    /// The autocorrelation time τ, in values. It is one for independent values, and for too few.
    pub fn autocorrelation_time(&self) -> f64 {
        self.estimate().0
    }

    /// The effective sample size: n / τ, between zero and the count.
    pub fn effective_count(&self) -> f64 {
        self.count() as f64 / self.autocorrelation_time()
    }

    /// Whether the series is long enough for its autocorrelation. If not, [`EffectiveSize::effective_count`] may be too
    /// large.
    pub fn is_settled(&self) -> bool {
        self.estimate().1
    }

    fn estimate(&self) -> (f64, bool) {
        let variance = self.levels[0].variance();
        let mut tau: f64 = 1.0;
        if self.count() < BATCHES_MIN {
            return (tau, false);
        }
        if variance <= 0.0 {
            return (tau, true);
        }
        let mut batch = 1.0;
        for level in &self.levels {
            if level.count < BATCHES_MIN {
                return (tau, false);
            }
            tau = tau.max(batch * level.variance() / variance);
            if tau <= NEXT_LEVEL_RATIO * batch {
                return (tau, true);
            }
            batch *= 2.0;
        }
        (tau, false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(values: impl IntoIterator<Item = f64>) -> EffectiveSize {
        let mut size = EffectiveSize::default();
        values.into_iter().for_each(|value| size.record(value));
        size
    }

    #[test]
    fn levels_hold_the_means_of_neighbours() {
        let size = of([1.0, 3.0, 5.0, 7.0, 11.0]);
        // Relative to the first value: 0 2 4 6 10; pairs 1 5; fours 3.
        let level = |k: usize| (size.levels[k].count, size.levels[k].sum, size.levels[k].sum_of_squares);
        assert_eq!(level(0), (5, 22.0, 156.0));
        assert_eq!(level(1), (2, 6.0, 26.0));
        assert_eq!(level(2), (1, 3.0, 9.0));
        assert_eq!(level(3), (0, 0.0, 0.0));
        assert_eq!(size.levels[0].variance(), (156.0 - 22.0 * 22.0 / 5.0) / 4.0);
    }

    #[test]
    fn repeating_each_value_eight_times_divides_the_size_by_eight() {
        // Pseudo-random values: multiples of the golden ratio, hashed.
        let draw = |i: u64| {
            ((i.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ (i << 7)).wrapping_mul(0xbf58_476d_1ce4_e5b9) >> 11)
                as f64
        };
        let size = of((0..1 << 16).map(|i| draw(i / 8)));
        let tau = size.autocorrelation_time();
        assert!((7.5..10.0).contains(&tau), "{tau}");
        assert!(size.is_settled());
    }

    #[test]
    fn alternating_and_constant_series_keep_their_length() {
        let alternating = of((0..1000).map(|i| f64::from(i % 2)));
        assert_eq!(alternating.effective_count(), 1000.0);
        let constant = of([7.0; 1000]);
        assert_eq!((constant.effective_count(), constant.is_settled()), (1000.0, true));
        assert_eq!(of([]).effective_count(), 0.0);
    }

    #[test]
    fn an_increasing_series_is_never_settled() {
        let increasing = of((0..4096).map(f64::from));
        assert!(!increasing.is_settled());
        assert!(increasing.effective_count() < 100.0, "{}", increasing.effective_count());
        assert!(!of([1.0, 2.0]).is_settled());
    }

    #[test]
    fn merging_is_exact_except_for_one_batch_per_level() {
        let whole = of((0..1000).map(|i| f64::from(i * i % 97)));
        let mut merged = of((0..600).map(|i| f64::from(i * i % 97)));
        merged.merge(&of((600..1000).map(|i| f64::from(i * i % 97))));
        assert_eq!(merged.count(), 1000);
        let error = (merged.levels[0].variance() / whole.levels[0].variance() - 1.0).abs();
        assert!(error < 1e-12, "{error}");
        for (merged, whole) in merged.levels.iter().zip(&whole.levels) {
            assert!(whole.count - merged.count <= 1);
        }
        let mut empty = EffectiveSize::default();
        empty.merge(&whole);
        assert_eq!(empty.count(), 1000);
        empty.merge(&EffectiveSize::default());
        assert_eq!((empty.count(), empty.effective_count()), (1000, whole.effective_count()));
    }

    #[test]
    fn an_outlier_as_first_value_does_not_cost_precision() {
        let mut values = vec![2e9];
        values.extend((0..100_000).map(|i| 1e6 + f64::from(i % 7)));
        let size = of(values);
        // One value of 100,001 lies about 2e9 off: variance ≈ (2e9)² / n.
        let expected = (2e9_f64 - 1e6).powi(2) / 100_001.0;
        assert!((size.levels[0].variance() / expected - 1.0).abs() < 1e-4);
    }
}
