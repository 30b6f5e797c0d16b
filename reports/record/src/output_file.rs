//! The output file of a command.
//!
//! A regular file is replaced atomically, with the same permissions, even if the machine crashes. Anything else (a
//! device, a pipe, a link) is written into, as a shell does with `>`.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// An open output file. A regular file is only replaced by [`OutputFile::finish`].
#[derive(Debug)]
pub struct OutputFile {
    file: File,
    replaces: Option<Replacement>,
}

#[derive(Debug)]
struct Replacement {
    unfinished: PathBuf,
    path: PathBuf,
    permissions: Option<Permissions>,
}

impl OutputFile {
    /// Opens `path` for writing.
    pub fn create(path: &Path) -> io::Result<OutputFile> {
        let existing = fs::symlink_metadata(path).ok();
        if existing.as_ref().is_some_and(|existing| !existing.is_file()) {
            let file = OpenOptions::new()
                .write(true)
                .create(true)
                .truncate(true)
                .open(path)?;
            return Ok(OutputFile { file, replaces: None });
        }
        let name = path
            .file_name()
            .ok_or_else(|| io::Error::new(io::ErrorKind::InvalidInput, "not a file name"))?;
        let mut hidden = std::ffi::OsString::from(".");
        hidden.push(name);
        hidden.push(format!(".{}.tmp", std::process::id()));
        let unfinished = path.with_file_name(hidden);
        let file = File::create(&unfinished)?;
        let replaces = Some(Replacement {
            unfinished,
            path: path.to_owned(),
            permissions: existing.map(|existing| existing.permissions()),
        });
        Ok(OutputFile { file, replaces })
    }

    /// The file that an unfinished one was to replace. A process that is killed leaves such a file behind.
    #[doc(hidden)]
    pub fn replaced_by(unfinished: &Path) -> Option<PathBuf> {
        let name = unfinished.file_name()?.to_str()?;
        let (name, process) = name.strip_prefix('.')?.strip_suffix(".tmp")?.rsplit_once('.')?;
        process.parse::<u32>().ok()?;
        Some(unfinished.with_file_name(name))
    }

    /// Writes a whole file.
    pub fn write(path: &Path, content: &[u8]) -> io::Result<()> {
        let mut file = OutputFile::create(path)?;
        file.write_all(content)?;
        file.finish()
    }

    /// Makes the content durable and puts it in place.
    pub fn finish(mut self) -> io::Result<()> {
        self.file.flush()?;
        let Some(Replacement {
            unfinished,
            path,
            permissions,
        }) = &self.replaces
        else {
            return Ok(());
        };
        self.file.sync_all()?;
        if let Some(permissions) = permissions {
            self.file.set_permissions(permissions.clone())?;
        }
        fs::rename(unfinished, path)?;
        // The new name is part of the directory, which needs its own sync.
        let synced = path.parent().map_or(Ok(()), sync_folder);
        self.replaces = None;
        synced
    }
}

impl Write for OutputFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Drop for OutputFile {
    fn drop(&mut self) {
        if let Some(Replacement { unfinished, .. }) = &self.replaces {
            let _ = fs::remove_file(unfinished);
        }
    }
}

/// Syncs a directory. Some file systems (directories shared with a virtual machine) do not support this and return
/// `InvalidInput`.
fn sync_folder(folder: &Path) -> io::Result<()> {
    let folder = if folder.as_os_str().is_empty() {
        Path::new(".")
    } else {
        folder
    };
    match File::open(folder)?.sync_all() {
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => Ok(()),
        synced => synced,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::os::unix::fs::{FileTypeExt as _, PermissionsExt as _};
    use std::process::Command;

    use super::*;

    #[test]
    fn a_regular_file_is_replaced_atomically() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("out");
        OutputFile::write(&path, b"first").unwrap();
        fs::set_permissions(&path, Permissions::from_mode(0o640)).unwrap();
        let mut abandoned = OutputFile::create(&path).unwrap();
        abandoned.write_all(b"half").unwrap();
        let files = fs::read_dir(folder.path()).unwrap();
        let replaced = files.filter_map(|file| OutputFile::replaced_by(&file.unwrap().path()));
        assert_eq!(replaced.collect::<Vec<_>>(), std::slice::from_ref(&path));
        drop(abandoned);
        assert_eq!(fs::read(&path).unwrap(), b"first");
        OutputFile::write(&path, b"second").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"second");
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o640);
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
        assert!(OutputFile::write(Path::new("/"), b"").is_err());
    }

    #[test]
    fn a_folder_that_cannot_be_synced_is_no_error() {
        // Nothing in `/proc` can be synced, as in directories shared with a virtual machine.
        sync_folder(Path::new("/proc")).unwrap();
        assert!(sync_folder(Path::new("/proc/absent")).is_err());
    }

    #[test]
    fn links_and_pipes_are_written_into() {
        let folder = tempfile::tempdir().unwrap();
        let (link, target) = (folder.path().join("link"), folder.path().join("target"));
        std::os::unix::fs::symlink("target", &link).unwrap();
        for text in ["through a dangling link", "again"] {
            OutputFile::write(&link, text.as_bytes()).unwrap();
            assert_eq!(fs::read_to_string(&target).unwrap(), text);
        }
        assert!(fs::symlink_metadata(&link).unwrap().is_symlink());

        let pipe = folder.path().join("pipe");
        assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
        let reader = std::thread::spawn({
            let pipe = pipe.clone();
            move || fs::read(pipe).unwrap()
        });
        OutputFile::write(&pipe, b"into a pipe").unwrap();
        assert_eq!(reader.join().unwrap(), b"into a pipe");
        assert!(fs::metadata(&pipe).unwrap().file_type().is_fifo());
    }
}
