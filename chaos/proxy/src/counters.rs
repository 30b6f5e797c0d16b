//! Traffic counters of a proxy, which prove that a fault had an effect.
//!
//! In each direction, every byte read counts as exactly one of forwarded, dropped or held.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use serde::{Deserialize, Serialize};

use super::Stream;

/// Byte counts of one direction since the proxy was created.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamCounters {
    /// Written to the other side.
    pub forwarded_bytes: u64,
    /// Discarded by a toxic, or because the connection ended before delivery.
    pub dropped_bytes: u64,
    /// Read and not yet delivered.
    pub held_bytes: u64,
    /// Delay added by toxics, in microseconds, summed over all bytes they forwarded.
    pub waited_byte_us: u64,
}

impl StreamCounters {
    /// All bytes read from the sender.
    pub fn received_bytes(&self) -> u64 {
        self.forwarded_bytes + self.dropped_bytes + self.held_bytes
    }
}

/// A snapshot of one proxy's counters since it was created.
///
/// The operating system refuses connections to a disabled proxy, so they are not counted here. Connections closed when
/// the proxy was disabled count in `connections_cut`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counters {
    /// Connections accepted by the listener.
    pub connections_accepted: u64,
    /// Closed at once because the upstream was unreachable.
    pub connections_refused: u64,
    /// Closed for any reason, including refused and cut connections.
    pub connections_closed: u64,
    /// Closed by a toxic, or because the proxy was disabled or deleted.
    pub connections_cut: u64,
    /// Client to server.
    pub upstream: StreamCounters,
    /// Server to client.
    pub downstream: StreamCounters,
}

impl Counters {
    /// Connections open now.
    pub fn connections_open(&self) -> u64 {
        self.connections_accepted.saturating_sub(self.connections_closed)
    }

    /// The counters of one direction.
    pub fn stream(&self, stream: Stream) -> &StreamCounters {
        match stream {
            Stream::Upstream => &self.upstream,
            Stream::Downstream => &self.downstream,
        }
    }

    /// The difference to an earlier snapshot of the same proxy. `held_bytes` stays the current value.
    #[must_use]
    pub fn since(&self, earlier: &Self) -> Self {
        let stream = |now: &StreamCounters, before: &StreamCounters| StreamCounters {
            forwarded_bytes: now.forwarded_bytes.saturating_sub(before.forwarded_bytes),
            dropped_bytes: now.dropped_bytes.saturating_sub(before.dropped_bytes),
            held_bytes: now.held_bytes,
            waited_byte_us: now.waited_byte_us.saturating_sub(before.waited_byte_us),
        };
        Self {
            connections_accepted: self.connections_accepted.saturating_sub(earlier.connections_accepted),
            connections_refused: self.connections_refused.saturating_sub(earlier.connections_refused),
            connections_closed: self.connections_closed.saturating_sub(earlier.connections_closed),
            connections_cut: self.connections_cut.saturating_sub(earlier.connections_cut),
            upstream: stream(&self.upstream, &earlier.upstream),
            downstream: stream(&self.downstream, &earlier.downstream),
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct AtomicStreamCounters {
    pub(crate) forwarded: AtomicU64,
    pub(crate) dropped: AtomicU64,
    pub(crate) held: AtomicU64,
    pub(crate) waited: AtomicU64,
}

/// The atomics behind [`Counters`].
///
/// Relaxed ordering is enough: no order of events is derived from them.
#[derive(Debug, Default)]
pub(crate) struct AtomicCounters {
    pub(crate) accepted: AtomicU64,
    pub(crate) refused: AtomicU64,
    pub(crate) closed: AtomicU64,
    pub(crate) cut: AtomicU64,
    /// Not in [`Counters`], whose fields are fixed.
    pub(crate) late_closes: AtomicU64,
    upstream: AtomicStreamCounters,
    downstream: AtomicStreamCounters,
}

impl AtomicCounters {
    pub(crate) fn stream(&self, stream: Stream) -> &AtomicStreamCounters {
        match stream {
            Stream::Upstream => &self.upstream,
            Stream::Downstream => &self.downstream,
        }
    }

    pub(crate) fn snapshot(&self) -> Counters {
        let stream = |counters: &AtomicStreamCounters| StreamCounters {
            forwarded_bytes: counters.forwarded.load(Relaxed),
            dropped_bytes: counters.dropped.load(Relaxed),
            held_bytes: counters.held.load(Relaxed),
            waited_byte_us: counters.waited.load(Relaxed),
        };
        // Read `closed` before `accepted`: a connection that ends in between then counts as open, and the number of
        // open connections cannot become negative.
        let connections_closed = self.closed.load(Relaxed);
        Counters {
            connections_accepted: self.accepted.load(Relaxed),
            connections_refused: self.refused.load(Relaxed),
            connections_closed,
            connections_cut: self.cut.load(Relaxed),
            upstream: stream(&self.upstream),
            downstream: stream(&self.downstream),
        }
    }
}
