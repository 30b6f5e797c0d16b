//! A count with a limit. The node has one thread for all connections, so nothing happens between a check and a charge in one poll.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use tokio::sync::Notify;
use tokio::sync::futures::Notified;

/// A count of bytes or calls.
pub(crate) struct Budget {
    limit: usize,
    used: AtomicUsize,
    eased: Notify,
}

impl Budget {
    pub(crate) fn new(limit: usize) -> Arc<Budget> {
        Arc::new(Budget { limit, used: AtomicUsize::new(0), eased: Notify::new() })
    }

    pub(crate) fn used(&self) -> usize {
        self.used.load(Relaxed)
    }

    pub(super) fn has_room(&self) -> bool {
        self.used() < self.limit
    }

    /// Whether at least half is used.
    pub(crate) fn is_scarce(&self) -> bool {
        self.used() >= self.limit / 2
    }

    /// A share, if it fits.
    pub(crate) fn try_take(self: &Arc<Self>, amount: usize) -> Option<Share> {
        (self.used() + amount <= self.limit).then(|| self.take(amount))
    }

    /// A share, even beyond the limit.
    pub(super) fn take(self: &Arc<Self>, amount: usize) -> Share {
        self.charge(amount);
        Share { amount, budget: Arc::clone(self) }
    }

    /// Returns true if this amount has used up the budget.
    pub(super) fn charge(&self, amount: usize) -> bool {
        let before = self.used.fetch_add(amount, Relaxed);
        before < self.limit && before + amount >= self.limit
    }

    pub(super) fn release(&self, amount: usize) {
        let before = self.used.fetch_sub(amount, Relaxed);
        let falls_below = |level| before >= level && before - amount < level;
        if [self.limit, self.limit / 2, 1].into_iter().any(falls_below) {
            self.eased.notify_waiters();
        }
    }

    /// Completes when the budget has room again, is no longer scarce, or becomes unused.
    pub(super) fn eased(&self) -> Notified<'_> {
        self.eased.notified()
    }
}

/// A part of a budget, which is released when this is dropped.
pub(crate) struct Share {
    amount: usize,
    budget: Arc<Budget>,
}

impl Drop for Share {
    fn drop(&mut self) {
        self.budget.release(self.amount);
    }
}
