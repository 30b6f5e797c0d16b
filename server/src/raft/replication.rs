//! Replication by the leader: sending entries, counting acknowledgements, committing (§5.3 and §5.4.2 of the Raft paper), and
//! confirming reads (§6.4 of Ongaro's thesis) with rounds that any message to a follower can carry.

use super::core::{Core, Role, SendWhen};
use super::log::entry_bytes;
use super::message::{AppendRequest, AppendResponse, AppendResult, Heartbeat, HeartbeatResponse, Message};
use super::progress::Progress;
use super::types::{Entry, NodeId, Position};

impl Core {
    pub(super) fn tick_leader(&mut self) {
        let timeout_ticks = if mutant!(M43) {
            // Rounded down to whole seconds.
            self.config.election_ticks.end / 100 * 100
        } else {
            self.config.election_ticks.end
        };
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        leadership.progress.values_mut().for_each(Progress::tick);
        let Role::Leader(leadership) = &self.role else {
            return;
        };
        // Check-quorum (§6.2 of the thesis). A new leader starts with a full timeout for every follower.
        let heard = self.contact_reached(|id| match leadership.progress.get(&id) {
            Some(progress) => u64::from(progress.ticks_since_response < timeout_ticks),
            None => u64::from(id == self.config.id),
        });
        if heard == 0 && !mutant!(M28) {
            return self.become_follower(self.hard_state.term, None);
        }
        if self.tick_stall() && !mutant!(M29) {
            return self.step_down();
        }
        self.tick_transfer();
        if self.unfit && !self.is_transferring() {
            // A successor that is unfit too would hand over again. Without one that is known to be fit, this node keeps leading,
            // since reads still work.
            let is_fit = |peer: &NodeId| self.progress_of(*peer).and_then(|known| known.fit) == Some(true);
            let successor = self.best_successor().filter(is_fit);
            let _ = successor.map(|peer| self.transfer(Some(peer)));
        }
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        leadership.ticks_to_heartbeat = leadership.ticks_to_heartbeat.saturating_sub(1);
        if leadership.ticks_to_heartbeat == 0 {
            leadership.ticks_to_heartbeat = self.config.heartbeat_ticks + u32::from(mutant!(E2));
            leadership.progress.values_mut().for_each(Progress::heartbeat_due);
            match self.config.lease_ms {
                0 => self.broadcast_heartbeats(),
                _ => self.begin_read_round(),
            }
        }
    }

    pub(super) fn broadcast_heartbeats(&mut self) {
        let Role::Leader(leadership) = &self.role else {
            return;
        };
        let (term, read_seq) = (self.hard_state.term, leadership.read_seq);
        let leader_commit = self.log.commit();
        let heartbeats: Vec<(NodeId, Message)> = leadership
            .progress
            .iter()
            .filter(|(peer, _)| self.connected.contains_key(peer))
            .map(|(peer, progress)| {
                // Capped at the follower's matching index: a heartbeat does not prove that the logs match beyond it.
                let commit = if mutant!(H01) { leader_commit } else { leader_commit.min(progress.matched) };
                let index = progress.confirmed;
                let confirmed = Position { term: self.log.term_at(index).unwrap_or_default(), index };
                (*peer, Message::Heartbeat(Heartbeat { term, commit, read_seq, leader_commit, confirmed }))
            })
            .collect();
        for (peer, heartbeat) in heartbeats {
            self.send(SendWhen::Now, peer, heartbeat);
        }
    }

    /// Sends every follower the entries it lacks, as far as its window allows.
    pub(super) fn broadcast_appends(&mut self) {
        let Role::Leader(leadership) = &self.role else {
            return;
        };
        if mutant!(M25) && leadership.progress.values().any(|progress| progress.ticks_since_response > 5) {
            return;
        }
        let last = self.log.last().index;
        let mut lagging: Vec<NodeId> = leadership
            .progress
            .iter()
            .filter(|(_, progress)| progress.next <= last || progress.is_probing())
            .map(|(peer, _)| *peer)
            .collect();
        if mutant!(E1) {
            lagging.reverse();
        }
        for peer in lagging {
            self.send_append(peer);
        }
    }

    pub(super) fn send_append(&mut self, peer: NodeId) {
        if !self.connected.contains_key(&peer) {
            return;
        }
        let (messages_max, bytes_max) = (self.config.append_messages_max, self.config.window_bytes_max);
        loop {
            let Role::Leader(leadership) = &mut self.role else {
                return;
            };
            let Some(progress) = leadership.progress.get_mut(&peer) else {
                return;
            };
            if progress.next <= self.log.base().index && progress.may_send(messages_max, bytes_max) {
                progress.wait_for_snapshot();
                return self.snapshots.push(peer);
            }
            let probing = progress.is_probing();
            let append_bytes_max = progress.append_bytes_max(self.config.append_bytes_max);
            if !progress.may_send(messages_max, bytes_max) {
                return;
            }
            let entries = self.log.batch(progress.next, append_bytes_max);
            if entries.is_empty() && !probing {
                return;
            }
            let index = progress.next - 1;
            let term = self.log.term_at(index).expect("the leader has every entry it sent");
            let request = AppendRequest {
                term: self.hard_state.term,
                prev: Position { term, index },
                entries: entries.into(),
                commit: self.log.commit(),
                read_seq: leadership.read_seq,
            };
            progress.sent(index + entries.len() as u64, entries.iter().map(entry_bytes).sum());
            self.send(SendWhen::Now, peer, Message::AppendRequest(request));
        }
    }

    pub(super) fn on_append_response(&mut self, from: NodeId, response: AppendResponse) {
        if !self.response_is_current(from, response.term, response.read_seq) {
            return;
        }
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        let Some(progress) = leadership.progress.get_mut(&from) else {
            return;
        };
        match response.result {
            // No follower can match beyond the leader's log, so this does not answer any append sent.
            AppendResult::Matched(index) if index > self.log.last().index => {}
            AppendResult::Matched(index) => {
                let is_new = progress.matched(index);
                // Until this leader has committed an entry of its own term, more may be committed than it knows.
                progress.note_commit(self.log.commit().max(leadership.term_start_index));
                if is_new {
                    self.advance_commit();
                }
            }
            AppendResult::Rejected { rejected, hint } => {
                // This log may not have the hint's term. Skip its later terms in the same step.
                let agree = self.log.find_conflict_by_term(hint.term, hint.index).index;
                progress.rejected(rejected, agree);
                if mutant!(M09) {
                    progress.matched(hint.index.min(self.log.last().index));
                    self.advance_commit();
                }
            }
        }
        self.send_append(from);
    }

    pub(super) fn on_heartbeat_response(&mut self, from: NodeId, response: HeartbeatResponse) {
        if !self.response_is_current(from, response.term, response.read_seq) {
            return;
        }
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        let Some(progress) = leadership.progress.get_mut(&from) else {
            return;
        };
        progress.fit = Some(!response.unfit);
        progress.heartbeat_answered();
        // Sends lost appends again.
        if progress.is_probing() && progress.matched < self.log.last().index {
            self.send_append(from);
        }
    }

    /// Common to all responses to a leader. Steps down if the response has a later term and ignores it if it has an earlier one.
    /// Otherwise records that the follower is alive and which read round it has seen.
    fn response_is_current(&mut self, from: NodeId, term: u64, read_seq: u64) -> bool {
        if term > self.hard_state.term {
            if !mutant!(H27) {
                self.become_follower(term, None);
            }
            return false;
        }
        let Role::Leader(leadership) = &mut self.role else {
            return false;
        };
        let Some(progress) = leadership.progress.get_mut(&from) else {
            return false;
        };
        if term < self.hard_state.term {
            return false;
        }
        progress.ticks_since_response = 0;
        progress.read_seq = progress.read_seq.max(read_seq);
        true
    }

    /// Commits what a quorum has on disk, but only through an entry of the current term (§5.4.2 and Figure 8 of the Raft paper).
    pub(super) fn advance_commit(&mut self) {
        let Role::Leader(leadership) = &self.role else {
            return;
        };
        // This node counts like any other: with what is on its disk, and only if it is a voter.
        let index = self.quorum_reached(|id| match leadership.progress.get(&id) {
            Some(progress) => progress.matched,
            None if id == self.config.id && mutant!(M30) => self.log.last().index,
            None if id == self.config.id => self.log.durable(),
            None => 0,
        });
        let index = if mutant!(H32) { index.max(self.matched_with_learners()) } else { index };
        let index = if mutant!(M45) { self.log.durable() } else { index };
        if mutant!(P3) {
            let (first, last) = (self.log.base().index + 1, self.log.last().index);
            std::hint::black_box(self.log.range_bytes(first, last));
        }
        let is_own = self.log.term_at(index) == Some(self.hard_state.term) || mutant!(M01);
        if index <= self.log.commit() || !is_own {
            return;
        }
        self.log.commit_to(index);
        self.update_pending_bytes();
        self.after_commit();
    }

    /// The commit index if the acknowledgements of learners counted towards a majority of the voters. Only a planted bug uses it.
    fn matched_with_learners(&self) -> u64 {
        let Some((_, configuration)) = self.log.configuration().filter(|(_, known)| !known.joint) else {
            return 0;
        };
        let on_disk = |id: &NodeId| {
            if *id == self.config.id { self.log.durable() } else { self.matched(*id) }
        };
        let mut values: Vec<u64> = configuration.members.keys().map(on_disk).collect();
        values.sort_unstable_by(|a, b| b.cmp(a));
        values.get(configuration.voters().count() / 2).copied().unwrap_or(0)
    }

    /// Subtracts the entries that are now both committed and on this node's own disk. Other disks may be faster.
    pub(super) fn update_pending_bytes(&mut self) {
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        let (pending_after, base) = (self.log.durable().min(self.log.commit()), self.log.base().index);
        if pending_after <= leadership.pending_after {
            return;
        }
        // The sizes of compacted entries are gone, so count what remains.
        leadership.pending_bytes = if leadership.pending_after < base {
            self.log.range_bytes(pending_after + 1, self.log.last().index)
        } else {
            let mut freed = self.log.range_bytes(leadership.pending_after + 1, pending_after);
            if mutant!(H15) {
                freed -= (pending_after - leadership.pending_after) as usize * entry_bytes(&Entry::default());
            }
            leadership.pending_bytes.saturating_sub(freed)
        };
        leadership.pending_after = pending_after;
    }
}
