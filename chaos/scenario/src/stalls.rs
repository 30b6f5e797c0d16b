//! Detects stalls of the machines themselves, for which no store can be blamed.
//!
//! On each machine with nodes, a thread regularly writes a few bytes to the disk with their data, and syncs them.
//! If that is late by an election timeout, because of the disk or because the thread got no CPU time, then
//! leaders may lose their leadership through no fault of the store. The same holds if another host with
//! nodes, or the connection to it, is so late to answer.
//!
//! A thread that mostly sleeps gets a processor at once even on a crowded machine. So the monitor also asks the kernel for how long the
//! thread with the clients and the proxies has waited for one.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use engine::clock::RunClock;
use judge::facts::Stall;
use record::Nanos;
use serde::{Deserialize, Serialize};

/// Time between two writes to the disk, or two pings of a host.
pub const INTERVAL: Duration = Duration::from_millis(100);
/// The smallest delay that counts as a stall.
pub const STALL_MIN: Duration = Duration::from_millis(250);
/// A thread is starved if it has waited for a processor for this share of a [`STARVATION_WINDOW`].
const STARVED_PERCENT: u64 = 90;
const STARVATION_WINDOW: Nanos = 1_000_000_000;

/// A period in which a host made no progress. Its clock may differ, so this says how long ago it was.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastStall {
    pub began: Duration,
    pub ended: Duration,
}

/// Watches this machine in a thread, until it is dropped.
pub struct StallMonitor {
    progress: SharedProgress,
    /// Dropping it ends the thread.
    _stop: Sender<()>,
}

impl StallMonitor {
    /// Starts writing to the disk that holds `folder`. Returns `None` if no file can be created there.
    pub fn start(folder: &Path, clock: RunClock) -> Option<StallMonitor> {
        let file = tempfile::tempfile_in(folder).ok()?;
        StallMonitor::repeat(clock, move || {
            // A full disk is reported elsewhere.
            let _ = write_and_sync(&file);
        })
    }

    /// Repeats `step`, which should not take long, in a thread. Each completion is a heartbeat. The calling thread is watched for starvation.
    fn repeat(clock: RunClock, step: impl Fn() + Send + 'static) -> Option<StallMonitor> {
        let (stop, stopped) = channel();
        let progress = SharedProgress::new(clock, INTERVAL);
        let noted = progress.clone();
        let (statistics, mut starvation) =
            (File::open("/proc/thread-self/schedstat").ok(), Starvation::default());
        let monitor = move || {
            while stopped.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
                step();
                noted.note();
                let waited = statistics.as_ref().and_then(run_queue_time);
                noted.lock().stalls.extend(waited.and_then(|waited| starvation.follow(clock.now(), waited)));
            }
        };
        let thread = thread::Builder::new().name("chaos-stalls".into());
        thread.spawn(monitor).ok()?;
        Some(StallMonitor { progress, _stop: stop })
    }

    /// All stalls so far, including one that still lasts.
    pub fn stalls(&self) -> Vec<Stall> {
        self.progress.stalls()
    }

    /// Like `stalls`, but relative to now, for a machine with another clock.
    pub fn past_stalls(&self) -> Vec<PastStall> {
        let (stalls, now) = (self.stalls(), self.progress.clock.now());
        let ago = |time: Nanos| Duration::from_nanos(now - time);
        let stalls =
            stalls.into_iter().map(|stall| PastStall { began: ago(stall.from), ended: ago(stall.to) });
        stalls.collect()
    }
}

/// For how long a thread has waited for a processor so far, from its open file `schedstat`.
fn run_queue_time(statistics: &File) -> Option<Nanos> {
    let mut text = [0; 64];
    let length = statistics.read_at(&mut text, 0).ok()?;
    str::from_utf8(&text[..length]).ok()?.split(' ').nth(1)?.parse().ok()
}

/// The start of the present window, and for how long the thread had waited until then.
#[derive(Default)]
struct Starvation(Option<(Nanos, Nanos)>);

impl Starvation {
    /// Returns the window that ends `now`, if the thread was starved in it.
    fn follow(&mut self, now: Nanos, waited: Nanos) -> Option<Stall> {
        let (from, before) = *self.0.get_or_insert((now, waited));
        if now - from < STARVATION_WINDOW {
            return None;
        }
        self.0 = Some((now, waited));
        (100 * waited.saturating_sub(before) >= STARVED_PERCENT * (now - from))
            .then_some(Stall { from, to: now })
    }
}

fn write_and_sync(file: &File) -> std::io::Result<()> {
    file.write_all_at(&[1; 512], 0)?;
    file.sync_data()
}

/// The progress of one machine, for the monitor that notes it and for those who read it. Clones share it.
#[derive(Clone)]
pub struct SharedProgress {
    clock: RunClock,
    progress: Arc<Mutex<Progress>>,
}

impl SharedProgress {
    pub fn new(clock: RunClock, interval: Duration) -> SharedProgress {
        SharedProgress { clock, progress: Arc::new(Mutex::new(Progress::new(clock.now(), interval))) }
    }

    /// Records a heartbeat, and returns the stall that it has ended.
    pub fn note(&self) -> Option<Stall> {
        self.lock().note(self.clock.now())
    }

    /// All stalls so far, including one that still lasts.
    pub fn stalls(&self) -> Vec<Stall> {
        let progress = self.lock();
        let current = progress.stall(self.clock.now());
        progress.stalls.iter().copied().chain(current).collect()
    }

    fn lock(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The progress of one machine.
struct Progress {
    last: Nanos,
    /// The usual time between two heartbeats.
    interval: Duration,
    stalls: Vec<Stall>,
}

impl Progress {
    fn new(now: Nanos, interval: Duration) -> Progress {
        Progress { last: now, interval, stalls: Vec::new() }
    }

    /// Records a heartbeat, and returns the stall that it has ended.
    fn note(&mut self, now: Nanos) -> Option<Stall> {
        let stall = self.stall(now);
        self.stalls.extend(stall);
        self.last = now;
        stall
    }

    /// The stall since the last heartbeat, if there is one.
    fn stall(&self, now: Nanos) -> Option<Stall> {
        let late = Duration::from_nanos(now.saturating_sub(self.last)).saturating_sub(self.interval);
        (late >= STALL_MIN).then_some(Stall { from: self.last, to: now })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Nanos = 1_000_000;

    #[test]
    fn a_stall_is_as_long_as_an_election_timeout() {
        let mut progress = Progress::new(100 * MS, INTERVAL);
        assert_eq!(progress.note(400 * MS), None);
        let expected = Stall { from: 400 * MS, to: 1300 * MS };
        assert_eq!(progress.stall(1300 * MS), Some(expected), "even while it lasts");
        assert_eq!(progress.note(1300 * MS), Some(expected));
        assert_eq!(progress.stalls, [expected]);
        let mut distant = Progress::new(0, INTERVAL + Duration::from_millis(200));
        assert_eq!(distant.note(500 * MS), None);
    }

    #[test]
    fn a_step_that_hangs_is_a_stall_while_it_lasts() {
        let (release, released) = channel::<()>();
        let monitor = StallMonitor::repeat(RunClock::start(), move || {
            let _ = released.recv();
        });
        let monitor = monitor.unwrap();
        thread::sleep(INTERVAL + STALL_MIN);
        let [stall] = monitor.past_stalls()[..] else { panic!("it has stalled once") };
        assert!(stall.began >= stall.ended + STALL_MIN, "{stall:?}");
        drop(release);
    }

    #[test]
    fn only_a_second_almost_without_a_processor_is_a_stall() {
        let mut starvation = Starvation::default();
        let readings = [(0, 7000), (500, 7500), (1000, 7800), (2000, 8750), (3000, 8800)];
        let stalls =
            readings.into_iter().filter_map(|(now, waited)| starvation.follow(now * MS, waited * MS));
        assert_eq!(Vec::from_iter(stalls), [Stall { from: 1000 * MS, to: 2000 * MS }]);
        let file = tempfile::tempfile().unwrap();
        file.write_all_at(b"900 77 3\n", 0).unwrap();
        assert_eq!(run_queue_time(&file), Some(77));
    }
}
