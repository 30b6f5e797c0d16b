//! How a simulated node writes, sends and installs snapshots. Its replica decides when.

use bytes::Bytes;
use server::raft::{Index, NodeId, Term};
use server::replica::{Effects, SnapshotResult};
use server::simulation::{Clients, measure_disk};
use server::snapshot::{Incoming, Stored};

use super::{Actions, Node, SnapshotError, consume};

impl Node {
    /// The newest snapshot and its bytes, for a follower that needs it.
    pub(crate) fn newest_snapshot(&self) -> Option<(Stored, Bytes)> {
        let newest = self.newest.as_ref()?;
        let reader = self.snapshots.reader(newest).ok()?;
        let bytes = reader.read(0, newest.bytes as usize).ok()?;
        Some((newest.clone(), bytes))
    }

    pub(crate) fn snapshot_sent(
        &mut self,
        peer: NodeId,
        term: Term,
        last: Option<Index>,
        actions: &mut Actions,
    ) {
        let is_news = self.replica.snapshot_sent(peer, term, last);
        if let Some((epoch, last)) = self.connections.get(&peer).filter(|_| is_news).zip(last) {
            self.snapshots_sent.insert(peer, ((term, *epoch), last));
        }
        self.after_input(actions);
    }

    /// Receives the first `arrived` bytes of a snapshot, and skips those that an earlier attempt has stored. Returns whether the
    /// snapshot was installed.
    pub(crate) fn snapshot_arrived(
        &mut self,
        from: NodeId,
        term: Term,
        sent: &Stored,
        bytes: &Bytes,
        arrived: usize,
        actions: &mut Actions,
    ) -> Result<bool, SnapshotError> {
        let last = sent.meta.last;
        let arrived = Incoming::begin(&self.snapshots, last, sent.id, sent.bytes)
            .map_err(|error| record::with_causes(&error))
            .and_then(|mut incoming| {
                let offset = incoming.offset();
                let piece = &bytes[offset as usize..arrived.max(offset as usize)];
                let written = incoming.write(offset, piece, crc32c::crc32c(piece));
                written.and_then(|()| incoming.finish()).map_err(|error| record::with_causes(&error))
            });
        measure_disk(&self.wal);
        let (stored, loaded) = arrived.map_err(|_| SnapshotError::Disk)?;
        let meta = stored.meta.clone();
        let installed = self.replica.install_snapshot(from, term, meta, loaded.store);
        let installed = installed.map_err(SnapshotError::ProtocolViolation)?.is_some();
        if self.replica.newest_snapshot() == last {
            self.newest = Some(stored);
        }
        self.after_input(actions);
        Ok(installed)
    }

    /// Executes the snapshot effects of the replica.
    pub(super) fn handle_snapshot_effects(&mut self, effects: &mut Effects<Clients>, actions: &mut Actions) {
        // Transfers in progress are not aborted.
        effects.stop_snapshot.clear();
        let term = self.core().term();
        consume(&mut effects.send_snapshot, |peer| {
            let connection = self.connections.get(&peer).map(|epoch| (term, *epoch));
            // A late acknowledgement of older entries also leads to a second snapshot, although the log was kept.
            let base = self.core().base().index;
            // A disk that is almost full keeps no entries for followers.
            if !self.disk.is_small()
                && self
                    .snapshots_sent
                    .get(&peer)
                    .is_some_and(|(sent_on, last)| Some(*sent_on) == connection && *last < base)
            {
                actions.starved = Some(peer);
            }
            actions.snapshots.push(peer);
        });
        if let Some(snapshot) = effects.take_snapshot.take() {
            self.pending_snapshot = Some(snapshot);
            actions.snapshot_begun = true;
        }
    }

    /// Writes the pending snapshot, unless the disk fails.
    pub(crate) fn snapshot_taken(&mut self, actions: &mut Actions) {
        let Some((frozen, meta)) = self.pending_snapshot.take() else {
            return;
        };
        let last = meta.last;
        let written = self.snapshots.write_if_needed(self.newest.as_ref(), &frozen, meta);
        drop(frozen);
        measure_disk(&self.wal);
        let taken = match &written {
            Ok(Some(_)) => SnapshotResult::Written(last),
            Ok(None) => SnapshotResult::UpToDate,
            Err(_) => SnapshotResult::Failed,
        };
        let newest = match &written {
            Ok(new) => new.clone().or_else(|| self.newest.clone()).ok_or_else(String::new),
            Err(error) => Err(format!("the snapshot could not be written: {}", record::with_causes(error))),
        };
        self.service().snapshot_ended(taken, newest.as_ref().map_err(String::clone));
        // A newer snapshot may have arrived from the leader in the meantime.
        if let Ok(Some(stored)) = written
            && self.replica.newest_snapshot() == last
        {
            self.newest = Some(stored);
        }
        self.after_input(actions);
    }
}
