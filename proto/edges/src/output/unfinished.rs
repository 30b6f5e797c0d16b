//! The hidden file that becomes an output when it is complete.

use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

/// Permissions of a new file, before the umask.
pub(super) const SHARED: u32 = 0o666;
/// Permissions of a file that only its owner may read.
pub(super) const PRIVATE: u32 = 0o600;

/// The name of the hidden file includes at most this much of the target's name, because a file name has at most 255 bytes.
const NAME_BYTES_MAX: usize = 230;
/// How many names are tried. Processes in different containers may have the same PID, and killed ones leave files behind.
const NAMES_MAX: u32 = 1000;

/// A hidden temporary file. It is removed on drop, unless it was renamed.
#[derive(Debug)]
pub(super) struct Unfinished {
    pub(super) file: File,
    pub(super) path: PathBuf,
    is_renamed: bool,
}

impl Unfinished {
    /// Creates the file in the directory of `target`.
    pub(super) fn beside(target: &Path, mode: u32) -> io::Result<Unfinished> {
        let name = target.file_name().unwrap_or_default().as_bytes();
        for number in (std::process::id()..).take(NAMES_MAX as usize) {
            let mut hidden = OsString::from(".");
            hidden.push(OsStr::from_bytes(&name[..name.len().min(NAME_BYTES_MAX)]));
            hidden.push(format!(".{number}.tmp"));
            let path = target.with_file_name(hidden);
            match File::options().read(true).write(true).create_new(true).mode(mode).open(&path) {
                Ok(file) => {
                    return Ok(Unfinished { file, path, is_renamed: false });
                }
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                Err(error) => return Err(error),
            }
        }
        Err(io::Error::other("too many unfinished files are beside it"))
    }

    /// The `target` of the unfinished file with this path.
    pub(super) fn target_of(path: &Path) -> Option<PathBuf> {
        let name = path.file_name()?.to_str()?;
        let (name, number) = name.strip_prefix('.')?.strip_suffix(".tmp")?.rsplit_once('.')?;
        number.parse::<u32>().ok()?;
        Some(path.with_file_name(name))
    }

    /// Replaces `target` with this file, durably.
    pub(super) fn replace(mut self, target: &Path) -> io::Result<()> {
        self.file.sync_all()?;
        match fs::rename(&self.path, target) {
            Ok(()) => self.is_renamed = true,
            // A file that is mounted into a container, or another user's file in /tmp, can only be overwritten.
            Err(error) if matches!(error.kind(), ErrorKind::ResourceBusy | ErrorKind::PermissionDenied) => {
                let mut target = File::create(target)?;
                io::copy(&mut File::open(&self.path)?, &mut target)?;
                return target.sync_all();
            }
            Err(error) => return Err(error),
        }
        sync_directory(directory_of(target))
    }

    /// Like [`Unfinished::replace`], but fails with [`ErrorKind::AlreadyExists`] instead of replacing a file.
    pub(super) fn name_new(self, target: &Path) -> io::Result<()> {
        self.file.sync_all()?;
        match fs::hard_link(&self.path, target) {
            Ok(()) => sync_directory(directory_of(target)),
            Err(_) if fs::symlink_metadata(target).is_ok() => Err(ErrorKind::AlreadyExists.into()),
            // Some file systems have no hard links.
            Err(_) => self.replace(target),
        }
    }
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        if !self.is_renamed {
            let _ = fs::remove_file(&self.path);
        }
    }
}

/// Whether the error means that the directory allows no new files. An existing file may still be writable.
pub(super) fn is_refused_by_directory(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem)
}

pub(super) fn directory_of(file: &Path) -> &Path {
    let directory = file.parent().filter(|directory| !directory.as_os_str().is_empty());
    directory.unwrap_or(Path::new("."))
}

/// Makes a new name durable. Some file systems, such as directories shared with a virtual machine, cannot.
pub(super) fn sync_directory(directory: &Path) -> io::Result<()> {
    match File::open(directory)?.sync_all() {
        Err(error) if error.kind() == ErrorKind::InvalidInput => Ok(()),
        synced => synced,
    }
}
