//! A simulated node: the server's own services, replica, log and snapshots, driven by events instead of a task.
//!
//! Like `server::node`, it passes inputs to the [`Replica`] and executes its effects. It has no time of its own: the simulator sets
//! its clocks and tells it when a disk write is done.

use std::cell::Cell;
use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;
use std::sync::Arc;

use record::{Nanos, NodeLog, NodeSample, Role};
use server::kv::Frozen;
use server::raft::{
    Config, Core, Epoch, Index, Io, IoSeq, Message, NodeId, RoleKind, SnapshotMeta, Term, Violation,
};
use server::replica::{Clocks, Effects, PeerInfo, Replica};
use server::simulation::{
    Clients, CommitRecord, LOG_DIR, Service, SlowReads, Storage, commit_group, report_log_space, start,
    with_limits,
};
use server::snapshot::{SnapshotDir, Stored};
use server::wal::{Wal, WalError, WalOptions};

use self::calls::Calls;
use self::watches::Watch;
use super::disk::SimDisk;

mod actions;
mod calls;
mod config;
mod limits;
mod snapshots;
mod watches;

pub(super) use actions::{Actions, SnapshotError, Ticket, consume};
pub(super) use calls::{Arrival, Reply};
pub use calls::{Request, Response};
pub use config::election_timeout_ms;
pub(super) use config::{NodeConfig, address};

/// Size of a log segment: small, so that even short runs fill several.
pub(super) const SEGMENT_BYTES: u64 = 256 << 10;

/// A node that batches its input serves this many scans and reads of watches in a turn, so that others wait for the next one.
const SLOW_READS_PER_TURN: u32 = 3;
/// The time until that turn.
const NEXT_TURN: Nanos = 20_000;

/// A running process.
pub(super) struct Node {
    config: NodeConfig,
    replica: Replica<Clients>,
    /// Buffer, kept for its memory. Empty between turns.
    effects: Option<Box<Effects<Clients>>>,
    /// The latest reading of the node's clocks.
    now: Clocks,
    disk: SimDisk,
    wal: Wal,
    snapshots: SnapshotDir,
    newest: Option<Stored>,
    /// The snapshot that is being written.
    pending_snapshot: Option<(Frozen, SnapshotMeta)>,
    /// Requests for the log.
    queue: VecDeque<Io>,
    /// How many requests at the front of the queue are being written.
    writing: usize,
    /// Requests that the log has begun, and that are not yet reported as synced.
    unsynced: Vec<Io>,
    /// The parts of these requests that the log has not staged yet.
    unstaged: VecDeque<Io>,
    /// A write is in progress.
    disk_busy: bool,
    /// The last request that is whole on disk.
    synced: IoSeq,
    disk_full: bool,
    /// Log entries up to here may be deleted once all queued requests are written.
    release: Option<Index>,
    /// Open connections to peers.
    connections: BTreeMap<NodeId, Epoch>,
    /// The term and connection in which each follower last installed a snapshot, and its last index.
    snapshots_sent: BTreeMap<NodeId, ((Term, Epoch), Index)>,
    calls: Calls,
    slow_reads: SlowReads,
    watches: Vec<Watch>,
    /// Whether input is batched and processed in a [turn](Node::take_turn), as in the real node.
    batches: bool,
    /// A turn has begun: the node has read its clocks and is collecting input.
    in_turn: bool,
    /// The last turn has left scans or reads of watches to the next.
    has_slow_reads: bool,
    has_stopped: bool,
}

/// What a node found on its disk at start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct RecoveryInfo {
    /// An unsynced tail of the log was truncated.
    pub(super) truncated: bool,
    /// Synced entries were damaged.
    pub(super) damaged: bool,
    /// Single damaged bytes were corrected, or a damaged snapshot was discarded.
    pub(super) repaired: bool,
}

fn options(config: &NodeConfig) -> WalOptions {
    WalOptions {
        segment_bytes: SEGMENT_BYTES,
        align_bytes: 512,
        only_copy: config.voters == 1,
        ..WalOptions::new(&*config.name)
    }
}

impl Node {
    /// Starts a node with the data on its disk.
    pub(super) fn start(
        disk: &SimDisk,
        config: NodeConfig,
        batches: bool,
    ) -> Result<(Node, RecoveryInfo), String> {
        let own_id = NodeId::of(&config.name);
        let core_config =
            Config { id: own_id, voters: config.voters, seed: config.seed, ..config.core.clone() };
        let committed = disk.read_committed();
        let (core, storage) =
            start(Arc::new(disk.clone()), committed.as_deref(), options(&config), core_config)
                .map_err(|error| record::with_causes(&error))?;
        let Storage { wal, snapshots, newest, store, found: info, had_damaged_snapshot, .. } = storage;
        let last = newest.as_ref().map(|newest| newest.meta.last).unwrap_or_default();
        let recovery = RecoveryInfo {
            truncated: info.cut.is_some(),
            damaged: info.damage.is_some(),
            repaired: info.mended > 0 || had_damaged_snapshot,
        };
        let (limits, store) = (config.snapshots, with_limits(store, config.limits));
        let node = Node {
            config,
            replica: Replica::new(own_id, core, store, last, limits),
            effects: None,
            now: Clocks::default(),
            disk: disk.clone(),
            wal,
            snapshots,
            newest,
            pending_snapshot: None,
            queue: VecDeque::new(),
            writing: 0,
            unsynced: Vec::new(),
            unstaged: VecDeque::new(),
            disk_busy: false,
            synced: 0,
            disk_full: false,
            release: None,
            connections: BTreeMap::new(),
            snapshots_sent: BTreeMap::new(),
            calls: Calls::default(),
            slow_reads: SlowReads::default(),
            watches: Vec::new(),
            batches,
            in_turn: false,
            has_slow_reads: false,
            has_stopped: false,
        };
        Ok((node, recovery))
    }

    // Input.

    /// Sets the clocks. The node reads them once at the beginning of a turn.
    pub(super) fn set_clocks(&mut self, now: Clocks) {
        self.now = now;
        if !self.in_turn {
            self.replica.set_time(now);
        }
    }

    /// The process is paused in the middle of a turn, right after it has read its clocks.
    pub(super) fn pause_mid_turn(&mut self) {
        self.in_turn = true;
    }

    pub(super) fn tick(&mut self, actions: &mut Actions) {
        self.replica.set_time(self.now);
        report_log_space(&mut self.replica, &self.wal, &self.snapshots);
        self.replica.tick(self.disk_full);
        if let Some(record) = CommitRecord::of(self.core()) {
            self.disk.write_committed(record, self.now.monotonic.as_nanos() as Nanos);
        }
        self.after_input(actions);
    }

    pub(super) fn peer_up(&mut self, peer: NodeId, epoch: Epoch, actions: &mut Actions) {
        let greeting = PeerInfo {
            store_id: 0,
            min_election_timeout_ms: self.config.min_election_timeout_ms,
            stores_cluster_id: true,
        };
        self.connections.insert(peer, epoch);
        self.replica.peer_up(peer, epoch, greeting);
        self.after_input(actions);
    }

    pub(super) fn peer_down(&mut self, peer: NodeId, epoch: Epoch, actions: &mut Actions) {
        if self.connections.get(&peer) == Some(&epoch) {
            self.connections.remove(&peer);
        }
        self.replica.peer_down(peer, epoch);
        self.after_input(actions);
    }

    /// Handles a message. `epoch` is the epoch of its connection, and matters only for responses.
    pub(super) fn receive(
        &mut self,
        from: NodeId,
        epoch: Epoch,
        message: Message,
        actions: &mut Actions,
    ) -> Result<(), Violation> {
        if message.is_response() {
            self.replica.receive_response(from, epoch, message);
        } else {
            self.replica.receive_request(from, message)?;
        }
        self.after_input(actions);
        Ok(())
    }

    /// The current disk write has ended. Returns false if the disk was full and the write has to be retried. After an error the node
    /// cannot continue.
    pub(super) fn write_done(&mut self, actions: &mut Actions) -> Result<bool, WalError> {
        self.disk_full = match self.flush() {
            Ok(()) => false,
            Err(error) if error.is_full() => true,
            Err(error) => return Err(error),
        };
        self.disk_busy = self.disk_full;
        let synced = self.unsynced.partition_point(|io| io.seq <= self.synced);
        if synced > 0 {
            actions.synced.extend(self.unsynced.drain(..synced));
            self.replica.durable(self.synced);
            self.after_input(actions);
        }
        Ok(!self.disk_full)
    }

    /// Writes and syncs the requests in progress, without reporting it to the replica.
    pub(super) fn flush(&mut self) -> Result<(), WalError> {
        let begun = std::mem::take(&mut self.writing).min(self.queue.len());
        self.unstaged.extend(self.queue.iter().take(begun).cloned());
        self.unsynced.extend(self.queue.drain(..begun));
        // Requests that were staged before the disk was full are still staged.
        loop {
            self.synced = commit_group(&mut self.wal, &mut self.unstaged)?.unwrap_or(0);
            if self.unstaged.is_empty() {
                return Ok(());
            }
        }
    }

    /// Requests to the log that are not known to be synced.
    pub(super) fn unsynced_requests(&self) -> impl Iterator<Item = &Io> {
        self.unsynced.iter().chain(&self.queue)
    }

    /// Begins a graceful shutdown. [`Actions::stopped`] reports its end.
    pub(super) fn stop(&mut self, actions: &mut Actions) {
        self.replica.stop();
        self.after_input(actions);
    }

    pub(super) fn has_stopped(&self) -> bool {
        self.has_stopped
    }

    /// Proposes the new addresses of other nodes.
    pub(super) fn propose_new_addresses(&mut self, moved: &[(NodeId, String)], actions: &mut Actions) {
        self.replica.propose_moved_address(|_| moved.to_vec());
        self.after_input(actions);
    }

    /// The node learns that its disk was restored from a backup.
    pub(super) fn forget_promises(&mut self, actions: &mut Actions) {
        self.replica.forget_promises();
        self.after_input(actions);
    }

    // Turns.

    /// Whether a turn is in progress and its input not yet processed.
    pub(super) fn is_in_turn(&self) -> bool {
        self.in_turn
    }

    pub(super) fn take_turn(&mut self, actions: &mut Actions) {
        let is_due = self.replica.next_turn_at().is_some_and(|time| time <= self.now.monotonic);
        if self.in_turn || is_due || self.has_slow_reads {
            self.process_turn(actions);
        }
    }

    /// Processes the input at once, unless the node batches.
    fn after_input(&mut self, actions: &mut Actions) {
        if self.batches || self.in_turn {
            self.in_turn = true;
        } else {
            self.process_turn(actions);
        }
    }

    fn process_turn(&mut self, actions: &mut Actions) {
        self.in_turn = false;
        if self.newest.as_ref().is_some_and(Stored::is_damaged) {
            self.replica.mark_snapshot_damaged();
        }
        let mut effects = self.effects.take().unwrap_or_default();
        self.replica.poll(&mut effects, &self.config);
        actions.send.append(&mut effects.send);
        if let Some(io) = effects.io.take() {
            self.queue.push_back(io);
        }
        self.release = effects.compact_to.take().or(self.release);
        self.replica.apply(&mut effects, |entry, store| {
            actions.applied.push((entry.clone(), store.digest()));
        });
        self.service().answer(&mut effects);
        self.handle_snapshot_effects(&mut effects, actions);
        self.serve_slow_reads(actions);
        effects.leadership_changed = false;
        if std::mem::take(&mut effects.configuration_changed) {
            self.disconnect_removed_peers(actions);
        }
        if self.replica.may_stop() {
            self.replica.fail_pending(&mut effects);
            self.service().answer(&mut effects);
            self.service().reject_slow_reads();
            (self.has_stopped, actions.stopped) = (true, true);
        }
        self.effects = Some(effects);
        self.start_write(actions);
        self.send_results(actions);
        let soon = self.has_slow_reads.then(|| self.now.monotonic.as_nanos() as Nanos + NEXT_TURN);
        actions.turn_by = soon.or(self.replica.next_turn_at().map(|time| time.as_nanos() as Nanos));
    }

    fn service(&mut self) -> Service<'_> {
        Service { replica: &mut self.replica, slow_reads: &mut self.slow_reads, directory: &self.config }
    }

    fn serve_slow_reads(&mut self, actions: &mut Actions) {
        self.read_for_watches();
        self.has_slow_reads = false;
        if self.slow_reads.is_empty() {
            return;
        }
        let (served, batches) = (Cell::new(0), self.batches);
        self.service()
            .serve_slow_reads(|| batches && served.replace(served.get() + 1) + 1 >= SLOW_READS_PER_TURN);
        self.has_slow_reads = self.feed_watches(actions) || !self.slow_reads.is_empty();
    }

    /// Closes the connections to nodes that are no longer members.
    fn disconnect_removed_peers(&mut self, actions: &mut Actions) {
        let configuration = self.replica.core().configuration();
        if let Some(configuration) = configuration.map(|(_, configuration)| configuration).cloned() {
            let peers = self.connections.keys();
            let removed = peers.filter(|peer| !configuration.members.contains_key(peer));
            actions.disconnect.extend(removed);
            self.connections.retain(|peer, _| configuration.members.contains_key(peer));
        }
    }

    /// Starts to write the queued requests, unless a write is in progress.
    fn start_write(&mut self, actions: &mut Actions) {
        if !self.disk_busy && !self.queue.is_empty() {
            (self.disk_busy, self.writing) = (true, self.queue.len());
            let entries = self.queue.iter().flat_map(|io| io.entries.iter());
            actions.write = Some(entries.map(|entry| entry.payload.len() + 32).sum());
        }
        // The log must record a snapshot before it deletes the entries that the snapshot replaces, unless it waits for their space.
        if (self.queue.is_empty() || self.disk_full)
            && let Some(index) = self.release.take()
        {
            let _ = self.wal.release(index);
        }
    }

    // State.

    pub(super) fn core(&self) -> &Core {
        self.replica.core()
    }

    pub(super) fn sample(
        &self,
        name: &str,
        time: Nanos,
        name_of: impl Fn(NodeId) -> String,
        incarnation: u32,
    ) -> NodeSample {
        let core = self.core();
        let runs = core.term_runs();
        NodeSample {
            time,
            node: name.to_owned(),
            role: role(core.role()),
            term: core.term(),
            leader: core.leader().map(&name_of),
            commit: core.commit(),
            applied: self.applied(),
            digest: Some(format!("{:016x}", self.replica.store().digest())),
            incarnation: Some(format!("{incarnation:x}")),
            compared: None,
            log: Some(NodeLog {
                voted_for: core.vote().map(name_of),
                start: (core.base().index, core.base().term),
                runs: runs.into_iter().map(|run| (run.index, run.term)).collect(),
                last: core.last().index,
                durable: core.durable_index(),
            }),
        }
    }

    pub(super) fn digest_at(&self, index: Index) -> Option<u64> {
        self.replica.store().digest_at(index)
    }

    pub(super) fn applied(&self) -> Index {
        self.replica.store().applied()
    }

    /// Directory of the log.
    pub(super) fn log_dir() -> PathBuf {
        PathBuf::from(LOG_DIR)
    }
}

fn role(role: RoleKind) -> Role {
    match role {
        RoleKind::Follower => Role::Follower,
        RoleKind::PreCandidate => Role::PreCandidate,
        RoleKind::Candidate => Role::Candidate,
        RoleKind::Leader => Role::Leader,
    }
}

/// Whether the disk caused the error, rather than a wrong use of the log.
pub(super) fn is_disk_error(error: &WalError) -> bool {
    matches!(error, WalError::Io { .. } | WalError::Poisoned)
}
