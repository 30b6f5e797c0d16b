//! Reads a log back without changes, and then removes the part that was never acknowledged.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};

use super::copies::keep_cut;
use super::error::{Corruption, WalError};
use super::frame::Lsn;
use super::log::HeldSegment;
use super::options::WalOptions;
use super::rebuild;
use super::scanner::Scanner;
use super::segment::{self, Segment};
use super::shape::Shape;
use crate::disk::{Disk, DiskFile, read_up_to};
use crate::raft::{HardState, Position, Recovered};

/// What was found when a log was opened.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RecoveryInfo {
    /// Number of segments, including a prepared one.
    pub segments: u64,
    /// Number of intact frames.
    pub frames: u64,
    /// Bytes of these frames, without padding.
    pub bytes: u64,
    /// The removed end of the log, if any.
    pub cut: Option<Cut>,
    /// Lost data that may have been acknowledged. The node must recover it from the others.
    pub damage: Option<Corruption>,
    /// Damaged headers that were repaired from their copies. Nothing is lost, but the disk should be checked.
    pub mended: u64,
}

/// An unsynced, and so never acknowledged, end of a log that was removed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cut {
    /// The file.
    pub path: PathBuf,
    /// The offset of the removed part.
    pub offset_bytes: u64,
    /// The number of bytes up to the last non-zero one.
    pub bytes: u64,
    /// The incomplete frame.
    pub frame: Lsn,
    /// The evidence that it was never synced.
    pub reason: &'static str,
}

/// The result of reading a log: its content, and where it continues.
pub(super) struct Scan {
    pub(super) recovered: Recovered,
    pub(super) info: RecoveryInfo,
    pub(super) shape: Shape,
    /// The segments from the end of the log on. Never empty.
    pub(super) open: Vec<Segment>,
    /// All segments that contain a part of the log.
    pub(super) held: VecDeque<HeldSegment>,
    /// The offset of the next frame in the first open segment.
    pub(super) offset: u64,
    pub(super) lsn_next: Lsn,
    pub(super) prev_crc: u32,
    /// Incomplete segments. Removed first, because one without the segment before it indicates damage.
    pub(super) unfinished: Vec<PathBuf>,
    /// Segments of an abandoned log.
    pub(super) obsolete: Vec<PathBuf>,
    pub(super) ranges_to_zero: Vec<ZeroOut>,
    /// Evidence from outside the log shows that the disk has dropped synced writes.
    pub(super) has_dropped_writes: bool,
    /// The plan for damage that the node can recover from.
    pub(super) rebuild: Option<Rebuild>,
}

/// The damaged part of a log, and what is known about it.
pub(super) struct Rebuild {
    /// The segment with the first damaged frame.
    pub(super) number: u64,
    /// Bytes at the start of that segment that are intact.
    pub(super) keep_bytes: usize,
    /// The segments from there on.
    pub(super) damaged: Vec<PathBuf>,
    pub(super) bounds: Bounds,
}

/// The most that this node may have acknowledged.
#[derive(Debug, Clone, Copy)]
pub(super) struct Bounds {
    /// The newest frame.
    pub(super) lsn: Lsn,
    /// Term and vote after the newest frame.
    pub(super) hard_state: HardState,
    /// The highest end of the log at any time since the damage.
    pub(super) end: Position,
}

/// A range of a segment to overwrite with zeros.
pub(super) struct ZeroOut {
    pub(super) number: u64,
    pub(super) from: u64,
    pub(super) to: u64,
}

/// Reads the log in `dir` without changes. `None` if there is none.
pub(super) fn scan(disk: &dyn Disk, dir: &Path, options: &WalOptions) -> Result<Option<Scan>, WalError> {
    let (scan, outcome) = scan_to_damage(disk, dir, options, 0)?;
    outcome.map(|()| scan)
}

/// Reads the segments from `from` on. After damage from which a node cannot recover, returns the part before it and the
/// error.
pub(super) fn scan_to_damage(
    disk: &dyn Disk,
    dir: &Path,
    options: &WalOptions,
    from: u64,
) -> Result<(Option<Scan>, Result<(), WalError>), WalError> {
    let names = disk.list(dir).map_err(|source| WalError::io("list the files of the log in", dir, source))?;
    let numbers = names.iter().filter_map(|n| segment::number_of(n));
    let numbers: Vec<u64> = numbers.filter(|number| *number >= from).collect();
    let first = numbers.first().copied().unwrap_or(1);
    let mut scanner = Scanner::new(dir, options, first);
    let outcome = read_all(&mut scanner, disk, dir, &names, &numbers);
    let mut scan = scanner.scan;
    // From the newest to the oldest, so that a crash leaves no gap.
    scan.obsolete.reverse();
    scan.recovered.base = scan.base_of_entries();
    scan.recovered.suspect = scan.shape.suspect();
    Ok(((!numbers.is_empty()).then_some(scan), outcome))
}

/// Reads the given segments in order, and examines what follows the last intact frame.
fn read_all(
    scanner: &mut Scanner<'_>,
    disk: &dyn Disk,
    dir: &Path,
    names: &[String],
    numbers: &[u64],
) -> Result<(), WalError> {
    let first = numbers.first().copied().unwrap_or(1);
    let unfinished = names.iter().filter(|name| segment::is_unfinished(name));
    scanner.scan.unfinished = unfinished.map(|name| dir.join(name)).collect();
    scanner.scan.info.segments = numbers.len() as u64;
    for (expected, (position, number)) in (first..).zip(numbers.iter().enumerate()) {
        if *number != expected {
            let missing = dir.join(segment::file_name(expected));
            return Err(scanner.corrupt(&missing, 0, None, "the segment is missing".to_owned()));
        }
        // The end of the log is in one of the last two segments, as the last one may be prepared and empty.
        let may_be_cached_only = position + 2 >= numbers.len();
        let (segment, data) = scanner.read(disk, *number, may_be_cached_only)?;
        scanner.take_segment(segment, data)?;
    }
    let begun = names.iter().filter_map(|n| segment::unfinished_number_of(n)).max();
    let expected = numbers.last().map_or(1, |last| last + 1);
    if begun.is_some_and(|begun| begun > expected) {
        let missing = dir.join(segment::file_name(expected));
        let what = "the segment is missing, although the one after it exists in part";
        return Err(scanner.corrupt(&missing, 0, None, what.to_owned()));
    }
    scanner.verdict()
}

impl Scan {
    /// An empty log in its first segment.
    pub(super) fn empty(first: Segment) -> Scan {
        let held = HeldSegment { number: first.number, index_max: 0 };
        Scan {
            offset: first.first_frame_at(),
            open: vec![first],
            held: VecDeque::from([held]),
            ..Scan::blank()
        }
    }

    pub(super) fn blank() -> Scan {
        Scan {
            recovered: Recovered::default(),
            info: RecoveryInfo::default(),
            shape: Shape::default(),
            open: Vec::new(),
            held: VecDeque::new(),
            offset: 0,
            lsn_next: 1,
            prev_crc: 0,
            unfinished: Vec::new(),
            obsolete: Vec::new(),
            ranges_to_zero: Vec::new(),
            has_dropped_writes: false,
            rebuild: None,
        }
    }

    /// The position before the first entry that was read, which may be before the base.
    fn base_of_entries(&self) -> Position {
        match self.recovered.entries.first() {
            None => self.shape.end(),
            Some(first) => {
                let index = first.index - 1;
                let term = self.shape.term_at(index).unwrap_or(self.recovered.base.term);
                Position { term, index }
            }
        }
    }

    /// The damage of a log that starts after the newest usable snapshot.
    pub(super) fn gap_after(&self, snapshot: Position, dir: &Path) -> Option<Corruption> {
        let base = self.recovered.base.index;
        (base > snapshot.index && !mutant!(M35)).then(|| Corruption {
            path: dir.to_owned(),
            offset_bytes: 0,
            frame: self.lsn_next,
            index_first: snapshot.index + 1,
            index_last: Some(self.shape.end().index),
            what: format!("the log starts after entry {base}, and no usable snapshot reaches that far"),
        })
    }

    /// Durably removes what follows the intact frames, and keeps a copy of it. Can be interrupted and repeated.
    pub(super) fn clean(
        &mut self,
        disk: &dyn Disk,
        dir: &Path,
        options: &WalOptions,
    ) -> Result<(), WalError> {
        remove(disk, dir, &self.unfinished)?;
        if let Some(rebuild) = self.rebuild.take() {
            rebuild::rebuild(self, &rebuild, disk, dir, options)?;
        }
        for cut in &self.ranges_to_zero {
            let segment = self.open.iter().find(|s| s.number == cut.number);
            let segment = segment.expect("only open segments are cut");
            let len = usize::try_from(cut.to - cut.from).expect("a part of a file read into memory");
            let data = read_up_to(&*segment.file, cut.from, len)
                .map_err(|source| WalError::io("read", &segment.path, source))?;
            keep_cut(disk, dir, self.lsn_next, &data, self.has_dropped_writes)?;
            segment
                .file
                .write_all_at(&vec![0; len], cut.from)
                .and_then(|()| segment.file.sync_data())
                .map_err(|source| WalError::io("cut the end off", &segment.path, source))?;
        }
        remove(disk, dir, &self.obsolete)?;
        disk.sync_dir(dir).map_err(|source| WalError::io("sync the directory", dir, source))
    }
}

/// Removes files one by one, so that after a power failure only the last ones of the list are left.
fn remove(disk: &dyn Disk, dir: &Path, paths: &[PathBuf]) -> Result<(), WalError> {
    for path in paths {
        disk.remove(path)
            .and_then(|()| disk.sync_dir(dir))
            .map_err(|source| WalError::io("remove the obsolete file", path, source))?;
    }
    Ok(())
}

pub(crate) fn read_file(file: &dyn DiskFile) -> std::io::Result<Vec<u8>> {
    read_whole_into(file, Vec::new())
}

/// Reads a whole file into an existing buffer. New memory costs about as much time as reading from the cache.
pub(super) fn read_whole_into(file: &dyn DiskFile, mut data: Vec<u8>) -> std::io::Result<Vec<u8>> {
    let len = usize::try_from(file.len_bytes()?).map_err(std::io::Error::other)?;
    data.resize(len, 0);
    let mut at = 0;
    while at < len {
        match file.read_at(&mut data[at..], at as u64)? {
            0 => break,
            count => at += count,
        }
    }
    data.truncate(at);
    Ok(data)
}
