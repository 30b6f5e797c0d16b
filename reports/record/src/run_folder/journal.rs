//! Files with one record per line (`history.jsonl` and `observations.jsonl`), appended during the run.
//!
//! Write errors reach the caller. A last line torn by a crash is reported, but not an error; any other invalid line is an
//! error with its number. A crash loses at most one buffer of records: call [`LineWriter::flush`] to limit this further.

use std::fs::{File, OpenOptions};
use std::io::{BufReader, BufWriter, Write};
use std::marker::PhantomData;
use std::path::{Path, PathBuf};

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::RecordError;
use super::error::io_error;
use crate::Event;

/// Appends events to a new history.
pub type HistoryWriter = LineWriter<Event>;
/// Reads a history event by event.
pub type HistoryReader = LineReader<Event>;
/// A whole history in memory.
pub type History = Lines<Event>;

const BUFFER_BYTES: usize = 64 * 1024;

/// Appends records to a new file.
#[derive(Debug)]
pub struct LineWriter<T> {
    path: PathBuf,
    out: BufWriter<File>,
    line: Vec<u8>,
    /// Writes a record as JSON. Events have a faster serializer than `serde_json`.
    serialize: fn(&mut Vec<u8>, &T) -> serde_json::Result<()>,
}

impl HistoryWriter {
    /// Like [`LineWriter::create`], with a faster serializer that writes the same bytes.
    pub(super) fn of_events(path: &Path) -> Result<HistoryWriter, RecordError> {
        Ok(LineWriter { serialize: super::event_line::write, ..LineWriter::create(path)? })
    }
}

impl<T: Serialize> LineWriter<T> {
    /// Creates a file, which must not exist.
    pub fn create(path: &Path) -> Result<LineWriter<T>, RecordError> {
        let file =
            OpenOptions::new().write(true).create_new(true).open(path).map_err(io_error("create", path))?;
        Ok(LineWriter {
            path: path.to_owned(),
            out: BufWriter::with_capacity(BUFFER_BYTES, file),
            line: Vec::with_capacity(256),
            serialize: |line, record| serde_json::to_writer(line, record),
        })
    }

    /// Appends one record.
    pub fn append(&mut self, record: &T) -> Result<(), RecordError> {
        self.line.clear();
        (self.serialize)(&mut self.line, record)
            .map_err(|source| RecordError::Malformed { path: self.path.clone(), source })?;
        self.line.push(b'\n');
        self.out.write_all(&self.line).map_err(io_error("append to", &self.path))
    }

    /// Writes the buffer to the operating system.
    pub fn flush(&mut self) -> Result<(), RecordError> {
        self.out.flush().map_err(io_error("append to", &self.path))
    }

    /// Flushes and syncs the file.
    pub fn finish(mut self) -> Result<(), RecordError> {
        self.flush()?;
        self.out.get_ref().sync_all().map_err(io_error("sync", &self.path))
    }
}

/// Reads a file record by record.
///
/// After the last one, [`LineReader::torn`] tells whether the last line is incomplete.
#[derive(Debug)]
pub struct LineReader<T> {
    path: PathBuf,
    input: BufReader<File>,
    line: Vec<u8>,
    line_number: u64,
    torn: Option<TornLine>,
    ended: bool,
    records: PhantomData<fn() -> T>,
}

/// An incomplete last line, left by a writer that was stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TornLine {
    /// Line number, counted from one.
    pub line: u64,
    /// Length of the incomplete line.
    pub bytes: usize,
}

/// A whole file in memory.
#[derive(Debug, Clone, PartialEq)]
pub struct Lines<T> {
    /// The records, in file order.
    pub events: Vec<T>,
    /// Set if the last line is incomplete; it is not among the records.
    pub torn: Option<TornLine>,
}

impl<T: DeserializeOwned> LineReader<T> {
    /// Opens a file.
    pub fn open(path: &Path) -> Result<LineReader<T>, RecordError> {
        let file = File::open(path).map_err(io_error("open", path))?;
        Ok(LineReader {
            path: path.to_owned(),
            input: BufReader::with_capacity(BUFFER_BYTES, file),
            line: Vec::new(),
            line_number: 0,
            torn: None,
            ended: false,
            records: PhantomData,
        })
    }

    /// The incomplete last line, if any. Known once the iterator has ended.
    pub fn torn(&self) -> Option<TornLine> {
        self.torn
    }

    /// Reads all records.
    pub fn read_all(mut self) -> Result<Lines<T>, RecordError> {
        let events = self.by_ref().collect::<Result<Vec<_>, _>>()?;
        Ok(Lines { events, torn: self.torn })
    }

    fn read_record(&mut self) -> Result<Option<T>, RecordError> {
        loop {
            let bytes = edges::input::read_record(&mut self.input, &mut self.line)
                .map_err(io_error("read", &self.path))?;
            if bytes == 0 {
                return Ok(None);
            }
            self.line_number += 1;
            let is_complete = self.line.last() == Some(&b'\n');
            if self.line.trim_ascii().is_empty() {
                continue;
            }
            return match serde_json::from_slice(&self.line) {
                Ok(record) => Ok(Some(record)),
                Err(_) if !is_complete => {
                    self.torn = Some(TornLine { line: self.line_number, bytes });
                    Ok(None)
                }
                Err(source) => {
                    Err(RecordError::Line { path: self.path.clone(), line: self.line_number, source })
                }
            };
        }
    }
}

/// Events as the text of a history file.
pub fn history_text(events: &[Event]) -> serde_json::Result<Vec<u8>> {
    let mut lines = Vec::new();
    for event in events {
        serde_json::to_writer(&mut lines, event)?;
        lines.push(b'\n');
    }
    Ok(lines)
}

/// The events in the text of a history file, which must be complete.
pub fn parse_history(text: &[u8]) -> serde_json::Result<Vec<Event>> {
    let lines = text.split(|byte| *byte == b'\n');
    lines.filter(|line| !line.is_empty()).map(serde_json::from_slice).collect()
}

impl<T: DeserializeOwned> Iterator for LineReader<T> {
    type Item = Result<T, RecordError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.ended {
            return None;
        }
        let next = self.read_record().transpose();
        // Records after an error cannot be trusted, so the error is the last item.
        self.ended = !matches!(next, Some(Ok(_)));
        next
    }
}
