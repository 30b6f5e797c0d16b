//! Splits the event of a transaction in one pass, without an allocation.
//!
//! The splitter accepts the same subset of each syntax as that of single keys. It never reports an error: every doubtful event goes to the
//! full parser.

use record::transaction::Schema;

use super::Function;
use crate::history::event::kind_named;
use crate::history::read::fields::Field;
use crate::history::read::plain::ScalarKind;
use crate::history::read::split::{Splitter, TAGGED};
use crate::history::read::syntax::Syntax;
use crate::history::transactions::{Event, Given, Symbol, Symbols};

/// Fills `event` from a text that is one plain event. `is_ours` says whether it is a line of `transactions.jsonl`.
pub(super) fn split(
    syntax: Syntax,
    text: &str,
    is_ours: bool,
    event: &mut Event,
    symbols: &mut Symbols,
) -> Option<()> {
    u32::try_from(text.len()).ok()?;
    let text = text.trim_ascii_start();
    event.clear();
    match syntax {
        Syntax::Json if text.starts_with('{') => {
            Splitter::<true> { text, at: 1 }.transaction(is_ours, event, symbols)
        }
        Syntax::Json => None,
        Syntax::Edn => {
            let at = ["{", TAGGED].iter().find(|start| text.starts_with(**start))?.len();
            Splitter::<false> { text, at }.transaction(is_ours, event, symbols)
        }
    }
}

impl<const IS_JSON: bool> Splitter<'_, IS_JSON> {
    /// Parses the rest of an event after its opening brace.
    fn transaction(mut self, is_ours: bool, event: &mut Event, symbols: &mut Symbols) -> Option<()> {
        let mut seen = 0;
        self.skip_space();
        loop {
            let field = self.field()?;
            let bit = field.map_or(0, Field::bit);
            if seen & bit != 0 {
                return None;
            }
            seen |= bit;
            match field {
                Some(Field::Process) => event.process = symbols.of_number(self.number()?),
                Some(Field::Kind) => event.kind = kind_named(self.word()?)?,
                Some(Field::F) => (self.word()? == "txn").then_some(())?,
                Some(Field::Value) if !is_ours => self.steps(event, symbols)?,
                Some(Field::Steps) if is_ours => self.steps(event, symbols)?,
                Some(Field::Schema) if is_ours => (self.number()? == Schema::VERSION).then_some(())?,
                // Jepsen writes this for a history that was made without a clock.
                Some(Field::Time | Field::Index) if self.eat_either("-1", "-1") => {}
                Some(Field::Time) => event.time = Some(self.number()?),
                Some(Field::Index) => event.index = Some(self.number()?),
                Some(Field::Final) => event.is_final = self.token()?.1.of(self.text) == "true",
                Some(Field::Node) => {
                    if let Some(node) = self.display_text()? {
                        event.node = symbols.of_text(node.of(self.text));
                    }
                }
                Some(Field::Error | Field::Exception) | None => self.skip_value()?,
                Some(_) => return None,
            }
            if self.is_closed(b'}')? {
                break;
            }
        }
        self.skip_space();
        let steps = if is_ours { Field::Steps.bit() | Field::Schema.bit() } else { Field::Value.bit() };
        let required = Field::Process.bit() | Field::Kind.bit() | steps;
        (seen & required == required && self.at == self.text.len()).then_some(())
    }

    #[inline]
    fn steps(&mut self, event: &mut Event, symbols: &mut Symbols) -> Option<()> {
        let mut is_closed = self.open()?;
        while !is_closed {
            (!self.open()?).then_some(())?;
            let function = Function::named(self.word()?)?;
            (!self.is_closed(b']')?).then_some(())?;
            let key = self.symbol(symbols)?;
            (!self.is_closed(b']')?).then_some(())?;
            let given = match function {
                Function::Append => Given::Append(self.symbol(symbols)?),
                Function::Write => Given::Write(self.symbol(symbols)?),
                Function::Read if self.eat_either("nil", "null") => Given::Nil,
                Function::Read if self.peek()? == b'[' => self.list(&mut event.elements, symbols)?,
                Function::Read => Given::Value(self.symbol(symbols)?),
            };
            event.steps.push((key, given));
            self.is_closed(b']')?.then_some(())?;
            is_closed = self.is_closed(b']')?;
        }
        Some(())
    }

    #[inline]
    fn list(&mut self, elements: &mut Vec<Symbol>, symbols: &mut Symbols) -> Option<Given> {
        let begin = elements.len();
        let mut is_closed = self.open()?;
        while !is_closed {
            elements.push(self.symbol(symbols)?);
            is_closed = self.is_closed(b']')?;
        }
        Some(Given::List(begin..elements.len()))
    }

    /// Advances into a vector, and returns whether it is empty. Then it has been left again.
    #[inline]
    fn open(&mut self) -> Option<bool> {
        self.eat(b'[').then(|| self.skip_space())?;
        Some(self.eat(b']'))
    }

    /// The next scalar, which must not be nil.
    #[inline(always)]
    fn symbol(&mut self, symbols: &mut Symbols) -> Option<Symbol> {
        if self.peek()?.is_ascii_digit() {
            return Some(symbols.of_number(self.number()?));
        }
        self.other_symbol(symbols)
    }

    fn other_symbol(&mut self, symbols: &mut Symbols) -> Option<Symbol> {
        let (kind, span) = self.token()?;
        let source = span.of(self.text);
        match kind {
            ScalarKind::Nil => None,
            ScalarKind::Text => Some(symbols.of_text(&source[1..source.len() - 1])),
            ScalarKind::Keyword | ScalarKind::Atom => Some(symbols.of_literal(source)),
        }
    }
}
