//! A watch claims that the changes took effect in the order in which it has received them, and that there were no others in between.

use std::collections::{BTreeMap, HashMap};

use record::{Change, Nanos, WatchMessage, Witness};

use super::finding::{display_reported, sent, witness};
use super::sources::Watch;
use super::timeline::{State, Timeline};
use crate::witness::display_time;

/// The sequences of all watches.
#[derive(Default)]
pub(super) struct Sequences<'a> {
    pub(super) all: Vec<Sequence<'a>>,
    /// For each write that a watch has received: the first sequence with it, and its position there.
    pub(super) places: HashMap<usize, (usize, usize)>,
}

/// What a watch has received between two skips of compacted changes. Keys outside the history are left out.
pub(super) struct Sequence<'a> {
    /// The first message.
    pub(super) opening: &'a WatchMessage,
    pub(super) start: Start,
    pub(super) is_short: bool,
    /// Whether its watch has no later sequence.
    pub(super) is_last: bool,
    pub(super) changes: Vec<Received<'a>>,
    /// The positions of the changes of each key.
    by_key: BTreeMap<u32, Vec<usize>>,
}

/// Where a watch has asked to start.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Start {
    /// At the first change of the store.
    Beginning,
    /// At some moment before this time.
    Now(Nanos),
    /// At this index.
    Index(u64),
}

/// A change in a sequence. Both times never decrease along it.
pub(super) struct Received<'a> {
    pub(super) message: &'a WatchMessage,
    pub(super) change: &'a Change,
    pub(super) key: u32,
    pub(super) state: State,
    /// The change took effect after this time.
    pub(super) from: Nanos,
    /// It had taken effect by this time.
    pub(super) by: Nanos,
}

impl<'a> Sequences<'a> {
    /// Fails if a change is impossible by itself, is repeated, or contradicts real time.
    pub(super) fn of(timeline: &Timeline<'_>, watches: &[Watch<'a>]) -> Result<Sequences<'a>, Box<Witness>> {
        let mut sequences = Sequences::default();
        for watch in watches {
            let mut received = HashMap::new();
            let is_resumed = |one: &&WatchMessage, next: &&WatchMessage| {
                next.from <= one.from.max(one.index.saturating_add(1))
            };
            let mut parts = watch.messages.chunk_by(is_resumed).peekable();
            while let Some(messages) = parts.next() {
                let mut sequence = Sequence::new(watch, messages[0], parts.peek().is_none());
                for message in messages {
                    sequence.add(timeline, message, &mut received)?;
                }
                sequence.narrow_times(timeline)?;
                sequences.add(timeline, sequence);
            }
        }
        Ok(sequences)
    }

    fn add(&mut self, timeline: &Timeline<'_>, sequence: Sequence<'a>) {
        for (position, received) in sequence.changes.iter().enumerate() {
            if let Some(write) = received.state.filter(|write| !timeline.writes[*write].is_repeated) {
                self.places.entry(write).or_insert((self.all.len(), position));
            }
        }
        self.all.push(sequence);
    }
}

impl<'a> Sequence<'a> {
    fn new(watch: &Watch<'a>, opening: &'a WatchMessage, is_last: bool) -> Sequence<'a> {
        let start = match watch.opened.filter(|opened| opened.start_index == 0) {
            Some(opened) => Start::Now(opened.time),
            None if opening.from <= 1 => Start::Beginning,
            None => Start::Index(opening.from),
        };
        Sequence {
            opening,
            start,
            is_short: watch.opened.is_some(),
            is_last,
            changes: Vec::new(),
            by_key: BTreeMap::new(),
        }
    }

    /// `received` has the time at which the watch got each write.
    fn add(
        &mut self,
        timeline: &Timeline<'_>,
        message: &'a WatchMessage,
        received: &mut HashMap<usize, Nanos>,
    ) -> Result<(), Box<Witness>> {
        let history = timeline.history;
        for change in &message.changes {
            let wrong = |why: String, operations: &[u32]| {
                Err(witness(history, &change.key, format!("{}{why}", sent(message, change)), operations))
            };
            if !change.key.starts_with(&message.prefix) {
                return wrong(
                    format!(", although it only watches keys that start with {}", message.prefix),
                    &[],
                );
            }
            let Some(key) = timeline.key_number(&change.key) else {
                continue;
            };
            let state = timeline.state_of(key, change, &message.node, message.time)?;
            let (mut from, mut by) = (0, message.time);
            if let Some(number) = state.filter(|write| !timeline.writes[*write].is_repeated) {
                let write = &timeline.writes[number];
                if let Some(before) = received.insert(number, message.time) {
                    let why = format!(
                        " twice, first at {}, although it was written once",
                        display_time(history, before)
                    );
                    return wrong(why, &[write.operation]);
                }
                (from, by) = (write.from, write.by);
            }
            self.by_key.entry(key).or_default().push(self.changes.len());
            self.changes.push(Received { message, change, key, state, from, by });
        }
        Ok(())
    }

    /// A change took effect after all earlier ones were invoked, and before any later one was known.
    fn narrow_times(&mut self, timeline: &Timeline<'_>) -> Result<(), Box<Witness>> {
        // The change with the latest invocation so far.
        let mut latest = 0;
        for position in 0..self.changes.len() {
            let (earlier, received) = (&self.changes[latest], &self.changes[position]);
            if received.by < earlier.from {
                return Err(reordered(timeline, earlier, received));
            }
            if received.from > earlier.from {
                latest = position;
            }
            self.changes[position].from = self.changes[latest].from;
        }
        let mut by = Nanos::MAX;
        for received in self.changes.iter_mut().rev() {
            by = by.min(received.by);
            received.by = by;
        }
        Ok(())
    }

    /// Whether the watch is of this key.
    pub(super) fn watches(&self, key: &str) -> bool {
        key.starts_with(&self.opening.prefix)
    }

    /// The first time at which an invoked write is certain to come after the start of the sequence.
    pub(super) fn covers_from(&self) -> Nanos {
        let first = self.changes.first().map_or(Nanos::MAX, |first| first.by);
        match self.start {
            Start::Beginning => 0,
            Start::Now(opened) => opened.min(first).saturating_add(1),
            Start::Index(_) => first.saturating_add(1),
        }
    }

    /// What has taken effect before this time came before the last change of the sequence.
    pub(super) fn covers_until(&self) -> Nanos {
        self.changes.last().map_or(0, |last| last.from)
    }

    /// The positions of the changes of a key.
    pub(super) fn positions(&self, key: u32) -> &[usize] {
        self.by_key.get(&key).map_or(&[], Vec::as_slice)
    }

    /// The keys that have changed.
    pub(super) fn keys(&self) -> impl Iterator<Item = u32> {
        self.by_key.keys().copied()
    }
}

impl Received<'_> {
    /// The operation that has caused the change, if its value shows that.
    pub(super) fn operation(&self, timeline: &Timeline<'_>) -> Option<u32> {
        self.state.map(|write| timeline.writes[write].operation)
    }

    /// A violation about this change, whose sentence continues with `rest`.
    pub(super) fn violation(
        &self,
        timeline: &Timeline<'_>,
        rest: &str,
        others: &[Option<u32>],
    ) -> Box<Witness> {
        let operations = others.iter().copied().chain([self.operation(timeline)]);
        let operations: Vec<u32> = operations.flatten().collect();
        let sentence = format!("{}{rest}", sent(self.message, self.change));
        witness(timeline.history, &self.change.key, sentence, &operations)
    }
}

fn reordered(timeline: &Timeline<'_>, earlier: &Received<'_>, later: &Received<'_>) -> Box<Witness> {
    let rest = format!(
        " after {}, although it had taken effect by {}, and that was not written until {}",
        display_reported(earlier.change),
        display_time(timeline.history, later.by),
        display_time(timeline.history, earlier.from)
    );
    later.violation(timeline, &rest, &[earlier.operation(timeline)])
}
