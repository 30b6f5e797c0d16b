//! An output that is written incrementally.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::Destination;
use super::unfinished::{PRIVATE, SHARED, Unfinished, is_refused_by_directory};
use crate::streams::{Blocking, ignore_closed_pipe};

/// An open output file. A regular file is only replaced by [`OutputFile::finish`].
///
/// Links are followed. Pipes and devices are written into, and `-` is standard output. If the reader of a pipe has left, the rest is
/// discarded.
#[derive(Debug)]
pub struct OutputFile(Sink);

#[derive(Debug)]
enum Sink {
    /// A temporary file, and the path that it will replace.
    Replacing(Unfinished, PathBuf),
    Direct(Arc<File>),
}

impl OutputFile {
    /// Opens `path` for writing.
    pub fn create(path: &Path) -> io::Result<OutputFile> {
        Destination::of(path)?.create()
    }

    /// The path that the temporary file `unfinished` was to replace. A killed process leaves its temporary file behind.
    pub fn replaced_by(unfinished: &Path) -> Option<PathBuf> {
        Unfinished::target_of(unfinished)
    }

    /// Writes a whole file.
    pub fn write(path: &Path, content: &[u8]) -> io::Result<()> {
        Destination::of(path)?.write(content)
    }

    /// Makes the content durable and puts it in place.
    pub fn finish(self) -> io::Result<()> {
        match self.0 {
            Sink::Replacing(unfinished, path) => unfinished.replace(&path),
            Sink::Direct(_) => Ok(()),
        }
    }
}

impl Write for OutputFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match &mut self.0 {
            Sink::Replacing(unfinished, _) => unfinished.file.write(bytes),
            Sink::Direct(stream) => {
                ignore_closed_pipe(Blocking(&**stream).write_all(bytes)).map(|()| bytes.len())
            }
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Destination {
    /// Opens the destination for writing.
    pub fn create(&self) -> io::Result<OutputFile> {
        if let Some(stream) = self.stream()? {
            return Ok(OutputFile(Sink::Direct(stream)));
        }
        let existing = fs::metadata(&self.path).ok();
        let mode = if existing.is_some() { PRIVATE } else { SHARED };
        let unfinished = match Unfinished::beside(&self.path, mode) {
            Err(error) if existing.is_some() && is_refused_by_directory(&error) => {
                return Ok(OutputFile(Sink::Direct(Arc::new(File::create(&self.path)?))));
            }
            created => created?,
        };
        if let Some(existing) = existing {
            // Only root may give a file away, and some file systems have neither owners nor permissions.
            let _ = fchown(&unfinished.file, Some(existing.uid()), Some(existing.gid()));
            let _ = unfinished.file.set_permissions(existing.permissions());
        }
        Ok(OutputFile(Sink::Replacing(unfinished, self.path.clone())))
    }

    /// Writes the whole content of the destination.
    pub fn write(&self, content: &[u8]) -> io::Result<()> {
        let mut file = self.create()?;
        file.write_all(content)?;
        file.finish()
    }
}
