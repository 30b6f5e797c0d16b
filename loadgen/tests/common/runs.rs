//! Helpers for tests of whole runs.

use std::collections::BTreeSet;
use std::future::pending;
use std::io::{self, Write};

use engine::clock::RunClock;
use engine::run::{LoadConfig, LoadError, Progress};
use engine::run_data::RunData;
use engine::schedule::{Arrivals, Rate};
use engine::workload::{Mix, WorkloadConfig};
use engine::writer::Outputs;

use super::*;

/// One millisecond in nanoseconds.
pub const MS: u64 = 1_000_000;

pub fn everything() -> Mix {
    Mix::new([(Function::Write, 40), (Function::Read, 40), (Function::Cas, 15), (Function::Delete, 5)])
        .unwrap()
}

pub fn config(arrivals: Arrivals, duration_ms: u64) -> LoadConfig {
    LoadConfig {
        workload: WorkloadConfig {
            mix: everything(),
            keys: 8,
            value_size: 64.into(),
            ..WorkloadConfig::default()
        },
        arrivals,
        duration: Duration::from_millis(duration_ms),
        timeout: TEST_TIMEOUT,
        drain: TEST_TIMEOUT,
        seed: testkit::seed(),
        ..LoadConfig::default()
    }
}

pub fn constant(rate: u64) -> Arrivals {
    Arrivals::Constant { rate: Rate::per_second(rate) }
}

pub fn poisson(rate: u64) -> Arrivals {
    Arrivals::Poisson { rate: Rate::per_second(rate) }
}

pub async fn run(stub: &Stub, config: LoadConfig) -> RunData {
    run_with(stub, config, Outputs::in_memory(), |_| {}).await.unwrap()
}

/// Runs a load to its end.
pub async fn run_with(
    stub: &Stub,
    config: LoadConfig,
    outputs: Outputs,
    on_progress: impl FnMut(&Progress) + Send,
) -> Result<RunData, LoadError> {
    let clock = RunClock::start();
    engine::run::run(config, stub.client(), clock, outputs, on_progress, pending()).await
}

/// A file in memory. Clones share it.
#[derive(Clone, Default)]
pub struct SharedFile(pub Arc<Mutex<Vec<u8>>>);

impl Write for SharedFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Checks that every planned operation is accounted for, and that totals and history agree.
pub fn check_totals(outcome: &RunData) {
    let load = &outcome.load;
    let counts = load.counts;
    assert_eq!(load.planned, counts.total(), "{counts:?}");
    let by_operation: u64 = load.operations.values().map(|operation| operation.counts.total()).sum();
    assert_eq!(load.planned, by_operation);
    let (planned, ended) = load.intervals.iter().fold((0, 0), |(planned, ended), interval| {
        (planned + interval.planned, ended + interval.counts.total())
    });
    assert_eq!((planned, ended), (load.planned, load.planned));
    assert!(load.intervals.windows(2).all(|pair| pair[0].end == pair[1].start));
    for operation in load.operations.values() {
        let errors: u64 = operation.errors.values().sum();
        assert_eq!(errors, operation.counts.failed + operation.counts.unknown);
        if let Some(scheduled) = &operation.scheduled {
            assert_eq!(scheduled.count, operation.counts.total());
        }
    }
    let ended = check_history(&outcome.history);
    let of = |how: &str| ended.get(how).copied().unwrap_or(0);
    let warmup = outcome.warmup;
    assert_eq!(of("ok") + of("mismatch"), counts.ok + warmup.ok);
    assert_eq!(of("fail"), counts.failed + warmup.failed);
    assert_eq!(of("info"), counts.unknown + warmup.unknown);
    let used: BTreeSet<_> = outcome.history.iter().map(|event| event.process).collect();
    assert!(used.iter().all(|process| *process < outcome.next_process));
}
