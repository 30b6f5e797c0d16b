//! Reads histories in several formats, event by event.
//!
//! ```text
//!  file ──► input     plain, gzip or zstd, detected by content
//!             └─► lines, scan          on another thread
//!                   ├─► jsonl                history.jsonl
//!                   ├─► collect ──► jepsen   history.edn, porcupine's key-value text
//!                   └─► log ──────► jepsen   Jepsen's logs, history.txt
//! ```
//!
//! Memory does not grow with the file, except for JSON that is not one event per line. Anything that is not an event is either an error
//! with its line and column, or counted in the [`Summary`]. UTF-16, a byte order mark, empty lines and every kind of line end are
//! accepted. A truncated last line is skipped and reported.

mod collect;
mod edn;
mod error;
mod input;
mod jepsen;
mod jsonl;
mod lines;
mod log;
mod scan;
mod summary;
mod values;
mod zstd;

#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::io::ErrorKind;
use std::path::Path;

use record::text_file::INVALID_TEXT;
use record::{EventKind, Nanos};

use super::{Event, Function, Value, scalar};
use collect::Collector;
pub(super) use edn::edn_value;
pub use error::ReadError;
use error::{ParseError, text_before};
use input::Input;
use jepsen::JepsenParser;
use lines::Lines;
pub use summary::Summary;
use values::JsonValues;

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

/// Opens a history, or standard input for `-`. Without `format`, the format is detected from the first line that is not empty.
pub fn open(path: &Path, format: Option<Format>) -> Result<Reader, ReadError> {
    let file = if path == Path::new("-") {
        String::from("standard input")
    } else {
        path.display().to_string()
    };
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
    jepsen: JepsenParser,
    collector: Collector,
    summary: Summary,
    has_times: Option<bool>,
    /// The first lines as long as they only have opening brackets, which may start both JSON and EDN.
    leading_brackets: String,
    /// The text so far of JSON that is not one event per line.
    json: Option<String>,
    /// Whether the compressed data is incomplete.
    is_truncated: bool,
}

impl Reader {
    fn new(file: String, lines: Lines, format: Option<Format>) -> Reader {
        Reader {
            file,
            lines,
            format,
            jepsen: JepsenParser::default(),
            collector: Collector::default(),
            summary: Summary::default(),
            has_times: None,
            leading_brackets: String::new(),
            json: None,
            is_truncated: false,
        }
    }

    /// Sets whether values in a Jepsen history are `[key value]`. By default, this is detected from the first operation.
    pub fn keyed(mut self, keyed: bool) -> Reader {
        self.jepsen.keyed = Some(keyed);
        self
    }

    /// Passes every event to `take` with its line number, counted from one. Stops at the first error.
    ///
    /// `progress` gets the number of bytes read so far and the total, before decompression. A pipe has no total.
    ///
    /// An [`Event`] has no types, so the number `4` and the text `"4"` arrive as the same string. To check a file, use
    /// [`load`](super::load()), which keeps them apart.
    pub fn for_each<E: From<ReadError>>(
        self,
        progress: impl FnMut(u64, Option<u64>),
        mut take: impl FnMut(u64, Event<'_>) -> Result<(), E>,
    ) -> Result<Summary, E> {
        self.for_each_marked(progress, |line, event| take(line, scalar::unmarked(event)))
    }

    /// Like [`Reader::for_each`], but keys and values are marked with their types.
    pub(super) fn for_each_marked<E: From<ReadError>>(
        mut self,
        mut progress: impl FnMut(u64, Option<u64>),
        mut take: impl FnMut(u64, Event<'_>) -> Result<(), E>,
    ) -> Result<Summary, E> {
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
                self.line(&mut take)?;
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
        self.values(&mut take)?;
        self.end()?;
        Ok(self.summary)
    }

    fn line<E: From<ReadError>>(
        &mut self,
        take: &mut impl FnMut(u64, Event<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let number = self.lines.number();
        if self.format == Some(Format::Jsonl)
            && self.json.is_none()
            && let Some((event, text)) = self.lines.scanned()
        {
            self.summary.lines += 1;
            if !*self.has_times.get_or_insert(true) {
                return Err(self.malformed(ParseError::new(0, MIXED_TIMES)).into());
            }
            self.summary.events += 1;
            return event.with_event(text, |event| take(number, event));
        }
        let text = match self.lines.text() {
            Ok(text) => text,
            Err(at) => {
                return Err(self.malformed(ParseError::new(at, INVALID_TEXT)).into());
            }
        };
        let empty = text.trim_ascii().is_empty();
        self.summary.lines += u64::from(!empty);
        let format = match self.format {
            Some(format) => format,
            None if empty && self.leading_brackets.is_empty() => return Ok(()),
            None if text.trim().bytes().all(|byte| matches!(byte, b'[' | b'{')) => {
                self.leading_brackets.push_str(text);
                self.leading_brackets.push('\n');
                return Ok(());
            }
            None => *self
                .format
                .insert(detect(&format!("{}{text}", self.leading_brackets))),
        };
        if matches!(format, Format::Edn | Format::Porcupine) {
            return self.maps(take);
        }
        if empty {
            return Ok(());
        }
        if let Some(json) = &mut self.json {
            json.push('\n');
            json.push_str(text);
            return Ok(());
        }
        let is_first = format == Format::Jsonl && self.summary.events == 0;
        let is_one_a_line =
            self.leading_brackets.is_empty() && !text.trim_start().starts_with('[') && text.trim() != "{";
        if is_first && !is_one_a_line {
            self.json = Some(std::mem::take(&mut self.leading_brackets) + text);
            return Ok(());
        }
        let event = match format {
            Format::Log if !self.lines.terminated() && log::may_be_truncated(text) => {
                self.summary.cut_short = Some(number);
                return Ok(());
            }
            Format::Log => log::event(&mut self.jepsen, text),
            _ => jsonl::parse(text).map(Some),
        };
        match event {
            Ok(None) => self.summary.other_lines += 1,
            Ok(Some(Parsed::Nemesis)) => self.summary.nemesis += 1,
            Ok(Some(Parsed::Event(parsed))) => {
                if *self.has_times.get_or_insert(parsed.time.is_some()) != parsed.time.is_some() {
                    return Err(self.malformed(ParseError::new(0, MIXED_TIMES)).into());
                }
                self.summary.events += 1;
                parsed.with_event(|event| take(number, event))?;
            }
            // A JSON event with its closing brace is complete.
            Err(_) if self.is_cut_short() && !(format == Format::Jsonl && text.trim_end().ends_with('}')) => {
                self.summary.cut_short = Some(number);
            }
            Err(error) => return Err(self.malformed(error).into()),
        }
        Ok(())
    }

    /// Parses JSON that is not one event per line, after reading all of it.
    fn values<E: From<ReadError>>(
        &mut self,
        take: &mut impl FnMut(u64, Event<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let Some(text) = self.json.take() else {
            return Ok(());
        };
        let mut values = JsonValues::of(&text);
        while let Some((at, event)) = values
            .next()
            .map_err(|error| self.malformed_in(1, &text, error))?
        {
            match jsonl::parse(event.get()) {
                Ok(Parsed::Nemesis) => self.summary.nemesis += 1,
                Ok(Parsed::Event(parsed)) => {
                    if *self.has_times.get_or_insert(parsed.time.is_some()) != parsed.time.is_some() {
                        return Err(self
                            .malformed_in(1, &text, ParseError::new(at, MIXED_TIMES))
                            .into());
                    }
                    self.summary.events += 1;
                    parsed.with_event(|event| take(self.summary.events, event))?;
                }
                Err(error) => {
                    let error = ParseError::new(at + error.at, error.problem);
                    return Err(self.malformed_in(1, &text, error).into());
                }
            }
        }
        if values.is_cut_short {
            self.summary.cut_short = Some(self.lines.number());
        }
        Ok(())
    }

    /// Adds a line of EDN, and parses the events that are now complete.
    fn maps<E: From<ReadError>>(
        &mut self,
        take: &mut impl FnMut(u64, Event<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let text = self.lines.text().unwrap_or_default();
        let leading_brackets = std::mem::take(&mut self.leading_brackets);
        let first = self.lines.number() - leading_brackets.lines().count() as u64;
        if let Err(error) = self.collector.push(first, &(leading_brackets + text)) {
            return Err(self.malformed_map(error).into());
        }
        loop {
            let place = match self.collector.next() {
                Ok(Some(place)) => place,
                Ok(None) => return Ok(()),
                Err(error) => return Err(self.malformed_map(error).into()),
            };
            match self.jepsen.event(&self.collector.map(place)) {
                Ok(Parsed::Nemesis) => self.summary.nemesis += 1,
                Ok(Parsed::Event(parsed)) => {
                    if *self.has_times.get_or_insert(parsed.time.is_some()) != parsed.time.is_some() {
                        return Err(self.malformed_map(ParseError::new(place.0, MIXED_TIMES)).into());
                    }
                    self.summary.events += 1;
                    let line = self.collector.line_of(place);
                    parsed.with_event(|event| take(line, event))?;
                }
                Err(error) => return Err(self.malformed_map(error).into()),
            }
        }
    }

    /// Checks the end of the file.
    fn end(&mut self) -> Result<(), ReadError> {
        match self.collector.end(self.lines.terminated()) {
            _ if self.is_truncated => self.summary.cut_short = Some(self.lines.number() + 1),
            Ok(true) => self.summary.cut_short = Some(self.lines.number()),
            Ok(false) => {}
            Err(error) => return Err(self.malformed_map(error)),
        }
        if self.format == Some(Format::Edn) && self.jepsen.key_field == Some(true) {
            self.format = Some(Format::Porcupine);
        }
        self.summary.format = self.format;
        if self.summary.events + self.summary.nemesis == 0 && self.summary.lines > 0 {
            let (file, lines) = (self.file.clone(), self.summary.lines);
            return Err(ReadError::NoEvents { file, lines });
        }
        Ok(())
    }

    /// Whether the file ends in this line after earlier events. Then its writer was interrupted, and those events are valid.
    fn is_cut_short(&self) -> bool {
        !self.lines.terminated() && self.summary.events > 0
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

    /// An error in a text that starts with line `first`.
    fn malformed_in(&self, first: u64, text: &str, error: ParseError) -> ReadError {
        let before = text_before(text, error.at);
        ReadError::Malformed {
            file: self.file.clone(),
            line: first + before.matches('\n').count() as u64,
            column: before.chars().rev().take_while(|c| *c != '\n').count() + 1,
            problem: error.problem,
        }
    }
}

const MIXED_TIMES: &str =
    "either all events or none must have a time, but this one differs from those before";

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

/// The error for transactions.
const TRANSACTIONS: &str = "transactions are not supported, since every operation must be on a single object; use a transaction checker \
such as Elle";

/// What a name stands for in any letter case. Names are rarely written in another one, so that is tried last.
fn in_any_case<T>(name: &str, named: impl Fn(&str) -> Option<T>) -> Option<T> {
    named(name).or_else(|| named(&name.to_ascii_lowercase()))
}

/// The function with this name, or an error message.
fn function(name: &str) -> Result<Function, String> {
    if let Some(function) = in_any_case(name, Function::from_name) {
        return Ok(function);
    }
    if name == "txn" {
        return Err(TRANSACTIONS.to_owned());
    }
    let known = Function::ALL.map(Function::as_str).join(", ");
    Err(format!(
        "unknown function {}; expected one of {known}",
        error::excerpt(name)
    ))
}

/// The content of a line or map.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Parsed<'a> {
    Event(ParsedEvent<'a>),
    /// An event of the nemesis: an injected fault.
    Nemesis,
}

/// An event with a marked key and marked values. It owns the strings that are not in the text as they are.
#[derive(Debug, Clone, PartialEq, Eq)]
struct ParsedEvent<'a> {
    process: u64,
    kind: EventKind,
    f: Function,
    key: Cow<'a, str>,
    value: Value<'a>,
    time: Option<Nanos>,
    index: Option<u64>,
    term: Option<u64>,
    node: Option<Cow<'a, str>>,
    error: Option<Cow<'a, str>>,
}

impl ParsedEvent<'_> {
    fn with_event<T>(self, take: impl FnOnce(Event<'_>) -> T) -> T {
        take(Event {
            process: self.process,
            kind: self.kind,
            f: self.f,
            key: &self.key,
            value: self.value,
            time: self.time,
            index: self.index,
            term: self.term,
            node: self.node.as_deref(),
            error: self.error.as_deref(),
        })
    }
}
