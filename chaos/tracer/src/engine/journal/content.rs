//! Records the changes of one file, until they are durable.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Instant;

use nix::unistd::{Whence, lseek};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use crate::engine::crash::{
    Allocation, FileHistory, Length, PAGE_BYTES, Page, Resize, Sequence, Version, inode, writable,
};
use crate::engine::disk::{Target, WHOLE_FILE};

/// The most data that is kept of one file: unsynced, mapped, or cut off.
const SAVED_BYTES_MAX: u64 = 64 << 20;
const CHUNK_PAGES: u64 = 64;
const TOO_LARGE_TO_COPY: &str = "mapped into memory, with more than 64 MiB of data";

/// How a node changes a file.
pub(super) enum Access {
    Calls,
    /// Any byte can change at any time, so the file is compared with these pages. One that a call has changed since is `None`.
    Mapped(BTreeMap<u64, Option<Page>>),
    /// The file is kept as it is, for this reason.
    Unseen(&'static str),
}

pub(super) struct Content {
    pub(super) name: PathBuf,
    pub(super) file: Rc<File>,
    pub(super) access: Access,
    /// When the file was last known to be durable.
    pub(super) since: Instant,
    /// Whether the file had pages of a failed sync when the current process started.
    pub(super) is_inherited: bool,
    /// Whether the file was opened with `O_TRUNC`, and was not seen closed since. ext4 writes such a file when it is closed.
    pub(super) is_rewritten: bool,
    /// Whether no process had the file mapped when that was last looked up, and none has asked to map it since.
    seems_unmapped: bool,
    /// When the kernel has allocated blocks without a sync.
    allocations: Vec<(Sequence, Allocation)>,
    pages: BTreeMap<u64, Vec<Version>>,
    versions: u64,
    lengths: Vec<Length>,
    /// What the disk has of the pages of failed syncs. They count as clean, so no later sync writes them.
    dropped: BTreeMap<u64, Page>,
}

/// A resize that the kernel is making, with the pages that it may change.
pub(super) struct Resizing(Length, BTreeMap<u64, Page>);

/// The parts of these bytes of a file that are no holes.
pub(in crate::engine) fn data_ranges(file: &File, bytes: Range<u64>) -> impl Iterator<Item = Range<u64>> {
    let seek = move |at: u64, whence| lseek(file, at.cast_signed(), whence).ok().map(i64::cast_unsigned);
    let mut at = bytes.start;
    std::iter::from_fn(move || {
        let start = seek(at, Whence::SeekData).filter(|start| *start < bytes.end)?;
        at = seek(start, Whence::SeekHole)?.min(bytes.end);
        Some(start..at)
    })
}

fn pages_of(bytes: &Range<u64>) -> Range<u64> {
    let first = bytes.start / PAGE_BYTES;
    first..if bytes.is_empty() { first } else { bytes.end.div_ceil(PAGE_BYTES) }
}

fn trimmed(page: &[u8]) -> &[u8] {
    static ZEROS: [u8; PAGE_BYTES as usize] = [0; PAGE_BYTES as usize];
    let last = (*page != ZEROS[..page.len()]).then(|| page.iter().rposition(|byte| *byte != 0)).flatten();
    &page[..last.map_or(0, |last| last + 1)]
}

fn read_page(file: &File, page: u64) -> io::Result<Page> {
    let mut bytes = [0; PAGE_BYTES as usize];
    let len = file.read_at(&mut bytes, page * PAGE_BYTES)?;
    Ok(trimmed(&bytes[..len]).into())
}

impl Content {
    pub(super) fn open(target: &Target, since: Instant) -> io::Result<Content> {
        Ok(Content {
            name: target.name.clone(),
            file: Rc::new(File::open(&target.path)?),
            access: Access::Calls,
            since,
            is_inherited: false,
            is_rewritten: false,
            seems_unmapped: false,
            allocations: Vec::new(),
            pages: BTreeMap::new(),
            versions: 0,
            lengths: Vec::new(),
            dropped: BTreeMap::new(),
        })
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    pub(super) fn has_name(&self) -> bool {
        self.file.metadata().is_ok_and(|about| about.nlink() > 0)
    }

    fn is_clean(&self) -> bool {
        self.pages.is_empty() && self.lengths.is_empty()
    }

    /// Whether anything has to be remembered of the file.
    pub(super) fn is_needed(&self) -> bool {
        !self.is_clean()
            || ((!matches!(self.access, Access::Calls) || !self.dropped.is_empty()) && self.has_name())
    }

    pub(super) fn unsynced_bytes(&self) -> u64 {
        self.pages.len() as u64 * PAGE_BYTES
    }

    /// The pages among these bytes that are not all zeros; `None` if they are too many to keep.
    fn read_pages(&self, bytes: &Range<u64>) -> io::Result<Option<BTreeMap<u64, Page>>> {
        let mut pages = BTreeMap::new();
        let whole = bytes.start / PAGE_BYTES * PAGE_BYTES..bytes.end;
        let (ranges, mut buffer) = (data_ranges(&self.file, whole).map(|range| pages_of(&range)), Vec::new());
        for chunk in ranges.flat_map(|range| {
            range
                .clone()
                .step_by(CHUNK_PAGES as usize)
                .map(move |first| first..range.end.min(first + CHUNK_PAGES))
        }) {
            buffer.resize(((chunk.end - chunk.start) * PAGE_BYTES) as usize, 0);
            let len = self.file.read_at(&mut buffer, chunk.start * PAGE_BYTES)?;
            for (number, page) in chunk
                .zip(buffer[..len].chunks(PAGE_BYTES as usize).map(trimmed))
                .filter(|(_, page)| !page.is_empty())
            {
                // Most pages of a mapped file stay as they are.
                let known = if let Access::Mapped(known) = &self.access {
                    known.get(&number).cloned().flatten()
                } else {
                    None
                };
                pages.insert(number, known.filter(|known| **known == *page).unwrap_or_else(|| page.into()));
            }
            if pages.len() as u64 * PAGE_BYTES > SAVED_BYTES_MAX {
                return Ok(None);
            }
        }
        Ok(Some(pages))
    }

    fn push(&mut self, page: u64, mut version: Version) {
        // A write makes the page of a failed sync dirty again.
        version.old = self.dropped.remove(&page).unwrap_or(version.old);
        self.pages.entry(page).or_default().push(version);
        self.versions += 1;
    }

    pub(super) fn lose_sight(&mut self, why: &'static str) {
        self.access = Access::Unseen(why);
        self.dropped.clear();
        self.sync(&WHOLE_FILE, Sequence::MAX);
    }

    /// Takes whether a process has the file mapped for writing. One that has just asked for that may not have it yet, so only the second
    /// "no" in a row ends the comparisons.
    pub(super) fn note_mapping(&mut self, is_mapped: bool, at: Sequence) {
        if std::mem::replace(&mut self.seems_unmapped, !is_mapped)
            && !is_mapped
            && self.observe(&WHOLE_FILE, at).is_ok()
            && matches!(self.access, Access::Mapped(_))
        {
            self.access = Access::Calls;
        }
    }

    pub(super) fn before_mapping(&mut self) -> io::Result<()> {
        self.seems_unmapped = false;
        if matches!(self.access, Access::Calls) {
            match self.read_pages(&WHOLE_FILE)? {
                Some(pages) => {
                    self.access =
                        Access::Mapped(pages.into_iter().map(|(number, page)| (number, Some(page))).collect())
                }
                None => self.lose_sight(TOO_LARGE_TO_COPY),
            }
        }
        Ok(())
    }

    /// Records the stores into these bytes of a mapping as writes.
    pub(super) fn observe(&mut self, bytes: &Range<u64>, at: Sequence) -> io::Result<()> {
        if !matches!(self.access, Access::Mapped(_)) {
            return Ok(());
        }
        let (pages, Access::Mapped(known)) = (self.read_pages(bytes)?, &mut self.access) else {
            return Ok(());
        };
        let Some(mut pages) = pages.filter(|_| known.len() as u64 * PAGE_BYTES <= SAVED_BYTES_MAX) else {
            self.lose_sight(TOO_LARGE_TO_COPY);
            return Ok(());
        };
        for (number, _) in known.range(pages_of(bytes)) {
            pages.entry(*number).or_default();
        }
        let replaced = pages.into_iter().filter_map(|(number, now)| {
            let old = known.insert(number, Some(Rc::clone(&now))).unwrap_or(Some(Page::default()))?;
            (old != now).then_some((number, old))
        });
        for (number, old) in Vec::from_iter(replaced) {
            self.push(number, Version { at, old, is_direct: false, allocates: false });
        }
        Ok(())
    }

    /// Records that a call changes a page.
    fn change(&mut self, page: u64, version: Version) {
        if let Access::Mapped(known) = &mut self.access {
            known.insert(page, None);
        }
        self.push(page, version);
    }

    pub(super) fn before_write(
        &mut self,
        bytes: &Range<u64>,
        is_direct: bool,
        at: Sequence,
    ) -> io::Result<()> {
        self.observe(bytes, at - 1)?;
        if matches!(self.access, Access::Unseen(_)) {
            return Ok(());
        }
        // So much dirty data makes a kernel write it back.
        if self.versions * PAGE_BYTES > SAVED_BYTES_MAX {
            self.sync(&WHOLE_FILE, at);
        }
        let len = self.len()?;
        for page in pages_of(bytes) {
            let start = page * PAGE_BYTES;
            let allocates = start >= len
                || lseek(&*self.file, start.cast_signed(), Whence::SeekData) != Ok(start.cast_signed());
            let old = if allocates { Page::default() } else { read_page(&self.file, page)? };
            self.change(page, Version { at, old, is_direct, allocates });
        }
        self.lengths.extend((bytes.end > len && !bytes.is_empty()).then_some(Length {
            at,
            old: len,
            resize: None,
        }));
        Ok(())
    }

    /// Before these bytes are removed, zeroed or moved, or the length changes. `None` if that cannot be undone.
    pub(super) fn before_resize(
        &mut self,
        cleared: Range<u64>,
        at: Sequence,
    ) -> io::Result<Option<Resizing>> {
        self.observe(&cleared, at - 1)?;
        let pages = if cleared.is_empty() { Some(BTreeMap::new()) } else { self.read_pages(&cleared)? };
        let length = Length { at, old: self.len()?, resize: Some(Resize { cleared, sets_length: false }) };
        Ok(pages.map(|pages| Resizing(length, pages)))
    }

    pub(super) fn after_resize(&mut self, Resizing(mut length, mut pages): Resizing) -> io::Result<()> {
        let Some(Resize { cleared, sets_length }) =
            length.resize.as_mut().filter(|_| !matches!(self.access, Access::Unseen(_)))
        else {
            return Ok(());
        };
        *sets_length = self.len()? != length.old;
        if !*sets_length {
            self.reserve(cleared.end, length.at);
        }
        // Data may have moved into holes.
        let filled = self.read_pages(cleared)?.unwrap_or_default();
        for number in filled.keys().chain(self.dropped.range(pages_of(cleared)).map(|(number, _)| number)) {
            pages.entry(*number).or_default();
        }
        for (page, old) in pages {
            self.change(page, Version { at: length.at, old, is_direct: false, allocates: false });
        }
        self.lengths.push(length);
        Ok(())
    }

    /// The kernel begins to write the file, or a part of it, if it has data without blocks. That promises nothing.
    pub(super) fn write_out(&mut self, write_out: Allocation, at: Sequence) {
        if self.pages.values().flatten().any(|version| version.allocates) {
            self.allocations.push((at, write_out));
        }
    }

    /// Space is reserved up to here. If that is within appended data, the disk may get this length without the data.
    pub(super) fn reserve(&mut self, end: u64, at: Sequence) {
        let len = self.len().unwrap_or(0);
        if let Some(index) = self
            .lengths
            .iter()
            .rposition(|length| length.old < end && (length.is_set() || length.resize.is_none()))
            .filter(|index| self.lengths[*index].resize.is_none())
        {
            if end < self.lengths.get(index + 1).map_or(len, |next| next.old) {
                self.lengths.insert(index + 1, Length { old: end, ..self.lengths[index].clone() });
            }
            self.allocations.push((at, Allocation::Reservation));
        }
    }

    /// The last change of the file's metadata that ext4 has to commit for a sync of these bytes that began `at` some point.
    pub(super) fn last_metadata(&self, bytes: &Range<u64>, at: Sequence) -> Option<Sequence> {
        let versions = self.pages.range(pages_of(bytes)).flat_map(|(_, versions)| versions);
        let allocations = versions.filter(|version| version.allocates && version.at < at);
        // The allocation of blocks is delayed until the data is written.
        let allocations = allocations.map(|version| {
            if version.is_direct || self.is_rewritten || !self.allocations.is_empty() {
                version.at
            } else {
                at
            }
        });
        let lengths = self
            .lengths
            .iter()
            .filter(|length| length.at < at && (length.resize.is_some() || length.old < bytes.end));
        allocations.chain(lengths.map(|length| length.at)).max()
    }

    /// Makes durable what these bytes had `before` some point, with the length that they need.
    pub(super) fn sync(&mut self, bytes: &Range<u64>, before: Sequence) {
        let later = self.lengths.split_off(self.lengths.partition_point(|length| length.at < before));
        let mut synced = std::mem::take(&mut self.lengths);
        let first_append = synced.iter().rposition(Length::is_set).map_or(0, |last| last + 1);
        let appends = Vec::from_iter(synced.extract_if(first_append.., |length| length.resize.is_none()));
        let len = later.first().map_or_else(|| self.len().unwrap_or(0), |length| length.old);
        let last_written =
            self.pages.range(pages_of(bytes)).next_back().map_or(0, |(page, _)| (page + 1) * PAGE_BYTES);
        let needed = if *bytes == WHOLE_FILE { len } else { last_written.min(bytes.end) };
        let raised = appends.into_iter().map(|length| Length { old: length.old.max(needed), ..length });
        self.lengths = raised.filter(|length| length.old < len).chain(later).collect();
        self.pages.retain(|page, versions| {
            let clears = |length: &&Length| {
                length.resize.as_ref().is_some_and(|resize| resize.settles(*page, versions))
            };
            let from = if pages_of(bytes).contains(page) {
                before
            } else {
                synced.iter().rfind(clears).map_or(0, |length| length.at + 1)
            };
            versions.retain(|version| version.at >= from);
            !versions.is_empty()
        });
        self.versions = self.pages.values().map(|versions| versions.len() as u64).sum();
        if self.is_clean() {
            self.since = Instant::now();
            self.allocations.clear();
        }
    }

    /// Marks the dirty pages as clean, as Linux does, although all or some of them were not written. Returns the bytes that differ.
    pub(super) fn fail_sync(&mut self, rng: &mut ChaCha8Rng) -> io::Result<u64> {
        // Nothing would show that a mapped page is dirty again.
        if !matches!(self.access, Access::Calls) {
            return Ok(0);
        }
        let (before, len, mut failed) = (self.bytes_dropped(), self.len()?, Vec::new());
        let last_resize = |page, versions| {
            self.lengths
                .iter()
                .rfind(|length| length.resize.as_ref().is_some_and(|resize| resize.settles(page, versions)))
        };
        for (&page, versions) in self.pages.range(..len.div_ceil(PAGE_BYTES)) {
            let written = versions
                .iter()
                .find(|version| last_resize(page, versions).is_none_or(|resize| version.at > resize.at));
            let now = read_page(&self.file, page)?;
            failed.extend(
                written.filter(|version| version.old != now).map(|version| (page, Rc::clone(&version.old))),
            );
        }
        if let Some(&(certain, _)) = failed.get(rng.random_range(0..=failed.len() * 2)) {
            failed.retain(|(page, _)| *page == certain || rng.random());
        }
        self.dropped.extend(failed);
        self.sync(&WHOLE_FILE, Sequence::MAX);
        Ok(self.bytes_dropped().saturating_sub(before))
    }

    pub(super) fn note_start(&mut self) {
        self.is_inherited = !self.dropped.is_empty();
    }

    pub(super) fn bytes_dropped(&self) -> u64 {
        let len = self.len().unwrap_or(0);
        self.dropped.keys().map(|page| len.saturating_sub(page * PAGE_BYTES).min(PAGE_BYTES)).sum()
    }

    /// Replaces the pages of failed syncs with what the disk has.
    pub(super) fn evict(&mut self) -> io::Result<()> {
        let len = self.len()?;
        for (page, old) in std::mem::take(&mut self.dropped) {
            let mut bytes = old.to_vec();
            bytes.resize(len.saturating_sub(page * PAGE_BYTES).min(PAGE_BYTES) as usize, 0);
            writable(&self.file)?.write_all_at(&bytes, page * PAGE_BYTES)?;
        }
        Ok(())
    }

    /// `None` if the file is durable. The cache of the device was `flushed` at some point, and all before `aged` is seconds ago.
    pub(super) fn history(&self, flushed: Sequence, aged: Sequence) -> io::Result<Option<FileHistory>> {
        if self.is_clean() && self.dropped.is_empty() {
            return Ok(None);
        }
        let about = self.file.metadata()?;
        let pages = self
            .pages
            .iter()
            .map(|(page, versions)| Ok((*page, (versions.clone(), read_page(&self.file, *page)?))));
        let dropped = self
            .dropped
            .iter()
            .map(|(page, old)| Ok((*page, (Rc::clone(old), read_page(&self.file, *page)?))));
        Ok(Some(FileHistory {
            inode: inode(&about),
            name: self.name.display().to_string(),
            has_name: about.nlink() > 0,
            len: about.len(),
            lengths: self.lengths.clone(),
            pages: pages.collect::<io::Result<_>>()?,
            allocations: self.allocations.clone(),
            written_out: self
                .allocations
                .iter()
                .rfind(|(at, allocation)| *allocation == Allocation::WholeWriteOut && *at < aged)
                .map_or(0, |(at, _)| *at),
            flushed,
            dropped: dropped.collect::<io::Result<_>>()?,
        }))
    }
}
