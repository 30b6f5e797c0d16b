//! The operations in flight, by ticket, with their deadlines.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use engine::groups::Started;
use engine::history::EventTemplate;
use proto::raft::Stamp;
use record::Nanos;
use stores::call::Call;

use super::{Request, Ticket};

/// Where the attempts of an operation go.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Route {
    /// To the leader, as far as its client knows.
    Leader,
    Node(usize),
    /// Where the rules of its group say.
    Group(Started),
}

/// An operation in flight.
#[derive(Debug)]
pub(super) struct Pending {
    pub(super) process: u64,
    /// What the history records of the operation, if any.
    pub(super) recorded: Option<Recorded>,
    pub(super) request: Request,
    /// Whether it is a read that any node serves from its local state.
    pub(super) is_stale_read: bool,
    pub(super) route: Route,
    /// The session of the operation, if any, in which retries are safe.
    pub(super) stamp: Option<Stamp>,
    pub(super) deadline: Nanos,
    /// Identifies the current attempt. Responses with another ticket are too late.
    pub(super) ticket: Ticket,
    /// The node that the last attempt was sent to.
    pub(super) node: usize,
    /// The current attempt may still be executed.
    pub(super) is_pending: bool,
    /// An earlier attempt may have been executed.
    pub(super) maybe_executed: bool,
    /// The current attempt follows a redirect to the leader.
    pub(super) was_redirected: bool,
}

impl Pending {
    pub(super) fn is_write(&self) -> bool {
        self.recorded.as_ref().is_none_or(|recorded| recorded.call.is_write())
    }
}

/// What the history needs to know about an operation.
#[derive(Debug)]
pub(super) struct Recorded {
    pub(super) key: u64,
    pub(super) call: Call,
    pub(super) template: EventTemplate,
    /// When the operation was due, if it is a part of the load, and not a read after it.
    pub(super) planned: Option<Nanos>,
}

/// All operations in flight. The lower half of a ticket is the slot of its operation.
#[derive(Debug, Default)]
pub(super) struct InFlight {
    slots: Vec<Option<Pending>>,
    free: Vec<usize>,
    /// Deadline, number and slot of every operation. Operations that have ended stay until they reach the top.
    deadlines: BinaryHeap<Reverse<(Nanos, u64, usize)>>,
    inserted: u64,
}

impl InFlight {
    /// Number of operations in flight.
    pub(super) fn len(&self) -> usize {
        self.slots.len() - self.free.len()
    }

    /// Adds an operation, and returns the ticket that its first attempt replaces.
    pub(super) fn insert(&mut self, mut operation: Pending) -> Ticket {
        let slot = self.free.pop().unwrap_or_else(|| {
            self.slots.push(None);
            self.slots.len() - 1
        });
        operation.ticket = slot as Ticket;
        self.inserted += 1;
        self.deadlines.push(Reverse((operation.deadline, self.inserted, slot)));
        self.slots[slot] = Some(operation);
        slot as Ticket
    }

    /// The operation whose current attempt has this ticket.
    pub(super) fn get_mut(&mut self, ticket: Ticket) -> Option<&mut Pending> {
        let operation = self.slots.get_mut(slot(ticket))?.as_mut()?;
        (operation.ticket == ticket).then_some(operation)
    }

    /// Removes an operation that has ended.
    pub(super) fn take(&mut self, ticket: Ticket) -> Option<Pending> {
        self.get_mut(ticket)?;
        self.free.push(slot(ticket));
        self.slots[slot(ticket)].take()
    }

    /// The next deadline of an operation in flight.
    pub(super) fn next_deadline(&mut self) -> Option<Nanos> {
        while let Some(Reverse((deadline, _, slot))) = self.deadlines.peek() {
            let operation = self.slots[*slot].as_ref();
            if operation.is_some_and(|operation| operation.deadline == *deadline) {
                return Some(*deadline);
            }
            self.deadlines.pop();
        }
        None
    }

    /// Removes the deadline of an overdue operation, and returns its ticket.
    pub(super) fn pop_overdue(&mut self, now: Nanos) -> Option<Ticket> {
        self.next_deadline().filter(|deadline| *deadline <= now)?;
        let Reverse((_, _, slot)) = self.deadlines.pop()?;
        Some(self.slots[slot].as_ref()?.ticket)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Pending> {
        self.slots.iter().flatten()
    }
}

fn slot(ticket: Ticket) -> usize {
    ticket as u32 as usize
}
