//! A disk that has stalled. Its leader steps down, because its heartbeats would prevent the election of a node whose disk works. It stays
//! if the others cannot elect one: they are no quorum, or have stalled too, as with shared storage, and could not store their votes.
//! Stepping down would then only turn the writes in flight into unknown ones.

use super::core::{Core, Role};
use super::types::NodeId;

impl Core {
    /// The disk has synced something, which may be only a part of a large request.
    pub(crate) fn disk_progressed(&mut self) {
        self.disk_stalled_ticks = 0;
    }

    /// Whether the disk has completed nothing for longer than the longest election timeout, although requests are pending.
    pub fn disk_is_stalled(&self) -> bool {
        self.disk_stalled_ticks > self.config.election_ticks.end
    }

    /// Advances a leader by one tick. Returns whether it should step down for its disk.
    pub(super) fn tick_stall(&mut self) -> bool {
        let is_stalled = self.disk_is_stalled();
        let has_no_successor = is_stalled && !self.followers_can_elect();
        let Role::Leader(leadership) = &mut self.role else {
            return false;
        };
        let ticks_left = &mut leadership.shared_stall_ticks_left;
        // When a shared stall ends, the disks do not all complete in the same tick.
        *ticks_left =
            if has_no_successor { self.config.election_ticks.start } else { ticks_left.saturating_sub(1) };
        is_stalled && *ticks_left == 0
    }

    /// Whether the followers whose disks work are a quorum.
    fn followers_can_elect(&self) -> bool {
        self.quorum_reached(|id| u64::from(id != self.config.id && !self.has_stalled(id))) > 0
    }

    /// Whether a follower answers heartbeats and acknowledges no entries. A broken connection could explain that too, so after the time
    /// in which the follower would notice a stall, it must also report that it is unfit.
    fn has_stalled(&self, peer: NodeId) -> bool {
        let Some(follower) = self.progress_of(peer).filter(|_| self.responds(peer)) else {
            return false;
        };
        let timeouts = &self.config.election_ticks;
        let ticks_without_ack = follower.heartbeats_without_ack * self.config.heartbeat_ticks;
        let is_report_due = self.disk_stalled_ticks > 2 * timeouts.end;
        ticks_without_ack >= timeouts.start / 2 && (!is_report_due || follower.fit == Some(false))
    }
}
