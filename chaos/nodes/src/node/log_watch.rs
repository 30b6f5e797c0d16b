//! Notes when the logs of the nodes on this machine grow.
//!
//! Nodes write to their files themselves, so a busy or killed suite neither blocks them nor loses a line. A thread polls the lengths.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use std::{fs, thread};

use record::{LOG_FILE, LogGrowth, LogTimes, Nanos};
use serde::{Deserialize, Serialize};

/// The shortest time between two polls.
const INTERVAL: Duration = Duration::from_millis(10);
const INTERVAL_MAX: Duration = Duration::from_millis(50);
const POLLS_PER_FAILOVER: u32 = 20;
/// With more lengths of one log, its resolution is halved. So those of several nodes fit into one message of an agent.
const LENGTHS_MAX: usize = 30_000;

/// Watches the logs until it is dropped.
pub struct LogWatch(Arc<Watched>);

struct Watched {
    /// The parent of the nodes' directories.
    nodes: PathBuf,
    started: Instant,
    interval: Duration,
    times: Mutex<LogTimes>,
}

/// What a watch has seen, on its own clock.
#[derive(Debug, Serialize, Deserialize)]
pub struct WatchedLogs {
    now: Nanos,
    times: LogTimes,
}

impl LogWatch {
    /// `nodes` is the parent of the nodes' directories, and need not exist yet. `None` if no thread can be started.
    pub fn start(nodes: &Path, failover_time: Option<Duration>) -> Option<LogWatch> {
        let watched = Arc::new(Watched {
            nodes: nodes.to_owned(),
            started: Instant::now(),
            interval: (failover_time.unwrap_or_default() / POLLS_PER_FAILOVER).clamp(INTERVAL, INTERVAL_MAX),
            times: Mutex::default(),
        });
        let weak = Arc::downgrade(&watched);
        let poll = move || {
            while let Some(watched) = weak.upgrade() {
                watched.poll();
                thread::sleep(watched.interval);
            }
        };
        thread::Builder::new().name("log-watch".to_owned()).spawn(poll).ok()?;
        Some(LogWatch(watched))
    }

    /// The growth of the logs until now.
    pub fn read(&self) -> WatchedLogs {
        self.0.poll();
        let times = self.0.times.lock().unwrap_or_else(PoisonError::into_inner).clone();
        WatchedLogs { now: self.0.now(), times }
    }
}

impl Watched {
    fn now(&self) -> Nanos {
        self.started.elapsed().as_nanos() as Nanos
    }

    fn poll(&self) {
        let mut times = self.times.lock().unwrap_or_else(PoisonError::into_inner);
        let nodes = fs::read_dir(&self.nodes).into_iter().flatten().flatten();
        let lengths = nodes.filter_map(|node| {
            let log = fs::metadata(node.path().join(LOG_FILE)).ok().filter(fs::Metadata::is_file)?;
            Some((node.file_name().into_string().ok()?, log.len()))
        });
        let (lengths, now) = (Vec::from_iter(lengths), self.now());
        for (node, length) in lengths {
            let growth = times.nodes.entry(node).or_default();
            growth.resolution = growth.resolution.max(self.interval.as_nanos() as Nanos);
            note(growth, length, now);
        }
    }
}

fn note(growth: &mut LogGrowth, length: u64, now: Nanos) {
    let known = growth.lengths.last().map_or(0, |(length, _)| *length);
    if length < known {
        // The file was truncated, as by `> /dev/stderr` in a script.
        growth.lengths.clear();
    }
    if length != known {
        growth.lengths.push((length, now));
    }
    while growth.lengths.len() > LENGTHS_MAX {
        let slots =
            growth.lengths.chunk_by(|one, next| one.1 / growth.resolution == next.1 / growth.resolution);
        growth.lengths = slots.filter_map(<[_]>::last).copied().collect();
        if growth.lengths.len() > LENGTHS_MAX * 3 / 4 {
            growth.resolution *= 2;
        }
    }
}

impl WatchedLogs {
    /// The growth on the clock of a run, which showed `read_at` when the watch was read.
    pub fn on_run_clock(mut self, read_at: Nanos) -> BTreeMap<String, LogGrowth> {
        for (_, time) in self.times.nodes.values_mut().flat_map(|growth| &mut growth.lengths) {
            *time = read_at.saturating_sub(self.now.saturating_sub(*time));
        }
        self.times.nodes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_log_keeps_bounded_times_that_are_never_early() {
        let (mut growth, step) = (LogGrowth::default(), INTERVAL.as_nanos() as Nanos);
        growth.resolution = step;
        (0..200_000).for_each(|byte| note(&mut growth, byte + 1, byte * step));
        assert!(growth.lengths.len() <= LENGTHS_MAX && growth.resolution <= 16 * step);
        for byte in [0, 77_777, 199_999] {
            let late = growth.time_of(byte).and_then(|time| time.checked_sub(byte * step));
            assert!(late.is_some_and(|late| late <= growth.resolution), "{late:?}");
        }
    }

    #[test]
    fn times_move_to_the_clock_of_the_run_and_begin_anew_after_a_truncation() {
        let mut growth = LogGrowth::default();
        for (length, now) in [(50, 1), (5, 10), (5, 20), (9, 90)] {
            note(&mut growth, length, now);
        }
        let times = LogTimes { nodes: [("n1".to_owned(), growth)].into() };
        assert_eq!(WatchedLogs { now: 100, times }.on_run_clock(30)["n1"].lengths, [(5, 0), (9, 20)]);
    }
}
