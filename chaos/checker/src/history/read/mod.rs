//! Reads histories in several formats, event by event.
//!
//! ```text
//!  folder ──► input     plain, gzip or zstd, detected by content
//!               └─► lines           on another thread, with scan and split
//!                     ├─► scan      the events of our own writer
//!                     ├─► split ──────► plain events ─────┐
//!                     ├─► json ─────┐                     │
//!                     ├─► collect ──┼─► fields of forms ──┴─► operation, with key_value and clock
//!                     └─► log ──────┘           └───────────► transaction, with its own splitter and clock
//! ```
//!
//! A format only finds the fields of its events. What they mean is decided in `operation` or `transaction`, for all formats.
//!
//! Memory does not grow with the file, except for JSON that is not one event per line or has no keys. Anything that is not an event is
//! either an error with its line and column, or counted in the [`Summary`]. UTF-16, a byte order mark, empty lines and every kind of line
//! end are accepted. A truncated last line is skipped and reported.

mod clock;
mod collect;
mod error;
mod events;
mod fields;
mod folder;
mod form;
mod input;
mod json;
mod key_value;
mod lines;
mod log;
mod operation;
mod plain;
mod scan;
mod split;
mod summary;
mod syntax;
mod transaction;
mod zstd;

#[cfg(test)]
mod same_events;
#[cfg(test)]
mod same_verdict;
#[cfg(test)]
mod tests;

use std::char::REPLACEMENT_CHARACTER;
use std::io::ErrorKind;
use std::path::Path;

use record::text_file::INVALID_TEXT;

use super::{Event, scalar, transactions};
use collect::{Collector, LineCounter};
pub use error::ReadError;
use error::{ParseError, text_before};
use events::Events;
pub use folder::locate;
pub(super) use form::given_value;
use input::Input;
use json::JsonValues;
use lines::Lines;
pub(super) use operation::Conventions;
pub use summary::Summary;
pub(super) use syntax::Syntax;
pub(super) use transaction::Content;
use transaction::TransactionReader;

/// The line at which the length of a history is estimated from the size of its file.
pub(super) const ESTIMATE_AT_LINE: u64 = 200_000;

/// The format of a history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
pub enum Format {
    /// One JSON event per line, as in the `history.jsonl` of a run, or a JSON array of events.
    Jsonl,
    /// Jepsen's `history.edn`: maps, one per line or in a vector.
    Edn,
    /// Jepsen's `history.txt`, or a log that contains operations.
    Log,
    /// Porcupine's key-value text: maps with a `:key`.
    Porcupine,
}

/// Opens a history: a file, the one in a directory ([`locate`]), or standard input for `-`. Without `format`, the format is detected from
/// the first line that is not empty.
pub fn open(path: &Path, format: Option<Format>) -> Result<Reader, ReadError> {
    let path = &locate(path)?;
    let file =
        if path == Path::new("-") { String::from("standard input") } else { path.display().to_string() };
    match Input::open(path).and_then(Lines::of) {
        Ok(lines) => Ok(Reader::new(file, lines, format)),
        Err(source) => Err(ReadError::Unreadable { file, source }),
    }
}

/// An open history.
pub struct Reader {
    file: String,
    lines: Lines,
    format: Option<Format>,
    events: Events,
    collector: Collector,
    /// The first lines as long as they only have opening brackets, which may start both JSON and EDN.
    leading_brackets: String,
    /// The text so far of JSON that is not one event per line, and the number of its first line.
    json: Option<(String, u64)>,
    /// Whether the compressed data is incomplete.
    is_truncated: bool,
}

impl Reader {
    fn new(file: String, lines: Lines, format: Option<Format>) -> Reader {
        Reader {
            file,
            lines,
            format,
            events: Events::default(),
            collector: Collector::default(),
            leading_brackets: String::new(),
            json: None,
            is_truncated: false,
        }
    }

    /// Sets whether values in a Jepsen history are `[key value]`. By default, this is detected from the first operations.
    pub fn keyed(mut self, keyed: bool) -> Reader {
        self.events.interpreter.decoder.keyed = Some(keyed);
        self
    }

    /// Accepts transactions. They are not passed on, but collected for [`Reader::into_transactions`].
    pub(super) fn with_transactions(mut self, content: Content) -> Reader {
        self.events.transactions = Some(TransactionReader::new(content));
        self
    }

    /// The transactions that were read; `None` if the file has other events.
    pub(super) fn into_transactions(self) -> Result<Option<transactions::History>, ReadError> {
        let history = self.events.transactions.and_then(TransactionReader::finish).transpose();
        history.map_err(|invalid| ReadError::Malformed {
            file: self.file,
            line: invalid.line,
            column: 1,
            problem: invalid.problem,
        })
    }

    /// Passes every event to `take` with its line number, counted from one. Stops at the first error.
    ///
    /// `progress` gets the number of bytes read so far and the total, before decompression. A pipe has no total.
    ///
    /// An [`Event`] has no types, so the number `4` and the text `"4"` arrive as the same string. To check a file, use
    /// [`load`](super::load()), which keeps them apart.
    pub fn for_each<E: From<ReadError>>(
        mut self,
        progress: impl FnMut(u64, Option<u64>),
        mut take: impl FnMut(u64, Event<'_>) -> Result<(), E>,
    ) -> Result<Summary, E> {
        let read = self.for_each_marked(progress, |line, event| take(line, scalar::unmarked(event)));
        read.map(|(summary, _)| summary)
    }

    /// Like [`Reader::for_each`], but keys and values are marked with their types.
    pub(super) fn for_each_marked<E: From<ReadError>>(
        &mut self,
        progress: impl FnMut(u64, Option<u64>),
        mut take: impl FnMut(u64, Event<'_>) -> Result<(), E>,
    ) -> Result<(Summary, Conventions), E> {
        let read = self.all_lines(progress, &mut take);
        // An error follows all events before it.
        self.events.interpreter.release(&mut take)?;
        read?;
        self.end()?;
        Ok((self.events.summary.clone(), std::mem::take(&mut self.events.interpreter).finish()))
    }

    fn all_lines<E: From<ReadError>>(
        &mut self,
        mut progress: impl FnMut(u64, Option<u64>),
        take: &mut impl FnMut(u64, Event<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut reported = None;
        loop {
            let more = match self.lines.advance() {
                Err(error) if error.kind() == ErrorKind::UnexpectedEof => {
                    self.is_truncated = true;
                    false
                }
                more => more.map_err(|source| self.unreadable(source))?,
            };
            if more {
                self.line(take)?;
            }
            let now = self.lines.progress();
            if reported != Some(now) {
                progress(now.0, now.1);
                reported = Some(now);
            }
            if !more {
                break;
            }
        }
        self.values(take)
    }

    fn line<E: From<ReadError>>(
        &mut self,
        take: &mut impl FnMut(u64, Event<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let number = self.lines.number();
        if self.events.interpreter.takes_scanned()
            && let Some((event, text)) = self.lines.scanned()
        {
            self.events.summary.lines += 1;
            self.events.summary.events += 1;
            return event.with_event(text, |event| take(number, event));
        }
        if let Some((plain, source)) = self.lines.plain()
            && self.expects(plain.syntax)
            && let Some(event) = self.events.interpreter.plain_event(plain, source)
        {
            self.events.summary.lines += 1;
            self.events.summary.events += 1;
            return take(number, event);
        }
        if self.transaction_line()? {
            self.events.summary.lines += 1;
            self.events.summary.events += 1;
            return Ok(());
        }
        self.parse_line(take)
    }

    /// Takes the current line if it is a transaction that needs no parser.
    fn transaction_line(&mut self) -> Result<bool, ReadError> {
        let syntax = [Syntax::Edn, Syntax::Json].into_iter().find(|one| self.expects(*one));
        let syntax = syntax.filter(|_| self.json.is_none() && !self.lines.has_invalid_text());
        let Some((syntax, transactions)) = syntax.zip(self.events.transactions.as_mut()) else {
            return Ok(false);
        };
        let number = self.lines.number();
        if let (ESTIMATE_AT_LINE, (now, Some(total))) = (number, self.lines.progress()) {
            transactions.expect(now, total);
        }
        let taken = transactions.take_plain(number, syntax, self.lines.line(), 0);
        taken.map_err(|error| self.malformed(error))
    }

    /// Whether an event in this syntax may begin with the current line.
    #[inline]
    fn expects(&self, syntax: Syntax) -> bool {
        match self.format {
            Some(Format::Jsonl) => syntax == Syntax::Json,
            Some(Format::Edn | Format::Porcupine) => syntax == Syntax::Edn && self.collector.is_idle(),
            Some(Format::Log) | None => false,
        }
    }

    /// Parses a line of any content: the slow path.
    #[inline(never)]
    fn parse_line<E: From<ReadError>>(
        &mut self,
        take: &mut impl FnMut(u64, Event<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let number = self.lines.number();
        let text = self.lines.line();
        self.events.interpreter.has_invalid_text |= self.lines.has_invalid_text();
        // A binary file or UTF-16 without its mark, which need not be read to its end.
        let suspect = if self.lines.has_invalid_text() {
            text.len()
        } else if number == 1 {
            2
        } else {
            0
        };
        if text.bytes().take(suspect).any(|byte| byte == 0) {
            return Err(self.malformed(ParseError::new(0, INVALID_TEXT)).into());
        }
        let message = self.format.is_none_or(|format| format == Format::Log);
        let message = message.then(|| log::from_json(text)).flatten();
        let text = message.as_deref().unwrap_or(text);
        let empty = text.trim_ascii().is_empty();
        self.events.summary.lines += u64::from(!empty);
        let format = match self.format {
            Some(format) => format,
            None if empty && self.leading_brackets.is_empty() => return Ok(()),
            None if text.trim().bytes().all(|byte| matches!(byte, b'[' | b'{' | b' ' | b'\t')) => {
                self.leading_brackets.push_str(text);
                self.leading_brackets.push('\n');
                return Ok(());
            }
            None => *self.format.insert(detect(&format!("{}{text}", self.leading_brackets))),
        };
        if matches!(format, Format::Edn | Format::Porcupine) {
            return self.maps(take);
        }
        if let Some((json, _)) = &mut self.json {
            json.push('\n');
            json.push_str(text);
            return Ok(());
        }
        if empty {
            return Ok(());
        }
        let is_first = format == Format::Jsonl && self.events.summary.events == 0;
        let is_one_a_line =
            self.leading_brackets.is_empty() && !text.trim_start().starts_with('[') && text.trim() != "{";
        if is_first && !is_one_a_line {
            let first = number - self.leading_brackets.lines().count() as u64;
            self.json = Some((std::mem::take(&mut self.leading_brackets) + text, first));
            return Ok(());
        }
        let fields = match format {
            Format::Log if !self.lines.terminated() && log::may_be_truncated(text) => {
                self.events.summary.cut_short = Some(number);
                return Ok(());
            }
            Format::Log => log::fields(text).transpose(),
            _ => Some(json::line(text)),
        };
        let Some(fields) = fields else {
            self.events.summary.other_lines += 1;
            return Ok(());
        };
        match fields.and_then(|fields| self.events.of_fields(number, &fields)) {
            Ok(parsed) => self.events.pass_on(number, parsed, take)?,
            // A JSON event with its closing brace is complete.
            Err(_) if self.is_cut_short() && !(format == Format::Jsonl && json::is_closed(text)) => {
                self.events.summary.cut_short = Some(number);
            }
            Err(error) => return Err(self.malformed_in(number, text, error).into()),
        }
        Ok(())
    }

    /// Parses JSON that is not one event per line, after reading all of it.
    fn values<E: From<ReadError>>(
        &mut self,
        take: &mut impl FnMut(u64, Event<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let Some((text, first)) = self.json.take() else {
            return Ok(());
        };
        let standard = json::replace_non_finite(&text);
        let (mut values, mut lines) = (JsonValues::of(&standard), LineCounter::default());
        while let Some((begin, end)) =
            values.next().map_err(|error| self.malformed_in(first, &text, error))?
        {
            let line = first + lines.before(&text, begin);
            match self.events.of_text(line, Syntax::Json, &text[begin..end], begin) {
                Ok(parsed) => self.events.pass_on(line, parsed, take)?,
                Err(error) => return Err(self.malformed_in(first, &text, error).into()),
            }
        }
        if values.is_cut_short {
            self.events.summary.cut_short = Some(self.lines.number());
        }
        Ok(())
    }

    /// Adds a line of EDN, and parses the events that are now complete.
    fn maps<E: From<ReadError>>(
        &mut self,
        take: &mut impl FnMut(u64, Event<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let text = self.lines.line();
        let leading_brackets = std::mem::take(&mut self.leading_brackets);
        let first = self.lines.number() - leading_brackets.lines().count() as u64;
        if let Err(error) = self.collector.push(first, &(leading_brackets + text)) {
            return Err(self.malformed_map(error).into());
        }
        loop {
            let (begin, end) = match self.collector.next() {
                Ok(Some(place)) => place,
                Ok(None) => return Ok(()),
                Err(error) => return Err(self.malformed_map(error).into()),
            };
            let line = self.collector.line_of(begin);
            match self.events.of_text(line, Syntax::Edn, &self.collector.text[begin..end], begin) {
                Ok(parsed) => self.events.pass_on(line, parsed, take)?,
                Err(error) => return Err(self.malformed_map(error).into()),
            }
        }
    }

    /// Checks the end of the file.
    fn end(&mut self) -> Result<(), ReadError> {
        match self.collector.end(self.lines.terminated()) {
            _ if self.is_truncated => self.events.summary.cut_short = Some(self.lines.number() + 1),
            Ok(true) => self.events.summary.cut_short = Some(self.lines.number()),
            Ok(false) => {}
            Err(error) => return Err(self.malformed_map(error)),
        }
        if self.format == Some(Format::Edn) && self.events.interpreter.decoder.has_key_field {
            self.format = Some(Format::Porcupine);
        }
        self.events.summary.format = self.format;
        if self.events.summary.events + self.events.summary.nemesis == 0 && self.events.summary.lines > 0 {
            let (file, lines) = (self.file.clone(), self.events.summary.lines);
            return Err(ReadError::NoEvents { file, lines });
        }
        Ok(())
    }

    /// Whether the file ends in this line after earlier events. Then its writer was interrupted, and those events are valid.
    fn is_cut_short(&self) -> bool {
        !self.lines.terminated() && self.events.summary.events > 0
    }

    fn unreadable(&self, source: std::io::Error) -> ReadError {
        let file = self.file.clone();
        ReadError::Unreadable { file, source }
    }

    fn malformed(&self, error: ParseError) -> ReadError {
        self.malformed_in(self.lines.number(), self.lines.line(), error)
    }

    fn malformed_map(&self, error: ParseError) -> ReadError {
        self.malformed_in(self.collector.line, &self.collector.text, error)
    }

    /// An error in a text that starts with line `first`. If its line has bytes that are not UTF-8, they are the likely cause.
    fn malformed_in(&self, first: u64, text: &str, error: ParseError) -> ReadError {
        let begin = text_before(text, error.at).rfind('\n').map_or(0, |end| end + 1);
        let line = text[begin..].lines().next().unwrap_or_default();
        let error = match line.find(REPLACEMENT_CHARACTER) {
            Some(at) if self.events.interpreter.has_invalid_text => ParseError::new(begin + at, INVALID_TEXT),
            _ => error,
        };
        let before = text_before(text, error.at);
        ReadError::Malformed {
            file: self.file.clone(),
            line: first + before.matches('\n').count() as u64,
            column: before.chars().rev().take_while(|c| *c != '\n').count() + 1,
            problem: error.problem,
        }
    }
}

/// Detects the format from the first line that is not empty, with the following ones as long as they only have opening brackets.
fn detect(line: &str) -> Format {
    let line = line.trim_start();
    let json = |rest: &str| rest.trim_start().starts_with('"');
    match line.bytes().next() {
        Some(b'{') if json(&line[1..]) => Format::Jsonl,
        Some(b'[') if line[1..].trim_start().strip_prefix('{').is_some_and(json) => Format::Jsonl,
        // A log line may start with the name of a thread: `[main] INFO`.
        Some(b'[')
            if !line[1..].trim_start().starts_with(['{', '[', '(', '#', ';', ']']) && line.len() > 1 =>
        {
            Format::Log
        }
        Some(b'{' | b'[' | b'(' | b'#' | b';') => Format::Edn,
        _ => Format::Log,
    }
}
