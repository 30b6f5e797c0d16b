//! Latency as a function of the rate: repeated probes at given rates in random order, and the knee of the curve.
//!
//! Each repetition has its own order (like in rpc-perf). A store that slows down as it fills, or a machine that heats
//! up, then adds noise to the curve rather than a trend.

use std::time::Duration;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use record::statistic::Point;
use record::statistics::median;
use serde::Serialize;

use super::algorithm::Step;
use super::probe::{Limits, ProbeRecord, ProbeVerdict, Prober, Purpose};

/// Maximum number of rates in a sweep.
pub(crate) const RATES_MAX: usize = 1000;

/// All repetitions at one rate. [`Sweep::latency`] also has the percentiles without a field of their own.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct SweepPoint {
    /// Planned operations per second.
    pub rate: f64,
    /// Median of the successful operations per second.
    pub achieved_rate: f64,
    /// Median over the repetitions of the median latency, in nanoseconds. Like the next two, absent if a repetition
    /// lacks it.
    pub p50: Option<f64>,
    /// Median over the repetitions of the 99th percentile.
    pub p99: Option<f64>,
    /// Median over the repetitions of the 99.9th percentile.
    pub p999: Option<f64>,
    /// The verdict of most repetitions; the worst one if there is no majority.
    pub verdict: ProbeVerdict,
    /// Reasons of the first repetition that did not pass.
    pub reasons: Vec<String>,
}

/// The result of a sweep.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Sweep {
    /// One point per rate, in ascending order.
    pub points: Vec<SweepPoint>,
    /// The rate at the knee, if any.
    pub knee: Option<f64>,
    /// All probes in order.
    pub probes: Vec<ProbeRecord>,
    /// The sweep was interrupted, so some probes are missing.
    pub interrupted: bool,
}

impl Sweep {
    /// Median over the repetitions at `rate` of any point of their latencies, in nanoseconds; absent if a repetition lacks it.
    pub(crate) fn latency(&self, rate: f64, point: Point) -> Option<f64> {
        let repetitions = self.probes.iter().filter(|probe| probe.rate == rate);
        median_of_all(repetitions.map(|probe| probe.latency.at(point)))
    }
}

/// The median, unless a value is missing.
fn median_of_all(values: impl Iterator<Item = Option<u64>>) -> Option<f64> {
    let values: Option<Vec<f64>> = values.map(|value| Some(value? as f64)).collect();
    median(&values?)
}

/// `count` rates from `low` to `high` in geometric progression. With a count of one, only `low`.
pub(crate) fn geometric(low: f64, high: f64, count: usize) -> Vec<f64> {
    let steps = count.saturating_sub(1).max(1) as f64;
    (0..count)
        .map(|i| {
            if i + 1 == count && count > 1 {
                // Avoids the rounding error of the power.
                high
            } else {
                low * (high / low).powf(i as f64 / steps)
            }
        })
        .collect()
}

/// The order of a sweep: each repetition contains all rates in a random order, which depends only on the seed.
pub(crate) fn order(rates: &[f64], repetitions: usize, seed: u64) -> Vec<f64> {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let mut order = Vec::with_capacity(rates.len() * repetitions);
    for _ in 0..repetitions {
        let mut round = rates.to_vec();
        // Fisher-Yates shuffle.
        for last in (1..round.len()).rev() {
            let other = (u128::from(random.next_u64()) * (last as u128 + 1)) >> 64;
            round.swap(last, other as usize);
        }
        order.extend(round);
    }
    order
}

/// Whether a higher rate may show more: the store has served three quarters of one of the last two rates.
pub(crate) fn is_below_saturation(probes: &[ProbeRecord]) -> bool {
    let is_saturated = |probe: &ProbeRecord| probe.achieved_rate < probe.rate * 0.75;
    !probes.last_chunk::<2>().is_some_and(|last| last.iter().all(is_saturated))
}

/// Probes every rate of `order` for `length`, until `stop` completes or the probes so far are no reason to go on. The result covers
/// only the completed probes.
pub(crate) async fn sweep_while<P: Prober>(
    prober: &mut P,
    order: &[f64],
    length: Duration,
    limits: &Limits,
    mut watch: impl FnMut(Step<'_>),
    stop: impl Future<Output = ()>,
    goes_on: impl Fn(&[ProbeRecord]) -> bool,
) -> Result<Sweep, P::Error> {
    let mut probes = Vec::with_capacity(order.len());
    let purpose = Purpose::Sweep;
    let all = async {
        for rate in order.iter().copied() {
            watch(Step::Begins { purpose, rate, length });
            let record = ProbeRecord::new(purpose, rate, prober.probe(rate, length).await?, limits);
            watch(Step::Ended(&record));
            probes.push(record);
            if !goes_on(&probes) {
                break;
            }
        }
        Ok(())
    };
    let interrupted = tokio::select! {
        ended = all => ended.map(|()| false)?,
        () = stop => true,
    };
    let points = points(&probes);
    Ok(Sweep { knee: knee(&points), points, probes, interrupted })
}

fn points(probes: &[ProbeRecord]) -> Vec<SweepPoint> {
    let mut sorted: Vec<&ProbeRecord> = probes.iter().collect();
    sorted.sort_by(|a, b| a.rate.total_cmp(&b.rate));
    sorted
        .chunk_by(|a, b| a.rate == b.rate)
        .map(|repetitions| {
            let percentile =
                |pick: fn(&&ProbeRecord) -> Option<u64>| median_of_all(repetitions.iter().map(pick));
            let achieved: Vec<f64> = repetitions.iter().map(|r| r.achieved_rate).collect();
            let first_failure = repetitions.iter().find(|r| r.verdict != ProbeVerdict::Passed);
            SweepPoint {
                rate: repetitions[0].rate,
                achieved_rate: median(&achieved).unwrap_or(0.0),
                p50: percentile(|r| r.latency.p50),
                p99: percentile(|r| r.latency.p99),
                p999: percentile(|r| r.latency.p999),
                verdict: verdict(repetitions),
                reasons: first_failure.map(|r| r.reasons.clone()).unwrap_or_default(),
            }
        })
        .collect()
}

fn verdict(repetitions: &[&ProbeRecord]) -> ProbeVerdict {
    // In order of severity.
    let verdicts = [
        ProbeVerdict::GeneratorBound,
        ProbeVerdict::Failed,
        ProbeVerdict::TooThin,
        ProbeVerdict::Marginal,
        ProbeVerdict::Passed,
    ];
    let count = |verdict: &ProbeVerdict| repetitions.iter().filter(|r| r.verdict == *verdict).count();
    let majority = verdicts.iter().find(|verdict| 2 * count(verdict) > repetitions.len());
    let worst = || verdicts.iter().find(|verdict| count(verdict) > 0);
    majority.or_else(worst).copied().unwrap_or(ProbeVerdict::Failed)
}

/// The rate at the knee of the curve: where *power*, throughput over latency, is highest (Kleinrock, *Power and
/// Deterministic Rules of Thumb for Probabilistic Problems in Computer Communications*, ICC 1979). Below the knee, more
/// load adds more throughput than latency; above it, the reverse. Latency is the 99th percentile. `None` with fewer
/// than three usable points, or if the highest power is at either end, because the knee then lies outside the sweep.
pub(crate) fn knee(points: &[SweepPoint]) -> Option<f64> {
    let power = points.iter().filter(|point| point.verdict != ProbeVerdict::GeneratorBound);
    let power: Vec<(f64, f64)> = power
        .filter_map(|point| Some((point.rate, point.achieved_rate / point.p99.filter(|p99| *p99 > 0.0)?)))
        .collect();
    let (index, (rate, _)) = power.iter().enumerate().max_by(|a, b| a.1.1.total_cmp(&b.1.1))?;
    (index > 0 && index + 1 < power.len()).then_some(*rate)
}
