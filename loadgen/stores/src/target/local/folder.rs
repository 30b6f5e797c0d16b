//! The data directory of a cluster: a given one, or a temporary one.
//!
//! A killed process cannot remove its temporary directory. So each such directory contains a file that its process keeps
//! locked, and the next cluster removes directories whose file is not locked.

use std::fs::{self, File, TryLockError};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use super::LocalError;

/// Prefix of temporary directory names.
const PREFIX: &str = "whitewater-";
/// Name of the lock file.
const LOCK_FILE: &str = "in-use";

/// A temporary directory, removed on drop. If the process is killed, the next one removes it.
#[derive(Debug)]
pub struct TemporaryFolder {
    dir: TempDir,
    // Declared after the directory, so that the lock is released last.
    _lock: File,
}

impl TemporaryFolder {
    /// Creates a directory among the temporary files of the system.
    ///
    /// # Errors
    /// If the directory cannot be created.
    pub fn new() -> Result<TemporaryFolder, LocalError> {
        TemporaryFolder::within(&std::env::temp_dir())
    }

    /// Creates a temporary directory in `parent`.
    ///
    /// # Errors
    /// If the directory cannot be created.
    pub fn within(parent: &Path) -> Result<TemporaryFolder, LocalError> {
        TemporaryFolder::create(parent)
            .map_err(|source| LocalError::Folder { path: parent.to_owned(), source })
    }

    /// The directory's path.
    pub fn path(&self) -> &Path {
        self.dir.path()
    }

    /// Whether this is such a temporary directory, of any process.
    pub(super) fn is_at(path: &Path) -> bool {
        let name = path.file_name().unwrap_or_default();
        name.to_string_lossy().starts_with(PREFIX) && path.join(LOCK_FILE).exists()
    }

    pub(super) fn create(within: &Path) -> io::Result<TemporaryFolder> {
        remove_abandoned(within);
        let dir = tempfile::Builder::new().prefix(PREFIX).tempdir_in(within)?;
        // The lock file gets its final name only when locked, because an unlocked one marks an abandoned directory.
        let unlocked = dir.path().join("new");
        let lock = File::create(&unlocked)?;
        lock.lock()?;
        fs::rename(unlocked, dir.path().join(LOCK_FILE))?;
        Ok(TemporaryFolder { dir, _lock: lock })
    }

    /// Removes the directory now.
    pub(super) fn close(self) -> io::Result<()> {
        self.dir.close()
    }
}

/// Removes the directories of killed processes. Errors are ignored: the directory may belong to another user.
pub(super) fn remove_abandoned(within: &Path) {
    for entry in fs::read_dir(within).into_iter().flatten().flatten() {
        let is_ours = entry.file_name().to_string_lossy().starts_with(PREFIX);
        let Some(lock) = is_ours.then(|| File::open(entry.path().join(LOCK_FILE)).ok()).flatten() else {
            continue;
        };
        if !matches!(lock.try_lock(), Err(TryLockError::WouldBlock | TryLockError::Error(_))) {
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}

/// Creates a directory and its parents.
pub(super) fn create_folder(path: &Path) -> Result<(), LocalError> {
    fs::create_dir_all(path).map_err(|source| LocalError::Folder { path: path.to_owned(), source })
}

/// Creates a directory for the data of a node, which only its owner may enter. Its parents stay open, for a node of another user.
pub(crate) fn create_private_folder(path: &Path) -> Result<(), LocalError> {
    path.parent().map_or(Ok(()), create_folder)?;
    let created = fs::DirBuilder::new().recursive(true).mode(0o700).create(path);
    created.map_err(|source| LocalError::Folder { path: path.to_owned(), source })
}

/// Prepares the directory of a cluster. Also returns the guard of a temporary one.
pub(super) fn prepare_folder(given: Option<&Path>) -> Result<(PathBuf, Option<TemporaryFolder>), LocalError> {
    let Some(given) = given else {
        let made = TemporaryFolder::new()?;
        return Ok((made.path().to_owned(), Some(made)));
    };
    let failed = |source| LocalError::Folder { path: given.to_owned(), source };
    create_folder(given)?;
    if fs::read_dir(given).map_err(failed)?.next().is_some() {
        let path = given.to_owned();
        return Err(LocalError::NotEmpty { path });
    }
    // Nodes may get another working directory, so the path must be absolute.
    Ok((given.canonicalize().map_err(failed)?, None))
}

/// Empties a given directory after a failed start. If something remains, the next start says so.
pub(super) fn remove_node_folders(given: &Path) {
    for entry in fs::read_dir(given).into_iter().flatten().flatten() {
        let _ = fs::remove_dir_all(entry.path());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_abandoned_folders_are_removed() {
        let within = tempfile::tempdir().unwrap();
        let held = TemporaryFolder::create(within.path()).unwrap();
        let abandoned = within.path().join("whitewater-abandoned");
        let unknown = within.path().join("whitewater-unknown");
        for folder in [&abandoned, &unknown] {
            fs::create_dir(folder).unwrap();
        }
        fs::write(abandoned.join(LOCK_FILE), "").unwrap();
        let next = TemporaryFolder::create(within.path()).unwrap();
        assert!(!abandoned.exists() && unknown.exists());
        assert!(held.dir.path().exists() && next.dir.path().exists());
        let path = held.dir.path().to_owned();
        held.close().unwrap();
        assert!(!path.exists());
    }
}
