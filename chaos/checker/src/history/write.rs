//! Writes histories for other tools: Jepsen's `history.edn`, and our own `history.jsonl`.
//!
//! *EDN.* For Jepsen and Knossos, the order of events is the clock. So events must be in order of time, with invocations first among
//! equal times ([`clock`] returns the sort key). With keys, values are written as `[key value]`, for `jepsen.independent`. Texts that are
//! integers are written as numbers, unless an export knows their types. The registers of Knossos support `read`, `write` and `cas`, and
//! ignore the result of a read if it is nil. So a delete of a register is a `write` of nil, marked with `:delete true`. A failed operation
//! must repeat the value of its invocation, so the value that a failed compare-and-swap found is written as `:found`.
//!
//! *Porcupine.* Maps with a `:key`, exactly as porcupine's parser of key-value histories expects them. It supports `get`, `put` and
//! `append`; other events are written in the same form, and it ignores them.
//!
//! *JSONL.* Every event has a time; without a clock, it is the number of the event.

use std::collections::HashMap;
use std::io::{self, BufWriter, Write};

use record::{EventKind, Nanos};

use super::event::kind_name;
use super::scalar::Scalar;
use super::{Event, Function, Value};

const BUFFER_BYTES: usize = 256 * 1024;

/// The formats that can be written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
pub enum Format {
    /// One JSON event per line, as in the `history.jsonl` of a run.
    Jsonl,
    /// One map per line, as in Jepsen's `history.edn`.
    Edn,
    /// Porcupine's key-value text.
    Porcupine,
}

/// Why an event was not written.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum WriteError {
    /// The event is earlier than the previous one.
    #[error(
        "event {number} is at {time} ns, but the previous one at {before} ns; EDN needs events in order of time"
    )]
    OutOfOrder {
        /// The number of the event, counted from one.
        number: u64,
        /// The time of the event.
        time: Nanos,
        /// The time of the previous event.
        before: Nanos,
    },
    /// Some events have a key and others do not, which EDN cannot distinguish.
    #[error("event {number} {}", if *keyed { "has a key, unlike those before" } else { "has no key, unlike those before" })]
    MixedKeys {
        /// The number of the event, counted from one.
        number: u64,
        /// Whether the event has a key.
        keyed: bool,
    },
    /// The file could not be written.
    #[error("cannot write the history")]
    Io(#[from] io::Error),
}

/// The sort key for the order that EDN needs: by time, with invocations first.
pub fn clock(event: &Event<'_>) -> (Option<Nanos>, bool) {
    (event.time, event.kind != EventKind::Invoke)
}

/// How keys and values are written in EDN.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Notation {
    /// Keys and values have no types. Integers become numbers, which counters need, and all others texts.
    Guessed,
    /// Keys and values have no types, and all become texts.
    Texts,
    /// Keys and values are marked with their types.
    Marked,
}

/// Writes a history event by event.
pub struct Writer<W: Write> {
    out: BufWriter<W>,
    format: Format,
    notation: Notation,
    line: Vec<u8>,
    events: u64,
    clock: (Option<Nanos>, bool),
    keyed: bool,
    /// The value that each open compare-and-swap expects, by process.
    expected: HashMap<u64, Option<String>>,
}

impl<W: Write> Writer<W> {
    /// Creates a writer. It has its own buffer.
    pub fn new(out: W, format: Format) -> Writer<W> {
        Writer {
            out: BufWriter::with_capacity(BUFFER_BYTES, out),
            format,
            notation: match format {
                Format::Edn => Notation::Guessed,
                Format::Jsonl | Format::Porcupine => Notation::Texts,
            },
            line: Vec::with_capacity(256),
            events: 0,
            clock: (None, false),
            keyed: false,
            expected: HashMap::new(),
        }
    }

    /// Takes keys and values that are marked with their types.
    pub(super) fn marked(mut self) -> Writer<W> {
        self.notation = Notation::Marked;
        self
    }

    /// Writes an event.
    pub fn append(&mut self, event: &Event<'_>) -> Result<(), WriteError> {
        self.line.clear();
        match self.format {
            Format::Jsonl => json(&mut self.line, event, self.events)?,
            Format::Edn => {
                self.check(event)?;
                let expected = self.expected_by(event);
                edn(&mut self.line, self.notation, event, expected.as_ref(), self.events)?;
            }
            Format::Porcupine => porcupine(&mut self.line, self.notation, event)?,
        }
        self.line.push(b'\n');
        self.out.write_all(&self.line)?;
        self.events += 1;
        Ok(())
    }

    /// Flushes the buffer and returns the inner writer.
    pub fn finish(self) -> Result<W, WriteError> {
        self.out.into_inner().map_err(|error| WriteError::Io(error.into_error()))
    }

    /// The expected value of a failed compare-and-swap that found another one.
    fn expected_by(&mut self, event: &Event<'_>) -> Option<Option<String>> {
        let Value::Pair(value, _) = &event.value else {
            return None;
        };
        if event.kind == EventKind::Invoke {
            let value = value.as_ref().map(ToString::to_string);
            self.expected.insert(event.process, value);
            return None;
        }
        let expected = self.expected.remove(&event.process)?;
        (event.kind == EventKind::Fail && expected.as_deref() != value.as_deref()).then_some(expected)
    }

    fn check(&mut self, event: &Event<'_>) -> Result<(), WriteError> {
        let number = self.events + 1;
        let clock = clock(event);
        if clock < self.clock {
            let (time, before) = (clock.0.unwrap_or(0), self.clock.0.unwrap_or(0));
            // Without times, the order of events is the clock.
            if event.time.is_some() || self.clock.0.is_some() {
                return Err(WriteError::OutOfOrder { number, time, before });
            }
        }
        self.clock = clock;
        let keyed = !event.key.is_empty();
        if self.events == 0 {
            self.keyed = keyed;
        }
        if keyed == self.keyed { Ok(()) } else { Err(WriteError::MixedKeys { number, keyed }) }
    }
}

/// Writes an event exactly as [`record::Event`] is serialised.
fn json(line: &mut Vec<u8>, event: &Event<'_>, number: u64) -> io::Result<()> {
    let (kind, f) = (kind_name(event.kind), event.f.as_str());
    write!(line, r#"{{"process":{},"type":"{kind}","f":"{f}","key":"#, event.process)?;
    json_text(line, event.key)?;
    line.extend_from_slice(br#","value":"#);
    match &event.value {
        Value::Absent => line.extend_from_slice(b"null"),
        Value::One(value) => json_text(line, value)?,
        Value::Pair(expected, new) => serde_json::to_writer(&mut *line, &[expected, new])?,
        Value::List(elements) => serde_json::to_writer(&mut *line, elements)?,
    }
    write!(line, r#","time":{}"#, event.time.unwrap_or(number))?;
    if let Some(index) = event.index {
        write!(line, r#","index":{index}"#)?;
    }
    if let Some(node) = event.node {
        line.extend_from_slice(br#","node":"#);
        json_text(line, node)?;
    }
    if let Some(term) = event.term {
        write!(line, r#","term":{term}"#)?;
    }
    if let Some(error) = event.error {
        line.extend_from_slice(br#","error":"#);
        json_text(line, error)?;
    }
    line.push(b'}');
    Ok(())
}

fn json_text(line: &mut Vec<u8>, text: &str) -> io::Result<()> {
    serde_json::to_writer(line, text).map_err(io::Error::from)
}

/// Writes an event as EDN. `expected` is the expected value of a failed compare-and-swap that found another one.
fn edn(
    line: &mut Vec<u8>,
    notation: Notation,
    event: &Event<'_>,
    expected: Option<&Option<String>>,
    number: u64,
) -> io::Result<()> {
    let kind = kind_name(event.kind);
    let f = match event.f {
        Function::Delete if event.value == Value::Absent => "write",
        f => f.as_str(),
    };
    let value = match (&event.value, expected) {
        (Value::Pair(_, new), Some(expected)) => {
            &Value::Pair(expected.as_deref().map(Into::into), new.clone())
        }
        (value, _) => value,
    };
    write!(line, "{{:index {number}, ")?;
    if let Some(time) = event.time {
        write!(line, ":time {time}, ")?;
    }
    write!(line, ":type :{kind}, :process {}, :f :{f}, :value ", event.process)?;
    if event.key.is_empty() {
        edn_value(line, notation, value);
    } else {
        line.push(b'[');
        edn_scalar(line, notation, event.key);
        line.push(b' ');
        edn_value(line, notation, value);
        line.push(b']');
    }
    if event.f == Function::Delete && event.value == Value::Absent {
        line.extend_from_slice(b", :delete true");
    }
    if let (Value::Pair(found, _), Some(_)) = (&event.value, expected) {
        line.extend_from_slice(b", :found ");
        match found {
            None => line.extend_from_slice(b"nil"),
            Some(found) => edn_scalar(line, notation, found),
        }
    }
    if let Some(index) = event.index {
        write!(line, ", :raft-index {index}")?;
    }
    if let Some(term) = event.term {
        write!(line, ", :term {term}")?;
    }
    for (name, text) in [(", :node ", event.node), (", :error ", event.error)] {
        if let Some(text) = text {
            line.extend_from_slice(name.as_bytes());
            edn_text(line, text);
        }
    }
    line.push(b'}');
    Ok(())
}

fn porcupine(line: &mut Vec<u8>, notation: Notation, event: &Event<'_>) -> io::Result<()> {
    let f = match event.f {
        Function::Read => "get",
        Function::Write => "put",
        other => other.as_str(),
    };
    let (process, kind) = (event.process, kind_name(event.kind));
    write!(line, "{{:process {process}, :type :{kind}, :f :{f}, :key ")?;
    edn_scalar(line, notation, event.key);
    line.extend_from_slice(b", :value ");
    edn_value(line, notation, &event.value);
    if let Some(error) = event.error {
        line.extend_from_slice(b", :error ");
        edn_text(line, error);
    }
    line.push(b'}');
    Ok(())
}

fn edn_value(line: &mut Vec<u8>, notation: Notation, value: &Value<'_>) {
    match value {
        Value::Absent => line.extend_from_slice(b"nil"),
        Value::One(value) => edn_scalar(line, notation, value),
        Value::Pair(expected, new) => {
            edn_vector(line, notation, [expected, new].into_iter().map(|side| side.as_deref()));
        }
        Value::List(elements) => edn_vector(line, notation, elements.iter().map(|element| Some(&**element))),
    }
}

fn edn_vector<'a>(line: &mut Vec<u8>, notation: Notation, elements: impl Iterator<Item = Option<&'a str>>) {
    line.push(b'[');
    for (number, element) in elements.enumerate() {
        if number > 0 {
            line.push(b' ');
        }
        match element {
            None => line.extend_from_slice(b"nil"),
            Some(element) => edn_scalar(line, notation, element),
        }
    }
    line.push(b']');
}

fn edn_scalar(line: &mut Vec<u8>, notation: Notation, text: &str) {
    let scalar = match notation {
        Notation::Marked => Scalar::of(text),
        Notation::Guessed if is_integer(text) => Scalar::Literal(text),
        Notation::Guessed | Notation::Texts => Scalar::Text(text),
    };
    match scalar {
        Scalar::Literal(spelling) => line.extend_from_slice(spelling.as_bytes()),
        Scalar::Text(text) => edn_text(line, text),
    }
}

/// Whether the text is a 64-bit integer in canonical form.
fn is_integer(text: &str) -> bool {
    let digits = text.strip_prefix('-').unwrap_or(text);
    let canonical = text == "0" || digits.starts_with(|first| matches!(first, '1'..='9'));
    canonical && text.parse::<i64>().is_ok()
}

fn edn_text(line: &mut Vec<u8>, text: &str) {
    line.push(b'"');
    let mut rest = text;
    while let Some(at) = rest.find(['"', '\\', '\n', '\r']) {
        line.extend_from_slice(&rest.as_bytes()[..at]);
        let escaped: &[u8] = match rest.as_bytes()[at] {
            b'\n' => b"\\n",
            b'\r' => b"\\r",
            b'"' => b"\\\"",
            _ => b"\\\\",
        };
        line.extend_from_slice(escaped);
        rest = &rest[at + 1..];
    }
    line.extend_from_slice(rest.as_bytes());
    line.push(b'"');
}
