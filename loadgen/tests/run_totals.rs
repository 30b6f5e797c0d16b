//! What counts as part of the measured time.

use std::future::ready;
use std::time::Duration;

use engine::clock::RunClock;
use engine::run::LoadError;
use engine::schedule::Arrivals;
use engine::workload::Mix;
use engine::writer::Outputs;
use record::{Load, Operation};

use crate::common::runs::*;
use crate::common::*;

fn endpoint_totals(load: &Load) -> (u64, u64, u64) {
    load.endpoints.iter().fold((0, 0, 0), |(attempts, redirects, retries), endpoint| {
        (attempts + endpoint.attempts, redirects + endpoint.redirects, retries + endpoint.retries)
    })
}

#[tokio::test]
async fn endpoint_totals_exclude_the_warm_up() {
    let stub = Stub::start(1).await;
    let mut config = config(constant(400), 500);
    config.warmup = Duration::from_millis(500);
    let outcome = run(&stub, config).await;
    check_totals(&outcome);
    let load = &outcome.load;
    assert_eq!((load.planned, outcome.warmup.total()), (200, 200));
    let (attempts, ..) = endpoint_totals(load);
    assert_eq!(load.attempts, attempts);
    assert_eq!(attempts, 200);
}

#[tokio::test]
async fn every_interval_is_reported_including_the_last() {
    let stub = Stub::start(1).await;
    let mut config = config(constant(400), 1000);
    config.interval = Duration::from_millis(300);
    let (mut planned, mut reports) = (0, 0);
    let outcome = run_with(&stub, config, Outputs::in_memory(), |progress| {
        reports += 1;
        assert!(reports > 1 || progress.planned == 0, "the first report comes at the start");
        planned += progress.closed.iter().map(|slice| slice.planned).sum::<u64>();
    })
    .await
    .unwrap();
    assert_eq!((planned, outcome.load.planned), (400, 400));
}

#[tokio::test]
async fn both_parts_of_a_read_modify_write_are_counted() {
    let stub = Stub::start(1).await;
    let mut config = config(Arrivals::Closed { clients: 4 }, 300);
    config.workload.mix = Mix::new([(Operation::Rmw, 1)]).unwrap();
    stub.set(Fault::OverloadedFor(7));
    let outcome = run(&stub, config).await;
    let load = &outcome.load;
    assert_eq!(load.planned, load.counts.ok);
    let (attempts, redirects, retries) = endpoint_totals(load);
    assert!(retries >= 7, "{retries}");
    assert_eq!((load.redirects, load.retries), (redirects, retries));
    assert_eq!(attempts, 2 * load.planned + redirects + retries);
    // The successful read counts as an attempt, too.
    let measured = load.operations[&Operation::Rmw].attempt.as_ref().unwrap();
    assert!(measured.count >= load.planned, "{measured:?}");
}

#[tokio::test]
async fn a_run_can_be_stopped_during_the_preload() {
    let stub = Stub::start(1).await;
    let client = stub.client();
    stub.freeze(true);
    let mut config = config(constant(100), 100);
    config.preload = true;
    let (clock, outputs) = (RunClock::start(), Outputs::in_memory());
    let never = |_: &engine::run::Progress| panic!("progress without a load");
    let stopped = engine::run::run(config, client, clock, outputs, never, ready(())).await;
    assert!(matches!(stopped, Err(LoadError::StoppedEarly)), "{stopped:?}");
}

#[tokio::test]
async fn excessive_durations_are_rejected() {
    let stub = Stub::start(1).await;
    let age = Duration::from_secs(400 * 24 * 3600);
    let with = |change: fn(&mut engine::run::LoadConfig, Duration)| {
        let mut config = config(constant(100), 100);
        change(&mut config, age);
        run_with(&stub, config, Outputs::in_memory(), |_| {})
    };
    let lengths: [fn(&mut engine::run::LoadConfig, Duration); 5] = [
        |config, age| config.duration = age,
        |config, age| config.warmup = age,
        |config, age| config.drain = age,
        |config, age| config.timeout = age,
        |config, age| config.interval = age,
    ];
    for change in lengths {
        let refused = with(change).await;
        assert!(matches!(refused, Err(LoadError::TooLong { .. })), "{refused:?}");
    }
    let refused = with(|config, _| config.interval = Duration::from_millis(9)).await;
    assert!(matches!(refused, Err(LoadError::ShortInterval(_))), "{refused:?}");
}
