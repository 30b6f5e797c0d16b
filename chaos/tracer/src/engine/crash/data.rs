//! What a power cut can leave of the data and the length of one file.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::rc::Rc;

use super::{Choice, Choices, Inode, Sequence};
use crate::Model;
use crate::engine::disk::WHOLE_FILE;

pub(in crate::engine) const PAGE_BYTES: u64 = 4096;
const SECTOR_BYTES: u64 = 512;
/// Of more pages or sectors that were appended, only so many can be the last one that survives.
const BOUNDARIES_MAX: usize = 4096;

/// The bytes of a page, without its trailing zeros.
pub(in crate::engine) type Page = Rc<[u8]>;

/// What a page had before it was changed.
#[derive(Clone)]
pub(in crate::engine) struct Version {
    pub(in crate::engine) at: Sequence,
    pub(in crate::engine) old: Page,
    /// Whether the change was a write with `O_DIRECT`.
    pub(in crate::engine) is_direct: bool,
    /// Whether the page had no block yet.
    pub(in crate::engine) allocates: bool,
}

/// The length of a file before an append or a resize.
#[derive(Clone)]
pub(in crate::engine) struct Length {
    pub(in crate::engine) at: Sequence,
    pub(in crate::engine) old: u64,
    pub(in crate::engine) resize: Option<Resize>,
}

/// `truncate` or `fallocate`.
#[derive(Clone)]
pub(in crate::engine) struct Resize {
    /// The bytes that it has removed, zeroed or moved.
    pub(in crate::engine) cleared: Range<u64>,
    pub(in crate::engine) sets_length: bool,
}

impl Length {
    /// Whether the disk has the length of all earlier appends as soon as it has this change.
    pub(in crate::engine) fn is_set(&self) -> bool {
        self.resize.as_ref().is_some_and(|resize| resize.sets_length)
    }
}

impl Resize {
    /// Whether the disk has the change of a page with these versions as soon as it has the resize. The ends of a hole are zeroed like a
    /// write instead, and so is the end of a file that has no block yet.
    pub(in crate::engine) fn settles(&self, page: u64, versions: &[Version]) -> bool {
        let is_new_end = self.cleared.end == WHOLE_FILE.end && page == self.cleared.start / PAGE_BYTES;
        self.frees(page) || (is_new_end && versions.iter().all(|version| !version.allocates))
    }

    /// Whether the page has lost its block, so that later writes go to another one.
    fn frees(&self, page: u64) -> bool {
        self.cleared.start <= page * PAGE_BYTES && (page + 1) * PAGE_BYTES <= self.cleared.end
    }
}

/// Why ext4 has allocated blocks for a file before a sync.
#[derive(Clone, Copy, PartialEq)]
pub(in crate::engine) enum Allocation {
    /// It has begun to write all data.
    WholeWriteOut,
    /// It has begun to write some data; any page may be among it.
    PartialWriteOut,
    /// Space was reserved within appended data. No page gets a written block by it.
    Reservation,
}

/// The unsynced changes of a file.
pub(in crate::engine) struct FileHistory {
    pub(in crate::engine) inode: Inode,
    pub(in crate::engine) name: String,
    pub(in crate::engine) has_name: bool,
    pub(in crate::engine) len: u64,
    /// The oldest first.
    pub(in crate::engine) lengths: Vec<Length>,
    /// By the number of the page: its earlier versions, the oldest first, and what it has now.
    pub(in crate::engine) pages: BTreeMap<u64, (Vec<Version>, Page)>,
    /// When ext4 has allocated blocks without a sync. A later commit may have the new length before the data.
    pub(in crate::engine) allocations: Vec<(Sequence, Allocation)>,
    /// ext4 has written and committed all that was before this, without a sync.
    pub(in crate::engine) written_out: Sequence,
    /// When the cache of the device was last flushed.
    pub(in crate::engine) flushed: Sequence,
    /// What the disk has of the pages of failed syncs.
    pub(in crate::engine) dropped: BTreeMap<u64, (Page, Page)>,
}

/// The way from a file to what its disk has.
#[derive(Hash)]
pub(super) struct Patch {
    pub(super) inode: Inode,
    pub(super) len: u64,
    /// Offsets and their bytes.
    pub(super) bytes: Vec<(u64, Vec<u8>)>,
}

/// What has become of the unsynced bytes of a file.
#[derive(Default)]
pub(super) struct Fate {
    pub(super) lost: u64,
    pub(super) survived: u64,
    pub(super) last_lost_write: Option<Sequence>,
}

/// A part of a page, with its zeros.
fn part(page: &[u8], bytes: &Range<usize>) -> Vec<u8> {
    let mut part = page[bytes.start.min(page.len())..bytes.end.min(page.len())].to_vec();
    part.resize(bytes.len(), 0);
    part
}

impl FileHistory {
    pub(super) fn resizes(&self) -> impl Iterator<Item = &Length> {
        self.lengths.iter().filter(|length| length.resize.is_some())
    }

    pub(super) fn bytes(&self) -> u64 {
        let pages = self
            .pages
            .values()
            .flat_map(|(versions, now)| versions.iter().map(|version| &version.old).chain([now]));
        pages.map(|page| page.len() as u64).sum()
    }

    fn len_before(&self, index: usize) -> u64 {
        self.lengths.get(index).map_or(self.len, |length| length.old)
    }

    /// The indexes of the appends between the last resize that survives and the first one that is `lost`.
    fn appends_at_risk(&self, lost: &BTreeSet<Sequence>, written_out: Sequence) -> Range<usize> {
        let end =
            self.lengths.iter().position(|length| lost.contains(&length.at)).unwrap_or(self.lengths.len());
        let is_durable = |length: &Length| length.is_set() || length.at < written_out;
        self.lengths[..end].iter().rposition(is_durable).map_or(0, |last| last + 1)..end
    }

    /// The lengths before, between and after these appends, and at the ends of the units that a disk writes whole. The shortest first.
    fn possible_lengths(&self, Range { start, end }: Range<usize>, unit: u64) -> Vec<u64> {
        let numbers = self.len_before(start).div_ceil(unit)..self.len_before(end).div_ceil(unit);
        let boundaries =
            numbers.clone().step_by(numbers.count() / BOUNDARIES_MAX + 1).map(|number| number * unit);
        Vec::from_iter(
            (start..=end).map(|index| self.len_before(index)).chain(boundaries).collect::<BTreeSet<u64>>(),
        )
    }

    /// The last of these appends that the bytes of a page show, if ext4 has to write that page before the file has the length `len`.
    ///
    /// ext4 writes appended data before the length that shows it, unless it commits during the write. An append to a page that has a block
    /// is the other exception: any later commit has the new length, up to the end of that page.
    fn ordered_append(
        &self,
        appends: Range<usize>,
        page: u64,
        len: u64,
        committed: Sequence,
    ) -> Option<Sequence> {
        let (first, end) = (page * PAGE_BYTES, (page + 1) * PAGE_BYTES);
        let appends = &self.lengths[appends];
        let last_from_below = |byte: u64| {
            let count = appends.partition_point(|length| length.old < byte);
            appends[..count].last().map(|length| length.at)
        };
        let allocations_in = |period: Range<Sequence>| {
            let within = self.allocations.iter().filter(move |(at, _)| period.contains(at));
            within.map(|(_, allocation)| *allocation)
        };
        let last = last_from_below(len.min(end))?;
        let has_block = last_from_below(first + 1).is_none_or(|began| {
            allocations_in(began..last).any(|allocation| allocation != Allocation::Reservation)
        });
        let is_length_first =
            (has_block && len <= end && last < committed) || allocations_in(last..committed).next().is_some();
        (!is_length_first).then_some(last)
    }

    /// The file without the resizes that are `lost`, if that differs. ext4 has `committed` all metadata before that event.
    pub(super) fn patch(
        &self,
        model: Model,
        lost: &BTreeSet<Sequence>,
        committed: Sequence,
        choices: &mut dyn Choices,
    ) -> (Option<Patch>, Fate) {
        let is_ext4 = model == Model::Ext4;
        let written_out = if is_ext4 { self.written_out } else { 0 };
        let Range { start, end } = self.appends_at_risk(lost, written_out);
        let (shortest, longest) = (self.len_before(start), self.len_before(end));
        let unit = if is_ext4 { PAGE_BYTES } else { SECTOR_BYTES };
        let lengths = self.possible_lengths(start..end, unit);
        let len = lengths[choices.choose(Choice::Length(self.inode), lengths.len())];

        // Any sync may commit more than it has to.
        let committed = committed.max(self.flushed);
        let (mut bytes, mut fate) = (Vec::new(), Fate::default());
        (fate.lost, fate.survived) = (longest.saturating_sub(len), len.saturating_sub(shortest));
        fate.last_lost_write = (len < longest).then(|| self.lengths[end - 1].at);
        let visible = ..len.div_ceil(PAGE_BYTES);
        for (&page, (versions, now)) in self.pages.range(visible) {
            let (first, last_byte) = (page * PAGE_BYTES, len.min((page + 1) * PAGE_BYTES));
            let count_until = |at: Sequence| versions.partition_point(|version| version.at <= at);
            let resizes =
                || self.lengths.iter().filter_map(|length| Some((length.at, length.resize.as_ref()?)));
            let freed = resizes().find(|(at, resize)| lost.contains(at) && resize.frees(page));
            let newest = freed.map_or(versions.len(), |(at, _)| count_until(at - 1));
            let cleared = resizes()
                .filter(|(at, resize)| !lost.contains(at) && resize.settles(page, versions))
                .map(|(at, _)| at);
            let direct =
                versions.iter().filter(|version| is_ext4 && version.is_direct && version.at < self.flushed);
            let append = is_ext4.then(|| self.ordered_append(start..end, page, len, committed));
            let durable = cleared
                .chain(direct.map(|version| version.at))
                .chain(append.flatten())
                .fold(written_out, Sequence::max);
            let oldest = count_until(durable).min(newest);
            let version = |index: usize| versions.get(index).map_or(now, |version| &version.old);
            for at in (first..last_byte).step_by(unit as usize) {
                let range = (at - first) as usize..((at + unit).min(last_byte) - first) as usize;
                let chosen = oldest + choices.choose(Choice::Data(self.inode), newest - oldest + 1);
                let [old, kept, new, current] =
                    [oldest, chosen, newest, versions.len()].map(|index| part(version(index), &range));
                if kept != new {
                    fate.lost += range.len() as u64;
                    fate.last_lost_write = fate.last_lost_write.max(Some(versions[newest - 1].at));
                } else if kept != old && at < shortest {
                    fate.survived += range.len() as u64;
                }
                if kept != current {
                    bytes.push((at, kept));
                }
            }
        }
        for (&page, (old, _)) in self.dropped.range(visible).filter(|(_, (old, now))| old != now) {
            let range = 0..(len - page * PAGE_BYTES).min(PAGE_BYTES) as usize;
            fate.lost += range.len() as u64;
            fate.last_lost_write.get_or_insert(0);
            bytes.push((page * PAGE_BYTES, part(old, &range)));
        }
        let differs = len != self.len || !bytes.is_empty();
        (differs.then_some(Patch { inode: self.inode, len, bytes }), fate)
    }
}

#[cfg(test)]
mod tests {
    use super::Allocation::{PartialWriteOut, Reservation};
    use super::*;

    /// Whether ext4 may leave the whole length without all data, after `x` was appended to an empty file at 1, and `y` at 3.
    fn may_end_in_zeros(allocations: &[(Sequence, Allocation)], committed: Sequence) -> bool {
        let version = |at, old: &[u8]| Version { at, old: old.into(), is_direct: false, allocates: true };
        let history = FileHistory {
            inode: (0, 0),
            name: "log".to_owned(),
            has_name: true,
            len: 2,
            lengths: Vec::from([(1, 0), (3, 1)].map(|(at, old)| Length { at, old, resize: None })),
            pages: [(0, (vec![version(1, b""), version(3, b"x")], Page::from(*b"xy")))].into(),
            allocations: allocations.to_vec(),
            written_out: 0,
            flushed: 0,
            dropped: BTreeMap::new(),
        };
        let mut longest_and_oldest = |choice, options: usize| match choice {
            Choice::Length(_) => options - 1,
            _ => 0,
        };
        let (patch, _) = history.patch(Model::Ext4, &BTreeSet::new(), committed, &mut longest_and_oldest);
        patch.is_some()
    }

    #[test]
    fn an_append_to_a_page_that_was_written_out_may_be_committed_without_its_data() {
        assert!(may_end_in_zeros(&[(2, PartialWriteOut)], 4));
        assert!(!may_end_in_zeros(&[(2, PartialWriteOut)], 3), "no commit has followed");
        assert!(!may_end_in_zeros(&[], 4), "the page has no block");
        assert!(!may_end_in_zeros(&[(2, Reservation)], 4), "its block is only reserved");
        assert!(!may_end_in_zeros(&[(0, PartialWriteOut)], 4), "the page is newer than the write-out");
    }
}
