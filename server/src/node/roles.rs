//! History of a node's role: the latest changes of role, term, vote or leader, numbered.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use tokio::sync::watch;

use crate::raft::{NodeId, RoleKind, Term};

/// Changes kept for slow readers.
const CHANGES_MAX: usize = 4096;

/// The state of a node from some moment on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RoleChange {
    /// The number of the change: consecutive, from 1.
    pub(crate) sequence: u64,
    /// The time of the change, on the machine's monotonic clock.
    pub(crate) time_ns: u64,
    pub(crate) term: Term,
    pub(crate) role: RoleKind,
    pub(crate) vote: Option<NodeId>,
    pub(crate) leader: Option<NodeId>,
}

type Changes = Arc<Mutex<VecDeque<RoleChange>>>;

/// The writing side of the history. Dropping it ends all readers.
pub(crate) struct Roles {
    changes: Changes,
    latest: watch::Sender<u64>,
}

/// The reading side of the history.
#[derive(Clone)]
pub(crate) struct RolesReader {
    changes: Changes,
    latest: watch::Receiver<u64>,
}

impl Roles {
    pub(crate) fn new() -> Roles {
        Roles { changes: Arc::default(), latest: watch::Sender::new(0) }
    }

    pub(crate) fn reader(&self) -> RolesReader {
        RolesReader { changes: self.changes.clone(), latest: self.latest.subscribe() }
    }

    /// Appends the current state if it differs from the last one.
    pub(super) fn record(&self, term: Term, role: RoleKind, vote: Option<NodeId>, leader: Option<NodeId>) {
        let mut changes = self.changes.lock().expect("no code panics while holding the lock");
        let last = changes.back();
        if last
            .is_some_and(|last| (last.term, last.role, last.vote, last.leader) == (term, role, vote, leader))
        {
            return;
        }
        let sequence = last.map_or(0, |last| last.sequence) + 1;
        changes.push_back(RoleChange {
            sequence,
            time_ns: crate::clock::monotonic_ns(),
            term,
            role,
            vote,
            leader,
        });
        if changes.len() > CHANGES_MAX {
            changes.pop_front();
        }
        drop(changes);
        self.latest.send_replace(sequence);
    }
}

impl RolesReader {
    /// Changes whenever there is a new entry. Closes with the history.
    pub(crate) fn latest(&self) -> watch::Receiver<u64> {
        self.latest.clone()
    }

    /// The changes after `sequence`; `None` if some of them have been dropped. For 0, only the current state.
    pub(crate) fn after(&self, sequence: u64) -> Option<Vec<RoleChange>> {
        let changes = self.changes.lock().expect("no code panics while holding the lock");
        if sequence == 0 {
            return Some(changes.back().cloned().into_iter().collect());
        }
        let first = changes.front().map_or(1, |first| first.sequence);
        (first <= sequence + 1)
            .then(|| changes.iter().filter(|change| change.sequence > sequence).cloned().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_are_numbered_and_slow_readers_notice_gaps() {
        let roles = Roles::new();
        let reader = roles.reader();
        roles.record(1, RoleKind::Follower, None, None);
        roles.record(1, RoleKind::Follower, None, None);
        roles.record(1, RoleKind::Follower, None, Some(NodeId(2)));
        let sequences = |after| -> Vec<u64> {
            let changes: Option<Vec<RoleChange>> = reader.after(after);
            changes.unwrap().iter().map(|change| change.sequence).collect()
        };
        assert_eq!(sequences(0), [2], "a new reader starts with the current state");
        assert_eq!(sequences(1), [2]);
        assert!(sequences(2).is_empty());
        (2..6000).for_each(|term| roles.record(term, RoleKind::Leader, None, None));
        assert_eq!(reader.after(5), None);
        assert_eq!(*reader.latest().borrow(), 6000);
        drop(roles);
        assert!(reader.latest().has_changed().is_err(), "the history has ended");
    }
}
