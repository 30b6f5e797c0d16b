//! Probes with a few slow values, whose 99th percentile may have an open confidence interval.

use std::convert::Infallible;

use record::Percentiles;
use record::percentiles::growing;

use super::*;
use crate::threshold::{Measurements, Metric, Series, TimeWindow};

const MS: u64 = 1_000_000;

/// A probe in which all operations but one took a millisecond. `effective_size` is that of its response times.
fn probe(rate: f64, length: Duration, slowest: u64, effective_size: f64) -> Probe {
    let planned = (rate * length.as_secs_f64()) as u64;
    let mut latencies = growing::<u64>();
    latencies.record_n(MS, planned - 1).unwrap();
    latencies.record(slowest).unwrap();
    let mut evidence = Measurements::empty(TimeWindow { start: 0, end: length.as_nanos() as u64 });
    let response = Series::total(Metric::Response);
    let ess_ratio = effective_size / planned as f64;
    evidence.independence.insert(response.clone(), ess_ratio.into());
    evidence.whole.latencies.insert(response, (latencies, 0));
    Probe {
        planned,
        answered: planned,
        achieved_rate: rate,
        errors: 0,
        length,
        latency: Percentiles { p50: Some(MS), ..Percentiles::default() },
        backlog: Vec::new(),
        generator_bound: None,
        evidence: Box::new(evidence),
        folder: None,
    }
}

/// An effective sample size that gives the 99th percentile no upper bound.
const OPEN: f64 = 100.0;

/// An effective sample size that gives the 99th percentile the slowest operation as upper bound.
const CLOSED: f64 = 640.0;

/// A store with stalls at high rates. Only long probes tell how frequent they are.
struct Stalling {
    stalls_from: f64,
    /// Length of a probe that is long enough.
    decided_after: Duration,
    /// Effective sample size of shorter probes.
    undecided_size: f64,
    /// Most operations above this rate are never answered.
    capacity: f64,
}

impl Prober for Stalling {
    type Error = Infallible;

    async fn probe(&mut self, rate: f64, length: Duration) -> Result<Probe, Infallible> {
        let is_undecided = rate >= self.stalls_from && length < self.decided_after;
        let effective_size = if is_undecided { self.undecided_size } else { 1e6 };
        let mut probe = probe(rate, length, 11 * MS, effective_size);
        if rate > self.capacity {
            probe.answered /= 2;
        }
        Ok(probe)
    }
}

/// Searches with probes of ten seconds to a minute.
fn search_capacity(mut store: Stalling, guess: f64, rate_max: f64) -> SearchResult {
    let config = SearchConfig {
        guess,
        rate_max,
        length_min: Duration::from_secs(10),
        length_max: Duration::from_secs(60),
        ..config(60)
    };
    config.check().unwrap();
    let Ok(result) = poll_ready(search_until(&mut store, &config, |_| {}, pending()));
    println!("{:?} {:?}", result.capacity, result.notes);
    result
}

#[test]
fn drift_does_not_matter_if_the_slowest_operation_meets_the_objective() {
    let limits = config(10).limits;
    for (slowest, verdict) in [(9 * MS, ProbeVerdict::Passed), (11 * MS, ProbeVerdict::Marginal)] {
        let probe = probe(1000.0, Duration::from_secs(10), slowest, 100.0);
        assert_eq!(judge(&probe, &limits).verdict, verdict, "{slowest} ns");
    }
}

#[test]
fn an_undecided_rate_gets_the_time_that_it_needs() {
    for (undecided_size, longest) in [(OPEN, 60), (CLOSED, 20)] {
        let store = Stalling {
            stalls_from: 1000.0,
            decided_after: Duration::from_secs(longest),
            undecided_size,
            capacity: f64::INFINITY,
        };
        let result = search_capacity(store, 4000.0, 1600.0);
        let expected = Capacity::AtLeast { rate: 1600.0, because: Unknown::RateMax };
        assert_eq!(result.capacity, expected);
        let probes = result.probes.iter().filter(|probe| probe.rate == 1600.0);
        let lengths: Vec<f64> = probes.map(|probe| probe.seconds).collect();
        let longest = longest as f64;
        // The first probe, its repetition, and three confirmations.
        assert_eq!(lengths, [10.0, longest, longest, longest, longest]);
        let sustained = result.sustained.unwrap();
        assert_eq!((sustained.verdict, sustained.seconds), (ProbeVerdict::Passed, longest));
        assert_eq!(result.notes, Vec::<String>::new());
    }
}

#[test]
fn a_certain_failure_is_an_upper_bound_if_all_lower_rates_are_undecided() {
    let store =
        Stalling { stalls_from: 0.0, decided_after: Duration::MAX, undecided_size: OPEN, capacity: 3000.0 };
    let result = search_capacity(store, 64_000.0, 1e6);
    assert_eq!(result.capacity, Capacity::Below { rate: 3200.0 });
    assert!(result.sustained.is_none());
    let lowest = result.probes.last().unwrap().rate;
    for words in ["neither passed nor failed for certain", "were not tried"] {
        let note = result.notes.iter().find(|note| note.contains(words)).unwrap();
        assert!(note.contains(&format!("{lowest}/s")), "{note}");
    }
}

#[test]
fn an_undecided_rate_neither_passes_nor_fails() {
    // The first search begins below the stalls, the second one above the capacity.
    for (guess, fails_at) in [(4000.0, None), (64_000.0, Some(3200.0))] {
        let store = Stalling {
            stalls_from: 1000.0,
            decided_after: Duration::MAX,
            undecided_size: OPEN,
            capacity: 3000.0,
        };
        let result = search_capacity(store, guess, 1e6);
        let rate = match (result.capacity, fails_at) {
            (Capacity::AtLeast { rate, because: Unknown::Undecided }, None) => rate,
            (Capacity::Between { rate, fails_at }, Some(expected)) if fails_at == expected => rate,
            (other, _) => panic!("{other:?}"),
        };
        assert!((950.0..1000.0).contains(&rate), "{rate}");
        let note = result.notes.last().unwrap();
        assert!(
            note.contains("/s neither passed nor failed for certain") && note.contains("--max-probe-length"),
            "{note}"
        );
    }
}
