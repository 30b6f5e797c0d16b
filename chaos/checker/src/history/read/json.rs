//! Validates JSON, and splits what is not one event per line: an array of events, or pretty-printed events.
//!
//! The faster parsers in `scan` and `split` handle the usual lines. All others come here, for example those with escapes or nested
//! values. All ways give the same event for the same line.

use std::borrow::Cow;

use serde::de::IgnoredAny;
use serde_json::Deserializer;

use super::error::{ParseError, excerpt};
use super::fields::Fields;
use super::form::Form;
use super::syntax::Syntax;

/// The fields of the event in a line.
pub(super) fn line(text: &str) -> Result<Fields<'_>, ParseError> {
    validate(text)?;
    let value = text.trim_ascii_start();
    fields(value.trim_ascii_end(), text.len() - value.len())
}

/// The fields of a valid value at an offset.
pub(super) fn fields(value: &str, at: usize) -> Result<Fields<'_>, ParseError> {
    if !value.starts_with('{') {
        let problem = format!("expected an event, which is an object, found {}", excerpt(value));
        return Err(ParseError::new(at, problem));
    }
    Fields::of(&Form::map(Syntax::Json, value, at))
}

/// Checks that a text is one value.
pub(super) fn validate(text: &str) -> Result<(), ParseError> {
    let parse = |text: &str| serde_json::from_str::<IgnoredAny>(text);
    match parse(text).or_else(|_| parse(&replace_non_finite(text))) {
        Ok(_) => Ok(()),
        Err(error) => Err(ParseError::json(text, &error)),
    }
}

/// Whether a line ends with the closing brace of its event, and not with that of a value in it.
pub(super) fn is_closed(text: &str) -> bool {
    let is_truncated = serde_json::from_str::<IgnoredAny>(text).is_err_and(|error| error.is_eof());
    text.trim_end().ends_with('}') && !is_truncated
}

/// The length of the value at the start of a text, if it is valid.
pub(super) fn value_length(text: &str) -> Option<usize> {
    let mut values = Deserializer::from_str(text).into_iter::<IgnoredAny>();
    values.next()?.ok().map(|_| values.byte_offset())
}

/// Replaces Python's `NaN` and `Infinity` with valid JSON of the same length, for validation.
pub(super) fn replace_non_finite(text: &str) -> Cow<'_, str> {
    let mut text = Cow::Borrowed(text);
    for (word, value) in [("NaN", "[ ]"), ("-Infinity", "[       ]"), ("Infinity", "[      ]")] {
        if text.contains(word) {
            text = text.replace(word, value).into();
        }
    }
    text
}

/// An iterator over the values in a text.
pub(super) struct JsonValues<'a> {
    text: &'a str,
    at: usize,
    in_array: bool,
    /// Whether the text ended within a value or before the end of its array.
    pub(super) is_cut_short: bool,
}

impl<'a> JsonValues<'a> {
    pub(super) fn of(text: &'a str) -> JsonValues<'a> {
        let begin = text.len() - text.trim_start().len();
        let in_array = text[begin..].starts_with('[');
        JsonValues { text, at: begin + usize::from(in_array), in_array, is_cut_short: false }
    }

    /// The start and end of the next value; `None` at the end.
    pub(super) fn next(&mut self) -> Result<Option<(usize, usize)>, ParseError> {
        match self.peek() {
            None => {
                self.is_cut_short |= self.in_array;
                return Ok(None);
            }
            Some(b']') if self.in_array => {
                self.at += 1;
                self.in_array = false;
                return match self.peek() {
                    None => Ok(None),
                    Some(_) => Err(ParseError::new(self.at, "expected nothing after the array of events")),
                };
            }
            Some(_) => {}
        }
        let begin = self.at;
        let mut values = Deserializer::from_str(&self.text[begin..]).into_iter::<IgnoredAny>();
        match values.next() {
            Some(Ok(_)) => {
                let end = begin + values.byte_offset();
                self.at = end;
                self.end_of_value()?;
                Ok(Some((begin, end)))
            }
            Some(Err(error)) if !error.is_eof() => {
                let error = ParseError::json(&self.text[begin..], &error);
                Err(ParseError::new(begin + error.at, error.problem))
            }
            _ => {
                self.is_cut_short = true;
                Ok(None)
            }
        }
    }

    fn end_of_value(&mut self) -> Result<(), ParseError> {
        match self.peek() {
            Some(b',') if self.in_array => self.at += 1,
            Some(byte) if self.in_array && byte != b']' => {
                return Err(ParseError::new(self.at, "expected a comma or the end of the array"));
            }
            _ => {}
        }
        Ok(())
    }

    /// The next byte that is not whitespace.
    fn peek(&mut self) -> Option<u8> {
        self.at = self.text.len() - self.text[self.at..].trim_start().len();
        self.text.as_bytes().get(self.at).copied()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use record::{Event, EventKind};

    use super::super::operation::{Interpreter, Parsed};
    use super::super::scan::scan;

    /// Values with and without escapes.
    fn value() -> impl Strategy<Value = record::Value> {
        let text = || "[a-z0-9ä\"\\\\\\n/]{0,5}";
        prop_oneof![
            Just(record::Value::Absent),
            text().prop_map(record::Value::One),
            (prop::option::of(text()), prop::option::of(text())).prop_map(|(a, b)| record::Value::Pair(a, b)),
        ]
    }

    fn event() -> impl Strategy<Value = Event> {
        const KINDS: [EventKind; 4] = [EventKind::Invoke, EventKind::Ok, EventKind::Fail, EventKind::Info];
        use record::Function::{Cas, Delete, Read, Write};
        let asked = (prop::sample::select(&KINDS[..]), prop::sample::select(&[Read, Write, Cas, Delete][..]));
        let text = || prop::option::of("[ -~ä\\n]{0,4}");
        let answer = (prop::option::of(any::<u64>()), text(), prop::option::of(any::<u64>()), text());
        (any::<u64>(), asked, "[a-zä\"\\t]{0,4}", value(), any::<u64>(), answer).prop_map(
            |(process, (kind, f), key, value, time, (index, node, term, error))| Event {
                process,
                kind,
                f,
                key,
                value,
                time,
                index,
                node,
                term,
                error,
            },
        )
    }

    /// Compares a scanned event with the parsed one.
    fn same(scanned: &crate::history::Event<'_>, line: &str) -> Result<(), TestCaseError> {
        match super::line(line).and_then(|fields| Interpreter::default().event(&fields)) {
            Ok(Parsed::Event(parsed)) => {
                let same = parsed.with_event(|event| *scanned == event);
                prop_assert!(same, "{:?} for {}", scanned, line);
                Ok(())
            }
            other => Err(TestCaseError::fail(format!("{other:?} for {line}"))),
        }
    }

    proptest! {
        #![proptest_config(testkit::properties(256))]

        #[test]
        fn scanner_and_parser_agree_on_serialised_events(event in event()) {
            let line = serde_json::to_string(&event).unwrap();
            let Some(scanned) = scan(&line, 0, line.len()) else {
                // Lists with `null` are left to the parser.
                let listed = event.f != record::Function::Cas && matches!(event.value, record::Value::Pair(..));
                prop_assert!(line.contains('\\') || listed, "not scanned: {}", line);
                return Ok(());
            };
            scanned.with_event(&line, |event| same(&event, &line))?;
        }

        /// If the scanner accepts a line with one changed byte, the parser returns the same event.
        #[test]
        fn the_scanner_accepts_nothing_that_the_parser_rejects(event in event(), at: prop::sample::Index, byte in " -~") {
            let mut line = serde_json::to_string(&event).unwrap();
            let at = at.index(line.len());
            if line.is_char_boundary(at) && line.is_char_boundary(at + 1) {
                line.replace_range(at..at + 1, &byte);
            }
            if let Some(scanned) = scan(&line, 0, line.len()) {
                scanned.with_event(&line, |event| same(&event, &line))?;
            }
        }
    }
}
