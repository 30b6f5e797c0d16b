//! The directory that a command writes to: whether it can, that no other process does, and what a killed one has left there.

use std::fs::{self, File, TryLockError};
use std::path::Path;

use edges::output::check_directory;
use record::{RecordError, io_error};
use runner::{HealError, heal, unhealed};

use crate::OnNote;

/// Locked while a process works in the directory.
pub(crate) const LOCK_FILE: &str = ".lock";

/// Why nothing can be written to this directory.
pub fn folder_error(folder: &Path) -> Option<String> {
    let error = check_directory(folder).err()?;
    Some(format!("error: cannot write to {}: {error}; name another directory", folder.display()))
}

/// Like `folder_error`, for a directory that has to be new or empty.
pub fn new_folder_error(folder: &Path) -> Option<String> {
    if fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_some()) {
        return Some(format!("error: {} is not empty; name a new directory for the run", folder.display()));
    }
    folder_error(folder)
}

/// Creates a directory unless it exists, and locks it until the file is closed; nothing if another process has it.
pub(crate) fn lock(directory: &Path) -> Result<Option<File>, RecordError> {
    let lock = open(directory, LOCK_FILE)?;
    Ok(match lock.try_lock() {
        Err(TryLockError::WouldBlock) => None,
        // A file system without locks is no reason not to start.
        Ok(()) | Err(TryLockError::Error(_)) => Some(lock),
    })
}

/// Opens an empty file to be locked. NFS can only lock a file that is open for writing.
pub(crate) fn open(directory: &Path, name: &str) -> Result<File, RecordError> {
    fs::create_dir_all(directory).map_err(io_error("create the folder", directory))?;
    let path = directory.join(name);
    let file = File::options().create(true).read(true).append(true).open(&path);
    file.map_err(io_error("create", &path))
}

/// Ends what the runs in the directory of a killed hunt or benchmark have left running, and notes what only the user can undo.
pub(crate) async fn heal_all_in(directory: &Path, on_note: OnNote<'_>) -> Result<(), HealError> {
    for run in unhealed(directory) {
        for line in heal(&run).await?.left {
            on_note(&format!("warning: {}: {line}", run.display()));
        }
    }
    Ok(())
}

pub(crate) fn remove(folder: &Path) -> Result<(), String> {
    nodes::cluster::remove(folder).map_err(|error| format!("cannot remove {}: {error}", folder.display()))
}
