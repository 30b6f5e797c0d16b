//! A parser for the part of EDN that histories use. It copies nothing: forms are slices of the text.
//!
//! See <https://github.com/edn-format/edn>: commas are whitespace, `;` starts a comment, `#_` discards the next form, and a tag such as
//! `#jepsen.history.Op` belongs to the next form. A no-break space, which comes with text from web pages, is whitespace as well: as a part
//! of a value it would be invisible.

use std::borrow::Cow;

use super::error::{ParseError, excerpt};
use crate::history::scalar;

/// A no-break space in UTF-8.
const NO_BREAK_SPACE: [u8; 2] = [0xC2, 0xA0];

/// An iterator over the forms of a text.
#[derive(Debug, Clone)]
pub(super) struct Forms<'a> {
    text: &'a str,
    at: usize,
    /// The offset of the text in the outer text, for the location of errors.
    base: usize,
}

/// A form: an EDN value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Form<'a> {
    pub(super) kind: Kind,
    /// The text between quotes or brackets, or the whole text of other forms.
    pub(super) text: &'a str,
    /// The offset of that text.
    pub(super) at: usize,
    /// The tag, or an empty string.
    pub(super) tag: &'a str,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Nil,
    /// Including the colon.
    Keyword,
    /// A number, symbol, character or boolean.
    Atom,
    /// A string, with escapes.
    Text,
    Vector,
    /// A list or set.
    Collection,
    Map,
}

impl<'a> Forms<'a> {
    /// `base` is the offset of the text in the outer text, for the location of errors.
    pub(super) fn new(text: &'a str, base: usize) -> Forms<'a> {
        Forms { text, at: 0, base }
    }

    /// The next form, if there is one.
    pub(super) fn next(&mut self) -> Result<Option<Form<'a>>, ParseError> {
        let mut tag = "";
        let mut dropped = 0;
        loop {
            self.skip_space();
            let rest = &self.text[self.at..];
            match rest.bytes().next() {
                None if dropped > 0 => return Err(self.error_here("expected a form after #_")),
                None if !tag.is_empty() => {
                    return Err(self.error_here(format!("expected a form after #{tag}")));
                }
                None => return Ok(None),
                Some(b'#') if rest.starts_with("#_") => {
                    self.at += 2;
                    dropped += 1;
                }
                Some(b'#') if !rest.starts_with("#{") => {
                    tag = &rest[1..atom_end(rest, 1)];
                    self.at += 1 + tag.len();
                }
                Some(first) => {
                    let form = self.form(first, tag)?;
                    if dropped == 0 {
                        return Ok(Some(form));
                    }
                    dropped -= 1;
                    tag = "";
                }
            }
        }
    }

    /// The rest of the text, without leading whitespace.
    pub(super) fn rest(&mut self) -> &'a str {
        self.skip_space();
        &self.text[self.at..]
    }

    /// An error at the current position.
    pub(super) fn error_here(&self, problem: impl Into<String>) -> ParseError {
        ParseError::new(self.base + self.at, problem)
    }

    fn form(&mut self, first: u8, tag: &'a str) -> Result<Form<'a>, ParseError> {
        let rest = &self.text[self.at..];
        let (kind, open) = match first {
            b'"' => (Kind::Text, 1),
            b'[' => (Kind::Vector, 1),
            b'(' => (Kind::Collection, 1),
            b'#' => (Kind::Collection, 2),
            b'{' => (Kind::Map, 1),
            b')' | b']' | b'}' => {
                return Err(self.error_here(format!("unmatched `{}`", char::from(first))));
            }
            _ => return Ok(self.atom(first, tag)),
        };
        let mut matcher = BracketMatcher::default();
        let Some(end) = matcher.end(rest) else {
            return Err(self.error_here(format!("`{}` is not closed", char::from(first))));
        };
        let form = Form {
            kind,
            text: &rest[open..end - 1],
            at: self.base + self.at + open,
            tag,
        };
        self.at += end;
        Ok(form)
    }

    fn atom(&mut self, first: u8, tag: &'a str) -> Form<'a> {
        let rest = &self.text[self.at..];
        // A character such as `\(` may look like a bracket.
        let skipped = match first {
            b'\\' => 1 + rest[1..].chars().next().map_or(0, char::len_utf8),
            _ => 0,
        };
        let text = &rest[..atom_end(rest, skipped)];
        let form = Form {
            kind: match first {
                b':' => Kind::Keyword,
                // Lisps print it in capitals.
                _ if text.eq_ignore_ascii_case("nil") => Kind::Nil,
                _ => Kind::Atom,
            },
            text,
            at: self.base + self.at,
            tag,
        };
        self.at += text.len();
        form
    }

    fn skip_space(&mut self) {
        self.at += space_length(&self.text.as_bytes()[self.at..]);
    }
}

/// Marks a value that a user gave; `None` for `nil`. What is not one value of EDN is a text.
pub(in crate::history) fn edn_value(given: &str) -> Option<Cow<'_, str>> {
    let mut forms = Forms::new(given, 0);
    let form = forms.next().ok().flatten();
    let is_whole = forms.at == given.len() && space_length(given.as_bytes()) == 0;
    match form.filter(|_| is_whole) {
        Some(form) if form.kind == Kind::Nil => None,
        form => form
            .and_then(|form| form.marked().ok())
            .or_else(|| Some(scalar::text(given.into()))),
    }
}

/// The length of the whitespace and comments at the start of a text.
pub(super) fn space_length(text: &[u8]) -> usize {
    let mut length = 0;
    while let Some(byte) = text.get(length) {
        length += match byte {
            b' ' | b',' | b'\t' | b'\r' | b'\n' => 1,
            b';' => memchr::memchr(b'\n', &text[length..]).unwrap_or(text.len() - length),
            0xC2 if text[length..].starts_with(&NO_BREAK_SPACE) => NO_BREAK_SPACE.len(),
            _ => break,
        };
    }
    length
}

impl<'a> Form<'a> {
    /// The forms between the brackets.
    pub(super) fn forms(&self) -> Forms<'a> {
        Forms::new(self.text, self.at)
    }

    /// The forms of a vector of two; `None` for any other form.
    pub(super) fn pair(&self) -> Result<Option<(Form<'a>, Form<'a>)>, ParseError> {
        if self.kind != Kind::Vector {
            return Ok(None);
        }
        let mut forms = self.forms();
        let two = (forms.next()?, forms.next()?);
        Ok(match (two, forms.next()?) {
            ((Some(first), Some(second)), None) => Some((first, second)),
            _ => None,
        })
    }

    /// A key or value with its type.
    pub(super) fn marked(&self) -> Result<Cow<'a, str>, ParseError> {
        let text = self.untyped()?;
        let marked = match self.kind {
            Kind::Text => scalar::text(text),
            _ => scalar::edn_literal(&text).into(),
        };
        Ok(match self.tag {
            "" => marked,
            tag => scalar::tagged(tag, &marked).into(),
        })
    }

    /// A number, string or keyword as text.
    pub(super) fn untyped(&self) -> Result<Cow<'a, str>, ParseError> {
        match self.kind {
            Kind::Keyword | Kind::Atom => Ok(Cow::Borrowed(self.text)),
            Kind::Text if !self.text.contains('\\') => Ok(Cow::Borrowed(self.text)),
            Kind::Text => self.unescaped().map(Cow::Owned),
            _ => Err(self.unexpected("a number, string or keyword")),
        }
    }

    /// A non-negative integer.
    pub(super) fn number(&self) -> Result<u64, ParseError> {
        let number = match self.kind {
            Kind::Atom => self.text.parse().ok(),
            _ => None,
        };
        number.ok_or_else(|| self.unexpected("a non-negative integer"))
    }

    /// An error at this form: `expected …, found …`.
    pub(super) fn unexpected(&self, expected: &str) -> ParseError {
        let problem = match self.kind {
            Kind::Text => format!("expected {expected}, found \"{}\"", excerpt(self.text)),
            Kind::Vector => format!("expected {expected}, found [{}]", excerpt(self.text)),
            Kind::Collection => format!("expected {expected}, found ({})", excerpt(self.text)),
            Kind::Map => format!("expected {expected}, found {{{}}}", excerpt(self.text)),
            _ => format!("expected {expected}, found {}", excerpt(self.text)),
        };
        ParseError::new(self.at, problem)
    }

    fn unescaped(&self) -> Result<String, ParseError> {
        let mut whole = String::with_capacity(self.text.len());
        let mut rest = self.text;
        while let Some(at) = rest.find('\\') {
            whole.push_str(&rest[..at]);
            let place = self.at + self.text.len() - rest.len() + at;
            let (character, length) =
                escape(&rest[at + 1..]).ok_or_else(|| ParseError::new(place, "unknown escape"))?;
            whole.push(character);
            rest = &rest[at + 1 + length..];
        }
        whole.push_str(rest);
        Ok(whole)
    }
}

/// The character of an escape, and the length of the escape without its backslash.
fn escape(text: &str) -> Option<(char, usize)> {
    let character = match text.bytes().next()? {
        b'n' => '\n',
        b't' => '\t',
        b'r' => '\r',
        b'b' => '\u{8}',
        b'f' => '\u{c}',
        b'"' => '"',
        b'\\' => '\\',
        b'u' => return unicode(text),
        _ => return None,
    };
    Some((character, 1))
}

/// `u` with four hexadecimal digits, or a surrogate pair of two such escapes.
fn unicode(text: &str) -> Option<(char, usize)> {
    let unit = |at: usize| u16::from_str_radix(text.get(at..at + 4)?, 16).ok();
    let first = unit(1)?;
    if let Some(character) = char::from_u32(first.into()) {
        return Some((character, 5));
    }
    if text.get(5..7)? != "\\u" {
        return None;
    }
    let character = char::decode_utf16([first, unit(7)?]).next()?.ok()?;
    Some((character, 11))
}

fn atom_end(text: &str, mut from: usize) -> usize {
    let bytes = text.as_bytes();
    while let Some(length) = bytes[from..]
        .iter()
        .position(|byte| ENDS_ATOM[usize::from(*byte)])
    {
        from += length;
        // Other characters that start like a no-break space belong to the atom.
        if bytes[from] != 0xC2 || bytes[from..].starts_with(&NO_BREAK_SPACE) {
            return from;
        }
        from += 1;
    }
    text.len()
}

/// Which bytes end a number, symbol or keyword. It is a table for speed, because every byte is looked up. The last one begins a
/// no-break space.
const ENDS_ATOM: [bool; 256] = table(b" ,\t\r\n;\"()[]{}\xC2");

/// Which bytes affect where a form ends.
const DELIMITERS: [bool; 256] = table(b"\n;\"\\()[]{}");

const fn table(bytes: &[u8]) -> [bool; 256] {
    let mut table = [false; 256];
    let mut at = 0;
    while at < bytes.len() {
        table[bytes[at] as usize] = true;
        at += 1;
    }
    table
}

/// Finds the bracket or quote that ends a form. It can resume when more text is available.
#[derive(Debug, Default)]
pub(super) struct BracketMatcher {
    at: usize,
    depth: u32,
    quoted: bool,
    comment: bool,
}

impl BracketMatcher {
    /// The end of the form at the start of the text; `None` if it is not complete yet.
    pub(super) fn end(&mut self, text: &str) -> Option<usize> {
        let bytes = text.as_bytes();
        while let Some(length) = bytes
            .get(self.at..)
            .and_then(|rest| rest.iter().position(|byte| DELIMITERS[usize::from(*byte)]))
        {
            self.at += length + 1;
            match bytes[self.at - 1] {
                b'\n' if self.comment => self.comment = false,
                _ if self.comment => {}
                b'\\' => self.at += 1,
                b'"' => self.quoted = !self.quoted,
                _ if self.quoted => {}
                b'[' | b'(' | b'{' => self.depth += 1,
                b']' | b')' | b'}' => self.depth = self.depth.saturating_sub(1),
                b';' => self.comment = true,
                _ => continue,
            }
            if self.depth == 0 && !self.quoted && !self.comment {
                return Some(self.at);
            }
        }
        // The text may end in a backslash, with the escaped byte still to come.
        self.at = self.at.max(bytes.len());
        None
    }
}
