//! The state of a node, its inputs and its output.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use super::config::Config;
use super::log::{Log, entry_bytes};
use super::message::{Message, ReadIndexResponse};
use super::output::{Output, ReadToken, Refused};
use super::progress::Progress;
use super::quorum::{reached_by_majority, reached_by_quorum};
use super::reads::{ForwardedRead, LeaseRound, PendingRead, ReadOrigin};
use super::transfer::Transfer;
use super::types::{Entry, EntryKind, HardState, Index, Io, IoSeq, NodeId, Position, Recovered, Term};
use super::violation::Violation;

/// Identifies one connection to a peer, so that responses from an earlier one can be ignored. Chosen by the caller and never
/// reused for the same peer.
pub type Epoch = u64;

#[derive(Debug)]
#[cfg_attr(test, derive(Clone, Hash))]
pub(super) enum Role {
    Follower,
    PreCandidate { granted: BTreeSet<NodeId> },
    Candidate { granted: BTreeSet<NodeId> },
    Leader(Leadership),
}

/// State that only a leader has.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone, Hash))]
pub(super) struct Leadership {
    /// The peers the leader replicates to: the other members or, before the log has a configuration, all peers connected during this term.
    pub(super) progress: BTreeMap<NodeId, Progress>,
    /// Index of the first entry of this term. Reads must not see an older state.
    pub(super) term_start_index: Index,
    /// Number of the latest read round.
    pub(super) read_seq: u64,
    /// Reads that wait for a quorum to confirm their round.
    pub(super) reads: VecDeque<PendingRead>,
    /// Start times of the rounds that could still extend the lease.
    pub(super) lease_rounds: VecDeque<LeaseRound>,
    /// Start time of the latest round that a quorum has answered.
    pub(super) lease_start_ms: Option<u64>,
    /// `TimeoutNow` was sent in this term. A transfer vote bypasses leader stickiness (§4.2.3 of the thesis), and the message may
    /// arrive late, so there are no leases until the next term.
    pub(super) lease_disabled: bool,
    pub(super) ticks_to_heartbeat: u32,
    /// Bytes of entries that are uncommitted or not on this node's own disk.
    pub(super) pending_bytes: usize,
    /// `pending_bytes` covers the entries after this index.
    pub(super) pending_after: Index,
    /// For this many ticks a stalled disk is no reason to step down, because the followers could elect no successor.
    pub(super) shared_stall_ticks_left: u32,
    /// The leadership transfer in progress.
    pub(super) transfer: Option<Transfer>,
}

/// What must be durable before a message is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(test, derive(Hash))]
pub(super) enum SendWhen {
    /// Nothing: send at once.
    Now,
    /// The current term and vote.
    HardStateDurable,
    /// The current log and hard state.
    LogDurable,
}

/// One node of a Raft cluster: events in, [`Output`] out. The rules are in the module documentation.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone, Hash))]
pub struct Core {
    pub(super) config: Config,
    pub(super) random: SplitMix,
    pub(super) hard_state: HardState,
    hard_state_dirty: bool,
    pub(super) log: Log,
    pub(super) role: Role,
    pub(super) leader: Option<NodeId>,
    /// Ticks since this node heard from its leader, granted a vote, or started an election.
    pub(super) election_elapsed_ticks: u32,
    pub(super) election_timeout_ticks: u32,
    /// Ticks since startup. A node that has just started may have granted a lease before.
    pub(super) uptime_ticks: u32,
    /// For this many ticks the node rejects other candidates, even if it hears of a later term: its last leader may hold a lease.
    pub(super) sticky_ticks_left: u32,
    /// Since its election timer was last restarted, this node has rejected a candidate whose log is behind its own.
    pub(super) is_ahead_of_candidate: bool,
    /// The caller's clock: see [`Core::set_clock`].
    pub(super) now_ms: u64,
    /// Peers that this node has dialled, with the current connection.
    pub(super) connected: BTreeMap<NodeId, Epoch>,
    /// All peers heard from so far. Until the log has a configuration, they are the other voters.
    pub(super) peers_seen: BTreeSet<NodeId>,
    /// See [`Core::set_min_election_timeout`].
    pub(super) min_election_timeout_ms: BTreeMap<NodeId, u64>,
    io_issued: IoSeq,
    pub(super) io_durable: IoSeq,
    /// The last disk request with a hard state.
    io_hard_state: IoSeq,
    /// The last disk request with `suspect`.
    pub(super) io_recovery: IoSeq,
    /// Ticks since the disk last completed a request, while any is pending.
    pub(super) disk_stalled_ticks: u32,
    /// The caller says that this node should not lead.
    pub(super) unfit: bool,
    /// A transfer has outlived its leadership. Only a planted bug sets this.
    transfer_is_stuck: bool,
    /// See [`Recovered::suspect`].
    pub(super) recovering_until: Option<Position>,
    pub(super) lost_commit: Option<Position>,
    pub(super) recovery_is_new: bool,
    pub(super) recovery_is_done: bool,
    /// See [`Core::delay_recovery`].
    pub(super) recovery_delay_ticks: u32,
    /// See [`Core::quarantine`].
    pub(super) is_quarantined: bool,
    /// See [`Core::set_store`].
    pub(super) stores: BTreeMap<NodeId, u64>,
    outbox: Vec<(SendWhen, NodeId, Message)>,
    /// Messages that wait for the disk, ordered by the request they wait for.
    held: VecDeque<(IoSeq, NodeId, Message)>,
    pub(super) reads_new: Vec<ReadOrigin>,
    pub(super) forwarded_reads: Vec<ForwardedRead>,
    pub(super) read_id_next: u64,
    pub(super) reads_done: Vec<(ReadToken, Index)>,
    pub(super) reads_failed: Vec<ReadToken>,
    pub(super) snapshots: Vec<NodeId>,
}

impl Core {
    /// A node that starts as a follower with the state from its disk. It never resumes leadership: it may have sent entries that
    /// it did not store, and must not send different ones in the same term.
    pub fn new(config: Config, mut recovered: Recovered) -> Core {
        assert!(
            config.heartbeat_ticks < config.election_ticks.start,
            "a heartbeat interval of {} ticks is not shorter than the election timeout of {}",
            config.heartbeat_ticks,
            config.election_ticks.start
        );
        if mutant!(H45) {
            recovered.snapshot.configuration = None;
        }
        let hard_state = recovered.hard_state;
        let recovering_until = recovered.suspect.filter(|_| !mutant!(M36));
        let snapshot_term = recovered.snapshot.last.term;
        let mut core = Core {
            random: SplitMix(config.seed),
            config,
            hard_state,
            hard_state_dirty: false,
            log: Log::recovered(recovered),
            role: Role::Follower,
            leader: None,
            election_elapsed_ticks: 0,
            election_timeout_ticks: 0,
            uptime_ticks: 0,
            sticky_ticks_left: 0,
            is_ahead_of_candidate: false,
            now_ms: 0,
            connected: BTreeMap::new(),
            peers_seen: BTreeSet::new(),
            min_election_timeout_ms: BTreeMap::new(),
            io_issued: 0,
            io_durable: 0,
            io_hard_state: 0,
            io_recovery: 0,
            disk_stalled_ticks: 0,
            unfit: false,
            transfer_is_stuck: false,
            recovering_until,
            lost_commit: None,
            recovery_is_new: false,
            recovery_is_done: false,
            recovery_delay_ticks: 0,
            is_quarantined: false,
            stores: BTreeMap::new(),
            outbox: Vec::new(),
            held: VecDeque::new(),
            reads_new: Vec::new(),
            forwarded_reads: Vec::new(),
            read_id_next: 0,
            reads_done: Vec::new(),
            reads_failed: Vec::new(),
            snapshots: Vec::new(),
        };
        if core.hard_state.term < snapshot_term {
            // A snapshot may become durable before the hard state of its term. The node has not voted in that term yet.
            core.set_hard_state(snapshot_term, None);
        }
        assert!(
            core.hard_state.term >= core.log.last().term,
            "the last entry has term {}, but the stored term is {}",
            core.log.last().term,
            core.hard_state.term
        );
        core.draw_election_timeout();
        // The leader may still be handling requests of this node from before the restart.
        core.read_id_next = core.random.next();
        core
    }

    // Inputs.

    /// Advances the clock by one tick.
    pub fn tick(&mut self) {
        self.uptime_ticks = self.uptime_ticks.saturating_add(1);
        self.sticky_ticks_left = self.sticky_ticks_left.saturating_sub(1);
        self.recovery_delay_ticks = self.recovery_delay_ticks.saturating_sub(1);
        self.disk_stalled_ticks =
            if self.io_durable < self.io_issued { self.disk_stalled_ticks + 1 } else { 0 };
        self.log.free_compacted();
        self.tick_forwarded_reads();
        match self.role {
            Role::Leader(_) => self.tick_leader(),
            _ => self.tick_election(),
        }
    }

    /// Sets the clock that measures leases. It must be monotonic and keep running while the machine sleeps. If it does go back,
    /// the age of all earlier rounds is unknown, so the lease ends.
    pub fn set_clock(&mut self, now_ms: u64) {
        if now_ms < self.now_ms {
            self.reset_lease();
        }
        self.now_ms = now_ms;
    }

    /// Whether this node should not lead, for example because its disk is full. It still follows and votes. As a leader it
    /// refuses proposals and transfers leadership to an eligible voter, if there is one.
    pub fn set_unfit(&mut self, unfit: bool) {
        self.unfit = unfit;
    }

    /// This node has connected to a peer and can send requests to it.
    pub fn peer_up(&mut self, peer: NodeId, epoch: Epoch) {
        assert_ne!(peer, self.config.id, "a node cannot connect to itself");
        self.connected.insert(peer, epoch);
        self.peers_seen.insert(peer);
        if mutant!(M04) {
            self.hard_state.vote = None;
        }
        let last = self.log.last().index;
        let replicates = self.replicates_to(peer);
        if let Role::Leader(leadership) = &mut self.role
            && replicates
        {
            let known = leadership.progress.get(&peer);
            let progress = known.map_or_else(|| Progress::new(last), |known| known.reconnected(last));
            leadership.progress.insert(peer, progress);
            self.send_append(peer);
        }
    }

    /// Minimum election timeout of a connected peer, also across its restarts: for this long after hearing from its leader, the
    /// peer rejects other candidates. Only leases depend on it.
    pub fn set_min_election_timeout(&mut self, peer: NodeId, timeout_ms: u64) {
        self.min_election_timeout_ms.insert(peer, timeout_ms);
    }

    /// The id of a node's store, which the next configuration records for nodes that have not connected to it yet.
    pub fn set_store(&mut self, node: NodeId, store_id: u64) {
        self.stores.insert(node, store_id);
    }

    /// A connection to a peer is closed.
    pub fn peer_down(&mut self, peer: NodeId, epoch: Epoch) {
        if self.connected.get(&peer) == Some(&epoch) {
            self.connected.remove(&peer);
            self.reset_lease();
        }
    }

    /// Handles a request from a peer. A request that violates the protocol gets no response and is returned as an error.
    pub fn receive_request(&mut self, from: NodeId, message: Message) -> Result<(), Violation> {
        match message {
            _ if self.is_quarantined => {}
            Message::VoteRequest(request) => self.on_vote_request(from, request),
            Message::AppendRequest(request) => return self.on_append_request(from, request),
            Message::Heartbeat(request) => return self.on_heartbeat(from, request),
            Message::TimeoutNow { term } => self.on_timeout_now(from, term),
            Message::ReadIndexRequest(request) => self.on_read_index_request(from, request),
            // A response sent as a request is a harmless mistake of the peer.
            _ => {}
        }
        Ok(())
    }

    /// Handles a response that arrived on connection `epoch`. Responses from earlier connections are ignored.
    pub fn receive_response(&mut self, from: NodeId, epoch: Epoch, message: Message) {
        if self.connected.get(&from) != Some(&epoch) {
            return;
        }
        match message {
            Message::VoteResponse(response) => self.on_vote_response(from, response),
            Message::AppendResponse(response) => self.on_append_response(from, response),
            Message::HeartbeatResponse(response) => self.on_heartbeat_response(from, response),
            Message::ReadIndexResponse(response) => self.on_read_index_response(from, response),
            _ => {}
        }
    }

    /// Appends a command to the log if this node is the leader, and returns its position. The command is committed if an entry
    /// with the same index and term is applied; if the term differs, it was replaced and never took effect.
    pub fn propose(&mut self, payload: Bytes) -> Result<Position, Refused> {
        self.propose_unless(self.unfit, payload)
    }

    /// Like [`Core::propose`], but the caller says whether this node `is_unfit` for this command.
    pub(crate) fn propose_unless(&mut self, is_unfit: bool, payload: Bytes) -> Result<Position, Refused> {
        match &self.role {
            Role::Leader(leadership) if leadership.transfer.is_some() => return Err(Refused::Transferring),
            Role::Leader(_) if self.transfer_is_stuck => return Err(Refused::Transferring),
            Role::Leader(_) if is_unfit => return Err(Refused::Unfit),
            Role::Leader(_) => {}
            _ => return Err(Refused::NotLeader(self.leader)),
        }
        self.append(EntryKind::Command, payload)
    }

    /// Appends an entry to the leader's own log.
    pub(super) fn append(&mut self, kind: EntryKind, payload: Bytes) -> Result<Position, Refused> {
        let Role::Leader(leadership) = &mut self.role else {
            return Err(Refused::NotLeader(self.leader));
        };
        let entry = Entry { term: self.hard_state.term, index: self.log.last().index + 1, kind, payload };
        let bytes = leadership.pending_bytes + entry_bytes(&entry);
        // As in etcd, an entry of any size fits while nothing is pending. One above the limit would otherwise be refused forever.
        let is_over_limit = leadership.pending_bytes > 0 && bytes > self.config.pending_bytes_max;
        if is_over_limit && kind == EntryKind::Command && !mutant!(P5) {
            return Err(Refused::Overloaded);
        }
        leadership.pending_bytes = bytes;
        let position = entry.position();
        self.log.push(entry);
        if kind == EntryKind::Configuration {
            self.sync_progress_with_members();
        }
        Ok(position)
    }

    /// All disk requests up to `seq` are durable.
    pub fn durable(&mut self, seq: IoSeq) {
        assert!(
            seq <= self.io_issued,
            "disk request {seq} completed, but the last one issued is {}",
            self.io_issued
        );
        if seq > self.io_durable {
            self.disk_stalled_ticks = 0;
        }
        self.io_durable = self.io_durable.max(seq);
        self.log.io_done(seq);
        self.update_pending_bytes();
        match self.role {
            Role::Leader(_) => self.advance_commit(),
            Role::Candidate { .. } => self.count_own_vote(),
            _ => {}
        }
    }

    // Outputs.

    /// Collects everything to do since the last call.
    pub fn poll(&mut self, output: &mut Output) {
        self.start_reads();
        self.send_timeout_now_if_caught_up();
        self.broadcast_appends();
        output.io = self.take_io();
        self.release_messages(&mut output.send);
        output.apply.extend_from_slice(self.log.take_committed());
        if mutant!(M14) && !matches!(self.role, Role::Leader(_)) {
            output.apply.iter_mut().for_each(|entry| entry.payload = Bytes::new());
        }
        self.finish_reads();
        output.reads.append(&mut self.reads_done);
        output.reads_failed.append(&mut self.reads_failed);
        output.snapshots.append(&mut self.snapshots);
        // `finish_reads` may have added responses to followers.
        self.release_messages(&mut output.send);
    }

    fn take_io(&mut self) -> Option<Io> {
        let recovery_changes = self.recovery_is_done || self.recovery_is_new;
        if !self.hard_state_dirty && !self.log.has_io() && !recovery_changes {
            return None;
        }
        self.io_issued += 1;
        let seq = self.io_issued;
        let hard_state = std::mem::take(&mut self.hard_state_dirty).then_some(self.hard_state);
        if hard_state.is_some() {
            self.io_hard_state = seq;
        }
        let is_new = std::mem::take(&mut self.recovery_is_new);
        let suspect = self.recovering_until.filter(|_| is_new);
        if suspect.is_some() {
            self.io_recovery = seq;
        }
        let io = self.log.take_io(seq);
        Some(Io {
            seq,
            hard_state,
            reset: io.reset,
            truncate_from: io.truncate_from,
            entries: io.entries,
            suspect,
            trusted: std::mem::take(&mut self.recovery_is_done),
        })
    }

    /// Sends what may be sent now and queues the rest until the disk has caught up. Must run right after [`Core::take_io`], so
    /// that the last request issued covers the current state.
    fn release_messages(&mut self, send: &mut Vec<(NodeId, Message)>) {
        while self.held.front().is_some_and(|(seq, ..)| *seq <= self.io_durable) {
            let (_, mut to, mut message) = self.held.pop_front().expect("the queue has a front");
            if mutant!(H18)
                && let Message::AppendResponse(response) = &mut message
                && let Some(leader) = self.leader.filter(|leader| *leader != self.config.id)
            {
                to = leader;
                response.term = self.hard_state.term;
            }
            send.push((to, message));
        }
        if self.outbox.is_empty() {
            return;
        }
        for (when, to, message) in self.outbox.drain(..) {
            let seq = match when {
                SendWhen::Now => 0,
                SendWhen::HardStateDurable => self.io_hard_state,
                SendWhen::LogDurable => self.io_issued,
            };
            if seq <= self.io_durable {
                send.push((to, message));
                continue;
            }
            let at = self.held.partition_point(|(held, ..)| *held <= seq);
            self.held.insert(at, (seq, to, message));
        }
    }

    // Shared with the other files of this module.

    pub(super) fn send(&mut self, when: SendWhen, to: NodeId, message: Message) {
        self.outbox.push((when, to, message));
    }

    /// The largest value that a quorum has reached. The quorum comes from the newest configuration or, before there is one, a majority
    /// of [`Config::voters`].
    pub(super) fn quorum_reached(&self, reached: impl Fn(NodeId) -> u64) -> u64 {
        if let Some((_, configuration)) = self.log.configuration() {
            return reached_by_quorum(configuration, reached);
        }
        if self.config.voters == 0 {
            return 0;
        }
        let mut values: Vec<u64> =
            self.peers_seen.iter().copied().chain([self.config.id]).map(reached).collect();
        reached_by_majority(&mut values, self.config.voters)
    }

    /// [`Core::quorum_reached`] for the responses that show a leader that it still leads.
    pub(super) fn contact_reached(&self, reached: impl Fn(NodeId) -> u64) -> u64 {
        if mutant!(H24)
            && let Some((_, configuration)) = self.log.configuration()
        {
            let mut values: Vec<u64> = configuration.members.keys().map(|id| reached(*id)).collect();
            values.sort_unstable_by(|a, b| b.cmp(a));
            return values.get(configuration.voters().count() / 2).copied().unwrap_or(0);
        }
        self.quorum_reached(reached)
    }

    /// Whether this node is a voter.
    pub(super) fn is_voter(&self) -> bool {
        match self.log.configuration() {
            Some((_, configuration)) => configuration.is_voter(self.config.id),
            None => self.config.voters > 0,
        }
    }

    /// Records a peer that has sent a vote.
    pub(super) fn note_peer(&mut self, peer: NodeId) {
        self.peers_seen.insert(peer);
    }

    /// All peers heard from so far.
    pub fn met(&self) -> &BTreeSet<NodeId> {
        &self.peers_seen
    }

    pub(super) fn set_hard_state(&mut self, term: Term, vote: Option<NodeId>) {
        let new = HardState { term, vote };
        assert!(new.term >= self.hard_state.term, "the term must not decrease");
        if new != self.hard_state {
            self.hard_state = new;
            self.hard_state_dirty = true;
        }
    }

    /// Whether the current term and vote are on disk.
    pub(super) fn hard_state_is_durable(&self) -> bool {
        !self.hard_state_dirty && self.io_hard_state <= self.io_durable
    }

    /// Becomes a follower of `leader` in `term`, whatever the role was before.
    pub(super) fn become_follower(&mut self, term: Term, leader: Option<NodeId>) {
        if term > self.hard_state.term {
            self.set_hard_state(term, None);
        }
        if mutant!(H11) && self.transfer_awaits_target() {
            self.transfer_is_stuck = true;
        }
        if mutant!(H17) && matches!(self.role, Role::Leader(_)) {
            let first_uncommitted = self.log.commit() + 1;
            self.log.truncate_from(first_uncommitted);
        }
        self.fail_pending_reads(leader);
        if !matches!(self.role, Role::Follower) {
            self.role = Role::Follower;
            // These requests are from the old leadership; the caller would send the snapshots in the name of the new leader.
            self.snapshots.clear();
            self.restart_election_timer();
        }
        self.leader = leader;
    }

    pub(super) fn restart_election_timer(&mut self) {
        self.election_elapsed_ticks = 0;
        self.is_ahead_of_candidate = false;
        self.draw_election_timeout();
    }

    fn draw_election_timeout(&mut self) {
        let Range { start, end } = self.config.election_ticks;
        let span = if mutant!(P4) { 1 } else { u64::from(end.saturating_sub(start).max(1)) };
        self.election_timeout_ticks = start + (self.random.next() % span) as u32;
    }

    /// Tells a follower that this node cannot confirm its read.
    pub(super) fn refuse_read(&mut self, peer: NodeId, id: u64) {
        let response = ReadIndexResponse { term: self.hard_state.term, id, index: None };
        self.send(SendWhen::Now, peer, Message::ReadIndexResponse(response));
    }

    /// The newest configuration in the log and its index, committed or not; `None` if there is none yet.
    pub fn configuration(&self) -> Option<(Index, &Arc<super::Configuration>)> {
        self.log.configuration()
    }
}

/// SplitMix64 (Steele, Lea, Flood 2014): good enough to spread election timeouts, and the same on every platform.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone, Hash))]
pub(super) struct SplitMix(pub(super) u64);

impl SplitMix {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }
}
