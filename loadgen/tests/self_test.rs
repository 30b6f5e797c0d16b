//! End-to-end accuracy of plan, recorder and percentiles, against simulated servers with known behaviour. Virtual time
//! makes the tests independent of the machine.

use std::time::Duration;

use engine::recorder::{Class, Ended, Recorder};
use engine::schedule::{Arrivals, Rate};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use rand_distr::{Distribution, Exp1};
use record::{Operation, OutcomeKind, Percentiles};
use testkit::seed_or;

const MS: u64 = 1_000_000;
const S: u64 = 1_000 * MS;
const SEED: u64 = 20_151_223;

fn ok(planned: u64, first: u64, done: u64) -> Ended {
    Ended {
        operation: Operation::Put,
        planned,
        first,
        done,
        class: Class::Ok,
        outcome: OutcomeKind::Ok,
        error: None,
        acknowledged_write: true,
        term: None,
        redirects: 0,
        retries: 0,
        answered_after: Some(done - first),
        refused: Vec::new(),
        parts: None,
    }
}

/// Response and service times of a run against a server: `serve` maps an arrival to the start and the end of its
/// operation.
fn run(
    arrivals: &Arrivals,
    length: Duration,
    seed: u64,
    mut serve: impl FnMut(u64) -> (u64, u64),
) -> [Percentiles; 2] {
    let plan = arrivals.schedule(length, seed).unwrap();
    let mut recorder = Recorder::new(true, 0, S);
    let mut end = 0;
    for arrival in plan {
        recorder.planned(arrival.at, 0);
        let (first, done) = serve(arrival.at);
        recorder.ended(&ok(arrival.at, first, done));
        end = end.max(done);
    }
    let totals = recorder.finish(length.as_nanos() as u64, end + 1);
    let put = &totals.summary.operations[&Operation::Put];
    [put.response.clone().unwrap(), put.service.clone().unwrap()]
}

fn assert_near(value: u64, expected_ms: f64, tolerance: f64) {
    let value = value as f64 / MS as f64;
    let off = (value - expected_ms).abs() / expected_ms;
    assert!(off <= tolerance, "{value} ms is not {expected_ms} ms");
}

/// A server is frozen for S in a run of T. If all operations can be in flight at once, the share (S - x) / T of them
/// waits for longer than x, so the quantile q is S - (1 - q) T.
#[test]
fn a_frozen_server_gives_the_expected_percentiles() {
    let (length, frozen_from, frozen) = (Duration::from_secs(30), 10 * S, 1_400 * MS);
    let thaw = frozen_from + frozen;
    let serve = |at: u64| {
        let is_frozen = (frozen_from..thaw).contains(&at);
        (at, if is_frozen { thaw } else { at + MS / 5 })
    };
    for arrivals in [
        Arrivals::Constant { rate: Rate::per_second(2000) },
        Arrivals::Poisson { rate: Rate::per_second(2000) },
    ] {
        let [response, _] = run(&arrivals, length, seed_or(SEED), serve);
        assert_near(response.p99.unwrap(), 1_100.0, 0.05);
        assert_near(response.p999.unwrap(), 1_370.0, 0.05);
        assert!(response.p50.unwrap() <= MS / 4);
    }
}

/// The same server, with one operation at a time: almost all service times are short, and only the response time shows
/// what users experience.
#[test]
fn sequential_requests_hide_the_stall_from_the_service_time_only() {
    let (frozen_from, thaw) = (10 * S, 11 * S + 400 * MS);
    let mut free = 0;
    let serve = |at: u64| {
        let first = free.max(at);
        free = if (frozen_from..thaw).contains(&first) { thaw } else { first + MS / 5 };
        (first, free)
    };
    let constant = Arrivals::Constant { rate: Rate::per_second(1000) };
    let [response, service] = run(&constant, Duration::from_secs(30), 0, serve);
    assert!(service.p999.unwrap() <= MS, "{service:?}");
    assert!(response.p99.unwrap() > 1_000 * MS, "{response:?}");
}

/// M/M/1 queue: response times are exponential with the mean 1 / (mu - lambda).
#[test]
#[ignore = "takes long: `cargo test-proofs` runs it"]
fn long_proof_an_mm1_queue_has_the_theoretical_response_times() {
    const MU: f64 = 1000.0;
    for (load, tolerance) in [(0.5, 0.04), (0.8, 0.12)] {
        let lambda = MU * load;
        let mut rng = ChaCha8Rng::seed_from_u64(seed_or(SEED) ^ 7);
        let mut free = 0.0_f64;
        let serve = |at: u64| {
            let work: f64 = Exp1.sample(&mut rng);
            free = free.max(at as f64) + work / MU * 1e9;
            (at, free as u64)
        };
        let poisson = Arrivals::Poisson { rate: Rate::per_second(lambda as u64) };
        let [response, _] = run(&poisson, Duration::from_secs(2000), seed_or(SEED), serve);
        let mean_ms = 1000.0 / (MU - lambda);
        assert_near(response.mean.unwrap() as u64, mean_ms, tolerance);
        assert_near(response.p50.unwrap(), mean_ms * 2_f64.ln(), tolerance);
        assert_near(response.p99.unwrap(), mean_ms * 100_f64.ln(), tolerance * 2.0);
        // Response times are autocorrelated, the more so the higher the load, and the confidence intervals must reflect
        // that.
        let confidence = response.confidence.unwrap();
        let ess_ratio = confidence.effective_count / response.count as f64;
        assert!(ess_ratio < if load > 0.7 { 0.05 } else { 0.4 }, "{ess_ratio}");
    }
}

/// Failed operations do not count in the response time, and cannot improve the percentiles of all planned operations.
#[test]
fn failures_make_the_percentiles_of_the_plan_infinite() {
    let constant = Arrivals::Constant { rate: Rate::per_second(1000) };
    let plan = constant.schedule(Duration::from_secs(10), 0).unwrap();
    let mut recorder = Recorder::new(true, 0, S);
    for arrival in plan {
        recorder.planned(arrival.at, 0);
        let mut ended = ok(arrival.at, arrival.at, arrival.at + 5 * MS);
        if arrival.number % 50 == 0 {
            (ended.class, ended.outcome) = (Class::Failed, OutcomeKind::Unavailable);
            (ended.done, ended.answered_after, ended.acknowledged_write) =
                (arrival.at + MS / 10, None, false);
        }
        recorder.ended(&ended);
    }
    let totals = recorder.finish(10 * S, 10 * S + 5 * MS);
    let put = &totals.summary.operations[&Operation::Put];
    assert_near(put.response.as_ref().unwrap().p50.unwrap(), 5.0, 0.01);
    let scheduled = put.scheduled.as_ref().unwrap();
    assert_near(scheduled.p50.unwrap(), 5.0, 0.01);
    assert_eq!(scheduled.p99, None, "two in a hundred failed");
    let failed = &put.outcomes[&OutcomeKind::Unavailable];
    assert_eq!(failed.count, 200);
    assert_near(failed.latency.p50.unwrap(), 0.1, 0.01);
}
