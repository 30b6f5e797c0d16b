//! Sessions of the simulated clients. A write in a session takes effect only once, so it can be retried until its outcome is known.

use proto::storage::Stamp;
use server::kv::{Applied, Reply};

/// Idle sessions: the id of each, and the last sequence number that was used.
#[derive(Debug, Default)]
pub(super) struct Sessions(Vec<(u64, u64)>);

impl Sessions {
    /// Adds a session that a command has opened. Returns how the store refused a write in one, which is a violation.
    pub(super) fn applied(&mut self, Applied { index, reply }: &Applied) -> Option<String> {
        match reply {
            Reply::SessionOpened => self.0.push((*index, 0)),
            Reply::SessionExpired | Reply::ReplyForgotten | Reply::SequenceTooFar => {
                let refused = format!("a write in an open session was refused at entry {index}: {reply:?}");
                return Some(refused);
            }
            _ => {}
        }
        None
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
