//! Checks what nodes tell clients about their writes: a refused write must never take effect, and no write may do so twice.

use std::collections::HashMap;
use std::hash::BuildHasher;

use bytes::Bytes;
use foldhash::quality::FixedState;
use server::raft::{Entry, EntryKind, Index};

use super::node::Ticket;

/// Attempts to send the same write. Retries have the same payload.
#[derive(Debug, Default)]
struct Attempts {
    /// Attempts that have taken effect, or still may.
    possible: usize,
    /// Entries with this write that were applied.
    applied: usize,
}

/// Counts the attempts of each write, and how often it was applied.
#[derive(Debug, Default)]
pub(super) struct ResponseChecker {
    waiting: HashMap<Ticket, u64, FixedState>,
    attempts: HashMap<u64, Attempts, FixedState>,
}

fn hash_of(payload: &Bytes) -> u64 {
    FixedState::default().hash_one(payload)
}

impl ResponseChecker {
    /// A write has reached a node.
    pub(super) fn requested(&mut self, ticket: Ticket, payload: &Bytes) {
        let write = hash_of(payload);
        self.waiting.insert(ticket, write);
        self.attempts.entry(write).or_default().possible += 1;
    }

    /// A node has responded. Fails if it refused a write that was applied.
    pub(super) fn answered(&mut self, ticket: Ticket, is_refused: bool) -> Result<(), String> {
        let write = self.waiting.remove(&ticket).filter(|_| is_refused);
        let Some(attempts) = write.and_then(|write| self.attempts.get_mut(&write)) else {
            return Ok(());
        };
        attempts.possible -= 1;
        if attempts.applied <= attempts.possible {
            Ok(())
        } else {
            Err("a client was told that its write failed, but it was applied".to_owned())
        }
    }

    /// An entry was applied for the first time on any node.
    pub(super) fn applied(&mut self, entry: &Entry) -> Result<(), String> {
        if entry.kind != EntryKind::Command {
            return Ok(());
        }
        // Other commands are internal to the cluster.
        let Some(attempts) = self.attempts.get_mut(&hash_of(&entry.payload)) else {
            return Ok(());
        };
        attempts.applied += 1;
        if attempts.applied <= attempts.possible { Ok(()) } else { Err(applied_too_often(entry.index)) }
    }
}

fn applied_too_often(index: Index) -> String {
    format!(
        "entry {index} holds a write that was already applied, or that was reported to the client as failed"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(index: Index, payload: &'static str) -> Entry {
        Entry { index, payload: payload.into(), ..Entry::default() }
    }

    #[test]
    fn refused_writes_must_not_be_applied_and_no_write_twice() {
        let mut checker = ResponseChecker::default();
        checker.requested(1, &"lost".into());
        assert_eq!(checker.answered(1, false), Ok(()));
        checker.requested(2, &"lost".into());
        assert_eq!(checker.applied(&entry(1, "lost")), Ok(()));
        assert_eq!(checker.applied(&entry(2, "lost")), Ok(()), "both attempts may take effect");
        assert!(checker.applied(&entry(3, "lost")).is_err());
        checker.requested(3, &"refused".into());
        assert_eq!(checker.answered(3, true), Ok(()));
        assert!(checker.applied(&entry(4, "refused")).is_err());
        checker.requested(4, &"done".into());
        assert_eq!(checker.applied(&entry(5, "done")), Ok(()));
        assert!(checker.answered(4, true).is_err());
        assert_eq!(checker.applied(&entry(6, "internal command")), Ok(()));
    }
}
