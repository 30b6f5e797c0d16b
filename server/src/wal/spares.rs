//! Released segments whose files become new segments. Freeing a file's blocks and allocating them again stalls the syncs of the
//! log, most of all where the file system discards them.
//!
//! A spare has the name of an incomplete segment without a number, so every release removes it when it opens the log.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use super::error::WalError;
use super::segment::{file_name, spare_name};
use crate::disk::{Disk, DiskFile};

/// With segments of the default size, this holds the log between two snapshots of 256 MiB.
const SPARES_MAX: usize = 16;

/// Durably takes segment `number` out of the log in `dir`. It joins `spares` if they have room, and is removed otherwise.
pub(super) fn release_segment(
    disk: &dyn Disk,
    dir: &Path,
    number: u64,
    spares: Option<&Spares>,
) -> Result<(), WalError> {
    let (segment, spare) = (dir.join(file_name(number)), dir.join(spare_name(number)));
    let failed = |source| WalError::io("remove the log segment", &segment, source);
    let joined =
        spares.filter(|spares| spares.paths().len() < SPARES_MAX && disk.rename(&segment, &spare).is_ok());
    if joined.is_none() {
        disk.remove(&segment).map_err(failed)?;
    }
    // Before a spare can be overwritten: a power failure must not bring back its old name.
    disk.sync_dir(dir).map_err(failed)?;
    if let Some(spares) = joined {
        spares.paths().push(spare);
    }
    Ok(())
}

/// The spares of one log. The log's thread adds them, and the thread that prepares segments takes them.
pub(super) struct Spares {
    disk: Arc<dyn Disk>,
    paths: Mutex<Vec<PathBuf>>,
}

impl Spares {
    pub(super) fn new(disk: Arc<dyn Disk>) -> Spares {
        Spares { disk, paths: Mutex::default() }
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

    /// Frees the space of one spare, for a segment that is a new file.
    pub(super) fn remove_one(&self) {
        let spare = self.paths().pop();
        spare.iter().for_each(|spare| self.remove(spare));
    }

    /// Frees the space of all spares.
    pub(super) fn clear(&self) {
        let spares = std::mem::take(&mut *self.paths());
        spares.iter().for_each(|spare| self.remove(spare));
    }

    /// Removes a spare. If this fails, the next start removes the file.
    fn remove(&self, spare: &Path) {
        let _ = self.disk.remove(spare);
    }

    fn paths(&self) -> MutexGuard<'_, Vec<PathBuf>> {
        self.paths.lock().expect("no code panics while holding the lock")
    }
}
