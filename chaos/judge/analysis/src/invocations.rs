//! Pairs the events of a history while it grows.

use std::collections::{HashMap, HashSet};

use foldhash::fast::FixedState;
use record::{Event, EventKind, MISMATCH, Nanos};

/// The start of the open operation of each client.
#[derive(Debug, Default)]
pub(crate) struct Invocations(HashMap<u64, Nanos, FixedState>);

impl Invocations {
    /// Takes the next event. If an operation has succeeded with it, returns when that began.
    pub(crate) fn follow(&mut self, event: &Event) -> Option<Nanos> {
        self.pair(event).filter(|_| event.kind == EventKind::Ok)
    }

    /// When each open operation began.
    pub(crate) fn starts(&self) -> impl Iterator<Item = Nanos> {
        self.0.values().copied()
    }

    /// Like `follow`, for an operation with any outcome.
    fn pair(&mut self, event: &Event) -> Option<Nanos> {
        if event.kind == EventKind::Invoke {
            self.0.insert(event.process, event.time);
            return None;
        }
        self.0.remove(&event.process)
    }
}

/// The start and the last event of each operation that has ended, in the order of those events.
pub(crate) fn ended<'a>(
    events: impl IntoIterator<Item = &'a Event>,
) -> impl Iterator<Item = (Nanos, &'a Event)> {
    let mut open = Invocations::default();
    events.into_iter().filter_map(move |event| Some((open.pair(event)?, event)))
}

/// Whether an operation has ended with an error. A compare-and-swap that has found another value was served.
pub(crate) fn is_unserved(end: &Event) -> bool {
    end.kind != EventKind::Ok && end.error.as_ref().is_some_and(|error| error != MISMATCH)
}

/// The invocations of the operations that have never ended.
pub(crate) fn unfinished(events: &[Event]) -> impl Iterator<Item = &Event> {
    let mut later = HashSet::with_hasher(FixedState::default());
    let last = events.iter().rev().filter(move |event| later.insert(event.process));
    last.filter(|event| event.kind == EventKind::Invoke)
}
