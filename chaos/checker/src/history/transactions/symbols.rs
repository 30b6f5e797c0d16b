//! Keys, elements and names as numbers.

use crate::history::Interner;
use crate::history::scalar::{self, MARK, Scalar};

/// A value with its type: two symbols are equal exactly if their values are.
///
/// An integer below 2³¹ is its own symbol. Nearly all keys and elements are such integers, and so need no table.
pub(crate) type Symbol = u32;

/// The bit of symbols that stand for a string in the table.
const INTERNED: Symbol = 1 << 31;

/// The table of all values but small integers.
#[derive(Debug, Default)]
pub(crate) struct Symbols {
    marked: Interner,
    /// Saves an allocation for each keyword.
    buffer: String,
}

impl Symbols {
    #[inline(always)]
    pub(in crate::history) fn of_number(&mut self, number: u64) -> Symbol {
        match Symbol::try_from(number) {
            Ok(small) if small < INTERNED => small,
            _ => self.of_large_number(number),
        }
    }

    #[cold]
    fn of_large_number(&mut self, number: u64) -> Symbol {
        self.of_literal(&number.to_string())
    }

    pub(in crate::history) fn of_text(&mut self, text: &str) -> Symbol {
        INTERNED | self.marked.number(&scalar::text(text.into()))
    }

    /// The symbol of a literal in its canonical spelling, which must not be a small integer.
    pub(in crate::history) fn of_literal(&mut self, spelling: &str) -> Symbol {
        self.buffer.clear();
        self.buffer.push(MARK);
        self.buffer.push_str(spelling);
        INTERNED | self.marked.number(&self.buffer)
    }

    /// The symbol of a string that is marked with its type.
    pub(in crate::history) fn of_marked(&mut self, marked: &str) -> Symbol {
        let number = match Scalar::of(marked) {
            Scalar::Literal(spelling) if spelling == "0" || !spelling.starts_with('0') => {
                spelling.parse().ok()
            }
            _ => None,
        };
        match number {
            Some(number) => self.of_number(number),
            None => INTERNED | self.marked.number(marked),
        }
    }

    /// The symbols that a user may mean by a value: that of a number or another literal, and that of a text. In quotes, it is only a text.
    pub(in crate::history) fn of_spelling(&mut self, value: &str) -> [Symbol; 2] {
        match value.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
            Some(text) => [self.of_text(text); 2],
            None => [self.of_marked(&scalar::literal(value)), self.of_text(value)],
        }
    }

    /// The value without its type.
    pub(crate) fn characters(&self, symbol: Symbol) -> String {
        self.scalar(symbol).map_or_else(|| symbol.to_string(), |one| one.untyped().to_owned())
    }

    /// The value as in EDN, but a text is in quotes only if it could be taken for something else.
    pub(crate) fn spelling(&self, symbol: Symbol) -> String {
        let is_word = |text: &str| {
            text.starts_with(char::is_alphabetic)
                && text.chars().all(|c| c.is_alphanumeric() || "-_./".contains(c))
                && text != "nil"
                && self.marked.find(&scalar::literal(text)).is_none()
        };
        match self.scalar(symbol) {
            Some(Scalar::Text(text)) if !is_word(text) => scalar::quoted(text),
            _ => self.characters(symbol),
        }
    }

    fn scalar(&self, symbol: Symbol) -> Option<Scalar<'_>> {
        (symbol >= INTERNED).then(|| Scalar::of(self.marked.get(symbol - INTERNED)))
    }
}
