//! Writes to keys of all shards, beside the load. Otherwise the writes of one shard would hide the outage of another.

use std::convert::Infallible;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use analysis::Period;
use engine::client::{Client, ClientOptions, Route};
use engine::clock::RunClock;
use futures_util::future::join_all;
use judge::ShardWait;
use record::Nanos;
use scenario::monitor::ClusterEvents;
use scenario::testbed::Service;
use scenario::{Reads, Scenario};
use tokio::time::{Instant, sleep};

use super::{Failure, Keys, ProbeWrite, attempt_timeout, client_options, connect_with};

/// A slow store gets one probe for so many operations of its load.
const OPERATIONS_PER_PROBE: f64 = 3.0;
/// The usual time between two writes.
const SPACING: Duration = Duration::from_millis(20);

/// The writer of the probe keys. Its writes are no part of the history.
pub(super) struct ShardProbes {
    client: Client,
    keys: Vec<String>,
    timeout: Duration,
    waits: Mutex<Vec<ShardWait>>,
}

impl ShardProbes {
    /// `None` unless the store has shards.
    pub(super) fn of(
        scenario: &Scenario,
        service: &Service,
        keys: &Keys,
    ) -> Result<Option<ShardProbes>, Failure> {
        if !scenario.cluster.target.has_shards() {
            return Ok(None);
        }
        let options =
            ClientOptions { route: Route::Leader, ..client_options(scenario, service, Reads::Linearizable) };
        Ok(Some(ShardProbes {
            client: connect_with(service.target.clone(), service, options)?,
            keys: keys.shard_probes().to_vec(),
            timeout: attempt_timeout(scenario),
            waits: Mutex::default(),
        }))
    }

    /// Writes each key once. Returns when the slowest write was acknowledged, or fails with a key that has taken none within `limit`.
    pub(super) async fn write_all(&self, limit: Duration) -> Result<Instant, String> {
        let (deadline, mut slowest) = (Instant::now() + limit, (Duration::ZERO, Instant::now()));
        for key in &self.keys {
            let began = Instant::now();
            let write = ProbeWrite::new(&self.client, key, self.timeout);
            let written = write.until_acknowledged(SPACING, |_| Instant::now() < deadline).await;
            written.map_err(|error| format!("the shard of the key `{key}` takes no write: {error}"))?;
            // Of several writes that had to be repeated, the last counts.
            slowest = slowest.max((began.elapsed().min(self.timeout / 2), Instant::now()));
        }
        Ok(slowest.1)
    }

    /// Writes each key again and again, and reports the progress to `events`. `lowered_rate` is that of the load on a slow store.
    pub(super) async fn keep_writing(
        &self,
        lowered_rate: Option<f64>,
        clock: RunClock,
        events: &ClusterEvents,
    ) -> Infallible {
        let spacing = lowered_rate
            .map_or(SPACING, |rate| SPACING.max(Duration::from_secs_f64(OPERATIONS_PER_PROBE / rate)));
        let period = spacing * self.keys.len() as u32;
        let retry_pause = lowered_rate.map_or(SPACING, |_| period);
        let written = &Mutex::new(vec![None; self.keys.len()]);
        let write_for_ever = |number: usize| async move {
            let key = &self.keys[number];
            let write = ProbeWrite::new(&self.client, key, self.timeout);
            sleep(spacing * number as u32).await;
            loop {
                let (from, mut began) = (clock.now(), clock.now());
                while let Err(error) = write.attempt().await {
                    self.record(key, from, clock.now(), error.to_string());
                    sleep(retry_pause).await;
                    began = clock.now();
                }
                let oldest = {
                    let mut written = written.lock().unwrap_or_else(PoisonError::into_inner);
                    written[number] = Some(began);
                    written.iter().copied().min().flatten()
                };
                oldest.inspect(|oldest| events.all_shards_written(*oldest));
                sleep(period).await;
            }
        };
        join_all((0..self.keys.len()).map(write_for_ever)).await[0]
    }

    /// The periods in which all attempts at a key have failed.
    pub(super) fn take_waits(&self) -> Vec<ShardWait> {
        std::mem::take(&mut self.waits.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn record(&self, key: &str, from: Nanos, until: Nanos, error: String) {
        let mut waits = self.waits.lock().unwrap_or_else(PoisonError::into_inner);
        waits.retain(|wait| wait.period.from != from || wait.key != key);
        waits.push(ShardWait { key: key.to_owned(), period: Period { from, until }, error });
    }
}
