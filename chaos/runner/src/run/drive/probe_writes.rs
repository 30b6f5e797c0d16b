//! Writes before and after the load, which show that a cluster serves. They are no part of the history.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use engine::client::Client;
use nodes::processes::Processes;
use scenario::Scenario;
use scenario::monitor::SAMPLE_INTERVAL;
use scenario::store::Assumption;
use stores::outcome::{Failure, Outcome};
use tokio::time::{Instant, sleep, timeout};

use super::SETTLE_TIMEOUT;

/// Waits until the nodes agree on who leads, and accept a write to this key. The error is the timeout that expired.
pub(super) async fn wait_until_ready(
    scenario: &Scenario,
    testbed: &Processes,
    client: &Client,
    key: &str,
    limit: Duration,
) -> Result<(), Duration> {
    let settle_limit = limit.max(SETTLE_TIMEOUT);
    if !testbed.wait_until_settled(settle_limit).await {
        return Err(settle_limit);
    }
    write_once(scenario, client, key, limit).await.map(drop).ok_or(limit)
}

/// The time for one attempt of [`write_once`].
pub(super) fn attempt_timeout(scenario: &Scenario) -> Duration {
    let usual = Duration::from_secs(1);
    if scenario.cluster.target.assumes(Assumption::ShortTimeouts) {
        usual
    } else {
        usual.max(scenario.workload.timeout.0)
    }
}

/// Writes a key until a write is acknowledged. Returns its index, or nothing after `limit`.
async fn write_once(scenario: &Scenario, client: &Client, key: &str, limit: Duration) -> Option<u64> {
    write_value(scenario, client, key, &probe_value(), limit).await
}

/// Another value each time. Some stores, such as Galera, do not replicate a write that changes nothing, so it would show no quorum.
pub(super) fn probe_value() -> String {
    static PROBES: AtomicU64 = AtomicU64::new(0);
    format!("probe-{}", PROBES.fetch_add(1, Ordering::Relaxed))
}

/// Like [`write_once`], with this value.
pub(super) async fn write_value(
    scenario: &Scenario,
    client: &Client,
    key: &str,
    value: &str,
    limit: Duration,
) -> Option<u64> {
    let write = ProbeWrite { client, key, value: Some(value), timeout: attempt_timeout(scenario) };
    timeout(limit, write.until_acknowledged(SAMPLE_INTERVAL, |_| true)).await.ok()?.ok()
}

/// A write that shows whether a store serves.
pub(super) struct ProbeWrite<'a> {
    pub(super) client: &'a Client,
    pub(super) key: &'a str,
    /// Without a value, each attempt has a new [`probe_value`].
    pub(super) value: Option<&'a str>,
    /// The time for one attempt.
    pub(super) timeout: Duration,
}

impl<'a> ProbeWrite<'a> {
    pub(super) fn new(client: &'a Client, key: &'a str, timeout: Duration) -> ProbeWrite<'a> {
        ProbeWrite { client, key, value: None, timeout }
    }

    /// Makes one attempt, and returns the index of the write.
    pub(super) async fn attempt(&self) -> Result<u64, Failure> {
        let (value, until) =
            (self.value.map_or_else(probe_value, str::to_owned), Instant::now() + self.timeout);
        match self.client.put(self.key, &value, until.into()).await.outcome {
            Outcome::Ok(answer) => Ok(answer.index()),
            Outcome::Failed(failure) | Outcome::Unknown(failure) => Err(failure),
        }
    }

    /// Repeats the write after each failure for which `goes_on` holds.
    pub(super) async fn until_acknowledged(
        &self,
        pause: Duration,
        mut goes_on: impl FnMut(&Failure) -> bool,
    ) -> Result<u64, Failure> {
        loop {
            match self.attempt().await {
                Err(failure) if goes_on(&failure) => sleep(pause).await,
                ended => return ended,
            }
        }
    }
}
