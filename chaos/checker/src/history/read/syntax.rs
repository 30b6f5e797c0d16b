//! Splits EDN or JSON into [`Form`]s. It copies nothing: forms are slices of the text.
//!
//! See <https://github.com/edn-format/edn>: commas are whitespace, `;` starts a comment, `#_` discards the next form, and a tag such as
//! `#jepsen.history.Op` belongs to the next form. A no-break space, which comes with text from web pages, is whitespace as well: as a part
//! of a value it would be invisible.
//!
//! JSON must have been validated. Then it differs only in its `null`, and in colons that are whitespace.

use super::error::ParseError;
use super::form::{Form, Kind};

/// A no-break space in UTF-8.
const NO_BREAK_SPACE: [u8; 2] = [0xC2, 0xA0];

/// The notation of values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::history) enum Syntax {
    Edn,
    Json,
}

/// An iterator over the forms of a text.
#[derive(Debug, Clone)]
pub(super) struct Forms<'a> {
    syntax: Syntax,
    text: &'a str,
    at: usize,
    /// The offset of the text in the outer text, for the location of errors.
    base: usize,
}

impl<'a> Forms<'a> {
    /// `base` is the offset of the text in the outer text, for the location of errors.
    pub(super) fn new(syntax: Syntax, text: &'a str, base: usize) -> Forms<'a> {
        Forms { syntax, text, at: 0, base }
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
                Some(b'#') if !rest[1..].starts_with(['{', '#', '\'', '<']) => {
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

    /// The rest of the text as one form, if there is any. A log has errors without quotes.
    pub(super) fn rest(&mut self) -> Option<Form<'a>> {
        self.skip_space();
        let source = self.text[self.at..].trim_end();
        let kind = match source.bytes().next()? {
            b':' => Kind::Keyword,
            _ if source == "nil" => Kind::Nil,
            _ => Kind::Atom,
        };
        Some(self.take(kind, source.len(), ""))
    }

    /// An error at the current position.
    pub(super) fn error_here(&self, problem: impl Into<String>) -> ParseError {
        ParseError::new(self.base + self.at, problem)
    }

    fn form(&mut self, first: u8, tag: &'a str) -> Result<Form<'a>, ParseError> {
        let rest = &self.text[self.at..];
        let kind = match first {
            b'"' => Kind::Text,
            b'[' | b'(' => Kind::Sequence,
            b'#' if rest.starts_with("#{") => Kind::Set,
            b'{' => Kind::Map,
            b')' | b']' | b'}' => {
                return Err(self.error_here(format!("unmatched `{}`", char::from(first))));
            }
            _ => return Ok(self.atom(first, tag)),
        };
        match BracketMatcher::default().end(rest) {
            Some(end) => Ok(self.take(kind, end, tag)),
            None => Err(self.error_here(format!("`{}` is not closed", char::from(first)))),
        }
    }

    fn atom(&mut self, first: u8, tag: &'a str) -> Form<'a> {
        let rest = &self.text[self.at..];
        let skipped = match first {
            // A character such as `\(` may look like a bracket.
            b'\\' => 1 + rest[1..].chars().next().map_or(0, char::len_utf8),
            // Older versions of Clojure print an object as `#<Class description>`.
            b'#' if rest.starts_with("#<") => rest.find('>').unwrap_or(0),
            _ => 0,
        };
        let text = &rest[..atom_end(rest, skipped)];
        let kind = match self.syntax {
            Syntax::Edn if first == b':' => Kind::Keyword,
            // Lisps print `nil` in capitals.
            Syntax::Edn if text.eq_ignore_ascii_case("nil") => Kind::Nil,
            Syntax::Json if text == "null" => Kind::Nil,
            _ => Kind::Atom,
        };
        self.take(kind, text.len(), tag)
    }

    /// The next bytes as a form.
    fn take(&mut self, kind: Kind, length: usize, tag: &'a str) -> Form<'a> {
        let begin = self.at;
        self.at += length;
        Form { kind, syntax: self.syntax, source: &self.text[begin..self.at], at: self.base + begin, tag }
    }

    fn skip_space(&mut self) {
        let bytes = self.text.as_bytes();
        self.at += space_length(&bytes[self.at..]);
        if self.syntax == Syntax::Json && bytes.get(self.at) == Some(&b':') {
            self.at += 1 + space_length(&bytes[self.at + 1..]);
        }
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

/// The character of an escape, and the length of the escape without its backslash.
pub(super) fn escape(text: &str) -> Option<(char, usize)> {
    let character = match text.bytes().next()? {
        b'n' => '\n',
        b't' => '\t',
        b'r' => '\r',
        b'b' => '\u{8}',
        b'f' => '\u{c}',
        b'"' => '"',
        b'\\' => '\\',
        b'/' => '/',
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
    while let Some(length) = bytes[from..].iter().position(|byte| ENDS_ATOM[usize::from(*byte)]) {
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

/// A lookup table that is true for `bytes`.
pub(super) const fn table(bytes: &[u8]) -> [bool; 256] {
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
        while let Some(length) =
            bytes.get(self.at..).and_then(|rest| rest.iter().position(|byte| DELIMITERS[usize::from(*byte)]))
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
