//! Simulated servers of known capacity, in virtual time: a single FIFO queue with one server (Lindley's recursion).

use std::convert::Infallible;
use std::time::Duration;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use rand_distr::{Distribution, Exp1};
use record::percentiles::Latencies;
use record::statistics::EffectiveSize;

use super::probe::{Probe, Prober};
use crate::threshold::{Measurements, Metric, Series, TimeWindow};

/// A simulated server and its quirks.
pub(super) struct Server {
    /// Operations per second.
    pub(super) capacity: f64,
    /// Exponential service times (M/M/1) instead of constant ones (M/D/1).
    pub(super) exponential: bool,
    /// Maximum random deviation of a probe's capacity, relative to the capacity.
    pub(super) noise: f64,
    /// Above this rate, the capacity is halved.
    pub(super) cliff: Option<f64>,
    /// One in this many operations is of the type that the objective covers.
    pub(super) one_in: u64,
    /// Above this rate, the generator is the limit.
    pub(super) generator_limit: Option<f64>,
    /// After an overload, the generator is the limit in all later probes.
    pub(super) generator_degrades: bool,
    /// A rate, and the share of operations that fail above it.
    pub(super) errors_above: Option<(f64, f64)>,
    /// Indices of probes whose capacity is halved by background load.
    pub(super) disturbed: Vec<usize>,
    /// Number of probes for which the capacity is halved after an overload.
    pub(super) recovery_probes: usize,
    recovering: usize,
    overloaded: bool,
    random: ChaCha8Rng,
    pub(super) probes: usize,
}

/// The operations of a probe.
struct Served {
    planned: u64,
    answered: u64,
    latencies: Latencies,
    size: EffectiveSize,
    /// Seconds since the start of the measurement, and the operations in the queue.
    backlog: Vec<(f64, f64)>,
}

impl Server {
    pub(super) fn new(capacity: f64, exponential: bool, seed: u64) -> Server {
        Server {
            capacity,
            exponential,
            noise: 0.0,
            cliff: None,
            one_in: 1,
            generator_limit: None,
            generator_degrades: false,
            errors_above: None,
            disturbed: Vec::new(),
            recovery_probes: 0,
            recovering: 0,
            overloaded: false,
            random: ChaCha8Rng::seed_from_u64(seed),
            probes: 0,
        }
    }

    fn exponential(&mut self) -> f64 {
        Exp1.sample(&mut self.random)
    }

    fn uniform(&mut self) -> f64 {
        (self.random.next_u64() >> 11) as f64 / (1_u64 << 53) as f64
    }

    fn capacity_now(&mut self, rate: f64) -> f64 {
        let deviation = 1.0 + self.noise * (2.0 * self.uniform() - 1.0);
        let disturbed = self.disturbed.contains(&self.probes);
        let beyond_cliff = self.cliff.is_some_and(|cliff| rate > cliff);
        let halved =
            [disturbed, beyond_cliff, self.recovering > 0].into_iter().filter(|halved| *halved).count();
        self.capacity * deviation / 2_f64.powi(halved as i32)
    }

    /// Serves Poisson arrivals for a warm-up and `seconds` of measurement.
    fn serve(&mut self, rate: f64, capacity: f64, seconds: f64) -> Served {
        let warmup = seconds / 10.0;
        let measured = warmup..warmup + seconds;
        let (mut arrival, mut free) = (0.0, 0.0);
        let (mut latencies, mut size) = (Latencies::default(), EffectiveSize::default());
        let (mut planned, mut answered) = (0, 0);
        let mut balance = [0_i64; 200];
        let slot = |time: f64| ((time - warmup) / seconds * 200.0).clamp(0.0, 199.0) as usize;
        while arrival < measured.end {
            arrival += self.exponential() / rate;
            let work = if self.exponential { self.exponential() } else { 1.0 };
            free = f64::max(arrival, free) + work / capacity;
            if arrival < measured.end {
                balance[slot(arrival)] += 1;
                if free < measured.end {
                    balance[slot(free)] -= 1;
                }
            }
            answered += u64::from(measured.contains(&free));
            if measured.contains(&arrival) {
                planned += 1;
                if planned % self.one_in == 0 {
                    latencies.record(((free - arrival) * 1e9) as u64);
                    size.record(free - arrival);
                }
            }
        }
        let backlog = balance.iter().enumerate().scan(0, |open, (i, change)| {
            *open += change;
            Some((i as f64 * seconds / 200.0, *open as f64))
        });
        Served { planned, answered, latencies, size, backlog: backlog.collect() }
    }
}

impl Prober for Server {
    type Error = Infallible;

    async fn probe(&mut self, rate: f64, length: Duration) -> Result<Probe, Infallible> {
        let capacity = self.capacity_now(rate);
        let degraded = self.generator_degrades && self.overloaded;
        self.overloaded |= capacity < rate;
        self.probes += 1;
        self.recovering =
            if capacity < rate { self.recovery_probes } else { self.recovering.saturating_sub(1) };
        let seconds = length.as_secs_f64();
        let served = self.serve(rate, capacity, seconds);
        let errors = self.errors_above.filter(|(above, _)| rate > *above);
        let is_late = degraded || self.generator_limit.is_some_and(|limit| rate > limit);
        Ok(Probe {
            planned: served.planned,
            answered: served.answered,
            achieved_rate: served.answered as f64 / seconds,
            errors: errors.map_or(0, |(_, share)| (served.planned as f64 * share) as u64),
            length,
            latency: served.latencies.percentiles(),
            backlog: served.backlog,
            generator_bound: is_late.then(|| "the load generator was late".into()),
            evidence: Box::new(evidence(seconds, served.latencies, &served.size)),
            folder: None,
        })
    }
}

/// The response times of a probe, for its objective.
fn evidence(seconds: f64, latencies: Latencies, size: &EffectiveSize) -> Measurements {
    let mut evidence = Measurements::empty(TimeWindow { start: 0, end: (seconds * 1e9) as u64 });
    let response = Series::total(Metric::Response);
    let ess_ratio = 1.0 / size.autocorrelation_time();
    evidence.independence.insert(response.clone(), ess_ratio.into());
    let latencies = (latencies.into_histogram(), 0);
    evidence.whole.latencies.insert(response, latencies);
    evidence
}

/// The highest rate at which the 99th percentile of the response time of an M/M/1 queue is within `seconds`. Response
/// times are exponential with the rate `capacity - rate`.
pub(super) fn mm1_limit(capacity: f64, seconds: f64) -> f64 {
    capacity - 100_f64.ln() / seconds
}
