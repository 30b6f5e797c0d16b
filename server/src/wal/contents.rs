//! Reads the log of a node that will not come back, to restore its data.
//!
//! Unlike [`Wal::open`](super::Wal::open), this accepts any damage: the node itself must not continue with a log that
//! may lack what it acknowledged, but here nothing continues. The log of any node is read, nothing is changed, and
//! everything legible counts.

use std::path::Path;

use super::error::{Corruption, WalError};
use super::options::WalOptions;
use super::recover::{self, Cut, Scan};
use super::segment;
use crate::disk::Disk;
use crate::raft::{Committed, Entry, Position, Term};

/// The usable part of a log.
#[derive(Debug, Default)]
pub(crate) struct Contents {
    /// The position right before `entries`.
    pub(crate) base: Position,
    /// Contiguous, starting right after `base`.
    pub(crate) entries: Vec<Entry>,
    /// The latest term that the readable part names.
    pub(crate) term: Term,
    /// An unsynced end, which is not among the entries.
    pub(crate) cut: Option<Cut>,
    /// The unreadable parts.
    pub(crate) damage: Vec<Corruption>,
    /// After earlier damage, acknowledged entries up to this position were missing, and the node had not recovered all
    /// of them.
    pub(crate) suspect: Option<Position>,
    /// Damaged places that were repaired from their copy.
    pub(crate) mended: u64,
}

impl Contents {
    /// Reads the log in `dir` to continue from `snapshot`. `None` if there is no log.
    pub(crate) fn read(
        disk: &dyn Disk,
        dir: &Path,
        snapshot: Position,
    ) -> Result<Option<Contents>, WalError> {
        let read = |owner: &str| Contents::read_from(0, disk, dir, &WalOptions::new(owner), snapshot);
        // No node has an empty name, so the error contains the name of the owner.
        match read("") {
            Err(WalError::WrongNode { owner, .. }) => read(&owner),
            outcome => outcome,
        }
    }

    /// Reads the log from segment `number` on.
    fn read_from(
        number: u64,
        disk: &dyn Disk,
        dir: &Path,
        options: &WalOptions,
        snapshot: Position,
    ) -> Result<Option<Contents>, WalError> {
        let (scan, outcome) = recover::scan_to_damage(disk, dir, options, number)?;
        let beyond = match outcome {
            Ok(()) => None,
            Err(WalError::Corrupt(damage)) => Some(*damage),
            Err(error) => return Err(error),
        };
        let Some(Scan { recovered, info, .. }) = scan else {
            return Ok(None);
        };
        let damage = beyond.or(info.damage);
        let mut found = Contents {
            base: recovered.base,
            entries: recovered.entries,
            term: recovered.hard_state.term,
            cut: info.cut,
            damage: damage.into_iter().collect(),
            suspect: recovered.suspect,
            mended: info.mended,
        };
        let damaged = found.damage.first().and_then(|damage| damage.path.file_name());
        let damaged = damaged.and_then(|name| segment::number_of(name.to_str()?));
        let rest = match damaged {
            Some(damaged) => Contents::read_from(damaged + 1, disk, dir, options, snapshot)?,
            None => None,
        };
        // Segments are readable independently. The part after the damage is usable if the snapshot includes everything
        // lost.
        if let Some(mut rest) = rest.filter(|rest| rest.entries_after(snapshot).is_some()) {
            found.damage.append(&mut rest.damage);
            rest.damage = found.damage;
            rest.mended += found.mended;
            rest.term = rest.term.max(found.term);
            return Ok(Some(rest));
        }
        Ok(Some(found))
    }

    /// The entries after a snapshot. `None` if the log does not contain the end of the snapshot: it ends earlier,
    /// starts later, or has uncommitted entries of another leader there.
    pub(crate) fn entries_after(&self, snapshot: Position) -> Option<&[Entry]> {
        let at = usize::try_from(snapshot.index.checked_sub(self.base.index)?).ok()?;
        let end = match at {
            0 => self.base,
            at => self.entries.get(at - 1)?.position(),
        };
        (end == snapshot).then(|| &self.entries[at..])
    }

    /// Takes an incomplete last frame for damage, and not for a torn write, if the log lacks the entry or the term of a synced commit.
    pub(crate) fn compare_with_commit(&mut self, Committed { last, known_in }: Committed) {
        let end = self.end();
        let is_missing = end.max(self.suspect.unwrap_or_default()) < last || self.term < known_in;
        self.damage.extend(self.cut.take_if(|_| is_missing).map(|cut| Corruption {
            path: cut.path,
            offset_bytes: cut.offset_bytes,
            frame: cut.frame,
            index_first: end.index + 1,
            index_last: (last > end).then_some(last.index),
            what:
                "sectors of the frame are missing, but by the file `committed` it had been synced".to_owned(),
        }));
    }

    /// The position of the last readable entry.
    pub(crate) fn end(&self) -> Position {
        self.entries.last().map_or(self.base, Entry::position)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::sync::Arc;

    use super::*;
    use crate::disk::{OsDisk, ReadOnlyDisk};
    use crate::raft::{HardState, Index, Io};
    use crate::wal::Wal;

    fn at(index: Index) -> Position {
        Position { term: 1, index }
    }

    /// A log of 12 entries, three per segment.
    fn written() -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        let mut options = WalOptions::new("n1");
        // The segment header takes 512 bytes, and each frame 1024.
        (options.align_bytes, options.segment_bytes) = (512, 512 + 3 * 1024);
        let opened = Wal::open(Arc::new(OsDisk), dir.path(), options, Position::default());
        let mut wal = opened.unwrap().0;
        for index in 1..=12 {
            let entry = Entry { term: 1, index, payload: vec![7; 50].into(), ..Entry::default() };
            let hard_state = HardState { term: 1, vote: None };
            let io = Io {
                seq: index,
                hard_state: (index == 1).then_some(hard_state),
                entries: Arc::new([entry]),
                ..Io::default()
            };
            wal.stage(&io).unwrap();
            wal.commit().unwrap();
        }
        dir
    }

    #[test]
    fn an_incomplete_frame_is_damage_if_the_log_lacks_a_committed_entry_or_term() {
        let dir = written();
        for (index, known_in, is_damage) in [(12, 1, false), (13, 1, true), (12, 2, true)] {
            let read = Contents::read(&ReadOnlyDisk, dir.path(), Position::default());
            let mut log = read.unwrap().unwrap();
            log.cut = Some(Cut {
                path: dir.path().to_owned(),
                offset_bytes: 512,
                bytes: 512,
                frame: 13,
                reason: "a sector is missing",
            });
            let last = at(index);
            log.compare_with_commit(Committed { last, known_in });
            assert_eq!((log.cut.is_none(), log.damage.len()), (is_damage, usize::from(is_damage)));
        }
    }

    /// The number of entries usable after a snapshot at `index`, and the number of damaged places.
    fn usable(dir: &Path, index: Index) -> (Option<usize>, usize) {
        let snapshot = if index == 0 { Position::default() } else { at(index) };
        let found = Contents::read(&ReadOnlyDisk, dir, snapshot).unwrap().unwrap();
        (found.entries_after(snapshot).map(<[Entry]>::len), found.damage.len())
    }

    #[test]
    fn entries_after_damage_are_used_if_the_snapshot_includes_the_lost_ones() {
        let dir = written();
        assert_eq!((usable(dir.path(), 0), usable(dir.path(), 8)), ((Some(12), 0), (Some(4), 0)));
        let second = dir.path().join(segment::file_name(2));
        let mut data = fs::read(&second).unwrap();
        // In the payload of the second frame, which holds entry 5.
        data[512 + 1024 + 150] ^= 0xff;
        fs::write(&second, data).unwrap();
        assert_eq!(usable(dir.path(), 0), (Some(4), 1), "up to the damage");
        assert_eq!(usable(dir.path(), 3), (Some(1), 1));
        assert_eq!(usable(dir.path(), 5), (None, 1), "entry 6 is gone");
        assert_eq!(usable(dir.path(), 6), (Some(6), 1), "all entries after the damage");
        assert_eq!(usable(dir.path(), 9), (Some(3), 1));
        fs::remove_file(dir.path().join(segment::file_name(3))).unwrap();
        assert_eq!(usable(dir.path(), 0), (Some(4), 1));
        assert_eq!(usable(dir.path(), 9), (Some(3), 1), "the snapshot includes all lost entries");
    }
}
