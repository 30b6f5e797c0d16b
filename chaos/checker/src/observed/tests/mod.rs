//! Random records of a correct store, which must pass, and corrupted copies of them, which must not.

mod by_values;

use std::collections::BTreeMap;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use record::{
    Change, Check, CheckStatus, Event, EventKind, Function, Nanos, Observation, ScanAnswer, StampReply,
    StampedAnswer, Value, WatchMessage,
};

use super::{Basis, Indexes, check_answers, check_observations};
use crate::history::History;

const BY_VALUES: Basis<'static> = Basis {
    indexes: Indexes::Unused,
    reads_are_fresh: true,
    scans_are_fresh: true,
    settled_at: None,
    until: None,
    samples: &[],
};

/// A simulated store with its clients, and the record of a run.
struct SimulatedRun {
    rng: ChaCha8Rng,
    events: Vec<Event>,
    observations: Vec<Observation>,
    time: Nanos,
    /// Every change, in order.
    log: Vec<Change>,
    index: u64,
    state: BTreeMap<String, Change>,
    /// The index up to which each watch has received everything.
    reported: [u64; 2],
    written: u64,
}

impl SimulatedRun {
    /// Takes random steps. At the end, every watch receives the remaining changes.
    fn new(seed: u64, steps: usize) -> SimulatedRun {
        let mut run = SimulatedRun {
            rng: ChaCha8Rng::seed_from_u64(seed),
            events: Vec::new(),
            observations: Vec::new(),
            time: 0,
            log: Vec::new(),
            index: 0,
            state: BTreeMap::new(),
            reported: [0; 2],
            written: 0,
        };
        for _ in 0..steps {
            run.step();
        }
        run.watch(0);
        run.watch(1);
        run.scan("", 100);
        run
    }

    fn step(&mut self) {
        let key = format!("k{}", self.rng.random_range(0..4));
        match self.rng.random_range(0..20) {
            0 => self.operation(&key, Function::Delete, EventKind::Ok),
            1 => self.operation(&key, Function::Delete, EventKind::Info),
            2 => self.operation(&key, Function::Write, EventKind::Fail),
            3 | 4 => self.operation(&key, Function::Write, EventKind::Info),
            5..9 => self.operation(&key, Function::Read, EventKind::Ok),
            9 => self.stamped(&key),
            _ => self.operation(&key, Function::Write, EventKind::Ok),
        }
    }

    fn now(&mut self) -> Nanos {
        self.time += 1000;
        self.time
    }

    fn event(&mut self, process: u64, kind: EventKind, f: Function, key: &str, value: Value) -> &mut Event {
        let time = self.now();
        self.events.push(Event {
            process,
            kind,
            f,
            key: key.to_owned(),
            value,
            time,
            index: None,
            node: Some("n1".into()),
            term: Some(1),
            error: None,
        });
        self.events.last_mut().unwrap()
    }

    /// An operation of a new process. Watches and scans may observe the store before it returns.
    fn operation(&mut self, key: &str, f: Function, outcome: EventKind) {
        let process = self.events.len() as u64;
        self.written += u64::from(f == Function::Write);
        let value = match f {
            Function::Write => Value::One(format!("v{}", self.written)),
            _ => Value::Absent,
        };
        self.event(process, EventKind::Invoke, f, key, value.clone());
        let happens = outcome == EventKind::Ok || (outcome == EventKind::Info && self.rng.random_bool(0.5));
        let mut answer = (value.clone(), self.state.get(key).map_or(0, |change| change.index));
        match (f, &value) {
            (Function::Read, _) => {
                let seen = self.state.get(key).and_then(|change| change.value.clone());
                answer.0 = seen.map_or(Value::Absent, Value::One);
            }
            (_, Value::One(text)) if happens => answer.1 = self.change(key, Some(text.clone())),
            _ if happens => answer.1 = self.change(key, None),
            _ => {}
        }
        self.observe();
        let known = (outcome == EventKind::Ok).then_some(answer.1);
        self.event(process, outcome, f, key, answer.0).index = known;
    }

    /// Applies the next entry and returns its index. Watches do not receive the delete of an absent key.
    fn change(&mut self, key: &str, value: Option<String>) -> u64 {
        self.index += 1;
        let index = self.index;
        if value.is_some() || self.state.contains_key(key) {
            let key = key.to_owned();
            let change = Change { key, value, index };
            self.state.insert(change.key.clone(), change.clone());
            self.log.push(change);
        }
        index
    }

    /// At random, lets a watch receive changes or scans the store.
    fn observe(&mut self) {
        match self.rng.random_range(0..6) {
            0 => self.watch(0),
            1 => self.watch(1),
            2 => self.scan("", 100),
            3 => self.scan("k1", 2),
            _ => {}
        }
    }

    fn watch(&mut self, number: usize) {
        let from = self.reported[number] + 1;
        if self.index < from {
            return;
        }
        let changes = self.log.iter().filter(|change| change.index >= from).cloned().collect();
        let message = WatchMessage {
            watch: number as u32,
            prefix: String::new(),
            time: self.now(),
            node: format!("n{}", self.rng.random_range(1..4)),
            from,
            index: self.index,
            changes,
        };
        self.reported[number] = self.index;
        self.observations.push(Observation::Watch(message));
    }

    fn scan(&mut self, start: &str, limit: usize) {
        let begun = self.now();
        let there = self.state.range(start.to_owned()..).map(|(_, change)| change);
        let mut there = there.filter(|change| change.value.is_some()).cloned();
        let entries: Vec<Change> = there.by_ref().take(limit).collect();
        let answer = ScanAnswer {
            end: there.next().map(|change| change.key),
            begun,
            time: self.now(),
            node: "n2".into(),
            start: start.to_owned(),
            index: self.index,
            entries,
        };
        self.observations.push(Observation::Scan(answer));
    }

    /// A write with a response from two nodes.
    fn stamped(&mut self, key: &str) {
        self.operation(key, Function::Write, EventKind::Ok);
        let index = self.events.last().unwrap().index.unwrap();
        for node in ["n1", "n3"] {
            let answer = StampedAnswer {
                session: 7,
                sequence: self.written,
                key: key.to_owned(),
                time: self.now(),
                node: node.into(),
                reply: StampReply::Done(index),
            };
            self.observations.push(Observation::Stamped(answer));
        }
    }

    fn check(&self) -> Vec<Check> {
        let history = History::new(&self.events).unwrap();
        check_observations(&history, &self.observations, Some(self.time))
    }

    fn watch_messages(&mut self) -> impl Iterator<Item = &mut WatchMessage> {
        self.observations.iter_mut().filter_map(|observation| match observation {
            Observation::Watch(message) => Some(message),
            _ => None,
        })
    }

    fn scan_answers(&mut self) -> impl Iterator<Item = &mut ScanAnswer> {
        self.observations.iter_mut().filter_map(|observation| match observation {
            Observation::Scan(answer) => Some(answer),
            _ => None,
        })
    }

    fn stamped_answers(&mut self) -> impl Iterator<Item = &mut StampedAnswer> {
        self.observations.iter_mut().filter_map(|observation| match observation {
            Observation::Stamped(answer) => Some(answer),
            _ => None,
        })
    }
}

#[test]
fn a_correct_store_passes() {
    for seed in 0..2000 {
        let run = SimulatedRun::new(seed, 60);
        let checks = match seed % 2 {
            0 => run.check(),
            _ => check_answers(&History::new(&run.events).unwrap(), &run.observations, &[], &BY_VALUES),
        };
        for check in checks {
            let fine = check.status == CheckStatus::Pass
                || (check.name == "exactly_once" && check.status == CheckStatus::Inconclusive);
            assert!(fine, "seed {seed}: {check:#?}");
        }
    }
}

/// Corrupts a record; false if that is not possible.
type Corruption = fn(&mut SimulatedRun) -> bool;

/// What is corrupted, the check that must report it, and a part of its detail.
const CORRUPTIONS: &[(&str, &str, &str, Corruption)] = &[
    ("a change is missing", "watches", "but not", |run| {
        let mut long = run.watch_messages().filter(|message| message.changes.len() > 1);
        long.next().map(|message| message.changes.remove(0)).is_some()
    }),
    ("a change is repeated", "watches", "twice", |run| {
        let reported: Vec<Change> = run
            .watch_messages()
            .filter(|message| message.watch == 0)
            .flat_map(|message| message.changes.clone())
            .collect();
        let Some(first) = reported.first().cloned() else {
            return false;
        };
        let Some(last) = run.watch_messages().filter(|message| message.watch == 0).last() else {
            return false;
        };
        last.changes.push(first);
        true
    }),
    ("changes are out of order", "watches", "after everything up to", |run| {
        let mut long = run.watch_messages().filter(|message| message.changes.len() > 1);
        long.next().map(|message| message.changes.swap(0, 1)).is_some()
    }),
    ("a change is beyond its message", "watches", "in a message that only covers up to", |run| {
        let mut long = run.watch_messages().filter(|message| !message.changes.is_empty());
        long.next().map(|message| message.index = message.changes.last().unwrap().index - 1).is_some()
    }),
    ("a watch has another value", "watches", "which was never written", |run| {
        // Only this watch may show the value.
        run.events.iter_mut().for_each(|event| event.index = None);
        let first = |observation: &Observation| matches!(observation, Observation::Watch(message) if message.watch == 0);
        run.observations.retain(first);
        let mut changes = run.watch_messages().flat_map(|message| &mut message.changes);
        let change = changes.find(|change| change.value.is_some());
        change.map(|change| change.value = Some("garbage".into())).is_some()
    }),
    ("a watch contradicts a response", "watches", "but according to the response of", |run| {
        let written = run.events.iter().filter(|event| event.f == Function::Write);
        let Some(index) = written.filter_map(|event| event.index).next() else {
            return false;
        };
        let mut changes = run.watch_messages().flat_map(|message| &mut message.changes);
        let change = changes.find(|change| change.index == index);
        change.map(|change| change.value = Some("another".into())).is_some()
    }),
    ("a watch receives other keys", "watches", "although it only watches", |run| {
        let mut long = run.watch_messages().filter(|message| !message.changes.is_empty());
        long.next().map(|message| message.prefix = "m".into()).is_some()
    }),
    ("a failed write is reported", "watches", "a write that had failed", |run| {
        let reported: Vec<String> = run
            .watch_messages()
            .flat_map(|message| &message.changes)
            .filter_map(|change| change.value.clone())
            .collect();
        let mut ends = run.events.iter_mut().filter(|event| event.kind == EventKind::Info);
        let end = ends.find(|event| matches!(&event.value, Value::One(text) if reported.contains(text)));
        end.map(|event| event.kind = EventKind::Fail).is_some()
    }),
    ("a watch lags behind", "watches", "nothing beyond index", |run| {
        let Some(last) = run.log.last().map(|change| change.index) else {
            return false;
        };
        run.observations.retain(|observation| !matches!(observation, Observation::Watch(message) if message.watch == 1 && message.index >= last));
        run.watch_messages().any(|message| message.watch == 1)
    }),
    ("a scan lacks a key", "scans", "with nothing for", |run| {
        let long = run.scan_answers().find(|answer| !answer.entries.is_empty());
        let Some(key) = long.map(|answer| answer.entries.remove(0).key) else {
            return false;
        };
        // A delete of unknown outcome may have removed the key.
        let loose =
            |event: &Event| event.f == Function::Delete && event.kind == EventKind::Info && event.key == key;
        !run.events.iter().any(loose)
    }),
    ("a scan mixes old and new versions", "scans", "as of index", |run| {
        let log = run.log.clone();
        let entries = run.scan_answers().flat_map(|answer| &mut answer.entries);
        for entry in entries {
            let mut older = log.iter().filter(|change| {
                change.key == entry.key && change.index < entry.index && change.value.is_some()
            });
            if let Some(older) = older.next_back() {
                *entry = older.clone();
                return true;
            }
        }
        false
    }),
    ("a scan is older than the request", "scans", "as of index", |run| {
        // Returns the first full scan again at the end.
        let Some(mut old) =
            run.scan_answers().find(|answer| answer.start.is_empty() && answer.end.is_none()).cloned()
        else {
            return false;
        };
        let outdated = |entry: &Change| run.state[&entry.key].index > entry.index;
        // Keys that were deleted or created do not count.
        let changed = old.entries.iter().any(outdated);
        (old.begun, old.time) = (run.now(), run.now());
        run.observations.push(Observation::Scan(old));
        changed
    }),
    ("a scan is out of order", "scans", "out of order", |run| {
        let mut long = run.scan_answers().filter(|answer| answer.entries.len() > 1);
        long.next().map(|answer| answer.entries.swap(0, 1)).is_some()
    }),
    ("a scan leaves its range", "scans", "outside the range", |run| {
        let mut long = run.scan_answers().filter(|answer| !answer.entries.is_empty());
        long.next().map(|answer| answer.end = Some(answer.entries[0].key.clone())).is_some()
    }),
    ("a second response has another index", "exactly_once", "was entry", |run| {
        run.stamped_answers().nth(1).map(|answer| answer.reply = StampReply::Done(9999)).is_some()
    }),
    ("a session is expired", "exactly_once", "had expired session", |run| {
        run.stamped_answers().nth(1).map(|answer| answer.reply = StampReply::Expired).is_some()
    }),
    ("a write takes effect twice", "exactly_once", "took effect twice", |run| {
        let Some(change) = run.log.iter().find(|change| change.value.is_some()).cloned() else {
            return false;
        };
        run.change(&change.key, change.value.clone());
        run.watch(0);
        run.watch(1);
        true
    }),
];

#[test]
fn every_corruption_is_reported() {
    for (what, name, words, corrupt) in CORRUPTIONS {
        let mut reported = 0;
        for seed in 0..200 {
            let mut run = SimulatedRun::new(seed, 60);
            if !corrupt(&mut run) {
                continue;
            }
            reported += 1;
            let checks = run.check();
            let check = checks.iter().find(|check| check.name == *name);
            let found =
                check.is_some_and(|check| check.status != CheckStatus::Pass && check.detail.contains(words));
            assert!(found, "seed {seed}, {what}: {checks:#?}");
        }
        assert!(reported > 50, "{what}: only {reported} corrupted records");
    }
}

#[test]
fn compacted_changes_may_be_skipped() {
    let mut run = SimulatedRun::new(3, 60);
    let message =
        run.watch_messages().find(|message| message.watch == 0 && message.changes.len() > 1).unwrap();
    let skipped = message.changes.remove(0);
    message.from = skipped.index + 1;
    // A gap needs an earlier message.
    let before = WatchMessage { from: 1, index: 0, changes: Vec::new(), time: 0, ..message.clone() };
    run.observations.insert(0, Observation::Watch(before));
    let checks = run.check();
    let check = checks.iter().find(|check| check.name == "watches").unwrap();
    assert_eq!(check.status, CheckStatus::Pass, "{check:#?}");
    assert!(check.detail.contains("they had been compacted"), "{}", check.detail);
}

#[test]
fn a_violation_of_a_watch_hides_none_of_another_kind() {
    let mut run = SimulatedRun::new(3, 200);
    let mut full =
        run.watch_messages().filter(|message| message.changes.iter().any(|change| change.value.is_some()));
    for repeating in full.by_ref().take(2) {
        repeating.changes.push(repeating.changes[0].clone());
    }
    full.last().unwrap().changes.clear();
    let check = run.check().into_iter().find(|check| check.name == "watches").unwrap();
    assert!(check.detail.ends_with("twice"), "{check:#?}");
    assert!(matches!(&check.further[..], [one] if one.sentence.contains("but not k")), "{check:#?}");
}
