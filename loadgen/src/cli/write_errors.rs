//! Write errors of a run's record. A full disk must not lose the results: the run continues, prints its summary, and
//! ends with an error code.

use std::fmt::Display;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use record::with_causes;

use super::CommandError;

/// Bytes to cut off a history that has filled the disk, so that the results fit.
const FREED_BYTES: u64 = 1 << 20;

/// Write errors, one sentence each.
#[derive(Debug, Clone, Default)]
pub(super) struct WriteErrors(Arc<Mutex<Vec<String>>>);

impl WriteErrors {
    pub(super) fn note(&self, error: impl Display) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(error.to_string());
    }

    /// The value, or `None` after noting the error.
    pub(super) fn ok_or_note<T>(&self, written: Result<T, impl std::error::Error>) -> Option<T> {
        written.map_err(|error| self.note(with_causes(&error))).ok()
    }

    /// All errors in one line; `None` if everything could be written.
    pub(super) fn summary(&self) -> Option<String> {
        let write_errors = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        (!write_errors.is_empty()).then(|| write_errors.join("; "))
    }

    /// An error if anything could not be written.
    pub(super) fn result(&self, folder: &Path) -> Result<(), CommandError> {
        match self.summary() {
            None => Ok(()),
            Some(write_errors) => Err(CommandError::environment(format!(
                "the record in {} is incomplete: {write_errors}. The results are above. The history needs the most disk \
                 space; --no-history turns it off",
                folder.display()
            ))),
        }
    }
}

/// Truncates a file to free disk space. Readers of a history ignore an incomplete last line.
pub(super) fn free_disk_space(file: &Path) -> io::Result<()> {
    let file = File::options().write(true).open(file)?;
    let length = file.metadata()?.len();
    file.set_len(length.saturating_sub(FREED_BYTES))
}

/// A file whose write errors do not stop the run: the first one is noted, and later writes are dropped.
pub(super) struct BestEffortFile {
    file: Option<BufWriter<File>>,
    name: String,
    write_errors: WriteErrors,
}

impl BestEffortFile {
    pub(super) fn new(file: File, name: &str, write_errors: WriteErrors) -> BestEffortFile {
        BestEffortFile { file: Some(BufWriter::new(file)), name: name.to_owned(), write_errors }
    }

    fn with<T: Default>(&mut self, act: impl FnOnce(&mut BufWriter<File>) -> io::Result<T>) -> Option<T> {
        let file = self.file.as_mut()?;
        match act(file) {
            Ok(done) => Some(done),
            Err(error) => {
                self.write_errors.note(format!("{} ends early: {error}", self.name));
                // Discard the buffer: flushing it on drop would fail again.
                let _ = self.file.take().map(BufWriter::into_parts);
                None
            }
        }
    }
}

impl Write for BestEffortFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // The error is already noted.
        let _ = self.with(|file| file.write_all(bytes));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        let _ = self.with(BufWriter::flush);
        Ok(())
    }
}
