//! Parses `history.jsonl`: one event per line, as [`record::Event`] is serialised.
//!
//! The faster parser in `scan` handles lines in exactly that form. This one uses `serde_json` and handles all other lines, for example
//! with fields in another order, whitespace, escapes or unknown fields. Both return the same result for the same line.

use std::borrow::Cow;

use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use super::error::{ParseError, excerpt};
use super::{Parsed, ParsedEvent, in_any_case};
use crate::history::event::kind_named;
use crate::history::{Function, Value, scalar};

/// The raw fields of an event.
///
/// Go capitalises names by default, and a program may name only some of its fields itself. Those that every history has are therefore read in
/// either spelling, each by itself. The others are not, because programs use the same words for something else: an `Index` may number the
/// events.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Line<'a> {
    #[serde(borrow, deserialize_with = "present")]
    process: Option<&'a RawValue>,
    #[serde(borrow, rename = "type", deserialize_with = "present")]
    kind: Option<&'a RawValue>,
    #[serde(borrow, deserialize_with = "present")]
    f: Option<&'a RawValue>,
    #[serde(borrow, deserialize_with = "present")]
    key: Option<&'a RawValue>,
    #[serde(borrow, deserialize_with = "present")]
    value: Option<&'a RawValue>,
    #[serde(borrow, deserialize_with = "present")]
    time: Option<&'a RawValue>,
    #[serde(borrow)]
    index: Option<&'a RawValue>,
    #[serde(borrow)]
    term: Option<&'a RawValue>,
    #[serde(borrow)]
    node: Option<&'a RawValue>,
    #[serde(borrow)]
    error: Option<&'a RawValue>,
    #[serde(borrow, rename = "Process")]
    capitalised_process: Option<&'a RawValue>,
    #[serde(borrow, rename = "Type")]
    capitalised_kind: Option<&'a RawValue>,
    #[serde(borrow, rename = "F")]
    capitalised_f: Option<&'a RawValue>,
    #[serde(borrow, rename = "Key")]
    capitalised_key: Option<&'a RawValue>,
    #[serde(borrow, rename = "Value")]
    capitalised_value: Option<&'a RawValue>,
    #[serde(borrow, rename = "Time")]
    capitalised_time: Option<&'a RawValue>,
}

/// A field that may be `null`. It is not missing then, so its other spelling does not count.
fn present<'a, D: Deserializer<'a>>(field: D) -> Result<Option<&'a RawValue>, D::Error> {
    <&'a RawValue>::deserialize(field).map(Some)
}

impl<'a> Line<'a> {
    /// Parses a line. Fields that were only there in capitals are then in their usual places.
    fn of(text: &'a str) -> serde_json::Result<Line<'a>> {
        let line: Line<'a> = serde_json::from_str(text)?;
        let is_usual = line.process.is_some() && line.kind.is_some() && line.f.is_some();
        // Beside the usual names, a date is what some programs add to each line.
        let time = line
            .capitalised_time
            .filter(|time| !is_usual || !time.get().starts_with('"'));
        let not_null = |part: &&RawValue| part.get() != "null";
        Ok(Line {
            process: line.process.or(line.capitalised_process),
            kind: line.kind.or(line.capitalised_kind),
            f: line.f.or(line.capitalised_f),
            key: line.key.or(line.capitalised_key).filter(not_null),
            value: line.value.or(line.capitalised_value).filter(not_null),
            time: line.time.or(time).filter(not_null),
            ..line
        })
    }
}

/// A field without which there is no event.
fn required<'a>(line: &str, name: &str, part: Option<&'a RawValue>) -> Result<&'a RawValue, ParseError> {
    part.ok_or_else(|| {
        // It is missing where the event ends.
        let at = line.trim_end().len().saturating_sub(1);
        ParseError::new(at, format!("invalid event: missing field `{name}`"))
    })
}

/// Parses an event.
pub(super) fn parse(line: &str) -> Result<Parsed<'_>, ParseError> {
    let parts = Line::of(line).map_err(|error| ParseError::json(line, "event", &error))?;
    let process = required(line, "process", parts.process)?;
    let kind = required(line, "type", parts.kind)?;
    let function = required(line, "f", parts.f)?;
    // Fields are slices of the line, so pointers give their offset.
    let at = |part: &RawValue| part.get().as_ptr() as usize - line.as_ptr() as usize;
    let expected = |part: &RawValue, expected: &str| {
        let problem = format!("expected {expected}, found {}", excerpt(part.get()));
        ParseError::new(at(part), problem)
    };
    let number = |part: &RawValue| {
        let number = part.get().parse::<u64>().ok();
        number.ok_or_else(|| expected(part, "a non-negative integer"))
    };
    let text = |part| untyped(part).ok_or_else(|| expected(part, "a string or number"));
    let key = |part| marked(part).ok_or_else(|| expected(part, "a string or number"));

    if text(process)? == "nemesis" {
        return Ok(Parsed::Nemesis);
    }
    let one_of = || expected(kind, "\"invoke\", \"ok\", \"fail\" or \"info\"");
    let f = super::function(&text(function)?).map_err(|problem| ParseError::new(at(function), problem))?;
    let value = match parts.value {
        None => Value::Absent,
        Some(part) => value(f, part).map_err(|what| expected(part, what))?,
    };
    Ok(Parsed::Event(ParsedEvent {
        process: number(process)?,
        kind: in_any_case(&text(kind)?, kind_named).ok_or_else(one_of)?,
        f,
        key: parts.key.map(key).transpose()?.unwrap_or_default(),
        value,
        time: parts.time.map(number).transpose()?,
        index: parts.index.map(number).transpose()?,
        term: parts.term.map(number).transpose()?,
        node: parts.node.map(text).transpose()?,
        error: parts.error.map(text).transpose()?,
    }))
}

/// The text of a string, or the source text of a number or boolean.
fn untyped(part: &RawValue) -> Option<Cow<'_, str>> {
    #[derive(Deserialize)]
    struct Text<'a>(#[serde(borrow)] Cow<'a, str>);

    match part.get().bytes().next()? {
        b'"' => serde_json::from_str(part.get()).ok().map(|Text(text)| text),
        b'[' | b'{' | b'n' => None,
        _ => Some(Cow::Borrowed(part.get())),
    }
}

/// A key or value with its type.
fn marked(part: &RawValue) -> Option<Cow<'_, str>> {
    let text = untyped(part)?;
    Some(if part.get().starts_with('"') {
        scalar::text(text)
    } else {
        scalar::json_literal(&text).into()
    })
}

/// Parses the value of an event. The error says what was expected.
fn value(f: Function, part: &RawValue) -> Result<Value<'_>, &'static str> {
    if let Some(text) = marked(part) {
        return Ok(Value::One(text));
    }
    const EXPECTED: &str = "a value, a list of values or null";
    let elements: Vec<Option<&RawValue>> = serde_json::from_str(part.get()).map_err(|_| EXPECTED)?;
    if f != Function::Cas {
        let elements = elements.into_iter().map(|element| element.and_then(marked));
        return elements.collect::<Option<_>>().map(Value::List).ok_or(EXPECTED);
    }
    match elements[..] {
        [expected, new] => Ok(Value::Pair(side(expected)?, side(new)?)),
        _ => Err("[expected, new]"),
    }
}

fn side(part: Option<&RawValue>) -> Result<Option<Cow<'_, str>>, &'static str> {
    part.map(|part| marked(part).ok_or("a value or null")).transpose()
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use proptest::prelude::*;
    use record::{Event, EventKind};

    use super::super::scan::scan;
    use super::*;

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
        let asked = (
            prop::sample::select(&KINDS[..]),
            prop::sample::select(&[Read, Write, Cas, Delete][..]),
        );
        let text = || prop::option::of("[ -~ä\\n]{0,4}");
        let answer = (
            prop::option::of(any::<u64>()),
            text(),
            prop::option::of(any::<u64>()),
            text(),
        );
        (
            any::<u64>(),
            asked,
            "[a-zä\"\\t]{0,4}",
            value(),
            any::<u64>(),
            answer,
        )
            .prop_map(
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
        match parse(line) {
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
                // Lists with `null` are left to the parser, which rejects them.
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
