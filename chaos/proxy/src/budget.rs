//! The time of a connection or a link with limited bandwidth, which is given out in the order in which it is asked for.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// When all bytes so far will have been sent. Clones share that.
#[derive(Debug, Clone, Default)]
pub(super) struct Budget(Arc<Mutex<Option<Instant>>>);

impl Budget {
    /// Takes the first free `time` from `earliest` on, and returns its end.
    pub(super) fn reserve(&self, earliest: Instant, time: Duration) -> Instant {
        let mut free_at = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let start = free_at.map_or(earliest, |free_at| free_at.max(earliest));
        *free_at.insert(start + time)
    }
}
