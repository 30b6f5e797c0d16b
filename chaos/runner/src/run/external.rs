//! What a run does in an external cluster before its first fault: it asks what the cluster is, refuses what would harm its owner, and tries
//! each operation once.

use std::time::Duration;

use engine::client::{Call, Client};
use nodes::cluster::Cluster;
use nodes::processes::{Processes, wait_for_interrupt};
use record::{Operation, OutcomeKind};
use scenario::monitor::SAMPLE_INTERVAL;
use scenario::store::{self, Surveyed, Visitor};
use scenario::testbed::{Service, Testbed};
use scenario::workloads::Rehearsal;
use scenario::{Reads, Scenario};
use stores::outcome::Outcome;
use stores::room::RoomAlarm;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use super::drive::connect;
use super::failure::Failure;
use super::footprint::WriteVolume;
use super::keys::Keys;
use super::quota::QuotaGuard;
use super::{Run, RunEvent, RunOptions};

/// The time in which each operation has to succeed.
const TRIAL_TIMEOUT: Duration = Duration::from_secs(10);
/// The time for an earlier failover to end. Sentinels demote a primary after ten seconds or more.
const ONE_LEADER_TIMEOUT: Duration = Duration::from_secs(15);

/// Asks the cluster of a drill what it is. `None` for any other scenario.
pub(super) async fn survey(
    scenario: &Scenario,
    options: &RunOptions,
    mut interrupt: watch::Receiver<bool>,
    on_event: &(dyn Fn(RunEvent) + Send + Sync),
) -> Result<Option<Surveyed>, Failure> {
    let Some(access) = scenario.cluster.access().transpose().map_err(Failure::Untouched)? else {
        return Ok(None);
    };
    for what in access.url.warnings(&access.security) {
        on_event(RunEvent::Host { what: format!("warning: {what}") });
    }
    let beside = scenario.workload.beside();
    let visitor = Visitor {
        executable: options.executable(),
        timeout: scenario.workload.timeout.0,
        other_clients: beside.kinds().map(|kind| u64::from(kind.load(&beside).0)).sum(),
    };
    tokio::select! {
        surveyed = store::survey(&scenario.cluster.target, access, &visitor) => surveyed.map(Some).map_err(Failure::Untouched),
        () = wait_for_interrupt(&mut interrupt) => Err(Failure::Interrupted),
    }
}

/// If the cluster is external: checks that it has room and serves, says what the run will write, and only then puts the proxies between its
/// nodes.
pub(super) async fn take_over(
    run: &Run<'_>,
    testbed: &mut Processes,
    keys: &Keys,
) -> Result<Option<QuotaGuard>, Failure> {
    let Some(prefix) = keys.own_prefix() else {
        return Ok(None);
    };
    if let Some(Surveyed { following, .. }) = run.surveyed {
        let warning = following.note.as_ref().map(|note| format!("warning: {note}"));
        for what in following.news.clone().into_iter().chain(warning) {
            (run.on_event)(RunEvent::Host { what });
        }
        testbed.errors().notes.extend(following.note.clone());
    }
    let (abort, mut interrupt) = (testbed.errors().abort.clone(), run.interrupt.clone());
    let (cluster, service) = (testbed.cluster(), testbed.service());
    let checks = async {
        if let Some(harm) = cluster.harm().await {
            return Err(Failure::Untouched(harm));
        }
        let volume = WriteVolume::of(run.scenario);
        let quota =
            QuotaGuard::start(cluster.quota_gauges(), volume, &abort).await.map_err(Failure::Untouched)?;
        cluster.prepare_for_clients().await.map_err(Failure::Untouched)?;
        if cluster.is_at_url() && !cluster.wait_until_settled(ONE_LEADER_TIMEOUT).await {
            let why = "several addresses of the URL take writes, although only one node of such a cluster should; name one primary and its replicas";
            return Err(Failure::Untouched(why.to_owned()));
        }
        let tell = |what| (run.on_event)(RunEvent::Host { what });
        tell(quota.as_ref().map_or_else(
            || "the cluster reports no limit of its size, so the run does not watch its room".to_owned(),
            QuotaGuard::describe_start,
        ));
        let fate = if service.target.supports(Operation::Delete) {
            "are deleted at the end"
        } else {
            "stay: the store file has no `delete`"
        };
        tell(format!("writing {volume}, only to keys that begin with `{prefix}`, which {fate}"));
        if run.scenario.commands().next().is_some() {
            tell(
                "the load also goes on while the run waits for a command or its effect, and then writes more"
                    .to_owned(),
            );
        }
        try_operations(run, cluster, &service, keys).await?;
        Ok(quota)
    };
    let quota = tokio::select! {
        checked = checks => checked?,
        () = abort.requested() => return Err(Failure::Aborted),
        () = wait_for_interrupt(&mut interrupt) => return Err(Failure::Interrupted),
    };
    if !run.scenario.is_drill() {
        testbed.intercept_links().await?;
    }
    Ok(quota)
}

/// The same service with a client that leaves no trace of the keys that it deletes. It goes on in a cluster that has no room.
pub(super) fn removing(cluster: &Cluster, service: &Service) -> Service {
    let ((name, value), mut service) = (stores::store::REMOVING, service.clone());
    service.room_alarm = RoomAlarm::default();
    if service.target.client_settings().contains(&name) {
        service.target =
            cluster.target_with([(name.to_owned(), value.to_owned())].into()).unwrap_or(service.target);
    }
    service
}

/// Sends each operation of the run once. A deletion comes first, so that nothing is written that would have to stay.
async fn try_operations(
    run: &Run<'_>,
    cluster: &Cluster,
    service: &Service,
    keys: &Keys,
) -> Result<(), Failure> {
    let (scenario, workload) = (run.scenario, &run.scenario.workload);
    service.target.start_client(workload.timeout.0).await.map_err(Failure::ClientProgram)?;
    let client = connect(scenario, service, Reads::Linearizable)?;
    let (reader, remover) = (
        connect(scenario, service, workload.reads)?,
        connect(scenario, &removing(cluster, service), Reads::Linearizable)?,
    );
    let (key, value) = (|| keys.probe().into(), || "trial".to_owned());
    let deletes = service.target.supports(Operation::Delete);
    let swaps = service.target.can_swap()
        && (workload.mix.cas > 0 || workload.groups.iter().any(|group| group.mix.cas > 0));
    let calls = [
        (deletes, "delete", &remover, Call::Delete { key: key() }),
        (true, "write", &client, Call::Put { key: key(), value: value() }),
        (true, "read", &client, Call::Get { key: key() }),
        (workload.reads != Reads::Linearizable, "serializable read", &reader, Call::Get { key: key() }),
        (
            swaps,
            "compare-and-swap",
            &client,
            Call::Cas { key: key(), expected: Some(value()), value: "swapped".to_owned() },
        ),
        (deletes, "delete", &remover, Call::Delete { key: key() }),
    ];
    let advice = if scenario.is_drill() {
        "check that the URL includes the leader, and that its user may read, write and delete keys that begin with `whitewater`"
    } else {
        "if it needs TLS or a login, add `tls` or `token_file` to the file given with --on"
    };
    for (number, (_, name, client, call)) in calls.iter().filter(|(is_used, ..)| *is_used).enumerate() {
        if let Err(why) = patiently(client, call).await {
            if service.room_alarm.has_rung() {
                return Err(Failure::Aborted);
            }
            let why = format!("the cluster accepts no {name}: {why}\n{advice}");
            return Err(if number == 0 { Failure::Untouched(why) } else { Failure::Unfit(why) });
        }
    }
    let (plan, beside) = (scenario.workloads(), workload.beside());
    for kind in beside.kinds() {
        let rehearsal = Rehearsal { plan: &plan, service, keys: keys.of_workloads() };
        let tried = kind.rehearse(rehearsal).await;
        tried.map_err(|why| {
            Failure::Unfit(format!(
                "the cluster's {} do not work: {why}\ncheck the rights of the user, or leave them out",
                kind.name()
            ))
        })?;
    }
    Ok(())
}

/// Repeats an operation until it succeeds or is rejected. Returns the error of the last attempt.
async fn patiently(client: &Client, call: &Call) -> Result<(), String> {
    let deadline = Instant::now() + TRIAL_TIMEOUT;
    loop {
        match client.execute(call, (Instant::now() + client.timeout()).into()).await.outcome {
            Outcome::Ok(_) => return Ok(()),
            Outcome::Failed(failure) | Outcome::Unknown(failure)
                if failure.kind == OutcomeKind::Rejected || Instant::now() > deadline =>
            {
                return Err(failure.to_string());
            }
            _ => sleep(SAMPLE_INTERVAL).await,
        }
    }
}
