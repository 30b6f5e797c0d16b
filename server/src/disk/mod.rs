//! The file operations that the write-ahead log needs, behind a trait.
//!
//! Behind [`Disk`] is either the operating system ([`OsDisk`]) or a simulated disk that loses unsynced data, tears
//! writes and fails on demand. The trait guarantees no more than POSIX does: until `sync_data` returns, writes may
//! reach the disk in any order and in part; until `sync_dir` returns, a new or removed name may or may not survive a
//! crash.
//!
//! Nothing here retries or hides an error: the caller decides what a failed sync means.

mod read_only;

pub(crate) use read_only::ReadOnlyDisk;

use std::fs::{self, DirBuilder, File, Permissions, TryLockError};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::{
    DirBuilderExt as _, FileExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _,
};
use std::path::Path;

const PRIVATE_DIRECTORY: u32 = 0o700;
const PRIVATE_FILE: u32 = 0o600;
/// The rights of users who neither own a file nor are in its group.
const OF_OTHERS: u32 = 0o007;

/// Operations on directories, names and locks.
pub trait Disk: Send + Sync {
    /// Creates a directory and its parents, durably, and for their owner alone.
    fn create_dir_all(&self, dir: &Path) -> io::Result<()>;

    /// The names of the files in a directory, sorted.
    fn list(&self, dir: &Path) -> io::Result<Vec<String>>;

    /// Opens an existing file for reading and writing.
    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>>;

    /// Creates an empty file, or truncates an existing one. Its name is durable after [`Disk::sync_dir`].
    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>>;

    /// Renames a file, replacing an existing one. Durable after [`Disk::sync_dir`].
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Removes a file. Durable after [`Disk::sync_dir`].
    fn remove(&self, path: &Path) -> io::Result<()>;

    /// Makes the names in a directory durable.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;

    /// Takes the exclusive lock of the file `path` without waiting. It lasts until the guard is dropped or the process
    /// ends, in whatever way.
    fn lock(&self, path: &Path) -> Result<Box<dyn DiskLock>, LockError>;

    /// The space that this process may still use on the file system of `dir`, if that is known.
    fn free_bytes(&self, dir: &Path) -> Option<u64> {
        let found = nix::sys::statvfs::statvfs(dir).ok().filter(|found| found.blocks() > 0)?;
        #[allow(clippy::useless_conversion, reason = "the types differ between platforms")]
        let (blocks, block_bytes) = (u64::from(found.blocks_available()), u64::from(found.fragment_size()));
        Some(blocks.saturating_mul(block_bytes))
    }

    /// The space that the file system has reserved for a file.
    fn reserved_bytes(&self, path: &Path) -> u64 {
        fs::metadata(path).map_or(0, |file| file.blocks() * 512)
    }
}

/// An open file, read and written by position.
pub trait DiskFile: Send + Sync {
    /// Reads at most `buf.len()` bytes. Returns 0 only at the end of the file.
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize>;

    /// Writes all of `buf`. On error any part of it may have been written.
    fn write_all_at(&self, buf: &[u8], offset: u64) -> io::Result<()>;

    /// Makes everything written to this file durable. **An error is final**: the system may have dropped the data, and
    /// a second call may succeed without it.
    fn sync_data(&self) -> io::Result<()>;

    /// The length of the file.
    fn len_bytes(&self) -> io::Result<u64>;

    /// Whether the file has lost its last name. Writes and syncs still succeed, but nothing of it outlasts the process.
    fn is_deleted(&self) -> bool {
        false
    }

    /// Sets the length of the file, fills it with zeros, and reserves the space if the file system can.
    fn allocate(&self, len_bytes: u64) -> io::Result<()>;

    /// Asks the system to drop its cache of this file. After a failed sync the cache can hold bytes that never reached
    /// the device, and a log that is opened again must not rely on them. Advice only.
    fn forget_cache(&self) -> io::Result<()> {
        Ok(())
    }
}

/// Reads `len` bytes at `at`, or fewer if the file ends before.
pub(crate) fn read_up_to(file: &dyn DiskFile, at: u64, len: usize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; len];
    let mut done = 0;
    while done < len {
        match file.read_at(&mut bytes[done..], at + done as u64)? {
            0 => break,
            count => done += count,
        }
    }
    bytes.truncate(done);
    Ok(bytes)
}

/// A lock that is released when dropped.
pub trait DiskLock: Send {}

/// Why a lock was not taken.
#[derive(Debug, thiserror::Error)]
pub enum LockError {
    /// Another process holds the lock.
    #[error("held by {holder}")]
    Held {
        /// The holder's note in the lock file, if there is one.
        holder: String,
    },
    /// The lock file could not be opened or locked.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// The file system of this machine.
#[derive(Debug, Clone, Copy, Default)]
pub struct OsDisk;

impl Disk for OsDisk {
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        if let Some(found) = fs::metadata(dir).ok().filter(fs::Metadata::is_dir) {
            // Earlier versions left it open to all. The rights of a group may be the operator's choice. A directory that cannot be
            // changed is somebody else's.
            if found.mode() & OF_OTHERS != 0 {
                let _ = fs::set_permissions(dir, Permissions::from_mode(found.mode() & !OF_OTHERS));
            }
            return Ok(());
        }
        let parent = match dir.parent() {
            Some(parent) if parent != Path::new("") => parent,
            _ => Path::new("."),
        };
        if !parent.is_dir() {
            self.create_dir_all(parent)?;
        }
        match DirBuilder::new().mode(PRIVATE_DIRECTORY).create(dir) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            _ => {}
        }
        self.sync_dir(parent)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for item in fs::read_dir(dir)? {
            // Names that are not UTF-8 are not ours.
            names.extend(item?.file_name().into_string());
        }
        names.sort();
        Ok(names)
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let file = File::options().read(true).write(true).open(path)?;
        Ok(Box::new(OsFile(file)))
    }

    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let file = File::options()
            .read(true)
            .write(true)
            .create(true)
            .truncate(true)
            .mode(PRIVATE_FILE)
            .open(path)?;
        Ok(Box::new(OsFile(file)))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        File::open(dir)?.sync_all().map_err(|error| match error.kind() {
            io::ErrorKind::InvalidInput => io::Error::new(
                io::ErrorKind::Unsupported,
                "the file system cannot make the names of files durable (directories shared with a virtual machine cannot), so a node \
                 could lose its log with the power; keep the data on another one",
            ),
            _ => error,
        })
    }

    fn lock(&self, path: &Path) -> Result<Box<dyn DiskLock>, LockError> {
        // Not truncated on opening: the lock may be held, and the file contains the holder's note.
        let file = File::options().read(true).write(true).create(true).truncate(false).open(path)?;
        let mut lock = OsLock::take(file)?;
        lock.0.set_len(0)?;
        writeln!(lock.0, "process {}", std::process::id())?;
        Ok(Box::new(lock))
    }
}

/// Closing the file releases the lock.
struct OsLock(File);

impl OsLock {
    /// Locks a file, or reads its holder from it.
    fn take(mut file: File) -> Result<OsLock, LockError> {
        match file.try_lock() {
            Ok(()) => Ok(OsLock(file)),
            Err(TryLockError::WouldBlock) => {
                let mut note = String::new();
                let noted = file.read_to_string(&mut note).is_ok_and(|len| len > 0);
                let holder = if noted { note.trim() } else { "another process" };
                Err(LockError::Held { holder: holder.to_owned() })
            }
            Err(TryLockError::Error(error)) => Err(error.into()),
        }
    }
}

impl DiskLock for OsLock {}

struct OsFile(File);

impl DiskFile for OsFile {
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        loop {
            match self.0.read_at(buf, offset) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                outcome => return outcome,
            }
        }
    }

    fn write_all_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        self.0.write_all_at(buf, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    fn len_bytes(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn is_deleted(&self) -> bool {
        self.0.metadata().is_ok_and(|found| found.nlink() == 0)
    }

    #[cfg(target_os = "linux")]
    fn allocate(&self, len_bytes: u64) -> io::Result<()> {
        use nix::errno::Errno;
        use nix::fcntl::{FallocateFlags, fallocate};

        let len = i64::try_from(len_bytes).map_err(|_| io::Error::from(io::ErrorKind::FileTooLarge))?;
        match fallocate(&self.0, FallocateFlags::empty(), 0, len) {
            Ok(()) => Ok(()),
            // Without support for reserving space, a full disk shows when the zeros are written.
            Err(Errno::EOPNOTSUPP | Errno::ENOSYS) => self.0.set_len(len_bytes),
            Err(errno) => Err(errno.into()),
        }
    }

    #[cfg(not(target_os = "linux"))]
    fn allocate(&self, len_bytes: u64) -> io::Result<()> {
        self.0.set_len(len_bytes)
    }

    #[cfg(target_os = "linux")]
    fn forget_cache(&self) -> io::Result<()> {
        use nix::fcntl::{PosixFadviseAdvice, posix_fadvise};

        Ok(posix_fadvise(&self.0, 0, 0, PosixFadviseAdvice::POSIX_FADV_DONTNEED)?)
    }
}

#[cfg(target_os = "linux")]
#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_system_that_cannot_make_names_durable_is_named_as_the_cause() {
        // Nothing in `/proc` can be synced, as in directories shared with a virtual machine.
        let error = OsDisk.sync_dir(Path::new("/proc")).unwrap_err().to_string();
        assert!(error.contains("cannot make the names of files durable"), "{error}");
        OsDisk.sync_dir(&std::env::temp_dir()).unwrap();
    }
}
