//! The limits at which a node evicts, forgets, pages or refuses.

use std::time::Duration;

/// A server always has the [usual](Limits::USUAL) ones. The simulator draws smaller ones, which a short run reaches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// See [`SESSIONS_MAX`](crate::kv::SESSIONS_MAX).
    pub sessions: usize,
    /// See [`DELETION_ENTRIES`](crate::kv::DELETION_ENTRIES).
    pub deletion_entries: u64,
    /// Most keys that a scan visits, tombstones included, before it returns what it has found.
    pub scan_visits: usize,
    /// Most changes that are kept for watches.
    pub history_events: usize,
    /// Most bytes of these changes.
    pub history_bytes: usize,
    /// Most requests that may be pending; further ones are refused.
    pub waiting_requests: usize,
    /// Most bytes of writes that wait to be proposed. They stay after their clients have given up, so no limit on requests covers them.
    pub waiting_bytes: usize,
    /// Target size of a message of a watch.
    pub watch_message_bytes: usize,
    /// A watch without events reports its position this often, however many changes other keys have.
    pub watch_progress_interval: Duration,
}

impl Limits {
    /// The limits of every server. `sessions` and `deletion_entries` must not change: see "Limits" in [`crate::kv`].
    pub const USUAL: Limits = Limits {
        sessions: 4096,
        deletion_entries: 1_000_000,
        scan_visits: 10_000,
        history_events: 64 << 10,
        history_bytes: 16 << 20,
        waiting_requests: 64 << 10,
        // The core would not accept more at once.
        waiting_bytes: 64 << 20,
        watch_message_bytes: 256 << 10,
        watch_progress_interval: Duration::from_secs(5),
    };
}

impl Default for Limits {
    fn default() -> Limits {
        Limits::USUAL
    }
}
