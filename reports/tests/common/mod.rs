//! Artificial runs for tests and benches.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::time::SystemTime;

use hdrhistogram::Histogram;
use record::hlog::LogWriter;
use record::*;

pub(crate) const SECOND: Nanos = 1_000_000_000;

/// A small run, recorded by an earlier version.
pub(crate) fn fixture(name: &str) -> RunFolder {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures").join(name);
    RunFolder::open(path).unwrap()
}

pub(crate) fn event(process: u64, kind: EventKind, f: Function, value: Value, time: Nanos) -> Event {
    Event::bare(process, kind, f, "k".into(), value, time)
}

pub(crate) fn fault(kind: &str, from: Nanos, healed: Option<Nanos>) -> FaultWindow {
    FaultWindow {
        kind: kind.into(),
        label: format!("{kind} leader n1"),
        targets: vec!["n1".into()],
        injecting: from,
        injected: Some(from.saturating_add(SECOND / 20)),
        healing: healed.map(|h| h.saturating_sub(SECOND / 20)),
        healed,
        lacks_heal: false,
        evidence: vec![Evidence { what: "the old process is gone".into(), effective: true, neutral: false }],
        recovery: Recovery { first_write: Some(SECOND / 2), ..Recovery::default() },
    }
}

pub(crate) fn sample(time: Nanos, node: &str, role: Role, term: u64) -> NodeSample {
    NodeSample { term, incarnation: Some("aa".into()), ..NodeSample::bare(node, time, role) }
}

pub(crate) fn manifest(seconds: u64) -> Manifest {
    Manifest {
        schema: SCHEMA_VERSION,
        kind: RunKind::Chaos,
        name: "made-up".into(),
        about: "Made up for a test.".into(),
        started_at: "2026-01-02T03:04:05Z".into(),
        duration: seconds * SECOND,
        seed: 7,
        command: vec!["chaos".into(), "run".into()],
        tool_version: "0.1.0".into(),
        commit: None,
        binary_sha256: None,
        machine: Machine::default(),
        nodes: vec![NodeInfo { id: "n1".into(), endpoint: "127.0.0.1:50051".into() }],
        configuration: serde_json::Value::Null,
        partial: false,
        ending: None,
    }
}

/// A run of ten minutes with 100,000 operations, a fault every ten seconds, and five nodes polled twice per second.
pub(crate) fn ten_minutes() -> Run {
    let seconds = 600;
    let percentiles = |n: u64, count| Percentiles {
        count,
        min: Some(200_000 + n),
        mean: Some(1.1e6),
        p50: Some(900_000 + n * 1_003 % 70_000),
        p90: Some(1_900_000 + n * 7_001 % 900_000),
        p99: Some(4_000_000 + n * 90_001 % 9_000_000),
        p999: Some(30_000_000),
        max: Some(40_000_000 + n * 1_000_003 % 900_000_000),
        ..Percentiles::default()
    };
    let intervals = (0..seconds).map(|n| Interval {
        start: n * SECOND,
        end: (n + 1) * SECOND,
        planned: 167,
        counts: Counts { ok: 160 + n % 7, failed: n % 3, unknown: u64::from(n % 10 == 0), unsent: 0 },
        latency: percentiles(n, 160),
    });
    let intervals: Vec<Interval> = intervals.collect();
    let counts = intervals.iter().fold(Counts::default(), |c, i| Counts {
        ok: c.ok + i.counts.ok,
        failed: c.failed + i.counts.failed,
        unknown: c.unknown + i.counts.unknown,
        unsent: 0,
    });
    let operation = OperationLoad {
        counts,
        response: Some(percentiles(0, counts.ok)),
        service: Some(percentiles(0, counts.ok)),
        scheduled: Some(percentiles(0, counts.total())),
        errors: (0..80).map(|n| (format!("unavailable: node {n}"), n)).collect(),
        ..OperationLoad::default()
    };
    let roles = [Role::Leader, Role::Follower, Role::Candidate, Role::Down, Role::Unreachable];
    let samples = (0..seconds * 2).flat_map(|n| {
        (0..5u64).map(move |node| {
            let role = roles[((n / 4 + node) % 5) as usize];
            sample(n * SECOND / 2 + node, &format!("n{node}"), role, n / 4)
        })
    });
    Run {
        folder: "made-up".into(),
        manifest: Some(manifest(seconds)),
        load: Some(Load {
            kind: LoopKind::Constant,
            rate: Some(167.0),
            planned: counts.total(),
            counts,
            operations: BTreeMap::from([(Operation::Get, operation.clone()), (Operation::Put, operation)]),
            intervals,
            verdict: LoadVerdict::Valid,
            longest_write_gap: Some((SECOND, SECOND)),
            ..Load::default()
        }),
        timeline: Some(Timeline {
            phases: vec![Phase { name: "during".into(), start: 0, end: seconds * SECOND }],
            faults: (0..60).map(|n| fault("kill", n * 10 * SECOND, Some((n * 10 + 4) * SECOND))).collect(),
            samples: samples.collect(),
            final_reads_from: Some(seconds * SECOND),
            halt: None,
        }),
        verdict: Some(Verdict { outcome: Outcome::Pass, reason: "All held.".into(), checks: vec![] }),
        resources: None,
        messages: None,
        history: None,
        notes: vec![],
    }
}

/// The run folder like [`ten_minutes`]: 100,000 operations of 32 clients on 16 keys, some of them failed.
pub(crate) fn recorded_ten_minutes() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let record = RunFolder::create(folder.path()).unwrap();
    let run = ten_minutes();
    record.write_manifest(run.manifest.as_ref().unwrap()).unwrap();
    record.write_load(run.load.as_ref().unwrap()).unwrap();
    record.write_timeline(run.timeline.as_ref().unwrap()).unwrap();
    record.write_verdict(run.verdict.as_ref().unwrap()).unwrap();
    let mut events = Vec::new();
    let log = fs::File::create(record.file(LATENCY_FILE)).unwrap();
    let mut log = LogWriter::begin(log, SystemTime::UNIX_EPOCH, &[]).unwrap();
    let mut slice = Histogram::<u64>::new(3).unwrap();
    for n in 0..100_000u64 {
        // A client has one operation at a time.
        let (process, begin) = (n % 32, n * 6_000_000);
        let took = 500_000 + n * 7_919 % 3_000_000 + if n % 97 == 0 { 90_000_000 } else { 0 };
        let kind = match n % 500 {
            0 => EventKind::Fail,
            _ => EventKind::Ok,
        };
        let (f, value) = match n % 2 {
            0 => (Function::Read, Value::Absent),
            _ => (Function::Write, Value::One(format!("c{process}-{n}"))),
        };
        let key = format!("k{}", n % 16);
        let end = Event {
            key: key.clone(),
            node: Some("n1".into()),
            ..event(process, kind, f, value.clone(), begin + took)
        };
        events.extend([Event { key, ..event(process, EventKind::Invoke, f, value, begin) }, end]);
        slice.record(took).unwrap();
        if n * 6_000_000 / SECOND != (n + 1) * 6_000_000 / SECOND {
            let second = (begin / SECOND * SECOND) as i64;
            log.interval(None, second, SECOND as i64, &slice).unwrap();
            log.interval(Some("get.ok.response"), second, SECOND as i64, &slice).unwrap();
            log.interval(Some("get.ok.service"), second, SECOND as i64, &slice).unwrap();
            slice.reset();
        }
    }
    log.finish().unwrap();
    events.sort_by_key(|event| event.time);
    let mut history = record.history_writer().unwrap();
    events.iter().for_each(|event| history.append(event).unwrap());
    history.finish().unwrap();
    folder
}
