//! The log itself, without its thread: open, stage, commit.

use std::collections::VecDeque;
use std::mem;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use super::error::WalError;
use super::frame::{FrameBuffer, FramePosition, Lsn};
use super::options::WalOptions;
use super::prepare::Preparer;
use super::record;
use super::recover::{RecoveryInfo, Scan};
use super::segment::{self, Order, Segment};
use super::shape::{Shape, Violation};
use super::space::Measured;
use super::spares::release_segment;
use super::stats::WalStats;
use super::unopened::UnopenedLog;
use crate::disk::{Disk, DiskLock, LockError};
use crate::raft::{HardState, Index, Io, IoSeq, Position, Recovered};

/// A segment that contains a part of the log. The last one is the current one.
#[derive(Debug, Clone, Copy)]
pub(super) struct HeldSegment {
    pub(super) number: u64,
    /// The highest index ever written to the segment.
    pub(super) index_max: Index,
}

/// The segment after the current one.
enum Next {
    Missing,
    Requested,
    Ready(Segment),
}

/// An open log. Requests are [staged](Wal::stage) into a frame in memory and [committed](Wal::commit) together. A
/// [`WalThread`](super::WalThread) does both for a queue of requests.
///
/// One frame is written and synced before the next one, so at most one is ever at risk.
pub struct Wal {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    options: WalOptions,
    current: Segment,
    /// All segments with a part of the log, in order. The last one is the current one.
    held: VecDeque<HeldSegment>,
    /// The offset of the next frame in `current`.
    offset: u64,
    next: Next,
    preparer: Option<Preparer>,
    /// The syncs and bytes of the log at the last order of a segment.
    written_before: (u64, u64),
    /// Number of the next frame. All earlier ones are durable.
    lsn_next: Lsn,
    prev_crc: u32,
    frame: FrameBuffer,
    /// The state of the log on disk.
    written: Shape,
    /// The state of the log including the staged frame.
    shape: Shape,
    /// The highest index in the staged frame.
    staged_index_max: Index,
    /// Number of the last staged request.
    seq: Option<IoSeq>,
    poisoned: bool,
    /// The disk was full once, and is not tried again. Only a planted bug sets this.
    stays_full: bool,
    stats: Arc<WalStats>,
    /// Released last.
    _lock: Box<dyn DiskLock>,
}

impl Wal {
    /// Opens the log in `dir`, and creates it if necessary. Returns its content, and locks the directory until the log
    /// is dropped. `snapshot` is the end of the newest usable snapshot: a log that does not reach it, or starts after
    /// it, continues there.
    ///
    /// An unsynced end is removed durably, and reported in [`RecoveryInfo::cut`]. Damage to synced data is removed too,
    /// if it is certain how much this node may have acknowledged: that is reported in [`RecoveryInfo::damage`] and
    /// [`Recovered::suspect`], recorded on disk, and the damaged files are kept. After an error nothing has changed,
    /// except that removing or creating files may have stopped halfway; the next open continues it.
    pub fn open(
        disk: Arc<dyn Disk>,
        dir: &Path,
        options: WalOptions,
        snapshot: Position,
    ) -> Result<(Wal, Recovered, RecoveryInfo), WalError> {
        options.check()?;
        let lock = Wal::lock(&*disk, dir)?;
        Wal::open_locked(disk, dir, options, snapshot, lock)
    }

    /// Locks the log in `dir` for [`Wal::open_locked`]. Creates the directory if necessary.
    pub fn lock(disk: &dyn Disk, dir: &Path) -> Result<Box<dyn DiskLock>, WalError> {
        disk.create_dir_all(dir).map_err(|source| WalError::io("create the directory", dir, source))?;
        take_lock(disk, dir)
    }

    /// Like [`Wal::open`], with the lock already taken.
    pub fn open_locked(
        disk: Arc<dyn Disk>,
        dir: &Path,
        options: WalOptions,
        snapshot: Position,
        lock: Box<dyn DiskLock>,
    ) -> Result<(Wal, Recovered, RecoveryInfo), WalError> {
        UnopenedLog::read(disk, dir, options)?.open(snapshot, lock)
    }

    /// Continues a log whose files are as `scan` describes them.
    pub(super) fn resume(
        disk: Arc<dyn Disk>,
        dir: &Path,
        options: WalOptions,
        scan: Scan,
        snapshot: Position,
        lock: Box<dyn DiskLock>,
    ) -> Result<(Wal, Recovered, RecoveryInfo), WalError> {
        let gap = scan.gap_after(snapshot, dir);
        let lost = if scan.has_dropped_writes {
            Some(Position::UNKNOWN_LOSS)
        } else {
            gap.as_ref().map(|_| scan.shape.end())
        };
        let Scan { mut recovered, mut info, shape, open, held, offset, lsn_next, prev_crc, .. } = scan;
        let mut open = open.into_iter();
        let mut wal = Wal {
            disk,
            dir: dir.to_owned(),
            options,
            current: open.next().expect("a log that exists has a segment"),
            held,
            offset,
            next: open.next().map_or(Next::Missing, Next::Ready),
            preparer: None,
            written_before: (0, 0),
            lsn_next,
            prev_crc,
            frame: FrameBuffer::default(),
            written: shape.clone(),
            shape,
            staged_index_max: 0,
            seq: None,
            poisoned: false,
            stays_full: false,
            stats: Arc::default(),
            _lock: lock,
        };
        wal.report_segments();
        info.damage = gap.or(info.damage);
        wal.continue_after(snapshot, lost, &mut recovered)?;
        recovered.suspect = wal.shape.suspect();
        Ok((wal, recovered, info))
    }

    /// Continues the log from the newest snapshot, and empties the log if it does not contain the snapshot's last entry. That removes
    /// the evidence of a loss, so the same frame records up to where acknowledged entries are `lost`.
    fn continue_after(
        &mut self,
        snapshot: Position,
        lost: Option<Position>,
        recovered: &mut Recovered,
    ) -> Result<(), WalError> {
        let known = match snapshot.index.checked_sub(recovered.base.index) {
            Some(0) => Some(recovered.base.term),
            Some(behind) => recovered.entries.get(behind as usize - 1).map(|entry| entry.term),
            None => None,
        };
        if known == Some(snapshot.term) || mutant!(H23) && self.shape.end().index < snapshot.index {
            return Ok(());
        }
        if let Some(lost) = lost {
            self.shape.set_suspect(lost);
            self.frame.push_suspect(lost);
        }
        // The node may have installed the snapshot before it wrote that snapshot's term. It cannot have voted in that
        // term, as it would have written that first.
        let hard_state = (snapshot.term > self.shape.hard_state().term)
            .then_some(HardState { term: snapshot.term, vote: None });
        if let Some(state) = hard_state {
            let raised = self.shape.set_hard_state(state);
            raised.map_err(|source| WalError::Misuse { seq: 0, source })?;
            recovered.hard_state = state;
        }
        self.shape.reset(snapshot);
        self.frame.push(&Io { hard_state, reset: Some(snapshot), ..Io::default() });
        (recovered.base, recovered.entries) = (snapshot, Vec::new());
        self.commit()
    }

    /// Adds a request to the frame in memory. It is durable after the next successful [`Wal::commit`].
    ///
    /// An invalid request is a bug of the caller. It poisons the log, because later requests depend on it.
    pub fn stage(&mut self, io: &Io) -> Result<(), WalError> {
        if self.poisoned {
            return Err(WalError::Poisoned);
        }
        if let Err(source) = self.validate(io) {
            self.poisoned = true;
            return Err(WalError::Misuse { seq: io.seq, source });
        }
        self.frame.push(io);
        self.seq = Some(io.seq);
        self.staged_index_max = io.entries.last().map_or(0, |entry| entry.index).max(self.staged_index_max);
        Ok(())
    }

    /// Like [`Wal::stage`], but splits a request that would fill more than half a segment, and stages only the entries
    /// for which the group has room. The returned rest must be staged next; the request counts as staged with its last
    /// part.
    pub(crate) fn stage_part(&mut self, io: Io) -> Result<Option<Io>, WalError> {
        let bytes: u64 = io.entries.iter().map(record::entry_bytes).sum();
        if bytes <= self.options.segment_bytes / 2 {
            return self.stage(&io).map(|()| None);
        }
        let mut bytes = self.frame.len_bytes() as u64;
        let fitting = io.entries.iter().take_while(|entry| {
            let has_room = bytes < self.group_bytes_max();
            bytes += record::entry_bytes(entry);
            has_room
        });
        let count = fitting.count().max(1);
        if count == io.entries.len() {
            return self.stage(&io).map(|()| None);
        }
        let (first, rest) = io.entries.split_at(count);
        let rest = Io { seq: io.seq, entries: rest.into(), trusted: io.trusted, ..Io::default() };
        let first = Io { entries: first.into(), trusted: false, ..io };
        let staged = self.seq;
        self.stage(&first)?;
        self.seq = staged;
        Ok(Some(rest))
    }

    /// Makes all staged requests durable, with one write and one sync. The first failure poisons the log, with one
    /// exception: if there is no space for another segment ([`WalError::is_full`]), nothing was written, the requests
    /// stay staged, and the commit can be retried.
    pub fn commit(&mut self) -> Result<(), WalError> {
        if self.poisoned {
            return Err(WalError::Poisoned);
        }
        if self.frame.is_empty() {
            return Ok(());
        }
        if self.stays_full {
            return Err(WalError::no_room(&self.dir));
        }
        if let Err(error) = self.make_room() {
            self.stays_full = mutant!(H43) && error.is_full();
            self.poisoned = !error.is_full();
            return Err(error);
        }
        let outcome = self.write_frame();
        self.poisoned = outcome.is_err();
        outcome
    }

    /// Removes the segments that only contain entries up to `index`, because a durable snapshot includes these. The
    /// oldest goes first, so that a crash leaves no gap. The last segment with a frame stays, because it has the term
    /// and the vote.
    pub fn release(&mut self, index: Index) -> Result<(), WalError> {
        self.release_some(index, usize::MAX).map(drop)
    }

    /// Like [`Wal::release`], for at most this many segments. Returns how many it has removed.
    pub(super) fn release_some(&mut self, index: Index, segments_max: usize) -> Result<usize, WalError> {
        if self.poisoned {
            return Err(WalError::Poisoned);
        }
        self.written.release(index);
        self.shape.release(index);
        let held = self.held.len();
        // The current segment may be empty, while its first frame waits for disk space.
        let kept = if self.opens_segment() && !mutant!(M53) { 2 } else { 1 };
        while self.held.len() > held.saturating_sub(segments_max).max(kept) && self.held[0].index_max <= index
        {
            assert!(self.held[0].number < self.current.number, "the current segment is never removed");
            let spares = self.preparer.as_ref().and_then(Preparer::spares);
            release_segment(&*self.disk, &self.dir, self.held[0].number, spares)
                .inspect_err(|_| self.poisoned = true)?;
            self.held.pop_front();
        }
        if self.held.len() < held {
            self.report_segments();
        }
        Ok(held - self.held.len())
    }

    /// The size of the staged frame so far.
    pub fn staged_bytes(&self) -> usize {
        self.frame.len_bytes()
    }

    /// The counters of this log, which outlive it.
    pub fn stats(&self) -> Arc<WalStats> {
        Arc::clone(&self.stats)
    }

    /// Whether the log refuses all requests after a failure.
    pub(super) fn is_poisoned(&self) -> bool {
        self.poisoned
    }

    /// Whether another request may join the staged frame.
    pub(crate) fn has_room(&self) -> bool {
        (self.frame.len_bytes() as u64) < self.group_bytes_max()
    }

    /// Limit of a group, so that it still fits into an ordinary segment with one more request, or a part of one.
    fn group_bytes_max(&self) -> u64 {
        (self.options.group_bytes_max as u64).min(self.options.segment_bytes / 4)
    }

    /// Number of the last staged request.
    pub(crate) fn staged_seq(&self) -> Option<IoSeq> {
        self.seq
    }

    /// Starts a thread that prepares segments ahead of time. Without it, the commit that needs a segment prepares it.
    pub(super) fn prepare_in_background(&mut self) {
        let disk = Arc::clone(&self.disk);
        let (dir, options) = (self.dir.clone(), self.options.clone());
        self.preparer = Some(Preparer::start(disk, dir, options, Arc::clone(&self.stats)));
        self.request_next();
    }

    /// Validates a request and applies it to `shape`.
    fn validate(&mut self, io: &Io) -> Result<(), Violation> {
        if let Some(expected) = self.seq.map(|seq| seq + 1)
            && io.seq != expected
        {
            return Err(Violation::SeqGap { expected });
        }
        if let Some(state) = io.hard_state {
            self.shape.set_hard_state(state)?;
        }
        if let Some(suspect) = io.suspect {
            self.shape.set_suspect(suspect);
        }
        if let Some(to) = io.reset {
            self.shape.reset(to);
        }
        if let Some(from) = io.truncate_from {
            self.shape.truncate(from)?;
        }
        let mut bytes = self.frame.len_bytes() as u64 + record::REQUEST_BYTES_MAX;
        for entry in io.entries.iter() {
            self.shape.append(entry.position())?;
            bytes += record::entry_bytes(entry);
        }
        if io.trusted {
            self.shape.clear_suspect();
        }
        if bytes > u64::from(u32::MAX) {
            return Err(Violation::TooLarge { bytes });
        }
        Ok(())
    }

    /// Ensures that the staged frame fits, and moves to a new segment if necessary.
    fn make_room(&mut self) -> Result<(), WalError> {
        if !self.opens_segment() {
            if self.frame_fits() {
                return Ok(());
            }
            self.next_segment()?;
        }
        self.frame.open_with(self.lsn_next - 1, &self.written);
        if self.frame_fits() { Ok(()) } else { self.enlarge() }
    }

    fn opens_segment(&self) -> bool {
        self.offset == self.current.first_frame_at()
    }

    fn frame_fits(&self) -> bool {
        let extent = self.frame.extent_bytes(self.current.align_bytes) as u64;
        self.current.fits(self.offset, extent)
    }

    fn write_frame(&mut self) -> Result<(), WalError> {
        let (offset, segment) = (self.offset, self.current.number);
        assert!(self.lsn_next >= 1, "frames are numbered from 1");
        assert!(
            offset >= self.current.first_frame_at() && offset.is_multiple_of(self.current.align_bytes as u64),
            "a frame at byte {offset} of segment {segment} would overwrite an acknowledged sector"
        );
        assert!(self.frame_fits(), "a frame at byte {offset} would extend segment {segment}");
        let (term, term_written) = (self.shape.hard_state().term, self.written.hard_state().term);
        assert!(term >= term_written, "term {term} would replace term {term_written} on disk");
        let (header, bytes) = self.frame.seal(FramePosition {
            segment: self.current.number,
            lsn: self.lsn_next,
            durable_lsn: self.lsn_next - 1,
            prev_crc: self.prev_crc,
            end: self.shape.end(),
            hard_state: self.shape.hard_state(),
            suspect: self.shape.suspect(),
            align_bytes: self.current.align_bytes,
        });
        let Segment { file, path, .. } = &self.current;
        file.write_all_at(bytes, self.offset)
            .map_err(|source| WalError::io("write to the log", path, source))?;
        let before = Instant::now();
        let syncs = match header.records {
            _ if mutant!(M31) => 0,
            records if mutant!(P2) => records,
            _ => 1,
        };
        for _ in 0..syncs {
            let mut synced = file.sync_data();
            if mutant!(H07) && synced.is_err() {
                synced = file.sync_data();
            }
            synced.map_err(|source| WalError::io("sync the log", path, source))?;
        }
        if file.is_deleted() {
            return Err(WalError::Deleted { path: path.clone() });
        }
        self.stats.synced(bytes.len() as u64, before.elapsed());
        if bytes.len() as u64 >= self.options.large_frame_bytes() {
            // Only a restart reads the log, and the next frame can reuse this memory.
            let _ = file.forget_cache();
        }

        self.offset += bytes.len() as u64;
        self.lsn_next += 1;
        self.prev_crc = header.crc;
        self.frame.clear();
        self.written.clone_from(&self.shape);
        let current = self.held.back_mut().expect("the current segment is held");
        assert_eq!(current.number, segment, "the current segment is the last one held");
        current.index_max = current.index_max.max(mem::take(&mut self.staged_index_max));
        if let Some(preparer) = &mut self.preparer {
            preparer.report_usage(self.offset);
        }
        Ok(())
    }

    /// Moves to the next segment. Everything in the current one is durable.
    fn next_segment(&mut self) -> Result<(), WalError> {
        let number = self.current.number + 1;
        self.current = match mem::replace(&mut self.next, Next::Missing) {
            Next::Ready(segment) => segment,
            Next::Missing => {
                self.stats.check_segment_limit(&self.dir)?;
                let order = self.order_next();
                Segment::prepare(&*self.disk, &self.dir, order, &self.options, 0)?
            }
            Next::Requested => match self.preparer.as_ref().and_then(Preparer::take) {
                Some(segment) => segment?,
                None => {
                    self.next = Next::Requested;
                    return Err(WalError::no_room(&self.dir.join(segment::file_name(number))));
                }
            },
        };
        assert_eq!(self.current.number, number, "segments are numbered without gaps");
        self.held.push_back(HeldSegment { number, index_max: 0 });
        self.report_segments();
        self.offset = self.current.first_frame_at();
        self.request_next();
        Ok(())
    }

    /// Replaces the current segment, which is empty, with one large enough for the frame.
    fn enlarge(&mut self) -> Result<(), WalError> {
        let number = self.current.number;
        assert!(self.opens_segment(), "segment {number} holds frames, and must not be replaced");
        let frame_bytes = self.frame.extent_bytes(self.options.align_bytes as usize) as u64;
        let order = Order { number, expects_large_frames: true };
        self.current = Segment::prepare(&*self.disk, &self.dir, order, &self.options, frame_bytes)?;
        self.offset = self.current.first_frame_at();
        Ok(())
    }

    /// Publishes the segments that the log holds. The thread that allocates segments also measures the disk, so that no measurement
    /// counts the space of one twice.
    fn report_segments(&self) {
        self.stats.set_segments(&self.held, self.options.segment_bytes);
        if self.preparer.is_none() {
            self.measure_disk();
        }
    }

    /// Measures the disk of a log that has no thread to do so.
    pub(crate) fn measure_disk(&self) {
        self.stats.set_measured(Measured::of(&*self.disk, &self.dir));
    }

    /// The order for the next segment, by the frames since the last order.
    fn order_next(&mut self) -> Order {
        let now = self.stats.snapshot();
        let (syncs, bytes) = mem::replace(&mut self.written_before, (now.syncs, now.bytes));
        let average_bytes = (now.bytes - bytes).checked_div(now.syncs - syncs);
        Order {
            number: self.current.number + 1,
            expects_large_frames: average_bytes
                .is_some_and(|bytes| bytes >= self.options.large_frame_bytes()),
        }
    }

    fn request_next(&mut self) {
        if self.preparer.is_none() || !matches!(self.next, Next::Missing) {
            return;
        }
        let order = self.order_next();
        if let Some(preparer) = &mut self.preparer {
            preparer.prepare(order);
            preparer.report_usage(self.offset);
            self.next = Next::Requested;
        }
    }
}

fn take_lock(disk: &dyn Disk, dir: &Path) -> Result<Box<dyn DiskLock>, WalError> {
    let path = dir.join("lock");
    disk.lock(&path).map_err(|error| match error {
        LockError::Held { holder } => WalError::Locked { dir: dir.to_owned(), holder },
        LockError::Io(source) => WalError::io("lock", &path, source),
    })
}
