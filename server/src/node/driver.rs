//! The node's event loop: feeds events into the replica and carries out its effects.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

use super::Control;
use super::frozen::FrozenCopies;
use super::identity::IdentityState;
use super::inbox::Inbox;
use super::leaderless::Leaderless;
use super::quarantine::Evidence;
use super::requests::{ClientRequest, Clients, Failure};
use super::roles::Roles;
use super::service::{Directory, Service};
use super::slow_reads::SlowReads;
use super::snapshots::SnapshotManager;
use super::ticks::Ticks;
use crate::clock::Clock;
use crate::counters::Counters;
use crate::raft::{Epoch, Index, Message, NodeId, Violation};
use crate::replica::{Bootstrap, Clocks, Effects, Replica};
use crate::seed::random;
use crate::transport::{Link, Members};
use crate::wal::{WalError, WalHandle};

/// No further slow read begins in a turn that has spent this long on them.
const SLOW_READ_TIME_PER_TURN: Duration = Duration::from_millis(1);

/// The resources of the node's task.
pub(crate) struct Parts {
    /// Measures the protocol's time.
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) wal: WalHandle,
    pub(crate) members: Arc<Members>,
    pub(crate) inbox: Inbox,
    /// Publishes whether this node knows a leader.
    pub(crate) has_leader: watch::Sender<bool>,
    /// Publishes the index of the last applied entry.
    pub(crate) applied: watch::Sender<Index>,
    /// Publishes changes of this node's role.
    pub(crate) roles: Roles,
    /// The address at which peers and clients reach this node.
    pub(crate) own_address: String,
    pub(crate) counters: Arc<Counters>,
    pub(crate) evidence: Evidence,
}

/// See the module documentation of `node`.
pub(crate) struct Driver {
    pub(super) parts: Parts,
    pub(super) replica: Replica<Clients>,
    pub(super) snapshots: SnapshotManager,
    pub(super) frozen_copies: FrozenCopies,
    pub(super) identity_state: IdentityState,
    pub(super) links: BTreeMap<NodeId, (Epoch, Link)>,
    /// Response streams of each peer. The flag tells appends from votes and heartbeats.
    pub(super) answers: BTreeMap<(NodeId, bool), mpsc::Sender<Message>>,
    /// The last protocol violation of each peer, so that it is logged once.
    pub(super) violations: BTreeMap<NodeId, Violation>,
    pub(super) leaderless: Leaderless,
    slow_reads: SlowReads,
    /// Whether the disk was full at the last tick.
    disk_was_full: bool,
    /// [`WalHandle::progress`] at the last tick.
    progress_seen: u64,
    /// The start of the replica's time.
    started_at: Instant,
}

impl Driver {
    pub(crate) fn new(parts: Parts, replica: Replica<Clients>, snapshots: SnapshotManager) -> Driver {
        Driver {
            parts,
            replica,
            snapshots,
            frozen_copies: FrozenCopies::default(),
            identity_state: IdentityState::default(),
            links: BTreeMap::new(),
            answers: BTreeMap::new(),
            violations: BTreeMap::new(),
            leaderless: Leaderless::default(),
            slow_reads: SlowReads::default(),
            disk_was_full: false,
            progress_seen: 0,
            started_at: Instant::now(),
        }
    }

    /// Runs until it is asked to stop or the log fails, after which nothing may be acknowledged. Pending requests get
    /// the outcome known so far. Returns the log for the caller to close, which can take as long as the disk does.
    pub(crate) async fn run(mut self) -> Result<WalHandle, WalError> {
        let mut effects = Effects::default();
        let outcome = self.run_turns(&mut effects).await;
        self.replica.fail_pending(&mut effects);
        self.service().answer(&mut effects);
        self.reject_queued();
        outcome.map(|()| self.parts.wal)
    }

    async fn run_turns(&mut self, effects: &mut Effects<Clients>) -> Result<(), WalError> {
        let mut ticks = Ticks::new(self.parts.clock.clone());
        let (mut links, mut requests) = (Vec::new(), Vec::new());
        loop {
            let turn_by = if self.slow_reads.is_empty() {
                self.replica.next_turn_at().map(|by| self.started_at + by)
            } else {
                // The next turn is overdue, but timers and sockets come first.
                tokio::task::yield_now().await;
                Some(self.started_at)
            };
            let is_tick = self.parts.inbox.wait(&mut ticks, turn_by).await;
            self.replica.set_time(Clocks {
                monotonic: self.started_at.elapsed(),
                clock_ms: clock_ms(&*self.parts.clock),
            });
            if is_tick {
                self.tick();
            }
            // Everything else that has arrived joins the same turn, which forms batches.
            while let Some(event) = self.parts.inbox.next_durable() {
                self.replica.durable(event?);
            }
            // Before messages from a leader can end the recovery: the peers must learn of it in any case.
            self.update_recovery();
            while let Some(event) = self.parts.inbox.next_control() {
                self.on_control(event);
            }
            self.parts.inbox.take_links(&mut links);
            links.drain(..).for_each(|event| self.on_link(event));
            self.take_requests(&mut requests);
            self.poll_snapshots();
            self.apply_effects(effects);
            self.serve_slow_reads();
            if self.replica.may_stop() {
                return Ok(());
            }
        }
    }

    fn tick(&mut self) {
        let segments_max =
            self.replica.set_log_space(self.parts.wal.space(), self.snapshots.dir.incoming_lacks_room());
        self.parts.wal.limit_segments(segments_max);
        let progress = self.parts.wal.progress();
        if std::mem::replace(&mut self.progress_seen, progress) != progress {
            self.replica.disk_progressed();
        }
        self.replica.tick(self.parts.wal.is_full());
        self.log_full_disk(self.replica.is_out_of_space());
        self.parts.wal.forgo_spares(self.replica.is_low_on_space());
        self.warn_without_leader();
        self.record_moved_members();
        self.record_commit();
        self.check_witness();
    }

    /// Logs when the disk becomes full, and when it has space again.
    fn log_full_disk(&mut self, is_full: bool) {
        let dir = self.parts.evidence.data_dir.display();
        match (std::mem::replace(&mut self.disk_was_full, is_full), is_full) {
            (false, true) => tracing::warn!(
                %dir,
                "the disk is full, so this node accepts no writes that add data: its log waits for a snapshot, or the next snapshot needs \
                 the space that is left. If writes do not resume, delete keys or free space on that file system"
            ),
            (true, false) => tracing::info!(%dir, "the disk has space again, and this node accepts writes"),
            _ => {}
        }
    }

    fn on_control(&mut self, control: Control) {
        match control {
            gone if gone.is_abandoned() => {}
            Control::Status(reply) => {
                let _ = reply.send(self.status());
            }
            Control::Dump(digest_index, reply) => drop(reply.send(self.dump(digest_index))),
            Control::Membership(reply) => drop(reply.send(self.service().membership())),
            Control::Admin(admin, reply) => self.service().on_admin(admin, reply),
            Control::Freeze(reply) => self.frozen_copies.waiting.push(reply),
            Control::Stop => self.replica.stop(),
        }
    }

    /// The part of the node that takes requests and answers them.
    pub(super) fn service(&mut self) -> Service<'_> {
        Service {
            replica: &mut self.replica,
            slow_reads: &mut self.slow_reads,
            directory: &*self.parts.members,
        }
    }

    fn take_requests(&mut self, requests: &mut Vec<ClientRequest>) {
        self.parts.inbox.take_requests(requests);
        if requests.is_empty() {
            return;
        }
        let (clock, started_at) = (Arc::clone(&self.parts.clock), self.started_at);
        let mut service = self.service();
        for request in requests.drain(..) {
            service.on_request(request, started_at, &|| clock_ms(&*clock));
        }
    }

    fn serve_slow_reads(&mut self) {
        if !self.slow_reads.is_empty() {
            let began = std::time::Instant::now();
            self.service().serve_slow_reads(|| began.elapsed() >= SLOW_READ_TIME_PER_TURN);
        }
    }

    /// Ends the turn: carries out the replica's effects, first those that others wait for.
    fn apply_effects(&mut self, effects: &mut Effects<Clients>) {
        let founding = InitialMembers { members: &self.parts.members, own_address: &self.parts.own_address };
        self.replica.poll(effects, &founding);
        for (to, message) in effects.send.drain(..) {
            self.send(to, message);
        }
        if let Some(io) = effects.io.take() {
            self.parts.wal.submit(io);
        }
        if let Some(index) = effects.compact_to.take() {
            self.parts.wal.release(index);
        }
        self.replica.apply(effects, |_, _| {});
        self.service().answer(effects);
        if std::mem::take(&mut effects.leadership_changed) {
            self.log_leadership();
        }
        self.update_identity();
        if std::mem::take(&mut effects.configuration_changed) {
            self.take_configuration();
        }
        self.handle_snapshot_effects(effects);
        self.lend_frozen_state();
        self.update_watches();
    }

    /// Passes a new configuration to the transport, and closes the links to removed members.
    fn take_configuration(&mut self) {
        let configuration = self.replica.core().configuration().map(|(_, known)| &**known);
        let own_name = self.parts.members.own_name.as_str();
        if configuration.is_some_and(|known| known.removed.contains(own_name)) {
            tracing::warn!(
                "this node was removed from this cluster; stop it once the others no longer list it as a member"
            );
        }
        self.parts.members.update(configuration);
        self.parts.members.save_soon();
        if let Some(configuration) = configuration {
            let members = &configuration.members;
            self.links.retain(|peer, _| members.contains_key(peer));
        }
    }

    fn send(&self, to: NodeId, message: Message) {
        if message.is_response() {
            if let Some(answers) = self.answers.get(&(to, message.is_append())) {
                let _ = answers.try_send(message);
            }
        } else if let Some((_, link)) = self.links.get(&to) {
            link.send(message);
        }
    }

    fn log_leadership(&self) {
        match self.replica.leads() {
            Some(term) => {
                self.parts.counters.elections_won.fetch_add(1, Relaxed);
                tracing::info!(term, "this node is the leader now");
            }
            None => tracing::info!(term = self.replica.core().term(), "this node no longer leads"),
        }
    }

    /// Publishes the role of this node and the last applied index.
    fn update_watches(&self) {
        let core = self.replica.core();
        self.parts.roles.record(core.term(), core.role(), core.vote(), core.leader());
        let has_leader = core.leader().is_some();
        self.parts.has_leader.send_if_modified(|known| std::mem::replace(known, has_leader) != has_leader);
        let applied = self.replica.store().applied();
        self.parts.applied.send_if_modified(|known| std::mem::replace(known, applied) != applied);
    }

    /// Rejects requests that were still queued at shutdown: none was executed.
    fn reject_queued(&mut self) {
        self.service().reject_slow_reads();
        self.parts.inbox.close_requests().for_each(reject);
        for control in self.parts.inbox.close_control() {
            // Dropping the other replies has the same effect.
            if let Control::Admin(_, reply) = control {
                let _ = reply.send(Err(Failure::Stopping));
            }
        }
    }
}

impl Directory for Members {
    fn own_name(&self) -> &str {
        &self.own_name
    }

    fn name_and_address(&self, id: NodeId) -> (String, String) {
        Members::name_and_address(self, id)
    }
}

fn clock_ms(clock: &dyn Clock) -> u64 {
    clock.now().as_millis() as u64
}

/// Rejects a request because the node is stopping.
fn reject(request: ClientRequest) {
    match request {
        ClientRequest::Write { reply, .. } => reply.send(Err(Failure::Stopping)),
        ClientRequest::Read(read) => read.reply.send(Err(Failure::Stopping)),
        ClientRequest::Several(requests) => requests.into_iter().for_each(reject),
        // Dropping the responder has the same effect.
        ClientRequest::Events(_) => {}
    }
}

/// The initial members of a cluster whose log holds no configuration yet, as the transport knows them.
struct InitialMembers<'a> {
    members: &'a Members,
    own_address: &'a str,
}

impl Bootstrap for InitialMembers<'_> {
    fn members(&self) -> Option<Vec<(String, String)>> {
        if !self.members.all_named() || self.own_address.is_empty() && mutant!(M50) {
            return None;
        }
        let own = (self.members.own_name.clone(), self.own_address.to_owned());
        let slots = self.members.slots().into_iter();
        let others = slots.filter_map(|(address, node)| Some((node?.0, address)));
        Some(others.chain([own]).collect())
    }

    fn cluster_id(&self) -> u64 {
        match self.members.cluster_id() {
            0 => random().max(1),
            // A snapshot of the first release lacks the cluster ID.
            known => known,
        }
    }
}
