//! Whole runs against a faulty store.

use std::collections::BTreeSet;
use std::future::pending;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use engine::client::{Client, ClientOptions};
use engine::clock::RunClock;
use engine::run::{LoadConfig, Progress};
use engine::run_data::RunData;
use engine::schedule::Arrivals;
use engine::workload::Mix;
use engine::writer::{HistoryTarget, Outputs};
use record::{Event, EventKind, Function, LoadVerdict, LoopKind, Operation, Value};

use crate::common::runs::*;
use crate::common::*;

/// The length of a load that [`run_until`] stops.
const LOAD_MS_MAX: u64 = 60_000;

/// Runs a load until `is_enough` says so, however long the machine needs for that.
async fn run_until(
    client: Client,
    config: LoadConfig,
    mut is_enough: impl FnMut(&Progress) -> bool + Send,
) -> RunData {
    let enough = tokio::sync::Notify::new();
    let on_progress = |progress: &Progress| {
        if is_enough(progress) {
            enough.notify_one();
        }
    };
    let (clock, outputs) = (RunClock::start(), Outputs::in_memory());
    engine::run::run(config, client, clock, outputs, on_progress, enough.notified()).await.unwrap()
}

#[tokio::test]
async fn a_run_without_faults_has_a_complete_record() {
    let stub = Stub::start(3).await;
    let outcome = run(&stub, config(constant(500), 1000)).await;
    check_totals(&outcome);
    let load = &outcome.load;
    assert_eq!((load.kind, load.rate, load.planned), (LoopKind::Constant, Some(500.0), 500));
    assert_eq!((load.counts.ok, load.integrity_errors), (500, 0));
    assert!(!outcome.stopped && outcome.queued == 0);
    assert_eq!(outcome.lateness.as_ref().unwrap().count, 500);
    assert!(outcome.history.iter().all(|event| event.kind != EventKind::Ok || event.node.is_some()));
    let total_latency = load.intervals.iter().map(|interval| interval.latency.count).sum::<u64>();
    assert_eq!(total_latency, 500);
}

#[tokio::test]
async fn failures_of_every_kind_are_accounted_for() {
    let stub = Stub::start(3).await;
    stub.set(Fault::UnknownEvery(7));
    let (mut phase, mut began, mut before) = (0, Instant::now(), [0; 2]);
    let mut config = config(poisson(400), LOAD_MS_MAX);
    config.timeout = Duration::from_millis(300);
    let outcome = run_until(stub.client(), config, |progress| {
        // The store serves in every other phase. Each phase lasts until its effect shows in the counts, even if the machine stalls.
        let counts = [progress.counts.ok, progress.counts.failed + progress.counts.unknown];
        if began.elapsed() < Duration::from_millis(600) || counts[phase % 2] < before[phase % 2] + 100 {
            return false;
        }
        match phase {
            0 => stub.lead(100),
            1 => stub.lead(2),
            2 => stub.freeze(true),
            _ => stub.freeze(false),
        }
        (phase, began, before) = (phase + 1, Instant::now(), counts);
        phase > 4
    })
    .await;
    check_totals(&outcome);
    let load = &outcome.load;
    assert!(load.counts.ok > 0 && load.counts.failed > 0 && load.counts.unknown > 0, "{:?}", load.counts);
    assert!(load.retries > 0);
    let reads = &load.operations[&Operation::Get];
    assert_eq!(reads.counts.unknown, 0, "reads have no unknown outcome");
    let texts: BTreeSet<_> = load.operations.values().flat_map(|operation| operation.errors.keys()).collect();
    assert!(texts.iter().any(|text| text.starts_with("store reports outcome unknown")), "{texts:?}");
    let (gap, _) = load.longest_write_gap.unwrap();
    assert!(gap >= 300 * MS, "600 ms without a leader: {gap}");
}

/// Leadership moves to a node that is not among the endpoints. All operations that fail because of that have the same error text.
#[tokio::test]
async fn the_record_names_a_leader_that_is_not_among_the_endpoints() {
    let stub = Stub::start(3).await;
    let client = Client::connect(&stub.endpoints()[..2], ClientOptions::default()).unwrap();
    assert!(client.presence_of_all(TEST_TIMEOUT).await.iter().all(Result::is_ok));
    let mut config = config(constant(200), LOAD_MS_MAX);
    config.timeout = Duration::from_millis(300);
    let mut failed_before = None;
    let outcome = run_until(client, config, |progress| {
        if progress.counts.ok < 20 {
            return false;
        }
        stub.lead(2);
        progress.counts.failed >= *failed_before.get_or_insert(progress.counts.failed) + 100
    })
    .await;
    check_totals(&outcome);
    let errors = &outcome.load.total.as_ref().unwrap().errors;
    let texts = errors.keys().filter(|text| text.contains("leader"));
    let hint = unnamed_leader(2, &stub.endpoints()[2]);
    assert_eq!(texts.collect::<Vec<_>>(), [&format!("no leader reached before the deadline: {hint}")]);
}

#[tokio::test]
async fn response_time_shows_a_stall_that_service_time_hides() {
    let stub = Stub::start(1).await;
    let mut config = config(constant(300), 3000);
    // With only two in flight, the other operations wait in the generator, which only the response time includes.
    config.max_in_flight = 2;
    config.lateness_limit = TEST_TIMEOUT;
    let stall = async {
        let deadline = testkit::Deadline::start();
        let executed = || stub.cluster.executed.load(Ordering::Relaxed);
        while executed() < 300 {
            tokio::time::sleep(deadline.pause("a third of the operations", &executed())).await;
        }
        stub.freeze(true);
        // The stall itself; a longer one only adds to the difference.
        tokio::time::sleep(Duration::from_millis(1000)).await;
        stub.freeze(false);
        pending::<()>().await;
    };
    let outcome =
        engine::run::run(config, stub.client(), RunClock::start(), Outputs::in_memory(), |_| {}, stall)
            .await
            .unwrap();
    check_totals(&outcome);
    assert_eq!(outcome.load.counts.ok, 900);
    assert!(outcome.queued >= 200, "{}", outcome.queued);
    let message = format!("{} of 900 arrivals had to wait", outcome.queued);
    assert!(
        matches!(&outcome.load.verdict, LoadVerdict::Overloaded(reason) if reason.contains(&message)),
        "{:?}",
        outcome.load.verdict
    );
    for operation in [Operation::Get, Operation::Put] {
        let operation = &outcome.load.operations[&operation];
        let response = operation.response.as_ref().unwrap().p90.unwrap();
        let service = operation.service.as_ref().unwrap().p90.unwrap();
        // A third of the operations were planned during a stall of 1 s, so a tenth of all waited for at least 0.7 s.
        assert!(response >= 500 * MS, "{response}");
        assert!(response > service, "response {response}, service {service}");
    }
}

#[tokio::test]
async fn a_stall_past_the_end_leaves_unknown_and_unsent_operations() {
    let stub = Stub::start(1).await;
    stub.freeze(true);
    let mut config = config(constant(200), 500);
    config.max_in_flight = 10;
    config.drain = Duration::from_millis(100);
    let outcome = run(&stub, config).await;
    check_totals(&outcome);
    let counts = outcome.load.counts;
    assert_eq!((counts.ok, counts.unknown, counts.unsent), (0, 10, 90));
    assert!(matches!(outcome.load.verdict, LoadVerdict::TooThin(_)));
    let texts: Vec<_> =
        outcome.load.operations.values().flat_map(|operation| operation.errors.keys()).collect();
    assert!(texts.iter().all(|text| *text == "run ended first"), "{texts:?}");
    let info = outcome.history.iter().find(|event| event.kind == EventKind::Info).unwrap();
    assert!(info.error.as_ref().unwrap().contains("open for"), "{info:?}");
}

/// Runs a load, and freezes the store once there are enough operations for a verdict.
async fn run_into_stall(stub: &Stub, config: LoadConfig) -> RunData {
    let on_progress = |progress: &Progress| {
        if progress.counts.ok >= 100 {
            stub.freeze(true);
        }
    };
    let outcome = run_with(stub, config, Outputs::in_memory(), on_progress).await;
    let outcome = outcome.unwrap();
    check_totals(&outcome);
    outcome
}

#[tokio::test]
async fn an_overload_is_reported_unless_waits_are_expected() {
    let mut config = config(constant(400), 2000);
    config.max_in_flight = 10;
    config.drain = Duration::from_millis(100);
    config.lateness_limit = TEST_TIMEOUT;
    for expected in [false, true] {
        let stub = Stub::start(1).await;
        config.waits_are_expected = expected;
        let outcome = run_into_stall(&stub, config.clone()).await;
        let (unsent, waited) = (outcome.load.counts.unsent, outcome.queued);
        assert!(unsent > 0 && waited >= unsent, "{unsent} unsent, {waited} waited");
        let message = format!("{unsent} of 800 operations were never sent, and {waited} arrivals");
        match outcome.load.verdict {
            LoadVerdict::Overloaded(reason) => assert!(!expected && reason.contains(&message), "{reason}"),
            verdict => assert_eq!((expected, verdict), (true, LoadVerdict::Valid)),
        }
    }
}

/// A store that is down most of the time gives no valid results, in any type of loop.
#[tokio::test]
async fn a_stall_is_reported_in_closed_loops_and_bursts() {
    let bursts = Arrivals::Burst { size: 60, every: Duration::from_millis(200) };
    for arrivals in [Arrivals::Closed { clients: 4 }, bursts] {
        let stub = Stub::start(1).await;
        let mut config = config(arrivals, 2500);
        config.drain = Duration::from_millis(100);
        config.lateness_limit = TEST_TIMEOUT;
        let outcome = run_into_stall(&stub, config).await;
        let verdict = &outcome.load.verdict;
        assert!(
            matches!(verdict, LoadVerdict::Noisy(reason) if reason.contains("no response for")),
            "{verdict:?}"
        );
        assert_eq!(outcome.load.ok_in_time, Some(outcome.load.counts.ok));
    }
}

#[tokio::test]
async fn a_stopped_run_is_drained_and_complete() {
    let stub = Stub::start(1).await;
    let stop = async { until(|| stub.executed() >= 50).await };
    let long = config(poisson(300), 3_600_000);
    let outcome =
        engine::run::run(long, stub.client(), RunClock::start(), Outputs::in_memory(), |_| {}, stop)
            .await
            .unwrap();
    check_totals(&outcome);
    assert!(outcome.stopped);
    assert!(outcome.load.counts.ok >= 50);
    // Operations that were due at the last moment are not sent; those in flight are drained.
    assert_eq!((outcome.load.counts.failed, outcome.load.counts.unknown), (0, 0));
}

#[tokio::test]
async fn a_closed_loop_keeps_its_clients_busy_and_has_no_response_time() {
    let stub = Stub::start(1).await;
    let outcome =
        run_until(stub.client(), config(Arrivals::Closed { clients: 4 }, LOAD_MS_MAX), |progress| {
            progress.counts.ok > 4
        })
        .await;
    check_totals(&outcome);
    let load = &outcome.load;
    assert_eq!((load.kind, load.rate, outcome.lateness.is_none()), (LoopKind::Closed, None, true));
    assert!(load.counts.ok > 4);
    assert!(load.operations.values().all(|operation| operation.response.is_none()));
    assert_eq!(outcome.next_process, 4);
}

#[tokio::test]
async fn an_unknown_outcome_retires_its_process() {
    let stub = Stub::start(1).await;
    stub.set(Fault::UnknownEvery(2));
    let mut config = config(Arrivals::Closed { clients: 1 }, LOAD_MS_MAX);
    config.workload.mix = Mix::new([(Function::Write, 1)]).unwrap();
    let outcome = run_until(stub.client(), config, |progress| progress.counts.unknown > 2).await;
    check_totals(&outcome);
    let unknown = outcome.load.counts.unknown;
    assert!(unknown > 2);
    let used: BTreeSet<_> = outcome.history.iter().map(|event| event.process).collect();
    assert!(used.len() as u64 >= unknown && used.len() as u64 <= unknown + 1);
}

#[tokio::test]
async fn the_same_seed_gives_the_same_operations() {
    let mut invocations = Vec::new();
    let config = config(constant(200), 500);
    for _ in 0..2 {
        let stub = Stub::start(1).await;
        let outcome = run(&stub, config.clone()).await;
        // Sorting removes the effects of concurrency.
        let mut invoked: Vec<_> = outcome
            .history
            .iter()
            .filter(|event| event.kind == EventKind::Invoke)
            .map(|event| match &event.value {
                Value::Pair(_, new) => (event.f, event.key.clone(), new.clone()),
                Value::One(new) => (event.f, event.key.clone(), Some(new.clone())),
                Value::Absent | Value::List(_) => (event.f, event.key.clone(), None),
            })
            .collect();
        invoked.sort();
        invocations.push(invoked);
    }
    assert_eq!(invocations[0].len(), 100);
    assert_eq!(invocations[0], invocations[1]);
}

#[tokio::test]
async fn a_value_of_another_key_is_an_integrity_error_and_stays_in_the_history() {
    let stub = Stub::start(1).await;
    for n in 0..8 {
        assert!(stub.client().put(&format!("k{n}"), "planted", Instant::now() + TEST_TIMEOUT).await.is_ok());
    }
    stub.set(Fault::WrongKey);
    let mut config = config(constant(200), 500);
    config.workload.mix = Mix::new([(Function::Write, 1), (Function::Read, 1)]).unwrap();
    let outcome = run(&stub, config).await;
    check_totals(&outcome);
    let reads = outcome.load.operations[&Operation::Get].counts.ok;
    assert!(reads > 0);
    assert_eq!(outcome.load.integrity_errors, reads);
    let read = |event: &&Event| event.f == Function::Read && event.kind == EventKind::Ok;
    for event in outcome.history.iter().filter(read) {
        let Value::One(value) = &event.value else { panic!("{event:?}") };
        assert!(value == "planted" || value.len() == 64, "expected the whole corrupt value: {value}");
    }
}

#[tokio::test]
async fn the_warm_up_is_only_in_the_history() {
    let stub = Stub::start(1).await;
    let mut config = config(constant(200), 500);
    config.warmup = Duration::from_millis(250);
    let outcome = run(&stub, config).await;
    check_totals(&outcome);
    assert_eq!((outcome.warmup.ok, outcome.load.planned), (50, 100));
    assert_eq!(outcome.load.intervals[0].start, outcome.plan_start + 250 * MS);
}

#[tokio::test]
async fn answers_to_the_warm_up_count_in_the_throughput() {
    let stub = Stub::start(1).await;
    let warmup = Duration::from_millis(200);
    let mut config = config(Arrivals::Closed { clients: 8 }, LOAD_MS_MAX);
    config.warmup = warmup;
    let outcome = run_until(stub.client(), config, |progress| {
        stub.freeze(progress.elapsed <= warmup);
        progress.counts.ok > 20
    })
    .await;
    let (all, during) = (outcome.warmup.ok + outcome.load.counts.ok, outcome.load.ok_in_time);
    assert!(
        during >= Some(all - 8),
        "only the last operation of each client is drained: {during:?} of {all}"
    );
}

#[tokio::test]
async fn compare_and_swap_expects_the_last_seen_value() {
    let stub = Stub::start(1).await;
    let mut config = config(Arrivals::Closed { clients: 2 }, LOAD_MS_MAX);
    config.workload.mix = Mix::new([(Function::Cas, 1)]).unwrap();
    config.workload.keys = 1;
    let outcome = run_until(stub.client(), config, |progress| progress.counts.ok > 20).await;
    check_totals(&outcome);
    let ended = check_history(&outcome.history);
    assert!(ended["ok"] > 2, "{ended:?}");
    assert!(outcome.load.longest_write_gap.is_some());
}

/// Runs a load on a target that responds immediately, and stops it at this report of its progress.
async fn run_without_store(arrivals: Arrivals, last_report: u32) -> RunData {
    let none: [&str; 0] = [];
    let target = std::sync::Arc::new(stores::null::Null);
    let client = Client::of(target, &none, ClientOptions::default()).unwrap();
    let mut config = config(arrivals, 3_600_000);
    config.workload.mix = Mix::new([(Operation::Put, 1)]).unwrap();
    let outputs = Outputs { history: HistoryTarget::Discard, ..Outputs::in_memory() };
    let (stop, stopped) = tokio::sync::oneshot::channel();
    let (mut stop, mut reports) = (Some(stop), 0);
    let on_progress = |_: &Progress| {
        reports += 1;
        if reports == last_report {
            let _ = stop.take().unwrap().send(());
        }
    };
    let stopping = async {
        let _ = stopped.await;
    };
    engine::run::run(config, client, RunClock::start(), outputs, on_progress, stopping).await.unwrap()
}

#[tokio::test]
async fn a_closed_loop_starts_nothing_after_its_end() {
    let none: [&str; 0] = [];
    let target = std::sync::Arc::new(stores::null::Null);
    let client = Client::of(target, &none, ClientOptions::default()).unwrap();
    let (config, clock) = (config(Arrivals::Closed { clients: 1 }, 5), RunClock::start());
    let outcome = engine::run::run(config, client, clock, Outputs::in_memory(), |_| {}, pending()).await;
    let outcome = outcome.unwrap();
    let end = outcome.plan_start + 5 * MS;
    let begun = outcome.history.iter().filter(|event| event.kind == EventKind::Invoke);
    // The clock is read just before each operation.
    assert!(begun.filter(|event| event.time >= end).count() <= 1);
}

/// More arrivals are due than the driver can process; it must still stop on request.
#[tokio::test]
async fn a_run_with_an_impossible_rate_can_be_stopped() {
    let outcome = run_without_store(constant(1_000_000_000), 1).await;
    assert!(outcome.stopped);
    assert!(outcome.load.planned < 3_600_000_000_000);
}

/// With a target that responds immediately, the driver always has operations to start. It must still report its
/// progress and stop on request.
#[tokio::test]
async fn a_run_with_an_immediate_target_reports_and_can_be_stopped() {
    let outcome = run_without_store(Arrivals::Closed { clients: 64 }, 3).await;
    assert!(outcome.stopped && outcome.load.counts.ok > 0);
    assert_eq!(outcome.load.planned, outcome.load.counts.total());
}
