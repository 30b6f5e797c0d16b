//! The known changes of a store: first from the history, then from watches and scans.

use std::collections::{BTreeMap, HashMap, HashSet};

use record::{Change, EventKind, Function, Nanos, ScanAnswer, Witness};

use crate::history::{ABSENT, History, NOT_REPORTED, Operation};
use crate::observed::Indexes;
use crate::observed::finding::{display_change, display_reported, node_at, witness};
use crate::observed::timeline::written;
use crate::witness::display_value;

/// The known changes of a store.
pub(super) struct KnownChanges<'a> {
    pub(super) history: &'a History,
    pub(super) changes: BTreeMap<u64, KnownChange<'a>>,
    /// The keys in the history.
    keys: HashSet<&'a str>,
    /// The operation that wrote each value, by key and value.
    writers: HashMap<(&'a str, &'a str), Writer>,
    /// The keys with deletes of unknown index, and the time when the first of these was invoked.
    unindexed_deletes: HashMap<&'a str, Nanos>,
    /// The index up to which some watch reported every change.
    pub(super) complete_to: u64,
    /// The first write that took effect twice: its second change, the number of its operation, and its first index.
    duplicate: Option<(&'a Change, u32, u64)>,
}

/// A change and its source.
#[derive(Debug, Clone, Copy)]
pub(super) struct KnownChange<'a> {
    pub(super) key: &'a str,
    pub(super) value: Option<&'a str>,
    /// When the change was first reported.
    pub(super) since: Nanos,
    /// False for a delete that may have found the key absent. Watches do not report those.
    pub(super) is_certain: bool,
    source: Source<'a>,
}

/// Where a change was first seen.
#[derive(Debug, Clone, Copy)]
enum Source<'a> {
    Operation(u32),
    Reported { node: &'a str, time: Nanos },
}

#[derive(Debug, Clone, Copy)]
struct Writer {
    operation: u32,
    /// Whether several operations wrote this value, so that it does not show which one took effect.
    repeated: bool,
    index: Option<u64>,
}

impl<'a> KnownChanges<'a> {
    pub(super) fn of(history: &'a History, indexes: Indexes) -> KnownChanges<'a> {
        let mut known = KnownChanges {
            history,
            changes: BTreeMap::new(),
            keys: (0..history.keys() as u32).map(|key| history.key(key)).collect(),
            writers: HashMap::new(),
            unindexed_deletes: HashMap::new(),
            complete_to: 0,
            duplicate: None,
        };
        for (number, operation) in (0..).zip(history.operations()) {
            known.add_writer(number, operation);
            known.add_change(number, operation, indexes);
        }
        known
    }

    fn add_writer(&mut self, number: u32, operation: &'a Operation) {
        let key = self.history.key(operation.key);
        let may_happen = operation.outcome != EventKind::Fail && operation.index().is_none();
        if operation.f == Function::Delete && may_happen {
            let first = self.unindexed_deletes.entry(key).or_insert(operation.start);
            *first = operation.start.min(*first);
        }
        if let Some(value) = written(operation).and_then(|value| self.history.value(value)) {
            let index = operation.index().filter(|_| operation.outcome == EventKind::Ok);
            let writer = Writer { operation: number, repeated: false, index };
            self.writers.entry((key, value)).and_modify(|known| known.repeated = true).or_insert(writer);
        }
    }

    /// Adds the change that a response with an index shows.
    fn add_change(&mut self, number: u32, operation: &Operation, indexes: Indexes) {
        let (Some(index), Some(since)) = (operation.index().filter(|index| *index > 0), operation.end())
        else {
            return;
        };
        let happened = operation.outcome == EventKind::Ok;
        let value = match operation.f {
            Function::Write | Function::Cas if happened => written(operation),
            Function::Delete if happened => Some(ABSENT),
            _ if operation.result == ABSENT && indexes != Indexes::OfChanges => None,
            // The value that a read or a failed compare-and-swap found.
            Function::Read | Function::Cas if operation.result != NOT_REPORTED => Some(operation.result),
            _ => None,
        };
        let Some(value) = value else { return };
        let known_change = KnownChange {
            key: self.history.key(operation.key),
            value: self.history.value(value),
            since,
            is_certain: operation.f != Function::Delete,
            source: Source::Operation(number),
        };
        // The check `index_order` reports contradictions between responses.
        let before = self.changes.entry(index).or_insert(known_change);
        before.is_certain |= known_change.is_certain;
        before.since = before.since.min(since);
    }

    /// Adds a change that a node reported at `time`; fails if it contradicts a known change.
    pub(super) fn add(&mut self, change: &'a Change, node: &'a str, time: Nanos) -> Result<(), Box<Witness>> {
        if let Some(known) = self.changes.get_mut(&change.index) {
            if (known.key, known.value) != (change.key.as_str(), change.value.as_deref()) {
                let known = *known;
                return Err(self.contradicted(change, node, time, &known));
            }
            known.is_certain = true;
            known.since = known.since.min(time);
        } else {
            let known_change = KnownChange {
                key: &change.key,
                value: change.value.as_deref(),
                since: time,
                is_certain: true,
                source: Source::Reported { node, time },
            };
            self.changes.insert(change.index, known_change);
        }
        self.note_index(change);
        Ok(())
    }

    /// Takes note if a reported value has had another index before, although only one operation wrote it.
    fn note_index(&mut self, change: &'a Change) {
        let value = change.value.as_deref();
        let writer = value.and_then(|value| self.writers.get_mut(&(change.key.as_str(), value)));
        if let Some(writer) = writer.filter(|writer| !writer.repeated) {
            let first = *writer.index.get_or_insert(change.index);
            if first != change.index {
                self.duplicate.get_or_insert((change, writer.operation, first));
            }
        }
    }

    /// A value that watches or scans show at two indexes.
    pub(super) fn applied_twice(&self) -> Option<Box<Witness>> {
        let (change, number, first) = self.duplicate?;
        let sentence = format!(
            "the write of {} took effect twice: as entry {first} and as entry {}",
            display_value(change.value.as_deref()),
            change.index
        );
        Some(self.witness(&change.key, sentence, &[number]))
    }

    /// Whether a key is in the history.
    pub(super) fn has_key(&self, key: &str) -> bool {
        self.keys.contains(key)
    }

    fn contradicted(&self, new: &Change, node: &str, time: Nanos, known: &KnownChange<'a>) -> Box<Witness> {
        let sentence = format!(
            "{} reported that entry {} was {}, but {} was {}",
            node_at(node, time),
            new.index,
            display_reported(new),
            self.describe_source(known),
            display_change(known.key, known.value),
        );
        self.witness(&new.key, sentence, &known.operation())
    }

    /// The source of a change, for a message that continues with `was` and the change: `according to n1 at 3.2 s it`.
    pub(super) fn describe_source(&self, known_change: &KnownChange<'_>) -> String {
        match known_change.source {
            Source::Operation(number) => {
                let operation = &self.history.operations()[number as usize];
                let node = self.history.node(operation).unwrap_or("the store");
                let time = operation.end().unwrap_or(operation.start);
                format!("according to the response of {} it", node_at(node, time))
            }
            Source::Reported { node, time } => format!("according to {} it", node_at(node, time)),
        }
    }

    /// Whether a delete of unknown index may have removed a key before a scan returned.
    pub(super) fn may_be_deleted(&self, key: &str, scan: &ScanAnswer) -> bool {
        let deletes = self.unindexed_deletes.get(key);
        scan.index > self.complete_to && deletes.is_some_and(|begun| *begun < scan.time)
    }

    pub(super) fn witness(&self, key: &str, sentence: String, operations: &[u32]) -> Box<Witness> {
        witness(self.history, key, sentence, operations)
    }
}

impl KnownChange<'_> {
    /// The operation that shows the change, if its source is one.
    pub(super) fn operation(&self) -> Vec<u32> {
        match self.source {
            Source::Operation(number) => vec![number],
            Source::Reported { .. } => Vec::new(),
        }
    }
}
