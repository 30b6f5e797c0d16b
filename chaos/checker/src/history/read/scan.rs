//! A fast parser for lines of `history.jsonl` in the exact form of our own writer, without escapes.
//!
//! Histories have tens of millions of lines, so this runs on the reading thread, in parallel to the one that builds the history. It
//! copies nothing: a [`ScannedEvent`] consists of numbers and spans of the text.

use std::borrow::Cow;
use std::num::NonZeroU64;

use record::{EventKind, Nanos};

use crate::history::{Event, Function, NONE, Value, scalar};

/// An event with spans for its strings.
#[derive(Debug, Clone)]
pub(super) struct ScannedEvent {
    process: u64,
    time: Nanos,
    /// The Raft index, or [`NONE`] if it is missing. `term` uses the same marker.
    index: u64,
    term: u64,
    key: Span,
    value: ScannedValue,
    node: Option<Span>,
    error: Option<Span>,
    kind: EventKind,
    f: Function,
    /// Whether the key or a value is a number. Our own writer has only texts.
    has_numbers: bool,
}

#[derive(Debug, Clone, Copy)]
enum ScannedValue {
    Absent,
    One(Span),
    Pair(Option<Span>, Option<Span>),
    /// All elements, without the surrounding brackets.
    List(Span),
}

/// A range of a text: the start in the upper half, the end in the lower one. It is one number, because writing two halves and reading
/// them together costs more than everything else here. It cannot start at offset 0.
#[derive(Debug, Clone, Copy)]
struct Span(NonZeroU64);

impl Span {
    /// `None` if the range starts at offset 0 or ends beyond four gigabytes.
    #[inline]
    fn new(begin: usize, end: usize) -> Option<Span> {
        let end = u32::try_from(end).ok()?;
        NonZeroU64::new((begin as u64) << 32 | u64::from(end)).filter(|_| 0 < begin).map(Span)
    }

    #[inline]
    fn begin(self) -> usize {
        (self.0.get() >> 32) as usize
    }

    #[inline]
    fn end(self) -> usize {
        self.0.get() as u32 as usize
    }

    #[inline]
    fn of(self, text: &str) -> &str {
        &text[self.begin()..self.end()]
    }
}

impl ScannedEvent {
    /// Passes on the event with its marks.
    #[inline]
    pub(super) fn with_event<T>(&self, text: &str, take: impl FnOnce(Event<'_>) -> T) -> T {
        if !self.has_numbers {
            return take(self.event(text));
        }
        let key = marked(text, self.key.of(text).into());
        take(scalar::map_event(self.event(text), &key, |value| marked(text, value)))
    }

    /// The event, with strings from the scanned `text`.
    #[inline]
    fn event<'a>(&self, text: &'a str) -> Event<'a> {
        let cow = |span: Span| Cow::Borrowed(span.of(text));
        // The event is built in every arm, because moving the value once more costs as much as scanning it.
        let event = |value| Event {
            process: self.process,
            kind: self.kind,
            f: self.f,
            key: self.key.of(text),
            value,
            time: Some(self.time),
            index: (self.index != NONE).then_some(self.index),
            term: (self.term != NONE).then_some(self.term),
            node: self.node.map(|span| span.of(text)),
            error: self.error.map(|span| span.of(text)),
        };
        match self.value {
            ScannedValue::Absent => event(Value::Absent),
            ScannedValue::One(one) => event(Value::One(cow(one))),
            ScannedValue::Pair(expected, new) => event(Value::Pair(expected.map(cow), new.map(cow))),
            ScannedValue::List(all) => event(Value::List(elements(text, all))),
        }
    }
}

/// Marks a slice of the scanned text. It is a number unless it follows a quote.
fn marked<'a>(text: &str, slice: Cow<'a, str>) -> Cow<'a, str> {
    let begin = slice.as_ptr() as usize - text.as_ptr() as usize;
    match text.as_bytes()[begin - 1] {
        b'"' => slice,
        _ => scalar::json_literal(&slice).into(),
    }
}

/// The elements of a scanned list.
fn elements(text: &str, all: Span) -> Vec<Cow<'_, str>> {
    let mut scan = Scanner::new(text, all.begin(), all.end() + 1);
    let mut elements = Vec::new();
    while let Some(element) = scan.scalar() {
        elements.push(Cow::Borrowed(element.of(text)));
        if scan.literal(b",").is_none() {
            break;
        }
    }
    elements
}

/// Scans the line from `begin` to `end`; `None` if it has another form.
pub(super) fn scan(text: &str, begin: usize, end: usize) -> Option<ScannedEvent> {
    let mut scan = Scanner::new(text, begin, end);
    scan.literal(b"{\"process\":")?;
    let process = scan.number()?;
    scan.literal(b",\"type\":\"")?;
    let kind = match scan.word()? {
        b"invoke" => EventKind::Invoke,
        b"ok" => EventKind::Ok,
        b"fail" => EventKind::Fail,
        b"info" => EventKind::Info,
        _ => return None,
    };
    scan.literal(b",\"f\":\"")?;
    let f = match scan.word()? {
        b"read" => Function::Read,
        b"write" => Function::Write,
        b"cas" => Function::Cas,
        name => Function::from_name(std::str::from_utf8(name).ok()?)?,
    };
    scan.literal(b",\"key\":")?;
    let key = scan.scalar()?;
    scan.literal(b",\"value\":")?;
    let value = scan.value(f)?;
    scan.literal(b",\"time\":")?;
    let time = scan.number()?;
    let index = scan.optional(b",\"index\":", Scanner::number)?;
    let node = scan.optional(b",\"node\":\"", Scanner::text)?;
    let term = scan.optional(b",\"term\":", Scanner::number)?;
    let error = scan.optional(b",\"error\":\"", Scanner::text)?;
    scan.literal(b"}")?;
    let is_usual = scan.rest.is_empty() && index != Some(NONE) && term != Some(NONE);
    is_usual.then_some(ScannedEvent {
        process,
        time,
        index: index.unwrap_or(NONE),
        term: term.unwrap_or(NONE),
        key,
        value,
        node,
        error,
        kind,
        f,
        has_numbers: scan.has_numbers,
    })
}

/// A scanner for a line. Its methods return `None` if the rest of the line does not start with the expected token.
struct Scanner<'a> {
    rest: &'a [u8],
    /// The offset of the end of the line in the text.
    end: usize,
    has_numbers: bool,
}

impl<'a> Scanner<'a> {
    fn new(text: &'a str, begin: usize, end: usize) -> Scanner<'a> {
        let rest = &text.as_bytes()[begin..end];
        Scanner { rest, end, has_numbers: false }
    }

    #[inline]
    fn literal<const N: usize>(&mut self, literal: &[u8; N]) -> Option<()> {
        let (found, rest) = self.rest.split_first_chunk::<N>()?;
        (found == literal).then(|| self.rest = rest)
    }

    #[inline]
    fn optional<const N: usize, T>(
        &mut self,
        name: &[u8; N],
        read: impl Fn(&mut Self) -> Option<T>,
    ) -> Option<Option<T>> {
        match self.literal(name) {
            Some(()) => read(self).map(Some),
            None => Some(None),
        }
    }

    /// The span of the next bytes.
    #[inline]
    fn span(&self, length: usize) -> Option<Span> {
        let begin = self.end - self.rest.len();
        Span::new(begin, begin + length)
    }

    /// A non-negative JSON integer.
    #[inline]
    fn number(&mut self) -> Option<u64> {
        let mut number = 0_u64;
        let mut length = 0;
        while let Some(digit) = self.rest.get(length).map(|byte| byte.wrapping_sub(b'0'))
            && digit < 10
        {
            number = number.checked_mul(10)?.checked_add(digit.into())?;
            length += 1;
        }
        self.ends_number(length)?;
        self.rest = &self.rest[length..];
        Some(number)
    }

    /// Checks that the next `length` digits are a complete number.
    #[inline]
    fn ends_number(&self, length: usize) -> Option<()> {
        let ends = matches!(self.rest.get(length)?, b',' | b'}' | b']');
        let canonical = length == 1 || (length > 1 && self.rest[0] != b'0');
        (ends && canonical).then_some(())
    }

    /// The length of the text up to the closing quote. The opening quote has been read.
    #[inline]
    fn quoted(&self) -> Option<usize> {
        let special = |byte: &u8| *byte == b'"' || *byte == b'\\' || *byte < b' ';
        let length = self.rest.iter().position(special)?;
        (self.rest[length] == b'"').then_some(length)
    }

    #[inline]
    fn word(&mut self) -> Option<&'a [u8]> {
        let length = self.quoted()?;
        let word = &self.rest[..length];
        self.rest = &self.rest[length + 1..];
        Some(word)
    }

    #[inline]
    fn text(&mut self) -> Option<Span> {
        let length = self.quoted()?;
        let span = self.span(length)?;
        self.rest = &self.rest[length + 1..];
        Some(span)
    }

    #[inline]
    fn scalar(&mut self) -> Option<Span> {
        if self.literal(b"\"").is_some() {
            return self.text();
        }
        let length = self.rest.iter().position(|byte| !byte.is_ascii_digit())?;
        self.ends_number(length)?;
        self.has_numbers = true;
        let span = self.span(length)?;
        self.rest = &self.rest[length..];
        Some(span)
    }

    #[inline]
    fn side(&mut self) -> Option<Option<Span>> {
        match self.literal(b"null") {
            Some(()) => Some(None),
            None => self.scalar().map(Some),
        }
    }

    #[inline]
    fn value(&mut self, f: Function) -> Option<ScannedValue> {
        if self.literal(b"[").is_none() {
            return self.side().map(|value| value.map_or(ScannedValue::Absent, ScannedValue::One));
        }
        if f == Function::Cas {
            let expected = self.side()?;
            self.literal(b",")?;
            let new = self.side()?;
            self.literal(b"]")?;
            return Some(ScannedValue::Pair(expected, new));
        }
        self.list()
    }

    fn list(&mut self) -> Option<ScannedValue> {
        let begin = self.end - self.rest.len();
        if self.literal(b"]").is_none() {
            self.scalar()?;
            while self.literal(b"]").is_none() {
                self.literal(b",")?;
                self.scalar()?;
            }
        }
        let end = self.end - self.rest.len() - 1;
        Span::new(begin, end).map(ScannedValue::List)
    }
}
