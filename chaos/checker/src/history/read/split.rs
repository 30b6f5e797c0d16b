//! Splits a line into a [`PlainEvent`] in one pass.
//!
//! The splitter accepts a subset of each syntax: keys and values of integers, booleans, keywords and texts without escapes, in collections
//! up to `[key [elements]]`. Unknown fields and errors may hold any collection. A `\r` is rejected, because it ends a line.

use record::EventKind;

use super::fields::Field;
use super::json;
use super::plain::{PlainEvent, ScalarKind, Scalars, Shape, Span};
use super::syntax::{BracketMatcher, Syntax, table};
use crate::history::Function;
use crate::history::event::kind_named;

/// Every number with this many digits fits into 64 bits.
const DIGITS_MAX: usize = 19;

/// The prefix of an event that Jepsen has printed as a record.
pub(super) const TAGGED: &str = "#jepsen.history.Op{";

/// The bytes of keywords, and of atoms that are skipped.
const IN_ATOM: [bool; 256] =
    table(b"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-+_.:/?!*<>=");

/// The event in the line from `begin` to `end`, if it is plain. Its scalars are added.
pub(super) fn split(text: &str, begin: usize, end: usize, scalars: &mut Scalars) -> Option<PlainEvent> {
    u32::try_from(end).ok()?;
    let text = &text[..end];
    let at = begin + text.as_bytes()[begin..].iter().position(|byte| *byte != b' ')? + 1;
    match text.as_bytes()[at - 1..] {
        [b'{', b':', ..] => Splitter::<false> { text, at }.event(scalars),
        [b'{', ..] => Splitter::<true> { text, at }.event(scalars),
        _ if text[at - 1..].starts_with(TAGGED) => {
            let at = at - 1 + TAGGED.len();
            Splitter::<false> { text, at }.event(scalars)
        }
        _ => None,
    }
}

/// A position in a text that ends with the line. Its methods return `None` if what follows is not plain.
pub(super) struct Splitter<'a, const IS_JSON: bool> {
    pub(super) text: &'a str,
    pub(super) at: usize,
}

impl<'a, const IS_JSON: bool> Splitter<'a, IS_JSON> {
    /// Parses the rest of a line after its opening brace.
    fn event(mut self, scalars: &mut Scalars) -> Option<PlainEvent> {
        let mut event = PlainEvent {
            syntax: if IS_JSON { Syntax::Json } else { Syntax::Edn },
            process: 0,
            kind: EventKind::Invoke,
            f: Function::Read,
            time: None,
            index: None,
            raft_index: None,
            term: None,
            key: None,
            found: None,
            value: Shape::Missing,
            node: None,
            error: None,
        };
        let (mut seen, mut is_delete) = (0, false);
        self.skip_space();
        loop {
            let field = self.field()?;
            let bit = field.map_or(0, Field::bit);
            if seen & bit != 0 {
                return None;
            }
            seen |= bit;
            match field {
                Some(Field::Process) => event.process = self.number()?,
                Some(Field::Kind) => event.kind = kind_named(self.word()?)?,
                Some(Field::F) => event.f = function(self.word()?)?,
                Some(Field::Key) => event.key = Some(self.scalar(scalars)?),
                Some(Field::Value) => event.value = self.value(scalars)?,
                Some(Field::Time) => event.time = Some(self.number()?),
                Some(Field::Error) => event.error = self.display_text()?,
                Some(Field::Index) => event.index = Some(self.number()?),
                Some(Field::RaftIndex) => event.raft_index = Some(self.number()?),
                Some(Field::Term) => event.term = Some(self.number()?),
                Some(Field::Node) => event.node = self.display_text()?,
                Some(Field::Found) => event.found = Some(self.scalar(scalars)?),
                Some(Field::Delete) => is_delete = self.token()?.1.of(self.text) == "true",
                Some(Field::Steps | Field::Final | Field::Schema) | None => self.skip_value()?,
                Some(_) => return None,
            }
            if self.is_closed(b'}')? {
                break;
            }
        }
        self.skip_space();
        if is_delete && event.f == Function::Write {
            event.f = Function::Delete;
        }
        let value = if event.f == Function::Write { Field::Value.bit() } else { 0 };
        let required = Field::Process.bit() | Field::Kind.bit() | Field::F.bit() | value;
        (seen & required == required && self.at == self.text.len()).then_some(event)
    }

    #[inline]
    pub(super) fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    /// Advances if this byte is next.
    #[inline]
    pub(super) fn eat(&mut self, byte: u8) -> bool {
        let is_next = self.peek() == Some(byte);
        if is_next {
            self.at += 1;
        }
        is_next
    }

    #[inline]
    fn skip_while(&mut self, is_skipped: impl Fn(u8) -> bool) {
        let (bytes, mut at) = (self.text.as_bytes(), self.at);
        while bytes.get(at).is_some_and(|byte| is_skipped(*byte)) {
            at += 1;
        }
        self.at = at;
    }

    #[inline]
    pub(super) fn skip_space(&mut self) {
        self.skip_while(|byte| byte == b' ' || (!IS_JSON && byte == b','));
    }

    #[inline]
    fn span_from(&self, begin: usize) -> Span {
        Span { begin: begin as u32, end: self.at as u32 }
    }

    /// Advances from the end of an element to the next one, or behind the closing bracket.
    #[inline]
    pub(super) fn is_closed(&mut self, bracket: u8) -> Option<bool> {
        let end = self.at;
        self.skip_space();
        if self.eat(bracket) {
            return Some(true);
        }
        if !IS_JSON {
            return (self.at > end).then_some(false);
        }
        self.eat(b',').then(|| self.skip_space())?;
        Some(false)
    }

    /// Advances if the spelling for this syntax, `edn` or `json`, is next.
    #[inline(always)]
    pub(super) fn eat_either(&mut self, edn: &str, json: &str) -> bool {
        let spelling = if IS_JSON { json } else { edn }.as_bytes();
        let is_next = self.text.as_bytes().get(self.at..self.at + spelling.len()) == Some(spelling);
        if is_next {
            self.at += spelling.len();
        }
        is_next
    }

    /// Reads the next field name and advances to its value. `Some(None)` for an unknown field.
    #[inline]
    pub(super) fn field(&mut self) -> Option<Option<Field>> {
        // Comparing with the names that every line has is faster than finding the end of a name.
        let usual = match self.text.as_bytes().get(self.at + 1)? {
            b'i' if self.eat_either(":index ", "\"index\":") => Field::Index,
            b't' if self.eat_either(":time ", "\"time\":") => Field::Time,
            b't' if self.eat_either(":type ", "\"type\":") => Field::Kind,
            b'p' if self.eat_either(":process ", "\"process\":") => Field::Process,
            b'f' if self.eat_either(":f ", "\"f\":") => Field::F,
            b'v' if self.eat_either(":value ", "\"value\":") => Field::Value,
            _ => return self.name().map(Field::named),
        };
        self.skip_space();
        Some(Some(usual))
    }

    fn name(&mut self) -> Option<&'a str> {
        let name = self.word()?;
        self.eat(if IS_JSON { b':' } else { b' ' }).then(|| self.skip_space())?;
        Some(name)
    }

    /// A keyword or text as a name.
    #[inline(always)]
    pub(super) fn word(&mut self) -> Option<&'a str> {
        let begin = self.at + 1;
        if !IS_JSON && self.eat(b':') {
            self.skip_while(|byte| IN_ATOM[usize::from(byte)]);
            return self.text.get(begin..self.at);
        }
        self.skip_text()?;
        let name = self.text.get(begin..self.at - 1)?;
        Some(name.strip_prefix(':').unwrap_or(name))
    }

    #[inline]
    fn skip_text(&mut self) -> Option<()> {
        self.eat(b'"').then_some(())?;
        self.skip_while(|byte| byte != b'"' && byte != b'\\' && byte >= b' ');
        self.eat(b'"').then_some(())
    }

    /// A non-negative integer without leading zeros.
    #[inline]
    pub(super) fn number(&mut self) -> Option<u64> {
        let rest = self.text.as_bytes().get(self.at..)?;
        let (mut number, mut digits) = (0_u64, 0);
        while let Some(digit) = rest.get(digits).map(|byte| byte.wrapping_sub(b'0'))
            && digit < 10
        {
            number = number.wrapping_mul(10).wrapping_add(digit.into());
            digits += 1;
        }
        self.at += digits;
        (digits == 1 || ((2..=DIGITS_MAX).contains(&digits) && rest[0] != b'0')).then_some(number)
    }

    /// The next scalar as it is written.
    #[inline(always)]
    pub(super) fn token(&mut self) -> Option<(ScalarKind, Span)> {
        let begin = self.at;
        let kind = match self.peek()? {
            b'0'..=b'9' => self.number().map(|_| ScalarKind::Atom)?,
            b'"' => self.skip_text().map(|()| ScalarKind::Text)?,
            b'-' => {
                self.at += 1;
                self.number().filter(|number| *number > 0)?;
                ScalarKind::Atom
            }
            first => {
                self.skip_while(|byte| IN_ATOM[usize::from(byte)]);
                match &self.text.as_bytes()[begin..self.at] {
                    b"null" if IS_JSON => ScalarKind::Nil,
                    b"nil" if !IS_JSON => ScalarKind::Nil,
                    b"true" | b"false" => ScalarKind::Atom,
                    _ if !IS_JSON && first == b':' => ScalarKind::Keyword,
                    _ => return None,
                }
            }
        };
        Some((kind, self.span_from(begin)))
    }

    /// Adds the next scalar, and returns its number.
    fn scalar(&mut self, scalars: &mut Scalars) -> Option<u32> {
        let (kind, source) = self.token()?;
        Some(scalars.push(self.text, kind, source))
    }

    fn value(&mut self, scalars: &mut Scalars) -> Option<Shape> {
        if !self.is_at_collection() {
            return self.scalar(scalars).map(Shape::One);
        }
        let begin = scalars.next();
        if !self.eat(b'[') {
            return self.collection(scalars).map(|(all, _)| Shape::Set(all));
        }
        self.skip_space();
        let mut is_closed = self.eat(b']');
        while !is_closed {
            if scalars.next() == begin + 1 && self.is_at_collection() {
                let (inner, is_set) = self.collection(scalars)?;
                return self.is_closed(b']')?.then_some(Shape::Nested { inner, is_set });
            }
            self.scalar(scalars)?;
            is_closed = self.is_closed(b']')?;
        }
        let end = scalars.next();
        Some(Shape::Sequence(Span { begin, end }))
    }

    #[inline]
    fn is_at_collection(&self) -> bool {
        self.peek() == Some(b'[') || (!IS_JSON && self.peek() == Some(b'#'))
    }

    /// The scalars of a vector or set, and whether it is a set.
    fn collection(&mut self, scalars: &mut Scalars) -> Option<(Span, bool)> {
        let is_set = self.eat(b'#');
        let [open, close] = if is_set { *b"{}" } else { *b"[]" };
        self.eat(open).then(|| self.skip_space())?;
        let begin = scalars.next();
        let mut is_closed = self.eat(close);
        while !is_closed {
            self.scalar(scalars)?;
            is_closed = self.is_closed(close)?;
        }
        if is_set {
            scalars.sort_from(self.text, begin);
        }
        let end = scalars.next();
        Some((Span { begin, end }, is_set))
    }

    /// A value as human-readable text, unless it is nil.
    pub(super) fn display_text(&mut self) -> Option<Option<Span>> {
        let begin = self.at;
        if matches!(self.peek()?, b'[' | b'{') {
            self.skip_value()?;
            return Some(Some(self.span_from(begin)));
        }
        let (kind, Span { begin, end }) = self.token()?;
        let (before, behind) = match kind {
            ScalarKind::Nil => return Some(None),
            ScalarKind::Text => (1, 1),
            ScalarKind::Keyword => (1, 0),
            ScalarKind::Atom => (0, 0),
        };
        Some(Some(Span { begin: begin + before, end: end - behind }))
    }

    pub(super) fn skip_value(&mut self) -> Option<()> {
        let rest = &self.text[self.at..];
        let length = match self.peek()? {
            _ if IS_JSON => json::value_length(rest)?,
            b'"' | b'[' | b'(' | b'{' => BracketMatcher::default().end(rest)?,
            _ => rest.bytes().position(|byte| !IN_ATOM[usize::from(byte)])?,
        };
        self.at += length;
        (length > 0 && !rest.as_bytes()[..length].contains(&b'\r')).then_some(())
    }
}

#[inline]
fn function(name: &str) -> Option<Function> {
    match name {
        "read" => Some(Function::Read),
        "write" => Some(Function::Write),
        "cas" => Some(Function::Cas),
        name => Function::from_name(name),
    }
}
