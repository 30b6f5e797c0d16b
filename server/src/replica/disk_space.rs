//! How the log and the snapshots share a disk. Only a snapshot frees the log, so there must always be room for the next one:
//!
//! * A snapshot is taken early, while it still fits.
//! * The log gets no segment that the snapshot needs, and waits for it instead.
//! * The data does not grow beyond what fits twice, in the old snapshot and the new one.
//!
//! Let *D* be the size of a snapshot, and *L* the largest of *D*, 256 MiB and `--snapshot-bytes`. A node needs a disk of 2 *D* + 37 MiB,
//! and takes snapshots early when less than 2 *D* + 48 MiB are free. Of a large disk, it takes at most:
//!
//! * 4 *L* for the log: twice for followers that lag, once until a snapshot is due, and once while it is written.
//! * 3 *D* for the newest snapshot, one that is being written, and one that is being received.
//! * *D* for each follower, and each of at most 4 backups, to which a replaced snapshot is still being sent.
//! * 256 MiB for spare segments, and 64 MiB for copies of torn writes.
//!
//! If waiting for a snapshot cannot help, the log grows a segment at a time, also beyond 4 *L*. That happens while no full segment has been
//! applied, since an election must be written before its entries can commit. It also happens while other files have taken the room of the
//! snapshot, since deletes must be written. With less than 2 *D* free, the transfer of a snapshot starts over after a broken connection.

use std::ops::RangeInclusive;

use crate::raft::Index;
use crate::wal::LogSpace;

/// The disk is almost full if it has no room for a snapshot and these segments. It is low on space if it has none for as much log again
/// as the snapshot, which may be written meanwhile.
const RESERVED_SEGMENTS: u64 = 3;
/// While a disk is low on space but not almost full, a snapshot may be this many times as large as the segments that it frees.
const WRITE_AMPLIFICATION_MAX: u64 = 4;

/// A log needs its current segment and the next one.
const SEGMENTS_MIN: u64 = 2;
/// For this many ticks after a snapshot, the measurement of the disk may be from before its end.
const SETTLING_TICKS: u32 = 30;

/// The state of the disk at the last tick.
#[derive(Debug, Default)]
pub(super) struct DiskSpace {
    pub(super) log: LogSpace,
    pub(super) is_full: bool,
    /// The leader's snapshot does not fit beside the log.
    pub(super) incoming_lacks_room: bool,
    /// The segments that the log may have until the next tick.
    pub(super) segments_allowed: u64,
    /// The space for the log and the snapshots, used or free.
    capacity_bytes: Option<u64>,
    /// The size of the newest snapshot.
    snapshot_bytes: u64,
    /// The size of the snapshot before it.
    replaced_bytes: u64,
    settling_ticks_left: u32,
}

impl DiskSpace {
    /// A snapshot of this size has replaced the newest one.
    pub(super) fn snapshot_stored(&mut self, bytes: u64) {
        self.replaced_bytes = std::mem::replace(&mut self.snapshot_bytes, bytes);
        self.settling_ticks_left = SETTLING_TICKS;
    }

    /// Takes the measurement of a tick. `writing_bytes` is the size of the snapshot that is being written, if any.
    pub(super) fn update(&mut self, log: LogSpace, writing_bytes: Option<u64>) {
        let seen = log.measured.map(|measured| {
            measured.free_bytes.saturating_add(
                (measured.segments + measured.spares) * log.segment_bytes + self.snapshot_bytes,
            )
        });
        self.log = log;
        self.settling_ticks_left = self.settling_ticks_left.saturating_sub(1);
        // Around a snapshot, an unknown part of a second one is on the disk. Only a larger change is then due to other files.
        let unseen = writing_bytes.max((self.settling_ticks_left > 0).then_some(self.replaced_bytes));
        self.capacity_bytes = match (self.capacity_bytes, seen, unseen) {
            (Some(known), Some(seen), Some(unseen)) => {
                Some(known.clamp(seen - self.snapshot_bytes, seen.saturating_add(unseen)))
            }
            _ => seen,
        };
    }

    /// The segments of the log, with the one in preparation.
    fn segments(&self) -> u64 {
        let held = self.log.removable_at.len() as u64 + 1;
        self.log.measured.map_or(held, |measured| measured.segments.clamp(held, held + 1))
    }

    /// The space that is left for the next snapshot.
    pub(super) fn snapshot_room(&self) -> Option<u64> {
        let used = self.snapshot_bytes + self.segments() * self.log.segment_bytes;
        Some(self.capacity_bytes?.saturating_sub(used))
    }

    /// The most segments that leave room for a snapshot of `state_bytes`, and take no more than `limit`.
    pub(super) fn segments_max(&self, state_bytes: u64, limit: u64) -> u64 {
        let segment_bytes = self.log.segment_bytes.max(1);
        // A snapshot need not release a segment, and the one after it must fit too.
        let needed = self.snapshot_bytes.max(state_bytes) + state_bytes;
        let left = self.capacity_bytes.map_or(u64::MAX, |capacity| capacity.saturating_sub(needed));
        // On a follower, the entries that will fill the last two segments may add to the state.
        let fitting = (left / segment_bytes).saturating_sub(SEGMENTS_MIN);
        fitting.min(limit / segment_bytes).max(SEGMENTS_MIN)
    }

    /// By how much a state of `state_bytes` may grow, so that its snapshot fits now, and later beside another one of its size.
    pub(super) fn growth_max(&self, state_bytes: u64) -> Option<u64> {
        let log_bytes = self.segments().max(self.segments_allowed).saturating_mul(self.log.segment_bytes);
        let for_two = self.capacity_bytes?.saturating_sub(log_bytes);
        // The margin is for the small files of a node, and for the headers in a snapshot.
        let margin = self.log.segment_bytes / 32;
        let state_max = for_two.saturating_sub(self.snapshot_bytes).min(for_two / 2);
        Some(state_max.saturating_sub(state_bytes + margin))
    }

    /// Whether a state of `state_bytes` may not grow by a large write: an eighth of a segment, or 2 MiB.
    pub(super) fn is_at_data_limit(&self, state_bytes: u64) -> bool {
        self.growth_max(state_bytes).is_some_and(|growth| growth < self.log.segment_bytes / 8)
    }

    /// Whether to take a snapshot of `state_bytes`, given the last indexes of the newest snapshot and of the new one. `limit` is that of
    /// the segments between them.
    pub(super) fn calls_for_snapshot(
        &self,
        between: RangeInclusive<Index>,
        state_bytes: u64,
        limit: u64,
    ) -> bool {
        let [before, after] = [between.start(), between.end()].map(|index| self.log.bytes_up_to(*index));
        let freed = after.saturating_sub(before);
        let may_fit = self.log.free_bytes().is_none_or(|free| free > state_bytes);
        let is_needed = self.is_almost_full(state_bytes)
            || self.is_low(state_bytes) && freed * WRITE_AMPLIFICATION_MAX >= state_bytes;
        freed >= limit || freed > 0 && may_fit && is_needed
    }

    /// The index up to which the log must be released, given a snapshot up to `last`. The segments before that may take `budget` bytes,
    /// unless the disk needs their space.
    pub(super) fn release_point(&self, last: Index, state_bytes: u64, budget: u64) -> Index {
        let budget = if self.is_almost_full(state_bytes) { 0 } else { budget };
        self.log.release_to_keep(budget, last)
    }

    pub(super) fn is_low(&self, state_bytes: u64) -> bool {
        self.lacks(2 * state_bytes)
    }

    fn is_almost_full(&self, state_bytes: u64) -> bool {
        self.lacks(state_bytes) || self.is_at_data_limit(state_bytes)
    }

    fn lacks(&self, bytes: u64) -> bool {
        let needed = bytes + RESERVED_SEGMENTS * self.log.segment_bytes;
        self.is_full || self.incoming_lacks_room || self.log.free_bytes().is_some_and(|free| free < needed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wal::Measured;

    /// Ten full segments of 16 bytes, with 100 entries each.
    fn disk(free_bytes: Option<u64>, is_full: bool) -> DiskSpace {
        let log = LogSpace {
            segment_bytes: 16,
            removable_at: (1..=10).map(|segment| segment * 100).collect(),
            measured: free_bytes.map(|free_bytes| Measured { free_bytes, segments: 12, spares: 0 }),
        };
        let mut disk = DiskSpace { is_full, ..DiskSpace::default() };
        disk.update(log, None);
        disk
    }

    #[test]
    fn the_log_gets_no_segment_that_a_snapshot_needs() {
        for (free, limit, segments, why) in [
            (None, 20 * 16, 20, "the limit"),
            (Some(1000), 20 * 16, 20, "the limit, with room"),
            (Some(248), u64::MAX, 13, "one more than it has"),
            (Some(247), u64::MAX, 12, "no more"),
            (Some(99), 20 * 16, 3, "the snapshot does not fit"),
            (None, 0, 2, "the current one and the next"),
        ] {
            assert_eq!(disk(free, false).segments_max(100, limit), segments, "{why}");
        }
    }

    #[test]
    fn a_snapshot_in_progress_does_not_shrink_the_disk_but_other_files_do() {
        let mut space = disk(Some(1000), false);
        assert_eq!(space.growth_max(100), Some(1000 / 2 - 100));
        for (free, room) in [(950, 1000), (900, 1000), (300, 400), (2000, 2000)] {
            space.update(disk(Some(free), false).log, Some(100));
            assert_eq!(space.snapshot_room(), Some(room), "{free}");
        }
    }

    #[test]
    fn a_snapshot_is_due_at_the_limit_or_while_it_still_fits() {
        const LIMIT: u64 = 8 * 16;
        for (free, is_full, between, state_bytes, is_due, why) in [
            (None, false, 0..=799, 1, false, "seven segments"),
            (None, false, 0..=800, 1, true, "the limit"),
            (None, false, 300..=1050, 1, false, "the newest snapshot covers three"),
            (Some(248), false, 0..=200, 100, false, "enough space"),
            (Some(247), false, 0..=200, 100, true, "low on space"),
            (Some(247), false, 0..=100, 100, false, "it would free too little"),
            (Some(147), false, 0..=100, 100, true, "it will soon not fit"),
            (Some(15), true, 0..=700, 100, false, "it does not fit"),
            (None, true, 0..=100, 100, true, "it may fit"),
            (Some(15), true, 1000..=1050, 1, false, "it would free nothing"),
        ] {
            let found = disk(free, is_full).calls_for_snapshot(between, state_bytes, LIMIT);
            assert_eq!(found, is_due, "{why}");
        }
    }

    #[test]
    fn segments_before_a_snapshot_are_kept_within_a_budget_and_not_on_a_full_disk() {
        assert_eq!(disk(None, false).release_point(850, 1, u64::MAX), 0);
        assert_eq!(disk(None, false).release_point(850, 1, 3 * 16), 500);
        assert_eq!(disk(None, true).release_point(850, 1, u64::MAX), 800);
        assert_eq!(disk(Some(20), false).release_point(850, 1, u64::MAX), 800);
        let is_only_low = disk(Some(220), false);
        assert_eq!(is_only_low.release_point(850, 100, u64::MAX), 0);
        assert_eq!(DiskSpace::default().release_point(850, 1, 0), 0);
    }
}
