//! When each key can have had each of its values, by values and real time alone.
//!
//! A write takes effect after its invocation, and before its response or the first answer that shows its value. Values are unique, so a
//! value is gone for good once its key was seen in another state after that.

use std::collections::{BTreeMap, HashMap};
use std::ops::Bound;

use record::{Change, EventKind, Function, Nanos, Witness};

use super::finding::{display_reported, node_at, witness};
use super::sources::Sources;
use crate::history::{ABSENT, History, NOT_REPORTED, Operation, ValueId};
use crate::witness::{display_time, display_value};

/// The state of a key: the number of the [`Write`] whose value it has, or `None` if it is absent.
pub(super) type State = Option<usize>;

pub(super) struct Timeline<'a> {
    pub(super) history: &'a History,
    key_numbers: BTreeMap<&'a str, u32>,
    keys: Vec<Key>,
    /// In order of invocation.
    pub(super) writes: Vec<Write<'a>>,
    by_value: HashMap<(u32, &'a str), usize>,
    /// In order of `from`.
    pub(super) sightings: Vec<Sighting>,
}

/// A put or a compare-and-swap.
pub(super) struct Write<'a> {
    pub(super) operation: u32,
    pub(super) key: u32,
    pub(super) value: &'a str,
    /// Its invocation.
    pub(super) from: Nanos,
    /// When it had certainly taken effect; [`Nanos::MAX`] if it may never have.
    pub(super) by: Nanos,
    /// Whether several operations wrote this value, so that it does not show which one took effect.
    pub(super) is_repeated: bool,
}

/// An operation shows that its key was in a state at some moment from `from` to `by`.
#[derive(Clone, Copy)]
pub(super) struct Sighting {
    pub(super) operation: u32,
    pub(super) key: u32,
    pub(super) state: State,
    pub(super) from: Nanos,
    pub(super) by: Nanos,
}

/// A delete that may have taken effect.
#[derive(Clone, Copy)]
pub(super) struct Delete {
    pub(super) operation: u32,
    pub(super) from: Nanos,
    /// [`Nanos::MAX`] if its outcome is unknown.
    pub(super) by: Nanos,
}

/// What concerns one key, each in order of `from`.
#[derive(Default)]
struct Key {
    writes: Vec<usize>,
    deletes: Vec<Delete>,
    sightings: Vec<usize>,
    /// For each of `sightings`: of it and the later ones, the first to end, and the first to end with another state than that.
    earliest: Vec<(usize, Option<usize>)>,
}

impl<'a> Timeline<'a> {
    /// Unless `reads_are_fresh`, a read only shows that its value was written.
    pub(super) fn of(history: &'a History, sources: &Sources<'_>, reads_are_fresh: bool) -> Timeline<'a> {
        let keys = 0..history.keys() as u32;
        let mut timeline = Timeline {
            history,
            key_numbers: keys.clone().map(|key| (history.key(key), key)).collect(),
            keys: keys.map(|_| Key::default()).collect(),
            writes: Vec::new(),
            by_value: HashMap::new(),
            sightings: Vec::new(),
        };
        let mut operations: Vec<(u32, &Operation)> = (0..).zip(history.operations()).collect();
        operations.sort_by_key(|(_, operation)| operation.start);
        for (number, operation) in &operations {
            timeline.add_change(*number, operation);
        }
        for (number, operation) in &operations {
            timeline.add_read(*number, operation, reads_are_fresh);
        }
        timeline.add_reports(sources);
        timeline.index_sightings();
        timeline
    }

    fn add_change(&mut self, number: u32, operation: &Operation) {
        let (key, from) = (operation.key, operation.start);
        let by = operation.end().filter(|_| operation.outcome == EventKind::Ok);
        let by = by.unwrap_or(Nanos::MAX);
        if operation.f == Function::Delete && operation.outcome != EventKind::Fail {
            self.keys[key as usize].deletes.push(Delete { operation: number, from, by });
        }
        let Some(value) = written(operation).and_then(|value| self.history.value(value)) else {
            return;
        };
        let write = *self.by_value.entry((key, value)).or_insert(self.writes.len());
        if let Some(earlier) = self.writes.get_mut(write) {
            earlier.is_repeated = true;
            return;
        }
        self.keys[key as usize].writes.push(write);
        self.writes.push(Write { operation: number, key, value, from, by, is_repeated: false });
    }

    /// Adds what a read or a compare-and-swap has found.
    fn add_read(&mut self, number: u32, operation: &Operation, is_fresh: bool) {
        let found = match (operation.f, operation.outcome) {
            (Function::Read, EventKind::Ok) => operation.result,
            // A failure for another reason than a mismatch repeats the expected value.
            (Function::Cas, EventKind::Fail) if operation.result != operation.argument => operation.result,
            (Function::Cas, EventKind::Ok) => operation.argument,
            _ => NOT_REPORTED,
        };
        let Some(by) = operation.end().filter(|_| found != NOT_REPORTED) else {
            return;
        };
        let state = self.history.value(found).and_then(|value| self.write_of(operation.key, value));
        if let Some(write) = state {
            self.shown(write, by);
        }
        // The check `integrity` reports a value that nobody wrote.
        if is_fresh && (state.is_some() || found == ABSENT) {
            self.sightings.push(Sighting {
                operation: number,
                key: operation.key,
                state,
                from: operation.start,
                by,
            });
        }
    }

    fn add_reports(&mut self, sources: &Sources<'_>) {
        let messages = sources.watches.iter().flat_map(|watch| &watch.messages);
        let watched = messages.map(|message| (&message.changes, message.time));
        let scanned = sources.scans.iter().map(|scan| (&scan.answer.entries, scan.answer.time));
        for (changes, time) in watched.chain(scanned) {
            for change in changes {
                let written = self.key_number(&change.key).zip(change.value.as_deref());
                if let Some(write) = written.and_then(|(key, value)| self.write_of(key, value)) {
                    self.shown(write, time);
                }
            }
        }
    }

    /// An answer at `time` has the value of a write. One that is impossible is reported elsewhere, and proves nothing here.
    fn shown(&mut self, write: usize, time: Nanos) {
        let write = &mut self.writes[write];
        if write.from <= time
            && self.history.operations()[write.operation as usize].outcome != EventKind::Fail
        {
            write.by = write.by.min(time);
        }
    }

    fn index_sightings(&mut self) {
        let writes = self.writes.iter().enumerate().filter(|(_, write)| write.is_certain());
        self.sightings.extend(writes.map(|(number, write)| Sighting {
            operation: write.operation,
            key: write.key,
            state: Some(number),
            from: write.from,
            by: write.by,
        }));
        for (key, Key { deletes, .. }) in (0..).zip(&self.keys) {
            let acknowledged = deletes.iter().filter(|delete| delete.by < Nanos::MAX);
            self.sightings.extend(acknowledged.map(|delete| Sighting {
                operation: delete.operation,
                key,
                state: None,
                from: delete.from,
                by: delete.by,
            }));
        }
        self.sightings.sort_by_key(|sighting| sighting.from);
        for (number, sighting) in self.sightings.iter().enumerate() {
            self.keys[sighting.key as usize].sightings.push(number);
        }
        for key in &mut self.keys {
            key.find_earliest(&self.sightings);
        }
    }

    /// The number of a key; `None` if it is not in the history.
    pub(super) fn key_number(&self, key: &str) -> Option<u32> {
        self.key_numbers.get(key).copied()
    }

    /// The keys of the history from `start` up to `end`, which is excluded.
    pub(super) fn keys_in(&self, start: &str, end: Option<&str>) -> impl Iterator<Item = (&'a str, u32)> {
        let end = end.map_or(Bound::Unbounded, |end| Bound::Excluded(end.max(start)));
        let keys = self.key_numbers.range::<str, _>((Bound::Included(start), end));
        keys.map(|(key, number)| (*key, *number))
    }

    pub(super) fn deletes(&self, key: u32) -> &[Delete] {
        &self.keys[key as usize].deletes
    }

    fn write_of(&self, key: u32, value: &str) -> Option<usize> {
        self.by_value.get(&(key, value)).copied()
    }

    /// The state of the key with this number that a node has reported at `time`. Fails if no write can have caused it.
    pub(super) fn state_of(
        &self,
        key: u32,
        change: &Change,
        node: &str,
        time: Nanos,
    ) -> Result<State, Box<Witness>> {
        let Some(value) = &change.value else {
            return Ok(None);
        };
        let wrong = |why: String, operations: &[u32]| {
            let sentence = format!("{} reported {}, {why}", node_at(node, time), display_reported(change));
            Err(witness(self.history, &change.key, sentence, operations))
        };
        let Some(number) = self.write_of(key, value) else {
            return wrong("which was never written".to_owned(), &[]);
        };
        let write = &self.writes[number];
        let operation = &self.history.operations()[write.operation as usize];
        if write.from > time {
            let invoked = display_time(self.history, write.from);
            return wrong(format!("which was not written until {invoked}"), &[write.operation]);
        }
        if operation.outcome == EventKind::Fail && !write.is_repeated {
            let failed = display_time(self.history, operation.end().unwrap_or(write.from));
            return wrong(format!("the value of a write that had failed at {failed}"), &[write.operation]);
        }
        Ok(Some(number))
    }

    /// The first proof that the value of a write was gone, if there is one.
    pub(super) fn end_of_value(&self, number: usize) -> Option<&Sighting> {
        let write = Some(&self.writes[number]).filter(|write| write.is_certain())?;
        self.first_other(write.key, Some(number), write.by)
    }

    /// Checks that a key can have been absent at some moment from `from` to `by`, without the delete `except`. An error has the proof
    /// that it had a value.
    pub(super) fn may_be_absent(
        &self,
        key: u32,
        (from, by): (Nanos, Nanos),
        except: Option<u32>,
    ) -> Result<(), &Sighting> {
        let ended = |absent_by| self.first_other(key, None, absent_by).filter(|value| value.by < from);
        let Some(mut proof) = ended(0) else {
            return Ok(());
        };
        let deletes = self.deletes(key);
        let begun = &deletes[..deletes.partition_point(|delete| delete.from <= by)];
        for delete in begun.iter().rev().filter(|delete| Some(delete.operation) != except) {
            match ended(delete.by) {
                None => return Ok(()),
                Some(later) if later.by > proof.by => proof = later,
                Some(_) => {}
            }
        }
        Err(proof)
    }

    /// Whether a key can have had a value at some moment from `from` to `by`.
    pub(super) fn may_have_value(&self, key: u32, (from, by): (Nanos, Nanos)) -> bool {
        let writes = &self.keys[key as usize].writes;
        let begun = &writes[..writes.partition_point(|write| self.writes[*write].from <= by)];
        begun.iter().rev().any(|number| {
            let write = &self.writes[*number];
            let outcome = self.history.operations()[write.operation as usize].outcome;
            (write.is_repeated || outcome != EventKind::Fail)
                && self.end_of_value(*number).is_none_or(|other| other.by >= from)
        })
    }

    /// Of the sightings of a key that begin after `after` and show another state, the first to end.
    fn first_other(&self, key: u32, state: State, after: Nanos) -> Option<&Sighting> {
        let key = &self.keys[key as usize];
        let later = key.sightings.partition_point(|number| self.sightings[*number].from <= after);
        let (first, other) = *key.earliest.get(later)?;
        let number = if self.sightings[first].state == state { other? } else { first };
        Some(&self.sightings[number])
    }

    /// `k1 was v between 1.0 s and 1.2 s`.
    pub(super) fn describe(&self, sighting: &Sighting) -> String {
        format!(
            "{} was {} at some moment between {} and {}",
            self.history.key(sighting.key),
            display_value(sighting.state.map(|write| self.writes[write].value)),
            display_time(self.history, sighting.from),
            display_time(self.history, sighting.by)
        )
    }
}

impl Write<'_> {
    /// Whether this very operation has taken effect.
    pub(super) fn is_certain(&self) -> bool {
        self.by < Nanos::MAX && !self.is_repeated
    }
}

impl Key {
    fn find_earliest(&mut self, all: &[Sighting]) {
        for &number in self.sightings.iter().rev() {
            let (first, other) = self.earliest.last().copied().unwrap_or((number, None));
            let first = if all[number].by < all[first].by { [number, first] } else { [first, number] };
            let others = [Some(first[1]), other].into_iter().flatten();
            let others = others.filter(|other| all[*other].state != all[first[0]].state);
            self.earliest.push((first[0], others.min_by_key(|other| all[*other].by)));
        }
        self.earliest.reverse();
    }
}

/// The value that an operation writes if it takes effect.
pub(super) fn written(operation: &Operation) -> Option<ValueId> {
    match operation.f {
        Function::Write => Some(operation.argument),
        Function::Cas => Some(operation.new_value),
        _ => None,
    }
}
