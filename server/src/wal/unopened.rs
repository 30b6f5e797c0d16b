//! A log that has been read and checked, and not changed: the caller can still refuse to start.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::error::{Corruption, WalError};
use super::log::Wal;
use super::options::WalOptions;
use super::recover::{self, Cut, RecoveryInfo, Scan};
use super::segment::{Order, Segment};
use crate::disk::{Disk, DiskLock};
use crate::raft::{Committed, Entry, Position, Recovered, Term};

/// See the module documentation.
pub(crate) struct UnopenedLog {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    options: WalOptions,
    /// `None` if there is no log yet.
    scan: Option<Scan>,
}

impl UnopenedLog {
    /// Reads the log in `dir`, whose lock the caller holds.
    pub(crate) fn read(
        disk: Arc<dyn Disk>,
        dir: &Path,
        options: WalOptions,
    ) -> Result<UnopenedLog, WalError> {
        options.check()?;
        let scan = recover::scan(&*disk, dir, &options)?;
        Ok(UnopenedLog { disk, dir: dir.to_owned(), options, scan })
    }

    /// See [`WalOptions::only_copy`].
    pub(crate) fn is_only_copy(&self) -> bool {
        self.options.only_copy
    }

    /// The intact entries.
    pub(crate) fn entries(&self) -> &[Entry] {
        self.scan.as_ref().map_or(&[], |scan| &scan.recovered.entries)
    }

    /// The position of the last intact entry.
    pub(crate) fn end(&self) -> Position {
        self.scan.as_ref().map(|scan| scan.shape.end()).unwrap_or_default()
    }

    /// Up to where the log itself knows that entries are missing, after damage now or earlier.
    pub(crate) fn suspect(&self) -> Option<Position> {
        let scan = self.scan.as_ref()?;
        let damaged = scan.rebuild.as_ref().map(|rebuild| rebuild.bounds.end);
        scan.shape.suspect().max(damaged)
    }

    /// The latest term that the log names.
    pub(crate) fn term(&self) -> Term {
        self.scan.as_ref().map_or(0, |scan| match &scan.rebuild {
            Some(rebuild) => rebuild.bounds.hard_state.term,
            None => scan.shape.hard_state().term,
        })
    }

    /// Whether the log has the entry and the term of a commit index, or damage of a known extent explains their absence. If not, the disk
    /// has dropped synced writes, and nothing tells how many. That also holds if a snapshot has the entry.
    pub(crate) fn accounts_for(&self, Committed { last, known_in }: Committed) -> bool {
        let base = self.scan.as_ref().map_or(0, |scan| scan.recovered.base.index);
        // If no snapshot reaches the base, opening the log reports that as damage.
        let has_entry = last.index <= base
            || self
                .entries()
                .get((last.index - base - 1) as usize)
                .is_some_and(|entry| entry.term == last.term);
        (has_entry || self.suspect() >= Some(last)) && self.term() >= known_in
    }

    /// Takes note that the disk has dropped synced writes. An incomplete last frame, which is returned, is then no torn write.
    pub(crate) fn note_dropped_writes(&mut self) -> Option<Cut> {
        let scan = self.scan.as_mut()?;
        scan.has_dropped_writes = true;
        scan.info.cut.take()
    }

    /// Repairs or creates the files, as [`Wal::open`] describes.
    pub(crate) fn open(
        self,
        snapshot: Position,
        lock: Box<dyn DiskLock>,
    ) -> Result<(Wal, Recovered, RecoveryInfo), WalError> {
        let UnopenedLog { disk, dir, options, scan } = self;
        let scan = match scan {
            Some(mut scan) => {
                if mutant!(H30)
                    && let Some(cut) = &scan.info.cut
                {
                    return Err(WalError::Corrupt(Box::new(Corruption {
                        path: cut.path.clone(),
                        offset_bytes: cut.offset_bytes,
                        frame: cut.frame,
                        index_first: scan.shape.end().index + 1,
                        index_last: None,
                        what: "the frame is incomplete".to_owned(),
                    })));
                }
                if let Some(gap) = scan.gap_after(snapshot, &dir).filter(|_| options.only_copy) {
                    // The rest of this log is the last copy of its data.
                    return Err(WalError::Corrupt(Box::new(gap)));
                }
                scan.clean(&*disk, &dir, &options)?;
                scan
            }
            None => Scan::empty(Segment::prepare(&*disk, &dir, Order::zero_filled(1), &options, 0)?),
        };
        Wal::resume(disk, &dir, options, scan, snapshot, lock)
    }
}
