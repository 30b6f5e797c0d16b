//! The data directory that a restore creates.
//!
//! From the first moment to the last it contains [`UNFINISHED_FILE`], with which no node starts. Building it under another
//! name would not do: a service manager would start an empty node in its place, and the directory may be a mount point.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::RestoreError;
use crate::disk::{Disk, DiskLock, LockError, OsDisk};
use crate::kv::Store;
use crate::raft::{Position, SnapshotMeta};
use crate::snapshot::{self, SnapshotDir};

/// Marks a directory whose restore has not finished. It is locked while the restore runs.
pub(crate) const UNFINISHED_FILE: &str = "restore.unfinished";
/// The name of the marker file after the restore. It shows that the directory must have a snapshot.
pub(crate) const RESTORED_FILE: &str = "restored";

/// A directory that this process restores into. Dropping it before it is finished removes what this process has made.
pub(super) struct Target<'a> {
    dir: &'a Path,
    /// The directories that did not exist before, innermost first.
    created: Vec<PathBuf>,
    /// Whether a failure removes the marker file. The marker of an earlier, interrupted restore stays.
    owns_mark: bool,
    lock: Option<Box<dyn DiskLock>>,
}

impl<'a> Target<'a> {
    /// Creates and marks the directory. Rejects one that lies in a source, or holds more than an unfinished restore.
    pub(super) fn claim(sources: &[PathBuf], dir: &'a Path) -> Result<Target<'a>, RestoreError> {
        let shown = dir.display();
        let is_empty = check_unused(dir)?;
        for source in sources {
            if source.is_dir() && is_inside(dir, source) || !is_empty && is_inside(source, dir) {
                let (inner, outer) =
                    if is_inside(dir, source) { (dir, source.as_path()) } else { (source.as_path(), dir) };
                return Err(RestoreError::Usage(format!(
                    "{} lies in {}, and a source must not be changed; choose another directory with --data-dir",
                    inner.display(),
                    outer.display()
                )));
            }
        }
        let missing = dir.ancestors().take_while(|above| !above.exists());
        let mut target =
            Target { dir, created: missing.map(Path::to_owned).collect(), owns_mark: false, lock: None };
        OsDisk.create_dir_all(dir).map_err(|error| target.failed(&error))?;
        let locked = OsDisk.lock(&dir.join(UNFINISHED_FILE));
        if let Err(LockError::Held { holder }) = &locked {
            return Err(RestoreError::Environment(format!(
                "another restore into {shown} is running ({holder}); wait for it, or stop it"
            )));
        }
        target.owns_mark = is_empty;
        target.lock = Some(locked.map_err(|error| target.failed(&error))?);
        OsDisk.sync_dir(dir).map_err(|error| target.failed(&error))?;
        // A node or another restore may have been faster.
        check_unused(dir).inspect_err(|_| target.owns_mark = true)?;
        Ok(target)
    }

    /// Writes a snapshot of the state at `last` and removes the mark, durably.
    pub(super) fn finish(mut self, store: &mut Store, last: Position) -> Result<(), RestoreError> {
        let written = self.write(store, last);
        match written {
            Ok(()) => (self.owns_mark, self.created) = (false, Vec::new()),
            Err(_) => drop(self.remove_snapshots()),
        }
        written
    }

    fn write(&self, store: &mut Store, last: Position) -> Result<(), RestoreError> {
        self.remove_snapshots().map_err(|error| self.failed(&error))?;
        let opened = SnapshotDir::open(Arc::new(OsDisk), &self.dir.join("snapshots"));
        let written = opened.and_then(|(snapshots, _)| {
            let state = store.freeze().expect("the state has no other user");
            let meta = SnapshotMeta { last, ..SnapshotMeta::default() };
            snapshots.write(&state, meta)
        });
        written.map_err(|error| RestoreError::environment(&error))?;
        let renamed = OsDisk.rename(&self.dir.join(UNFINISHED_FILE), &self.dir.join(RESTORED_FILE));
        renamed.and_then(|()| OsDisk.sync_dir(self.dir)).map_err(|error| self.failed(&error))
    }

    /// Removes what an unfinished restore has written.
    fn remove_snapshots(&self) -> io::Result<()> {
        match fs::remove_dir_all(self.dir.join("snapshots")) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }

    fn failed(&self, error: &dyn std::error::Error) -> RestoreError {
        RestoreError::Environment(format!("cannot write to {}: {error}", self.dir.display()))
    }
}

impl Drop for Target<'_> {
    fn drop(&mut self) {
        if self.owns_mark {
            let _ = fs::remove_file(self.dir.join(UNFINISHED_FILE));
        }
        for dir in &self.created {
            // This removes only empty directories.
            let _ = fs::remove_dir(dir);
        }
    }
}

/// Rejects a directory with anything but the remains of an unfinished restore. Returns whether it is empty or missing.
fn check_unused(dir: &Path) -> Result<bool, RestoreError> {
    let shown = dir.display();
    let unusable = |error| RestoreError::Usage(format!("{shown} cannot become a data directory: {error}"));
    let mut top = names(dir).map_err(unusable)?;
    // The root of a new file system has this directory.
    top.retain(|name| name != "lost+found");
    if top.is_empty() {
        return Ok(true);
    }
    let is_marked = top.iter().any(|name| name == UNFINISHED_FILE);
    let holds_only = |directory: &str, is_allowed: &dyn Fn(&str) -> bool| {
        names(&dir.join(directory)).is_ok_and(|names| names.iter().all(|name| is_allowed(name)))
    };
    let is_remnant = |name: &String| match name.as_str() {
        UNFINISHED_FILE => true,
        // A node that refused to start has left the lock file.
        "wal" => holds_only("wal", &|name| name == "lock"),
        "snapshots" => holds_only("snapshots", &|name| {
            name == snapshot::UNFINISHED || is_marked && snapshot::is_snapshot(name)
        }),
        _ => false,
    };
    // Version 0.1.0 wrote no marker file.
    let is_unfinished = is_marked || dir.join("snapshots").join(snapshot::UNFINISHED).exists();
    if is_unfinished && top.iter().all(is_remnant) {
        Ok(false)
    } else {
        Err(RestoreError::Usage(format!("{shown} is not empty; choose another directory with --data-dir")))
    }
}

/// All names in a directory, also those that are not UTF-8; none if it is missing.
fn names(dir: &Path) -> io::Result<Vec<String>> {
    match fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        items => items?.map(|item| Ok(item?.file_name().to_string_lossy().into_owned())).collect(),
    }
}

/// Whether `path`, which need not exist, is `directory` or inside it.
fn is_inside(path: &Path, directory: &Path) -> bool {
    let (Ok(path), Ok(directory)) = (std::path::absolute(path), directory.canonicalize()) else {
        return false;
    };
    let existing = path.ancestors().find_map(|above| above.canonicalize().ok());
    existing.is_some_and(|existing| existing.starts_with(directory))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_remains_of_an_unfinished_restore_are_replaced() {
        let snapshot = "snapshots/snap-00000000000000000099-00000000000000000001.snap";
        for (files, is_replaced) in [
            (&[UNFINISHED_FILE][..], true),
            (&[UNFINISHED_FILE, snapshot], true),
            (&["snapshots/unfinished.tmp", "wal/lock"], true),
            (&[snapshot], false),
            (&[snapshot, "snapshots/unfinished.tmp"], false),
            (&[UNFINISHED_FILE, "wal/wal-000000000001.seg"], false),
            (&[UNFINISHED_FILE, "snapshots/notes"], false),
            (&[UNFINISHED_FILE, "notes"], false),
        ] {
            let dir = tempfile::tempdir().unwrap();
            for file in files.iter().map(|file| dir.path().join(file)) {
                fs::create_dir_all(file.parent().unwrap()).unwrap();
                fs::write(file, "old").unwrap();
            }
            let last = Position { term: 1, index: 5 };
            let restored =
                Target::claim(&[], dir.path()).and_then(|target| target.finish(&mut Store::default(), last));
            assert_eq!(restored.is_ok(), is_replaced, "{files:?}: {restored:?}");
            for file in files.iter().filter(|file| **file != "wal/lock") {
                assert_eq!(dir.path().join(file).exists(), !is_replaced, "{file} of {files:?}");
            }
        }
    }

    #[test]
    fn a_new_file_system_counts_as_empty() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("lost+found")).unwrap();
        let target = Target::claim(&[], dir.path()).unwrap();
        let last = Position { term: 1, index: 5 };
        target.finish(&mut Store::default(), last).unwrap();
        assert!(dir.path().join("lost+found").exists());
    }

    #[test]
    fn a_directory_is_marked_and_locked_until_the_restore_ends() {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("data/new");
        let first = Target::claim(&[], &target).unwrap();
        let refused = Target::claim(&[], &target).err().unwrap();
        assert!(refused.to_string().contains("another restore"), "{refused}");
        assert!(target.join(UNFINISHED_FILE).exists());
        drop(first);
        assert_eq!(names(dir.path()).unwrap(), [""; 0]);
    }
}
