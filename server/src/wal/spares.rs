//! Released segments whose files become new segments. Freeing a file's blocks and allocating them again stalls the syncs of the
//! log, most of all where the file system discards them.
//!
//! A spare has the name of an incomplete segment without a number, so every release removes it when it opens the log.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use super::segment::{file_name, spare_name};
use crate::disk::{Disk, DiskFile};

/// With segments of the default size, this holds the log between two snapshots of 256 MiB.
const SPARES_MAX: usize = 16;

/// The spares of one log. The log's thread adds them, and the thread that prepares segments takes them.
pub(super) struct Spares {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    paths: Mutex<Vec<PathBuf>>,
}

impl Spares {
    pub(super) fn new(disk: Arc<dyn Disk>, dir: PathBuf) -> Spares {
        Spares {
            disk,
            dir,
            paths: Mutex::default(),
        }
    }

    /// Durably turns segment `number` into a spare. If the result is `false`, the segment is still there.
    pub(super) fn add(&self, number: u64) -> io::Result<bool> {
        let (segment, spare) = (
            self.dir.join(file_name(number)),
            self.dir.join(spare_name(number)),
        );
        if self.paths().len() >= SPARES_MAX || self.disk.rename(&segment, &spare).is_err() {
            return Ok(false);
        }
        // Before it can be overwritten: a power failure must not bring back the old name.
        self.disk.sync_dir(&self.dir)?;
        self.paths().push(spare);
        Ok(true)
    }

    /// Renames a spare of `bytes` to `path`, and opens it. It still has its old content.
    pub(super) fn take(&self, path: &Path, bytes: u64) -> Option<Box<dyn DiskFile>> {
        let spare = self.paths().pop()?;
        let file = self.disk.open(&spare).ok();
        let fitting = file.filter(|file| file.len_bytes().is_ok_and(|len| len == bytes));
        let taken = fitting.filter(|_| self.disk.rename(&spare, path).is_ok());
        if taken.is_none() {
            self.remove(&spare);
        }
        taken
    }

    /// Frees the space of all spares.
    pub(super) fn clear(&self) {
        let spares = std::mem::take(&mut *self.paths());
        spares.iter().for_each(|spare| self.remove(spare));
    }

    /// If this fails, the next start removes the file.
    fn remove(&self, spare: &Path) {
        let _ = self.disk.remove(spare);
    }

    fn paths(&self) -> MutexGuard<'_, Vec<PathBuf>> {
        self.paths.lock().expect("no code panics while holding the lock")
    }
}
