//! The operations in flight.
//!
//! A token is never reused, so a late result of an abandoned operation finds nothing. Operations are boxed: they are
//! too large to be moved cheaply.

use std::collections::VecDeque;
use std::time::Instant;

use record::{Nanos, Operation, OutcomeKind};
use stores::outcome::OperationResult;

use super::grouped::GroupPart;
use crate::client::{Call, FirstAttempt};
use crate::history::EventTemplate;

/// An operation in flight.
#[derive(Debug)]
pub(super) struct Pending {
    /// Number of the operation in the plan.
    pub(super) number: u64,
    pub(super) operation: Operation,
    /// Number of the key.
    pub(super) key: u64,
    pub(super) call: Call,
    pub(super) process: u64,
    pub(super) planned: Nanos,
    /// When the first attempt began.
    pub(super) first: Nanos,
    /// False in the warm-up.
    pub(super) measured: bool,
    pub(super) deadline: Instant,
    /// The first attempt, while it is in flight; `None` while the operation is being retried.
    pub(super) first_attempt: Option<FirstAttempt>,
    /// The operation's history events, if a history is kept.
    pub(super) template: Option<EventTemplate>,
    pub(super) part: Part,
    /// The completed read of a read-modify-write.
    pub(super) read: Option<Box<ReadPart>>,
    /// Set for an operation of a group, each of whose attempts is a `first_attempt`.
    pub(super) group: Option<Box<GroupPart>>,
}

/// The completed read of a read-modify-write.
#[derive(Debug)]
pub(super) struct ReadPart {
    /// How long the read took, with all attempts.
    pub(super) took: Nanos,
    pub(super) outcome: OutcomeKind,
    pub(super) result: OperationResult,
}

/// The part of an operation that is in flight.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Part {
    /// The whole operation.
    Whole,
    /// The read of a read-modify-write.
    Read,
    /// The write of a read-modify-write.
    Write,
}

#[derive(Debug, Default)]
struct Slot {
    generation: u32,
    pending: Option<Box<Pending>>,
}

/// The operations in flight, with their deadlines in order.
#[derive(Debug, Default)]
pub(super) struct InFlight {
    slots: Vec<Slot>,
    free: Vec<u32>,
    deadlines: VecDeque<(Instant, u64)>,
}

impl InFlight {
    /// Number of operations in flight.
    pub(super) fn len(&self) -> usize {
        self.slots.len() - self.free.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Reserves a slot and returns its token, for [`InFlight::insert`].
    pub(super) fn reserve(&mut self) -> u64 {
        let index = self.free.pop().unwrap_or_else(|| {
            self.slots.push(Slot::default());
            u32::try_from(self.slots.len() - 1).expect("fewer operations are out than the limit allows")
        });
        token(index, self.slots[index as usize].generation)
    }

    /// Puts an operation into its reserved slot. Cheap as long as deadlines do not decrease.
    pub(super) fn insert(&mut self, token: u64, pending: Box<Pending>) {
        self.add_deadline(token, pending.deadline);
        self.slots[index(token)].pending = Some(pending);
    }

    /// Tracks an operation's deadline again for a further attempt. The deadline may have been dropped while no attempt was in flight.
    pub(super) fn watch_deadline(&mut self, token: u64) {
        if let Some(deadline) = self.get_mut(token).map(|pending| pending.deadline) {
            self.add_deadline(token, deadline);
        }
    }

    fn add_deadline(&mut self, token: u64, deadline: Instant) {
        match self.deadlines.back() {
            Some((last, _)) if *last > deadline => {
                let place = self.deadlines.partition_point(|(other, _)| *other <= deadline);
                self.deadlines.insert(place, (deadline, token));
            }
            _ => self.deadlines.push_back((deadline, token)),
        }
    }

    /// The operation with this token, unless it has ended.
    pub(super) fn get_mut(&mut self, token: u64) -> Option<&mut Pending> {
        let slot = self.slots.get_mut(index(token))?;
        if slot.generation == generation(token) { slot.pending.as_deref_mut() } else { None }
    }

    /// Removes an operation and invalidates its token.
    pub(super) fn take(&mut self, token: u64) -> Option<Box<Pending>> {
        let slot = self.slots.get_mut(index(token))?;
        if slot.generation != generation(token) {
            return None;
        }
        let pending = slot.pending.take()?;
        slot.generation = slot.generation.wrapping_add(1);
        self.free.push(index(token) as u32);
        Some(pending)
    }

    /// The earliest deadline of a first attempt in flight.
    pub(super) fn next_deadline(&mut self) -> Option<Instant> {
        while let Some((deadline, token)) = self.deadlines.front().copied() {
            if self
                .get_mut(token)
                .is_some_and(|pending| pending.first_attempt.is_some() && pending.deadline == deadline)
            {
                return Some(deadline);
            }
            self.deadlines.pop_front();
        }
        None
    }

    /// Removes the deadline of an overdue first attempt, and returns its token.
    pub(super) fn pop_overdue(&mut self, now: Instant) -> Option<u64> {
        if self.next_deadline()? > now {
            return None;
        }
        self.deadlines.pop_front().map(|(_, token)| token)
    }

    /// The tokens of all operations in flight.
    pub(super) fn tokens(&self) -> Vec<u64> {
        let filled = self.slots.iter().enumerate().filter(|(_, slot)| slot.pending.is_some());
        filled.map(|(index, slot)| token(index as u32, slot.generation)).collect()
    }
}

fn token(index: u32, generation: u32) -> u64 {
    u64::from(generation) << 32 | u64::from(index)
}

fn index(token: u64) -> usize {
    (token & u64::from(u32::MAX)) as usize
}

fn generation(token: u64) -> u32 {
    (token >> 32) as u32
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn pending(number: u64, deadline: Instant) -> Box<Pending> {
        Box::new(Pending {
            number,
            operation: Operation::Get,
            key: 0,
            call: Call::Get { key: "k".into() },
            process: 0,
            planned: 0,
            first: 0,
            measured: true,
            deadline,
            first_attempt: None,
            template: None,
            part: Part::Whole,
            read: None,
            group: None,
        })
    }

    #[test]
    fn a_second_part_with_less_time_left_is_overdue_first() {
        let (mut in_flight, now) = (InFlight::default(), Instant::now());
        for (number, seconds) in [(1, 5), (2, 9), (3, 7), (4, 5)] {
            let token = in_flight.reserve();
            in_flight.insert(token, pending(number, now + Duration::from_secs(seconds)));
        }
        let order: Vec<u64> = in_flight.deadlines.iter().map(|(_, token)| *token).collect();
        let numbers: Vec<u64> = order.iter().map(|token| in_flight.get_mut(*token).unwrap().number).collect();
        assert_eq!(numbers, [1, 4, 3, 2]);
    }

    #[test]
    fn the_token_of_an_ended_operation_is_invalid() {
        let (mut in_flight, now) = (InFlight::default(), Instant::now());
        let one = in_flight.reserve();
        in_flight.insert(one, pending(1, now));
        assert_eq!(in_flight.take(one).unwrap().number, 1);
        let two = in_flight.reserve();
        in_flight.insert(two, pending(2, now));
        assert!(in_flight.get_mut(one).is_none() && in_flight.take(one).is_none());
        assert_eq!((in_flight.get_mut(two).unwrap().number, in_flight.len()), (2, 1));
        assert_eq!(in_flight.tokens(), [two]);
        in_flight.take(two);
        assert!(in_flight.is_empty() && in_flight.next_deadline().is_none());
    }
}
