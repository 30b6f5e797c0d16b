//! The disk space that a log takes, and what releasing entries would free.

use std::path::Path;

use super::segment::{is_unfinished, number_of, unfinished_number_of};
use crate::disk::Disk;
use crate::raft::Index;

/// The disk space of a log at one moment. The default describes a log of one segment on a disk of unknown size.
#[derive(Debug, Clone, Default)]
pub(crate) struct LogSpace {
    pub(crate) segment_bytes: u64,
    /// For each segment before the current one, oldest first: the index that must be released to remove it.
    pub(crate) removable_at: Vec<Index>,
    /// The latest measurement of the file system.
    pub(crate) measured: Option<Measured>,
}

impl LogSpace {
    pub(crate) fn free_bytes(&self) -> Option<u64> {
        self.measured.map(|measured| measured.free_bytes)
    }

    /// The bytes that releasing the entries up to `index` frees.
    pub(crate) fn bytes_up_to(&self, index: Index) -> u64 {
        self.segments_up_to(index) as u64 * self.segment_bytes
    }

    /// The lowest index to release, so that the segments with nothing after `last` take at most `bytes`.
    pub(crate) fn release_to_keep(&self, bytes: u64, last: Index) -> Index {
        let kept = usize::try_from(bytes / self.segment_bytes.max(1)).unwrap_or(usize::MAX);
        let removed = self.segments_up_to(last).saturating_sub(kept);
        self.removable_at[..removed].last().copied().unwrap_or(0)
    }

    fn segments_up_to(&self, index: Index) -> usize {
        self.removable_at.partition_point(|at| *at <= index)
    }
}

/// The file system of a log at one moment.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Measured {
    pub(crate) free_bytes: u64,
    /// The segments of the log, with the one in preparation.
    pub(crate) segments: u64,
    /// The files of released segments that wait to be used again.
    pub(crate) spares: u64,
}

impl Measured {
    /// `None` if the disk does not tell its size.
    pub(super) fn of(disk: &dyn Disk, dir: &Path) -> Option<Measured> {
        let free_bytes = disk.free_bytes(dir)?;
        let mut measured = Measured { free_bytes, ..Measured::default() };
        // In this order, a segment that is removed meanwhile is not counted twice.
        for name in disk.list(dir).ok()? {
            if number_of(&name).or_else(|| unfinished_number_of(&name)).is_some() {
                measured.segments += 1;
            } else if is_unfinished(&name) {
                measured.spares += 1;
            }
        }
        Some(measured)
    }
}
