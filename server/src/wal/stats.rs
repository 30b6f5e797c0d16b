//! Counters of the log, readable from any thread.

use std::collections::VecDeque;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::error::WalError;
use super::log::HeldSegment;
use super::space::{LogSpace, Measured};

/// Buckets of the sync histogram: one for each of [`WalStats::SYNC_BOUNDS`], and one for longer syncs.
const BUCKETS: usize = WalStats::SYNC_BOUNDS.len() + 1;

/// Counters of an open log. Each is exact, but they are not read atomically together.
#[derive(Debug, Default)]
pub struct WalStats {
    /// Each sync counts in the first bucket whose bound it did not exceed.
    sync_buckets: [AtomicU64; BUCKETS],
    bytes: AtomicU64,
    sync_ns_total: AtomicU64,
    sync_ns_max: AtomicU64,
    /// Synced steps in the preparation of segments.
    preparation_syncs: AtomicU64,
    segments: AtomicU64,
    /// The most segments that the log may have, with the one in preparation; 0 for any number.
    segments_max: AtomicU64,
    full: AtomicBool,
    forgoes_spares: AtomicBool,
    space: Mutex<LogSpace>,
}

/// A snapshot of the counters.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct WalStatsSnapshot {
    /// Group commits: one write and one sync each.
    pub syncs: u64,
    /// Number of syncs that took no longer than each of [`WalStats::SYNC_BOUNDS`].
    pub syncs_within: [u64; WalStats::SYNC_BOUNDS.len()],
    /// Bytes written by group commits, padding included.
    pub bytes: u64,
    /// Total duration of these syncs, in nanoseconds.
    pub sync_ns_total: u64,
    /// Longest of these syncs, in nanoseconds.
    pub sync_ns_max: u64,
    /// Segments on disk, without the one in preparation.
    pub segments: u64,
    /// There is no disk space for the next segment, or a snapshot needs it. The rest of the current one is reserved for votes and for
    /// entries already accepted. The log continues by itself once there is space.
    pub full: bool,
}

impl WalStats {
    /// Upper bounds of the sync histogram: from 50 µs to 6.5536 s, each twice the one before.
    pub const SYNC_BOUNDS: [Duration; 18] = {
        let mut bounds = [Duration::from_micros(50); 18];
        let mut at = 1;
        while at < bounds.len() {
            bounds[at] = bounds[at - 1].saturating_mul(2);
            at += 1;
        }
        bounds
    };

    /// Reads the counters. The number of syncs is the sum of the buckets, so the two are always consistent.
    pub fn snapshot(&self) -> WalStatsSnapshot {
        let mut syncs = 0;
        let upto = self.sync_buckets.each_ref().map(|bucket| {
            syncs += bucket.load(Relaxed);
            syncs
        });
        WalStatsSnapshot {
            syncs,
            syncs_within: std::array::from_fn(|at| upto[at]),
            bytes: self.bytes.load(Relaxed),
            sync_ns_total: self.sync_ns_total.load(Relaxed),
            sync_ns_max: self.sync_ns_max.load(Relaxed),
            segments: self.segments.load(Relaxed),
            full: self.is_full(),
        }
    }

    /// See [`WalStatsSnapshot::full`].
    pub fn is_full(&self) -> bool {
        self.full.load(Relaxed)
    }

    pub(super) fn set_full(&self, full: bool) {
        self.full.store(full, Relaxed);
    }

    /// Limits the log to this many segments, with the one in preparation. At the limit, it behaves as on a full disk.
    pub(crate) fn limit_segments(&self, segments_max: u64) {
        self.segments_max.store(segments_max, Relaxed);
    }

    /// Fails like a full disk unless the log in `dir` may get another segment.
    pub(super) fn check_segment_limit(&self, dir: &Path) -> Result<(), WalError> {
        if (1..=self.segments.load(Relaxed)).contains(&self.segments_max.load(Relaxed)) {
            return Err(WalError::no_room(dir));
        }
        Ok(())
    }

    /// Whether the disk has room for spare segments.
    pub(super) fn keeps_spares(&self) -> bool {
        !self.is_full() && !self.forgoes_spares.load(Relaxed)
    }

    pub(super) fn set_forgoes_spares(&self, forgoes: bool) {
        self.forgoes_spares.store(forgoes, Relaxed);
    }

    /// The disk space of the log.
    pub(crate) fn space(&self) -> LogSpace {
        self.locked_space().clone()
    }

    /// Records the segments on disk. The last one is the current one.
    pub(super) fn set_segments(&self, held: &VecDeque<HeldSegment>, segment_bytes: u64) {
        self.segments.store(held.len() as u64, Relaxed);
        let closed = held.iter().take(held.len().saturating_sub(1));
        // The oldest segment is removed first, and after a truncation it may have a higher index than the next.
        let removable_at = closed.scan(0, |index, segment| {
            *index = segment.index_max.max(*index);
            Some(*index)
        });
        let mut space = self.locked_space();
        (space.removable_at, space.segment_bytes) = (removable_at.collect(), segment_bytes);
    }

    pub(super) fn set_measured(&self, measured: Option<Measured>) {
        self.locked_space().measured = measured;
    }

    fn locked_space(&self) -> MutexGuard<'_, LogSpace> {
        self.space.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Grows with each commit, and with each step of the next segment: a commit that waits for that syncs nothing itself.
    pub(super) fn progress(&self) -> u64 {
        self.snapshot().syncs + self.preparation_syncs.load(Relaxed)
    }

    pub(super) fn preparation_synced(&self) {
        self.preparation_syncs.fetch_add(1, Relaxed);
    }

    pub(super) fn synced(&self, bytes: u64, took: Duration) {
        let took_ns = u64::try_from(took.as_nanos()).unwrap_or(u64::MAX);
        let bucket = Self::SYNC_BOUNDS.partition_point(|bound| *bound < took);
        self.sync_buckets[bucket].fetch_add(1, Relaxed);
        self.bytes.fetch_add(bytes, Relaxed);
        self.sync_ns_total.fetch_add(took_ns, Relaxed);
        self.sync_ns_max.fetch_max(took_ns, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn histogram_buckets_are_cumulative() {
        let stats = WalStats::default();
        let [shortest, .., longest] = WalStats::SYNC_BOUNDS;
        assert_eq!(longest, Duration::from_micros(6_553_600));
        let nanosecond = Duration::from_nanos(1);
        for took in [
            Duration::ZERO,
            shortest,
            shortest + nanosecond,
            2 * shortest + nanosecond,
            longest,
            longest + nanosecond,
            Duration::MAX,
        ] {
            stats.synced(4096, took);
        }
        let now = stats.snapshot();
        let mut expected = [4; WalStats::SYNC_BOUNDS.len()];
        (expected[0], expected[1], expected[expected.len() - 1]) = (2, 3, 5);
        assert_eq!(now.syncs_within, expected);
        assert_eq!((now.syncs, now.bytes), (7, 7 * 4096), "two exceed every bound");
    }
}
