//! Centre and spread of small samples, and intervals of means and shares.

use super::{Interval, Z_95};

/// The median; the mean of the middle two for an even number of values. `None` without values. Values must not be NaN.
pub fn median(values: &[f64]) -> Option<f64> {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    median_of_sorted(&sorted)
}

pub(super) fn median_of_sorted(sorted: &[f64]) -> Option<f64> {
    let upper = *sorted.get(sorted.len() / 2)?;
    Some(match sorted.len() % 2 {
        1 => upper,
        _ => sorted[sorted.len() / 2 - 1].midpoint(upper),
    })
}

/// The 95 % interval of the median of independent values. Its bounds are the values of equal rank from either end, with
/// the rank from the binomial distribution (Conover, *Practical Nonparametric Statistics*, section 3.2). `None` with
/// fewer than six values. Values must not be NaN, but may be infinite.
pub fn median_interval(values: &[f64]) -> Option<Interval> {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    let n = sorted.len();
    // Logarithm of the probability that exactly `rank` values lie below the median.
    let mut exactly = -(n as f64) * std::f64::consts::LN_2;
    let mut at_most = 0.0;
    let mut rank = 0;
    while rank < n {
        at_most += exactly.exp();
        if at_most > 0.025 {
            break;
        }
        exactly += ((n - rank) as f64 / (rank + 1) as f64).ln();
        rank += 1;
    }
    let low = *sorted.get(rank.checked_sub(1)?)?;
    let high = *sorted.get(n - rank)?;
    Some(Interval { low, high })
}

/// Sample standard deviation (divided by n - 1) over the mean. `None` with fewer than two values or a mean of zero.
pub fn coefficient_of_variation(values: &[f64]) -> Option<f64> {
    let n = values.len() as f64;
    let mean = values.iter().sum::<f64>() / n;
    if values.len() < 2 || mean == 0.0 {
        return None;
    }
    let squares: f64 = values.iter().map(|value| (value - mean).powi(2)).sum();
    Some((squares / (n - 1.0)).sqrt() / mean.abs())
}

/// The 95 % interval of a mean: mean ± z·s / sqrt(n - 1), where n is the effective sample size (the standard error that
/// latte uses). `None` if n is below two.
///
/// It relies on the central limit theorem: with fewer than about thirty independent values it is too narrow.
pub fn mean_interval(mean: f64, standard_deviation: f64, effective_count: f64) -> Option<Interval> {
    (effective_count >= 2.0).then(|| {
        let half = Z_95 * standard_deviation / (effective_count - 1.0).sqrt();
        Interval { low: mean - half, high: mean + half }
    })
}

/// The 95 % interval of a share: `count` hits in `n` independent trials (Wilson, *Probable Inference, the Law of
/// Succession, and Statistical Inference*, JASA 22, 1927). It stays within 0 and 1, and works with zero hits. `None`
/// without trials. For dependent trials, scale `count` and `n` to the effective number.
pub fn share_interval(count: f64, n: f64) -> Option<Interval> {
    if n.is_nan() || n <= 0.0 {
        return None;
    }
    let (share, z2) = ((count / n).clamp(0.0, 1.0), Z_95 * Z_95);
    let centre = share + z2 / (2.0 * n);
    let half = Z_95 * (share * (1.0 - share) / n + z2 / (4.0 * n * n)).sqrt();
    let scale = 1.0 + z2 / n;
    Some(Interval { low: ((centre - half) / scale).max(0.0), high: ((centre + half) / scale).min(1.0) })
}

/// Formats a share with its 95 % interval: `38 of 40 (83 % to 99 %)`.
pub fn told_share(count: u64, n: u64) -> String {
    match share_interval(count as f64, n as f64) {
        Some(Interval { low, high }) => format!("{count} of {n} ({} to {})", percent(low), percent(high)),
        None => "no trials".into(),
    }
}

/// Percentage with enough digits to differ from zero.
fn percent(share: f64) -> String {
    let digits = match share * 100.0 {
        ..0.005 | 1.0.. => 0,
        0.1.. => 1,
        _ => 2,
    };
    format!("{:.digits$} %", share * 100.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_are_formatted_with_their_intervals() {
        assert_eq!(told_share(38, 40), "38 of 40 (83 % to 99 %)");
        assert_eq!(told_share(1, 2212), "1 of 2212 (0.01 % to 0.3 %)");
        assert_eq!(told_share(0, 20), "0 of 20 (0 % to 16 %)");
        assert_eq!(told_share(0, 3), "0 of 3 (0 % to 56 %)");
        assert_eq!(told_share(0, 0), "no trials");
    }

    #[test]
    fn medians_of_unsorted_values() {
        assert_eq!(median(&[]), None);
        assert_eq!(median(&[3.0]), Some(3.0));
        assert_eq!(median(&[9.0, 1.0, 5.0]), Some(5.0));
        assert_eq!(median(&[4.0, 1.0, 9.0, 2.0]), Some(3.0));
    }

    #[test]
    fn median_interval_ranks_match_published_tables() {
        // Ranks from the lower end, as tabulated for the sign test (for example Hollander and Wolfe, table A.2).
        for (n, rank) in [(6, 1), (8, 1), (9, 2), (12, 3), (15, 4), (20, 6), (25, 8), (2000, 956)] {
            let values: Vec<f64> = (1..=n).rev().map(f64::from).collect();
            let interval = median_interval(&values).unwrap();
            let expected = (f64::from(rank), f64::from(n + 1 - rank));
            assert_eq!((interval.low, interval.high), expected, "{n} values");
        }
        assert_eq!(median_interval(&[1.0; 5]), None);
        assert_eq!(median_interval(&[]), None);
    }

    #[test]
    fn variation_is_relative_to_the_mean() {
        // Mean 5, squares 32, n - 1 = 7.
        let cv = coefficient_of_variation(&[2.0, 4.0, 4.0, 4.0, 5.0, 5.0, 7.0, 9.0]).unwrap();
        assert!((cv - (32.0_f64 / 7.0).sqrt() / 5.0).abs() < 1e-12);
        assert_eq!(coefficient_of_variation(&[1.0]), None);
        assert_eq!(coefficient_of_variation(&[-1.0, 1.0]), None);
        assert_eq!(coefficient_of_variation(&[3.0, 3.0]), Some(0.0));
    }

    #[test]
    fn mean_intervals_use_the_standard_error() {
        let interval = mean_interval(10.0, 2.0, 101.0).unwrap();
        assert!((interval.low - (10.0 - Z_95 * 0.2)).abs() < 1e-12);
        assert!((interval.high - (10.0 + Z_95 * 0.2)).abs() < 1e-12);
        assert_eq!(mean_interval(10.0, 2.0, 1.5), None);
    }

    #[test]
    fn share_intervals_match_published_examples() {
        // Newcombe 1998, table I, method 3 (score without continuity correction).
        for (count, n, low, high) in [
            (81.0, 263.0, 0.2553, 0.3662),
            (15.0, 148.0, 0.0624, 0.1605),
            (0.0, 20.0, 0.0, 0.1611),
            (1.0, 29.0, 0.0061, 0.1718),
        ] {
            let interval = share_interval(count, n).unwrap();
            assert!((interval.low - low).abs() < 5e-5 && (interval.high - high).abs() < 5e-5, "{interval:?}");
        }
        assert_eq!(share_interval(0.0, 0.0), None);
        assert_eq!(share_interval(20.0, 20.0).map(|i| i.high), Some(1.0));
    }
}
