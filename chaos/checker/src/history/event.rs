//! An event of a history in any format. It borrows from the text it was read from.
//!
//! Its keys and values are strings without a type. Only [`super::load()`] tells the number `4` from the text `"4"`.

use std::borrow::Cow;

use record::{EventKind, Function, Nanos};

/// The invocation or completion of an operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event<'a> {
    /// The logical client. It has at most one open operation, and invokes no more after one of unknown outcome.
    pub process: u64,
    /// Whether this is an invocation, or else the outcome of the operation.
    pub kind: EventKind,
    /// The function that the client invoked.
    pub f: Function,
    /// The key; empty if the history is about a single object.
    pub key: &'a str,
    /// The value of the request or the response. Some formats omit it ([`Value::Absent`]) in `fail` and `info` events; the value of the
    /// invocation applies then.
    pub value: Value<'a>,
    /// The time in nanoseconds. Either all events of a history have a time or none; without times, the order of events is the clock.
    pub time: Option<Nanos>,
    /// The Raft index in the response: of the log entry for a write, and of the key's last change for a read.
    pub index: Option<u64>,
    /// The Raft term in the response.
    pub term: Option<u64>,
    /// The node that responded.
    pub node: Option<&'a str>,
    /// Why the operation failed or has an unknown outcome.
    pub error: Option<&'a str>,
}

/// The value of an [`Event`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Value<'a> {
    /// No value: the invocation of a read, or the result that the key is absent.
    Absent,
    /// One value.
    One(Cow<'a, str>),
    /// The expected and the new value of a compare-and-swap; `None` stands for an absent key.
    Pair(Option<Cow<'a, str>>, Option<Cow<'a, str>>),
    /// All elements of a list or set, in the order of the file. The elements of an EDN set are sorted.
    List(Vec<Cow<'a, str>>),
}

/// The name of a kind of event in all formats.
pub(super) fn kind_name(kind: EventKind) -> &'static str {
    match kind {
        EventKind::Invoke => "invoke",
        EventKind::Ok => "ok",
        EventKind::Fail => "fail",
        EventKind::Info => "info",
    }
}

/// The kind of event with this name.
pub(super) fn kind_named(name: &str) -> Option<EventKind> {
    let kinds = [EventKind::Invoke, EventKind::Ok, EventKind::Fail, EventKind::Info];
    kinds.into_iter().find(|kind| kind_name(*kind) == name)
}

impl<'a> From<&'a record::Event> for Event<'a> {
    fn from(event: &'a record::Event) -> Event<'a> {
        let text = |text: &'a Option<String>| text.as_deref().map(Cow::Borrowed);
        Event {
            process: event.process,
            kind: event.kind,
            f: event.f,
            key: &event.key,
            value: match &event.value {
                record::Value::Absent => Value::Absent,
                record::Value::One(one) => Value::One(Cow::Borrowed(one)),
                record::Value::Pair(from, to) => Value::Pair(text(from), text(to)),
                record::Value::List(all) => {
                    Value::List(all.iter().map(|one| Cow::Borrowed(one.as_str())).collect())
                }
            },
            time: Some(event.time),
            index: event.index,
            term: event.term,
            node: event.node.as_deref(),
            error: event.error.as_deref(),
        }
    }
}
