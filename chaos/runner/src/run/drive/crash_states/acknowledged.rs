//! What a node has to have of each key after a power cut at some moment.

use std::collections::HashMap;

use record::{Event, EventKind, Function, Nanos, Value};
use serde::{Deserialize, Serialize};

/// The keys with the latest acknowledgements are all read, and as many of the others.
const LATEST_KEYS: usize = 100;
/// The clock of a history and the time of an image may differ by so much.
const SLACK: Nanos = 1_000_000_000;

struct Write {
    value: Option<String>,
    invoked: Nanos,
    acknowledged: Option<Nanos>,
}

/// The writes of a history, by the numbers of their keys.
pub(super) struct Writes(HashMap<u64, Vec<Write>>);

/// The values that a key may have.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Expected {
    /// The number of the key in the workload.
    pub(super) number: u64,
    /// The value of the write that was acknowledged last.
    pub(super) acknowledged: Option<String>,
    /// When that was. A replay has another clock.
    #[serde(skip)]
    pub(super) acknowledged_at: Option<Nanos>,
    /// The values of all writes that no acknowledged one has followed.
    pub(super) allowed: Vec<Option<String>>,
}

impl Writes {
    pub(super) fn of(events: &[Event], numbers: &HashMap<String, u64>) -> Writes {
        let (mut all, mut open) = (HashMap::<u64, Vec<Write>>::new(), HashMap::new());
        for event in events.iter().filter(|event| event.f != Function::Read) {
            let Some(writes) = numbers.get(&event.key).map(|number| all.entry(*number).or_default()) else {
                continue;
            };
            if event.kind == EventKind::Invoke {
                let value = match &event.value {
                    Value::One(value) => Some(value.clone()),
                    Value::Pair(_, new) => new.clone(),
                    Value::Absent | Value::List(_) => None,
                };
                open.insert(event.process, writes.len());
                writes.push(Write { value, invoked: event.time, acknowledged: None });
            } else if let Some(write) = open.remove(&event.process).and_then(|index| writes.get_mut(index)) {
                write.acknowledged = (event.kind == EventKind::Ok).then_some(event.time);
            }
        }
        Writes(all)
    }

    /// A sample of the keys with a write that was acknowledged before this time.
    pub(super) fn expected(&self, time: Nanos) -> Vec<Expected> {
        let acknowledged = |write: &&Write| write.acknowledged.is_some_and(|at| at < time);
        let last = |(number, writes): (&u64, &Vec<Write>)| {
            Some((writes.iter().filter(acknowledged).filter_map(|write| write.acknowledged).max()?, *number))
        };
        let mut keys = Vec::from_iter(self.0.iter().filter_map(last));
        keys.sort_unstable_by(|one, other| other.cmp(one));
        let (latest, others) = keys.split_at(LATEST_KEYS.min(keys.len()));
        let sample =
            latest.iter().chain(others.iter().rev().step_by(others.len().div_ceil(LATEST_KEYS).max(1)));
        let expected = sample.filter_map(|&(_, number)| {
            let writes = &self.0[&number];
            let last = writes.iter().filter(acknowledged).max_by_key(|write| write.invoked)?;
            let is_allowed = |write: &&Write| {
                write.invoked < time + SLACK && write.acknowledged.is_none_or(|at| at >= last.invoked)
            };
            let allowed = writes.iter().filter(is_allowed).map(|write| write.value.clone()).collect();
            Some(Expected {
                number,
                acknowledged: last.value.clone(),
                acknowledged_at: last.acknowledged,
                allowed,
            })
        });
        expected.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_allowed_until_a_later_write_is_acknowledged() {
        let writes = [
            ("a", 1, EventKind::Ok, 2),
            ("b", 3, EventKind::Info, 4),
            ("c", 5, EventKind::Ok, 8),
            ("d", 6, EventKind::Ok, 7),
            ("e", 20, EventKind::Ok, 21),
        ];
        let events = (0..).zip(writes).flat_map(|(process, (value, invoked, kind, ended))| {
            [(EventKind::Invoke, invoked), (kind, ended)].map(|(kind, time)| {
                Event::bare(
                    process,
                    kind,
                    Function::Write,
                    "k".into(),
                    Value::One(value.into()),
                    time * 10 * SLACK,
                )
            })
        });
        let writes = Writes::of(&Vec::from_iter(events), &[("k".to_owned(), 0)].into());
        let allowed = |time: Nanos| -> String {
            writes.expected(time * 10 * SLACK).into_iter().flat_map(|key| key.allowed).flatten().collect()
        };
        assert_eq!([2, 3, 6, 9, 22].map(allowed), ["", "ab", "abcd", "bcd", "be"]);
    }
}
