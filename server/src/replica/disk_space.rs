//! What the disk demands of snapshots: the log stays within a limit, and is shortened while a snapshot still fits.

use std::ops::RangeInclusive;

use crate::raft::Index;
use crate::wal::LogSpace;

/// The disk is almost full if it has no room for a snapshot and these segments. It is low on space if it has none for as much log again
/// as the snapshot, which may be written meanwhile.
const RESERVED_SEGMENTS: u64 = 3;
/// While a disk is low on space but not almost full, a snapshot may be this many times as large as the segments that it frees.
const WRITE_AMPLIFICATION_MAX: u64 = 4;

/// The state of the disk at the last tick.
#[derive(Debug, Default)]
pub(super) struct DiskSpace {
    pub(super) log: LogSpace,
    pub(super) is_full: bool,
}

impl DiskSpace {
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
        let budget = if self.is_almost_full(state_bytes) {
            0
        } else {
            budget
        };
        self.log.release_to_keep(budget, last)
    }

    pub(super) fn is_low(&self, state_bytes: u64) -> bool {
        self.lacks(2 * state_bytes)
    }

    fn is_almost_full(&self, state_bytes: u64) -> bool {
        self.lacks(state_bytes)
    }

    fn lacks(&self, bytes: u64) -> bool {
        let needed = bytes + RESERVED_SEGMENTS * self.log.segment_bytes;
        self.is_full || self.log.free_bytes().is_some_and(|free| free < needed)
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
            measured: free_bytes.map(|free_bytes| Measured { free_bytes }),
        };
        DiskSpace { log, is_full }
    }

    #[test]
    fn a_snapshot_is_due_at_the_limit_or_while_it_still_fits() {
        const LIMIT: u64 = 8 * 16;
        for (free, is_full, between, state_bytes, is_due, why) in [
            (None, false, 0..=799, 1, false, "seven segments"),
            (None, false, 0..=800, 1, true, "the limit"),
            (
                None,
                false,
                300..=1050,
                1,
                false,
                "the newest snapshot covers three",
            ),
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
        let is_only_low = disk(Some(200), false);
        assert_eq!(is_only_low.release_point(850, 100, u64::MAX), 0);
        assert_eq!(DiskSpace::default().release_point(850, 1, 0), 0);
    }
}
