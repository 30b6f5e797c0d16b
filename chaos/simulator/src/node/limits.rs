//! Makes limits of the store so small that a short run reaches them: then eviction, paging and back pressure meet faults.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use record::answers::SESSIONS_LIMIT;

use super::NodeConfig;

/// The share of the runs in which each limit is small.
const SMALL_SHARE: f64 = 0.4;
/// A leader has room for this many of the largest operations of the load, so that it can still serve.
const PENDING_OPERATIONS_MIN: usize = 8;
/// A window with fewer messages keeps up with the load only if each takes many entries.
const LARGE_APPEND_BYTES: usize = 4 << 10;

impl NodeConfig {
    /// Draws small values for some limits, and returns them by name. An operation of the load has up to `operation_bytes`. Without
    /// `evicts_sessions`, the clients rely on sessions that they seldom use.
    pub(crate) fn draw_limits(
        &mut self,
        operation_bytes: usize,
        evicts_sessions: bool,
        rng: &mut ChaCha8Rng,
    ) -> BTreeMap<String, u64> {
        let mut drawn = BTreeMap::new();
        let mut draw = |name: &str, small: RangeInclusive<usize>, usual: usize| {
            if !rng.random_bool(SMALL_SHARE) {
                return usual;
            }
            let value = rng.random_range(small).min(usual);
            drawn.insert(name.to_owned(), value as u64);
            value
        };
        let (limits, core) = (&mut self.limits, &mut self.core);
        if evicts_sessions {
            limits.sessions = draw(SESSIONS_LIMIT, 12..=20, limits.sessions);
        }
        limits.deletion_entries = draw("deletion_entries", 5..=100, limits.deletion_entries as usize) as u64;
        limits.scan_visits = draw("scan_visits", 2..=40, limits.scan_visits);
        limits.history_events = draw("history_events", 30..=400, limits.history_events);
        let bytes = PENDING_OPERATIONS_MIN * operation_bytes.max(1 << 10);
        limits.history_bytes = draw("history_bytes", 4 * bytes..=16 * bytes, limits.history_bytes);
        limits.waiting_requests = draw("waiting_requests", 16..=48, limits.waiting_requests);
        limits.waiting_bytes = draw("waiting_bytes", 100..=2000, limits.waiting_bytes);
        limits.watch_message_bytes = draw("watch_message_bytes", 100..=2000, limits.watch_message_bytes);
        let interval =
            draw("watch_progress_ms", 50..=500, limits.watch_progress_interval.as_millis() as usize);
        limits.watch_progress_interval = Duration::from_millis(interval as u64);
        core.pending_bytes_max = draw("pending_bytes", bytes..=4 * bytes, core.pending_bytes_max);
        core.window_bytes_max = draw("window_bytes", 4 * bytes..=16 * bytes, core.window_bytes_max);
        if core.append_bytes_max >= LARGE_APPEND_BYTES {
            core.append_messages_max = draw("window_messages", 4..=16, core.append_messages_max);
        }
        core.promote_lag_max = draw("promotion_lag", 50..=200, core.promote_lag_max as usize) as u64;
        drawn
    }
}
