//! Elections: the election timer, pre-votes and votes (§5.2 and §5.4.1 of the Raft paper, §9.6 of Ongaro's thesis for pre-vote).

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::core::{Core, Leadership, Role, SendWhen};
use super::message::{Message, VoteRequest, VoteResponse};
use super::progress::Progress;
use super::types::{Entry, NodeId, Term};

/// A node without a vote starts an election only after so many timeouts without a leader, so that voters are elected first.
const TIMEOUTS_OF_NON_VOTER: u32 = 3;

impl Core {
    pub(super) fn tick_election(&mut self) {
        self.election_elapsed_ticks = self.election_elapsed_ticks.saturating_add(1);
        if mutant!(M27) && self.uptime_ticks == 1 && self.hard_state.vote == Some(self.config.id) {
            self.role = Role::Candidate { granted: BTreeSet::new() };
            return self.become_leader();
        }
        if mutant!(H42) && matches!(self.role, Role::Candidate { .. }) {
            return;
        }
        // A node that should not lead waits twice as long, so that others are elected first.
        let timeouts = if self.is_voter() { 1 + u32::from(self.unfit) } else { TIMEOUTS_OF_NON_VOTER };
        if self.election_elapsed_ticks >= timeouts * self.election_timeout_ticks && self.may_campaign() {
            self.start_pre_vote();
        }
    }

    /// Whether this node is not a voter according to its own log, and yet may keep the others from electing a leader: a candidate with
    /// another configuration may need its vote, and cannot get it. Then it has to lead itself until its log is committed (§4.2.2 of the
    /// thesis).
    fn may_block_elections(&self) -> bool {
        let is_still_member = self.log.configuration().is_some_and(|(index, configuration)| {
            configuration.members.contains_key(&self.config.id) || index > self.log.commit()
        });
        self.is_ahead_of_candidate && is_still_member
    }

    /// Whether this node may start an election. Candidates are compared by the end of their logs, so the log must be on disk. A node
    /// with a stalled disk would be a bad leader, and one that has lost acknowledged entries must recover first.
    pub(super) fn may_campaign(&self) -> bool {
        (self.is_voter() || self.may_block_elections())
            && !self.is_quarantined
            && self.recovering_until.is_none()
            && self.log.durable() >= self.log.last().index
            && !self.disk_is_stalled()
    }

    /// Checks whether an election could succeed, without disturbing others with a new term.
    fn start_pre_vote(&mut self) {
        self.leader = None;
        self.restart_election_timer();
        self.role = Role::PreCandidate { granted: BTreeSet::new() };
        self.fail_pending_reads(None);
        self.request_votes(self.hard_state.term + 1, true, false);
        self.count_vote(self.config.id);
    }

    /// Starts an election; `transfer` if the leader asked for it.
    pub(super) fn campaign(&mut self, transfer: bool) {
        self.leader = None;
        self.fail_pending_reads(None);
        self.restart_election_timer();
        let vote = (!mutant!(M05)).then_some(self.config.id);
        self.set_hard_state(self.hard_state.term + 1, vote);
        self.role = Role::Candidate { granted: BTreeSet::new() };
        self.request_votes(self.hard_state.term, false, transfer);
        // The candidate's own vote counts once it is on disk: see `count_own_vote`.
        if mutant!(M47) {
            self.count_vote(self.config.id);
        }
    }

    fn request_votes(&mut self, term: Term, pre_vote: bool, transfer: bool) {
        let request = VoteRequest { term, last: self.log.last(), pre_vote, transfer };
        let peers: Vec<NodeId> = self.connected.keys().copied().collect();
        for peer in peers {
            self.send(SendWhen::Now, peer, Message::VoteRequest(request));
        }
    }

    pub(super) fn count_own_vote(&mut self) {
        if self.hard_state_is_durable() {
            self.count_vote(self.config.id);
        }
    }

    pub(super) fn on_vote_request(&mut self, from: NodeId, request: VoteRequest) {
        if mutant!(H14) && !self.is_voter() {
            return;
        }
        let own_term = self.hard_state.term;
        // The candidate must have everything that this node ever acknowledged, including entries lost since.
        let mut own_last = self.log.last();
        if mutant!(H16) && own_last == self.log.base() {
            own_last.term = 0;
        }
        let required = own_last.max(self.recovering_until.unwrap_or_default());
        let up_to_date = request.last >= required
            || mutant!(M02) && request.term > own_term
            || mutant!(M07) && request.last.index >= required.index;
        self.is_ahead_of_candidate |= !up_to_date;
        if request.pre_vote {
            // A pre-vote changes no term, vote or timer here.
            let granted = request.term > own_term && up_to_date && !self.in_leader_lease();
            return self.respond_to_vote(from, request, granted);
        }
        let sticky = self.in_leader_lease() && !request.transfer;
        // With leases, the rejection applies even if this node already knows the later term. A vote that was already granted
        // stands.
        let may_reject =
            request.term > own_term || self.config.lease_ms > 0 && self.hard_state.vote != Some(from);
        if request.term < own_term || sticky && may_reject {
            // Leader stickiness (§4.2.3 of the thesis): a node that hears its leader rejects other candidates, unless the leader
            // asked for the election.
            return self.respond_to_vote(from, request, false);
        }
        if request.term > own_term {
            self.become_follower(request.term, None);
        }
        let may_vote = self.hard_state.vote.is_none() && self.leader.is_none();
        let granted = up_to_date && (may_vote || self.hard_state.vote == Some(from));
        if granted {
            // A node that grants a vote gives up its own candidacy.
            self.become_follower(request.term, None);
            self.set_hard_state(request.term, Some(from));
            self.restart_election_timer();
        }
        self.respond_to_vote(from, request, granted);
    }

    fn respond_to_vote(&mut self, to: NodeId, request: VoteRequest, granted: bool) {
        let term = if granted { request.term } else { self.hard_state.term };
        let response = VoteResponse { term, granted, pre_vote: request.pre_vote };
        let when = if mutant!(M03) { SendWhen::Now } else { SendWhen::HardStateDurable };
        self.send(when, to, Message::VoteResponse(response));
    }

    /// Whether this node heard from a leader so recently that it must reject other candidates. With leases, this also holds right
    /// after a restart, since it may have heard from a leader just before, and after hearing of a later term, since the earlier
    /// leader may still hold a lease.
    fn in_leader_lease(&self) -> bool {
        let has_just_started = self.uptime_ticks < self.config.election_ticks.start && !mutant!(H08);
        if mutant!(H25) && !has_just_started {
            return matches!(self.role, Role::Leader(_));
        }
        if self.config.lease_ms > 0 && (has_just_started || self.sticky_ticks_left > 0) {
            return true;
        }
        match self.role {
            Role::Leader(_) => true,
            _ => self.leader.is_some() && self.election_elapsed_ticks < self.config.election_ticks.start,
        }
    }

    pub(super) fn on_vote_response(&mut self, from: NodeId, response: VoteResponse) {
        let own_term = self.hard_state.term;
        if !response.granted {
            // This also applies to pre-votes. Otherwise nodes in different terms might never agree.
            let is_ignored = mutant!(H12) && response.pre_vote;
            if response.term > own_term && !is_ignored {
                self.become_follower(response.term, None);
            }
            return;
        }
        let is_current = match self.role {
            Role::PreCandidate { .. } => response.pre_vote && response.term == own_term + 1,
            Role::Candidate { .. } if mutant!(H31) => response.term == own_term,
            Role::Candidate { .. } if mutant!(H02) => !response.pre_vote && response.term <= own_term,
            Role::Candidate { .. } => !response.pre_vote && response.term == own_term,
            _ => false,
        };
        if is_current {
            self.count_vote(from);
        }
    }

    fn count_vote(&mut self, from: NodeId) {
        if from != self.config.id {
            self.note_peer(from);
        }
        let (Role::PreCandidate { granted } | Role::Candidate { granted }) = &mut self.role else {
            return;
        };
        granted.insert(from);
        let (Role::PreCandidate { granted } | Role::Candidate { granted }) = &self.role else {
            return;
        };
        if self.quorum_reached(|id| u64::from(granted.contains(&id))) == 0 {
            return;
        }
        if mutant!(H44)
            && let Some((_, configuration)) = self.log.configuration()
            && 2 * granted.iter().filter(|id| configuration.is_voter(**id)).count()
                <= configuration.members.len()
        {
            return;
        }
        match self.role {
            Role::PreCandidate { .. } => self.campaign(false),
            // Otherwise the node could forget after a power loss that it led this term, and lead it a second time.
            Role::Candidate { .. } if !self.hard_state_is_durable() && !mutant!(M47) => {}
            _ => self.become_leader(),
        }
    }

    /// Becomes leader and appends an empty entry: a leader can commit entries of earlier terms only through one of its own
    /// (§5.4.2 of the Raft paper).
    fn become_leader(&mut self) {
        let term = self.hard_state.term;
        let last = self.log.last().index;
        // Voters whose connection has broken since also get a full timeout to respond.
        let Role::Candidate { granted } = &self.role else {
            return;
        };
        let voters = granted.iter().filter(|voter| **voter != self.config.id);
        let progress: BTreeMap<NodeId, Progress> = self
            .connected
            .keys()
            .chain(voters)
            .filter(|peer| self.replicates_to(**peer))
            .map(|peer| (*peer, Progress::new(last)))
            .collect();
        self.leader = Some(self.config.id);
        let pending_after = self.log.durable().min(self.log.commit());
        self.role = Role::Leader(Leadership {
            progress,
            term_start_index: last + 1,
            read_seq: 0,
            reads: VecDeque::new(),
            lease_rounds: VecDeque::new(),
            lease_start_ms: None,
            lease_disabled: false,
            ticks_to_heartbeat: 0,
            pending_bytes: self.log.range_bytes(pending_after + 1, last),
            pending_after,
            shared_stall_ticks_left: 0,
            transfer: None,
        });
        self.log.push(Entry { term, index: last + 1, ..Entry::default() });
        self.sync_progress_with_members();
    }
}
