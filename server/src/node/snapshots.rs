//! Writes snapshots to disk, sends them to peers and installs received ones. The replica decides when.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;

use ctl::causes::causes;
use tokio::sync::{mpsc, oneshot};
use tonic::Status;

use super::driver::Driver;
use super::requests::Clients;
use crate::kv::{Frozen, Store};
use crate::raft::{Index, NodeId, SnapshotMeta, Term};
use crate::replica::{Effects, SnapshotResult};
use crate::snapshot::{SnapshotDir, SnapshotError, Stored};
use crate::transport::{AbortOnDrop, LinkEvent, send_snapshot};

/// The result of writing a snapshot; `None` if the newest one is intact and up to date.
type Written = Result<Option<Stored>, SnapshotError>;

/// The state of writing and sending snapshots.
pub(crate) struct SnapshotManager {
    pub(super) dir: SnapshotDir,
    /// The newest snapshot on disk.
    newest: Option<Stored>,
    /// Bytes per second for sending; 0 means unlimited.
    rate: u64,
    /// Receives the result of each transfer.
    events: mpsc::Sender<LinkEvent>,
    /// The result of the snapshot being written.
    taking: Option<oneshot::Receiver<Written>>,
    /// The transfers in progress.
    sending: BTreeMap<NodeId, AbortOnDrop>,
}

impl SnapshotManager {
    pub(crate) fn new(
        dir: SnapshotDir,
        newest: Option<Stored>,
        rate: u64,
        events: mpsc::Sender<LinkEvent>,
    ) -> SnapshotManager {
        SnapshotManager { dir, newest, rate, events, taking: None, sending: BTreeMap::new() }
    }

    /// Writes a snapshot on a detached thread: it may take long, and must not delay the exit of the process.
    fn take(&mut self, frozen: Frozen, meta: SnapshotMeta) -> Result<(), SnapshotError> {
        let (done, taking) = oneshot::channel();
        let (dir, newest) = (self.dir.clone(), self.newest.clone());
        let write = move || {
            let outcome = dir.write_if_needed(newest.as_ref(), &frozen, meta);
            drop(frozen);
            // The receiver is gone once the node has stopped.
            let _ = done.send(outcome);
        };
        let spawned = std::thread::Builder::new().name("snapshot".to_owned()).spawn(write);
        spawned.map_err(|source| SnapshotError::Thread { source })?;
        self.taking = Some(taking);
        Ok(())
    }
}

impl Driver {
    /// Reports damage of the newest snapshot, and the result of the one being written, to the replica.
    pub(super) fn poll_snapshots(&mut self) {
        if self.snapshots.newest.as_ref().is_some_and(Stored::is_damaged) {
            self.replica.mark_snapshot_damaged();
        }
        match self.snapshots.taking.as_mut().map(oneshot::Receiver::try_recv) {
            None | Some(Err(oneshot::error::TryRecvError::Empty)) => {}
            Some(Ok(written)) => self.snapshot_taken(written),
            // The thread panicked and has printed why.
            Some(Err(oneshot::error::TryRecvError::Closed)) => {
                let why = "the snapshot was not written: its thread panicked";
                self.snapshot_failed(why.to_owned());
            }
        }
    }

    /// Carries out the replica's effects that concern snapshots.
    pub(super) fn handle_snapshot_effects(&mut self, effects: &mut Effects<Clients>) {
        for (peer, term) in effects.stop_snapshot.drain(..) {
            self.snapshots.sending.remove(&peer);
            self.parts.counters.snapshots_not_sent.fetch_add(1, Relaxed);
            tracing::info!(
                peer = self.parts.members.name_and_address(peer).0,
                term,
                "stopped sending a snapshot: this node is no longer the leader, or the peer no longer a member"
            );
        }
        for peer in effects.send_snapshot.drain(..) {
            self.send_newest_snapshot(peer);
        }
        if let Some((frozen, meta)) = effects.take_snapshot.take()
            && let Err(error) = self.snapshots.take(frozen, meta)
        {
            self.snapshot_taken(Err(error));
        }
    }

    fn snapshot_taken(&mut self, written: Written) {
        let (taken, stored) = match written {
            Ok(Some(stored)) => {
                let last = stored.meta.last;
                self.parts.counters.snapshots_taken.fetch_add(1, Relaxed);
                tracing::info!(index = last.index, bytes = stored.bytes, "snapshot taken");
                (SnapshotResult::Written(last), stored)
            }
            Ok(None) => {
                let newest = self.snapshots.newest.clone();
                (SnapshotResult::UpToDate, newest.expect("the newest snapshot was just checked"))
            }
            Err(error) => {
                let why = format!("{error}{}", causes(&error));
                tracing::warn!("cannot take a snapshot: {why}");
                let text = format!("the snapshot could not be written: {why}");
                return self.snapshot_failed(text);
            }
        };
        self.snapshots.taking = None;
        self.service().snapshot_ended(taken, Ok(&stored));
        // The leader may have sent a later snapshot meanwhile.
        if self.replica.newest_snapshot() == stored.meta.last {
            self.snapshots.newest = Some(stored);
        }
    }

    fn snapshot_failed(&mut self, why: String) {
        self.snapshots.taking = None;
        self.parts.counters.snapshots_failed.fetch_add(1, Relaxed);
        self.service().snapshot_ended(SnapshotResult::Failed, Err(why));
    }

    /// Sends the newest snapshot to a peer that needs entries from before the log.
    fn send_newest_snapshot(&mut self, peer: NodeId) {
        let term = self.replica.core().term();
        // A damaged snapshot is not sent. It will be replaced by a new one.
        let newest = self.snapshots.newest.as_ref();
        let intact = newest.filter(|newest| !newest.is_damaged());
        match intact.map(|newest| self.snapshots.dir.reader(newest)) {
            Some(Ok(reader)) => {
                let (members, events) = (self.parts.members.clone(), self.snapshots.events.clone());
                let rate = self.snapshots.rate;
                let task = tokio::spawn(send_snapshot(peer, term, reader, rate, members, events));
                self.snapshots.sending.insert(peer, AbortOnDrop(task));
            }
            unreadable => {
                if let Some(Err(error)) = unreadable {
                    tracing::error!("cannot send the newest snapshot: {error}{}", causes(&error));
                }
                self.snapshot_sent(peer, term, None);
            }
        }
    }

    /// Handles the end of a transfer; `last` is `None` if it failed. Results of cancelled transfers are ignored.
    pub(super) fn snapshot_sent(&mut self, peer: NodeId, term: Term, last: Option<Index>) {
        if !self.replica.snapshot_sent(peer, term, last) {
            return;
        }
        self.snapshots.sending.remove(&peer);
        let counters = &self.parts.counters;
        let count = match last {
            Some(_) => &counters.snapshots_sent,
            None => &counters.snapshots_not_sent,
        };
        count.fetch_add(1, Relaxed);
    }

    /// Installs a received snapshot that is on disk. Returns an error if the sender broke the protocol.
    pub(super) fn snapshot_arrived(
        &mut self,
        peer: NodeId,
        term: Term,
        stored: Stored,
        store: Store,
    ) -> Result<(), Status> {
        let last = stored.meta.last;
        let arrived = self.replica.install_snapshot(peer, term, stored.meta.clone(), store);
        let replaced = arrived.map_err(|violation| self.report(peer, violation))?;
        if self.replica.newest_snapshot() == last {
            self.snapshots.newest = Some(stored);
        }
        if let Some(replaced) = replaced {
            self.parts.counters.snapshots_installed.fetch_add(1, Relaxed);
            tracing::info!(index = last.index, "snapshot installed");
            // Dropping millions of keys takes long, so a separate thread does it. If that cannot be spawned, they are
            // dropped here.
            let _ = std::thread::Builder::new().name("drop-state".to_owned()).spawn(move || drop(replaced));
        }
        Ok(())
    }
}
