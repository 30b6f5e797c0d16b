//! Snapshots: when to take one, how much of the log to keep, whom to send it to, and how to install one.

use std::collections::BTreeMap;
use std::time::Duration;

use super::admin::AdminRefused;
use super::disk_space::DiskSpace;
use super::effects::{PendingRequest, RequestIds};
use super::turn::Replica;
use crate::kv::{Frozen, Store};
use crate::raft::{Index, NodeId, Position, RoleKind, SnapshotMeta, Term, Violation};

/// Delay before the next attempt after a snapshot could not be written.
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// Most requests that may wait for a snapshot; further ones are refused.
const SNAPSHOT_REQUESTS_MAX: usize = 64;

/// Automatic limit: a snapshot is taken after this many entries, on the same condition as for [`AUTOMATIC_BYTES`].
const AUTOMATIC_ENTRIES: u64 = 100_000;
/// Automatic limit: a snapshot is taken after this many bytes of entries, but only once these are as large as the snapshot would be. So
/// no snapshot is larger than the log that it replaces (§5.1.2 of Ongaro's thesis).
const AUTOMATIC_BYTES: u64 = 256 << 20;
/// The memory of an entry besides its payload. Automatic limits count it, or small entries could take many times the memory of the data.
const ENTRY_OVERHEAD_BYTES: u64 = 96;

/// When to take a snapshot, and how much of the log to keep. A limit of 0 for `entries` or `bytes` is automatic: it grows with
/// the data.
#[derive(Debug, Clone, Copy)]
pub struct SnapshotLimits {
    /// Take a snapshot after this many entries.
    pub entries: u64,
    /// Also take a snapshot after this many bytes of entries.
    pub bytes: u64,
    /// Entries to keep in the log before a snapshot, for followers that lag slightly. They may take at most a quarter of `bytes`.
    pub trailing: u64,
}

impl SnapshotLimits {
    /// The effective limit of bytes for a state of `state_bytes`.
    fn bytes_for(&self, state_bytes: u64) -> u64 {
        match self.bytes {
            0 => AUTOMATIC_BYTES.max(state_bytes),
            bytes => bytes,
        }
    }

    /// The limit of the log's bytes on disk. These can be many times those of its entries: each sync takes a whole frame.
    pub(super) fn disk_bytes_for(&self, state_bytes: u64) -> u64 {
        self.bytes.max(AUTOMATIC_BYTES).max(state_bytes)
    }

    /// Whether this many entries with `bytes` of payload call for a snapshot that would take `state_bytes`.
    fn are_exceeded(&self, entries: u64, bytes: u64, state_bytes: u64) -> bool {
        let memory = bytes + entries * ENTRY_OVERHEAD_BYTES;
        let has_enough_entries = match self.entries {
            0 => entries >= AUTOMATIC_ENTRIES && memory >= state_bytes,
            limit => entries >= limit,
        };
        let counted = if self.bytes == 0 { memory } else { bytes };
        has_enough_entries || counted >= self.bytes_for(state_bytes)
    }
}

/// Result of writing a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SnapshotResult {
    /// A snapshot that ends here is on disk.
    Written(Position),
    /// The newest snapshot is intact and already up to date.
    UpToDate,
    /// The disk could not write the snapshot.
    Failed,
}

/// A snapshot that is being sent to a peer.
#[derive(Debug)]
struct Sending {
    /// The term that this node led when the transfer started.
    term: Term,
    /// Last index of the snapshot.
    last: Index,
}

/// Decides when snapshots are due and tracks the requests for one.
#[derive(Debug)]
pub(super) struct SnapshotPolicy<A> {
    pub(super) limits: SnapshotLimits,
    pub(super) disk: DiskSpace,
    /// Where the newest snapshot on disk ends.
    newest: Position,
    /// Whether the newest snapshot on disk is damaged.
    is_damaged: bool,
    /// Bytes of entries applied since startup.
    applied_bytes: u64,
    /// `applied_bytes` at the newest snapshot, and at the one in progress.
    bytes_at_newest: u64,
    bytes_at_taking: u64,
    /// The size of the snapshot in progress, if there is one.
    pub(super) taking: Option<u64>,
    requests: Vec<A>,
    /// How many of the first `requests` the snapshot in progress will answer.
    requests_served: usize,
    retry_at: Option<Duration>,
    /// Snapshots being sent, by peer.
    sending: BTreeMap<NodeId, Sending>,
    /// Last index of the snapshots sent on the current connections. Until the peer acknowledges that index, it still needs the
    /// log after it.
    sent: BTreeMap<NodeId, Index>,
    /// The log on disk may drop the entries up to here; not yet reported.
    release: Option<Index>,
}

impl<A> SnapshotPolicy<A> {
    pub(super) fn new(newest: Position, limits: SnapshotLimits) -> SnapshotPolicy<A> {
        SnapshotPolicy {
            limits,
            disk: DiskSpace::default(),
            newest,
            is_damaged: false,
            applied_bytes: 0,
            bytes_at_newest: 0,
            bytes_at_taking: 0,
            taking: None,
            requests: Vec::new(),
            requests_served: 0,
            retry_at: None,
            sending: BTreeMap::new(),
            sent: BTreeMap::new(),
            release: None,
        }
    }

    /// An entry of this size was applied.
    pub(super) fn applied(&mut self, bytes: usize) {
        self.applied_bytes += bytes as u64;
    }

    /// The index up to which the log on disk may drop its entries; returned once.
    pub(super) fn take_release(&mut self) -> Option<Index> {
        self.release.take()
    }

    /// A peer needs a snapshot. Returns false if one is already being sent.
    pub(super) fn begin_sending(&mut self, peer: NodeId, term: Term) -> bool {
        let last = self.newest.index;
        let is_new = !self.sending.contains_key(&peer);
        if is_new {
            self.sending.insert(peer, Sending { term, last });
        }
        is_new
    }

    /// A connection to a peer is closed.
    pub(super) fn peer_down(&mut self, peer: NodeId) {
        self.sent.remove(&peer);
    }

    /// Removes all snapshot requests.
    pub(super) fn take_requests(&mut self) -> Vec<A> {
        self.requests_served = 0;
        std::mem::take(&mut self.requests)
    }

    /// Whether to take a snapshot now that everything up to `applied` is applied. The snapshot would take `state_bytes`.
    fn is_due(&self, applied: Index, state_bytes: u64, now: Duration) -> bool {
        if self.taking.is_some() || applied == 0 {
            return false;
        }
        let new_entries = applied.saturating_sub(self.newest.index);
        let bytes = self.applied_bytes - self.bytes_at_newest;
        let disk_limit = self.limits.disk_bytes_for(state_bytes);
        let is_over_limit = self.limits.are_exceeded(new_entries, bytes, state_bytes)
            || self.disk.calls_for_snapshot(self.newest.index..=applied, state_bytes, disk_limit);
        let has_to_wait = self.retry_at.is_some_and(|when| now < when);
        let is_needed = self.is_damaged || new_entries > 0 && is_over_limit;
        !self.requests.is_empty() || is_needed && !has_to_wait
    }

    fn set_newest(&mut self, last: Position, bytes: u64) {
        self.disk.snapshot_stored(bytes);
        (self.newest, self.is_damaged) = (last, false);
    }
}

impl<W: RequestIds> Replica<W> {
    /// Requests a snapshot that includes everything applied so far. An error returns the request and why it was refused.
    pub fn request_snapshot(&mut self, who: W::Admin) -> Result<(), (W::Admin, AdminRefused)> {
        let snapshots = &mut self.snapshots;
        if self.stop_deadline.is_some() {
            return Err((who, AdminRefused::Stopping));
        }
        if self.store.applied() == 0 {
            return Err((who, AdminRefused::NothingApplied));
        }
        // Make room by dropping abandoned requests, except those that the snapshot in progress will answer.
        if snapshots.requests.len() >= SNAPSHOT_REQUESTS_MAX {
            let in_progress = snapshots.requests_served;
            let mut place = 0;
            snapshots.requests.retain(|waiting| {
                place += 1;
                place <= in_progress || !waiting.is_cancelled()
            });
        }
        if snapshots.requests.len() >= SNAPSHOT_REQUESTS_MAX {
            return Err((who, AdminRefused::Overloaded));
        }
        snapshots.requests.push(who);
        Ok(())
    }

    /// Reports the result of [`Effects::take_snapshot`](super::Effects::take_snapshot); the frozen state must have been dropped.
    /// Returns the requests that this snapshot answers.
    pub fn snapshot_taken(&mut self, taken: SnapshotResult) -> Vec<W::Admin> {
        self.store.thaw();
        let snapshots = &mut self.snapshots;
        let bytes = snapshots.taking.take_if(|_| !mutant!(H26) || taken != SnapshotResult::Failed);
        match taken {
            SnapshotResult::Written(last) => {
                snapshots.retry_at = None;
                snapshots.bytes_at_newest = snapshots.bytes_at_taking;
                // The leader may have sent a later snapshot meanwhile. If the end is the same, the old one was damaged.
                if last.index >= snapshots.newest.index || mutant!(H36) {
                    snapshots.set_newest(last, bytes.unwrap_or_default());
                    self.core.compact(last, self.keep_from(last.index));
                    self.snapshots.release = Some(self.core.base().index);
                    if mutant!(H35) {
                        self.snapshots.release = Some(self.store.applied());
                    }
                }
            }
            SnapshotResult::UpToDate => {}
            SnapshotResult::Failed => snapshots.retry_at = Some(self.now.monotonic + RETRY_DELAY),
        }
        let served = std::mem::take(&mut self.snapshots.requests_served);
        self.snapshots.requests.drain(..served).collect()
    }

    /// On a disk that is almost full, gives up the segments that were only kept for followers.
    pub(super) fn watch_disk_space(&mut self, is_full: bool) {
        let snapshots = &mut self.snapshots;
        snapshots.disk.is_full = is_full;
        // The log is the only copy of what a damaged snapshot has.
        if snapshots.is_damaged {
            return;
        }
        let last = snapshots.newest.index.min(self.store.applied());
        let needed = snapshots.disk.release_point(last, self.store.snapshot_bytes(), u64::MAX);
        // Also if these entries were released before: their segment may have been the current one then.
        if needed > 0 {
            self.core.compact(snapshots.newest, needed);
            snapshots.release = Some(self.core.base().index);
        }
    }

    /// The newest snapshot on disk is damaged, so a new one must be taken.
    pub fn mark_snapshot_damaged(&mut self) {
        self.snapshots.is_damaged = true;
    }

    /// Where the newest snapshot on disk ends.
    pub fn newest_snapshot(&self) -> Position {
        self.snapshots.newest
    }

    /// A snapshot that ends at `last`, or a part of it, has arrived: see
    /// [`Core::snapshot_arrives`](crate::raft::Core::snapshot_arrives).
    pub fn receiving_snapshot(
        &mut self,
        from: NodeId,
        term: Term,
        last: Position,
    ) -> Result<bool, Violation> {
        self.core.snapshot_arrives(from, term, last)
    }

    /// A complete snapshot from the leader of `term` is on disk. If its state replaces this node's state, returns the old state.
    pub fn install_snapshot(
        &mut self,
        from: NodeId,
        term: Term,
        meta: SnapshotMeta,
        store: Store,
    ) -> Result<Option<Store>, Violation> {
        let last = meta.last;
        let is_installed = self.core.install(from, term, meta)?;
        // Even if the snapshot was not installed, because the log had caught up or the sender's term has passed, its content is
        // committed and its file has replaced the previous snapshot.
        if is_installed || last.index > self.snapshots.newest.index {
            self.snapshots.set_newest(last, store.snapshot_bytes());
        }
        if !is_installed {
            return Ok(None);
        }
        let replaced = std::mem::replace(&mut self.store, store);
        self.store.limits = replaced.limits;
        if mutant!(H03) {
            self.store.keep_keys_of(&replaced);
        }
        self.snapshots.bytes_at_newest = self.snapshots.applied_bytes;
        self.snapshots.bytes_at_taking = self.snapshots.applied_bytes;
        self.snapshots.release = Some(last.index);
        // Writes covered by the snapshot will not be applied here.
        while let Some((who, fate)) = self.writes.next_covered(last.index) {
            self.effects.completed_writes.push((who, Ok(fate)));
        }
        Ok(Some(replaced))
    }

    /// Sending a snapshot, started in `term`, has ended: the peer installed it up to `last`, or it failed. Returns false if the
    /// snapshot had already been cancelled.
    pub fn snapshot_sent(&mut self, peer: NodeId, term: Term, last: Option<Index>) -> bool {
        let sending = &mut self.snapshots.sending;
        if sending.get(&peer).is_none_or(|sending| sending.term != term) {
            return false;
        }
        sending.remove(&peer);
        if let Some(last) = last.filter(|_| self.peers.contains_key(&peer)) {
            self.snapshots.sent.insert(peer, last);
        }
        self.core.snapshot_sent(peer, last);
        true
    }

    /// Cancels sending snapshots, except where `keep` is true for the peer and term.
    pub(super) fn stop_sending(&mut self, keep: impl Fn(NodeId, Term) -> bool) {
        let stopped = &mut self.effects.stop_snapshot;
        self.snapshots.sending.retain(|peer, Sending { term, .. }| {
            let keep = keep(*peer, *term);
            if !keep {
                stopped.push((*peer, *term));
            }
            keep
        });
    }

    /// Starts a snapshot if one is due.
    pub(super) fn take_snapshot_if_due(&mut self) {
        self.store.settle();
        let applied = self.store.applied();
        if !self.snapshots.is_due(applied, self.store.snapshot_bytes(), self.now.monotonic) {
            return;
        }
        let Some((frozen, meta)) = self.freeze_state() else {
            return;
        };
        let snapshots = &mut self.snapshots;
        snapshots.taking = Some(self.store.snapshot_bytes());
        snapshots.requests_served = snapshots.requests.len();
        snapshots.bytes_at_taking = snapshots.applied_bytes;
        self.effects.take_snapshot = Some((frozen, meta));
    }

    /// The content of a snapshot of everything applied; `None` while an earlier copy is in use. Unless it is for
    /// [`Effects::take_snapshot`](super::Effects::take_snapshot), call [`Replica::thaw_state`] after dropping it.
    pub(crate) fn freeze_state(&mut self) -> Option<(Frozen, SnapshotMeta)> {
        let index = self.store.applied();
        let newest = self.core.last();
        let term = self.core.term_at(if mutant!(H22) { newest.index } else { index })?;
        let members_at = if mutant!(H20) { newest.index } else { index };
        let meta = SnapshotMeta {
            last: Position { term, index },
            configuration: self.core.configuration_at(members_at).cloned(),
        };
        Some((self.store.freeze()?, meta))
    }

    /// See [`Store::thaw`].
    pub(crate) fn thaw_state(&mut self) -> bool {
        self.store.thaw()
    }

    /// The index after which to keep the log, given a snapshot up to `last`. Keeps the trailing entries and, within a budget of
    /// bytes, what followers need that are catching up or receiving an earlier snapshot.
    fn keep_from(&self, last: Index) -> Index {
        let core = &self.core;
        let limits = self.snapshots.limits;
        let (bytes, trailing) = (limits.bytes_for(self.store.snapshot_bytes()), limits.trailing);
        let trailing_from = last.saturating_sub(trailing).max(core.index_before_bytes(last, bytes / 4));
        if mutant!(M58) {
            return trailing_from;
        }
        let leads = core.role() == RoleKind::Leader;
        let connected = self.peers.keys().filter(|_| leads);
        let matched = connected.map(|peer| core.matched(*peer));
        // Followers that need compacted entries get a snapshot anyway.
        let catching_up = matched.filter(|matched| *matched >= core.base().index);
        let sending = self.snapshots.sending.values().map(|sending| sending.last);
        let sent = self.snapshots.sent.iter().filter(|_| leads);
        let unconfirmed = sent.filter(|(peer, last)| core.matched(**peer) < **last);
        let receiving = sending.chain(unconfirmed.map(|(_, last)| *last));
        let floor = core.index_before_bytes(core.last().index, 2 * bytes);
        let state_bytes = self.store.snapshot_bytes();
        let disk_budget = limits.disk_bytes_for(state_bytes).saturating_mul(2);
        let disk_floor = self.snapshots.disk.release_point(last, state_bytes, disk_budget);
        retain_from(trailing_from, receiving.chain(catching_up), floor).max(disk_floor)
    }
}

/// Lowers `trailing_from` to the lowest `wanted` index, but not below `floor`.
fn retain_from(trailing_from: Index, wanted: impl Iterator<Item = Index>, floor: Index) -> Index {
    wanted.min().map_or(trailing_from, |wanted| wanted.max(floor).min(trailing_from))
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Duration = Duration::from_secs(7);
    /// A state size that must not affect explicit limits.
    const LARGE: u64 = 1 << 40;

    #[test]
    fn the_log_is_kept_for_lagging_followers_within_a_budget() {
        let kept = |wanted: &[Index]| retain_from(900, wanted.iter().copied(), 300);
        assert_eq!(kept(&[]), 900);
        assert_eq!(kept(&[950, 990]), 900, "the trailing entries are enough");
        assert_eq!(kept(&[950, 500]), 500);
        assert_eq!(kept(&[10]), 300, "not more than the budget");
        assert_eq!(retain_from(900, [10].into_iter(), 950), 900, "never less than the trailing entries");
    }

    #[test]
    fn the_log_on_disk_has_a_limit_whatever_that_of_its_entries_is() {
        for (bytes, state_bytes, limit) in
            [(0, 1, AUTOMATIC_BYTES), (1000, 1, AUTOMATIC_BYTES), (1000, LARGE, LARGE), (LARGE, 1, LARGE)]
        {
            let limits = SnapshotLimits { entries: 0, bytes, trailing: 0 };
            assert_eq!(limits.disk_bytes_for(state_bytes), limit);
        }
    }

    #[test]
    fn a_snapshot_is_due_after_enough_entries_or_bytes() {
        let limits = SnapshotLimits { entries: 10, bytes: 1000, trailing: 1 };
        let mut policy: SnapshotPolicy<()> = SnapshotPolicy::new(Position { term: 1, index: 5 }, limits);
        assert!(!policy.is_due(14, LARGE, NOW));
        assert!(policy.is_due(15, LARGE, NOW));
        policy.applied(999);
        assert!(!policy.is_due(6, LARGE, NOW));
        policy.applied(1);
        assert!(policy.is_due(6, LARGE, NOW));
        assert!(!policy.is_due(5, LARGE, NOW), "nothing new was applied");
        policy.retry_at = Some(NOW + RETRY_DELAY);
        assert!(!policy.is_due(15, LARGE, NOW), "the last attempt has just failed");
        assert!(policy.is_due(15, LARGE, NOW + RETRY_DELAY));
        policy.requests.push(());
        assert!(policy.is_due(5, LARGE, NOW), "a request is pending");
        policy.taking = Some(LARGE);
        assert!(!policy.is_due(15, LARGE, NOW + RETRY_DELAY), "a snapshot is in progress");
    }

    /// Applies puts of `value_bytes` under automatic limits, with `data(puts)` bytes of data. Returns the bytes of all snapshots,
    /// and the most entries between two.
    fn automatic(puts: u64, value_bytes: u64, data: impl Fn(u64) -> u64) -> (u64, u64) {
        let limits = SnapshotLimits { entries: 0, bytes: 0, trailing: 0 };
        let mut policy: SnapshotPolicy<()> = SnapshotPolicy::new(Position::default(), limits);
        let (mut written, mut longest) = (0, 0);
        for index in (100..=puts).step_by(100) {
            policy.applied(100 * value_bytes as usize);
            longest = longest.max(index - policy.newest.index);
            if policy.is_due(index, data(index), NOW) {
                policy.set_newest(Position { term: 1, index }, data(index));
                policy.bytes_at_newest = policy.applied_bytes;
                written += data(index);
            }
        }
        (written, longest)
    }

    #[test]
    fn automatic_snapshots_grow_no_faster_than_the_data() {
        for (keys, value_bytes) in [(1_000_000, 20), (10_000_000, 100), (10_000_000, 300)] {
            // A key takes a little more space in a snapshot than its put in the log.
            let data = |keys: u64| keys * (value_bytes + 10);
            let (written, _) = automatic(keys, value_bytes, data);
            assert!((data(keys) / 5..5 * data(keys)).contains(&written), "{keys} new keys: {written}");
        }
    }

    #[test]
    fn the_automatic_log_takes_no_more_memory_than_the_data() {
        const DATA: u64 = 1 << 30;
        let (_, longest) = automatic(50_000_000, 20, |_| DATA);
        assert_eq!(longest, (DATA / (20 + ENTRY_OVERHEAD_BYTES)).next_multiple_of(100));
        let (_, longest) = automatic(1_000_000, 20, |_| 1000);
        assert_eq!(longest, AUTOMATIC_ENTRIES, "little data");
    }
}
