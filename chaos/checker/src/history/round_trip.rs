//! Writes random events in each format and reads them back.

use std::borrow::Cow;
use std::fs::File;

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use record::EventKind;

use super::read::{self, ReadError};
use super::write::{Format, Writer, clock};
use super::{Event, Function, Value};

/// An owned [`Event`].
#[derive(Debug, Clone, PartialEq)]
struct OwnedEvent {
    process: u64,
    kind: EventKind,
    f: Function,
    key: String,
    value: Value<'static>,
    time: Option<u64>,
    index: Option<u64>,
    term: Option<u64>,
    node: Option<String>,
    error: Option<String>,
}

impl OwnedEvent {
    fn event(&self) -> Event<'_> {
        Event {
            process: self.process,
            kind: self.kind,
            f: self.f,
            key: &self.key,
            value: self.value.clone(),
            time: self.time,
            index: self.index,
            term: self.term,
            node: self.node.as_deref(),
            error: self.error.as_deref(),
        }
    }
}

impl From<Event<'_>> for OwnedEvent {
    fn from(event: Event<'_>) -> OwnedEvent {
        let owned = |text: Cow<'_, str>| Cow::Owned(text.into_owned());
        OwnedEvent {
            process: event.process,
            kind: event.kind,
            f: event.f,
            key: event.key.to_owned(),
            value: match event.value {
                Value::Absent => Value::Absent,
                Value::One(value) => Value::One(owned(value)),
                Value::Pair(expected, new) => Value::Pair(expected.map(owned), new.map(owned)),
                Value::List(elements) => Value::List(elements.into_iter().map(owned).collect()),
            },
            time: event.time,
            index: event.index,
            term: event.term,
            node: event.node.map(str::to_owned),
            error: event.error.map(str::to_owned),
        }
    }
}

/// Short strings, most of which a format might misinterpret.
fn text() -> impl Strategy<Value = String> {
    prop_oneof![
        "[a-z]{1,4}-[0-9]{1,3}",
        "(0|-?[0-9]{1,20}|nil|null|true|:a|#a|\\[1 2\\])",
        "[ -~äß€😀\\n\\r\\t\\u{0}\\u{7f}\"\\\\]{1,6}",
    ]
}

fn event() -> impl Strategy<Value = OwnedEvent> {
    const KINDS: [EventKind; 4] = [EventKind::Invoke, EventKind::Ok, EventKind::Fail, EventKind::Info];
    let value = |f: Function| match f {
        Function::Cas => (option::of(text()), option::of(text()))
            .prop_map(|(expected, new)| Value::Pair(expected.map(Cow::Owned), new.map(Cow::Owned)))
            .boxed(),
        _ => prop_oneof![
            Just(Value::Absent),
            text().prop_map(|text| Value::One(Cow::Owned(text))),
            vec(text().prop_map(Cow::Owned), 0..4).prop_map(Value::List),
        ]
        .boxed(),
    };
    let subject =
        prop::sample::select(&Function::ALL[..]).prop_flat_map(move |f| (Just(f), text(), value(f)));
    let answer = (option::of(0..9u64), option::of(any::<u64>()), option::of(text()), option::of(text()));
    (any::<u64>(), prop::sample::select(&KINDS[..]), subject, 0..1000u64, answer).prop_map(
        |(process, kind, (f, key, value), time, (index, term, node, error))| OwnedEvent {
            process,
            kind,
            f,
            key,
            value,
            time: Some(time),
            index,
            term,
            node,
            error,
        },
    )
}

/// Writes events to a file and reads them back.
fn write_and_read(events: &[OwnedEvent], format: Format) -> Vec<OwnedEvent> {
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut writer = Writer::new(File::create(file.path()).unwrap(), format);
    for event in events {
        writer.append(&event.event()).unwrap();
    }
    writer.finish().unwrap();
    let mut back = Vec::new();
    let take = |_, event: Event<'_>| {
        back.push(OwnedEvent::from(event));
        Ok::<_, ReadError>(())
    };
    read::open(file.path(), None).unwrap().for_each(|_, _| {}, take).unwrap();
    back
}

proptest! {
    #![proptest_config(testkit::properties(64))]

    #[test]
    fn events_come_back_from_json_lines(events in vec(event(), 1..20)) {
        prop_assert_eq!(write_and_read(&events, Format::Jsonl), events);
    }

    #[test]
    fn events_come_back_from_edn(mut events in vec(event(), 1..20), keyed: bool) {
        events.sort_by_key(|event| clock(&event.event()));
        for event in &mut events {
            if !keyed {
                event.key.clear();
            }
        }
        // The first value decides whether values have keys, and a list of two would look like `[key value]`.
        events[0].f = Function::Read;
        events[0].value = Value::Absent;
        prop_assert_eq!(write_and_read(&events, Format::Edn), events);
    }
}

#[test]
fn edn_is_what_jepsen_writes() {
    let mut writer = Writer::new(Vec::new(), Format::Edn);
    let mut event = Event {
        process: 3,
        kind: EventKind::Invoke,
        f: Function::Cas,
        key: "k7",
        value: Value::Pair(Some("1".into()), Some("01".into())),
        time: Some(5),
        index: None,
        term: None,
        node: None,
        error: None,
    };
    writer.append(&event).unwrap();
    (event.kind, event.index, event.error) = (EventKind::Info, Some(9), Some("no \"answer\""));
    writer.append(&event).unwrap();
    event.time = Some(4);
    let error = writer.append(&event).unwrap_err();
    assert_eq!(
        error.to_string(),
        "event 3 is at 4 ns, but the previous one at 5 ns; EDN needs events in order of time"
    );
    (event.time, event.key) = (Some(6), "");
    let error = writer.append(&event).unwrap_err();
    assert_eq!(error.to_string(), "event 3 has no key, unlike those before");
    assert_eq!(
        String::from_utf8(writer.finish().unwrap()).unwrap(),
        "{:index 0, :time 5, :type :invoke, :process 3, :f :cas, :value [\"k7\" [1 \"01\"]]}\n\
         {:index 1, :time 5, :type :info, :process 3, :f :cas, :value [\"k7\" [1 \"01\"]], :raft-index 9, :error \"no \
         \\\"answer\\\"\"}\n"
    );
}
