//! Waits until a new cluster serves, and reports the store's own error if it does not.

use std::pin::pin;
use std::time::Duration;

use loadgen::{Client, Outcome};
use record::OutcomeKind;
use tokio::time::{Instant, sleep};

use super::{Failure, Run, SETTLE_TIMEOUT, attempt_timeout, probe_value};
use crate::monitor::SAMPLE_INTERVAL;
use crate::store::Assumption;
use crate::testbed::Processes;

/// Time between checks of the nodes during the wait.
const WATCH_INTERVAL: Duration = Duration::from_millis(250);
/// With the assumption `correct-adapter`, a settled store that refuses every write with the same error for this long is given up on.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(4);

/// Waits until the nodes agree on who leads, and accept a write to this key. Fails at once if a node ends, or has ignored a setting.
pub(super) async fn wait(
    run: &Run<'_>,
    testbed: &Processes,
    client: &Client,
    key: &str,
    limit: Duration,
) -> Result<(), Failure> {
    let (cluster, began) = (testbed.cluster(), Instant::now());
    let mut written = pin!(async {
        if testbed.wait_until_settled(limit.max(SETTLE_TIMEOUT)).await {
            return write(run, client, key, limit).await;
        }
        let refusal = write(run, client, key, Duration::ZERO).await.err();
        let refusal = refusal.map_or_else(String::new, |refusal| format!("; a write: {refusal}"));
        Err(format!(
            "its nodes have not all joined, or do not agree on who leads{refusal}"
        ))
    });
    let written = loop {
        tokio::select! {
            written = &mut written => break written,
            () = sleep(WATCH_INTERVAL) => cluster.check_start().await?,
        }
    };
    cluster.check_start().await?;
    let Err(why) = written else { return Ok(()) };
    let waited = Duration::from_secs(began.elapsed().as_secs());
    Err(if run.is_external() {
        Failure::NotServing(waited, why)
    } else {
        let logged = cluster.logged_errors().await;
        Failure::NoFirstWrite(
            waited,
            [why].into_iter().chain(logged).collect::<Vec<_>>().join("\n"),
        )
    })
}

/// Retries a write until `limit`, with at least one attempt. Returns the error of the last attempt.
async fn write(run: &Run<'_>, client: &Client, key: &str, limit: Duration) -> Result<(), String> {
    // Without this assumption, the rules of a store file may classify a transient error as a refusal.
    let knows_refusals = run.scenario.cluster.target.assumes(Assumption::CorrectAdapter);
    let (began, value) = (Instant::now(), probe_value());
    let mut standing = (String::new(), began);
    loop {
        let until = Instant::now() + attempt_timeout(run.scenario);
        let failure = match client.put(key, &value, until.into()).await.outcome {
            Outcome::Ok(_) => return Ok(()),
            Outcome::Failed(failure) | Outcome::Unknown(failure) => failure,
        };
        let is_refusal = matches!(
            failure.kind,
            OutcomeKind::Rejected | OutcomeKind::Overloaded | OutcomeKind::Unsure | OutcomeKind::Unlabelled
        );
        if !(knows_refusals && is_refusal && failure.detail == standing.0) {
            standing = (failure.detail.clone(), Instant::now());
        }
        if standing.1.elapsed() >= REFUSAL_TIMEOUT || began.elapsed() >= limit {
            let advice = if failure.kind == OutcomeKind::TimeoutClient && !knows_refusals {
                "; if the store is only slow, raise `workload.timeout`"
            } else {
                ""
            };
            return Err(format!("{failure}{advice}"));
        }
        sleep(SAMPLE_INTERVAL).await;
    }
}
