//! Coverage and error rates of intervals and tests, on series with a known truth. Seeds are fixed. The limits lie several
//! standard errors away, so a correct implementation passes with almost any seed; but up to one in twenty decisions of
//! [`MissTest`] is wrong.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use rand_distr::{Distribution, Exp1, StandardNormal};

use super::*;

fn seed() -> u64 {
    testkit::seed_or(1)
}

fn random(stream: u64) -> ChaCha8Rng {
    let mut random = ChaCha8Rng::seed_from_u64(seed());
    random.set_stream(stream);
    random
}

/// x' = φ·x + sqrt(1 - φ²)·noise: standard normal, with autocorrelation time (1 + φ) / (1 - φ).
fn autoregressive(phi: f64, n: usize, random: &mut ChaCha8Rng) -> Vec<f64> {
    let mut x: f64 = StandardNormal.sample(random);
    let mut series = Vec::with_capacity(n);
    for _ in 0..n {
        series.push(x);
        let noise: f64 = StandardNormal.sample(random);
        x = phi * x + (1.0 - phi * phi).sqrt() * noise;
    }
    series
}

fn effective(values: &[f64]) -> EffectiveSize {
    let mut size = EffectiveSize::default();
    values.iter().for_each(|value| size.record(*value));
    size
}

#[test]
fn autocorrelation_times_are_found() {
    let mut random = random(1);
    for phi in [0.0, 0.5, 0.9, 0.97] {
        let expected = (1.0 + phi) / (1.0 - phi);
        let times: Vec<f64> = (0..15)
            .map(|_| effective(&autoregressive(phi, 50_000, &mut random)).autocorrelation_time())
            .collect();
        let found = median(&times).unwrap();
        assert!((0.8..1.35).contains(&(found / expected)), "φ = {phi}: {found} instead of {expected}");
    }
}

#[test]
fn shift_intervals_and_false_positives_have_the_nominal_rate() {
    let mut random = random(4);
    let (mut held, mut alarms) = (0, 0);
    let rounds = 2000;
    for _ in 0..rounds {
        // Skewed, as latencies are.
        let mut draw = |offset: f64| -> Vec<f64> {
            (0..7).map(|_| offset + Distribution::<f64>::sample(&Exp1, &mut random)).collect()
        };
        let (base, new, same) = (draw(0.0), draw(0.75), draw(0.0));
        held += u32::from(shift(&base, &new).unwrap().interval.unwrap().contains(0.75));
        alarms += u32::from(mann_whitney(&base, &same).unwrap().p <= 0.05);
    }
    // Exact values with seven per side: 96.2 % and 3.8 %.
    let (held, alarms) = (f64::from(held) / f64::from(rounds), f64::from(alarms) / f64::from(rounds));
    assert!((0.945..0.98).contains(&held), "{held}");
    assert!((0.02..0.055).contains(&alarms), "{alarms}");
}

#[test]
fn slope_intervals_have_the_nominal_coverage() {
    let mut random = random(5);
    let rounds = 1000;
    let mut held = 0;
    for _ in 0..rounds {
        let points: Vec<(f64, f64)> = (0..20)
            .map(|i| {
                let noise: f64 = StandardNormal.sample(&mut random);
                (f64::from(i), 0.3 * f64::from(i) + noise)
            })
            .collect();
        held += u32::from(theil_sen(&points).unwrap().interval.unwrap().contains(0.3));
    }
    let held = f64::from(held) / f64::from(rounds);
    assert!((0.92..0.985).contains(&held), "{held}");
}

#[test]
fn mean_and_share_intervals_have_the_nominal_coverage() {
    let mut random = random(6);
    let rounds = 500;
    let (mut mean_held, mut share_held) = (0, 0);
    for _ in 0..rounds {
        let series = autoregressive(0.8, 4000, &mut random);
        let (n, size) = (series.len() as f64, effective(&series).effective_count());
        let mean = series.iter().sum::<f64>() / n;
        let deviation = (series.iter().map(|x| (x - mean).powi(2)).sum::<f64>() / n).sqrt();
        mean_held += u32::from(mean_interval(mean, deviation, size).unwrap().contains(0.0));
        let mut draws = StandardNormal.sample_iter(&mut random);
        let rare = (0..2000).filter(|_| draws.next().is_some_and(|x: f64| x > 2.326_347_874)).count();
        share_held += u32::from(share_interval(rare as f64, 2000.0).unwrap().contains(0.01));
    }
    assert!(mean_held * 100 >= rounds * 90, "{mean_held}");
    assert!(share_held * 100 >= rounds * 92, "{share_held}");
}

/// The linear congruential generator of Knuth's MMIX, because long series from ChaCha take too long without optimisation.
struct FastRandom(u64);

impl FastRandom {
    fn draw(&mut self) -> u32 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 32) as u32
    }

    /// Whether an event with this probability happens.
    fn happens(&mut self, probability: f64) -> bool {
        f64::from(self.draw()) < probability * 2_f64.powi(32)
    }
}

/// Latencies from 1024 to 2047 ns, all equally likely; some are twice as slow.
#[derive(Debug)]
struct Model {
    /// Neighbours differ by at most half of the range, divided by 2^`inertia`. Zero gives independent values.
    inertia: u32,
    slow_share: f64,
    /// Number of consecutive slow values.
    burst: u32,
}

/// Length of a series: a hundred times the autocorrelation time with an inertia of 3.
const LENGTH: u32 = 8_000;

impl Model {
    fn series(&self, random: &mut FastRandom) -> Vec<u64> {
        let burst = f64::from(self.burst);
        let burst_begins = 1.0 / (burst / self.slow_share - burst + 1.0);
        let (mut level, mut slow_left) = (random.draw(), 0_u32);
        let values = (0..LENGTH).map(|_| {
            level = level.wrapping_add_signed(random.draw().cast_signed() >> self.inertia);
            if slow_left == 0 && random.happens(burst_begins) {
                slow_left = self.burst;
            }
            let value = u64::from(1024 + (level >> 22)) << u32::from(slow_left > 0);
            slow_left = slow_left.saturating_sub(1);
            value
        });
        values.collect()
    }

    fn percentile(&self, quantile: f64) -> f64 {
        let fast_share = 1.0 - self.slow_share;
        if quantile < fast_share {
            1024.0 * (1.0 + quantile / fast_share)
        } else {
            2048.0 * (1.0 + (quantile - fast_share) / self.slow_share)
        }
    }
}

/// Decides whether an interval misses in 10 of 100 cases rather than in 7, with as few cases as possible (Wald,
/// *Sequential Tests of Statistical Hypotheses*, 1945). One in twenty decisions is wrong.
#[derive(Default)]
struct MissTest {
    log_likelihood_ratio: f64,
}

impl MissTest {
    fn add(&mut self, missed: bool) {
        self.log_likelihood_ratio += if missed { (0.10_f64 / 0.07).ln() } else { (0.90_f64 / 0.93).ln() };
    }

    fn misses_too_often(&self) -> Option<bool> {
        let ratio = self.log_likelihood_ratio;
        (ratio.abs() >= 19_f64.ln()).then_some(ratio > 0.0)
    }
}

#[test]
fn an_interval_that_misses_10_of_100_cases_is_found() {
    let mut random = FastRandom(seed());
    for (misses, too_often) in [(0.10, true), (0.07, false)] {
        let correct = (0..200).filter(|_| {
            let mut test = MissTest::default();
            while test.misses_too_often().is_none() {
                test.add(random.happens(misses));
            }
            test.misses_too_often() == Some(too_often)
        });
        let correct = correct.count();
        assert!(correct >= 180, "{misses}: {correct} of 200");
    }
}

/// Whether the interval of the median, the 90th or the 99th percentile misses too often.
fn intervals_miss_too_often(
    model: &Model,
    ess_ratio: fn(&PercentileEss) -> EssRatio,
    random: &mut FastRandom,
) -> bool {
    let length = u64::from(LENGTH);
    let mut tests = [0.5, 0.9, 0.99].map(|quantile| (quantile, MissTest::default()));
    loop {
        let (mut histogram, mut order) = (growing::<u64>(), PercentileEss::default());
        for value in model.series(random) {
            record(&mut histogram, value);
            order.record(value);
        }
        let ess_ratio = ess_ratio(&order);
        let undecided = tests.iter_mut().filter(|(_, test)| test.misses_too_often().is_none());
        for (quantile, test) in undecided {
            let effective = length as f64 * ess_ratio.at(*quantile);
            let interval = percentile_interval_among(&histogram, length, *quantile, effective);
            let truth = model.percentile(*quantile);
            test.add(interval.is_some_and(|interval| !interval.contains(truth)));
        }
        let decisions = tests.each_ref().map(|(_, test)| test.misses_too_often());
        if decisions.contains(&Some(true)) {
            return true;
        }
        if !decisions.contains(&None) {
            return false;
        }
    }
}

#[test]
fn percentile_intervals_miss_in_at_most_7_of_100_runs() {
    let mut random = FastRandom(seed());
    for (inertia, slow_share, burst) in [(0, 0.0, 1), (3, 0.001, 1), (3, 0.02, 1), (3, 0.02, 20)] {
        let model = Model { inertia, slow_share, burst };
        let too_often = intervals_miss_too_often(&model, |order| order.ess_ratio(1.0), &mut random);
        assert!(!too_often, "{model:?}");
    }
}

#[test]
fn intervals_that_ignore_dependence_miss_too_often() {
    let drift = Model { inertia: 3, slow_share: 0.0, burst: 1 };
    let independent = |_: &PercentileEss| EssRatio::from(1.0);
    assert!(intervals_miss_too_often(&drift, independent, &mut FastRandom(seed())));
}
