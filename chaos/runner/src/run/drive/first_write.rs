//! Waits until a new cluster serves, and reports the store's own error if it does not.

use std::pin::pin;
use std::time::Duration;

use engine::client::Client;
use nodes::processes::Processes;
use record::OutcomeKind;
use scenario::monitor::SAMPLE_INTERVAL;
use scenario::store::Assumption;
use scenario::testbed::Service;
use tokio::time::{Instant, sleep};

use super::{Failure, ProbeWrite, Run, SETTLE_TIMEOUT, attempt_timeout, capacity, probe_value};

/// Time between checks of the nodes during the wait.
const WATCH_INTERVAL: Duration = Duration::from_millis(250);
/// With the assumption `correct-adapter`, a settled store that refuses every write with the same error for this long is given up on.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(4);
/// After writes have failed for this long, the store is tried with a longer timeout.
const STAGE: Duration = Duration::from_secs(6);
const _: () = assert!(STAGE.as_secs() > REFUSAL_TIMEOUT.as_secs());

/// Waits until the nodes agree on who leads, and accept a write to this key. Fails at once if a node ends, or has ignored a setting.
/// Returns the latency of a store that is too slow for the timeout of the scenario.
pub(super) async fn wait(
    run: &Run<'_>,
    testbed: &Processes,
    client: &Client,
    key: &str,
    limit: Duration,
) -> Result<Option<Duration>, Failure> {
    let (cluster, began) = (testbed.cluster(), Instant::now());
    let mut written = pin!(async {
        if testbed.wait_until_settled(limit.max(SETTLE_TIMEOUT)).await {
            return write_patiently(run, &testbed.service(), client, key, limit).await;
        }
        let refusal = write(run, client, key, Duration::ZERO).await.err();
        let refusal = refusal.map_or_else(String::new, |refusal| format!("; a write: {refusal}"));
        Ok(Err(format!("its nodes have not all joined, or do not agree on who leads{refusal}")))
    });
    let written = loop {
        tokio::select! {
            written = &mut written => break written?,
            () = sleep(WATCH_INTERVAL) => cluster.check_start().await?,
        }
    };
    cluster.check_start().await?;
    let why = match written {
        Ok(latency) => return Ok(latency),
        Err(why) => why,
    };
    let waited = Duration::from_secs(began.elapsed().as_secs());
    Err(if run.is_external() {
        Failure::Unresponsive(waited, why)
    } else {
        let logged = cluster.logged_errors().await;
        Failure::NoFirstWrite(waited, [why].into_iter().chain(logged).collect::<Vec<_>>().join("\n"))
    })
}

/// Like [`write()`], but an answer after the timeout counts too. Returns the latency of such a store.
async fn write_patiently(
    run: &Run<'_>,
    service: &Service,
    client: &Client,
    key: &str,
    limit: Duration,
) -> Result<Result<Option<Duration>, String>, Failure> {
    let deadline = Instant::now() + limit;
    loop {
        let left = deadline.saturating_duration_since(Instant::now());
        let (stage, began) = (left.min(STAGE), Instant::now());
        let written = write(run, client, key, stage).await;
        let is_refused = began.elapsed() < stage;
        let latency = capacity::excessive_latency(run, service, client, key).await?;
        match written {
            Err(why) if latency.is_none() && (is_refused || left <= STAGE) => return Ok(Err(why)),
            Err(_) if latency.is_none() => {}
            _ => return Ok(Ok(latency)),
        }
    }
}

/// Retries a write until `limit`, with at least one attempt. Returns the error of the last attempt.
pub(super) async fn write(run: &Run<'_>, client: &Client, key: &str, limit: Duration) -> Result<(), String> {
    // Without this assumption, the rules of a store file may classify a transient error as a refusal.
    let knows_refusals = run.scenario.cluster.target.assumes(Assumption::CorrectAdapter);
    let (began, value) = (Instant::now(), probe_value());
    let mut standing = (String::new(), began);
    let write = ProbeWrite { client, key, value: Some(&value), timeout: attempt_timeout(run.scenario) };
    let written = write.until_acknowledged(SAMPLE_INTERVAL, |failure| {
        let is_refusal = matches!(
            failure.kind,
            OutcomeKind::Rejected | OutcomeKind::Overloaded | OutcomeKind::Unsure | OutcomeKind::Unlabelled
        );
        if !(knows_refusals && is_refusal && failure.detail == standing.0) {
            standing = (failure.detail.clone(), Instant::now());
        }
        standing.1.elapsed() < REFUSAL_TIMEOUT && began.elapsed() < limit
    });
    written.await.map(drop).map_err(|failure| {
        let advice = if failure.kind == OutcomeKind::TimeoutClient && !knows_refusals {
            "; if the store is only slow, raise `workload.timeout`"
        } else {
            ""
        };
        format!("{failure}{advice}")
    })
}
