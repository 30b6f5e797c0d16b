//! Hands each event to what interprets it: as a transaction, or as an operation on a single key.

use super::error::ParseError;
use super::fields::Fields;
use super::form::Form;
use super::operation::{Interpreter, Parsed};
use super::syntax::Syntax;
use super::transaction::TransactionReader;
use super::{Summary, json};
use crate::history::Event;

/// What is known from the events of a file so far.
#[derive(Debug, Default)]
pub(super) struct Events {
    pub(super) interpreter: Interpreter,
    /// Gets each event before the interpreter; `None` if transactions are refused.
    pub(super) transactions: Option<TransactionReader>,
    pub(super) summary: Summary,
}

impl Events {
    /// Interprets the map or valid JSON value that is all of `text`, at offset `at`. `None` if it was taken as a transaction.
    pub(super) fn of_text<'a>(
        &mut self,
        line: u64,
        syntax: Syntax,
        text: &'a str,
        at: usize,
    ) -> Result<Option<Parsed<'a>>, ParseError> {
        if let Some(transactions) = &mut self.transactions
            && !self.interpreter.has_invalid_text
            && transactions.take_plain(line, syntax, text, at)?
        {
            self.summary.events += 1;
            return Ok(None);
        }
        let fields = match syntax {
            Syntax::Edn => Fields::of(&Form::map(syntax, text, at))?,
            Syntax::Json => json::fields(text, at)?,
        };
        self.of_fields(line, &fields)
    }

    /// Interprets the fields of an event. `None` if it was taken as a transaction.
    pub(super) fn of_fields<'a>(
        &mut self,
        line: u64,
        fields: &Fields<'a>,
    ) -> Result<Option<Parsed<'a>>, ParseError> {
        if let Some(transactions) = &mut self.transactions
            && transactions.take(line, fields, self.interpreter.has_invalid_text, &mut self.summary)?
        {
            return Ok(None);
        }
        self.interpreter.event(fields).map(Some)
    }

    /// Counts an operation on a single key, if there is one, and passes it on.
    pub(super) fn pass_on<E>(
        &mut self,
        line: u64,
        parsed: Option<Parsed<'_>>,
        take: &mut impl FnMut(u64, Event<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        parsed.map_or(Ok(()), |parsed| self.interpreter.pass_on(line, parsed, &mut self.summary, take))
    }
}
