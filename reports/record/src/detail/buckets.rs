//! Latency histograms for a page: 64 buckets per doubling, which is a precision of 0.8 %.
//!
//! The histograms of the record are finer, but would take four times the space.

use hdrhistogram::Histogram;

use crate::Nanos;

/// Resolution of the smallest buckets, in nanoseconds.
pub(crate) const RESOLUTION: Nanos = 100;

/// Buckets per doubling, as a power of two.
const BUCKETS_PER_DOUBLING_LOG2: u32 = 6;

/// Index and count of each non-empty bucket, in ascending order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Buckets(pub Vec<(u32, u64)>);

impl Buckets {
    /// Converts a histogram of nanoseconds.
    pub fn of(histogram: &Histogram<u64>) -> Buckets {
        let mut buckets: Vec<(u32, u64)> = Vec::new();
        for step in histogram.iter_recorded() {
            let index = index(histogram.median_equivalent(step.value_iterated_to()));
            match buckets.last_mut() {
                Some(last) if last.0 == index => last.1 += step.count_since_last_iteration(),
                _ => buckets.push((index, step.count_since_last_iteration())),
            }
        }
        Buckets(buckets)
    }

    /// Number of values.
    pub fn count(&self) -> u64 {
        self.0.iter().map(|(_, count)| count).sum()
    }

    /// Midpoint and count of each bucket.
    pub fn values(&self) -> impl Iterator<Item = (Nanos, u64)> {
        self.0.iter().map(|(index, count)| (middle(*index), *count))
    }

    /// The sum of two histograms.
    #[must_use]
    pub fn with(&self, other: &Buckets) -> Buckets {
        let mut all: std::collections::BTreeMap<u32, u64> = self.0.iter().copied().collect();
        for (index, count) in &other.0 {
            *all.entry(*index).or_default() += count;
        }
        Buckets(all.into_iter().collect())
    }

    /// Midpoint of the bucket that contains this rank, counted from one; `None` if there are fewer values.
    pub fn at_rank(&self, rank: u64) -> Option<Nanos> {
        let mut seen = 0;
        let reached = self.0.iter().find(|(_, count)| {
            seen += count;
            seen >= rank
        });
        reached.map(|(index, _)| middle(*index))
    }
}

/// Index of the bucket of a value.
pub(crate) fn index(value: Nanos) -> u32 {
    let units = value / RESOLUTION;
    let bits = u64::BITS - units.leading_zeros();
    let shift = bits.saturating_sub(BUCKETS_PER_DOUBLING_LOG2 + 1);
    (shift << BUCKETS_PER_DOUBLING_LOG2) + (units >> shift) as u32
}

/// Midpoint of a bucket.
pub(crate) fn middle(index: u32) -> Nanos {
    let shift = (index >> BUCKETS_PER_DOUBLING_LOG2).saturating_sub(1);
    let low = u64::from(index - (shift << BUCKETS_PER_DOUBLING_LOG2)) << shift;
    (low * RESOLUTION).saturating_add((RESOLUTION << shift) / 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_of_a_value_is_below_one_percent() {
        let mut last = 0;
        for exponent in 0..600 {
            let value = (10_000.0 * 1.05f64.powi(exponent)) as Nanos;
            let index = index(value);
            assert!(index >= last, "larger values have larger buckets");
            last = index;
            let error = middle(index) as f64 / value as f64 - 1.0;
            assert!(error.abs() < 0.008, "{value} came back as {}", middle(index));
        }
        assert_eq!(index(0), 0);
        assert!(middle(index(u64::MAX)) > u64::MAX / 2);
    }

    #[test]
    fn buckets_keep_all_values_of_a_histogram() {
        let mut histogram = Histogram::new(3).unwrap();
        for value in 1..=1000u64 {
            histogram.record(value * 1_000).unwrap();
        }
        let buckets = Buckets::of(&histogram);
        assert_eq!(buckets.count(), 1000);
        assert_eq!(buckets.with(&buckets).count(), 2000);
        let median = buckets.at_rank(500).unwrap() as f64;
        assert!((median / 500_000.0 - 1.0).abs() < 0.02, "{median}");
        assert_eq!(buckets.at_rank(1001), None);
    }
}
