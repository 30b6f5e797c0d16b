//! The format of a frame: a header and the records of one group commit.
//!
//! ```text
//! 0  magic u32          4  header_crc u32 (over 8..112)
//! 8  segment u64       16  lsn u64              24  durable_lsn u64
//! 32 prev_crc u32      36  payload_len u32      40  payload_crc u32    44 records u32
//! 48 zero_sectors u32  52  flags u32: 1 a vote, 2 a suspect position
//! 56 first_index u64   64  end.index u64        72  end.term u64
//! 80 term u64          88  vote u64             96  suspect.index u64 104 suspect.term u64
//! 112 payload: records, see `record`
//! … padding, and at the very end of the frame's last aligned block a copy of the header
//! ```
//!
//! All numbers are little endian, all checksums CRC-32C. The header has its own checksum, so that a damaged length is
//! never used. `header_crc` covers `payload_crc`, so `prev_crc`, the `header_crc` of the previous frame, chains whole
//! frames.
//!
//! `zero_sectors` distinguishes torn from damaged frames without a trailer in every page. Frames overwrite zeros, and a
//! power failure leaves each sector either old (zero) or new. So a frame with more zero sectors than when it was
//! written is torn: it was never synced. A frame with a wrong checksum but no missing sector was complete once, and was
//! damaged later.
//!
//! The last character of the magic is the format. A frame of another format, or with unknown flags, is from another
//! release: it is neither read nor taken for damage. The checksum does not cover the magic; if a bit flips there, the
//! copy still has the right one.
//!
//! The header contains the state of the log after the frame: its end, term, vote and suspect position. These are what a
//! node must know about a frame whose payload is lost: how far it may have acknowledged, and its vote. Thanks to the
//! copy, no single lost sector and no single flipped bit can destroy this.

use crate::raft::{HardState, Index, Io, NodeId, Position};

use super::record;
use super::shape::Shape;

/// Number of a frame, starting at 1, without gaps across all segments of a log.
pub type Lsn = u64;

/// The unit in which a power failure tears a write.
pub const SECTOR_BYTES: usize = 512;

/// Length of a frame's header. It fits into one sector, so it is never torn.
pub const HEADER_BYTES: usize = 112;
const _: () = assert!(HEADER_BYTES <= SECTOR_BYTES);

/// Header and copy are in different sectors, so a frame has at least two.
const EXTENT_BYTES_MIN: usize = 2 * SECTOR_BYTES;

const MAGIC: u32 = u32::from_le_bytes(*b"WWF2");

/// Fills the last sector of a frame, so that it is recognisable as written.
const FILL: u8 = 0xA5;

/// The flags in a header.
const HAS_VOTE: u32 = 1;
const HAS_SUSPECT: u32 = 2;
const FLAGS: u32 = HAS_VOTE | HAS_SUSPECT;

/// Limit of frame numbers and indexes. No log reaches it, and below it no sum overflows.
pub(super) const NUMBER_MAX: u64 = 1 << 62;

/// The buffer keeps at most this size between groups. Only a single huge request exceeds it.
const BUFFER_KEPT_BYTES: usize = 8 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FrameHeader {
    /// The segment that contains the frame.
    pub segment: u64,
    /// The number of the frame.
    pub lsn: Lsn,
    /// Every frame up to this one was synced when this one was written.
    pub durable_lsn: Lsn,
    /// `crc` of the previous frame; 0 for the first.
    pub prev_crc: u32,
    /// Bytes after the header.
    pub payload_len: u32,
    /// Checksum of the payload.
    pub payload_crc: u32,
    /// Number of records in the payload.
    pub records: u32,
    /// Number of sectors of the frame that contain only zeros.
    pub zero_sectors: u32,
    /// The lowest index that the frame truncates or appends; 0 if it does neither.
    pub first_index: Index,
    /// The end of the log after the frame.
    pub end: Position,
    /// Term and vote after the frame.
    pub hard_state: HardState,
    /// The suspect position after the frame: acknowledged entries up to it may be missing.
    pub suspect: Option<Position>,
    /// Checksum of the header.
    pub crc: u32,
}

impl FrameHeader {
    /// Parses the header at the start of `bytes`. `None` if it is missing, damaged or of another release.
    pub fn parse(bytes: &[u8]) -> Option<FrameHeader> {
        let header = bytes.get(..HEADER_BYTES)?;
        let (crc, flags) = (u32_at(header, 4), u32_at(header, 52));
        if u32_at(header, 0) != MAGIC || !is_intact(header) || flags & !FLAGS != 0 {
            return None;
        }
        let position = |at| Position { index: u64_at(header, at), term: u64_at(header, at + 8) };
        let parsed = FrameHeader {
            segment: u64_at(header, 8),
            lsn: u64_at(header, 16),
            durable_lsn: u64_at(header, 24),
            prev_crc: u32_at(header, 32),
            payload_len: u32_at(header, 36),
            payload_crc: u32_at(header, 40),
            records: u32_at(header, 44),
            zero_sectors: u32_at(header, 48),
            first_index: u64_at(header, 56),
            end: position(64),
            hard_state: HardState {
                term: u64_at(header, 80),
                vote: (flags & HAS_VOTE != 0).then(|| NodeId(u64_at(header, 88))),
            },
            suspect: (flags & HAS_SUSPECT != 0).then(|| position(96)),
            crc,
        };
        let numbers = [parsed.lsn, parsed.first_index, parsed.end.index];
        numbers.iter().all(|number| *number < NUMBER_MAX).then_some(parsed)
    }

    /// Size of header and payload.
    pub fn frame_len(&self) -> usize {
        HEADER_BYTES + self.payload_len as usize
    }

    /// Size of the frame in the file, with padding and the copy of the header.
    pub fn extent_bytes(&self, align_bytes: usize) -> usize {
        extent_bytes(self.frame_len(), align_bytes)
    }

    /// Writes the header to the start of `bytes`, and stores its checksum in `crc`.
    fn write(&mut self, bytes: &mut [u8]) {
        let header = &mut bytes[..HEADER_BYTES];
        let mut put = |at: usize, value: &[u8]| header[at..at + value.len()].copy_from_slice(value);
        put(0, &MAGIC.to_le_bytes());
        put(8, &self.segment.to_le_bytes());
        put(16, &self.lsn.to_le_bytes());
        put(24, &self.durable_lsn.to_le_bytes());
        put(32, &self.prev_crc.to_le_bytes());
        put(36, &self.payload_len.to_le_bytes());
        put(40, &self.payload_crc.to_le_bytes());
        put(44, &self.records.to_le_bytes());
        put(48, &self.zero_sectors.to_le_bytes());
        let vote_flag = u32::from(self.hard_state.vote.is_some()) * HAS_VOTE;
        let suspect_flag = u32::from(self.suspect.is_some()) * HAS_SUSPECT;
        put(52, &(vote_flag | suspect_flag).to_le_bytes());
        put(56, &self.first_index.to_le_bytes());
        put(64, &self.end.index.to_le_bytes());
        put(72, &self.end.term.to_le_bytes());
        put(80, &self.hard_state.term.to_le_bytes());
        put(88, &self.hard_state.vote.map_or(0, |NodeId(vote)| vote).to_le_bytes());
        let suspect = self.suspect.unwrap_or_default();
        put(96, &suspect.index.to_le_bytes());
        put(104, &suspect.term.to_le_bytes());
        self.crc = crc32c::crc32c(&header[8..]);
        header[4..8].copy_from_slice(&self.crc.to_le_bytes());
    }
}

/// Whether the checksum of a header is correct, in any format.
fn is_intact(header: &[u8]) -> bool {
    crc32c::crc32c(&header[8..HEADER_BYTES]) == u32_at(header, 4)
}

/// Describes a frame of another release at the start of `bytes`, if there is one.
pub(super) fn unknown(bytes: &[u8]) -> Option<String> {
    let header = bytes.get(..HEADER_BYTES)?;
    let (magic, format) = (MAGIC.to_le_bytes(), header[3]);
    let flags = u32_at(header, 52) & !FLAGS;
    if header[..3] != magic[..3] || !format.is_ascii_digit() {
        None
    } else if format != magic[3] {
        Some(format!("a frame of format {}", char::from(format)))
    } else {
        (flags != 0 && is_intact(header)).then(|| format!("a frame with the flags {flags:#x}"))
    }
}

/// Like [`unknown`], for arbitrary positions, which may contain payloads: requires a correct checksum and the right segment.
pub(super) fn unknown_in(segment: u64, bytes: &[u8]) -> Option<String> {
    let header = bytes.get(..HEADER_BYTES)?;
    unknown(header).filter(|_| is_intact(header) && u64_at(header, 8) == segment)
}

/// The parameters of a new frame; see [`FrameHeader`] for the fields.
#[derive(Debug, Clone, Copy)]
pub struct FramePosition {
    pub segment: u64,
    /// The number of the frame.
    pub lsn: Lsn,
    /// The last synced frame.
    pub durable_lsn: Lsn,
    /// Checksum of the previous frame.
    pub prev_crc: u32,
    /// The end of the log after the frame.
    pub end: Position,
    /// Term and vote after the frame.
    pub hard_state: HardState,
    /// The suspect position after the frame.
    pub suspect: Option<Position>,
    /// Frames start at multiples of this in the file.
    pub align_bytes: usize,
}

/// Builds frames. The buffer is reused for every group.
#[derive(Debug)]
pub struct FrameBuffer {
    bytes: Vec<u8>,
    records: u32,
    first_index: Index,
    /// The frame starts with a checkpoint.
    opens_segment: bool,
}

impl Default for FrameBuffer {
    fn default() -> Self {
        FrameBuffer { bytes: vec![0; HEADER_BYTES], records: 0, first_index: 0, opens_segment: false }
    }
}

impl FrameBuffer {
    /// Adds the records of a request, in the order of execution.
    pub fn push(&mut self, io: &Io) {
        if let Some(hard_state) = io.hard_state {
            record::put_hard_state(&mut self.bytes, hard_state);
            self.records += 1;
        }
        if let Some(suspect) = io.suspect {
            self.push_suspect(suspect);
        }
        if let Some(to) = io.reset {
            record::put_reset(&mut self.bytes, to);
            self.records += 1;
        }
        if let Some(from) = io.truncate_from {
            record::put_truncate(&mut self.bytes, from);
            self.records += 1;
            self.include_index(from);
        }
        if let Some(first) = io.entries.first() {
            self.include_index(first.index);
        }
        for entry in io.entries.iter() {
            record::put_entry(&mut self.bytes, entry);
            self.records += 1;
        }
        if io.trusted {
            record::put_clear_suspect(&mut self.bytes);
            self.records += 1;
        }
    }

    /// Adds a record that entries up to `position` may be missing.
    pub(super) fn push_suspect(&mut self, position: Position) {
        record::put_suspect(&mut self.bytes, position);
        self.records += 1;
    }

    /// Inserts the checkpoint of an empty log, for the first frame of all.
    pub fn open_log(&mut self) {
        self.open_with(0, &Shape::default());
    }

    /// Inserts a checkpoint before all records, because the frame starts a segment. Does nothing the second time.
    pub(super) fn open_with(&mut self, covers: Lsn, before: &Shape) {
        if std::mem::replace(&mut self.opens_segment, true) {
            return;
        }
        let mut checkpoint = Vec::new();
        record::put_checkpoint(&mut checkpoint, covers, before);
        self.bytes.splice(HEADER_BYTES..HEADER_BYTES, checkpoint);
        self.records += 1;
    }

    fn include_index(&mut self, index: Index) {
        if self.first_index == 0 || index < self.first_index {
            self.first_index = index;
        }
    }

    /// Whether there are no records yet.
    pub fn is_empty(&self) -> bool {
        self.records == 0
    }

    /// Size of the header and the records so far.
    pub fn len_bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Size of the frame in the file, with padding.
    pub fn extent_bytes(&self, align_bytes: usize) -> usize {
        extent_bytes(self.bytes.len(), align_bytes)
    }

    /// Completes the frame. Returns its header and the bytes to write, a multiple of `align_bytes`. Call
    /// [`FrameBuffer::clear`] next.
    ///
    /// # Panics
    /// If the records exceed 4 GiB. The log refuses such requests earlier.
    pub fn seal(&mut self, position: FramePosition) -> (FrameHeader, &[u8]) {
        let frame_len = self.bytes.len();
        let payload_len = frame_len - HEADER_BYTES;
        let payload_crc = crc32c::crc32c(&self.bytes[HEADER_BYTES..]);
        self.bytes.resize(frame_len.next_multiple_of(SECTOR_BYTES), FILL);
        // The header never has a zero sector, so it can be filled in later.
        let behind_header = self.bytes.get(SECTOR_BYTES..).unwrap_or_default();
        let zero_sectors = zero_sectors(behind_header);
        let extent = extent_bytes(frame_len, position.align_bytes);
        self.bytes.resize(extent, 0);
        let mut header = FrameHeader {
            segment: position.segment,
            lsn: position.lsn,
            durable_lsn: position.durable_lsn,
            prev_crc: position.prev_crc,
            payload_len: u32::try_from(payload_len).expect("a group is far below 4 GiB"),
            payload_crc,
            records: self.records,
            zero_sectors,
            first_index: self.first_index,
            end: position.end,
            hard_state: position.hard_state,
            suspect: position.suspect,
            crc: 0,
        };
        header.write(&mut self.bytes);
        self.bytes.copy_within(..HEADER_BYTES, extent - HEADER_BYTES);
        (header, &self.bytes)
    }

    /// Starts the next frame.
    pub fn clear(&mut self) {
        self.bytes.truncate(HEADER_BYTES);
        self.bytes.shrink_to(BUFFER_KEPT_BYTES);
        self.records = 0;
        self.first_index = 0;
        self.opens_segment = false;
    }
}

fn extent_bytes(frame_len: usize, align_bytes: usize) -> usize {
    (frame_len + HEADER_BYTES).max(EXTENT_BYTES_MIN).next_multiple_of(align_bytes)
}

/// The number of sectors of `bytes` that contain only zeros. `bytes` must be whole sectors.
pub(super) fn zero_sectors(bytes: &[u8]) -> u32 {
    let zero = bytes.chunks(SECTOR_BYTES).filter(|sector| is_zero(sector));
    u32::try_from(zero.count()).expect("a frame has fewer than 2^32 sectors")
}

/// Whether all bytes are zero. Comparing with a page of zeros is fast even in debug builds.
pub(crate) fn is_zero(bytes: &[u8]) -> bool {
    static ZEROS: [u8; 4096] = [0; 4096];
    bytes.chunks(ZEROS.len()).all(|chunk| *chunk == ZEROS[..chunk.len()])
}

/// The length of `bytes` without trailing zeros.
pub(super) fn len_without_zeros(bytes: &[u8]) -> usize {
    let mut len = bytes.len();
    for chunk in bytes.rchunks(SECTOR_BYTES) {
        if !is_zero(chunk) {
            let last = chunk.iter().rposition(|byte| *byte != 0);
            return len - chunk.len() + last.map_or(0, |at| at + 1);
        }
        len -= chunk.len();
    }
    0
}

/// The `u32` at `at`, which must be in range.
pub(super) fn u32_at(bytes: &[u8], at: usize) -> u32 {
    let mut value = [0; 4];
    value.copy_from_slice(&bytes[at..at + 4]);
    u32::from_le_bytes(value)
}

/// The `u64` at `at`, which must be in range.
pub(super) fn u64_at(bytes: &[u8], at: usize) -> u64 {
    let mut value = [0; 8];
    value.copy_from_slice(&bytes[at..at + 8]);
    u64::from_le_bytes(value)
}
