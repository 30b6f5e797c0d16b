//! An output that is worthless unless it is complete, such as a backup.

use std::fs::File;
use std::io::{self, Seek, Write};
use std::path::Path;

use super::Destination;
use super::unfinished::{PRIVATE, Unfinished};
use crate::streams::Blocking;

/// A temporary file that only its owner may read, so that the content can be checked before it goes to its destination. The file is
/// beside the destination, or in `$TMPDIR` for a stream. Dropping this value removes the file.
#[derive(Debug)]
pub struct StagedFile {
    unfinished: Unfinished,
    destination: Destination,
}

impl StagedFile {
    /// Creates the temporary file.
    pub fn create(destination: &Destination) -> io::Result<StagedFile> {
        let unfinished = if destination.is_file() {
            Unfinished::beside(&destination.path, PRIVATE)?
        } else {
            let directory = std::env::temp_dir();
            Unfinished::beside(&directory.join("staged"), PRIVATE).map_err(|error| {
                let message = format!("no temporary file in {}: {error}; set TMPDIR", directory.display());
                io::Error::new(error.kind(), message)
            })?
        };
        Ok(StagedFile { unfinished, destination: destination.clone() })
    }

    /// Where the content can be read back.
    pub fn path(&self) -> &Path {
        &self.unfinished.path
    }

    /// Delivers the content. Unless `may_replace`, an existing file is an error of the kind [`io::ErrorKind::AlreadyExists`]. The
    /// reader of a pipe has to read the whole content.
    pub fn deliver(self, may_replace: bool) -> io::Result<()> {
        let StagedFile { unfinished, destination } = self;
        let Some(stream) = destination.stream()? else {
            return if may_replace {
                unfinished.replace(&destination.path)
            } else {
                unfinished.name_new(&destination.path)
            };
        };
        // The temporary file is removed first, because the process may be killed while it waits for the reader.
        let mut content: File = unfinished.file.try_clone()?;
        drop(unfinished);
        content.rewind()?;
        io::copy(&mut content, &mut Blocking(&*stream)).map(drop)
    }
}

impl Write for StagedFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.unfinished.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
