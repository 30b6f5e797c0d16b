//! Zipf-distributed ranks: rank `k` of `n` has a probability proportional to `k^-theta`, exactly, for any `theta` above
//! zero. Rank zero is the most frequent.
//!
//! The method is rejection-inversion by Hörmann and Derflinger (*Rejection-inversion to generate variates from monotone
//! discrete distributions*, ACM TOMACS 6(3), 1996). Acceptance bounds are precomputed for the first ranks, while the
//! paper has one for all. It needs neither a table nor a sum over `n`, so a hundred million keys cost no more than ten.
//! Unlike the method of Gray et al. that YCSB uses, it also works for a `theta` of one or more.

use super::random::{mix_bits, unit};

/// If `theta` is closer to one than this, it counts as one, because the closed forms would divide by almost zero.
const NEAR_ONE: f64 = 1e-9;
/// If `theta` is at least this far from one, plain logarithm and exponential lose at most four of their sixteen digits.
/// They are twice as fast as the variants that are exact near zero.
const FAR_FROM_ONE: f64 = 1e-4;

/// Ranks with a precomputed acceptance bound. The last bound accepts nearly all samples of higher ranks.
const BOUNDS_PRECOMPUTED: usize = 64;

/// A Zipf distribution over a number of items.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Zipf {
    theta: f64,
    /// `1 - theta`, and its reciprocal.
    power: f64,
    power_inverse: f64,
    form: Form,
    items: u64,
    /// Start of the first rank: the integral of the density up to 1.5, minus the area of the first bar.
    begin: f64,
    /// End of the last rank: the integral of the density up to half a rank beyond it.
    end: f64,
    /// Acceptance bounds: a sample is accepted if it is at most this far below its rank. They grow from the second rank
    /// on, towards a half; for the first rank every sample is accepted.
    bounds: [f64; BOUNDS_PRECOMPUTED],
}

/// The formula for the integral of the density.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Form {
    /// `ln x`, if `theta` is one.
    Logarithm,
    /// `(x^power - 1) / power`, computed exactly for a small power.
    NearZero,
    /// The same formula, computed directly.
    Plain,
}

impl Zipf {
    /// A distribution with a finite `theta` above zero over at least one item.
    pub(super) fn new(theta: f64, items: u64) -> Zipf {
        let power = 1.0 - theta;
        let mut zipf = Zipf {
            theta,
            power,
            power_inverse: 1.0 / power,
            form: match power.abs() {
                distance if distance < NEAR_ONE => Form::Logarithm,
                distance if distance < FAR_FROM_ONE => Form::NearZero,
                _ => Form::Plain,
            },
            items,
            begin: 0.0,
            end: 0.0,
            bounds: [f64::INFINITY; BOUNDS_PRECOMPUTED],
        };
        zipf.begin = zipf.integral(1.5) - 1.0;
        zipf.end = zipf.end_of(items);
        for rank in 2..=BOUNDS_PRECOMPUTED {
            zipf.bounds[rank - 1] = rank as f64 - zipf.integral_inverse(zipf.accepted_from(rank as f64));
        }
        zipf
    }

    /// Samples a rank below the number of items.
    #[inline]
    pub(super) fn rank(&self, word: u64) -> u64 {
        self.draw(word, self.items, self.end)
    }

    /// Samples a rank below another number of items, at least one.
    #[inline]
    pub(super) fn rank_over(&self, items: u64, word: u64) -> u64 {
        if items == self.items { self.rank(word) } else { self.draw(word, items, self.end_of(items)) }
    }

    /// After a rejection, the next word is derived from the last one.
    #[inline]
    fn draw(&self, mut word: u64, items: u64, end: f64) -> u64 {
        loop {
            let area = end + unit(word) * (self.begin - end);
            let x = self.integral_inverse(area);
            // The cast saturates.
            let rank = ((x + 0.5) as u64).clamp(1, items);
            let at = rank as f64;
            let bound = self.bounds[BOUNDS_PRECOMPUTED.min(rank as usize) - 1];
            if at - x <= bound || (rank as usize > BOUNDS_PRECOMPUTED && area >= self.accepted_from(at)) {
                return rank - 1;
            }
            word = mix_bits(word);
        }
    }

    /// The lowest area that is accepted for a rank: its bar, as wide as one, ends half a rank beyond it.
    fn accepted_from(&self, rank: f64) -> f64 {
        self.integral(rank + 0.5) - self.density(rank)
    }

    fn end_of(&self, items: u64) -> f64 {
        self.integral(items as f64 + 0.5)
    }

    fn density(&self, x: f64) -> f64 {
        (-self.theta * x.ln()).exp()
    }

    /// The integral of the density from one to `x`.
    #[inline]
    fn integral(&self, x: f64) -> f64 {
        match self.form {
            Form::Plain => ((self.power * x.ln()).exp() - 1.0) * self.power_inverse,
            Form::NearZero => (self.power * x.ln()).exp_m1() * self.power_inverse,
            Form::Logarithm => x.ln(),
        }
    }

    /// The inverse of [`Zipf::integral`]. Rounding may make the argument of the logarithm negative, so it is clamped to
    /// zero; the caller clamps the infinite result.
    #[inline]
    fn integral_inverse(&self, area: f64) -> f64 {
        match self.form {
            Form::Plain => ((1.0 + self.power * area).max(0.0).ln() * self.power_inverse).exp(),
            Form::NearZero => ((self.power * area).max(-1.0).ln_1p() * self.power_inverse).exp(),
            Form::Logarithm => area.exp(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::random::{Random, Stream};
    use crate::workload::statistics::chi_square_z;

    /// The probability of each rank, by direct summation.
    fn probabilities(theta: f64, items: u64) -> Vec<f64> {
        let weights: Vec<f64> = (1..=items).map(|rank| (rank as f64).powf(-theta)).collect();
        // Starting with the smallest terms keeps the sum accurate.
        let sum: f64 = weights.iter().rev().sum();
        weights.into_iter().map(|weight| weight / sum).collect()
    }

    fn deviation(drawn: f64, expected: f64, items: u64, draws: u64) -> f64 {
        let zipf = Zipf::new(drawn, items);
        let random = Random::new(11);
        let mut counts = vec![0_u64; items as usize];
        for number in 0..draws {
            counts[zipf.rank(random.word(Stream::Key, number)) as usize] += 1;
        }
        let expected = probabilities(expected, items);
        chi_square_z(&counts, |rank| expected[rank])
    }

    #[test]
    fn ranks_follow_the_law_for_few_and_for_a_million_items() {
        for theta in [0.1, 0.5, 0.99, 0.99995, 1.0, 1.2, 3.0] {
            for (items, draws) in [(2, 200_000), (10, 200_000), (1000, 300_000), (1_000_000, 1_000_000)] {
                let z = deviation(theta, theta, items, draws);
                assert!(z.abs() < 5.0, "theta {theta} over {items}: z = {z}");
            }
        }
    }

    #[test]
    fn a_slightly_wrong_theta_is_detected() {
        for theta in [0.5, 0.99, 1.2] {
            let z = deviation(theta, theta + 0.02, 1000, 300_000);
            assert!(z > 5.0, "theta {theta}: z = {z}");
        }
        assert!(deviation(1.0, 0.99, 1000, 1_000_000) > 5.0);
    }

    #[test]
    fn bounds_grow_towards_a_half() {
        for theta in [0.1, 0.5, 0.99, 0.99995, 1.0, 1.2, 3.0] {
            let zipf = Zipf::new(theta, 1 << 30);
            assert!(zipf.bounds[1..].is_sorted(), "{theta}");
            let last = zipf.bounds[BOUNDS_PRECOMPUTED - 1];
            assert!((0.4..0.5).contains(&last), "{theta}: {last}");
            for rank in [65, 100, 1000, 10_000] {
                let bound = f64::from(rank) - zipf.integral_inverse(zipf.accepted_from(f64::from(rank)));
                assert!((last..0.5).contains(&bound), "{theta}: {bound} at {rank}");
            }
        }
    }

    #[test]
    fn rank_over_equals_a_distribution_of_that_size() {
        let (one, other) = (Zipf::new(0.8, 10), Zipf::new(0.8, 5000));
        for number in 0..2000 {
            let word = mix_bits(number);
            assert_eq!(one.rank_over(5000, word), other.rank(word));
            assert_eq!(one.rank_over(10, word), one.rank(word));
        }
    }

    #[test]
    fn extremes_stay_in_range() {
        let random = Random::new(5);
        let words = (0..2000).map(|n| random.word(Stream::Key, n)).chain([0, u64::MAX, 1 << 63]);
        for word in words {
            for theta in [1e-6, 0.99, 1.0 - 1e-10, 1.0, 1.0 + 1e-10, 1.0 + 1e-8, 2.0, 40.0, 1e6] {
                for items in [1, 2, 3, 1 << 20, 1 << 53] {
                    assert!(Zipf::new(theta, items).rank(word) < items, "{theta} {items}");
                }
            }
        }
        assert!((0..100).all(|n| Zipf::new(40.0, 1 << 40).rank(mix_bits(n)) == 0));
    }
}
