//! Searches and sweeps on simulated servers of known capacity.

use std::future::{Future, pending};
use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use super::algorithm::{BLIND_LOOKS_MAX, CONFIRMATIONS, RECOVERY_TRIES_MAX, SearchResult};
use super::probe::{ProbeVerdict, backlog_growth, judge};
use super::simulated::{Server, mm1_limit};
use super::*;

mod undecided;

fn seed() -> u64 {
    testkit::seed_or(1)
}

/// Polls a future that is ready at once, like those of a simulation.
fn poll_ready<T>(future: impl Future<Output = T>) -> T {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => result,
        Poll::Pending => panic!("a simulated probe waited"),
    }
}

/// p99 < 10 ms, with probes of this length. Longer probes can confirm rates closer to the limit.
fn config(seconds: u64) -> SearchConfig {
    SearchConfig {
        guess: 4000.0,
        precision: 0.02,
        // Short probes near the limit contradict each other, and each contradiction costs a round.
        probes_max: 100,
        length_min: Duration::from_secs(seconds),
        length_max: Duration::from_secs(seconds),
        ..SearchConfig::new(vec!["response:p99<10ms".parse().unwrap()])
    }
}

fn run(server: &mut Server, config: &SearchConfig) -> SearchResult {
    config.check().unwrap();
    let (mut begun, mut ended) = (0, 0);
    let watch = |step: Step<'_>| match step {
        Step::Begins { .. } => begun += 1,
        Step::Ended(_) => ended += 1,
    };
    let result = poll_ready(search_until(server, config, watch, pending()));
    let Ok(result) = result;
    assert_eq!((begun, ended), (server.probes, result.probes.len()));
    for probe in &result.probes {
        println!("{:?} {} {:?} {:?}", probe.purpose, probe.rate, probe.verdict, probe.reasons);
    }
    println!("{:?} {:?}", result.capacity, result.notes);
    result
}

/// Rates that only just fail may be undecided.
#[track_caller]
fn assert_capacity(result: &SearchResult, truth: f64, within: f64) {
    let (Capacity::Exactly { rate, fails_at } | Capacity::Between { rate, fails_at }) = result.capacity
    else {
        panic!("{:?}", result.capacity);
    };
    assert!((rate / truth - 1.0).abs() < within, "{rate} instead of {truth}");
    // Without undecided rates, the gap is as narrow as requested. Otherwise, a clear overload still fails.
    let most = match result.capacity {
        Capacity::Exactly { .. } => rate * 1.021,
        _ => truth * 1.3,
    };
    assert!(rate < fails_at && fails_at < most, "{fails_at} for {truth}");
    let sustained = result.sustained.as_ref().unwrap();
    assert!((sustained.rate / rate - 0.9).abs() < 0.001);
    assert_eq!(sustained.verdict, ProbeVerdict::Passed, "{:?}", sustained.reasons);
    let confirmations =
        result.probes.iter().filter(|probe| probe.purpose == Purpose::Confirm && probe.rate == rate);
    assert!(confirmations.count() >= CONFIRMATIONS);
}

#[test]
#[ignore = "takes long: `cargo test-proofs` runs it"]
fn long_proof_mm1_capacity_is_found_within_five_percent() {
    let mut server = Server::new(3000.0, true, seed());
    let result = run(&mut server, &config(400));
    assert_capacity(&result, mm1_limit(3000.0, 0.01), 0.05);
}

#[test]
#[ignore = "takes long: `cargo test-proofs` runs it"]
fn long_proof_md1_capacity_is_found_within_five_percent() {
    let mut server = Server::new(2000.0, false, seed());
    // The service takes 0.5 ms of the 10 ms response time.
    let late = |rate: f64| 1.0 - md1_waiting(2000.0, rate, 0.0095);
    let (mut low, mut high) = (1000.0, 1999.0);
    while high - low > 0.1 {
        let middle = f64::midpoint(low, high);
        if late(middle) < 0.01 {
            low = middle;
        } else {
            high = middle;
        }
    }
    assert_capacity(&run(&mut server, &config(400)), low, 0.05);
}

/// P(waiting time ≤ `seconds`) of an M/D/1 queue (Erlang 1909; Iversen and Staalhagen, *Waiting Time Distribution in M/D/1 Queueing
/// Systems*, Electronics Letters 35, 1999).
fn md1_waiting(capacity: f64, rate: f64, seconds: f64) -> f64 {
    let rho = rate / capacity;
    let steps = (seconds * capacity).floor() as u32;
    let mut factorial = 1.0;
    let mut sum = 0.0;
    for k in 0..=steps {
        factorial *= f64::from(k.max(1));
        let x = rho * (f64::from(k) - seconds * capacity);
        sum += x.powi(k as i32) / factorial * (-x).exp();
    }
    (1.0 - rho) * sum
}

#[test]
fn noise_has_little_effect() {
    let mut server = Server::new(3000.0, true, seed());
    server.noise = 0.02;
    assert_capacity(&run(&mut server, &config(60)), mm1_limit(3000.0, 0.01), 0.1);
}

#[test]
fn a_probe_disturbed_by_background_load_is_corrected() {
    // The rates are 200, 400, 800, 1600 and 3200. The fourth is disturbed, which would end the search near 1600.
    let mut server = Server::new(3000.0, true, seed());
    server.disturbed = vec![3];
    let result = run(&mut server, &config(30));
    assert_capacity(&result, mm1_limit(3000.0, 0.01), 0.12);
    assert!(
        result.notes.iter().any(|note| note.contains("1600/s failed once and then passed")),
        "{:?}",
        result.notes
    );
}

#[test]
fn a_cliff_is_found_at_its_edge() {
    let mut server = Server::new(5000.0, true, seed());
    server.cliff = Some(2500.0);
    let result = run(&mut server, &config(30));
    assert_capacity(&result, 2500.0, 0.05);
    assert!(
        result.probes.iter().any(|probe| probe.reasons.iter().any(|reason| reason.contains("backlog grew")))
    );
}

#[test]
fn errors_are_a_limit_too() {
    let mut server = Server::new(5000.0, true, seed());
    server.errors_above = Some((3000.0, 0.01));
    let result = run(&mut server, &config(30));
    assert_capacity(&result, 3000.0, 0.05);
    assert!(
        result
            .probes
            .iter()
            .any(|probe| { probe.reasons.iter().any(|reason| reason.contains("failed (limit")) })
    );
}

#[test]
fn a_generator_limit_gives_only_a_lower_bound() {
    let mut server = Server::new(5000.0, true, seed());
    server.generator_limit = Some(1500.0);
    let result = run(&mut server, &config(30));
    let Capacity::AtLeast { rate, because } = result.capacity else { panic!("{:?}", result.capacity) };
    assert_eq!(because, Unknown::GeneratorBound);
    assert!((1425.0..=1500.0).contains(&rate), "{rate}");

    let mut server = Server::new(5000.0, true, seed());
    server.generator_limit = Some(0.0);
    let result = run(&mut server, &config(30));
    assert_eq!(result.capacity, Capacity::Unknown { because: Unknown::GeneratorBound });
    assert!(result.sustained.is_none());
}

#[test]
fn a_search_waits_for_recovery_and_notes_if_it_fails() {
    let mut server = Server::new(3000.0, true, seed());
    server.recovery_probes = 3;
    let result = run(&mut server, &config(30));
    assert_capacity(&result, mm1_limit(3000.0, 0.01), 0.12);
    assert!(result.probes.iter().filter(|probe| probe.purpose == Purpose::Recovery).count() >= 3);
    assert!(!result.notes.iter().any(|note| note.contains("had not recovered")), "{:?}", result.notes);

    let mut server = Server::new(3000.0, true, seed());
    server.recovery_probes = 1000;
    let result = run(&mut server, &config(30));
    assert!(result.notes.iter().any(|note| note.contains("had not recovered")), "{:?}", result.notes);
}

#[test]
fn recovery_checks_end_if_the_generator_is_the_limit() {
    let mut server = Server::new(3000.0, true, seed());
    (server.recovery_probes, server.generator_degrades) = (1000, true);
    let result = run(&mut server, &config(30));
    let looks = |record: &ProbeRecord| record.purpose == Purpose::Recovery;
    let longest = result.probes.chunk_by(|a, b| looks(a) == looks(b));
    let longest = longest.filter(|run| looks(&run[0])).map(<[_]>::len).max();
    assert_eq!(longest, Some(BLIND_LOOKS_MAX));
    assert!(
        result.notes.iter().any(|note| note.contains("fell behind in the recovery checks")),
        "{:?}",
        result.notes
    );
}

#[test]
fn searches_end_for_slow_and_fast_stores_and_small_budgets() {
    let mut slow = Server::new(50.0, true, seed());
    let config = SearchConfig { rate_min: 20.0, ..config(30) };
    let result = run(&mut slow, &config);
    assert!(
        matches!(result.capacity, Capacity::Below { rate } if (20.0..40.0).contains(&rate)),
        "{:?}",
        result.capacity
    );

    let mut fast = Server::new(1e6, true, seed());
    let limited = SearchConfig { rate_max: 1000.0, ..config.clone() };
    let expected = Capacity::AtLeast { rate: 1000.0, because: Unknown::RateMax };
    assert_eq!(run(&mut fast, &limited).capacity, expected);

    let mut server = Server::new(3000.0, true, seed());
    let small_budget = SearchConfig { probes_max: 3, ..config };
    let result = run(&mut server, &small_budget);
    assert_eq!(result.capacity, Capacity::AtLeast { rate: 800.0, because: Unknown::ProbesUsed });
    assert_eq!(server.probes, 4);
}

/// Probes of one second, or at most two.
fn short() -> SearchConfig {
    SearchConfig {
        guess: 2000.0,
        length_min: Duration::from_secs(1),
        length_max: Duration::from_secs(2),
        ..config(30)
    }
}

#[test]
fn short_probes_start_at_a_rate_with_enough_operations() {
    let mut server = Server::new(1e6, true, seed());
    let limited = SearchConfig { rate_max: 8000.0, probes_max: 6, ..short() };
    let result = run(&mut server, &limited);
    let expected = Capacity::AtLeast { rate: 8000.0, because: Unknown::RateMax };
    assert_eq!(result.capacity, expected);
    assert!(result.probes.iter().all(|probe| probe.verdict == ProbeVerdict::Passed));
    assert!(result.notes.iter().any(|note| note.contains("--max-probes")));

    // The same applies to long probes with a low guess.
    let mut server = Server::new(1e6, true, seed());
    let low =
        SearchConfig { guess: 200.0, rate_max: 100.0, ..SearchConfig::new(config(30).limits.objectives) };
    let result = run(&mut server, &low);
    let expected = Capacity::AtLeast { rate: 100.0, because: Unknown::RateMax };
    assert_eq!(result.capacity, expected);
}

#[test]
fn a_failure_at_the_lowest_conclusive_rate_is_an_upper_bound() {
    let mut slow = Server::new(400.0, true, seed());
    let result = run(&mut slow, &short());
    let Capacity::Below { rate } = result.capacity else {
        panic!("{:?}", result.capacity);
    };
    let failed = |probe: &ProbeRecord| probe.rate == rate && probe.verdict == ProbeVerdict::Failed;
    assert!(result.probes.iter().any(failed), "{rate} was measured");
    let note = result.notes.last().unwrap();
    assert!(note.contains("were not tried") && note.contains("--max-probe-length"), "{note}");
}

#[test]
fn rare_operations_need_longer_probes_and_higher_rates() {
    // 600/s gives 60 operations of the type in one second; 6000/s gives 1200 in two.
    let mut server = Server::new(20_000.0, true, seed());
    server.one_in = 10;
    let result = run(&mut server, &short());
    let thin = |probe: &&ProbeRecord| probe.verdict == ProbeVerdict::TooThin;
    assert!(result.probes.iter().any(|probe| thin(&probe) && probe.seconds == 2.0));
    assert!(result.probes.iter().all(|probe| probe.purpose != Purpose::Descend));
    let (Capacity::Exactly { rate, .. } | Capacity::Between { rate, .. } | Capacity::AtLeast { rate, .. }) =
        result.capacity
    else {
        panic!("{:?}", result.capacity);
    };
    assert!(rate > 6000.0, "{rate}");

    let mut server = Server::new(20_000.0, true, seed());
    server.one_in = 10;
    let limited = SearchConfig { rate_max: 2000.0, ..short() };
    let result = run(&mut server, &limited);
    let expected = Capacity::Unknown { because: Unknown::TooThin };
    assert_eq!(result.capacity, expected);
    assert!(result.sustained.is_none());
    assert!(result.notes.iter().any(|note| note.contains("1000 operations")), "{:?}", result.notes);
}

#[test]
fn an_objective_without_data_is_not_the_fault_of_the_store() {
    for objective in ["errors{op=delete}:rate<1%", "response{op=delete}:max<1s"] {
        let mut server = Server::new(3000.0, true, seed());
        let unmeasured = SearchConfig {
            limits: SearchConfig::new(vec![objective.parse().unwrap()]).limits,
            rate_max: 1000.0,
            ..config(30)
        };
        let expected = Capacity::Unknown { because: Unknown::TooThin };
        assert_eq!(run(&mut server, &unmeasured).capacity, expected, "{objective}");
    }
}

#[test]
#[ignore = "takes long: `cargo test-proofs` runs it"]
fn long_proof_the_budget_excludes_recovery_checks_and_the_final_probe() {
    for probes_max in 1..30 {
        let mut server = Server::new(3000.0, true, seed());
        server.generator_limit = Some(1500.0);
        let result = run(&mut server, &SearchConfig { probes_max, ..config(30) });
        let apart = [Purpose::Recovery, Purpose::Sustained];
        let made = result.probes.iter().filter(|probe| !apart.contains(&probe.purpose));
        assert!(made.count() <= probes_max, "{probes_max}");
        // 200, 400 and 800 pass; the fourth probe and its repetition reach the generator's limit.
        if probes_max >= 5 {
            assert!(
                matches!(result.capacity, Capacity::AtLeast { because: Unknown::GeneratorBound, .. }),
                "{probes_max}: {:?}",
                result.capacity
            );
        }
    }
}

#[test]
fn a_search_ends_even_if_the_store_is_erratic() {
    for stream in 0..6 {
        let mut server = Server::new(2000.0, true, seed() + stream);
        server.noise = 0.9;
        server.recovery_probes = stream as usize;
        let config = SearchConfig { length_min: Duration::from_secs(2), probes_max: 40, ..config(30) };
        run(&mut server, &config);
        // A round of confirmations that began within the budget is completed: three, their repetitions, and the final
        // probe.
        let limit = (config.probes_max + CONFIRMATIONS + 2) * (1 + RECOVERY_TRIES_MAX);
        assert!(server.probes <= limit, "{}", server.probes);
    }
}

#[test]
fn invalid_parameters_are_rejected() {
    let wrong = |change: fn(&mut SearchConfig)| {
        let mut config = config(30);
        change(&mut config);
        config.check().unwrap_err().to_string()
    };
    assert!(wrong(|c| c.limits.objectives.clear()).contains("--threshold"));
    assert!(wrong(|c| c.precision = 0.0).contains("precision"));
    assert!(wrong(|c| c.guess = f64::NAN).contains("above zero"));
    assert!(wrong(|c| c.rate_max = 0.5).contains("lowest rate is above"));
    assert!(wrong(|c| c.length_max = Duration::ZERO).contains("shortest probe"));
    assert!(wrong(|c| c.probes_max = 0).contains("probe"));
    let thin = wrong(|c| c.rate_max = 20.0);
    for words in ["needs 1000 operations", "about 600 in 30 s", "--max-probe-length", "--max-rate"] {
        assert!(thin.contains(words), "{thin}");
    }
    let windows = wrong(|c| {
        c.limits.objectives = vec!["response:p99<10ms over 1s".parse().unwrap()];
        c.rate_max = 900.0;
    });
    assert!(windows.contains("`over`"), "{windows}");
}

#[test]
fn only_significant_growth_of_a_backlog_counts() {
    let line = |slope: f64| -> Vec<(f64, f64)> {
        (0..200).map(|i| (f64::from(i), slope * f64::from(i) + f64::from(i * 7 % 5))).collect()
    };
    assert!(backlog_growth(&line(2.0)).is_some_and(|growth| (1.9..2.1).contains(&growth)));
    assert_eq!(backlog_growth(&line(0.0)), None);
    assert_eq!(backlog_growth(&line(-2.0)), None);
    assert_eq!(backlog_growth(&[]), None);
    // A single stall is not growth.
    let mut stalled = line(0.0);
    stalled[90..130].iter_mut().for_each(|point| point.1 += 1000.0);
    assert_eq!(backlog_growth(&stalled), None);
}

#[test]
fn an_ascending_sweep_ends_after_two_rates_beyond_the_capacity() {
    let mut server = Server::new(2000.0, true, seed());
    let (rates, limits) = ([500.0, 1000.0, 4000.0, 8000.0, 16_000.0], config(30).limits);
    let (length, never) = (Duration::from_secs(5), std::future::pending());
    let Ok(sweep) =
        poll_ready(sweep_while(&mut server, &rates, length, &limits, |_| {}, never, is_below_saturation));
    assert_eq!((sweep.probes.len(), sweep.interrupted), (4, false));
}

#[test]
fn a_sweep_gives_a_sorted_curve_and_its_knee() {
    let rates = geometric(200.0, 1900.0, 9);
    let order = order(&rates, 3, seed());
    let mut server = Server::new(2000.0, true, seed());
    let limits = config(30).limits;
    let Ok(sweep) = poll_ready(sweep_while(
        &mut server,
        &order,
        Duration::from_secs(20),
        &limits,
        |_| {},
        pending(),
        |_| true,
    ));
    assert_eq!(sweep.points.iter().map(|point| point.rate).collect::<Vec<_>>(), rates);
    assert_eq!((sweep.probes.len(), server.probes), (27, 27));
    for pair in sweep.points.windows(2) {
        assert!(pair[0].p99 < pair[1].p99 && pair[0].p50 < pair[1].p50, "{pair:?}");
    }
    for point in &sweep.points {
        let p99 = record::statistic::Point::Percentile(990_000);
        assert_eq!(sweep.latency(point.rate, p99), point.p99);
    }
    // The power of an M/M/1 queue is proportional to rate · (capacity - rate), with its maximum at half the capacity.
    let knee = sweep.knee.unwrap();
    assert!((750.0..1300.0).contains(&knee), "{knee}");
    assert_eq!(sweep.points[0].verdict, ProbeVerdict::Passed);
    assert_eq!(sweep.points[8].verdict, ProbeVerdict::Failed);
    assert!(!sweep.points[8].reasons.is_empty());
    // The lower half of the curve has no knee.
    assert_eq!(super::sweep::knee(&sweep.points[..3]), None);
    assert_eq!(super::sweep::knee(&[]), None);
}

#[test]
fn each_repetition_is_shuffled_and_the_order_depends_only_on_the_seed() {
    let rates = geometric(1000.0, 20_000.0, 8);
    assert_eq!((rates.len(), rates[0], rates[7]), (8, 1000.0, 20_000.0));
    assert!(rates.windows(2).all(|pair| (pair[1] / pair[0] - 20_f64.powf(1.0 / 7.0)).abs() < 1e-9));
    assert_eq!(geometric(5.0, 9.0, 1), vec![5.0]);
    let order = order(&rates, 2, 42);
    assert_eq!(order, super::order(&rates, 2, 42));
    assert_ne!(order, super::order(&rates, 2, 43));
    assert_ne!(order[..8], order[8..]);
    for round in order.chunks(8) {
        let mut sorted = round.to_vec();
        sorted.sort_by(f64::total_cmp);
        assert_eq!(sorted, rates);
    }
}
