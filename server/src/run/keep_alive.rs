//! Detects a client that is gone without having closed its connection.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use tokio::time::{sleep, timeout};

/// A connection on which no request and no data has arrived in a period of this length gets a ping.
const PERIOD: Duration = Duration::from_secs(30);
/// Timeout of the response to a ping. On a slow link it queues behind all log entries that the peer has sent.
const PING_TIMEOUT: Duration = Duration::from_secs(30);

/// Whether something has arrived on a connection in the current period.
#[derive(Clone, Default)]
pub(super) struct Activity(Arc<AtomicBool>);

impl Activity {
    pub(super) fn record(&self) {
        self.0.store(true, Relaxed);
    }

    /// Completes after a period in which nothing has arrived.
    async fn until_idle(&self) {
        loop {
            sleep(PERIOD).await;
            if !self.0.swap(false, Relaxed) {
                return;
            }
        }
    }

    /// Completes when a ping was not answered.
    pub(super) async fn peer_is_gone(self, mut pings: h2::PingPong) {
        loop {
            self.until_idle().await;
            if !matches!(timeout(PING_TIMEOUT, pings.ping(h2::Ping::opaque())).await, Ok(Ok(_))) {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_peer_is_gone_only_if_it_is_silent_and_ignores_a_ping() {
        let (near, far) = tokio::io::duplex(1 << 16);
        let (_calls, client) = h2::client::handshake(far).await.unwrap();
        let mut client = Box::pin(client);
        let mut server = h2::server::handshake(near).await.unwrap();
        let activity = Activity::default();
        let mut gone = Box::pin(activity.clone().peer_is_gone(server.ping_pong().unwrap()));
        tokio::spawn(async move { server.accept().await.is_some() });

        tokio::select! {
            () = &mut gone => panic!("the client answers pings"),
            ended = &mut client => panic!("{ended:?}"),
            () = sleep(10 * PERIOD + PERIOD / 2) => {}
        }
        // From here on the client does not run.
        for _ in 0..10 {
            activity.record();
            assert!(timeout(PERIOD, &mut gone).await.is_err(), "data arrives");
        }
        let silent_since = Instant::now();
        gone.await;
        assert!(silent_since.elapsed() <= PERIOD + PING_TIMEOUT);
    }
}
