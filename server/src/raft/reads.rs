//! Linearizable reads without a log entry (§6.4 of Ongaro's thesis): read rounds that a quorum confirms, for the leader's own
//! clients and for followers, and leader leases (§6.4.1) for clusters that trust their clocks.

use std::collections::BTreeSet;

use super::core::{Core, Role, SendWhen};
use super::message::{Message, ReadIndexRequest, ReadIndexResponse};
use super::output::{ReadToken, Refused};
use super::types::{Index, NodeId};

/// Where a read came from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(test, derive(Hash))]
pub(super) enum ReadOrigin {
    /// Clients of this node.
    Local(ReadToken),
    /// A follower, which will serve the read itself.
    Follower { peer: NodeId, id: u64 },
}

#[derive(Debug)]
#[cfg_attr(test, derive(Clone, Hash))]
pub(super) struct PendingRead {
    seq: u64,
    index: Index,
    origin: ReadOrigin,
}

/// A read for which this follower has asked the leader for an index.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone, Hash))]
pub(super) struct ForwardedRead {
    id: u64,
    token: ReadToken,
    leader: NodeId,
    ticks_left: u32,
}

/// When a read round started.
#[derive(Debug, Clone, Copy)]
#[cfg_attr(test, derive(Hash))]
pub(super) struct LeaseRound {
    seq: u64,
    sent_ms: u64,
}

/// Rounds kept for extending the lease. More can only be in flight if nobody answers.
const LEASE_ROUNDS_MAX: usize = 64;

impl Core {
    /// Requests a read index: a read at that index sees every write acknowledged before this call. The result appears in
    /// [`Output::reads`](super::Output::reads) or `reads_failed`. One token can stand for many reads. A follower asks its leader.
    pub fn read(&mut self, token: ReadToken) -> Result<(), Refused> {
        if matches!(self.role, Role::Leader(_)) {
            self.reads_new.push(ReadOrigin::Local(token));
            return Ok(());
        }
        let Some(leader) = self.leader.filter(|leader| self.connected.contains_key(leader)) else {
            return Err(Refused::NotLeader(self.leader));
        };
        let id = self.read_id_next;
        self.read_id_next = id.wrapping_add(1);
        self.forwarded_reads.push(ForwardedRead {
            id,
            token,
            leader,
            ticks_left: self.config.election_ticks.end,
        });
        let term = self.hard_state.term;
        self.send(SendWhen::Now, leader, Message::ReadIndexRequest(ReadIndexRequest { term, id }));
        Ok(())
    }

    /// The index for a read under the leader's lease; `None` if there is no valid lease. The caller must set the clock before
    /// this call, and again after the read, and discard the result if the lease has ended by then.
    pub fn lease_read(&self) -> Option<Index> {
        let Role::Leader(leadership) = &self.role else {
            return None;
        };
        let from = leadership.lease_start_ms?;
        // After `TimeoutNow`, a successor can be elected before the lease ends.
        let is_exclusive =
            leadership.transfer.is_none() && !leadership.lease_disabled && self.voters_are_sticky();
        let holds = if mutant!(M39) {
            self.now_ms < from + 4 * self.config.lease_ms
        } else {
            is_exclusive && self.now_ms < from + self.config.lease_ms
        };
        let has_committed_in_term = self.log.commit() >= leadership.term_start_index || mutant!(H38);
        (holds && has_committed_in_term).then_some(self.log.commit())
    }

    /// Whether every voter has reported a long enough minimum election timeout.
    fn voters_are_sticky(&self) -> bool {
        let is_sticky = |id: NodeId| {
            let known = self.min_election_timeout_ms.get(&id);
            id == self.config.id || known.is_some_and(|known| *known >= self.config.loyal_ms)
        };
        match self.log.configuration() {
            Some((_, known)) => known.voters().chain(known.outgoing_voters()).all(is_sticky),
            None => {
                self.peers_seen.len() + 1 == self.config.voters
                    && self.peers_seen.iter().copied().all(is_sticky)
            }
        }
    }

    /// The peer may return as a process with a shorter election timeout, so its earlier responses must not extend the lease.
    pub(super) fn reset_lease(&mut self) {
        if let Role::Leader(leadership) = &mut self.role {
            leadership.lease_start_ms = None;
            leadership.lease_rounds.clear();
        }
    }

    pub(super) fn on_read_index_request(&mut self, peer: NodeId, request: ReadIndexRequest) {
        let ReadIndexRequest { term, id } = request;
        if matches!(self.role, Role::Leader(_)) && term == self.hard_state.term {
            self.reads_new.push(ReadOrigin::Follower { peer, id });
        } else {
            self.refuse_read(peer, id);
        }
    }

    pub(super) fn on_read_index_response(&mut self, from: NodeId, response: ReadIndexResponse) {
        let matches = |read: &ForwardedRead| read.id == response.id && read.leader == from;
        let Some(at) = self.forwarded_reads.iter().position(matches) else {
            return;
        };
        let read = self.forwarded_reads.swap_remove(at);
        match response.index.filter(|_| response.term == self.hard_state.term) {
            Some(index) => {
                let index = if mutant!(M41) { 0 } else { index };
                self.reads_done.push((read.token, index));
            }
            None => self.reads_failed.push(read.token),
        }
    }

    pub(super) fn tick_forwarded_reads(&mut self) {
        let failed = &mut self.reads_failed;
        self.forwarded_reads.retain_mut(|read| {
            read.ticks_left = read.ticks_left.saturating_sub(1);
            if read.ticks_left == 0 {
                failed.push(read.token);
            }
            read.ticks_left > 0
        });
    }

    /// This node stops leading, or its leader changes: reads requested before can no longer be confirmed.
    pub(super) fn fail_pending_reads(&mut self, leader: Option<NodeId>) {
        if let Role::Leader(leadership) = &mut self.role {
            let pending = leadership.reads.drain(..).map(|read| read.origin);
            let origins: Vec<ReadOrigin> = pending.chain(self.reads_new.drain(..)).collect();
            for origin in origins {
                match origin {
                    ReadOrigin::Local(token) => self.reads_failed.push(token),
                    ReadOrigin::Follower { peer, id } => self.refuse_read(peer, id),
                }
            }
        }
        let failed = &mut self.reads_failed;
        self.forwarded_reads.retain(|read| {
            let keeps = leader == Some(read.leader);
            if !keeps {
                failed.push(read.token);
            }
            keeps
        });
    }

    /// Starts a round for the reads that arrived since the last one.
    pub(super) fn start_reads(&mut self) {
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        if self.reads_new.is_empty() {
            return;
        }
        // Entries of earlier terms may be committed without this leader knowing. Reads must therefore wait for the first entry of
        // its own term.
        let committed = self.log.commit();
        let term_start_index = if mutant!(P7) { self.log.last().index } else { leadership.term_start_index };
        let seq = leadership.read_seq + u64::from(!mutant!(M40));
        let joined = leadership.reads.back().filter(|_| mutant!(H09));
        let joined = joined.map(|earlier| (earlier.seq, earlier.index));
        let new = self.reads_new.drain(..).map(|origin| {
            let index = match origin {
                ReadOrigin::Local(_) if mutant!(M12) => committed,
                ReadOrigin::Follower { .. } if mutant!(M38) => committed,
                _ => committed.max(term_start_index),
            };
            let (seq, index) = joined.unwrap_or((seq, index));
            PendingRead { seq, index, origin }
        });
        leadership.reads.extend(new);
        // Appends carry the round too, but heartbeats never queue behind entries.
        self.begin_read_round();
    }

    /// Starts a new round with a heartbeat to every follower.
    pub(super) fn begin_read_round(&mut self) {
        let (now_ms, lease_ms) = (self.now_ms, self.config.lease_ms);
        if let Role::Leader(leadership) = &mut self.role {
            leadership.read_seq += 1;
            if lease_ms > 0 {
                leadership.lease_rounds.truncate(LEASE_ROUNDS_MAX);
                leadership.lease_rounds.push_back(LeaseRound { seq: leadership.read_seq, sent_ms: now_ms });
            }
        }
        self.broadcast_heartbeats();
    }

    /// Answers the reads whose round a quorum has confirmed.
    pub(super) fn finish_reads(&mut self) {
        match &self.role {
            Role::Leader(leadership)
                if !leadership.reads.is_empty() || !leadership.lease_rounds.is_empty() => {}
            _ => return,
        }
        let confirmed = if mutant!(M37) { u64::MAX } else { self.confirmed_read_seq() };
        let term = self.hard_state.term;
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        while leadership.lease_rounds.front().is_some_and(|round| round.seq <= confirmed) {
            let round = leadership.lease_rounds.pop_front();
            leadership.lease_start_ms = round.map(|round| round.sent_ms).max(leadership.lease_start_ms);
            if mutant!(H39) {
                leadership.lease_start_ms = Some(self.now_ms);
            }
        }
        let mut for_followers = BTreeSet::new();
        while leadership.reads.front().is_some_and(|read| read.seq <= confirmed) {
            let read = leadership.reads.pop_front().expect("the queue has a front");
            match read.origin {
                ReadOrigin::Local(token) => self.reads_done.push((token, read.index)),
                ReadOrigin::Follower { peer, id } => drop(for_followers.insert((peer, id, read.index))),
            }
        }
        for (peer, id, index) in for_followers {
            let index = Some(index);
            let response = ReadIndexResponse { term, id, index };
            self.send(SendWhen::Now, peer, Message::ReadIndexResponse(response));
        }
    }

    /// The latest round that a quorum has confirmed.
    fn confirmed_read_seq(&self) -> u64 {
        let Role::Leader(leadership) = &self.role else {
            return 0;
        };
        self.contact_reached(|id| match leadership.progress.get(&id) {
            Some(progress) => progress.read_seq,
            None if id == self.config.id => leadership.read_seq,
            None => 0,
        })
    }
}
