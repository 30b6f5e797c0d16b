//! Parses operations in Jepsen's form, as in `history.edn` and logs, and in porcupine's key-value text.
//!
//! *Keys.* In a history with several keys, values are written as `[key value]`. There is no reliable marker, so the first operation
//! decides for all: it has a key if its value is a vector of two (for a compare-and-swap, if the second element is a vector as well:
//! `[key [expected new]]`), or if it is tagged as a map entry. A `:key` field, as in porcupine's text, takes precedence.
//!
//! *Versions.* In Jepsen's test of etcd, values are written as `[version value]`: invocations have `[nil 4]` or `[nil [3 4]]`, and
//! completions have the version. The first invocation decides this as well. Versions count the changes of one key; they are not needed
//! and ignored.
//!
//! *Clock.* For Jepsen and its checkers, the order of events is the clock. `:time` can disagree with that order, because it is taken
//! before the event is added to the history. So times are increased where needed to match the order.
//!
//! `:index` is the number of the event. The Raft index is `:raft-index`.

use std::borrow::Cow;
use std::collections::HashMap;

use record::{EventKind, Nanos};

use super::edn::{Form, Forms, Kind};
use super::error::ParseError;
use super::{Parsed, ParsedEvent, TRANSACTIONS, in_any_case};
use crate::history::event::kind_named;
use crate::history::{Function, Value};

/// The state of the parser between events.
#[derive(Debug, Default)]
pub(super) struct JepsenParser {
    /// Whether values are `[key value]`; `None` before the first operation.
    pub(super) keyed: Option<bool>,
    /// Whether events have a `:key`; `None` before the first operation.
    pub(super) key_field: Option<bool>,
    /// Whether values are `[version value]`; `None` before the first operation.
    versioned: Option<bool>,
    /// The keys of open operations by process, for completions that do not repeat the key.
    open: HashMap<u64, String>,
    invoked: Option<Nanos>,
    completed: Option<Nanos>,
}

/// The relevant fields of an event.
#[derive(Default)]
struct Fields<'a> {
    process: Option<Form<'a>>,
    kind: Option<Form<'a>>,
    f: Option<Form<'a>>,
    key: Option<Form<'a>>,
    value: Option<Form<'a>>,
    time: Option<Form<'a>>,
    error: Option<Form<'a>>,
    exception: Option<Form<'a>>,
    index: Option<Form<'a>>,
    term: Option<Form<'a>>,
    node: Option<Form<'a>>,
    found: Option<Form<'a>>,
    delete: Option<Form<'a>>,
}

/// The key, the value, and an error that was written in place of the value.
type KeyedValue<'a> = (Cow<'a, str>, Value<'a>, Option<Cow<'a, str>>);

impl JepsenParser {
    /// Parses a map such as `{:type :invoke, :f :write, :value 3, :process 0, :time 12}`.
    pub(super) fn event<'a>(&mut self, map: &Form<'a>) -> Result<Parsed<'a>, ParseError> {
        let fields = Fields::new(map)?;
        let missing = |name| ParseError::new(map.at, format!("this event has no {name}"));
        let process = fields.process.ok_or_else(|| missing(":process"))?;
        if is_nemesis(&process) {
            return Ok(Parsed::Nemesis);
        }
        let process = process.number()?;
        let kind = kind(&fields.kind.ok_or_else(|| missing(":type"))?)?;
        let f = match function(&fields.f.ok_or_else(|| missing(":f"))?)? {
            Function::Write if fields.delete.is_some() => Function::Delete,
            f => f,
        };
        if *self.key_field.get_or_insert(fields.key.is_some()) != fields.key.is_some() {
            return Err(ParseError::new(
                map.at,
                "either all events or none must have a :key",
            ));
        }
        let (key, value, inline_error) = match fields.key {
            Some(key) => {
                let (value, inline_error) = self.value(f, kind, fields.value)?;
                (key.marked()?, value, inline_error)
            }
            None => self.subject(process, kind, f, fields.value)?,
        };
        let value = match (value, fields.found) {
            (Value::Pair(_, new), Some(found)) if kind == EventKind::Fail => Value::Pair(side(&found)?, new),
            (value, _) => value,
        };
        let time = fields.time.map(|time| time.number()).transpose()?;
        Ok(Parsed::Event(ParsedEvent {
            process,
            kind,
            f,
            key,
            value,
            time: time.map(|time| self.in_order(kind, time)),
            index: fields.index.map(|index| index.number()).transpose()?,
            // Clients may use these two names for other purposes, so values of other types are ignored.
            term: fields.term.and_then(|term| term.number().ok()),
            node: fields.node.and_then(|node| node.untyped().ok()),
            error: fields
                .error
                .and_then(reason)
                .or(inline_error)
                .or(fields.exception.and_then(reason)),
        }))
    }

    /// The value without key and version.
    fn value<'a>(
        &mut self,
        f: Function,
        kind: EventKind,
        form: Option<Form<'a>>,
    ) -> Result<(Value<'a>, Option<Cow<'a, str>>), ParseError> {
        let versioned = match self.versioned {
            Some(versioned) => versioned,
            None => *self.versioned.insert(has_version(f, &form)?),
        };
        let Some(form) = form.filter(|_| versioned) else {
            return value(f, kind, form);
        };
        match form.pair()? {
            Some((_, inner)) => value(f, kind, Some(inner)),
            None if matches!(kind, EventKind::Fail | EventKind::Info) => value(f, kind, Some(form)),
            None => Err(form.unexpected("[version value], as in the events before")),
        }
    }

    /// Key and value of an event without a `:key`.
    pub(super) fn subject<'a>(
        &mut self,
        process: u64,
        kind: EventKind,
        f: Function,
        form: Option<Form<'a>>,
    ) -> Result<KeyedValue<'a>, ParseError> {
        if let Some(form) = &form
            && is_transaction(form)?
        {
            return Err(ParseError::new(form.at, TRANSACTIONS));
        }
        let keyed = match self.keyed {
            Some(keyed) => keyed,
            None => *self.keyed.insert(has_key(f, &form)?),
        };
        if !keyed {
            let (value, inline_error) = self.value(f, kind, form)?;
            return Ok((Cow::Borrowed(""), value, inline_error));
        }
        let pair = form.map(|form| form.pair()).transpose()?.flatten();
        let opened = match kind {
            EventKind::Invoke => None,
            _ => self.open.remove(&process),
        };
        match (pair, form) {
            (Some((key, inner)), _) => {
                let key = key.marked()?;
                if kind == EventKind::Invoke {
                    self.open.insert(process, key.clone().into_owned());
                }
                let (value, inline_error) = self.value(f, kind, Some(inner))?;
                Ok((key, value, inline_error))
            }
            (None, form) if matches!(kind, EventKind::Fail | EventKind::Info) => {
                let (value, inline_error) = self.value(f, kind, form)?;
                Ok((opened.unwrap_or_default().into(), value, inline_error))
            }
            (None, Some(form)) => Err(form.unexpected("[key value], as in the events before")),
            (None, None) => Err(ParseError::new(
                0,
                "this event has no :value, but the ones before have [key value]",
            )),
        }
    }

    /// The time of an event, increased if needed to agree with the order of events.
    fn in_order(&mut self, kind: EventKind, time: Nanos) -> Nanos {
        if kind == EventKind::Invoke {
            // An invocation must be later than all completions before it, since equal times count as concurrent.
            let time = time.max(self.completed.map_or(0, |completed| completed + 1));
            self.invoked = self.invoked.max(Some(time));
            time
        } else {
            let time = time.max(self.invoked.unwrap_or(0));
            self.completed = self.completed.max(Some(time));
            time
        }
    }
}

impl<'a> Fields<'a> {
    fn new(map: &Form<'a>) -> Result<Fields<'a>, ParseError> {
        let mut fields = Fields::default();
        let mut forms = map.forms();
        while let Some(name) = forms.next()? {
            if name.kind != Kind::Keyword {
                return Err(name.unexpected("a keyword such as :type"));
            }
            let Some(value) = forms.next()? else {
                return Err(ParseError::new(name.at, format!("{} has no value", name.text)));
            };
            let field = match name.text {
                ":process" => &mut fields.process,
                ":type" => &mut fields.kind,
                ":f" => &mut fields.f,
                ":key" => &mut fields.key,
                ":value" => &mut fields.value,
                ":time" => &mut fields.time,
                ":error" => &mut fields.error,
                ":exception" | ":reason" | ":cause" if fields.exception.is_none() => &mut fields.exception,
                ":raft-index" => &mut fields.index,
                ":term" => &mut fields.term,
                ":node" => &mut fields.node,
                // Our own exports have these two.
                ":found" => &mut fields.found,
                ":delete" => &mut fields.delete,
                _ => continue,
            };
            if field.replace(value).is_some() {
                return Err(ParseError::new(name.at, format!("duplicate field {}", name.text)));
            }
        }
        Ok(fields)
    }
}

/// Whether this process is the nemesis.
pub(super) fn is_nemesis(process: &Form<'_>) -> bool {
    process.text.strip_prefix(':').unwrap_or(process.text) == "nemesis"
}

/// The kind of an event.
pub(super) fn kind(form: &Form<'_>) -> Result<EventKind, ParseError> {
    let name = form.text.strip_prefix(':');
    let kind = name.and_then(|name| in_any_case(name, kind_named));
    kind.ok_or_else(|| form.unexpected(":invoke, :ok, :fail or :info"))
}

/// The function of an event.
pub(super) fn function(form: &Form<'_>) -> Result<Function, ParseError> {
    let name = form.text.strip_prefix(':').unwrap_or(form.text);
    super::function(name).map_err(|problem| ParseError::new(form.at, problem))
}

/// The text of an error; the source text if it is a collection.
fn reason(form: Form<'_>) -> Option<Cow<'_, str>> {
    match form.kind {
        Kind::Nil => None,
        Kind::Keyword => Some(form.text[1..].into()),
        _ => Some(form.untyped().unwrap_or(form.text.into())),
    }
}

/// Whether the value of the first operation is `[key value]`.
fn has_key(f: Function, value: &Option<Form<'_>>) -> Result<bool, ParseError> {
    let Some(value) = value else { return Ok(false) };
    let Some((first, second)) = value.pair()? else {
        return Ok(false);
    };
    let tagged = value.tag.ends_with("MapEntry") || value.tag.ends_with("Tuple");
    // A key is never nil, but the version in an invocation is.
    Ok(tagged || (first.kind != Kind::Nil && (f != Function::Cas || second.kind == Kind::Vector)))
}

/// Whether the value of the first invocation is `[version value]`: `[nil nil]`, `[nil 4]` or `[nil [3 4]]`. For a compare-and-swap,
/// `[nil 4]` has no version: it expects an absent key.
fn has_version(f: Function, value: &Option<Form<'_>>) -> Result<bool, ParseError> {
    let Some((version, value)) = value.map(|value| value.pair()).transpose()?.flatten() else {
        return Ok(false);
    };
    Ok(version.kind == Kind::Nil
        && match f {
            Function::Read | Function::Write => true,
            Function::Cas => value.kind == Kind::Vector,
            _ => false,
        })
}

/// Parses a value without key. Older versions of Jepsen write the error of a failed operation in its place, as a keyword.
fn value<'a>(
    f: Function,
    kind: EventKind,
    form: Option<Form<'a>>,
) -> Result<(Value<'a>, Option<Cow<'a, str>>), ParseError> {
    let Some(form) = form else {
        return Ok((Value::Absent, None));
    };
    let failed = matches!(kind, EventKind::Fail | EventKind::Info);
    let value = match form.kind {
        Kind::Nil => Value::Absent,
        Kind::Keyword if failed => return Ok((Value::Absent, Some(form.text[1..].into()))),
        Kind::Vector if f == Function::Cas => {
            let Some((expected, new)) = form.pair()? else {
                return Err(
                    form.unexpected("[expected new], or [key [expected new]] where there are several keys")
                );
            };
            Value::Pair(side(&expected)?, side(&new)?)
        }
        Kind::Vector | Kind::Collection => Value::List(elements(form.forms())?),
        Kind::Keyword | Kind::Atom | Kind::Text => Value::One(form.marked()?),
        Kind::Map => return Err(form.unexpected("a value, or a list of values")),
    };
    Ok((value, None))
}

fn side<'a>(form: &Form<'a>) -> Result<Option<Cow<'a, str>>, ParseError> {
    match form.kind {
        Kind::Nil => Ok(None),
        _ => form.marked().map(Some),
    }
}

fn elements(mut forms: Forms<'_>) -> Result<Vec<Cow<'_, str>>, ParseError> {
    let mut elements = Vec::new();
    while let Some(form) = forms.next()? {
        elements.push(form.marked()?);
    }
    Ok(elements)
}

/// Whether a value is a transaction such as `[[:r 9 nil] [:w 9 1]]`.
fn is_transaction(form: &Form<'_>) -> Result<bool, ParseError> {
    let first = match form.kind {
        Kind::Vector => form.forms().next()?,
        _ => None,
    };
    let function = match first.filter(|first| first.kind == Kind::Vector) {
        Some(first) => first.forms().next()?,
        None => None,
    };
    Ok(function.is_some_and(|function| function.kind == Kind::Keyword))
}
