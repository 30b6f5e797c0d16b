//! Confidence intervals of percentiles, from the order statistics of one run.
//!
//! Of n independent values, the number below the true q-quantile is binomial, so the quantile lies between the values of
//! ranks n·q ± z·sqrt(n·q·(1-q)) (Conover, *Practical Nonparametric Statistics*, section 3.2; David and Nagaraja, *Order
//! Statistics*, section 7.1). For dependent values, n is the effective sample size ([`super::EffectiveSize`]), and the
//! ranks are scaled to the sample.
//!
//! Bounds are rounded outwards, to the edges of histogram buckets and to whole ranks. A bound beyond the sample is
//! infinite, or there is no interval. Nothing is resampled.

use hdrhistogram::{Counter, Histogram};

use super::{Interval, Z_95};

/// Minimum number of values beyond a percentile.
pub const BEYOND_MIN: u64 = 10;

/// Unit of quantiles as integers: 990,000 is the 99th percentile.
pub const QUANTILE_SCALE: u32 = 1_000_000;

/// Rank of a percentile among `total` values, counted from one. Exact, because a rank that is off by one is another
/// value.
pub fn percentile_rank(millionths: u32, total: u64) -> u64 {
    (u128::from(total) * u128::from(millionths)).div_ceil(u128::from(QUANTILE_SCALE)) as u64
}

/// The rank of a percentile, if at least [`BEYOND_MIN`] values lie beyond it; otherwise the percentile is mostly chance.
pub fn supported_rank(millionths: u32, total: u64) -> Option<u64> {
    let rank = percentile_rank(millionths, total);
    (rank > 0 && total - rank >= BEYOND_MIN).then_some(rank)
}

/// The 95 % confidence interval of a quantile (above 0, below 1). `None` if the sample is too small.
pub fn percentile_interval<C: Counter>(
    sample: &Histogram<C>,
    quantile: f64,
    effective_count: f64,
) -> Option<Interval> {
    let interval = percentile_interval_among(sample, sample.len(), quantile, effective_count)?;
    (interval.low.is_finite() && interval.high.is_finite()).then_some(interval)
}

/// Like [`percentile_interval`], for `total` values, where those missing from the histogram are infinite. A bound among those, or beyond
/// the sample, is infinite. `None` for an effective sample size below one.
pub fn percentile_interval_among<C: Counter>(
    sample: &Histogram<C>,
    total: u64,
    quantile: f64,
    effective_count: f64,
) -> Option<Interval> {
    let total = total.max(sample.len());
    let n = effective_count.min(total as f64);
    let inside = quantile > 0.0 && quantile < 1.0;
    if !inside || effective_count.is_nan() || n < 1.0 {
        return None;
    }
    let half = Z_95 * (n * quantile * (1.0 - quantile)).sqrt();
    let low = (n * quantile - half).floor();
    // One rank more: the first value that is above the quantile with this confidence.
    let high = (n * quantile + half).ceil() + 1.0;
    let scale = total as f64 / n;
    Some(Interval {
        low: match low {
            ..1.0 => f64::NEG_INFINITY,
            _ => value_at_rank(sample, (low * scale).floor(), Edge::Low),
        },
        high: if high > n { f64::INFINITY } else { value_at_rank(sample, (high * scale).ceil(), Edge::High) },
    })
}

enum Edge {
    Low,
    High,
}

/// The edge of the bucket that contains `rank`, counted from one; infinite beyond the histogram.
fn value_at_rank<C: Counter>(sample: &Histogram<C>, rank: f64, edge: Edge) -> f64 {
    let count = sample.len() as f64;
    if rank > count {
        return f64::INFINITY;
    }
    // The middle between two ranks, so that rounding cannot reach the next one.
    let value = sample.value_at_quantile((rank.max(1.0) - 0.5) / count);
    match edge {
        Edge::Low => sample.lowest_equivalent(value) as f64,
        Edge::High => sample.highest_equivalent(value) as f64,
    }
}

#[cfg(test)]
mod tests {
    use super::super::{growing, record};
    use super::*;

    /// 1, 2, …, `n`; below 2048 each value has its own bucket.
    fn ladder(n: u64) -> Histogram<u64> {
        let mut histogram = growing();
        (1..=n).for_each(|value| record(&mut histogram, value));
        histogram
    }

    #[test]
    fn ranks_follow_the_formula() {
        // n·q = 500, z·sqrt(250) = 30.99: ranks 469 and 532.
        let interval = percentile_interval(&ladder(1000), 0.5, 1000.0).unwrap();
        assert_eq!((interval.low, interval.high), (469.0, 532.0));
        // n·q = 1980, z·sqrt(19.8) = 8.72: ranks 1971 and 1990.
        let interval = percentile_interval(&ladder(2000), 0.99, 2000.0).unwrap();
        assert_eq!((interval.low, interval.high), (1971.0, 1990.0));
    }

    #[test]
    fn dependent_values_widen_the_interval_in_proportion() {
        // Effective size 100: n·q = 50, z·5 = 9.8: ranks 40 and 61 of 100, scaled by ten.
        let interval = percentile_interval(&ladder(1000), 0.5, 100.0).unwrap();
        assert_eq!((interval.low, interval.high), (400.0, 610.0));
        assert!(percentile_interval(&ladder(1000), 0.99, 100.0).is_none());
        // An effective size above the size changes nothing.
        assert_eq!(
            percentile_interval(&ladder(1000), 0.5, 1e9),
            percentile_interval(&ladder(1000), 0.5, 1000.0)
        );
    }

    #[test]
    fn small_samples_have_no_interval() {
        for (n, quantile, effective) in [
            (0, 0.5, 0.0),
            (5, 0.5, 5.0),
            (300, 0.99, 300.0),
            (1000, 0.999, 1000.0),
            (1000, 0.0, 1000.0),
            (1000, 1.0, 1000.0),
            (1000, f64::NAN, 1000.0),
            (1000, 0.5, f64::NAN),
            (1000, 0.5, 0.5),
        ] {
            assert_eq!(
                percentile_interval(&ladder(n), quantile, effective),
                None,
                "{n} {quantile} {effective}"
            );
        }
        assert!(percentile_interval(&ladder(1000), 0.99, 1000.0).is_some());
    }

    #[test]
    fn missing_values_count_as_infinite() {
        let sample = ladder(980);
        let among =
            |total, quantile| percentile_interval_among(&sample, total, quantile, total as f64).unwrap();
        assert_eq!(among(980, 0.5), percentile_interval(&sample, 0.5, 980.0).unwrap());
        let interval = among(1000, 0.98);
        assert!(interval.low < 980.0 && interval.high == f64::INFINITY, "{interval:?}");
        assert_eq!(among(2000, 0.5).high, f64::INFINITY);
        let open = percentile_interval_among(&sample, 980, 0.99, 100.0).unwrap();
        assert!(open.low.is_finite() && open.high == f64::INFINITY, "{open:?}");
        let open = percentile_interval_among(&sample, 980, 0.01, 100.0).unwrap();
        assert!(open.low == f64::NEG_INFINITY && open.high.is_finite(), "{open:?}");
    }
}
