//! Plain events: those that are alone in their line, with fields in any order whose values need no parser.
//!
//! Nearly all lines of Jepsen's histories are plain, in EDN or JSON. [`super::split`] finds them on the reading thread and marks their
//! scalars there, so that the other thread neither parses nor allocates. A plain event is never an error: every doubtful line goes to the
//! full parser.

use std::borrow::Cow;

use record::{EventKind, Nanos};

use super::syntax::Syntax;
use crate::history::{Function, Value, scalar};

/// The fields of an event, with positions for its strings.
#[derive(Debug, Clone)]
pub(super) struct PlainEvent {
    pub(super) syntax: Syntax,
    pub(super) process: u64,
    pub(super) kind: EventKind,
    pub(super) f: Function,
    pub(super) time: Option<Nanos>,
    pub(super) index: Option<u64>,
    pub(super) raft_index: Option<u64>,
    pub(super) term: Option<u64>,
    /// The numbers of `key` and `found` in their [`Scalars`].
    pub(super) key: Option<u32>,
    pub(super) found: Option<u32>,
    pub(super) value: Shape,
    /// `node` and `error` as human-readable text.
    pub(super) node: Option<Span>,
    pub(super) error: Option<Span>,
}

/// A range of a text, or of [`Scalars`].
#[derive(Debug, Clone, Copy)]
pub(super) struct Span {
    pub(super) begin: u32,
    pub(super) end: u32,
}

/// The structure of a value, with the numbers of its scalars.
#[derive(Debug, Clone, Copy)]
pub(super) enum Shape {
    Missing,
    One(u32),
    Sequence(Span),
    /// A set, with its elements sorted.
    Set(Span),
    /// A sequence of two: the scalar before this span, and a sequence or set.
    Nested {
        inner: Span,
        is_set: bool,
    },
}

/// A value without parts.
#[derive(Debug, Clone, Copy)]
pub(super) struct Scalar {
    pub(super) kind: ScalarKind,
    /// The scalar as written, with quotes.
    pub(super) source: Span,
    /// Where the scalar's marked spelling begins in [`Scalars::literals`], unless it is nil or a text.
    marked: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ScalarKind {
    Nil,
    /// A text without escapes and control characters, which therefore needs no mark.
    Text,
    Keyword,
    /// An integer or boolean in its canonical spelling.
    Atom,
}

/// The scalars of the plain events in a text.
#[derive(Debug, Default)]
pub(super) struct Scalars {
    all: Vec<Scalar>,
    literals: String,
}

/// A text with its scalars.
#[derive(Debug, Clone, Copy)]
pub(super) struct Source<'a> {
    pub(super) text: &'a str,
    pub(super) scalars: &'a Scalars,
}

impl Span {
    #[inline]
    pub(super) fn of(self, text: &str) -> &str {
        &text[self.begin as usize..self.end as usize]
    }

    #[inline]
    fn len(self) -> u32 {
        self.end - self.begin
    }
}

impl Shape {
    /// The parts of a sequence of two that begins with a scalar.
    #[inline]
    pub(super) fn pair(self) -> Option<(u32, Shape)> {
        match self {
            Shape::Sequence(all) if all.len() == 2 => Some((all.begin, Shape::One(all.begin + 1))),
            Shape::Nested { inner, is_set: true } => Some((inner.begin - 1, Shape::Set(inner))),
            Shape::Nested { inner, is_set: false } => Some((inner.begin - 1, Shape::Sequence(inner))),
            _ => None,
        }
    }
}

impl Scalars {
    /// The number of the next scalar.
    #[inline]
    pub(super) fn next(&self) -> u32 {
        self.all.len() as u32
    }

    /// Adds a scalar of this text, and returns its number.
    #[inline]
    pub(super) fn push(&mut self, text: &str, kind: ScalarKind, source: Span) -> u32 {
        let marked = self.literals.len() as u32;
        if matches!(kind, ScalarKind::Keyword | ScalarKind::Atom) {
            self.literals.push(scalar::MARK);
            self.literals.push_str(source.of(text));
        }
        self.all.push(Scalar { kind, source, marked });
        self.next() - 1
    }

    /// Sorts the scalars from this number on as the elements of a set.
    pub(super) fn sort_from(&mut self, text: &str, number: u32) {
        let marked = |one: &Scalar| one.marked(text, &self.literals);
        self.all[number as usize..]
            .sort_unstable_by(|one, other| scalar::set_order(marked(one), marked(other)));
    }
}

impl Scalar {
    #[inline]
    fn marked<'a>(&self, text: &'a str, literals: &'a str) -> &'a str {
        let Span { begin, end } = self.source;
        match self.kind {
            ScalarKind::Nil => scalar::NIL,
            ScalarKind::Text => &text[begin as usize + 1..end as usize - 1],
            ScalarKind::Keyword | ScalarKind::Atom => {
                let marked = self.marked as usize;
                &literals[marked..marked + 1 + self.source.len() as usize]
            }
        }
    }
}

impl<'a> Source<'a> {
    #[inline]
    pub(super) fn scalar(self, number: u32) -> &'a Scalar {
        &self.scalars.all[number as usize]
    }

    /// A scalar with its type.
    #[inline]
    pub(super) fn marked(self, number: u32) -> &'a str {
        self.scalar(number).marked(self.text, &self.scalars.literals)
    }

    /// A scalar with its type; `None` for nil.
    #[inline]
    pub(super) fn present(self, number: u32) -> Option<&'a str> {
        (self.scalar(number).kind != ScalarKind::Nil).then(|| self.marked(number))
    }

    /// A value without a key; `None` if it is nested, or a sequence that does not fit a compare-and-swap.
    #[inline]
    pub(super) fn value(self, f: Function, shape: Shape) -> Option<Value<'a>> {
        let present = |number| self.present(number).map(Cow::Borrowed);
        Some(match shape {
            Shape::Missing => Value::Absent,
            Shape::One(one) => present(one).map_or(Value::Absent, Value::One),
            Shape::Sequence(all) if f == Function::Cas && all.len() != 2 => return None,
            Shape::Sequence(all) if f == Function::Cas => {
                Value::Pair(present(all.begin), present(all.begin + 1))
            }
            Shape::Sequence(all) | Shape::Set(all) => {
                Value::List((all.begin..all.end).map(|one| self.marked(one).into()).collect())
            }
            Shape::Nested { .. } => return None,
        })
    }
}
