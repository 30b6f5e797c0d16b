//! Checks for room on the disk before work is taken on: the writes that a leader proposes, and the segments that the log allocates.
//! `disk_space` has the arithmetic.

use bytes::Bytes;
use prost::Message as _;
use proto::storage::{Command, command::Kind};

use super::effects::RequestIds;
use super::turn::Replica;
use crate::raft::{Position, Refused, RoleKind};
use crate::wal::LogSpace;

/// The log may take this many times the bytes after which a snapshot is due: twice for followers that lag, once until the snapshot
/// begins, and once while it is written.
const LOG_LIMIT_FACTOR: u64 = 4;
/// More than the entries that a leader has not applied can take, so that they need not be counted.
const AMPLE_BYTES: u64 = 1 << 30;

impl<W: RequestIds> Replica<W> {
    /// Sets the disk space of the log, before a tick, and whether the leader's snapshot has found no room beside it. Returns the most
    /// segments that the log may have from now on.
    pub(crate) fn set_log_space(&mut self, space: LogSpace, incoming_lacks_room: bool) -> u64 {
        let (snapshots, state_bytes) = (&mut self.snapshots, self.store.snapshot_bytes());
        snapshots.disk.update(space, snapshots.taking);
        snapshots.disk.incoming_lacks_room = incoming_lacks_room;
        let (disk, limit) = (&self.snapshots.disk, self.snapshots.limits.disk_bytes_for(state_bytes));
        let unapplied = self.growth_if_tight().map_or(0, |_| self.unapplied_bytes());
        let segments_max = disk.segments_max(state_bytes + unapplied, limit.saturating_mul(LOG_LIMIT_FACTOR));
        // No snapshot frees uncommitted entries, and committing them may take an election, for which the log must be written.
        let frees_nothing = disk.log.bytes_up_to(self.store.applied()) == 0;
        // If other files have taken the room of the snapshot, deletes may make it fit again. A leader then accepts nothing else.
        let does_not_fit =
            self.snapshots.taking.is_none() && disk.snapshot_room().is_some_and(|room| room < state_bytes);
        let waits_in_vain = self.core.disk_is_stalled() && (frees_nothing || does_not_fit);
        let awaits_deletes = does_not_fit && self.core.role() == RoleKind::Leader && unapplied == 0;
        let is_exempt = disk.is_full && (waits_in_vain || awaits_deletes);
        let needed = if is_exempt { disk.log.removable_at.len() as u64 + 2 } else { 0 };
        self.snapshots.disk.segments_allowed = segments_max.max(needed);
        self.snapshots.disk.segments_allowed
    }

    /// Whether the disk may soon have no room for a snapshot.
    pub(crate) fn is_low_on_space(&self) -> bool {
        self.snapshots.disk.is_low(self.store.snapshot_bytes())
    }

    /// Whether this node refuses puts for lack of space, as of the last tick.
    pub(crate) fn is_out_of_space(&self) -> bool {
        let disk = &self.snapshots.disk;
        disk.is_full || disk.is_at_data_limit(self.store.snapshot_bytes())
    }

    /// The bytes by which further proposals may enlarge the state. `None` if the disk sets them no limit.
    pub(super) fn room_for_proposals(&mut self) -> Option<u64> {
        let pending = self.store.applied() + 1..=self.core.last().index;
        self.reply_bytes.retain(|(index, _)| pending.contains(index));
        let replies: u64 = self.reply_bytes.iter().map(|(_, bytes)| bytes).sum();
        let growth = self.growth_if_tight()?;
        (self.core.role() == RoleKind::Leader)
            .then(|| growth.saturating_sub(self.unapplied_bytes() + replies))
    }

    /// By how much the applied state may grow, unless the disk has ample room.
    fn growth_if_tight(&self) -> Option<u64> {
        let growth = self.snapshots.disk.growth_max(self.store.snapshot_bytes())?;
        (growth < AMPLE_BYTES).then_some(growth)
    }

    /// The bytes of the entries that may still add to the state.
    fn unapplied_bytes(&self) -> u64 {
        self.core.bytes_after(self.store.applied())
    }

    /// Proposes a write, and takes its bytes from the [`room`](Self::room_for_proposals). A write that shrinks the state needs space only
    /// in the log.
    pub(super) fn propose_within(
        &mut self,
        room: &mut Option<u64>,
        payload: Bytes,
    ) -> Result<Position, Refused> {
        let Some(room) = room else {
            return self.core.propose(payload);
        };
        let command = Command::decode(payload.clone()).unwrap_or_default();
        let reply_bytes = match &command.kind {
            Some(Kind::Delete(_) | Kind::CloseSession(_)) if self.store.snapshot_bytes() > 0 => {
                return self.core.propose_unless(self.snapshots.disk.is_full, payload);
            }
            // A session keeps the value that has prevented a swap.
            Some(Kind::CompareAndSwap(swap)) if command.stamp.is_some() => {
                self.store.get(&swap.key).value.map_or(0, |value| value.len() as u64)
            }
            _ => 0,
        };
        if self.is_out_of_space() {
            return Err(Refused::Unfit);
        }
        // The writes in flight may turn out to replace values, and then there is room again.
        let left = room.checked_sub(payload.len() as u64 + reply_bytes).ok_or(Refused::Overloaded)?;
        let position = self.core.propose(payload)?;
        *room = left;
        if reply_bytes > 0 {
            self.reply_bytes.push((position.index, reply_bytes));
        }
        Ok(position)
    }
}
