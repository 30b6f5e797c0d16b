//! Copies of node data.

use std::fmt::Debug;
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};
use std::{fs, io};

use scenario::testbed::ClusterError;
use tokio::task::spawn_blocking;

/// A copy of one node's data, on the host of the node. Removed when dropped, unless it was restored.
#[tonic::async_trait]
pub trait KeptCopy: Debug + Send + Sync {
    /// Replaces the data with the copy. The node must not be running.
    async fn put_back(self: Box<Self>) -> Result<(), ClusterError>;

    /// The copy, if it is on this machine.
    fn into_local(self: Box<Self>) -> Option<FolderCopy>;
}

/// A copy of one node's data, in the same directory. Removed when dropped, unless it was restored.
#[derive(Debug)]
pub struct FolderCopy {
    path: PathBuf,
    /// The original.
    data: PathBuf,
}

impl FolderCopy {
    /// Copies the directory or file `data` to `name` in the same directory. The data must not change meanwhile.
    pub(super) async fn take(data: &Path, name: &str) -> Result<FolderCopy, ClusterError> {
        let copy = FolderCopy { path: data.with_file_name(name), data: data.to_owned() };
        let result = spawn_blocking(move || copy_all(&copy.data, &copy.path).map(|()| copy)).await;
        result
            .unwrap_or_else(|panic| Err(io::Error::other(panic)))
            .map_err(|source| ClusterError::Folder { path: data.to_owned(), source })
    }

    /// Replaces the data with the copy. The node must not be running.
    pub fn restore(self) -> Result<(), ClusterError> {
        let result = remove(&self.data).and_then(|()| fs::rename(&self.path, &self.data));
        result.map_err(|source| ClusterError::Folder { path: self.data.clone(), source })
    }
}

#[tonic::async_trait]
impl KeptCopy for FolderCopy {
    async fn put_back(self: Box<Self>) -> Result<(), ClusterError> {
        self.restore()
    }

    fn into_local(self: Box<Self>) -> Option<FolderCopy> {
        Some(*self)
    }
}

impl Drop for FolderCopy {
    fn drop(&mut self) {
        if let Err(error) = remove(&self.path) {
            tracing::warn!("cannot remove {}: {error}", self.path.display());
        }
    }
}

/// Copies a directory or file to a path that does not exist.
fn copy_all(from: &Path, to: &Path) -> io::Result<()> {
    if !from.is_dir() {
        fs::copy(from, to)?;
        return keep_owner(from, to);
    }
    fs::create_dir(to)?;
    fs::set_permissions(to, fs::metadata(from)?.permissions())?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        copy_all(&entry.path(), &to.join(entry.file_name()))?;
    }
    keep_owner(from, to)
}

/// Gives a copy the owner of the original: nodes may run as another user than this process.
fn keep_owner(from: &Path, to: &Path) -> io::Result<()> {
    let (original, copy) = (fs::metadata(from)?, fs::metadata(to)?);
    if original.uid() == copy.uid() { Ok(()) } else { chown(to, Some(original.uid()), Some(original.gid())) }
}

/// Removes a directory or file if it exists.
pub fn remove(path: &Path) -> io::Result<()> {
    let result = if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_copy_is_restored_or_removed_when_dropped() {
        let node = tempfile::tempdir().unwrap();
        let data = node.path().join("data");
        fs::create_dir_all(data.join("log")).unwrap();
        fs::write(data.join("log/1"), "old").unwrap();
        let (kept, dropped) = (FolderCopy::take(&data, "a").await, FolderCopy::take(&data, "b").await);
        fs::write(data.join("log/1"), "new").unwrap();
        fs::write(data.join("log/2"), "new").unwrap();
        drop(dropped.unwrap());
        kept.unwrap().restore().unwrap();
        assert_eq!(fs::read_to_string(data.join("log/1")).unwrap(), "old");
        assert!(!data.join("log/2").exists(), "files created after the copy are gone");
        assert_eq!(fs::read_dir(node.path()).unwrap().count(), 1);
    }

    #[tokio::test]
    async fn a_single_file_can_be_copied_and_restored() {
        let node = tempfile::tempdir().unwrap();
        let data = node.path().join("data");
        let missing = FolderCopy::take(&data, "a").await.unwrap_err();
        assert!(missing.to_string().contains("data"), "{missing}");
        fs::write(&data, "old").unwrap();
        let copy = FolderCopy::take(&data, "a").await.unwrap();
        fs::write(&data, "new").unwrap();
        copy.restore().unwrap();
        assert_eq!(fs::read_to_string(&data).unwrap(), "old");
        assert_eq!(fs::read_dir(node.path()).unwrap().count(), 1);
    }
}
