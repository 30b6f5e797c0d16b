//! The active faults of a disk.

use std::io;
use std::sync::{Condvar, Mutex, MutexGuard};
use std::thread::sleep;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use serde::{Deserialize, Serialize};

use super::counts::DiskCounts;

/// A combination of disk faults; none by default. See [`faults`](super).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DiskFaults {
    /// Syncs and reads fail with EIO.
    pub io_errors: bool,
    /// The disk is full.
    pub full: bool,
    /// Syncs hang until this fault ends.
    pub stall: bool,
    /// Additional delay of each sync and read.
    pub delay_us: u64,
    /// Maximum throughput of syncs and reads.
    pub bytes_per_second: Option<u64>,
}

impl DiskFaults {
    /// Combines two sets of faults.
    pub fn and(self, other: DiskFaults) -> DiskFaults {
        let rates = [self.bytes_per_second, other.bytes_per_second];
        DiskFaults {
            io_errors: self.io_errors || other.io_errors,
            full: self.full || other.full,
            stall: self.stall || other.stall,
            delay_us: self.delay_us.saturating_add(other.delay_us),
            bytes_per_second: rates.into_iter().flatten().min(),
        }
    }

    /// How long the disk needs to transfer this many bytes.
    pub fn transfer_time(&self, bytes: u64) -> Duration {
        let at_rate = |rate: u64| Duration::from_nanos(bytes * 1_000_000_000 / rate.max(1));
        self.bytes_per_second.map_or(Duration::ZERO, at_rate)
    }

    fn is_slow(&self) -> bool {
        self.delay_us > 0 || self.bytes_per_second.is_some()
    }
}

#[derive(Default)]
struct State {
    trouble: DiskFaults,
    counts: DiskCounts,
    /// Start times of the stalled syncs.
    stalled_since: Vec<Instant>,
    /// Number of stalls that have ended, which releases the syncs that wait.
    stalls_ended: u64,
    /// When the disk will have transferred the bytes in progress. All files share its throughput.
    busy_until: Option<Instant>,
}

/// The active faults and their effect so far.
#[derive(Default)]
pub(super) struct ActiveFaults {
    state: Mutex<State>,
    changed: Condvar,
}

impl ActiveFaults {
    /// Replaces the active faults.
    pub(super) fn set(&self, trouble: DiskFaults) {
        let mut state = self.lock();
        state.trouble = trouble;
        state.busy_until = None;
        if !trouble.stall {
            let stalled_for: Duration = state.stalled_since.drain(..).map(|since| since.elapsed()).sum();
            state.counts.held_ns += stalled_for.as_nanos() as u64;
            state.stalls_ended += 1;
            self.changed.notify_all();
        }
    }

    /// The active faults and the counters.
    pub(super) fn state(&self) -> (DiskFaults, DiskCounts) {
        let state = self.lock();
        let stalled_for: Duration = state.stalled_since.iter().map(Instant::elapsed).sum();
        let mut counts = state.counts;
        counts.held_ns += stalled_for.as_nanos() as u64;
        (state.trouble, counts)
    }

    /// Must be called before a sync of `bytes`. After an error these bytes must be dropped, and counted with
    /// [`ActiveFaults::record_dropped`].
    pub(super) fn before_sync(&self, bytes: u64) -> io::Result<()> {
        let mut state = self.lock();
        state.counts.syncs += 1;
        if state.trouble.stall {
            state.counts.syncs_held += 1;
            state.stalled_since.push(Instant::now());
            let stalls_ended = state.stalls_ended;
            state = self
                .changed
                .wait_while(state, |state| state.stalls_ended == stalls_ended)
                .expect("the fault state's lock is not poisoned");
        }
        if state.trouble.io_errors {
            state.counts.syncs_failed += 1;
            return Err(Errno::EIO.into());
        }
        throttle(state, bytes);
        Ok(())
    }

    /// Counts bytes lost in a failed sync.
    pub(super) fn record_dropped(&self, bytes: u64) {
        self.lock().counts.bytes_dropped += bytes;
    }

    /// Must be called before a read of `bytes`.
    pub(super) fn before_read(&self, bytes: u64) -> io::Result<()> {
        let mut state = self.lock();
        if state.trouble.io_errors {
            state.counts.reads_failed += 1;
            return Err(Errno::EIO.into());
        }
        throttle(state, bytes);
        Ok(())
    }

    /// Must be called before a file grows.
    pub(super) fn before_grow(&self) -> io::Result<()> {
        let mut state = self.lock();
        if state.trouble.full {
            state.counts.out_of_space += 1;
            return Err(Errno::ENOSPC.into());
        }
        Ok(())
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("the fault state's lock is not poisoned")
    }
}

/// Sleeps as long as a slow disk needs for `bytes`. Releases the lock first, so that other calls can proceed.
fn throttle(mut state: MutexGuard<'_, State>, bytes: u64) {
    let trouble = state.trouble;
    if !trouble.is_slow() {
        return;
    }
    let now = Instant::now();
    let until = state.busy_until.unwrap_or(now).max(now) + trouble.transfer_time(bytes);
    state.busy_until = Some(until);
    let wait = until - now + Duration::from_micros(trouble.delay_us);
    state.counts.slowed += 1;
    state.counts.slowed_ns += wait.as_nanos() as u64;
    drop(state);
    sleep(wait);
}
