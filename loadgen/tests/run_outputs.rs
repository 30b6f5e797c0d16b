//! The outputs of a run: histogram log, history, and final reads.

use std::future::pending;
use std::io;
use std::ops::ControlFlow;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use engine::client::{Client, ClientOptions};
use engine::clock::RunClock;
use engine::history::final_reads;
use engine::run::{LoadConfig, LoadError};
use engine::schedule::Arrivals;
use engine::workload::WorkloadConfig;
use engine::writer::{HistoryTarget, Outputs};
use hdrhistogram::Histogram;
use hdrhistogram::serialization::Deserializer;
use hdrhistogram::serialization::interval_log::{IntervalLogIterator, LogEntry};
use record::hlog::IntervalLog;
use record::{EventKind, Function, Operation, Value};

use crate::common::runs::*;
use crate::common::*;

#[tokio::test]
async fn the_histogram_log_has_every_ok_operation_once_per_measure() {
    let stub = Stub::start(1).await;
    let log = SharedFile::default();
    let streamed = Arc::new(Mutex::new(Vec::new()));
    let sink = Arc::clone(&streamed);
    let outputs = Outputs {
        history: HistoryTarget::Stream(Box::new(move |event| {
            sink.lock().unwrap().push(event.clone());
            Ok(())
        })),
        latency_log: Some(Box::new(log.clone())),
        intervals: None,
        watch: None,
    };
    let mut config = config(constant(300), 1000);
    config.interval = Duration::from_millis(200);
    let outcome = run_with(&stub, config, outputs, |_| {}).await.unwrap();
    assert!(outcome.history.is_empty());
    assert_eq!(streamed.lock().unwrap().len(), 600);
    let text = log.0.lock().unwrap().clone();
    assert!(text.starts_with(b"#[Histogram log format version 1.3]\n"));
    let mut by_tag = std::collections::BTreeMap::<String, u64>::new();
    let mut last_start = Duration::ZERO;
    for entry in IntervalLogIterator::new(&text) {
        let LogEntry::Interval(interval) = entry.unwrap() else {
            continue;
        };
        assert!(interval.start_timestamp() >= last_start);
        last_start = interval.start_timestamp();
        let histogram: Histogram<u64> = decode(interval.encoded_histogram());
        let tag = interval.tag().map_or("", |tag| tag.as_str()).to_owned();
        *by_tag.entry(tag).or_default() += histogram.len();
    }
    let ok = outcome.load.counts.ok;
    assert_eq!(by_tag[""], ok);
    for measure in ["response", "service", "lag"] {
        let of_measure = by_tag
            .iter()
            .filter(|(tag, _)| tag.ends_with(&format!(".{measure}")))
            .map(|(_, n)| n)
            .sum::<u64>();
        assert_eq!(of_measure, ok, "{measure}: {by_tag:?}");
    }
    assert_eq!(by_tag["put.ok.response"], outcome.load.operations[&Operation::Put].counts.ok);

    // Our own reader agrees with that of the crate.
    let log = IntervalLog::read(text.as_slice()).unwrap();
    assert_eq!(log.torn, None);
    assert_eq!(log.total(None).unwrap().len(), ok);
    // The record merges a short last interval into the previous one, the log does not.
    let headline: Vec<_> = log.tagged(None).collect();
    for interval in outcome.load.intervals.iter().rev().skip(1) {
        // The log has millisecond resolution.
        let is_same = |start: i64| start.abs_diff(interval.start as i64) <= 1_000_000;
        let entry = headline.iter().find(|entry| is_same(entry.start));
        let (Some(max), Some(min)) = (interval.latency.max, interval.latency.min) else {
            assert!(entry.is_none_or(|entry| entry.histogram().is_empty()));
            continue;
        };
        let histogram = entry.expect("the log has every interval").histogram();
        assert_eq!(histogram.len(), interval.latency.count);
        assert!(histogram.equivalent(max, histogram.max()), "{max}");
        assert!(histogram.equivalent(min, histogram.min()), "{min}");
    }
    // Writing it again changes only the header.
    let mut again = Vec::new();
    log.write(&mut again).unwrap();
    assert_eq!(IntervalLog::read(again.as_slice()).unwrap(), log);
}

fn decode(text: &str) -> Histogram<u64> {
    let bytes = STANDARD.decode(text).unwrap();
    Deserializer::new().deserialize(&mut bytes.as_slice()).unwrap()
}

#[tokio::test]
async fn a_write_error_of_the_history_fails_the_run() {
    let stub = Stub::start(1).await;
    let outputs = Outputs {
        history: HistoryTarget::Stream(Box::new(|_| Err(io::Error::other("the disk is full")))),
        latency_log: None,
        intervals: None,
        watch: None,
    };
    let long = config(constant(100), 3_600_000);
    let error = run_with(&stub, long, outputs, |_| {}).await.unwrap_err();
    assert!(
        matches!(&error, LoadError::Output(cause) if cause.to_string() == "the disk is full"),
        "{error:?}"
    );
}

#[tokio::test]
async fn final_reads_wait_for_the_store_to_recover() {
    let stub = Stub::start(1).await;
    let (clock, outputs) = (RunClock::start(), Outputs::in_memory());
    let config = config(constant(200), 500);
    let outcome = engine::run::run(config, stub.client(), clock, outputs, |_| {}, pending()).await.unwrap();
    stub.lead(100);
    let refused = stub.cluster.refused.load(Ordering::SeqCst);
    let recover = async {
        until(|| stub.cluster.refused.load(Ordering::SeqCst) > refused).await;
        stub.lead(0);
    };
    let client = stub.client();
    let deadline = Instant::now() + TEST_TIMEOUT;
    let reads = final_reads(&client, &outcome.workload, clock, outcome.next_process, deadline);
    let (reads, ()) = tokio::join!(reads, recover);
    assert_eq!((reads.unread.len(), reads.integrity_errors), (0, 0));
    let mut history = outcome.history;
    history.extend(reads.events);
    check_history(&history);
    for (number, key) in outcome.workload.keys().enumerate() {
        let last = history
            .iter()
            .rfind(|event| *event.key == *key && event.kind == EventKind::Ok && event.f == Function::Read)
            .unwrap();
        let stored = stub.value(&key);
        match (&last.value, stored) {
            (Value::Absent, None) => {}
            (Value::One(name), Some(stored)) => assert!(stored.starts_with(&format!("{name}:")), "{number}"),
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test]
async fn final_reads_list_unread_keys() {
    let (_socket, refusing) = refusing_address();
    let client = Client::connect(&[refusing], ClientOptions::default()).unwrap();
    let workload =
        engine::workload::Workload::new(WorkloadConfig { keys: 20, ..WorkloadConfig::default() }, 0).unwrap();
    let deadline = Instant::now() + Duration::from_millis(200);
    let reads = final_reads(&client, &Arc::new(workload), RunClock::start(), 5, deadline).await;
    assert_eq!(reads.unread.len(), 20);
    check_history(&reads.events);
    assert!(reads.events.iter().all(|event| event.process >= 5));
}

#[tokio::test]
async fn invalid_settings_are_rejected() {
    let stub = Stub::start(1).await;
    let base = config(constant(100), 100);
    let cases = [
        (LoadConfig { duration: Duration::ZERO, ..base.clone() }, "duration"),
        (LoadConfig { timeout: Duration::ZERO, ..base.clone() }, "timeout"),
        (LoadConfig { max_in_flight: 0, ..base.clone() }, "in flight"),
        (LoadConfig { arrivals: constant(0), ..base.clone() }, "rate"),
        (LoadConfig { arrivals: Arrivals::Closed { clients: 0 }, ..base.clone() }, "clients"),
        (LoadConfig { interval: Duration::ZERO, ..base }, "interval"),
    ];
    for (config, word) in cases {
        let refused = run_with(&stub, config, Outputs::in_memory(), |_| {}).await;
        let error = refused.unwrap_err();
        assert!(error.to_string().contains(word), "{error}");
    }
}

#[tokio::test]
async fn a_history_watcher_can_stop_the_load_at_once() {
    const ENOUGH: usize = 40;
    let stub = Stub::start(1).await;
    let seen = Arc::new(Mutex::new(Vec::new()));
    let notes = Arc::clone(&seen);
    let outputs = Outputs {
        watch: Some(Box::new(move |event| {
            let mut notes = notes.lock().unwrap();
            notes.push(event.clone());
            match notes.iter().filter(|event| event.kind == EventKind::Ok).count() {
                ENOUGH => ControlFlow::Break(()),
                _ => ControlFlow::Continue(()),
            }
        })),
        ..Outputs::in_memory()
    };
    let config = config(Arrivals::Closed { clients: 8 }, 60_000);
    let outcome = run_with(&stub, config, outputs, |_| {}).await.unwrap();
    assert!(outcome.stopped && outcome.aborted.is_some());
    let seen = seen.lock().unwrap();
    assert_eq!(outcome.history, *seen, "the watcher sees all recorded events");
    let mut successes = (0..seen.len()).filter(|at| seen[*at].kind == EventKind::Ok);
    let after = &seen[successes.nth(ENOUGH - 1).unwrap()..];
    assert!(after.iter().all(|event| event.kind != EventKind::Invoke), "{after:#?}");
    let times = outcome.history.windows(2).map(|pair| (pair[0].time, pair[1].time));
    assert_eq!(times.filter(|(one, next)| one >= next).count(), 0, "timestamps are unique");
    assert_eq!(outcome.load.counts.total(), outcome.load.planned);
}
