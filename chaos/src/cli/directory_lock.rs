//! Keeps two processes out of the directory of one hunt or benchmark.

use std::fs::{self, File, TryLockError};
use std::path::Path;

use record::{RecordError, io_error};

/// Locked while a process works in the directory.
pub(super) const LOCK_FILE: &str = ".lock";

/// Creates a directory unless it exists, and locks it until the file is closed; nothing if another process has it.
pub(super) fn lock(directory: &Path) -> Result<Option<File>, RecordError> {
    let lock = open(directory, LOCK_FILE)?;
    Ok(match lock.try_lock() {
        Err(TryLockError::WouldBlock) => None,
        // A file system without locks is no reason not to start.
        Ok(()) | Err(TryLockError::Error(_)) => Some(lock),
    })
}

/// Opens an empty file to be locked. NFS can only lock a file that is open for writing.
pub(super) fn open(directory: &Path, name: &str) -> Result<File, RecordError> {
    fs::create_dir_all(directory).map_err(io_error("create the folder", directory))?;
    let path = directory.join(name);
    let file = File::options().create(true).read(true).append(true).open(&path);
    file.map_err(io_error("create", &path))
}
