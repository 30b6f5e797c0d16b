//! The model of values behind all formats.
//!
//! A [`Form`] is a value of EDN or JSON as a slice of its text. Everything behind the syntax sees only forms, so it cannot treat one format
//! differently from another by accident. A form is parsed only as far as somebody asks for its parts: a field that the check does not need
//! may hold anything.

use std::borrow::Cow;

use super::error::{ParseError, excerpt};
use super::json;
use super::syntax::{Forms, Syntax, escape};
use crate::history::scalar;

/// The maximum depth of collections in a key or value.
const DEPTH_MAX: usize = 64;

/// A value in a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Form<'a> {
    pub(super) kind: Kind,
    pub(super) syntax: Syntax,
    /// The text of the value, with quotes or brackets and without the tag.
    pub(super) source: &'a str,
    /// The offset of `source`.
    pub(super) at: usize,
    /// The tag, or an empty string.
    pub(super) tag: &'a str,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// `nil` or `null`.
    Nil,
    Keyword,
    /// A number, symbol, character or boolean.
    Atom,
    Text,
    /// A vector, list or array.
    Sequence,
    Set,
    Map,
}

impl<'a> Form<'a> {
    /// The map that is all of `source`.
    pub(super) fn map(syntax: Syntax, source: &'a str, at: usize) -> Form<'a> {
        Form { kind: Kind::Map, syntax, source, at, tag: "" }
    }

    /// The text between quotes or brackets with its offset, or the whole text of other forms.
    fn inside(&self) -> (&'a str, usize) {
        let open = match self.kind {
            Kind::Nil | Kind::Keyword | Kind::Atom => return (self.source, self.at),
            Kind::Text | Kind::Sequence | Kind::Map => 1,
            Kind::Set => 2,
        };
        (&self.source[open..self.source.len() - 1], self.at + open)
    }

    /// The forms between the brackets. In a map, names and values alternate.
    pub(super) fn forms(&self) -> Forms<'a> {
        let (text, at) = self.inside();
        Forms::new(self.syntax, text, at)
    }

    /// The form, or `None` if it is `nil`.
    pub(super) fn present(self) -> Option<Form<'a>> {
        (self.kind != Kind::Nil).then_some(self)
    }

    /// The forms of a sequence of two; `None` for any other form.
    pub(super) fn pair(&self) -> Result<Option<(Form<'a>, Form<'a>)>, ParseError> {
        if self.kind != Kind::Sequence {
            return Ok(None);
        }
        let mut forms = self.forms();
        let two = (forms.next()?, forms.next()?);
        Ok(match (two, forms.next()?) {
            ((Some(first), Some(second)), None) => Some((first, second)),
            _ => None,
        })
    }

    /// A keyword, symbol or string as a name. JSON has no keywords, so `:read` becomes `"read"` or `":read"` there.
    pub(super) fn name(&self) -> &'a str {
        let text = match self.kind {
            Kind::Text => self.inside().0,
            _ => self.source,
        };
        text.strip_prefix(':').unwrap_or(text)
    }

    /// The form as human-readable text.
    pub(super) fn display_text(&self) -> Cow<'a, str> {
        match self.kind {
            Kind::Text => self.unescaped().unwrap_or(self.inside().0.into()),
            Kind::Keyword => self.name().into(),
            _ => self.source.into(),
        }
    }

    /// A non-negative integer.
    pub(super) fn number(&self) -> Option<u64> {
        self.source.strip_suffix('N').unwrap_or(self.source).parse().ok()
    }

    /// The form as a key or value: marked with its type, in canonical spelling.
    pub(super) fn marked(&self) -> Result<Cow<'a, str>, ParseError> {
        self.marked_within(DEPTH_MAX)
    }

    /// The marked elements of a sequence or set. A set is sorted, so that equal sets have equal lists.
    pub(super) fn elements(&self) -> Result<Vec<Cow<'a, str>>, ParseError> {
        self.elements_within(DEPTH_MAX)
    }

    /// An error at this form: `expected …, found …`.
    pub(super) fn unexpected(&self, expected: &str) -> ParseError {
        let found = excerpt(self.source);
        ParseError::new(self.at, format!("expected {expected}, found {found}"))
    }

    fn marked_within(&self, depth: usize) -> Result<Cow<'a, str>, ParseError> {
        let marked = match (self.kind, self.syntax) {
            (Kind::Nil, _) => scalar::NIL.into(),
            (Kind::Text, _) => scalar::text(self.unescaped()?),
            (Kind::Keyword | Kind::Atom, Syntax::Edn) => scalar::edn_literal(self.source).into(),
            (Kind::Keyword | Kind::Atom, Syntax::Json) => scalar::json_literal(self.source).into(),
            // The tag of a sequence only names its class.
            (Kind::Sequence | Kind::Set, _) => {
                return Ok(scalar::sequence(&self.elements_within(depth)?).into());
            }
            (Kind::Map, _) => {
                let mut entries = self.elements_within(depth)?;
                if !entries.len().is_multiple_of(2) {
                    return Err(self.unexpected("a value for every key of the map"));
                }
                // `#:a{:b 1}` is Clojure's short form of `{:a/b 1}`.
                if self.tag.starts_with(':') {
                    for key in entries.iter_mut().step_by(2) {
                        *key = scalar::in_namespace(self.tag, key).into();
                    }
                    return Ok(scalar::map(&entries).into());
                }
                scalar::map(&entries).into()
            }
        };
        Ok(match self.tag {
            "" => marked,
            tag => scalar::tagged(tag, &marked).into(),
        })
    }

    fn elements_within(&self, depth: usize) -> Result<Vec<Cow<'a, str>>, ParseError> {
        let Some(depth) = depth.checked_sub(1) else {
            let problem = format!("this value is nested more than {DEPTH_MAX} levels deep");
            return Err(ParseError::new(self.at, problem));
        };
        let (mut forms, mut elements) = (self.forms(), Vec::new());
        while let Some(form) = forms.next()? {
            elements.push(form.marked_within(depth)?);
        }
        if self.kind == Kind::Set {
            elements.sort_unstable_by(|one, other| scalar::set_order(one, other));
        }
        Ok(elements)
    }

    fn unescaped(&self) -> Result<Cow<'a, str>, ParseError> {
        let (text, begin) = self.inside();
        if !text.contains('\\') {
            return Ok(text.into());
        }
        let mut whole = String::with_capacity(text.len());
        let mut rest = text;
        while let Some(at) = rest.find('\\') {
            whole.push_str(&rest[..at]);
            let place = begin + text.len() - rest.len() + at;
            let (character, length) =
                escape(&rest[at + 1..]).ok_or_else(|| ParseError::new(place, "unknown escape"))?;
            whole.push(character);
            rest = &rest[at + 1 + length..];
        }
        whole.push_str(rest);
        Ok(whole.into())
    }
}

/// Marks a value that a user gave for a history in this syntax; `None` for `nil` or `null`. Input that does not parse as one value is a
/// text.
pub(in crate::history) fn given_value(syntax: Syntax, given: &str) -> Option<Cow<'_, str>> {
    let text = || Some(scalar::text(given.into()));
    let syntax = match syntax {
        Syntax::Json if json::validate(given).is_ok() => Syntax::Json,
        // Messages spell collections in EDN.
        Syntax::Json if !given.starts_with(['[', '{']) => return text(),
        _ => Syntax::Edn,
    };
    let form = Forms::new(syntax, given, 0).next().ok().flatten();
    let is_whole = |form: &Form<'_>| {
        form.at + form.source.len() == given.len() && (form.at == 0 || given.starts_with('#'))
    };
    match form.filter(is_whole) {
        Some(form) => form.present()?.marked().ok().or_else(text),
        None => text(),
    }
}
