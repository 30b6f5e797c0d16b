//! Read-only access to snapshot files: copies them for backups, and reads them without a running node.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;

use super::{Loaded, SnapshotDir, SnapshotError};
use crate::disk::{Disk, DiskFile, read_up_to};
use crate::raft::Position;

/// An open snapshot file for copying. It stays readable to its end even if a newer snapshot replaces it.
pub(crate) struct SnapshotFile {
    file: Box<dyn DiskFile>,
    /// The last entry in the snapshot.
    pub(crate) last: Position,
    /// Length of the file.
    pub(crate) bytes: u64,
    /// Keeps a newer snapshot from freeing this file in steps.
    _counted: Arc<()>,
}

impl SnapshotFile {
    /// Reads up to `len` bytes at `at`; none at the end.
    pub(crate) fn read(&self, at: u64, len: usize) -> io::Result<Bytes> {
        read_up_to(&*self.file, at, len).map(Bytes::from)
    }
}

impl SnapshotDir {
    /// Opens the newest snapshot for copying; `None` if there is none.
    pub(crate) fn open_newest(&self) -> Result<Option<SnapshotFile>, SnapshotError> {
        let _counted = Arc::clone(&self.readers.0);
        loop {
            let Some((last, name)) = self.snapshots(&self.names()?).pop() else {
                return Ok(None);
            };
            let path = self.dir.join(name);
            let failed = SnapshotError::disk("open", &path);
            let file = match self.disk.open(&path) {
                // A newer snapshot has just replaced the file.
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                opened => opened.map_err(&failed)?,
            };
            let bytes = file.len_bytes().map_err(&failed)?;
            return Ok(Some(SnapshotFile { file, last, bytes, _counted }));
        }
    }
}

/// Reads and fully verifies a snapshot file.
pub(crate) fn read(disk: Arc<dyn Disk>, path: &Path) -> Result<Loaded, SnapshotError> {
    let dir = PathBuf::new();
    SnapshotDir { disk, dir, readers: Arc::default(), lacks_room: Arc::default() }.load(path)
}

/// Reads the newest intact snapshot of a node. Also returns the errors of newer, damaged ones.
pub(crate) fn read_newest(
    disk: Arc<dyn Disk>,
    dir: &Path,
) -> Result<(Option<Loaded>, Vec<SnapshotError>), SnapshotError> {
    let dir = dir.to_owned();
    let mut damaged = Vec::new();
    let newest = SnapshotDir { disk, dir, readers: Arc::default(), lacks_room: Arc::default() }
        .load_newest(&mut damaged)?;
    Ok((newest.map(|(_, loaded)| loaded), damaged))
}

#[cfg(test)]
mod tests {
    use super::super::STEP_BYTES;
    use super::*;
    use crate::disk::OsDisk;
    use crate::kv::{Store, Versioned};
    use crate::raft::SnapshotMeta;

    #[test]
    fn a_file_that_is_being_copied_stays_whole_when_a_newer_snapshot_replaces_it() {
        let home = tempfile::tempdir().unwrap();
        let (snapshots, _) = SnapshotDir::open(Arc::new(OsDisk), &home.path().join("snapshots")).unwrap();
        let write = |index| {
            let value = Some(Bytes::from(vec![7; 1 << 20]));
            let keys = (0..2 * (STEP_BYTES >> 20))
                .map(|key| (key.to_string(), Versioned { value: value.clone(), index }));
            let meta = SnapshotMeta { last: Position { term: 1, index }, configuration: None };
            snapshots.write(&Store::restore(index, keys, []).freeze().unwrap(), meta).unwrap();
        };
        write(1);
        let copied = snapshots.open_newest().unwrap().unwrap();
        write(2);
        assert_eq!(copied.read(copied.bytes - 1, 1).unwrap().len(), 1);
    }
}
