//! Loads histories from files.

use std::cell::Cell;
use std::path::{Path, PathBuf};

use record::Nanos;
use record::transaction::TRANSACTIONS_FILE;

use super::read::{self, Content, ESTIMATE_AT_LINE, Format, ReadError, Reader, Summary};
use super::types::Types;
use super::{Builder, Function, History, HistoryError, NONE, NOT_REPORTED, ValueId, scalar, transactions};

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

/// Reads a history from a file, or from the directory of a run. Without `format`, the format is detected. Keys and values keep their
/// types: the number `4` is not the text `"4"`.
///
/// `progress` gets the number of bytes read so far and the total, before decompression. A pipe has no total.
pub fn load(
    path: &Path,
    format: Option<Format>,
    mut progress: impl FnMut(u64, Option<u64>),
) -> Result<(History, Summary), LoadError> {
    let path = &read::locate(path)?;
    operations(&mut read::open(path, format)?, path, &mut progress)
}

/// Reads a history of transactions from a file, from standard input for `-`, or from a directory: its `transactions.jsonl`, or else the
/// file that [`locate`](read::locate) finds. Without `format`, the format is detected.
///
/// `progress` gets the number of bytes read so far and the total, before decompression. A pipe has no total.
pub fn load_transactions(
    path: &Path,
    format: Option<Format>,
    progress: impl FnMut(u64, Option<u64>),
) -> Result<(transactions::History, Summary), ReadError> {
    let of_run = path.join(TRANSACTIONS_FILE);
    let path = if of_run.is_file() { &of_run } else { path };
    let mut reader = read::open(path, format)?.with_transactions(Content::Transactions);
    let (summary, _) = reader.for_each_marked(progress, |_, _| Ok::<(), ReadError>(()))?;
    Ok((reader.into_transactions()?.unwrap_or_default(), summary))
}

/// A history of either kind.
#[derive(Debug)]
pub enum Loaded {
    /// Operations on single keys, or no events at all.
    Operations(Box<History>),
    /// Transactions.
    Transactions(Box<transactions::History>),
}

/// Like [`load`], but also reads transactions. The first event of a client decides, so the input is read only once.
pub fn load_either(
    path: &Path,
    format: Option<Format>,
    mut progress: impl FnMut(u64, Option<u64>),
) -> Result<(Loaded, Summary), LoadError> {
    let path = &read::locate(path)?;
    let mut reader = read::open(path, format)?.with_transactions(Content::Unknown);
    let (history, summary) = operations(&mut reader, path, &mut progress)?;
    let loaded = match reader.into_transactions()? {
        Some(transactions) => Loaded::Transactions(Box::new(transactions)),
        None => Loaded::Operations(Box::new(history)),
    };
    Ok((loaded, summary))
}

/// Reads the file at `path` to its end, and returns its operations on single keys.
fn operations(
    reader: &mut Reader,
    path: &Path,
    progress: &mut dyn FnMut(u64, Option<u64>),
) -> Result<(History, Summary), LoadError> {
    let mut builder = Builder::default();
    let read = Cell::new((0, None));
    let note = |now, total| {
        read.set((now, total));
        progress(now, total);
    };
    let (summary, conventions) = reader.for_each_marked(note, |line, event| {
        if let (ESTIMATE_AT_LINE, (now, Some(total))) = (line, read.get()) {
            builder.expect(now, total);
        }
        builder.take_marked(&event).map_err(|problem| LoadError::NoHistory {
            file: path.to_owned(),
            line,
            problem,
        })
    })?;
    let mut history = builder.finish();
    history.set_times(&conventions.times);
    history.join_lists();
    history.key_types = Types::take_from(&mut history.keys);
    history.value_types = Types::take_from(&mut history.values);
    history.set_format(summary.format, &conventions);
    Ok((history, summary))
}

impl History {
    /// Replaces the start and end of the first operations.
    fn set_times(&mut self, times: &[(Nanos, Nanos)]) {
        for (operation, (start, end)) in self.operations.iter_mut().zip(times) {
            operation.start = *start;
            if operation.end != NONE {
                operation.end = *end;
            }
        }
    }

    /// Where registers hold sequences, makes one value of every list that a read returned. Values must still be marked.
    fn join_lists(&mut self) {
        if self.lists.is_empty() {
            return;
        }
        let is_sequence =
            |value: ValueId| value != NOT_REPORTED && self.value(value).is_some_and(scalar::is_sequence);
        let mut holds_sequences = false;
        for operation in &self.operations {
            match operation.f {
                Function::Append | Function::Add => return,
                Function::Write | Function::Cas => {
                    holds_sequences |= is_sequence(operation.argument) || is_sequence(operation.new_value);
                }
                _ => {}
            }
        }
        if !holds_sequences {
            return;
        }
        for number in 0..self.operations.len() {
            let operation = self.operations[number];
            if operation.is_list {
                let joined = scalar::sequence(&self.list(&operation).collect::<Vec<_>>());
                let operation = &mut self.operations[number];
                (operation.result, operation.is_list) = (self.values.number(&joined) + 1, false);
            }
        }
        self.lists = Vec::new();
    }
}
