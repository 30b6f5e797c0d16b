//! Turns the fields of an event into an [`Event`], in the same way for all formats.
//!
//! Only the process, type, function, key and value can make an event invalid, and the time where it is the clock. [`KeyValueDecoder`]
//! finds the key and the value, and [`Clock`] the time.
//!
//! Events of `nemesis` are skipped, and so are `info` events of other named processes with an unknown function. Messages number the named
//! processes from 1000000000000 on. Without a field `key`, a failed `cas` found another value than expected if its error is
//! `did-not-succeed`, or if it has none although the history has errors and all failures of other functions have one.

use std::borrow::Cow;
use std::char::REPLACEMENT_CHARACTER;
use std::collections::HashMap;

use record::text_file::INVALID_TEXT;
use record::{EventKind, Nanos};

use super::Summary;
use super::clock::{Clock, ClockSource};
use super::error::{ParseError, excerpt};
use super::fields::Fields;
use super::form::{Form, Kind};
use super::key_value::{KeyValueDecoder, side, without_key};
use super::plain::{PlainEvent, Source};
use crate::history::event::kind_named;
use crate::history::{Event, Function, Value};

/// The first number that is assigned to a process with a name. It is above the numbers of other processes.
const NAMED_PROCESSES_FROM: u64 = 1_000_000_000_000;

/// The maximum number of events that are buffered until one shows whether values are `[key value]`. At the limit, that form is assumed.
const HELD_EVENTS_MAX: usize = 10_000;

/// The error for transactions.
const TRANSACTIONS: &str = "transactions are not supported here, since every operation must be on a single object; check them with \
`chaos check --isolation`, or read them with `transactions::load`";

/// What is known about a history from its events so far.
#[derive(Debug, Default)]
pub(super) struct Interpreter {
    pub(super) decoder: KeyValueDecoder,
    /// Whether U+FFFD may stand for bytes that are not UTF-8. It would make different values equal.
    pub(super) has_invalid_text: bool,
    clock: Clock,
    names: HashMap<String, u64>,
    /// Whether `index` is the number of the event; `None` before the first one.
    is_numbered: Option<bool>,
    /// Whether the first function is named as in porcupine's key-value text.
    has_porcupine_names: Option<bool>,
    /// Events with their lines, while it is uncertain whether they have keys.
    held: Vec<(u64, ParsedEvent<'static>)>,
}

/// The conventions of a whole history.
#[derive(Debug, Default)]
pub(in crate::history) struct Conventions {
    /// Whether events have a field for the key. Jepsen's events have none.
    pub(in crate::history) has_key_field: bool,
    /// Whether events have a key field, and the history begins with `get` or `put`.
    pub(in crate::history) is_like_porcupine: bool,
    /// The start and end of every operation, if they differ from the times of its events.
    pub(in crate::history) times: Vec<(Nanos, Nanos)>,
}

/// The content of a line or map.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Parsed<'a> {
    Event(ParsedEvent<'a>),
    /// An event of the nemesis: an injected fault.
    Nemesis,
}

/// An event with a marked key and marked values. It owns the strings that are not in the text as they are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ParsedEvent<'a> {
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

impl Interpreter {
    /// Interprets the next event.
    pub(super) fn event<'a>(&mut self, fields: &Fields<'a>) -> Result<Parsed<'a>, ParseError> {
        if is_nemesis(fields) {
            return Ok(Parsed::Nemesis);
        }
        if self.has_invalid_text
            && let Some(form) = [fields.process, fields.key, fields.value]
                .iter()
                .flatten()
                .find(|form| form.source.contains(REPLACEMENT_CHARACTER))
        {
            return Err(ParseError::new(form.at, INVALID_TEXT));
        }
        if let Some(value) = fields.value.filter(is_transaction) {
            return Err(ParseError::new(value.at, TRANSACTIONS));
        }
        let process = self.process(&fields.required("process", fields.process)?)?;
        let kind = fields.required("type", fields.kind)?;
        let kind = in_any_case(kind.name(), kind_named)
            .ok_or_else(|| kind.unexpected("invoke, ok, fail or info"))?;
        let name = fields.required("f", fields.f)?;
        let f = match function(&name)? {
            Function::Write if fields.delete.is_some_and(|flag| flag.source == "true") => Function::Delete,
            f => f,
        };
        if (f, kind) == (Function::Write, EventKind::Invoke) {
            fields.required("value", fields.value)?;
        }
        self.has_porcupine_names.get_or_insert_with(|| matches!(name.name(), "get" | "put"));
        let key_value = self.decoder.of(process, kind, f, fields)?;
        let is_ours = fields.is_json() && self.decoder.has_key_field;
        let is_numbered = *self.is_numbered.get_or_insert_with(|| {
            let has_number = kind == EventKind::Invoke && fields.index.and_then(Form::present).is_some();
            !fields.is_json() || (has_number && !is_ours)
        });
        let clock_source = match (is_ours, is_numbered) {
            (true, _) => ClockSource::Times,
            (false, true) => ClockSource::Order,
            (false, false) => ClockSource::Either,
        };
        let found = fields.found.filter(|_| is_numbered && kind == EventKind::Fail);
        let index = fields.index.filter(|_| !is_numbered).or(fields.raft_index);
        let display_text =
            |field: Option<Form<'a>>| field.and_then(Form::present).map(|form| form.display_text());
        Ok(Parsed::Event(ParsedEvent {
            process,
            kind,
            f,
            key: key_value.key,
            value: match (key_value.value, found) {
                (Value::Pair(_, new), Some(found)) => Value::Pair(side(found)?, new),
                (value, _) => value,
            },
            time: self.clock.time(clock_source, process, kind, fields)?,
            // Clients may use these names for other purposes, so values of other types are ignored.
            index: index.and_then(|index| index.number()),
            term: fields.term.and_then(|term| term.number()),
            node: display_text(fields.node),
            error: display_text(fields.error).or(key_value.error).or_else(|| display_text(fields.exception)),
        }))
    }

    /// Interprets the next event as [`Interpreter::event`] would, if the events before it have settled all conventions and it is valid.
    /// Otherwise nothing changes.
    #[inline]
    pub(super) fn plain_event<'a>(&mut self, plain: &PlainEvent, source: Source<'a>) -> Option<Event<'a>> {
        let is_numbered = self.is_numbered?;
        if self.has_invalid_text || !self.clock.accepts(plain.time) {
            return None;
        }
        let (key, mut value) = self.decoder.of_plain(plain, source)?;
        if let Some(found) = plain.found.filter(|_| is_numbered && plain.kind == EventKind::Fail)
            && let Value::Pair(expected, _) = &mut value
        {
            *expected = source.present(found).map(Cow::Borrowed);
        }
        Some(Event {
            process: plain.process,
            kind: plain.kind,
            f: plain.f,
            key,
            value,
            time: self.clock.accepted(plain.process, plain.kind, plain.time),
            index: plain.index.filter(|_| !is_numbered).or(plain.raft_index),
            term: plain.term,
            node: plain.node.map(|node| node.of(source.text)),
            error: plain.error.map(|error| error.of(source.text)),
        })
    }

    /// Counts an event and passes it on, as soon as its key is certain.
    pub(super) fn pass_on<E>(
        &mut self,
        line: u64,
        parsed: Parsed<'_>,
        summary: &mut Summary,
        take: &mut impl FnMut(u64, Event<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        let Parsed::Event(event) = parsed else {
            summary.nemesis += 1;
            return Ok(());
        };
        summary.events += 1;
        if self.decoder.is_uncertain && self.held.len() < HELD_EVENTS_MAX {
            self.held.push((line, event.into_owned()));
            return Ok(());
        }
        self.release(take)?;
        event.with_event(|event| take(line, event))
    }

    /// Passes on the events that were held back. They were taken for `[key value]`, which stands unless an event has refuted it.
    pub(super) fn release<E>(
        &mut self,
        take: &mut impl FnMut(u64, Event<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        self.decoder.is_uncertain = false;
        for (line, mut event) in self.held.drain(..) {
            if self.decoder.keyed == Some(false) {
                event.value = without_key(event.kind, std::mem::take(&mut event.key), event.value);
            }
            event.with_event(|event| take(line, event))?;
        }
        Ok(())
    }

    /// Whether a line in the form of our own writer can be used as scanned, without interpretation.
    #[inline]
    pub(super) fn takes_scanned(&self) -> bool {
        self.clock.is_times() && !self.decoder.is_versioned()
    }

    /// The conventions, after the last event.
    pub(super) fn finish(self) -> Conventions {
        let has_key_field = self.decoder.has_key_field;
        Conventions {
            has_key_field,
            is_like_porcupine: has_key_field && self.has_porcupine_names == Some(true),
            times: self.clock.finish(),
        }
    }

    fn process(&mut self, form: &Form<'_>) -> Result<u64, ParseError> {
        if let Some(number) = form.number().or_else(|| form.name().parse().ok()) {
            return Ok(number);
        }
        let is_symbol = form.kind == Kind::Atom && form.source.starts_with(char::is_alphabetic);
        if !is_symbol && !matches!(form.kind, Kind::Keyword | Kind::Text) {
            return Err(form.unexpected("a non-negative integer or a name"));
        }
        let next = NAMED_PROCESSES_FROM + self.names.len() as u64;
        Ok(*self.names.entry(form.name().to_owned()).or_insert(next))
    }
}

impl ParsedEvent<'_> {
    pub(super) fn with_event<T>(self, take: impl FnOnce(Event<'_>) -> T) -> T {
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

    fn into_owned(self) -> ParsedEvent<'static> {
        let owned = |text: Cow<'_, str>| Cow::Owned(text.into_owned());
        ParsedEvent {
            process: self.process,
            kind: self.kind,
            f: self.f,
            key: owned(self.key),
            value: match self.value {
                Value::Absent => Value::Absent,
                Value::One(one) => Value::One(owned(one)),
                Value::Pair(expected, new) => Value::Pair(expected.map(owned), new.map(owned)),
                Value::List(all) => Value::List(all.into_iter().map(owned).collect()),
            },
            time: self.time,
            index: self.index,
            term: self.term,
            node: self.node.map(owned),
            error: self.error.map(owned),
        }
    }
}

/// Whether the event is a fault. A nemesis of another name is recognised by its behaviour: it has no number, and logs `info` events of
/// functions that no data type has.
pub(super) fn is_nemesis(fields: &Fields<'_>) -> bool {
    let Some(process) = fields.process.filter(|process| process.number().is_none()) else {
        return false;
    };
    let is_info = fields.kind.is_some_and(|kind| kind.name() == "info");
    process.name().eq_ignore_ascii_case("nemesis")
        || (is_info && fields.f.is_some_and(|f| function(&f).is_err()))
}

/// Looks up a name in any letter case. Nearly all names are in lower case, so the name is converted only after a miss.
pub(super) fn in_any_case<T>(name: &str, named: impl Fn(&str) -> Option<T>) -> Option<T> {
    named(name).or_else(|| named(&name.to_ascii_lowercase()))
}

fn function(form: &Form<'_>) -> Result<Function, ParseError> {
    in_any_case(form.name(), Function::from_name).ok_or_else(|| {
        let known = Function::ALL.map(Function::as_str).join(", ");
        let problem = match form.name() {
            "txn" => TRANSACTIONS.to_owned(),
            name => format!("unknown function {}; expected one of {known}", excerpt(name)),
        };
        ParseError::new(form.at, problem)
    })
}

/// Whether a value is a transaction such as `[[:r 9 nil] [:w 9 1]]`.
pub(super) fn is_transaction<'a>(value: &Form<'a>) -> bool {
    let first = |form: &Form<'a>| match form.kind {
        Kind::Sequence => form.forms().next().ok().flatten(),
        _ => None,
    };
    let step = first(value).filter(|step| matches!(step.pair(), Ok(None)));
    let function = step.as_ref().and_then(first);
    function.is_some_and(|function| matches!(function.name(), "r" | "w" | "read" | "write" | "append"))
}
