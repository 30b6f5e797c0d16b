//! Statistical tests of distributions, and settings of property tests.
//!
//! Results are z-scores. With a fixed seed, a test with the limit 5 either always passes or always fails.

/// Cells with fewer expected samples are pooled, because the statistic would no longer be chi-square distributed.
const EXPECTED_MIN: f64 = 10.0;

/// Pearson's chi-square statistic of `counts` for the given probabilities, as a z-score (Wilson and Hilferty 1931).
/// Large positive values mean a poor fit.
pub(super) fn chi_square_z(counts: &[u64], probability: impl Fn(usize) -> f64) -> f64 {
    let total = counts.iter().sum::<u64>() as f64;
    let (mut statistic, mut cells) = (0.0, 0_u32);
    let (mut pooled_seen, mut pooled_expected, mut mass) = (0.0, 0.0, 0.0);
    for (cell, seen) in counts.iter().enumerate() {
        mass += probability(cell);
        pooled_seen += *seen as f64;
        pooled_expected += probability(cell) * total;
        if pooled_expected >= EXPECTED_MIN {
            statistic += (pooled_seen - pooled_expected).powi(2) / pooled_expected;
            cells += 1;
            (pooled_seen, pooled_expected) = (0.0, 0.0);
        }
    }
    if pooled_expected > 0.0 {
        statistic += (pooled_seen - pooled_expected).powi(2) / pooled_expected;
        cells += 1;
    }
    assert!((mass - 1.0).abs() < 1e-6, "the probabilities sum up to {mass}");
    let freedom = f64::from(cells - 1);
    let spread = 2.0 / (9.0 * freedom);
    ((statistic / freedom).cbrt() - (1.0 - spread)) / spread.sqrt()
}

/// The z-score of `hits` out of `total` for an expected share.
pub(super) fn z_of_share(hits: u64, total: u64, share: f64) -> f64 {
    let total = total as f64;
    (hits as f64 - total * share) / (total * share * (1.0 - share)).sqrt()
}

#[test]
fn a_fair_die_passes_and_a_loaded_one_does_not() {
    let z = chi_square_z(&[1003, 988, 1010, 1021, 969, 1009], |_| 1.0 / 6.0);
    assert!(z.abs() < 2.0, "{z}");
    let z = chi_square_z(&[1203, 888, 1010, 1021, 869, 1009], |_| 1.0 / 6.0);
    assert!(z > 5.0, "{z}");
    // The 95 % quantile for 10 degrees of freedom is 18.307; here the first two cells account for all of it.
    let off = (18.307_f64 * 500.0).sqrt() as u64;
    let mut cells = [1000_u64; 11];
    (cells[0], cells[1]) = (1000 + off, 1000 - off);
    let z = chi_square_z(&cells, |_| 1.0 / 11.0);
    assert!((z - 1.645).abs() < 0.05, "{z}");
}
