//! Before the load: waits until the cluster serves, and adapts the scenario to what is measured then.

use std::time::Duration;

use engine::client::Client;
use nodes::processes::Processes;
use scenario::store::{Assumption, Settings};
use scenario::testbed::Testbed;

use super::{Failure, Keys, SETTLE_TIMEOUT, ShardProbes, capacity, failover, first_write};
use crate::run::footprint::needs_trial_restarts;
use crate::run::{Run, RunEvent, adapter, store_scenario};

/// Time for a new cluster to accept its first write. If it takes longer, something is wrong with the environment.
const READY_TIMEOUT: Duration = Duration::from_secs(20);

/// Waits until the cluster serves. If it is external, and the faults would end a majority at once, first finds out whether
/// its members can be started again. Returns the latency of a store that is too slow for the timeout of the scenario.
pub(super) async fn wait_for_service(
    run: &Run<'_>,
    testbed: &mut Processes,
    client: &Client,
    keys: &Keys,
) -> Result<Option<Duration>, Failure> {
    if run.is_external() && needs_trial_restarts(run.scenario) {
        let what =
            "the faults end a majority at once, so each member is restarted once before, to try `restart`"
                .to_owned();
        (run.on_event)(RunEvent::Host { what });
        if let Err(error) = testbed.try_restarts().await {
            testbed.errors().abort_after("a trial restart has failed", &error);
            return Err(Failure::Aborted);
        }
    }
    let started = client.target().start_client(run.scenario.workload.timeout.0);
    started.await.map_err(Failure::ClientProgram)?;
    let file = run.scenario.cluster.target.file();
    let limit = file.map_or(READY_TIMEOUT, |file| file.starts_within());
    let latency = first_write::wait(run, testbed, client, keys.probe(), limit).await?;
    let patient = latency.map(|latency| run.scenario.with_latency(latency));
    let run = &run.with_scenario(patient.as_ref());
    if patient.is_some() {
        capacity::reconnect(run.scenario, &testbed.service()).await?;
    }
    wait_for_replication(run, testbed, client, keys).await?;
    if let Some(shards) = ShardProbes::of(run.scenario, &testbed.service(), keys)? {
        shards.write_all(limit).await.map_err(|why| Failure::NoFirstWrite(limit, why))?;
    }
    adapter::guard(run, testbed).await?;
    Ok(latency)
}

/// The run has broken the connections between the members of an external cluster, and PostgreSQL connects again only after seconds. A
/// failover before that would lose writes, also the owner's. While nothing is written, a member without a connection seems up to date.
async fn wait_for_replication(
    run: &Run<'_>,
    testbed: &Processes,
    client: &Client,
    keys: &Keys,
) -> Result<(), Failure> {
    let (scenario, cluster) = (run.scenario, testbed.cluster());
    let is_observable = scenario.cluster.target.assumes(Assumption::ComparableIndexes)
        && scenario.guarantees(&Settings::default()).replicas.is_none();
    if !(run.is_external() && is_observable) {
        return Ok(());
    }
    // An old connection is reset when it answers, so it may still have delivered the first write.
    cluster.wait_until_replicated(SETTLE_TIMEOUT).await.map_err(Failure::Unfit)?;
    let written = first_write::write(run, client, keys.probe(), READY_TIMEOUT).await;
    written.map_err(|why| Failure::Unresponsive(READY_TIMEOUT, why))?;
    cluster.wait_until_replicated(SETTLE_TIMEOUT).await.map_err(Failure::Unfit)
}

/// Gives the scenario of the run, and the one in its folder, its failover time and a load that the store can serve. Returns whether the
/// load was lowered.
pub(super) async fn adapt_scenario(
    run: &Run<'_>,
    testbed: &mut Processes,
    client: &Client,
    keys: &Keys,
    latency: Option<Duration>,
) -> Result<bool, Failure> {
    let patient = latency.map(|latency| run.scenario.with_latency(latency));
    let client = &match &patient {
        Some(patient) => capacity::reconnect(patient, &testbed.service()).await?,
        None => client.clone(),
    };
    let patient = &run.with_scenario(patient.as_ref());
    let capacity = capacity::measure(patient, client, keys.probe(), latency).await;
    let mut scenario = if run.scenario.lacks_failover_time() {
        run.scenario.with_failover_time(failover::measure(patient, testbed, client, keys).await?)
    } else if capacity.is_some() {
        run.scenario.clone()
    } else {
        return Ok(false);
    };
    if let Some(capacity) = capacity {
        let what = scenario.fit_to(capacity);
        testbed.errors().notes.push(what.clone());
        (run.on_event)(RunEvent::Host { what });
        let restarted = client.target().start_client(scenario.workload.timeout.0);
        restarted.await.map_err(Failure::ClientProgram)?;
    }
    store_scenario(run.folder, run.timed.get_or_init(|| scenario), run.options)?;
    Ok(capacity.is_some())
}
