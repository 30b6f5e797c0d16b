//! The event queue of the simulator.
//!
//! The order is deterministic: by time, and by insertion for events at the same time.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use record::Nanos;

/// The bits of a [`SortKey`] for its slot. The remaining 40 of its lower half count more events than a run has in a day.
const SLOT_BITS: u32 = 24;

/// The most events in [`EventQueue::soon`], and how far ahead they may be.
const SOON_EVENTS_MAX: usize = 24;
const SOON: Nanos = 10_000_000;

/// Time, sequence number and slot of an event, as one number, which is compared without a branch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct SortKey(u128);

impl SortKey {
    fn time(self) -> Nanos {
        (self.0 >> 64) as Nanos
    }

    fn slot(self) -> usize {
        self.0 as usize & ((1 << SLOT_BITS) - 1)
    }
}

/// Events by time.
#[derive(Debug)]
pub(super) struct EventQueue<T> {
    /// Some of the events that are due soon, the next one last. Most events pass through here, which is faster than the heap.
    soon: Vec<SortKey>,
    /// The keys of all other events. Events are large, so the heap does not move them.
    order: BinaryHeap<Reverse<SortKey>>,
    /// The time of the last event that was taken.
    now: Nanos,
    slots: Vec<Option<T>>,
    free: Vec<usize>,
    sequence: u64,
}

impl<T> Default for EventQueue<T> {
    fn default() -> EventQueue<T> {
        EventQueue {
            soon: Vec::new(),
            order: BinaryHeap::new(),
            now: 0,
            slots: Vec::new(),
            free: Vec::new(),
            sequence: 0,
        }
    }
}

impl<T> EventQueue<T> {
    /// Adds an event.
    pub(super) fn schedule(&mut self, time: Nanos, event: T) {
        let slot = match self.free.pop() {
            Some(slot) => {
                self.slots[slot] = Some(event);
                slot
            }
            None => {
                assert!(self.slots.len() < 1 << SLOT_BITS, "too many events are pending");
                self.slots.push(Some(event));
                self.slots.len() - 1
            }
        };
        self.enqueue(time, slot);
    }

    fn enqueue(&mut self, time: Nanos, slot: usize) {
        self.sequence += 1;
        let rest = self.sequence << SLOT_BITS | slot as u64;
        let key = SortKey(u128::from(time) << 64 | u128::from(rest));
        if time.saturating_sub(self.now) > SOON || self.soon.len() == SOON_EVENTS_MAX {
            return self.order.push(Reverse(key));
        }
        let mut at = self.soon.len();
        self.soon.push(key);
        while at > 0 && self.soon[at - 1] < key {
            self.soon[at] = self.soon[at - 1];
            at -= 1;
        }
        self.soon[at] = key;
    }

    /// The next event and its time, unless it is later than `until`.
    pub(super) fn pop_until(&mut self, until: Nanos) -> Option<(Nanos, T)> {
        let key = match (self.soon.last(), self.order.peek()) {
            (Some(soon), other) if other.is_none_or(|Reverse(other)| soon < other) => {
                self.soon.pop_if(|soon| soon.time() <= until)?
            }
            (_, Some(Reverse(other))) if other.time() <= until => self.order.pop()?.0,
            _ => return None,
        };
        self.now = key.time();
        self.free.push(key.slot());
        let event = self.slots[key.slot()].take();
        Some((key.time(), event.expect("a queued event has a slot")))
    }

    /// Moves all matching events that are later than `time` forward to it, in the same order.
    pub(super) fn expedite(&mut self, time: Nanos, matches: impl Fn(&T) -> bool) {
        let order = std::mem::take(&mut self.order).into_vec().into_iter();
        let order = order.chain(self.soon.drain(..).map(Reverse));
        let (mut late, rest): (Vec<_>, Vec<_>) = order.partition(|Reverse(key)| {
            key.time() > time && self.slots[key.slot()].as_ref().is_some_and(&matches)
        });
        self.order = rest.into();
        late.sort_unstable_by_key(|Reverse(key)| *key);
        for Reverse(key) in late {
            self.enqueue(time, key.slot());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_ordered_by_time_and_then_by_insertion() {
        let mut queue = EventQueue::default();
        for (time, event) in [(5, 'c'), (1, 'a'), (5, 'd'), (3, 'b'), (9, 'e')] {
            queue.schedule(time, event);
        }
        let mut popped = String::new();
        while let Some((_, event)) = queue.pop_until(5) {
            popped.push(event);
        }
        assert_eq!(popped, "abcd");
        queue.schedule(6, 'x');
        assert_eq!(queue.pop_until(10), Some((6, 'x')));
        assert_eq!(queue.slots.len(), 5, "slots are reused");
    }

    #[test]
    fn many_events_near_and_far_come_in_order() {
        let (mut queue, mut expected) = (EventQueue::default(), Vec::new());
        for number in 0..10 * SOON_EVENTS_MAX as u64 {
            let time = number * 7 % 12 * SOON / 4;
            queue.schedule(time, number);
            expected.push((time, number));
        }
        expected.sort_unstable();
        assert_eq!(Vec::from_iter(std::iter::from_fn(|| queue.pop_until(Nanos::MAX))), expected);
    }

    #[test]
    fn expedited_events_keep_their_order() {
        let mut queue = EventQueue::default();
        for (time, event) in [(9, 'c'), (8, 'b'), (3, 'x'), (7, 'y'), (1, 'a')] {
            queue.schedule(time, event);
        }
        queue.expedite(2, |event| "abc".contains(*event));
        let popped: Vec<(u64, char)> = std::iter::from_fn(|| queue.pop_until(10)).collect();
        assert_eq!(popped, [(1, 'a'), (2, 'b'), (2, 'c'), (3, 'x'), (7, 'y')]);
    }
}
