//! Reads the frames of a log in order, and examines what follows the first bad one.

use std::path::{Path, PathBuf};

use super::error::{Corruption, WalError};
use super::frame::{
    self, FrameHeader, HEADER_BYTES, Lsn, SECTOR_BYTES, is_zero, len_without_zeros, zero_sectors,
};
use super::log::HeldSegment;
use super::options::WalOptions;
use super::record::{self, Checkpoint, Record};
use super::recover::{Bounds, Cut, Rebuild, Scan, ZeroOut, read_whole_into};
use super::segment::{self, BadHeader, Segment};
use super::verdict::{Finding, LaterFrames, Verdict, decide};
use crate::disk::Disk;
use crate::raft::Index;

/// This few non-zero bytes cannot be a part of a frame: its header has more, and a copy.
const STRAY_BYTES_MAX: usize = 4;

/// The state of reading a log.
pub(super) struct Scanner<'a> {
    dir: &'a Path,
    options: &'a WalOptions,
    pub(super) scan: Scan,
    /// Number of the next frame and checksum of the previous one; unknown before the first.
    expected: Option<(Lsn, u32)>,
    /// The last frame of an abandoned log, whose remains are to be removed.
    abandoned_lsn: Option<Lsn>,
    /// The first bad frame, and the evidence from the headers after it.
    stopped: Option<(StopPoint, LaterFrames)>,
    /// The content of the segments from there on.
    later: Vec<LaterSegment>,
    /// The buffer of a finished segment, for reuse.
    spare: Vec<u8>,
}

/// A segment with or after the damage.
struct LaterSegment {
    number: u64,
    path: PathBuf,
    align_bytes: usize,
    data: Vec<u8>,
}

struct StopPoint {
    path: PathBuf,
    number: u64,
    offset: usize,
    finding: Finding,
}

impl<'a> Scanner<'a> {
    /// Prepares to read the log in `dir`, starting with segment `first`.
    pub(super) fn new(dir: &'a Path, options: &'a WalOptions, first: u64) -> Scanner<'a> {
        Scanner {
            dir,
            options,
            scan: Scan::blank(),
            // If earlier segments were removed, the first remaining one states where it continues.
            expected: (first == 1).then_some((1, 0)),
            abandoned_lsn: None,
            stopped: None,
            later: Vec::new(),
            spare: Vec::new(),
        }
    }

    /// Reads a whole segment and checks its header.
    pub(super) fn read(
        &mut self,
        disk: &dyn Disk,
        number: u64,
        may_be_cached_only: bool,
    ) -> Result<(Segment, Vec<u8>), WalError> {
        let path = self.dir.join(segment::file_name(number));
        let file = disk.open(&path).map_err(|source| WalError::io("open", &path, source))?;
        if may_be_cached_only {
            // After `kill -9`, the last frame may be only in the system's cache, and after a failed sync the cache may
            // contain data that will never reach the disk. The log may continue only from what is on disk.
            file.sync_data()
                .and_then(|()| file.forget_cache())
                .map_err(|source| WalError::io("sync", &path, source))?;
        }
        let data = read_whole_into(&*file, std::mem::take(&mut self.spare))
            .map_err(|source| WalError::io("read", &path, source))?;
        match segment::check_header(&data, number, &self.options.node) {
            Ok((layout, one_is_damaged)) => {
                self.scan.info.mended += u64::from(one_is_damaged);
                let segment = Segment {
                    number,
                    path,
                    file,
                    segment_bytes: layout.segment_bytes,
                    align_bytes: layout.align_bytes,
                };
                Ok((segment, data))
            }
            Err(BadHeader::Version(found)) => {
                Err(WalError::Version { path, found, supported: segment::VERSION })
            }
            Err(BadHeader::WrongNode(owner)) => {
                Err(WalError::WrongNode { owner, asked: self.options.node.clone(), path })
            }
            Err(BadHeader::Damaged(what)) => Err(self.corrupt(&path, 0, None, what.to_owned())),
        }
    }

    /// Replays the frames of a segment, or searches it for evidence if reading has stopped in an earlier one.
    pub(super) fn take_segment(&mut self, segment: Segment, data: Vec<u8>) -> Result<(), WalError> {
        let mut at = usize::try_from(segment.first_frame_at()).expect("the alignment is a usize");
        if self.is_abandoned(&segment, &data, at) {
            self.scan.obsolete.push(segment.path);
            return Ok(());
        }
        self.skip_stray_bytes(&segment, &data, at);
        let frames_before = self.scan.info.frames;
        let first_of_all = self.expected.is_none() && self.stopped.is_none();
        self.scan.held.push_back(HeldSegment { number: segment.number, index_max: 0 });
        if self.stopped.is_none() {
            while let Some(step) = self.read_frame(&segment, &data, at) {
                match step {
                    Ok(header) => {
                        self.replay(&segment, &data, at, header)?;
                        at += header.extent_bytes(segment.align_bytes);
                    }
                    Err(finding) => {
                        self.stop(&segment, &data, at, finding)?;
                        break;
                    }
                }
            }
        } else {
            self.collect_headers(&segment, &data, at, true)?;
        }
        if first_of_all && self.expected.is_none() && self.stopped.is_none() {
            self.stop(&segment, &data, at, Finding::NoHeader)?;
        }
        let left_over = len_without_zeros(data.get(at..).unwrap_or_default());
        if left_over > 0 {
            self.scan.ranges_to_zero.push(ZeroOut {
                number: segment.number,
                from: at as u64,
                to: (at + left_over) as u64,
            });
        }
        if self.stopped.is_some() {
            self.later.push(LaterSegment {
                number: segment.number,
                path: segment.path.clone(),
                align_bytes: segment.align_bytes,
                data,
            });
        } else {
            self.spare = data;
        }
        // The log continues after its last frame, even if a later segment exists already.
        if self.scan.info.frames > frames_before || self.scan.open.is_empty() {
            self.scan.open.clear();
            self.scan.offset = at as u64;
        } else {
            self.scan.held.pop_back();
        }
        self.scan.open.push(segment);
        Ok(())
    }

    /// If the log continues in this segment without a gap, then the bytes that stopped reading in the previous one are
    /// not from a frame.
    fn skip_stray_bytes(&mut self, segment: &Segment, data: &[u8], at: usize) {
        let rest = data.get(at..).unwrap_or_default();
        if self.stopped.is_some() && self.next_header(segment, rest).is_some() {
            self.stopped = None;
            self.later.clear();
            self.scan.ranges_to_zero.clear();
            self.scan.info.mended += 1;
        }
    }

    /// Whether a segment belongs to an abandoned log that was not removed completely.
    fn is_abandoned(&self, segment: &Segment, data: &[u8], at: usize) -> bool {
        let Some(last) = self.abandoned_lsn else {
            return false;
        };
        let rest = data.get(at..).unwrap_or_default();
        let first = FrameHeader::parse(rest);
        // An empty segment after an abandoned segment was prepared for the abandoned log.
        let skipped = self.scan.open.last().is_some_and(|open| open.number + 1 < segment.number);
        is_zero(rest) && skipped
            || first.is_some_and(|header| header.segment == segment.number && header.lsn <= last)
    }

    /// Examines the data at `at`: the next frame, something else, or `None` if only zeros follow.
    fn read_frame(
        &mut self,
        segment: &Segment,
        data: &[u8],
        at: usize,
    ) -> Option<Result<FrameHeader, Finding>> {
        let rest = data.get(at..).unwrap_or_default();
        if is_zero(rest) {
            return None;
        }
        let found = FrameHeader::parse(rest);
        let header = self.next_header(segment, rest);
        let own = header.filter(|_| header == found);
        if let Some(header) = header
            && crc32c::crc32c(&rest[HEADER_BYTES..header.frame_len()]) == header.payload_crc
        {
            self.scan.info.mended += u64::from(own.is_none());
            return Some(Ok(header));
        }
        Some(Err(match (own, found) {
            (Some(header), _) => {
                let extent = header.frame_len().next_multiple_of(SECTOR_BYTES);
                if zero_sectors(&rest[..extent]) > header.zero_sectors {
                    Finding::Torn(header)
                } else {
                    Finding::Damaged(header)
                }
            }
            (None, Some(foreign)) => Finding::WrongFrame(foreign),
            (None, None) if is_zero(&rest[..rest.len().min(SECTOR_BYTES)]) => Finding::NoHeader,
            (None, None) if rest.iter().filter(|byte| **byte != 0).count() <= STRAY_BYTES_MAX => {
                Finding::StrayBytes
            }
            (None, None) => Finding::BadHeader,
        }))
    }

    /// Whether a header belongs to the frame expected at the start of `rest`.
    fn follows(&self, segment: &Segment, header: &FrameHeader, rest: &[u8]) -> bool {
        let fits = header.segment == segment.number && header.extent_bytes(segment.align_bytes) <= rest.len();
        let chained = match self.expected {
            // The number is unknown, but after removed segments the first frame has a checkpoint.
            None => record::is_checkpoint(&rest[HEADER_BYTES..]),
            Some((_, prev_crc)) if header.prev_crc != prev_crc => false,
            // The frame numbers continue after the last frame of an abandoned log.
            Some((lsn, _)) if header.lsn > lsn => record::is_checkpoint(&rest[HEADER_BYTES..]),
            Some((lsn, _)) => header.lsn == lsn,
        };
        fits && chained
    }

    /// The header of the frame expected at the start of `rest`, possibly from its copy.
    fn next_header(&self, segment: &Segment, rest: &[u8]) -> Option<FrameHeader> {
        header_of(rest, segment.align_bytes, |header| self.follows(segment, header, rest))
    }

    /// Replays an intact frame.
    fn replay(
        &mut self,
        segment: &Segment,
        data: &[u8],
        at: usize,
        header: FrameHeader,
    ) -> Result<(), WalError> {
        let mut records = &data[at + HEADER_BYTES..at + header.frame_len()];
        let opens = at as u64 == segment.first_frame_at();
        let mut unknown = None;
        let replayed = (0..header.records)
            .try_for_each(|number| {
                unknown = record::unknown_kind(records);
                let record = record::take(&mut records)?;
                let expected =
                    number == 0 && (opens || self.expected.is_some_and(|(lsn, _)| header.lsn > lsn));
                if matches!(record, Record::Checkpoint(_)) != expected {
                    return Err("a checkpoint is allowed only at the start of a segment, and required there"
                        .to_owned());
                }
                self.apply(record, header.lsn)
            })
            .and_then(|()| {
                if !records.is_empty() {
                    return Err("more records than the header states".to_owned());
                }
                if self.scan.shape.end() != header.end || self.scan.shape.hard_state() != header.hard_state {
                    return Err("the end of the log differs from the frame header".to_owned());
                }
                Ok(())
            });
        if let Some(kind) = unknown {
            return Err(unknown_part(segment, at, format!("a record of kind {kind}")));
        }
        if let Err(what) = replayed {
            let what = format!("the frame is intact, but its content is impossible: {what}");
            return Err(self.corrupt(&segment.path, at as u64, Some(&header), what));
        }
        self.scan.lsn_next = header.lsn + 1;
        self.scan.prev_crc = header.crc;
        self.expected = Some((header.lsn + 1, header.crc));
        self.scan.info.frames += 1;
        self.scan.info.bytes += header.frame_len() as u64;
        Ok(())
    }

    fn apply(&mut self, record: Record, lsn: Lsn) -> Result<(), String> {
        let Scan { recovered, shape, held, .. } = &mut self.scan;
        match record {
            Record::HardState(state) => {
                shape.set_hard_state(state).map_err(|v| v.to_string())?;
                recovered.hard_state = state;
            }
            Record::Truncate(from) => {
                shape.truncate(from).map_err(|v| v.to_string())?;
                // Sorted by index, as the shape has checked.
                let kept = recovered.entries.partition_point(|entry| entry.index < from);
                recovered.entries.truncate(kept);
                if shape.end().index < recovered.base.index {
                    recovered.base = shape.end();
                }
            }
            Record::Entry(entry) => {
                shape.append(entry.position()).map_err(|v| v.to_string())?;
                if let Some(segment) = held.back_mut() {
                    segment.index_max = segment.index_max.max(entry.index);
                }
                recovered.entries.push(entry);
            }
            Record::Reset(position) => {
                shape.reset(position);
                (recovered.base, recovered.entries) = (position, Vec::new());
            }
            Record::Suspect(position) => shape.set_suspect(position),
            Record::ClearSuspect => shape.clear_suspect(),
            Record::Checkpoint(checkpoint) => return self.continue_from(checkpoint, lsn),
        }
        Ok(())
    }

    /// Handles a checkpoint: the start of the log for this reader, a confirmation of its state, or the end of an
    /// abandoned log.
    fn continue_from(&mut self, checkpoint: Checkpoint, lsn: Lsn) -> Result<(), String> {
        if checkpoint.covers + 1 != lsn {
            return Err("the checkpoint belongs to another frame".to_owned());
        }
        let known = self.expected.filter(|_| self.scan.info.frames > 0);
        if known.is_some() && checkpoint.shape.end() != self.scan.shape.end() {
            return Err("the checkpoint contradicts the frames before it".to_owned());
        }
        if known.is_none_or(|(next, _)| lsn > next) {
            self.abandoned_lsn = Some(checkpoint.covers);
        }
        self.scan.recovered.hard_state = checkpoint.shape.hard_state();
        if known.is_none() {
            self.scan.recovered.base = checkpoint.shape.end();
        }
        self.scan.shape = checkpoint.shape;
        Ok(())
    }

    /// Stops reading at `at`, and collects evidence from the headers after it.
    fn stop(&mut self, segment: &Segment, data: &[u8], at: usize, finding: Finding) -> Result<(), WalError> {
        let rest = data.get(at..).unwrap_or_default();
        if let Some(found) = frame::unknown(rest).filter(|_| self.next_header(segment, rest).is_none()) {
            return Err(unknown_part(segment, at, found));
        }
        let stop = StopPoint { path: segment.path.clone(), number: segment.number, offset: at, finding };
        let later =
            LaterFrames { earlier_segments_removed: self.expected.is_none(), ..LaterFrames::default() };
        self.stopped = Some((stop, later));
        // Skip the payload of the frame itself: it may contain anything, even a copy of a frame.
        let own_bytes = match finding {
            Finding::Torn(header) | Finding::Damaged(header) => header.extent_bytes(segment.align_bytes),
            Finding::NoHeader | Finding::StrayBytes | Finding::BadHeader | Finding::WrongFrame(_) => {
                segment.align_bytes
            }
        };
        if let Finding::WrongFrame(header) = finding {
            self.record_header(&header, false);
        }
        self.collect_headers(segment, data, at + own_bytes, false)
    }

    /// Records the intact headers in `data` from `at` on.
    fn collect_headers(
        &mut self,
        segment: &Segment,
        data: &[u8],
        at: usize,
        later_segment: bool,
    ) -> Result<(), WalError> {
        for at in (at..data.len()).step_by(segment.align_bytes) {
            if let Some(header) = FrameHeader::parse(&data[at..])
                && header.segment == segment.number
            {
                self.record_header(&header, later_segment);
            } else if let Some(found) = frame::unknown_in(segment.number, &data[at..]) {
                return Err(unknown_part(segment, at, found));
            }
        }
        Ok(())
    }

    fn record_header(&mut self, header: &FrameHeader, later_segment: bool) {
        if let Some((_, later)) = &mut self.stopped {
            later.record_header(self.scan.lsn_next, header, later_segment);
        }
    }

    /// After everything was read: decides whether a bad frame was torn or damaged.
    pub(super) fn verdict(&mut self) -> Result<(), WalError> {
        let Some((stop, later)) = &self.stopped else {
            return Ok(());
        };
        match decide(self.scan.lsn_next, stop.finding, *later) {
            Verdict::Damaged(what) => {
                let own = match &stop.finding {
                    Finding::Torn(header) | Finding::Damaged(header) => Some(header),
                    _ => None,
                };
                let mut damage = self.corruption(&stop.path, stop.offset as u64, own, what.to_owned());
                damage.index_last = damage.index_last.max(known(later.index_last));
                let Some(bounds) = self.bounds(stop).filter(|_| !self.options.only_copy) else {
                    return Err(WalError::Corrupt(Box::new(damage)));
                };
                damage.index_last = known(bounds.end.index);
                self.scan.rebuild = Some(Rebuild {
                    number: stop.number,
                    keep_bytes: stop.offset,
                    damaged: self.later.iter().map(|segment| segment.path.clone()).collect(),
                    bounds,
                });
                self.scan.ranges_to_zero.clear();
                self.scan.info.damage = Some(damage);
                Ok(())
            }
            Verdict::Cut(reason) => {
                let cut_bytes = self.scan.ranges_to_zero.iter().map(|cut| cut.to - cut.from).sum();
                self.scan.info.cut = Some(Cut {
                    path: stop.path.clone(),
                    offset_bytes: stop.offset as u64,
                    bytes: cut_bytes,
                    frame: self.scan.lsn_next,
                    reason,
                });
                Ok(())
            }
        }
    }

    /// Follows the chain of headers, or their copies, from the damaged frame to the newest. `None` if the chain breaks:
    /// then the number of lost frames is unknown.
    fn bounds(&self, stop: &StopPoint) -> Option<Bounds> {
        let mut expected = self.expected;
        let mut bounds: Option<Bounds> = None;
        for later in &self.later {
            let LaterSegment { number, align_bytes: align, data, .. } = later;
            let align = *align;
            let mut at = if *number == stop.number { stop.offset } else { align };
            while !is_zero(data.get(at..)?) {
                let rest = &data[at..];
                let chained = |header: &FrameHeader| {
                    header.segment == *number
                        // The frame numbers skip the frames of an abandoned log.
                        && expected.is_none_or(|(lsn, crc)| header.lsn >= lsn && header.prev_crc == crc)
                        && header.extent_bytes(align) <= rest.len()
                };
                let header = header_of(rest, align, chained)?;
                bounds = Some(Bounds {
                    lsn: header.lsn,
                    hard_state: header.hard_state,
                    end: bounds
                        .map_or(self.scan.shape.end(), |bounds| bounds.end)
                        .max(header.end)
                        .max(header.suspect.unwrap_or_default()),
                });
                expected = Some((header.lsn + 1, header.crc));
                at += header.extent_bytes(align);
            }
        }
        bounds
    }

    pub(super) fn corrupt(
        &self,
        path: &Path,
        offset: u64,
        own: Option<&FrameHeader>,
        what: String,
    ) -> WalError {
        WalError::Corrupt(Box::new(self.corruption(path, offset, own, what)))
    }

    /// Describes damage at `offset`. `own` is the header of the damaged frame, if legible.
    fn corruption(&self, path: &Path, offset: u64, own: Option<&FrameHeader>, what: String) -> Corruption {
        let next = self.scan.shape.end().index + 1;
        let first = own.and_then(|header| known(header.first_index));
        Corruption {
            path: path.to_owned(),
            offset_bytes: offset,
            frame: self.scan.lsn_next,
            index_first: first.map_or(next, |first| first.min(next)),
            index_last: own.and_then(|header| known(header.end.index)),
            what,
        }
    }
}

/// The header of the frame at the start of `rest`, or the copy at its end, if one of them passes `may_stand_here`.
///
/// While the chain is unknown, a misplaced write may have put the header of another frame here. A header that matches
/// its copy is right. Otherwise it is the one with the lower number, because the chain is unknown only at the first
/// frame of a segment, which has the lowest.
fn header_of(
    rest: &[u8],
    align_bytes: usize,
    may_stand_here: impl Fn(&FrameHeader) -> bool,
) -> Option<FrameHeader> {
    let copy_at = |end: usize| FrameHeader::parse(&rest[end - HEADER_BYTES..end]);
    let own = FrameHeader::parse(rest).filter(&may_stand_here);
    let confirmed = own.filter(|own| copy_at(own.extent_bytes(align_bytes)).as_ref() == Some(own));
    confirmed.or_else(|| {
        let mut copies = (align_bytes..=rest.len())
            .step_by(align_bytes)
            .filter_map(|end| copy_at(end).filter(|copy| copy.extent_bytes(align_bytes) == end));
        let either = own.into_iter().chain(copies.find(&may_stand_here));
        either.min_by_key(|header| header.lsn)
    })
}

/// Data of another release must stay unchanged, whatever else is wrong.
fn unknown_part(segment: &Segment, at: usize, found: String) -> WalError {
    WalError::UnknownPart {
        path: segment.path.clone(),
        offset_bytes: at as u64,
        found,
        supported: segment::VERSION,
    }
}

/// 0 means no index.
fn known(index: Index) -> Option<Index> {
    (index > 0).then_some(index)
}
