//! The three ways to cut a link.

use std::fmt;

use proxy::ToxicKind;

/// A jam lasts until it is healed, so its latency is longer than any run.
const JAM_MS: u64 = 3_600_000;

/// How a cut link behaves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CutMode {
    /// Connections stay open and bytes are dropped. Healing closes the connections, because they have lost bytes.
    Drop,
    /// Connections are closed and new ones refused, so both sides notice at once.
    Refuse,
    /// Bytes are held back. Healing delivers them in a burst, however stale.
    Jam,
}

impl fmt::Display for CutMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Drop => "drop",
            Self::Refuse => "refuse",
            Self::Jam => "jam",
        })
    }
}

impl CutMode {
    /// The toxic that cuts one direction this way; `None` for `Refuse`, which disables the proxy instead.
    pub fn kind(self) -> Option<ToxicKind> {
        match self {
            Self::Drop => Some(ToxicKind::Timeout { timeout_ms: 0 }),
            Self::Jam => Some(ToxicKind::Latency { latency_ms: JAM_MS, jitter_ms: 0 }),
            Self::Refuse => None,
        }
    }
}
