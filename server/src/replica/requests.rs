//! Reads and writes of clients: which are accepted, and how they are answered.

use std::time::Duration;

use bytes::Bytes;
use proto::raft::Consistency;

use super::effects::{Effects, PendingRequest, Refusal, RequestIds};
use super::turn::Replica;
use crate::kv::Store;
use crate::raft::RoleKind;

/// How long a stopping node waits for a successor to take over and for its log to be committed.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);

/// A write that is not in the log yet.
#[derive(Debug)]
pub(super) struct Proposal<W> {
    payload: Bytes,
    deadline: Option<Duration>,
    who: W,
}

impl<W: RequestIds> Replica<W> {
    /// Accepts a write from a client, or refuses it. `payload` is only called if the write is accepted. The outcome appears in
    /// [`Effects::completed_writes`].
    pub fn write(&mut self, payload: impl FnOnce() -> Bytes, deadline: Option<Duration>, who: W::Write) {
        match self.write_refusal(deadline) {
            Some(refusal) => self.effects.completed_writes.push((who, Err(refusal))),
            None => {
                let payload = payload();
                let bytes = payload.len();
                self.batcher.push(Proposal { payload, deadline, who }, bytes);
            }
        }
    }

    /// Accepts a read from a client. If it can be answered at once, returns the result of `find` and the consistency achieved.
    /// Otherwise the read appears later in [`Effects::ready_reads`] or [`Effects::failed_reads`]. `clock_ms` reads the protocol's
    /// clock.
    pub fn read<T>(
        &mut self,
        read: W::Read,
        (consistency, deadline): (Consistency, Option<Duration>),
        find: impl FnOnce(&W::Read, &Store) -> T,
        clock_ms: impl FnOnce() -> u64,
    ) -> Option<(W::Read, T, Consistency)> {
        if let Some(refusal) = self.request_refusal(deadline) {
            self.effects.failed_reads.push((read, refusal));
            return None;
        }
        match consistency {
            Consistency::Stale => {
                let found = find(&read, &self.store);
                return Some((read, found, consistency));
            }
            Consistency::Lease if self.has_lease() => {
                let found = find(&read, &self.store);
                // The process may have stalled since the turn began, so check that the lease is still valid after the read.
                self.core.set_clock(clock_ms());
                if self.has_lease() || mutant!(M56) {
                    return Some((read, found, consistency));
                }
            }
            _ => {}
        }
        self.reads_new.push(read);
        None
    }

    /// Starts a graceful stop: transfers leadership and completes pending requests.
    pub fn stop(&mut self) {
        self.stop_deadline = Some(self.now.monotonic + STOP_TIMEOUT);
        if mutant!(M57) {
            while let Some((who, _)) = self.writes.next_lost(None) {
                self.effects.completed_writes.push((who, Err(Refusal::Stopping)));
            }
        }
        // A transfer saves the others an election timeout.
        let _ = self.core.transfer(None);
    }

    /// Whether a stopping node has completed its work or reached its deadline.
    pub fn may_stop(&self) -> bool {
        let is_busy = !self.writes.is_empty() || self.admin.is_changing();
        let is_idle = !is_busy && !self.core.is_transferring();
        self.stop_deadline.is_some_and(|by| is_idle || self.now.monotonic >= by)
    }

    /// Ends this node. All pending requests are answered with what is known about them.
    pub fn fail_pending(&mut self, effects: &mut Effects<W>) {
        self.abandon_admin();
        while let Some((who, fate)) = self.writes.next_lost(None) {
            self.effects.completed_writes.push((who, Ok(fate)));
        }
        let mut unproposed = std::mem::take(&mut self.due);
        self.batcher.take_all(&mut unproposed);
        let unproposed = unproposed.into_iter();
        self.effects
            .completed_writes
            .extend(unproposed.map(|proposal| (proposal.who, Err(Refusal::Stopping))));
        let reads = self.reads_new.drain(..).chain(self.reads.take_all());
        self.effects.failed_reads.extend(reads.map(|read| (read, Refusal::Stopping)));
        std::mem::swap(&mut self.effects, effects);
    }

    /// Proposes the writes that are due.
    pub(super) fn propose_due(&mut self) {
        if self.awaits_cluster_id() {
            return;
        }
        let leads = self.core.role() == RoleKind::Leader;
        let was_delayed = self.batcher.propose_by().is_some();
        let mut due = std::mem::take(&mut self.due);
        self.batcher.take_due(leads, self.now.monotonic, &mut due);
        let mut room = due.first().and_then(|_| self.room_for_proposals());
        for Proposal { payload, deadline, who } in due.drain(..) {
            if mutant!(M55) && was_delayed {
                let _ = self.core.propose(payload.clone());
            }
            let refusal = match self.write_refusal(deadline) {
                Some(refusal) => refusal,
                None => match self.propose_within(&mut room, payload) {
                    Ok(position) => {
                        self.writes.push(position, who);
                        continue;
                    }
                    Err(refused) => refused.into(),
                },
            };
            self.effects.completed_writes.push((who, Err(refusal)));
        }
        self.due = due;
    }

    /// Asks the core to confirm the reads of this turn.
    pub(super) fn confirm_reads(&mut self) {
        if self.reads_new.is_empty() {
            return;
        }
        let token = self.reads.next_token();
        match self.core.read(token) {
            Ok(()) => self.reads.ask(token, std::mem::take(&mut self.reads_new)),
            Err(refused) => {
                let refused = self.reads_new.drain(..).map(|read| (read, refused.into()));
                self.effects.failed_reads.extend(refused);
            }
        }
    }

    /// Drops the reads whose clients have given up.
    pub(super) fn drop_abandoned_reads(&mut self) {
        self.reads.retain(|read| !read.is_cancelled());
    }

    /// Why a request must be refused, if so.
    fn request_refusal(&self, deadline: Option<Duration>) -> Option<Refusal> {
        let writes = self.writes.len() + self.batcher.len();
        if writes + self.reads.len() + self.reads_new.len() >= self.store.limits.waiting_requests
            && !mutant!(P5)
        {
            return Some(Refusal::Overloaded);
        }
        let is_late = deadline.is_some_and(|deadline| deadline <= self.now.monotonic);
        is_late.then_some(Refusal::DeadlineExceeded)
    }

    fn write_refusal(&self, deadline: Option<Duration>) -> Option<Refusal> {
        match self.stop_deadline {
            Some(_) => Some(Refusal::Stopping),
            None if self.batcher.is_full(&self.store.limits) && !mutant!(P5) => Some(Refusal::Overloaded),
            None => self.request_refusal(deadline),
        }
    }

    /// Whether a valid lease allows a read of the current state.
    fn has_lease(&self) -> bool {
        let index = self.core.lease_read();
        index.is_some_and(|index| index <= self.store.applied())
    }
}
