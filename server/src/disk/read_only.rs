//! A read-only disk, for files that must stay unchanged.

use std::fs::File;
use std::io;
use std::path::Path;

use super::{Disk, DiskFile, DiskLock, LockError, OsDisk, OsFile, OsLock};

/// The disk of this machine without any way to write to it: files are opened for reading only, so it also reads read-only mounts.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ReadOnlyDisk;

fn refused<T>() -> io::Result<T> {
    Err(io::ErrorKind::ReadOnlyFilesystem.into())
}

impl Disk for ReadOnlyDisk {
    fn create_dir_all(&self, _: &Path) -> io::Result<()> {
        refused()
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        OsDisk.list(dir)
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        Ok(Box::new(ReadOnlyFile(OsFile(File::open(path)?))))
    }

    fn create(&self, _: &Path) -> io::Result<Box<dyn DiskFile>> {
        refused()
    }

    fn rename(&self, _: &Path, _: &Path) -> io::Result<()> {
        refused()
    }

    fn remove(&self, _: &Path) -> io::Result<()> {
        refused()
    }

    fn sync_dir(&self, _: &Path) -> io::Result<()> {
        refused()
    }

    /// Does not record the holder in the lock file. If the file is missing, nobody holds the lock, because a writer creates the file to
    /// lock it.
    fn lock(&self, path: &Path) -> Result<Box<dyn DiskLock>, LockError> {
        match File::open(path) {
            Ok(file) => Ok(Box::new(OsLock::take(file)?)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Box::new(NoLock)),
            Err(error) => Err(error.into()),
        }
    }
}

struct NoLock;

impl DiskLock for NoLock {}

struct ReadOnlyFile(OsFile);

impl DiskFile for ReadOnlyFile {
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        self.0.read_at(buf, offset)
    }

    fn write_all_at(&self, _: &[u8], _: u64) -> io::Result<()> {
        refused()
    }

    /// There is nothing to make durable.
    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn len_bytes(&self) -> io::Result<u64> {
        self.0.len_bytes()
    }

    fn allocate(&self, _: u64) -> io::Result<()> {
        refused()
    }
}
