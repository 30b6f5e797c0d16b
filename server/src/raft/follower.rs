//! Replication on a follower: accepting a leader, merging its entries, acknowledging them (§5.3 of the Raft paper).

use super::core::{Core, SendWhen};
use super::message::{AppendRequest, AppendResponse, AppendResult, Heartbeat, HeartbeatResponse, Message};
use super::types::{NodeId, Term};
use super::violation::Violation;

impl Core {
    pub(super) fn on_append_request(
        &mut self,
        from: NodeId,
        request: AppendRequest,
    ) -> Result<(), Violation> {
        let read_seq = request.read_seq;
        if !self.follow(from, request.term)? {
            // Respond anyway: this tells an outdated leader the current term.
            let result = AppendResult::Rejected { rejected: request.prev.index, hint: self.log.last() };
            // Round 0, because a round number from an earlier term must not confirm reads when the same node leads again.
            self.respond_to_append(from, SendWhen::HardStateDurable, result, 0);
            return Ok(());
        }
        let prev = request.prev;
        // Entries covered by a snapshot are committed, so they match the log of any leader.
        let compacted = prev.index < self.log.base().index;
        if !compacted && self.log.term_at(prev.index) != Some(prev.term) {
            let hint = self.log.find_conflict_by_term(prev.term, prev.index);
            let result = AppendResult::Rejected { rejected: prev.index, hint };
            self.respond_to_append(from, SendWhen::HardStateDurable, result, read_seq);
            return Ok(());
        }
        if let Some((index, known, found)) = self.log.committed_conflict(&request.entries) {
            return Err(Violation::CommittedEntry { from, index, known, found });
        }
        let durable_before = self.log.durable();
        self.log.merge(&request.entries);
        // Only entries that this message proves to match. Later ones in this log may come from another leader.
        let verified = prev.index + request.entries.len() as u64;
        self.log.commit_to(request.commit.min(verified).max(self.log.commit()));
        self.finish_recovery(verified, request.commit);
        let when = if mutant!(M32) {
            SendWhen::Now
        } else if mutant!(H33) && verified <= durable_before {
            SendWhen::HardStateDurable
        } else {
            SendWhen::LogDurable
        };
        self.respond_to_append(from, when, AppendResult::Matched(verified), read_seq);
        Ok(())
    }

    pub(super) fn on_heartbeat(&mut self, from: NodeId, request: Heartbeat) -> Result<(), Violation> {
        if mutant!(M08) {
            self.hard_state.term = self.hard_state.term.max(request.term);
        }
        let followed = self.follow(from, request.term)?;
        if followed {
            // The follower has acknowledged everything up to the commit index of a heartbeat.
            let commit = request.commit.min(self.log.last().index);
            self.log.commit_to(commit.max(self.log.commit()));
            self.check_confirmed(request.confirmed);
            // The leader's log is known to match up to here.
            self.finish_recovery(commit, request.leader_commit);
        }
        let response = HeartbeatResponse {
            term: self.hard_state.term,
            // See `on_append_request`: round numbers are only valid within one term.
            read_seq: if followed { request.read_seq } else { 0 },
            unfit: self.is_unfit(),
        };
        self.send(SendWhen::HardStateDurable, from, Message::HeartbeatResponse(response));
        Ok(())
    }

    /// Accepts `from` as the leader of `term`, unless that term has passed. Any message from the current leader resets the
    /// election timer, even an append that is then rejected. A claim to a term with another known leader has no effect.
    pub(super) fn follow(&mut self, from: NodeId, term: Term) -> Result<bool, Violation> {
        if term < self.min_leader_term() {
            return Ok(false);
        }
        if term == self.hard_state.term
            && let Some(leader) = self.leader.filter(|leader| *leader != from)
        {
            return Err(Violation::TwoLeaders { from, term, leader });
        }
        self.become_follower(term, Some(from));
        self.restart_election_timer();
        self.sticky_ticks_left = self.config.election_ticks.start;
        Ok(true)
    }

    /// The lowest term in which a leader is accepted.
    fn min_leader_term(&self) -> Term {
        if mutant!(M06) { self.log.last().term } else { self.hard_state.term }
    }

    fn respond_to_append(&mut self, to: NodeId, when: SendWhen, result: AppendResult, read_seq: u64) {
        let response = AppendResponse { term: self.min_leader_term(), result, read_seq };
        self.send(when, to, Message::AppendResponse(response));
    }
}
