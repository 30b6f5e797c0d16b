//! Segments, the files of the log.
//!
//! A segment gets its final name only when it is complete: filled with zeros, with its header, and synced. So every
//! file with such a name has an intact header, and frames overwrite zeros in allocated space.
//!
//! ```text
//! 0  magic [8]   8 crc u32 (over 12..512)   12 version u32   16 number u64
//! 24 segment_bytes u64   32 align_bytes u32   36 name_len u16   38 name
//! ```
//!
//! Magic, checksum and version have the same place in all versions, so that another version is not taken for damage.
//!
//! Frames start at multiples of `align_bytes`, the first one at `align_bytes`. If there is room before it, a copy of
//! the header follows in the next sector.

use std::path::{Path, PathBuf};

use super::error::WalError;
use super::frame::{SECTOR_BYTES, u32_at, u64_at};
use super::options::WalOptions;
use crate::disk::{Disk, DiskFile};

/// The log format that this program writes and reads.
pub(super) const VERSION: u32 = 2;

const MAGIC: [u8; 8] = *b"WWATRLOG";
const NAME_AT: usize = 38;

/// Longest name of a node, in bytes.
pub(super) const NODE_NAME_BYTES_MAX: usize = 255;
const _: () = assert!(NAME_AT + NODE_NAME_BYTES_MAX <= SECTOR_BYTES);

/// Zeros that a commit waits for are written in chunks of this size, each synced at once, so that dirty pages do not
/// pile up and delay group commits.
pub(super) const CHUNK_BYTES: usize = 1 << 20;

/// An open segment.
pub(super) struct Segment {
    pub(super) number: u64,
    pub(super) path: PathBuf,
    pub(super) file: Box<dyn DiskFile>,
    pub(super) segment_bytes: u64,
    pub(super) align_bytes: usize,
}

/// A segment to prepare.
#[derive(Clone, Copy)]
pub(super) struct Order {
    pub(super) number: u64,
    /// The segment is to be a new file whose zeros are not written.
    pub(super) expects_large_frames: bool,
}

impl Order {
    pub(super) fn zero_filled(number: u64) -> Order {
        Order { number, expects_large_frames: false }
    }
}

/// Why a segment header was rejected.
pub(super) enum BadHeader {
    /// The bytes are not the header of a segment with this number.
    Damaged(&'static str),
    Version(u32),
    WrongNode(String),
}

/// The layout in a segment header.
#[derive(Clone, Copy)]
pub(super) struct Layout {
    pub(super) segment_bytes: u64,
    pub(super) align_bytes: usize,
}

/// The file name of segment `number`. Names sort in the order of the log.
pub(super) fn file_name(number: u64) -> String {
    format!("wal-{number:012}.seg")
}

/// The temporary file name of segment `number` while it is incomplete.
pub(super) fn unfinished_name(number: u64) -> String {
    format!("wal-{number:012}.tmp")
}

/// The name of the file of released segment `number` while it waits to be used again.
pub(super) fn spare_name(number: u64) -> String {
    format!("wal-spare-{number:012}.tmp")
}

/// The number in the file name of a segment; `None` for other files.
pub(crate) fn number_of(name: &str) -> Option<u64> {
    number_in(name, file_name)
}

/// The number in the file name of an incomplete segment; `None` for other files.
pub(super) fn unfinished_number_of(name: &str) -> Option<u64> {
    number_in(name, unfinished_name)
}

/// The number for which `named` returns this name.
fn number_in(name: &str, named: fn(u64) -> String) -> Option<u64> {
    let (number, _) = name.strip_prefix("wal-")?.split_once('.')?;
    number.parse().ok().filter(|number| named(*number) == name)
}

/// Whether this is the file name of an incomplete segment.
pub(super) fn is_unfinished(name: &str) -> bool {
    name.starts_with("wal-") && name.ends_with(".tmp")
}

impl Segment {
    /// Creates a segment, complete and durable, with room for a frame of `frame_bytes`. Replaces an existing
    /// one, which must be empty.
    pub(super) fn prepare(
        disk: &dyn Disk,
        dir: &Path,
        order: Order,
        options: &WalOptions,
        frame_bytes: u64,
    ) -> Result<Segment, WalError> {
        let align = u64::from(options.align_bytes);
        let segment_bytes = options.segment_bytes.max((frame_bytes + align).next_multiple_of(align));
        let unfinished = dir.join(unfinished_name(order.number));
        zero_filled(disk, &unfinished, segment_bytes, order, options)?.finish(dir)
    }

    /// Creates a copy of this segment with only `data` and then `next`, durable except for its name: see
    /// [`Segment::put_in_place`].
    pub(super) fn rebuild(
        &self,
        disk: &dyn Disk,
        unfinished: &Path,
        data: &[u8],
        next: &[u8],
        options: &WalOptions,
    ) -> Result<Segment, WalError> {
        let len = (data.len() + next.len()) as u64;
        let segment_bytes = self.segment_bytes.max(len.next_multiple_of(self.align_bytes as u64));
        let mut options = options.clone();
        options.align_bytes = u32::try_from(self.align_bytes).expect("it was a u32");
        let file = zero_filled(disk, unfinished, segment_bytes, Order::zero_filled(self.number), &options)?
            .seal()?;
        let first = self.align_bytes;
        file.write_all_at(data.get(first..).unwrap_or_default(), first as u64)
            .and_then(|()| file.write_all_at(next, data.len() as u64))
            .and_then(|()| file.sync_data())
            .map_err(|source| WalError::io("write to the log segment", unfinished, source))?;
        Ok(Segment {
            number: self.number,
            path: self.path.clone(),
            file,
            segment_bytes,
            align_bytes: self.align_bytes,
        })
    }

    /// Renames a complete segment to its final name, durably, replacing an existing one.
    pub(super) fn put_in_place(
        &self,
        disk: &dyn Disk,
        dir: &Path,
        unfinished: &Path,
    ) -> Result<(), WalError> {
        disk.rename(unfinished, &self.path)
            .and_then(|()| sync_names(disk, dir))
            .map_err(|source| WalError::io("put in place the log segment", &self.path, source))
    }

    /// The offset of the first frame.
    pub(super) fn first_frame_at(&self) -> u64 {
        self.align_bytes as u64
    }

    /// Whether a frame of `extent_bytes` fits at `offset`.
    pub(super) fn fits(&self, offset: u64, extent_bytes: u64) -> bool {
        offset + extent_bytes <= self.segment_bytes
    }
}

/// A segment in preparation, under a temporary name.
pub(super) struct UnfinishedSegment<'a> {
    disk: &'a dyn Disk,
    options: &'a WalOptions,
    path: PathBuf,
    file: Box<dyn DiskFile>,
    number: u64,
    segment_bytes: u64,
    filled_bytes: u64,
}

impl<'a> UnfinishedSegment<'a> {
    /// Creates the file, unless it is `recycled`, makes its name durable, and reserves all its space.
    pub(super) fn begin(
        disk: &'a dyn Disk,
        path: PathBuf,
        recycled: Option<Box<dyn DiskFile>>,
        order: Order,
        segment_bytes: u64,
        options: &'a WalOptions,
    ) -> Result<UnfinishedSegment<'a>, WalError> {
        let skips_zeros = order.expects_large_frames && recycled.is_none();
        let file = recycled
            .map_or_else(|| disk.create(&path), Ok)
            .map_err(|source| WalError::io("create the log segment", &path, source))?;
        let mut filling = UnfinishedSegment {
            disk,
            options,
            path,
            file,
            number: order.number,
            segment_bytes,
            filled_bytes: 0,
        };
        let dir = filling.path.parent().unwrap_or(Path::new("."));
        match sync_names(disk, dir).and_then(|()| filling.file.allocate(segment_bytes)) {
            Ok(()) => {
                if skips_zeros {
                    filling.skip_zeros();
                }
                Ok(filling)
            }
            Err(source) => {
                let failed = WalError::io("reserve space for the log segment", &filling.path, source);
                filling.discard();
                Err(failed)
            }
        }
    }

    /// Bytes filled with zeros so far.
    pub(super) fn filled_bytes(&self) -> u64 {
        self.filled_bytes
    }

    /// Whether the whole file is filled.
    pub(super) fn is_full(&self) -> bool {
        self.filled_bytes == self.segment_bytes
    }

    /// Writes and syncs a chunk of zeros.
    pub(super) fn fill(&mut self, chunk_bytes: usize) -> Result<(), WalError> {
        let left = usize::try_from(self.segment_bytes - self.filled_bytes).unwrap_or(usize::MAX);
        let zeros = vec![0; left.min(chunk_bytes)];
        self.file
            .write_all_at(&zeros, self.filled_bytes)
            .and_then(|()| self.file.sync_data())
            .map_err(|source| WalError::io("fill the log segment", &self.path, source))?;
        self.filled_bytes += zeros.len() as u64;
        Ok(())
    }

    /// Takes a new file as filled, since it reads as zeros. Unless the file system has not reserved its space: then
    /// only writing them shows in time that the disk is full.
    fn skip_zeros(&mut self) {
        if self.disk.reserved_bytes(&self.path) >= self.segment_bytes {
            self.filled_bytes = self.segment_bytes;
        }
    }

    /// Writes the header. Afterwards everything but the name is durable.
    pub(super) fn seal(self) -> Result<Box<dyn DiskFile>, WalError> {
        assert!(self.is_full(), "segment {} is sealed before it is filled with zeros", self.number);
        let header = header(self.number, self.segment_bytes, self.options);
        let copies = if self.options.align_bytes as usize > SECTOR_BYTES { 2 } else { 1 };
        self.file
            .write_all_at(&header.repeat(copies), 0)
            .and_then(|()| self.file.sync_data())
            .map_err(|source| WalError::io("write the header of the log segment", &self.path, source))?;
        Ok(self.file)
    }

    /// Writes the header and renames the segment to its final name.
    pub(super) fn finish(self, dir: &Path) -> Result<Segment, WalError> {
        let (disk, unfinished, number) = (self.disk, self.path.clone(), self.number);
        let (segment_bytes, align_bytes) = (self.segment_bytes, self.options.align_bytes as usize);
        let segment = Segment {
            number,
            path: dir.join(file_name(number)),
            file: self.seal()?,
            segment_bytes,
            align_bytes,
        };
        segment.put_in_place(disk, dir, &unfinished)?;
        Ok(segment)
    }

    /// Removes the file to free its space. If that fails, the next start removes it.
    pub(super) fn discard(self) {
        let _ = self.disk.remove(&self.path);
    }
}

/// Makes the names of new segments durable.
fn sync_names(disk: &dyn Disk, dir: &Path) -> std::io::Result<()> {
    if mutant!(H05) {
        return Ok(());
    }
    disk.sync_dir(dir)
}

/// Creates a segment that reads as zeros.
fn zero_filled<'a>(
    disk: &'a dyn Disk,
    path: &Path,
    segment_bytes: u64,
    order: Order,
    options: &'a WalOptions,
) -> Result<UnfinishedSegment<'a>, WalError> {
    let mut filling = UnfinishedSegment::begin(disk, path.to_owned(), None, order, segment_bytes, options)?;
    while !filling.is_full() {
        if let Err(error) = filling.fill(CHUNK_BYTES) {
            filling.discard();
            return Err(error);
        }
    }
    Ok(filling)
}

fn header(number: u64, segment_bytes: u64, options: &WalOptions) -> [u8; SECTOR_BYTES] {
    let mut header = [0; SECTOR_BYTES];
    let mut put = |at: usize, value: &[u8]| header[at..at + value.len()].copy_from_slice(value);
    let name = options.node.as_bytes();
    let name_len = u16::try_from(name.len()).expect("the options were checked");
    put(0, &MAGIC);
    put(12, &VERSION.to_le_bytes());
    put(16, &number.to_le_bytes());
    put(24, &segment_bytes.to_le_bytes());
    put(32, &options.align_bytes.to_le_bytes());
    put(36, &name_len.to_le_bytes());
    put(NAME_AT, name);
    let crc = crc32c::crc32c(&header[12..]);
    header[8..12].copy_from_slice(&crc.to_le_bytes());
    header
}

/// Checks that `data`, a whole file, starts with the header of segment `number` of `node`, or with its copy. Also
/// returns whether one of the two is damaged.
pub(super) fn check_header(data: &[u8], number: u64, node: &str) -> Result<(Layout, bool), BadHeader> {
    let second = check_copy(data, 1, number, node);
    match check_copy(data, 0, number, node) {
        // With the smallest alignment there is no copy, but a frame in its place.
        Ok(layout) => Ok((layout, layout.align_bytes > SECTOR_BYTES && second.is_err())),
        Err(BadHeader::Damaged(what)) => match second {
            Ok(layout) => Ok((layout, true)),
            Err(BadHeader::Damaged(_)) => Err(BadHeader::Damaged(what)),
            // The intact copy is more specific.
            Err(other) => Err(other),
        },
        Err(other) => Err(other),
    }
}

fn check_copy(data: &[u8], copy: usize, number: u64, node: &str) -> Result<Layout, BadHeader> {
    let Some(header) = data.get(copy * SECTOR_BYTES..(copy + 1) * SECTOR_BYTES) else {
        return Err(BadHeader::Damaged("the file is too short for a segment header"));
    };
    if header[..8] != MAGIC || crc32c::crc32c(&header[12..]) != u32_at(header, 8) {
        return Err(BadHeader::Damaged("the header of the segment does not match its checksum"));
    }
    let version = u32_at(header, 12);
    if version != VERSION {
        return Err(BadHeader::Version(version));
    }
    let name_len = usize::from(u16::from_le_bytes([header[36], header[37]]));
    let owner = header.get(NAME_AT..NAME_AT + name_len).unwrap_or_default();
    if owner != node.as_bytes() {
        return Err(BadHeader::WrongNode(String::from_utf8_lossy(owner).into_owned()));
    }
    if u64_at(header, 16) != number {
        return Err(BadHeader::Damaged("the segment number in the header differs from the file name"));
    }
    let align_bytes = u32_at(header, 32) as usize;
    if !align_bytes.is_power_of_two() || align_bytes < SECTOR_BYTES {
        return Err(BadHeader::Damaged("the header has an impossible alignment"));
    }
    let segment_bytes = u64_at(header, 24);
    if data.len() as u64 != segment_bytes {
        return Err(BadHeader::Damaged("the file size differs from the one in the header"));
    }
    Ok(Layout { segment_bytes, align_bytes })
}
