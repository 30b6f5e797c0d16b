//! A [`Disk`] that also tells its space. That trait is released, and so cannot get further methods.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

use nix::sys::statvfs::statvfs;

use super::{Disk, DiskFile, DiskLock, LockError};

/// A disk with a size.
pub trait Volume: Disk {
    /// The space that this process may still use on the file system of `dir`, if that is known.
    fn free_bytes(&self, dir: &Path) -> Option<u64>;

    /// The space that the file system has reserved for a file.
    fn reserved_bytes(&self, path: &Path) -> u64;
}

/// A disk with the space that the operating system reports for its paths.
pub(crate) fn os_volume(disk: Arc<dyn Disk>) -> Arc<dyn Volume> {
    Arc::new(OsVolume(disk))
}

struct OsVolume(Arc<dyn Disk>);

impl Volume for OsVolume {
    fn free_bytes(&self, dir: &Path) -> Option<u64> {
        let found = statvfs(dir).ok().filter(|found| found.blocks() > 0)?;
        #[allow(clippy::useless_conversion, reason = "the types differ between platforms")]
        let (blocks, block_bytes) = (u64::from(found.blocks_available()), u64::from(found.fragment_size()));
        Some(blocks.saturating_mul(block_bytes))
    }

    fn reserved_bytes(&self, path: &Path) -> u64 {
        fs::metadata(path).map_or(0, |file| file.blocks() * 512)
    }
}

impl Disk for OsVolume {
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.0.create_dir_all(dir)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        self.0.list(dir)
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        self.0.open(path)
    }

    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        self.0.create(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.0.remove(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.0.sync_dir(dir)
    }

    fn lock(&self, path: &Path) -> Result<Box<dyn DiskLock>, LockError> {
        self.0.lock(path)
    }
}
