//! Sessions of the simulated clients. A write in a session takes effect only once, so it can be retried until its outcome is known.

use proto::raft::Stamp;

/// Idle sessions: the id of each, and the last sequence number that was used.
#[derive(Debug, Default)]
pub(super) struct Sessions(Vec<(u64, u64)>);

impl Sessions {
    /// Adds a session that was opened.
    pub(super) fn add(&mut self, id: u64) {
        self.0.push((id, 0));
    }

    /// Takes a session for the next write, which has it to itself until it ends. Returns nothing if none is idle.
    pub(super) fn stamp(&mut self) -> Option<Stamp> {
        let (session_id, last) = self.0.pop()?;
        Some(Stamp {
            session_id,
            sequence: last + 1,
            // The response to the previous write is no longer needed.
            acknowledged: last,
        })
    }

    /// Returns the session of a write that has ended.
    pub(super) fn release(&mut self, stamp: &Stamp) {
        self.0.push((stamp.session_id, stamp.sequence));
    }
}
