//! The data of one file that a power cut would lose.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::survival::Survival;

/// The unit that a disk writes atomically.
pub const SECTOR_BYTES: u64 = 512;

/// What a power cut lost.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    /// Bytes of sectors that were reverted to their last synced data.
    pub bytes: u64,
    /// Bytes of unsynced sectors that survived.
    pub bytes_survived: u64,
    /// Files whose data or length was reverted.
    pub files: u64,
    /// Created, renamed or removed names that were reverted.
    pub names: u64,
}

/// The difference between a file and its durable state. It does not touch the file: the owner of the file reports what
/// happens to it, and restores what was lost.
#[derive(Default)]
pub struct Unsynced {
    /// Current length. The owner of the file keeps it up to date.
    pub len_bytes: u64,
    /// Length at the last sync.
    len_durable: u64,
    /// Data replaced by writes since the last sync, oldest first.
    replaced: VecDeque<ReplacedSectors>,
    /// The number of the next write.
    next_write: u64,
}

/// The sectors that a write replaced.
struct ReplacedSectors {
    write: u64,
    sectors: Range<u64>,
    /// The previous data of the sectors. Trailing zeros may be missing.
    old: Vec<u8>,
}

/// The state of a file that a sync will make durable.
#[derive(Clone, Copy)]
pub struct SyncPoint {
    next_write: u64,
    len_bytes: u64,
}

/// The range of the sectors that contain these bytes.
pub fn whole_sectors(offset: u64, len: usize) -> Range<u64> {
    offset / SECTOR_BYTES * SECTOR_BYTES..(offset + len as u64).next_multiple_of(SECTOR_BYTES)
}

impl Unsynced {
    /// A fully synced file.
    pub fn fully_synced(len_bytes: u64) -> Unsynced {
        Unsynced { len_bytes, len_durable: len_bytes, ..Unsynced::default() }
    }

    /// Records a write to these [`whole_sectors`], and their previous data, whose trailing zeros may be left out.
    pub fn record_write(&mut self, sectors: Range<u64>, old: Vec<u8>) {
        let write = self.next_write;
        self.replaced.push_back(ReplacedSectors { write, sectors, old });
        self.next_write += 1;
    }

    /// The most bytes that a power cut could lose.
    pub(super) fn bytes_at_risk(&self) -> u64 {
        let sectors = self.replaced.iter().map(|replaced| &replaced.sectors);
        sectors.map(|sectors| sectors.end - sectors.start).sum()
    }

    /// Whether the sector at `at` is synced.
    pub fn is_safe(&self, at: u64) -> bool {
        let mut unsynced = self.replaced.iter().map(|replaced| &replaced.sectors);
        at < self.len_durable && !unsynced.any(|sectors| sectors.contains(&at))
    }

    /// The state that a sync started now will make durable.
    pub fn sync_point(&self) -> SyncPoint {
        SyncPoint { next_write: self.next_write, len_bytes: self.len_bytes }
    }

    /// Records that the sync started at `sync_point` has succeeded.
    pub fn synced(&mut self, sync_point: SyncPoint) {
        while self.replaced.front().is_some_and(|replaced| replaced.write < sync_point.next_write) {
            self.replaced.pop_front();
        }
        self.len_durable = self.len_durable.max(sync_point.len_bytes);
    }

    /// Loses what does not survive a power cut. Returns the data to restore, with its offsets. The file must also get
    /// the length that is now in [`Unsynced::len_bytes`]. `holds` is as in [`Unsynced::lose_writes`].
    pub fn cut_power(
        &mut self,
        holds: impl Fn(u64, &[u8]) -> bool,
        survival: &mut Survival<'_>,
        loss: &mut Loss,
    ) -> Vec<(u64, Vec<u8>)> {
        let len_bytes = self.len_bytes;
        if self.replaced.is_empty() && len_bytes == self.len_durable {
            return Vec::new();
        }
        if !survival.length() {
            self.len_bytes = self.len_durable;
        }
        self.len_durable = self.len_bytes;
        let lost = self.lose_writes(holds, survival, loss);
        loss.files += u64::from(!lost.is_empty() || self.len_bytes != len_bytes);
        lost
    }

    /// Loses the unsynced data, except in sectors that survive, but not the length of the file. Returns the data to
    /// restore, with its offsets. `holds` tells whether the file has these bytes at this offset: sectors that still
    /// have their synced data cannot be lost.
    pub fn lose_writes(
        &mut self,
        holds: impl Fn(u64, &[u8]) -> bool,
        survival: &mut Survival<'_>,
        loss: &mut Loss,
    ) -> Vec<(u64, Vec<u8>)> {
        let mut sectors: BTreeMap<u64, &[u8]> = BTreeMap::new();
        for replaced in &self.replaced {
            let offsets = replaced.sectors.clone().step_by(SECTOR_BYTES as usize);
            for (number, at) in offsets.enumerate() {
                let old = replaced.old.chunks(SECTOR_BYTES as usize).nth(number);
                // The first write to a sector replaced the synced data.
                sectors.entry(at).or_insert(old.unwrap_or_default());
            }
        }
        // Nothing survives after the end of the file, and nothing is restored there.
        loss.bytes += SECTOR_BYTES * sectors.split_off(&self.len_bytes).len() as u64;
        let mut lost = Vec::new();
        for (at, old) in sectors {
            let mut old = old.to_vec();
            // The file may end within its last sector, and must not grow.
            old.resize(SECTOR_BYTES.min(self.len_bytes - at) as usize, 0);
            if holds(at, &old) {
                continue;
            }
            if survival.sector() {
                loss.bytes_survived += SECTOR_BYTES;
                continue;
            }
            loss.bytes += SECTOR_BYTES;
            lost.push((at, old));
        }
        self.replaced.clear();
        lost
    }
}
