//! Finds wrong reads by their values alone, in constant time for each event.
//!
//! Every value is written once. It is *settled* when it was acknowledged or read: its write has taken effect by then. A read is stale if
//! another write began after its value had settled, and was itself settled before the read began. That finds fewer violations than the
//! final check, and none that rests on an answer which `analysis::history::guard` may doubt: a compare-and-swap counts as a plain write,
//! and a mismatch shows nothing. An `absent` that may be a misread error only makes its key [`Missing`].

use std::collections::HashMap;

use analysis::history::misplaced;
use record::{Event, EventKind, Function, NO_LENGTH, Nanos, Value};

/// What counts besides a damaged value or one of another key, which nothing allows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ValueRules {
    pub(super) forbids_stale_reads: bool,
    /// Whether `absent` and `fail` are beyond doubt.
    pub(super) trusts_errors: bool,
    /// Whether `ok` is beyond doubt for a write that nobody has read.
    pub(super) trusts_acknowledgements: bool,
    /// Whether the store never evicts a key.
    pub(super) keeps_keys: bool,
}

pub(super) struct ValueOrder {
    rules: ValueRules,
    /// By the name of their value.
    writes: HashMap<String, Write>,
    keys: HashMap<String, Key>,
    /// By process.
    open: HashMap<u64, Open>,
    pub(super) missing: Option<Missing>,
    /// Whether a value has come back after its key was absent. The verdict then doubts every `absent`.
    has_value_returned: bool,
    /// The latest start of an acknowledged write.
    last_write: Nanos,
}

/// A key that was absent although it has to exist, and that no write can have changed since. So a later read tells a loss from a misread
/// error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::run) struct Missing {
    pub(in crate::run) key: String,
    pub(super) seen: Nanos,
    pub(super) sentence: String,
}

struct Write {
    key: String,
    began: Nanos,
    settled: Option<Nanos>,
    has_failed: bool,
    /// A value that is written twice proves nothing.
    is_repeated: bool,
}

#[derive(Default)]
struct Key {
    /// The latest start of a settled write of a value.
    newest: Option<Nanos>,
    /// The number of deletes that may still take effect.
    open_deletes: u64,
    /// When the last of the others ended.
    deleted: Option<Nanos>,
    /// The number of writes that may still take effect.
    open_writes: u64,
    /// The start of the newest write that an `absent` has missed.
    missed: Option<Nanos>,
}

enum Open {
    /// With [`Key::newest`] at its invocation.
    Read(Option<Nanos>),
    Write(String),
    Delete,
}

impl ValueOrder {
    pub(super) fn new(rules: ValueRules) -> ValueOrder {
        ValueOrder {
            rules,
            writes: HashMap::new(),
            keys: HashMap::new(),
            open: HashMap::new(),
            missing: None,
            has_value_returned: false,
            last_write: 0,
        }
    }

    /// A missing key, if the store has acknowledged a write that began at `since` or later.
    pub(super) fn missing(&self, since: Nanos) -> Option<Missing> {
        self.missing.clone().filter(|_| !self.has_value_returned && self.last_write >= since)
    }

    /// Describes the violation that the next event shows. Events come in order of time, and include all writes to their keys.
    pub(super) fn follow(&mut self, event: &Event) -> Option<String> {
        if event.kind == EventKind::Invoke {
            self.invoke(event);
            return None;
        }
        let may_be_truncated = event.error.as_deref() == Some(NO_LENGTH);
        // The errors of such a server may be truncated too.
        self.rules.trusts_errors &= !may_be_truncated;
        let is_acknowledged =
            event.kind == EventKind::Ok && self.rules.trusts_acknowledgements && !may_be_truncated;
        let has_failed = event.kind == EventKind::Fail;
        match self.open.remove(&event.process)? {
            Open::Read(newest) if event.kind == EventKind::Ok => {
                let what = match &event.value {
                    Value::One(value) if self.writes.contains_key(value) => {
                        self.read_value(event, value, newest)?
                    }
                    _ if may_be_truncated => return None,
                    Value::One(text) => {
                        misplaced(text, &event.key, &self.writes.get(text.split_once(':')?.0)?.key)
                    }
                    _ => self.read_absent(event, newest?)?,
                };
                return Some(returned(event, &what));
            }
            Open::Write(value) => {
                let write = self.writes.get_mut(&value)?;
                write.has_failed = has_failed;
                if event.kind == EventKind::Ok {
                    self.last_write = self.last_write.max(write.began);
                }
                self.keys.get_mut(&event.key)?.open_writes -= u64::from(event.kind != EventKind::Info);
                if is_acknowledged {
                    self.settle(&value, event.time);
                }
            }
            Open::Delete if is_acknowledged || (has_failed && self.rules.trusts_errors) => {
                let key = self.keys.get_mut(&event.key)?;
                (key.open_deletes, key.deleted) = (key.open_deletes - 1, Some(event.time));
            }
            Open::Read(_) | Open::Delete => {}
        }
        None
    }

    fn invoke(&mut self, event: &Event) {
        let key = self.keys.entry(event.key.clone()).or_default();
        self.missing.take_if(|missing| event.f != Function::Read && missing.key == event.key);
        let open = match (event.f, &event.value) {
            (Function::Read, _) => Open::Read(key.newest),
            (_, Value::One(value) | Value::Pair(_, Some(value))) => {
                let write = Write {
                    key: event.key.clone(),
                    began: event.time,
                    settled: None,
                    has_failed: false,
                    is_repeated: self.writes.contains_key(value),
                };
                key.open_writes += 1;
                self.writes.insert(value.clone(), write);
                Open::Write(value.clone())
            }
            _ => {
                key.open_deletes += 1;
                Open::Delete
            }
        };
        self.open.insert(event.process, open);
    }

    fn settle(&mut self, value: &str, time: Nanos) {
        if let Some(write) = self.writes.get_mut(value).filter(|write| !write.is_repeated)
            && let Some(key) = self.keys.get_mut(&write.key)
        {
            write.settled.get_or_insert(time);
            key.newest = key.newest.max(Some(write.began));
        }
    }

    fn read_value(&mut self, read: &Event, value: &str, newest: Option<Nanos>) -> Option<String> {
        let write = self.writes.get(value).filter(|write| write.key == read.key && !write.is_repeated)?;
        if write.has_failed && self.rules.trusts_errors {
            return Some(format!("{value}, the value of a failed write"));
        }
        self.has_value_returned |= Some(write.began) <= self.keys.get(&read.key)?.missed;
        let is_stale = write.settled.zip(newest).is_some_and(|(settled, newest)| settled < newest);
        self.settle(value, read.time);
        (is_stale && self.rules.forbids_stale_reads)
            .then(|| format!("{value}, which was overwritten before the read began"))
    }

    fn read_absent(&mut self, read: &Event, newest: Nanos) -> Option<String> {
        const WHAT: &str = "absent for a key that was written before the read began";
        let key = self.keys.get_mut(&read.key)?;
        let must_exist = self.rules.keeps_keys && key.open_deletes == 0 && key.deleted < Some(newest);
        if !(must_exist && self.rules.forbids_stale_reads) {
            return None;
        }
        if self.rules.trusts_errors {
            return Some(WHAT.to_owned());
        }
        key.missed = key.missed.max(Some(newest));
        if key.open_writes == 0 && key.newest == Some(newest) {
            self.missing.get_or_insert_with(|| Missing {
                key: read.key.clone(),
                seen: read.time,
                sentence: returned(read, WHAT),
            });
        }
        None
    }
}

fn returned(read: &Event, what: &str) -> String {
    format!("{} returned {what}", read.node.as_deref().unwrap_or("the store"))
}

#[cfg(test)]
mod tests {
    use rand::{Rng, SeedableRng};
    use record::CheckName;

    use super::*;

    const ALL: ValueRules = ValueRules {
        forbids_stale_reads: true,
        trusts_errors: true,
        trusts_acknowledgements: true,
        keeps_keys: true,
    };

    /// `w` writes, `f` fails to, `u` may have, `t` does with a truncated response; `d` deletes, `x` fails to, and `r` reads. The value follows.
    fn operation(process: u64, word: &str, (from, until): (Nanos, Nanos)) -> [Event; 2] {
        let (letter, value) = word.split_at(1);
        let (f, kind) = match letter {
            "r" => (Function::Read, EventKind::Ok),
            "d" => (Function::Delete, EventKind::Ok),
            "x" => (Function::Delete, EventKind::Fail),
            "f" => (Function::Write, EventKind::Fail),
            "u" => (Function::Write, EventKind::Info),
            _ => (Function::Write, EventKind::Ok),
        };
        let value = if value.is_empty() { Value::Absent } else { Value::One(value.into()) };
        let asked = if f == Function::Read { Value::Absent } else { value.clone() };
        let mut end = Event::bare(process, kind, f, "k".into(), value, until);
        end.error = (letter == "t").then(|| NO_LENGTH.into());
        [Event::bare(process, EventKind::Invoke, f, "k".into(), asked, from), end]
    }

    fn events(script: &str) -> impl Iterator<Item = Event> {
        (0..).zip(script.split(' ')).flat_map(|(n, word)| operation(n, word, (2 * n, 2 * n + 1)))
    }

    fn stops(rules: ValueRules, script: &str) -> bool {
        let mut order = ValueOrder::new(rules);
        events(script).any(|event| order.follow(&event).is_some())
    }

    #[test]
    fn a_key_that_may_be_evicted_neither_stops_a_run_nor_is_missing() {
        for trusts_errors in [true, false] {
            let mut order = ValueOrder::new(ValueRules { keeps_keys: false, trusts_errors, ..ALL });
            assert!(events("wa r").all(|event| order.follow(&event).is_none()) && order.missing.is_none());
        }
        assert!(stops(ValueRules { keeps_keys: false, ..ALL }, "wa wb ra"));
    }

    #[test]
    fn a_key_is_missing_only_while_a_later_read_can_clear_the_store() {
        for (script, expected) in [
            ("wa r", true),
            ("fb wa r r", true),
            ("r wa", false),
            ("wa r wb", false),
            ("wa r d", false),
            ("wa ub r", false),
            ("wa x r", false),
            ("wa r ra", false),
            ("wa r ra wb r", false),
        ] {
            let mut order = ValueOrder::new(ValueRules { trusts_errors: false, ..ALL });
            assert!(events(script).all(|event| order.follow(&event).is_none()), "{script}");
            assert_eq!(order.missing(0).is_some(), expected, "{script}");
            assert_eq!(order.missing(100), None, "{script}");
        }
    }

    #[test]
    fn a_wrong_read_stops_a_run_unless_it_may_be_allowed_or_doubted() {
        let rules = [
            ALL,
            ValueRules { forbids_stale_reads: false, ..ALL },
            ValueRules { trusts_errors: false, ..ALL },
            ValueRules { trusts_acknowledgements: false, ..ALL },
        ];
        for (script, expected) in [
            ("wa wb ra", [true, false, true, false]),
            ("wa ra ub rb ra", [true, false, true, true]),
            ("d wa r", [true, false, false, false]),
            ("fa ra", [true, true, false, true]),
            ("wa ra:k:damaged", [true; 4]),
            ("r wa ra ub ra rb d r", [false; 4]),
            ("ua wb ra", [false; 4]),
            ("wa wb wa ra", [false; 4]),
            ("wa tb ra r", [false; 4]),
            ("wa rerror:busy", [false; 4]),
        ] {
            assert_eq!(rules.map(|rules| stops(rules, script)), expected, "{script}");
        }
    }

    #[test]
    fn the_final_check_confirms_every_stop() {
        let mut random = rand_chacha::ChaCha8Rng::seed_from_u64(testkit::seed());
        let words = ["wa", "wb", "uc", "fe", "d", "r", "ra", "rb", "rc", "re"];
        let mut stopped = 0;
        for _ in 0..2000 {
            let mut events = Vec::new();
            for process in 0..5 {
                let [word, from, length] = [10, 12, 4].map(|bound| random.next_u64() % bound);
                let from = 10 * from + process;
                events.extend(operation(process, words[word as usize], (from, from + 10 * length + 5)));
            }
            events.sort_by_key(|event| event.time);
            let mut order = ValueOrder::new(ALL);
            if let Some(last) = events.iter().position(|event| order.follow(event).is_some()) {
                stopped += 1;
                let checks = checker::check_history(&events[..=last], &checker::Options::default());
                let check = checks.iter().find(|check| check.name == CheckName::Linearizable);
                assert!(check.is_some_and(analysis::history::is_violation), "{events:?}");
            }
        }
        assert!(stopped > 50, "{stopped}");
    }
}
