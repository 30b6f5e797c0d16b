//! Silent corruption of the log or a snapshot on disk.

use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};

use super::files::read;
use super::unsynced::SECTOR_BYTES;
use crate::disk::Disk;
use crate::wal::frame::{FrameHeader, HEADER_BYTES};
use crate::wal::number_of;

/// One in this many bit flips hits a snapshot, if there is one.
const SNAPSHOT_FLIP_ONE_IN: u32 = 4;

/// How many sectors to try to find one with different data.
const SECTOR_TRIES_MAX: u32 = 32;

/// A kind of corruption.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DamageKind {
    /// One bit flips.
    BitFlip,
    /// One sector of the log is overwritten with another, as by a write to the wrong address.
    MisdirectedWrite,
}

/// A change to a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Patch {
    pub file: PathBuf,
    /// The offset in the file.
    pub offset: u64,
    /// The current bytes.
    pub before: Vec<u8>,
    /// The new bytes, of the same length but different.
    pub after: Vec<u8>,
}

/// The place and effect of the corruption.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Damaged {
    pub file: PathBuf,
    /// The offset of the first changed byte.
    pub offset: u64,
    /// That byte before.
    pub before: u8,
    /// That byte now.
    pub after: u8,
}

/// The place of a frame's payload or a snapshot.
struct DataRange {
    file: PathBuf,
    range: Range<u64>,
}

impl DamageKind {
    /// Chooses a place in a synced frame of the log in `dir`, or in a snapshot. No power cut explains damage there, and
    /// every reader must detect it. `is_safe` tells whether the sector at an offset of a file is synced.
    pub fn choose(
        self,
        disk: &dyn Disk,
        dir: &Path,
        is_safe: impl Fn(&Path, u64) -> bool,
        rng: &mut ChaCha8Rng,
    ) -> io::Result<Patch> {
        let mut data_ranges = data_ranges(disk, dir, &is_safe)?;
        if data_ranges.is_empty() {
            return Err(io::Error::other("the log on disk is still empty"));
        }
        if self == DamageKind::BitFlip && rng.random_ratio(1, SNAPSHOT_FLIP_ONE_IN) {
            let snapshot = newest_snapshot(disk, &dir.with_file_name("snapshots"), is_safe)?;
            if !snapshot.is_empty() {
                data_ranges = snapshot;
            }
        }
        let mut random_bit = || {
            let DataRange { file, range } = &data_ranges[rng.random_range(0..data_ranges.len())];
            (file, rng.random_range(range.clone()), rng.random_range(0..8))
        };
        let (file, offset, bit) = random_bit();
        if self == DamageKind::BitFlip {
            let before = read(&*disk.open(file)?, offset, 1)?;
            return Ok(Patch { file: file.clone(), offset, after: vec![before[0] ^ (1 << bit)], before });
        }
        let sector = |file: &Path, offset: u64| -> io::Result<(u64, Vec<u8>)> {
            let offset = offset / SECTOR_BYTES * SECTOR_BYTES;
            Ok((offset, read(&*disk.open(file)?, offset, SECTOR_BYTES as usize)?))
        };
        let (offset, before) = sector(file, offset)?;
        for _ in 0..SECTOR_TRIES_MAX {
            let (other, at, _) = random_bit();
            let (_, after) = sector(other, at)?;
            if after != before {
                return Ok(Patch { file: file.clone(), offset, before, after });
            }
        }
        Err(io::Error::other("the log still has only one distinct sector"))
    }
}

impl Patch {
    /// The first changed byte.
    pub fn damaged(&self) -> Damaged {
        let mut pairs = (self.offset..).zip(self.before.iter().zip(&self.after));
        let first = pairs.find(|(_, (before, after))| before != after);
        let (offset, (before, after)) = first.expect("a patch changes something");
        Damaged { file: self.file.clone(), offset, before: *before, after: *after }
    }
}

/// The newest snapshot, which the next start reads, if it is synced. Names sort by index; damaged snapshots that were
/// set aside have other names.
fn newest_snapshot(
    disk: &dyn Disk,
    dir: &Path,
    is_safe: impl Fn(&Path, u64) -> bool,
) -> io::Result<Vec<DataRange>> {
    let names = disk.list(dir).unwrap_or_default();
    let snapshots = names.iter().filter(|name| name.starts_with("snap-") && name.ends_with(".snap"));
    let Some(file) = snapshots.max().map(|name| dir.join(name)) else {
        return Ok(Vec::new());
    };
    let len = disk.open(&file)?.len_bytes()?;
    let is_synced = len > 0 && is_safe(&file, len - 1);
    Ok(is_synced.then_some(DataRange { file, range: 0..len }).into_iter().collect())
}

fn data_ranges(
    disk: &dyn Disk,
    dir: &Path,
    is_safe: impl Fn(&Path, u64) -> bool,
) -> io::Result<Vec<DataRange>> {
    let mut data_ranges = Vec::new();
    for name in disk.list(dir)?.iter().filter(|name| number_of(name).is_some()) {
        let path = dir.join(name);
        let file = disk.open(&path)?;
        let contents = read(&*file, 0, file.len_bytes()? as usize)?;
        let sectors = (0..contents.len() as u64).step_by(SECTOR_BYTES as usize);
        let headers = sectors
            .filter(|at| is_safe(&path, *at))
            .filter_map(|at| Some((at, FrameHeader::parse(&contents[at as usize..])?)));
        let with_payload = headers.filter(|(at, header)| {
            header.payload_len > 0 && *at as usize + header.frame_len() <= contents.len()
        });
        data_ranges.extend(with_payload.map(|(at, header)| DataRange {
            file: path.clone(),
            range: at + HEADER_BYTES as u64..at + header.frame_len() as u64,
        }));
    }
    Ok(data_ranges)
}
