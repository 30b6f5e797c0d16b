//! Lends a frozen copy of the state to backups that cannot use the disk.

use std::sync::{Arc, Weak};

use tokio::sync::oneshot;

use super::driver::Driver;
use crate::kv::Frozen;
use crate::raft::SnapshotMeta;

/// The content of a snapshot, in memory. It shares the keys with the node, which takes no snapshot while this exists.
pub(crate) struct FrozenState {
    pub(crate) state: Frozen,
    pub(crate) meta: SnapshotMeta,
}

/// The frozen copy that is in use, and the backups that wait for a copy.
#[derive(Default)]
pub(super) struct FrozenCopies {
    pub(super) waiting: Vec<oneshot::Sender<Arc<FrozenState>>>,
    lent: Option<Weak<FrozenState>>,
}

impl Driver {
    /// Thaws a copy that is no longer used, and answers the waiting backups once a current copy is available.
    pub(super) fn lend_frozen_state(&mut self) {
        let copies = &mut self.frozen_copies;
        let in_use = copies.lent.as_ref().and_then(Weak::upgrade);
        if copies.lent.is_some() && in_use.is_none() && self.replica.thaw_state() {
            copies.lent = None;
        }
        copies.waiting.retain(|reply| !reply.is_closed());
        if copies.waiting.is_empty() {
            return;
        }
        let current = match in_use {
            Some(copy) => (copy.state.applied == self.replica.store().applied()).then_some(copy),
            None => (self.replica.freeze_state()).map(|(state, meta)| Arc::new(FrozenState { state, meta })),
        };
        if let Some(copy) = current {
            copies.lent = Some(Arc::downgrade(&copy));
            for reply in copies.waiting.drain(..) {
                let _ = reply.send(Arc::clone(&copy));
            }
        }
    }
}
