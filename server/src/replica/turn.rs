//! The replica: its state, its inputs, and its turn.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::admin::PendingAdmin;
use super::batcher::ProposalBatcher;
use super::bootstrap::Bootstrap;
use super::effects::{Effects, Refusal, RequestIds};
use super::requests::Proposal;
use super::snapshots::{SnapshotLimits, SnapshotPolicy};
use super::waiting::{Reads, Writes};
use crate::kv::Store;
use crate::raft::{
    Configuration, Core, Entry, Epoch, Index, IoSeq, Message, NodeId, Output, Position, RoleKind, Term,
    Violation,
};

/// The current time on both clocks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Clocks {
    /// Monotonic, with any starting point. Used for deadlines and waits.
    pub monotonic: Duration,
    /// Clock of the protocol, which may drift: see [`Core::set_clock`].
    pub clock_ms: u64,
}

/// What a peer reports in the handshake of a new connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PeerInfo {
    pub store_id: u64,
    /// The peer's minimum election timeout: see [`Core::set_min_election_timeout`].
    pub min_election_timeout_ms: u64,
    /// Whether the peer's release stores the cluster id in snapshots.
    pub stores_cluster_id: bool,
}

/// An open connection to a peer.
pub(super) struct Peer {
    pub(super) epoch: Epoch,
    pub(super) keeps_identity: bool,
}

/// A node as a deterministic state machine. See the module documentation.
pub struct Replica<W: RequestIds> {
    pub(super) own_id: NodeId,
    pub(super) core: Core,
    pub(super) store: Store,
    pub(super) now: Clocks,
    output: Output,
    /// Effects collected since the last turn.
    pub(super) effects: Effects<W>,
    pub(super) batcher: ProposalBatcher<Proposal<W::Write>>,
    /// Buffer for proposals on their way to the core, kept for its memory.
    pub(super) due: Vec<Proposal<W::Write>>,
    /// On a tight disk: the unapplied entries whose replies may add values to a session, with the size of these.
    pub(super) reply_bytes: Vec<(Index, u64)>,
    pub(super) writes: Writes<W::Write>,
    pub(super) reads: Reads<W::Read>,
    /// Reads of this turn; they share one token.
    pub(super) reads_new: Vec<W::Read>,
    pub(super) peers: BTreeMap<NodeId, Peer>,
    pub(super) snapshots: SnapshotPolicy<W::Admin>,
    pub(super) admin: PendingAdmin<W::Admin>,
    /// The configuration last reported to the driver.
    configuration: Option<(Index, Arc<Configuration>)>,
    /// The term in which this node proposed a cluster id.
    pub(super) cluster_id_proposed_in: Option<Term>,
    /// The term that this node leads, as of the last turn.
    leading_term: Option<Term>,
    /// A stopping node waits no longer than this.
    pub(super) stop_deadline: Option<Duration>,
}

impl<W: RequestIds> Replica<W> {
    /// A node with the state found on its disk, where the newest snapshot ends at `snapshot`.
    pub fn new(
        own_id: NodeId,
        core: Core,
        store: Store,
        snapshot: Position,
        limits: SnapshotLimits,
    ) -> Replica<W> {
        let mut snapshots = SnapshotPolicy::new(snapshot, limits);
        snapshots.disk.snapshot_stored(store.snapshot_bytes());
        Replica {
            own_id,
            core,
            store,
            now: Clocks::default(),
            output: Output::default(),
            effects: Effects::default(),
            batcher: ProposalBatcher::default(),
            due: Vec::new(),
            reply_bytes: Vec::new(),
            writes: Writes::default(),
            reads: Reads::default(),
            reads_new: Vec::new(),
            peers: BTreeMap::new(),
            snapshots,
            admin: PendingAdmin::default(),
            configuration: None,
            cluster_id_proposed_in: None,
            leading_term: None,
            stop_deadline: None,
        }
    }

    // Inputs, except for requests, snapshots and admin commands.

    /// Starts a turn at this time.
    pub fn set_time(&mut self, now: Clocks) {
        self.now = now;
        self.core.set_clock(now.clock_ms);
    }

    /// See [`Core::disk_progressed`].
    pub(crate) fn disk_progressed(&mut self) {
        self.core.disk_progressed();
    }

    /// Advances the protocol's clock by one tick.
    pub fn tick(&mut self, disk_is_full: bool) {
        self.watch_disk_space(disk_is_full);
        self.core.set_unfit(self.is_out_of_space());
        self.core.tick();
        self.drop_abandoned_reads();
    }

    /// All disk requests up to `seq` are durable.
    pub fn durable(&mut self, seq: IoSeq) {
        self.core.durable(seq);
        self.batcher.durable(seq);
    }

    /// This node has connected to a peer.
    pub fn peer_up(&mut self, peer: NodeId, epoch: Epoch, greeting: PeerInfo) {
        let PeerInfo { store_id, min_election_timeout_ms, stores_cluster_id: keeps_identity } = greeting;
        self.peers.insert(peer, Peer { epoch, keeps_identity });
        self.core.set_store(peer, store_id);
        self.core.peer_up(peer, epoch);
        self.core.set_min_election_timeout(peer, min_election_timeout_ms);
    }

    /// A connection to a peer is closed.
    pub fn peer_down(&mut self, peer: NodeId, epoch: Epoch) {
        if self.peers.get(&peer).is_some_and(|known| known.epoch == epoch) {
            self.peers.remove(&peer);
            self.snapshots.peer_down(peer);
        }
        self.core.peer_down(peer, epoch);
    }

    /// Handles a request from a peer. After an error the peer has violated the protocol, and the connection should be closed.
    pub fn receive_request(&mut self, from: NodeId, message: Message) -> Result<(), Violation> {
        self.core.receive_request(from, message)
    }

    /// Handles a response from a peer that arrived on connection `epoch`.
    pub fn receive_response(&mut self, from: NodeId, epoch: Epoch, message: Message) {
        self.core.receive_response(from, epoch, message);
    }

    /// This node has lost state that it had acknowledged: see [`Core::mark_state_lost`].
    pub fn forget_promises(&mut self) {
        self.core.mark_state_lost();
    }

    /// See [`Core::delay_recovery`].
    pub(crate) fn delay_recovery(&mut self, ticks: u32) {
        self.core.delay_recovery(ticks);
    }

    /// A leader contradicts what this node has committed: see [`Core::quarantine`].
    pub(crate) fn quarantine(&mut self) {
        self.core.quarantine();
    }

    // Outputs.

    /// First half of a turn: messages to send and the disk request, since other nodes wait for them. `effects` must be empty.
    pub fn poll(&mut self, effects: &mut Effects<W>, bootstrap: &impl Bootstrap) {
        assert!(self.output.apply.is_empty(), "`apply` must run between two calls of `poll`");
        self.propose_due();
        self.propose_cluster_id(bootstrap);
        self.propose_first_configuration(bootstrap);
        self.confirm_reads();
        self.output.clear();
        self.core.poll(&mut self.output);
        std::mem::swap(&mut effects.send, &mut self.output.send);
        effects.io = self.output.io.take();
        if let Some(io) = &effects.io {
            self.batcher.submitted(io.seq);
        }
        effects.compact_to = self.snapshots.take_release();
    }

    /// Second half of a turn: applies committed entries and returns all other effects. `effects` must be empty. Calls `seen`
    /// after each entry, so that tests can compare states.
    pub fn apply(&mut self, effects: &mut Effects<W>, mut seen: impl FnMut(&Entry, &Store)) {
        for entry in self.output.apply.drain(..) {
            let applied = self.store.apply(&entry);
            self.snapshots.applied(entry.payload.len());
            if let Some((who, fate)) = self.writes.applied(&entry, applied) {
                self.effects.completed_writes.push((who, Ok(fate)));
            }
            seen(&entry, &self.store);
        }
        self.send_snapshots();
        self.resolve_reads();
        self.detect_leadership_change();
        self.detect_configuration_change();
        self.resolve_admin();
        self.take_snapshot_if_due();
        std::mem::swap(&mut self.effects, effects);
    }

    /// When the next turn is due, even without an event.
    pub fn next_turn_at(&self) -> Option<Duration> {
        self.batcher.propose_by()
    }

    /// The Raft core.
    pub fn core(&self) -> &Core {
        &self.core
    }

    /// The replicated map.
    pub fn store(&self) -> &Store {
        &self.store
    }

    /// Whether this node has a connection to a peer.
    pub(crate) fn is_connected(&self, peer: NodeId) -> bool {
        self.peers.contains_key(&peer)
    }

    /// The term that this node leads, if any.
    pub fn leads(&self) -> Option<Term> {
        self.leading_term
    }

    fn send_snapshots(&mut self) {
        let term = self.core.term();
        for peer in self.output.snapshots.drain(..) {
            if self.snapshots.begin_sending(peer, term) {
                self.effects.send_snapshot.push(peer);
            }
        }
    }

    /// Collects the reads that can be answered now, and those that failed.
    fn resolve_reads(&mut self) {
        for (token, index) in self.output.reads.drain(..) {
            self.reads.confirm(token, index);
        }
        while let Some(mut reads) = self.reads.next_ready(self.store.applied()) {
            self.effects.ready_reads.append(&mut reads);
        }
        let refusal = Refusal::NotLeader(self.core.leader());
        for token in self.output.reads_failed.drain(..) {
            let failed = self.reads.take_asked(token).into_iter();
            self.effects.failed_reads.extend(failed.map(|read| (read, refusal)));
        }
    }

    /// Detects that this node started or stopped leading. The outcome of its pending writes is then up to the next leader, except
    /// for writes proposed in the new term.
    fn detect_leadership_change(&mut self) {
        let leads = (self.core.role() == RoleKind::Leader).then(|| self.core.term());
        if leads == self.leading_term {
            return;
        }
        let keeps_writes = mutant!(H19) && leads.is_none();
        while !keeps_writes && let Some((who, fate)) = self.writes.next_lost(leads) {
            self.effects.completed_writes.push((who, Ok(fate)));
        }
        if self.leading_term.is_some() {
            let refusal = Refusal::NotLeader(self.core.leader());
            let confirmed = self.reads.take_confirmed().into_iter();
            self.effects.failed_reads.extend(confirmed.map(|read| (read, refusal)));
        }
        self.leading_term = leads;
        self.effects.leadership_changed = true;
        self.stop_sending(|_, term| Some(term) == leads);
    }

    /// Detects a new configuration and drops the connections of removed members.
    fn detect_configuration_change(&mut self) {
        let now = self.core.configuration();
        // The index alone is not enough: another leader may have replaced the entry.
        let known = self.configuration.as_ref();
        let is_known = match (known, now) {
            (None, None) => true,
            (Some((at, known)), Some((index, now))) => *at == index && Arc::ptr_eq(known, now),
            _ => false,
        };
        if is_known {
            return;
        }
        self.configuration = now.map(|(index, now)| (index, Arc::clone(now)));
        self.effects.configuration_changed = true;
        let Some((_, configuration)) = self.configuration.clone() else {
            return;
        };
        let members = &configuration.members;
        self.peers.retain(|peer, Peer { epoch, .. }| {
            let is_member = members.contains_key(peer);
            if !is_member {
                self.core.peer_down(*peer, *epoch);
            }
            is_member
        });
        self.stop_sending(|peer, _| members.contains_key(&peer));
    }
}
