//! Writes to keys of all shards, beside the load. Otherwise the writes of one shard would hide the outage of another.

use std::convert::Infallible;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use loadgen::{Client, ClientOptions, Route, RunClock};
use record::Nanos;
use tokio::time::{Instant, sleep};

use super::{Failure, Keys, attempt_timeout, client_options, connect_with, probe_value};
use crate::analysis::Period;
use crate::monitor::ClusterEvents;
use crate::scenario::{Reads, Scenario};
use crate::testbed::Service;
use crate::verdict::ShardWait;

/// The shortest time between two writes.
const PAUSE_MIN: Duration = Duration::from_millis(20);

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
        let options = ClientOptions {
            route: Route::Leader,
            ..client_options(scenario, service, Reads::Linearizable)
        };
        Ok(Some(ShardProbes {
            client: connect_with(service.target.clone(), service, options)?,
            keys: keys.shard_probes().to_vec(),
            timeout: attempt_timeout(scenario),
            waits: Mutex::default(),
        }))
    }

    /// Writes each key once. Fails with a key that has taken no write within `limit`, and its error.
    pub(super) async fn write_all(&self, limit: Duration) -> Result<(), String> {
        let deadline = Instant::now() + limit;
        for key in &self.keys {
            while let Err(error) = self.write(key).await {
                if Instant::now() >= deadline {
                    return Err(format!("the shard of the key `{key}` takes no write: {error}"));
                }
                sleep(PAUSE_MIN).await;
            }
        }
        Ok(())
    }

    /// Writes the keys in turn, each until it is acknowledged, and reports the progress to `events`.
    pub(super) async fn keep_writing(&self, clock: RunClock, events: &ClusterEvents) -> Infallible {
        let mut written = vec![None; self.keys.len()];
        loop {
            for (number, key) in self.keys.iter().enumerate() {
                let (from, mut began) = (clock.now(), clock.now());
                while let Err(error) = self.write(key).await {
                    self.record(key, from, clock.now(), error);
                    sleep(PAUSE_MIN).await;
                    began = clock.now();
                }
                written[number] = Some(began);
                if let Some(Some(oldest)) = written.iter().min() {
                    events.all_shards_written(*oldest);
                }
                // A slow store spends at most half of its time on these writes.
                sleep(PAUSE_MIN.max(Duration::from_nanos(clock.now() - began))).await;
            }
        }
    }

    /// The periods in which all attempts at a key have failed.
    pub(super) fn take_waits(&self) -> Vec<ShardWait> {
        std::mem::take(&mut self.waits.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn record(&self, key: &str, from: Nanos, until: Nanos, error: String) {
        let mut waits = self.waits.lock().unwrap_or_else(PoisonError::into_inner);
        waits.pop_if(|last| last.period.from == from);
        waits.push(ShardWait {
            key: key.to_owned(),
            period: Period { from, until },
            error,
        });
    }

    async fn write(&self, key: &str) -> Result<(), String> {
        match self
            .client
            .put(key, &probe_value(), (Instant::now() + self.timeout).into())
            .await
            .outcome
        {
            loadgen::Outcome::Ok(_) => Ok(()),
            loadgen::Outcome::Failed(failure) | loadgen::Outcome::Unknown(failure) => {
                Err(failure.to_string())
            }
        }
    }
}
