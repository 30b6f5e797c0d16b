//! A run on real nodes: prepares it, starts the nodes, drives the scenario, and cleans up.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use engine::clock::RunClock;
use judge::facts::{Cause, FailedNode, FailureKind, RunErrors};
use nodes::cluster::{Cluster, ClusterConfig, Hosts};
use nodes::node::LogWatch;
use nodes::node::assertions;
use nodes::processes::Processes;
use nodes::proxy::FaultProxy;
use record::Manifest;
use scenario::Reads;
use scenario::panics::catch_async;
use scenario::testbed::{Service, Testbed};
use tokio::net::TcpListener;

use super::cleanup::clean_up;
use super::drive::{check_measurable, connect, drive};
use super::failure::Failure;
use super::keys::Keys;
use super::leftovers::{Leftovers, OwnKeys};
use super::quota::QuotaGuard;
use super::{NODES, Run, RunEvent, abort, adapter, external, finished, hosts, log_times, store_record};
use crate::doctor::PortWatch;
use crate::folder::Observed;

/// Runs a scenario on real processes, and leaves nothing running.
pub(super) async fn run(run: &Run<'_>, manifest: &mut Manifest) -> Result<Observed, Failure> {
    check_measurable(run)?;
    let hosts = match run.place {
        Some(place) => {
            let hosts = hosts::open(run, place).await?;
            manifest.machine.hosts = hosts::record(place, &hosts);
            Some(hosts)
        }
        None => None,
    };
    if run.is_external() {
        manifest.set_external();
    }
    let logs = (hosts.is_none() && !run.is_external())
        .then(|| LogWatch::start(&run.folder.file(NODES), run.scenario.failover_time.map(|time| time.0)))
        .flatten();
    let mut result = catch_async(start_and_drive(run, hosts.clone(), manifest)).await;
    if let Some(origin) = result.as_ref().ok().and_then(|observed| observed.record.errors.origin) {
        log_times::write(run.folder, RunClock::at(origin), logs.as_ref(), hosts.as_deref()).await;
    }
    if let Some(hosts) = hosts {
        result = leave(run, &hosts, result).await;
    }
    add_problems(result, clean_up(run.folder).await)
}

/// Copies the files of the nodes from their hosts, and leaves nothing there.
async fn leave(run: &Run<'_>, hosts: &Hosts, result: Result<Observed, Failure>) -> Result<Observed, Failure> {
    let result = add_problems(result, hosts::problems(hosts.end_nodes().await));
    let logs_only = !run.options.keep_data && !needs_data(&result);
    let notes = hosts::copy_files(run, hosts, logs_only).await;
    hosts.close().await;
    match result {
        Ok(mut observed) => {
            observed.record.errors.notes.extend(notes);
            Ok(observed)
        }
        Err(failure) => Err(failure.with_others(notes)),
    }
}

/// Adds what was wrong after the end of the nodes.
fn add_problems(result: Result<Observed, Failure>, problems: Vec<String>) -> Result<Observed, Failure> {
    match result {
        Ok(mut observed) => {
            observed.record.errors.tool_errors.extend(problems);
            Ok(observed)
        }
        Err(failure) => Err(failure.with_others(problems)),
    }
}

/// Whether somebody will look at the data of the nodes, as far as that is known before the checks.
fn needs_data(result: &Result<Observed, Failure>) -> bool {
    match result {
        Ok(Observed { record, .. }) => {
            record.halt.is_some()
                || !record.errors.is_empty()
                || !record.unreported_damage.is_empty()
                || record.final_write_acknowledged == Some(false)
        }
        Err(failure) => !failure.is_interrupt(),
    }
}

async fn start_and_drive(
    run: &Run<'_>,
    hosts: Option<Arc<Hosts>>,
    manifest: &mut Manifest,
) -> Result<Observed, Failure> {
    store_record::install(run, hosts.as_deref(), manifest).await?;
    let options = run.options;
    let proxy = match (&hosts, &options.toxiproxy) {
        (Some(hosts), _) => FaultProxy::on_hosts(options.seed, hosts.agents().to_vec()),
        (None, Some(url)) => FaultProxy::remote(url).await?,
        (None, None) => FaultProxy::embedded(options.seed),
    };
    let proxy_api = serve_api(&proxy, options.proxy_api).await?;
    let spec = cluster_config(run, hosts);
    Leftovers::write(run.folder, options.toxiproxy.as_ref(), &spec)?;
    let began = Instant::now();
    let ports = PortWatch::default();
    let mut testbed = open_testbed(run, &spec, proxy, &ports, manifest).await?;
    testbed.share_cut_points(&run.steering.cut_points);
    testbed.allow_commands(
        options.executable().to_owned(),
        Box::new(super::leftovers::CommandFiles(run.folder.clone())),
    );
    let service = testbed.service();
    manifest.nodes.clone_from(&service.nodes);
    let keys = Keys::of(run);
    let tell = |what| (run.on_event)(RunEvent::Host { what });
    let taken_over = catch_async(async {
        Leftovers::set_keys(run.folder, own_keys(run, &keys))?;
        external::take_over(run, &mut testbed, &keys).await
    });
    let (mut result, quota) = match taken_over.await {
        Ok(quota) => {
            let meter = quota.as_ref().map(QuotaGuard::meter);
            let driven = drive(run, &mut testbed, began.elapsed(), &keys, ports, proxy_api, meter);
            let result = catch_async(driven).await;
            quota.iter().for_each(QuotaGuard::disarm);
            (result, quota)
        }
        Err(failure) => (Err(failure), None),
    };
    testbed.errors().notes.extend(Leftovers::notes(run.folder));
    let is_touched = !matches!(result, Err(Failure::Untouched(_)));
    if is_touched {
        // First, because a fault that was cut short may have left too few nodes to delete anything.
        testbed.release_nodes().await;
    }
    let mut left = None;
    if let Some(prefix) = keys.own_prefix().filter(|_| is_touched) {
        // Deleting may take long, and the user may not wait for it.
        let mut errors = testbed.errors_so_far();
        abort::record(run.folder, &mut errors);
        errors
            .notes
            .push(format!("the run ended before it had deleted its keys, which begin with `{prefix}`"));
        finished::save_early(run, manifest, &mut result, errors).await;
        tell(format!("the run is recorded; deleting the keys that begin with `{prefix}`"));
        left = delete_keys(run, &keys, &service, testbed.cluster()).await;
    }
    if left.is_none() && keys.own_prefix().is_some() {
        let error = Leftovers::set_keys(run.folder, None).err();
        testbed.errors().notes.extend(error.map(|error| record::with_causes(&error)));
    }
    quota.iter().filter_map(QuotaGuard::describe_end).for_each(tell);
    let alarm = quota.as_ref().and_then(QuotaGuard::late_alarm);
    testbed.errors().repairs.extend(alarm);
    store_record::add_upgrades(testbed.cluster().later_versions(), manifest);
    // A tracer that has failed has taken its node along, which is reported.
    let file_operations = testbed.take_file_operations().await.unwrap_or_default();
    let first_sights = testbed.first_sights().to_vec();
    let mut errors = testbed.shut_down().await;
    add_failed_assertions(run, &service.names(), &mut errors);
    if !first_sights.is_empty() {
        let scenario = run.with_measured_time().scenario.with_crash_points(&first_sights);
        let stored = super::store_scenario(run.folder, &scenario, options);
        errors.tool_errors.extend(stored.err().map(|error| record::with_causes(&error)));
    }
    errors.notes.extend(left);
    if let Some(notice) = abort::record(run.folder, &mut errors) {
        run.abort_notice.set(notice).expect("a run shuts its cluster down once");
    }
    match result {
        Ok(mut observed) => {
            observed.record.errors = errors;
            let crash_points = first_sights.into_iter().map(|(_, point, _)| point).collect();
            Ok(Observed { file_operations, crash_points, ..observed })
        }
        // Crashes too: a node that did not come back may belong to an external cluster.
        Err(failure) => {
            let of_nodes = errors.failure_messages();
            Err(failure
                .with_others([errors.outage_errors, of_nodes, errors.tool_errors, errors.notes].concat()))
        }
    }
}

/// A failed assertion counts as a crash, which it would be in a debug build. It has no time, so it shares the excuse of any exit of its node.
fn add_failed_assertions(run: &Run<'_>, names: &[String], errors: &mut RunErrors) {
    let is_damaged = names.iter().any(|node| errors.damage.sound_periods(node).len() > 1);
    for node in names {
        for assertion in assertions::failed(&run.folder.path().join(NODES).join(node)) {
            let message = format!("node {node} has reported a failed assertion: {assertion}");
            let (at, node) = (errors.now(), Some(node.clone()));
            let excuse = errors.failed_nodes.iter().find_map(|own| own.after.filter(|_| own.node == node));
            let after = excuse.or(is_damaged.then_some(Cause::EarlierDamage));
            errors.failed_nodes.push(FailedNode { node, at, kind: FailureKind::Assertion, after, message });
        }
    }
}

/// Starts the nodes, or finds them.
async fn open_testbed(
    run: &Run<'_>,
    spec: &ClusterConfig,
    proxy: FaultProxy,
    ports: &PortWatch,
    manifest: &mut Manifest,
) -> Result<Processes, Failure> {
    let Some(surveyed) = run.surveyed else {
        let watch_ports = |cluster: &Cluster| ports.follow(spec, cluster);
        let started = Processes::start(spec, proxy, &mut run.interrupt.clone(), &watch_ports).await;
        return started
            .map_err(|error| adapter::explain(run, error.into(), ports))?
            .ok_or(Failure::Interrupted);
    };
    store_record::add_software(&surveyed.software, manifest);
    Ok(Processes::at_url(spec, surveyed, run.interrupt.clone())?)
}

/// The keys that the run writes into an external cluster.
fn own_keys(run: &Run<'_>, keys: &Keys) -> Option<OwnKeys> {
    Some(OwnKeys {
        prefix: keys.own_prefix()?.to_owned(),
        cluster: match &run.scenario.cluster.url {
            Some(url) => scenario::masked_url(url),
            None => format!("the cluster that its {} names", super::PLACE_FILE),
        },
    })
}

/// Deletes the keys of the run where others may have data. Returns a note if some may be left.
async fn delete_keys(run: &Run<'_>, keys: &Keys, service: &Service, cluster: &Cluster) -> Option<String> {
    let service = &external::removing(cluster, service);
    // If this fails, the run had no client either, and has written nothing.
    let client = connect(run.scenario, service, Reads::Linearizable).ok()?;
    keys.delete(&client, service, run.on_event).await
}

/// Serves the HTTP API of embedded proxies, if an address is given. Returns the actual address.
async fn serve_api(proxy: &FaultProxy, address: Option<SocketAddr>) -> Result<Option<SocketAddr>, Failure> {
    let (Some(address), FaultProxy::Embedded(embedded)) = (address, proxy) else {
        return Ok(None);
    };
    let failed = |error| Failure::Api(address, error);
    let listener = TcpListener::bind(address).await.map_err(failed)?;
    embedded.serve_api_of_run(listener).map(Some).map_err(failed)
}

/// The cluster that the scenario needs.
fn cluster_config(run: &Run<'_>, hosts: Option<Arc<Hosts>>) -> ClusterConfig {
    let (scenario, options) = (run.scenario, run.options);
    ClusterConfig {
        nodes: scenario.cluster.nodes.value as usize,
        folder: run.folder.path().join(NODES),
        store: scenario.cluster.target.value.clone(),
        command: options.node_command.clone(),
        node_arguments: options.node_arguments.clone(),
        obedient: scenario.has_fault(|effects| effects.needs_fault_injection),
        watch: scenario.watch(),
        link_prefix: match options.toxiproxy {
            // Keeps the proxies of different runs on one server apart.
            Some(_) => format!("{:08x}-", ::hosts::random() as u32),
            None => String::new(),
        },
        settings: scenario.cluster.settings(),
        hosts,
    }
}
