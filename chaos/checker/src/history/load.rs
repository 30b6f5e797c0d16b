//! Loads histories from files.

use std::cell::Cell;
use std::path::{Path, PathBuf};

use super::read::{self, Format, ReadError, Summary};
use super::types::Types;
use super::{Builder, History, HistoryError};

/// The line at which the length of the history is estimated from the size of the file.
const ESTIMATE_AT_LINE: u64 = 200_000;

/// Why a file could not be loaded.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The file cannot be read or parsed.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The events are not a valid history.
    #[error("{file}:{line}: {problem}", file = file.display())]
    NoHistory {
        /// The path as given.
        file: PathBuf,
        /// The line of the invalid event.
        line: u64,
        /// The problem. It counts events, not lines.
        problem: HistoryError,
    },
}

/// Reads a history. Without `format`, the format is detected. Keys and values keep their types: the number `4` is not the text `"4"`.
///
/// `progress` gets the number of bytes read so far and the total, before decompression. A pipe has no total.
pub fn load(
    path: &Path,
    format: Option<Format>,
    mut progress: impl FnMut(u64, Option<u64>),
) -> Result<(History, Summary), LoadError> {
    load_file(path, format, &mut progress)
}

/// Not generic, so that the loop over all lines is compiled in this crate, whatever the caller's level of optimisation.
fn load_file(
    path: &Path,
    format: Option<Format>,
    progress: &mut dyn FnMut(u64, Option<u64>),
) -> Result<(History, Summary), LoadError> {
    let mut builder = Builder::default();
    let read = Cell::new((0, None));
    let note = |now, total| {
        read.set((now, total));
        progress(now, total);
    };
    let summary = read::open(path, format)?.for_each_marked(note, |line, event| {
        if let (ESTIMATE_AT_LINE, (now, Some(total))) = (line, read.get()) {
            builder.expect(now, total);
        }
        builder.take(&event).map_err(|problem| LoadError::NoHistory {
            file: path.to_owned(),
            line,
            problem,
        })
    })?;
    let mut history = builder.finish();
    history.key_types = Types::take_from(&mut history.keys);
    history.value_types = Types::take_from(&mut history.values);
    history.set_format(summary.format);
    Ok((history, summary))
}
