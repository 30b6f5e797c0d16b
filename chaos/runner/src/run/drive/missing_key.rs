//! Ends the load early if a key stays absent after its write.
//!
//! The `absent` of an adapter may be a misread error, and only the return of the value shows that. So the cluster is not paused at once:
//! the faults are healed, and the final reads decide, as they do in a whole run. The reads here only keep a run from ending in vain, and
//! are no part of the history.

use std::convert::Infallible;
use std::time::{Duration, Instant};

use engine::client::Client;
use futures_util::future::join_all;
use stores::outcome::Answer;
use tokio::time::sleep;

use super::{Driver, RunEvent, RunRecord, node_reads};
use crate::run::online::Missing;

/// In so many rounds of reads, a key has to be absent while the store takes writes.
const ROUNDS: usize = 3;
const ROUND_PAUSE: Duration = Duration::from_millis(300);

impl Driver<'_> {
    /// Runs beside the load, and ends it for a key that stays absent.
    pub(super) async fn watch_missing_keys(&self) -> Infallible {
        loop {
            sleep(ROUND_PAUSE).await;
            if let Some(missing) = self.online.missing(0)
                && self.stays_absent(&missing).await
            {
                let what = format!(
                    "{} stays absent after its write, so the load ends early; the final reads decide",
                    missing.key
                );
                (self.run.on_event)(RunEvent::Host { what });
                self.ended_for.send_replace(Some(missing));
                std::future::pending::<()>().await;
            }
        }
    }

    async fn stays_absent(&self, missing: &Missing) -> bool {
        // Without them, the run goes on, and reports the error after its load.
        let Ok(clients) = node_reads::clients(self.run.scenario, &self.service) else {
            return false;
        };
        let (mut rounds, mut since) = (0, self.clock.now());
        while self.online.missing(0).as_ref() == Some(missing) {
            if rounds == ROUNDS {
                return true;
            }
            sleep(ROUND_PAUSE).await;
            let takes_writes = self.online.missing(since).is_some();
            let mut reads = Vec::new();
            for (_, client) in &clients {
                reads.push(has_key(client, &missing.key));
            }
            let answers = join_all(reads).await;
            if answers.contains(&Some(true)) {
                // Another key may be missing everywhere.
                self.online.forget_missing();
            } else if takes_writes && answers.contains(&Some(false)) {
                (rounds, since) = (rounds + 1, self.clock.now());
            }
        }
        false
    }

    /// Waits until a missing key ends the load, which may never happen.
    pub(super) async fn ended_early(&self) {
        // The driver has the sender, so the channel stays open.
        let _ = self.ended_for.subscribe().wait_for(Option::is_some).await;
    }

    /// After the final reads: records why the load has ended early. Returns whether it has.
    pub(super) fn stop_for_missing_key(&self, record: &mut RunRecord) -> bool {
        let Some(missing) = self.ended_for.borrow().clone().filter(|_| record.final_reads_from.is_some())
        else {
            return false;
        };
        self.online.stop_for(&missing);
        record.ended_for_missing_key = true;
        true
    }
}

/// `None` without an answer.
async fn has_key(client: &Client, key: &str) -> Option<bool> {
    match client.get(key, Instant::now() + client.timeout()).await.answer()? {
        Answer::Read { value, .. } => Some(value.is_some()),
        _ => None,
    }
}
