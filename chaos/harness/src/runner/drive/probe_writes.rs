//! Writes before and after the load, which show that a cluster serves. They are no part of the history.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use loadgen::{Client, Outcome};
use tokio::time::{Instant, sleep, timeout};

use super::SETTLE_TIMEOUT;
use crate::monitor::SAMPLE_INTERVAL;
use crate::scenario::Scenario;
use crate::store::Assumption;
use crate::testbed::Processes;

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
    write_once(scenario, client, key, limit)
        .await
        .map(drop)
        .ok_or(limit)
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

pub(super) async fn write_value(
    scenario: &Scenario,
    client: &Client,
    key: &str,
    value: &str,
    limit: Duration,
) -> Option<u64> {
    let deadline = Instant::now() + limit;
    let attempt = async {
        loop {
            let until = Instant::now() + attempt_timeout(scenario);
            let result = client.put(key, value, until.into()).await;
            if let Outcome::Ok(answer) = result.outcome {
                return answer.index();
            }
            sleep(SAMPLE_INTERVAL).await;
        }
    };
    timeout(deadline - Instant::now(), attempt).await.ok()
}
