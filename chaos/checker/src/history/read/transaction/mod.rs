//! Turns the fields of an event into a transaction, in the same way for all formats.
//!
//! Only the type is required. The steps are the `value`, as in Jepsen's `[[:append 1 2] [:r 1 nil]]`, or the `steps` of our own
//! `transactions.jsonl`.

mod split;

use std::char::REPLACEMENT_CHARACTER;

use record::EventKind;
use record::text_file::INVALID_TEXT;
use record::transaction::Schema;

use super::Summary;
use super::clock::{Clock, ClockSource};
use super::error::ParseError;
use super::fields::Fields;
use super::form::{Form, Kind};
use super::operation::{in_any_case, is_nemesis, is_transaction};
use super::syntax::Syntax;
use crate::history::event::kind_named;
use crate::history::transactions::{Builder, Event, Given, History, InvalidEvent, Symbols};

const A_STEP: &str = "a step such as [:append key element], [:w key value] or [:r key nil]";

/// What the events of a file are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::history) enum Content {
    /// The first event of a client decides.
    Unknown,
    Operations,
    Transactions,
}

/// Reads the transactions of a file into a history.
#[derive(Debug)]
pub(super) struct TransactionReader {
    content: Content,
    builder: Builder,
    clock: Clock,
    event: Event,
    /// What the first transaction says about all; `None` before it.
    style: Option<Style>,
}

#[derive(Debug, Clone, Copy)]
struct Style {
    has_processes: bool,
    /// Whether events are those of our own `transactions.jsonl`.
    is_ours: bool,
}

impl TransactionReader {
    pub(super) fn new(content: Content) -> TransactionReader {
        TransactionReader {
            content,
            builder: Builder::default(),
            clock: Clock::default(),
            event: Event::default(),
            style: None,
        }
    }

    /// Reserves memory for a history that is `whole / part` times as long as the events so far.
    pub(super) fn expect(&mut self, part: u64, whole: u64) {
        self.builder.expect(part, whole);
    }

    /// Takes the event that is all of `text`, if it is a transaction that needs no parser. `at` is its offset, for errors.
    #[inline]
    pub(super) fn take_plain(
        &mut self,
        line: u64,
        syntax: Syntax,
        text: &str,
        at: usize,
    ) -> Result<bool, ParseError> {
        let Some(style) = self.style else {
            return Ok(false);
        };
        let event = &mut self.event;
        let is_plain = split::split(syntax, text, style.is_ours, event, self.builder.symbols()).is_some();
        if !is_plain || !self.clock.accepts(event.time) {
            return Ok(false);
        }
        event.time = self.clock.accepted(event.process.into(), event.kind, event.time);
        self.add(line, at).map(|()| true)
    }

    /// Takes the next event, unless it belongs to a history of operations on single keys.
    pub(super) fn take(
        &mut self,
        line: u64,
        fields: &Fields<'_>,
        has_invalid_text: bool,
        summary: &mut Summary,
    ) -> Result<bool, ParseError> {
        let has_steps = has_steps(fields);
        if is_fault(fields, has_steps) && self.content != Content::Operations {
            summary.nemesis += 1;
            return Ok(true);
        }
        if self.content == Content::Unknown {
            self.content = if has_steps { Content::Transactions } else { Content::Operations };
        }
        let mixed = |what: &str| {
            let problem = format!("this history mixes transactions with other operations: {what}");
            Err(ParseError::new(fields.at, problem))
        };
        match self.content {
            Content::Operations if has_steps && !is_fault(fields, has_steps) => {
                return mixed("this is a transaction, and the events before it are not");
            }
            Content::Operations | Content::Unknown => return Ok(false),
            Content::Transactions if has_steps || may_lack_steps(fields) => {}
            Content::Transactions if self.style.is_some() => return mixed("this is no transaction"),
            Content::Transactions => {
                let problem = "expected a transaction, with a value such as [[:append 1 2] [:r 1 nil]]";
                return Err(ParseError::new(fields.at, problem));
            }
        }
        let values = [fields.process, fields.value, fields.steps].into_iter().flatten();
        let mut invalid =
            values.filter(|form| has_invalid_text && form.source.contains(REPLACEMENT_CHARACTER));
        if let Some(form) = invalid.next() {
            return Err(ParseError::new(form.at, INVALID_TEXT));
        }
        self.parse(fields)?;
        self.add(line, fields.at)?;
        summary.events += 1;
        Ok(true)
    }

    /// The history; `None` if the file has operations on single keys, or nothing that shows what it is.
    pub(super) fn finish(self) -> Option<Result<History, InvalidEvent>> {
        (self.content == Content::Transactions).then(|| self.builder.finish(&self.clock.finish()))
    }

    fn add(&mut self, line: u64, at: usize) -> Result<(), ParseError> {
        let added = self.builder.take(line, &self.event);
        added.map_err(|invalid| ParseError::new(at, invalid.problem))
    }

    fn parse(&mut self, fields: &Fields<'_>) -> Result<(), ParseError> {
        let kind = fields.required("type", fields.kind)?;
        let syntax = kind.syntax;
        let kind = in_any_case(kind.name(), kind_named)
            .ok_or_else(|| kind.unexpected("invoke, ok, fail or info"))?;
        let process = fields.process.and_then(Form::present);
        let style = *self.style.get_or_insert(Style {
            has_processes: process.is_some(),
            is_ours: fields.steps.is_some() && fields.value.is_none() && fields.schema.is_some(),
        });
        if style.has_processes {
            fields.required("process", process)?;
        }
        if style.is_ours {
            let schema = fields.required("schema", fields.schema)?;
            let version = schema.number().ok_or_else(|| schema.unexpected("a number"))?;
            Schema::try_from(version).map_err(|problem| ParseError::new(schema.at, problem))?;
            self.builder.set_of_run();
        }
        let (event, symbols) = (&mut self.event, self.builder.symbols());
        event.clear();
        event.kind = kind;
        if let Some(process) = process {
            event.process = match process.number().or_else(|| process.name().parse().ok()) {
                Some(number) => symbols.of_number(number),
                None => symbols.of_text(process.name()),
            };
        }
        if let Some(node) = fields.node.and_then(Form::present) {
            event.node = symbols.of_text(&node.display_text());
        }
        event.index = fields.index.and_then(|index| index.number());
        event.is_final = fields.is_final.is_some_and(|flag| flag.source == "true");
        let value = fields.value.or(fields.steps).and_then(Form::present);
        // Clients may put an error in place of the steps of a transaction that was not acknowledged.
        let is_needed = matches!(kind, EventKind::Invoke | EventKind::Ok);
        if let Some(value) = value.filter(|value| is_needed || is_transaction(value)) {
            steps(&value, event, symbols)?;
        }
        let is_numbered = event.index.is_some() || kind != EventKind::Invoke;
        let clock_source = match syntax {
            _ if style.is_ours => ClockSource::Times,
            Syntax::Json if style.has_processes && !is_numbered => ClockSource::Either,
            Syntax::Json | Syntax::Edn => ClockSource::Order,
        };
        event.time = self.clock.time(clock_source, event.process.into(), kind, fields)?;
        Ok(())
    }
}

/// Whether an event is certainly that of a transaction. Some tests name the function after the steps, such as `:read`.
fn has_steps(fields: &Fields<'_>) -> bool {
    let is_txn = fields.f.is_some_and(|f| f.name().eq_ignore_ascii_case("txn"));
    let is_bare =
        fields.f.is_none() && fields.value.or(fields.steps).is_some_and(|steps| steps.source == "[]");
    is_txn || is_bare || fields.value.or(fields.steps).as_ref().is_some_and(is_transaction)
}

/// Whether an event without steps may still be that of a transaction.
fn may_lack_steps(fields: &Fields<'_>) -> bool {
    let kind = fields.kind.and_then(|kind| in_any_case(kind.name(), kind_named));
    fields.f.is_none() || matches!(kind, Some(EventKind::Fail | EventKind::Info))
}

/// Whether an event is one of the nemesis. The function `txn` is unknown to [`is_nemesis`], but shows a client.
fn is_fault(fields: &Fields<'_>, has_steps: bool) -> bool {
    match fields.process.and_then(Form::present) {
        Some(process) if has_steps => process.name().eq_ignore_ascii_case("nemesis"),
        Some(_) => is_nemesis(fields),
        None => !has_steps && fields.f.is_some() && fields.kind.is_some_and(|kind| kind.name() == "info"),
    }
}

/// Adds the steps in a value to an event.
fn steps(value: &Form<'_>, event: &mut Event, symbols: &mut Symbols) -> Result<(), ParseError> {
    if value.kind != Kind::Sequence {
        return Err(value.unexpected("the steps of a transaction, such as [[:append 1 2] [:r 1 nil]]"));
    }
    let mut all = value.forms();
    while let Some(step) = all.next()? {
        if step.kind != Kind::Sequence {
            return Err(step.unexpected(A_STEP));
        }
        let mut parts = step.forms();
        let (Some(function), Some(key), operand, None) =
            (parts.next()?, parts.next()?, parts.next()?, parts.next()?)
        else {
            return Err(step.unexpected(A_STEP));
        };
        let mut symbol = |form: Form<'_>| form.marked().map(|marked| symbols.of_marked(&marked));
        let key = symbol(key)?;
        let given = match (in_any_case(function.name(), Function::named), operand.and_then(Form::present)) {
            (Some(Function::Append), Some(element)) => Given::Append(symbol(element)?),
            (Some(Function::Write), Some(value)) => Given::Write(symbol(value)?),
            (Some(Function::Read), None) => Given::Nil,
            (Some(Function::Read), Some(list)) if list.kind == Kind::Sequence => {
                let (begin, mut elements) = (event.elements.len(), list.forms());
                while let Some(element) = elements.next()? {
                    event.elements.push(symbol(element)?);
                }
                Given::List(begin..event.elements.len())
            }
            (Some(Function::Read), Some(value)) => Given::Value(symbol(value)?),
            (None, _) | (Some(Function::Append | Function::Write), None) => {
                return Err(step.unexpected(A_STEP));
            }
        };
        event.steps.push((key, given));
    }
    Ok(())
}

/// The function of a step.
#[derive(Debug, Clone, Copy)]
enum Function {
    Append,
    Write,
    Read,
}

impl Function {
    #[inline]
    fn named(name: &str) -> Option<Function> {
        match name {
            "append" => Some(Function::Append),
            "w" | "write" => Some(Function::Write),
            "r" | "read" => Some(Function::Read),
            _ => None,
        }
    }
}
