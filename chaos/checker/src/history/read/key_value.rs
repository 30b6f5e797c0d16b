//! Finds the key and the value of an event.
//!
//! *Keys.* In a Jepsen history with several keys, values are written as `[key value]`, and as `[key [expected new]]` for a
//! compare-and-swap. Nothing tells that from a value that is a vector of two, except that a read is invoked with `[key nil]` and not with
//! `nil`. So a history that begins with such a vector is uncertain until its first read, or an invocation of another form. A field `key`
//! takes precedence.
//!
//! *Versions.* In Jepsen's test of etcd, values are written as `[version value]`: invocations have `[nil 4]` or `[nil [3 4]]`, and
//! completions have the version. The first invocation decides this. Versions count the changes of one key; they are not needed and ignored.

use std::borrow::Cow;
use std::collections::HashMap;

use hashbrown::DefaultHashBuilder;
use record::EventKind;

use super::error::ParseError;
use super::fields::Fields;
use super::form::{Form, Kind};
use super::plain::{PlainEvent, ScalarKind, Shape, Source};
use crate::history::{Function, Value, scalar};

/// Finds keys and values, and tracks how the events so far have encoded them.
#[derive(Debug, Default)]
pub(super) struct KeyValueDecoder {
    /// Whether values are `[key value]`; `None` before the first operation.
    pub(super) keyed: Option<bool>,
    /// Whether the values so far may as well be vectors of two.
    pub(super) is_uncertain: bool,
    /// Whether a key was taken from a field `key`.
    pub(super) has_key_field: bool,
    /// Whether a key was taken from a value.
    has_key_in_value: bool,
    /// Whether values are `[version value]`; `None` before the first operation.
    versioned: Option<bool>,
    /// The open operations without a field `key`, by process.
    open: HashMap<u64, Invocation, DefaultHashBuilder>,
    /// Completed invocations, whose memory is reused.
    spare: Vec<Invocation>,
}

/// The parts of an invocation that its completion may omit or replace.
#[derive(Debug, Default)]
struct Invocation {
    key: String,
    /// The value as it is written, if it is a keyword or text; otherwise empty.
    word: String,
}

/// The key and the value of an event, both marked with their types.
pub(super) struct KeyValue<'a> {
    pub(super) key: Cow<'a, str>,
    pub(super) value: Value<'a>,
    /// Older versions of Jepsen write the error of an operation in place of its value.
    pub(super) error: Option<Cow<'a, str>>,
}

impl KeyValueDecoder {
    /// The key and the value of the next event.
    pub(super) fn of<'a>(
        &mut self,
        process: u64,
        kind: EventKind,
        f: Function,
        fields: &Fields<'a>,
    ) -> Result<KeyValue<'a>, ParseError> {
        let form = fields.value.and_then(Form::present);
        let key_field = fields.key.filter(|_| !self.has_key_in_value);
        self.has_key_field |= key_field.is_some();
        let invocation = match kind {
            EventKind::Invoke => None,
            _ => self.open.remove(&process),
        };
        // A completion needs a value only if it is a successful read.
        let is_needed = kind == EventKind::Invoke || (kind, f) == (EventKind::Ok, Function::Read);
        let may_differ = has_failed(kind) || (!is_needed && form.is_none());
        let (key, form) = if !self.has_key_field && self.is_keyed(kind, f, form)? {
            self.has_key_in_value = true;
            match (pair(form)?, &invocation) {
                (Some((key, value)), _) => (key.marked()?, value.present()),
                (None, Some(invocation)) if may_differ => (invocation.key.clone().into(), form),
                (None, None) if may_differ => (Cow::default(), form),
                (None, _) => return Err(unlike_before(fields, "[key value]")),
            }
        } else {
            if (kind, f) == (EventKind::Invoke, Function::Read) {
                refuse_key(form)?;
            }
            let key = key_field.map(|key| key.marked()).transpose()?;
            (key.unwrap_or_default(), form)
        };
        let form = self.without_version(f, form, may_differ)?;
        let word = form.filter(|form| matches!(form.kind, Kind::Keyword | Kind::Text));
        if kind == EventKind::Invoke && !self.has_key_field {
            self.invoke(process, &key, word.map_or("", |word| word.source));
        }
        let is_error = |word: &Form<'_>| match &invocation {
            Some(invocation) => invocation.word != word.source,
            None => word.kind == Kind::Keyword,
        };
        let (value, error) = match word.filter(|word| has_failed(kind) && is_error(word)) {
            Some(error) => (Value::Absent, Some(error.display_text())),
            None if has_failed(kind) => (value(f, form).unwrap_or(Value::Absent), None),
            None => (value(f, form)?, None),
        };
        Ok(KeyValue { key, value, error })
    }

    /// The key and value of the next event, as [`KeyValueDecoder::of`] would find them. `None`, and nothing has changed, if the event
    /// might decide something about the history, be invalid, or have an error in place of its value.
    #[inline]
    pub(super) fn of_plain<'a>(
        &mut self,
        event: &PlainEvent,
        source: Source<'a>,
    ) -> Option<(&'a str, Value<'a>)> {
        if self.is_uncertain || self.versioned != Some(false) {
            return None;
        }
        let is_invocation = event.kind == EventKind::Invoke;
        let key_field = event.key.and_then(|key| source.present(key));
        let (key, shape) = if self.has_key_in_value && self.keyed == Some(true) {
            let (key, value) = event.value.pair()?;
            (source.marked(key), value)
        } else {
            let has_no_keys = key_field.is_none() && self.keyed == Some(false);
            let may_have_key = is_invocation && event.f == Function::Read && event.value.pair().is_some();
            if may_have_key || !(self.has_key_field || has_no_keys) {
                return None;
            }
            (key_field.unwrap_or_default(), event.value)
        };
        let value = source.value(event.f, shape)?;
        let word = match shape {
            Shape::One(one) => Some(source.scalar(one)),
            _ => None,
        };
        let word = word.filter(|word| matches!(word.kind, ScalarKind::Keyword | ScalarKind::Text));
        if let Some(word) = word.filter(|_| has_failed(event.kind)) {
            let is_value = match self.open.get(&event.process) {
                Some(invocation) => invocation.word == word.source.of(source.text),
                None => word.kind == ScalarKind::Text,
            };
            is_value.then_some(())?;
        }
        if !is_invocation {
            self.spare.extend(self.open.remove(&event.process));
        } else if !self.has_key_field {
            self.invoke(event.process, key, word.map_or("", |word| word.source.of(source.text)));
        }
        Some((key, value))
    }

    #[inline]
    fn invoke(&mut self, process: u64, key: &str, word: &str) {
        let invocation = self.open.entry(process).or_insert_with(|| self.spare.pop().unwrap_or_default());
        key.clone_into(&mut invocation.key);
        word.clone_into(&mut invocation.word);
    }

    /// Whether values are `[version value]`.
    pub(super) fn is_versioned(&self) -> bool {
        self.versioned == Some(true)
    }

    /// Whether values are `[key value]`, judging by the events up to this one.
    fn is_keyed(&mut self, kind: EventKind, f: Function, form: Option<Form<'_>>) -> Result<bool, ParseError> {
        if let Some(keyed) = self.keyed
            && !(self.is_uncertain && kind == EventKind::Invoke)
        {
            return Ok(keyed);
        }
        let is_tuple = form.is_some_and(|form| form.tag.ends_with("MapEntry") || form.tag.ends_with("Tuple"));
        let (keyed, is_certain) = match pair(form)? {
            None => (false, true),
            Some(_) if is_tuple => (true, true),
            // A key is never nil, but the version in an invocation is.
            Some((key, _)) if key.kind == Kind::Nil => (false, true),
            Some((_, value)) if f == Function::Cas && value.pair()?.is_none() => (false, true),
            Some((_, value)) => (true, f == Function::Read || has_version(f, Some(value))?),
        };
        (self.keyed, self.is_uncertain) = (Some(keyed), !is_certain);
        Ok(keyed)
    }

    fn without_version<'a>(
        &mut self,
        f: Function,
        form: Option<Form<'a>>,
        may_differ: bool,
    ) -> Result<Option<Form<'a>>, ParseError> {
        let versioned = match self.versioned {
            Some(versioned) => versioned,
            None => *self.versioned.insert(has_version(f, form)?),
        };
        let Some(form) = form.filter(|_| versioned) else {
            return Ok(form);
        };
        match form.pair()? {
            Some((_, value)) => Ok(value.present()),
            None if may_differ => Ok(Some(form)),
            None => Err(form.unexpected("[version value], as in the events before")),
        }
    }
}

/// The value of an event that was taken for `[key value]` in error.
pub(super) fn without_key<'a>(kind: EventKind, first: Cow<'a, str>, rest: Value<'a>) -> Value<'a> {
    let or_nil = |side: Option<Cow<'a, str>>| side.unwrap_or_else(|| scalar::NIL.into());
    match rest {
        // The value of the invocation applies.
        _ if has_failed(kind) => Value::Absent,
        Value::Absent if kind == EventKind::Ok => Value::Absent,
        Value::Absent => Value::List(vec![first, or_nil(None)]),
        Value::One(second) => Value::List(vec![first, second]),
        Value::List(second) => Value::List(vec![first, scalar::sequence(&second).into()]),
        Value::Pair(one, other) => {
            let new = scalar::sequence(&[or_nil(one), or_nil(other)]);
            Value::Pair(Some(first), Some(new.into()))
        }
    }
}

/// The expected or new value of a compare-and-swap.
pub(super) fn side(form: Form<'_>) -> Result<Option<Cow<'_, str>>, ParseError> {
    form.present().map(|form| form.marked()).transpose()
}

fn has_failed(kind: EventKind) -> bool {
    matches!(kind, EventKind::Fail | EventKind::Info)
}

fn pair(form: Option<Form<'_>>) -> Result<Option<(Form<'_>, Form<'_>)>, ParseError> {
    form.map_or(Ok(None), |form| form.pair())
}

fn unlike_before(fields: &Fields<'_>, expected: &str) -> ParseError {
    match fields.required("value", fields.value) {
        Ok(value) => value.unexpected(&format!("{expected}, as in the events before")),
        Err(missing) => missing,
    }
}

/// Refuses the invocation of a read with `[key nil]` where values have no keys. Its result would be taken for a vector.
fn refuse_key(form: Option<Form<'_>>) -> Result<(), ParseError> {
    match (form, pair(form)?) {
        (Some(form), Some((key, value))) if key.kind != Kind::Nil && value.kind == Kind::Nil => {
            Err(form
                .unexpected("a read without [key value], since this history has its keys elsewhere or none"))
        }
        _ => Ok(()),
    }
}

/// Whether the value of the first invocation is `[version value]`: `[nil nil]`, `[nil 4]` or `[nil [3 4]]`. For a compare-and-swap,
/// `[nil 4]` has no version: it expects an absent key.
fn has_version(f: Function, form: Option<Form<'_>>) -> Result<bool, ParseError> {
    let Some((version, value)) = pair(form)? else {
        return Ok(false);
    };
    Ok(version.kind == Kind::Nil
        && match f {
            Function::Read | Function::Write => true,
            Function::Cas => value.kind == Kind::Sequence,
            _ => false,
        })
}

/// A value without key and version.
fn value(f: Function, form: Option<Form<'_>>) -> Result<Value<'_>, ParseError> {
    let Some(form) = form else {
        return Ok(Value::Absent);
    };
    Ok(match form.kind {
        Kind::Sequence if f == Function::Cas => {
            let Some((expected, new)) = form.pair()? else {
                return Err(
                    form.unexpected("[expected new], or [key [expected new]] where there are several keys")
                );
            };
            Value::Pair(side(expected)?, side(new)?)
        }
        Kind::Sequence | Kind::Set => Value::List(form.elements()?),
        _ => Value::One(form.marked()?),
    })
}
