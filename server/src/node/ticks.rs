//! Ticks of the protocol core, measured by the node's clock.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, Sleep, sleep};

use crate::clock::{Clock, TICK, next_tick};

/// A timer for the ticks. The first one is due at once.
pub(super) struct Ticks {
    clock: Arc<dyn Clock>,
    /// When the next tick is due, on `clock`.
    due: Duration,
    sleep: Pin<Box<Sleep>>,
}

impl Ticks {
    pub(super) fn new(clock: Arc<dyn Clock>) -> Ticks {
        Ticks { due: clock.now(), clock, sleep: Box::pin(sleep(Duration::ZERO)) }
    }

    /// Waits for the next tick. Cancel-safe: no tick is lost if this future is dropped.
    pub(super) async fn next(&mut self) {
        loop {
            self.sleep.as_mut().await;
            let now = self.clock.now();
            let is_due = now >= self.due;
            self.due = next_tick(self.due, now);
            // Sleep for a tick at most, in case the clock jumps.
            let wait = self.clock.until(self.due).min(TICK);
            self.sleep.as_mut().reset(Instant::now() + wait);
            if is_due {
                return;
            }
        }
    }
}
