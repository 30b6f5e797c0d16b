//! When a connection is replaced although it works.
//!
//! An address may move to another node, as that of a cloud's primary does in a failover, while the old node keeps its connections. Only a
//! new connection finds that out. So drivers replace one on which a node has said that it does not lead.

use std::time::Duration;

use tokio::time::Instant;

/// No connection is replaced sooner, so that a node which goes on refusing gets no storm of logins.
const TENURE_MIN: Duration = Duration::from_millis(500);

/// The time in which one socket takes new requests.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Tenure {
    began: Instant,
    is_turned_away: bool,
}

impl Tenure {
    pub(crate) fn begin() -> Tenure {
        Tenure { began: Instant::now(), is_turned_away: false }
    }

    /// The node has sent the client elsewhere, without saying where.
    pub(crate) fn turn_away(&mut self) {
        self.is_turned_away = true;
    }

    /// Whether the next request needs a new socket.
    pub(crate) fn is_over(self) -> bool {
        self.is_turned_away && self.began.elapsed() >= TENURE_MIN
    }
}
