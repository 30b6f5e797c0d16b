//! Recent history, bounded in size: changes for watches, and digests for comparing replicas.

use std::collections::VecDeque;

use bytes::Bytes;

use crate::limits::Limits;
use crate::raft::Index;

/// Most digests kept.
const DIGESTS_MAX: usize = 64 << 10;

/// A change of a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    /// Index of the entry that made the change. An entry changes at most one key.
    pub index: Index,
    pub key: String,
    /// The new value; `None` after a deletion.
    pub value: Option<Bytes>,
}

impl Event {
    fn bytes(&self) -> usize {
        self.key.len() + self.value.as_ref().map_or(0, Bytes::len) + 48
    }
}

/// A batch of events.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Events {
    /// The events, in order.
    pub events: Vec<Event>,
    /// All matching events up to this index have been returned; continue after it.
    pub up_to: Index,
}

/// Some of the requested events are no longer available.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TooOld {
    /// The first index from which events are available.
    pub first: Index,
}

/// Recent changes and digests.
#[derive(Debug, Default)]
pub(super) struct History {
    events: VecDeque<Event>,
    event_bytes: usize,
    /// All events after this index are available.
    events_after: Index,
    /// `digests[i]` is the digest after the entry `digests_after + 1 + i`.
    digests: VecDeque<u64>,
    digests_after: Index,
}

impl History {
    /// An empty history that starts after `index`.
    pub(super) fn starting_after(index: Index) -> History {
        History {
            events_after: if mutant!(H10) { 0 } else { index },
            digests_after: index,
            ..History::default()
        }
    }

    pub(super) fn changed(&mut self, event: Event, limits: &Limits) {
        self.event_bytes += event.bytes();
        self.events.push_back(event);
        while self.events.len() > limits.history_events || self.event_bytes > limits.history_bytes {
            let Some(oldest) = self.events.pop_front() else {
                return;
            };
            self.event_bytes -= oldest.bytes();
            self.events_after = oldest.index;
        }
    }

    pub(super) fn applied(&mut self, digest: u64) {
        self.digests.push_back(digest);
        if self.digests.len() > DIGESTS_MAX {
            self.digests.pop_front();
            self.digests_after += 1;
        }
    }

    pub(super) fn digest_at(&self, index: Index) -> Option<u64> {
        let at = index.checked_sub(self.digests_after + 1)?;
        self.digests.get(usize::try_from(at).ok()?).copied()
    }

    /// The events of keys that start with `prefix`, from index `from` to `applied`. Fewer if they exceed `bytes_max`.
    pub(super) fn events(
        &self,
        prefix: &str,
        from: Index,
        applied: Index,
        bytes_max: usize,
    ) -> Result<Events, TooOld> {
        if from <= self.events_after {
            return Err(TooOld { first: self.events_after + 1 });
        }
        let mut found = Events { events: Vec::new(), up_to: applied.max(from - 1) };
        let mut bytes = 0;
        let first = self.events.partition_point(|event| event.index < from);
        let wanted = self.events.range(first..).filter(|event| event.key.starts_with(prefix));
        for event in wanted {
            if bytes > 0 && bytes + event.bytes() > bytes_max {
                found.up_to = event.index - 1;
                break;
            }
            bytes += event.bytes();
            found.events.push(event.clone());
        }
        Ok(found)
    }
}
