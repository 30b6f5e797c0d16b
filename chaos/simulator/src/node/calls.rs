//! What clients ask of a simulated node: reads, writes and watches.

use bytes::Bytes;
use proto::raft::{Consistency, WatchRequest};
use server::raft::Index;
use server::replica::Effects;
use server::replica::waiting::Fate;
use server::simulation::{Found, Query, Read, WatchCursor};

use super::{Actions, AdminReply, Node, Reply, Ticket, Tickets, consume};

/// A read that waits for its response.
#[derive(Debug)]
pub(super) struct PendingRead {
    ticket: Ticket,
    query: Query,
    /// The last entry that any node had committed when the read arrived. The read has to see it.
    committed: Index,
}

impl Node {
    pub(crate) fn write(&mut self, ticket: Ticket, payload: Bytes, actions: &mut Actions) {
        self.replica.write(|| payload, None, ticket);
        self.after_input(actions);
    }

    /// `committed` is the last entry that any node had committed when the request arrived at the machine.
    pub(crate) fn read(
        &mut self,
        ticket: Ticket,
        query: Query,
        consistency: Consistency,
        committed: Index,
        actions: &mut Actions,
    ) {
        if consistency == Consistency::Stale {
            let found = query.run(self.replica.store());
            return self.reply_found(ticket, found, consistency, actions);
        }
        let read = PendingRead {
            ticket,
            query,
            committed,
        };
        let now = self.now;
        let found = self.replica.read(
            read,
            (consistency, None),
            |read, store| read.query.run(store),
            || now.clock_ms,
        );
        if let Some((read, found, consistency)) = found {
            self.reply_to_read(&read, found, consistency, actions);
        }
        self.after_input(actions);
    }

    /// Opens the stream of a watch.
    pub(crate) fn watch(&mut self, ticket: Ticket, request: WatchRequest, actions: &mut Actions) {
        let reply = match WatchCursor::start(request, self.applied()) {
            Ok(cursor) => {
                self.watches.push((ticket, cursor));
                Reply::Watching
            }
            Err(error) => Reply::Changes(Box::new(Err(error))),
        };
        actions.replies.push((ticket, self.core().term(), reply));
        self.feed_watches(actions);
    }

    /// The client of a watch has left.
    pub(crate) fn close_watch(&mut self, ticket: Ticket) {
        self.watches.retain(|(other, _)| *other != ticket);
    }

    /// Sends each watch the changes that it has not got. The messages that only report a position are left out.
    pub(super) fn feed_watches(&mut self, actions: &mut Actions) {
        let (store, term) = (self.replica.store(), self.replica.core().term());
        self.watches.retain_mut(|(ticket, cursor)| {
            while cursor.next <= store.applied() {
                let from = cursor.next;
                let found = store.events(&cursor.prefix, from, WatchCursor::MESSAGE_BYTES);
                let message = cursor.advance(None, found);
                let has_ended = message.is_err();
                if !message.as_ref().is_ok_and(|message| message.events.is_empty()) {
                    actions
                        .replies
                        .push((*ticket, term, Reply::Changes(Box::new(message))));
                }
                // With a planted bug, a watch may not get ahead.
                if has_ended || cursor.next <= from {
                    return !has_ended;
                }
            }
            true
        });
    }

    /// Answers all requests whose outcome is known.
    pub(super) fn reply(&mut self, effects: &mut Effects<Tickets>, actions: &mut Actions) {
        let (term, leader) = (self.core().term(), self.core().leader());
        consume(&mut effects.completed_writes, |(ticket, outcome)| {
            let reply = match outcome {
                Ok(Fate::Applied(applied)) => Reply::Applied(applied),
                Ok(Fate::Replaced) => Reply::Replaced(leader),
                Ok(Fate::Unknown) => Reply::Unknown,
                Err(refusal) => Reply::Refused(refusal),
            };
            actions.replies.push((ticket, term, reply));
        });
        consume(&mut effects.ready_reads, |read| {
            let found = read.query.run(self.replica.store());
            self.reply_to_read(&read, found, Consistency::Linearizable, actions);
        });
        consume(&mut effects.failed_reads, |(read, refusal)| {
            actions.replies.push((read.ticket, term, Reply::Refused(refusal)));
        });
        consume(&mut effects.admin, |(request, outcome)| {
            actions
                .admin_replies
                .push((request, term, AdminReply::Outcome(outcome)));
        });
    }

    fn reply_to_read(
        &self,
        read: &PendingRead,
        found: Read,
        consistency: Consistency,
        actions: &mut Actions,
    ) {
        if self.applied() < read.committed {
            actions.stale = Some(read.committed);
        }
        self.reply_found(read.ticket, found, consistency, actions);
    }

    fn reply_found(&self, ticket: Ticket, read: Read, consistency: Consistency, actions: &mut Actions) {
        let found = Found {
            read,
            consistency,
            applied: self.applied(),
        };
        actions
            .replies
            .push((ticket, self.core().term(), Reply::Found(found)));
    }
}
