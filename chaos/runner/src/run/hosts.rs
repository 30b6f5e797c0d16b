//! The hosts of the nodes, if those do not run on this machine.

use std::sync::Arc;

use hosts::place::{AgentProgram, HostSystem, Inventory, PlaceError, Restart};
use nodes::cluster::{HostTiming, Hosts, PeerRoundTrip};
use nodes::node::ExternalStore;
use nodes::processes::wait_for_interrupt;
use record::{HostInfo, Nanos};

use super::cleanup::outlived;
use super::failure::Failure;
use super::footprint::needs_trial_restarts;
use super::leftovers::HealError;
use super::{NODES, Run, RunEvent};

/// This program as the agent of a host.
const AGENT: AgentProgram =
    AgentProgram { name: "chaos", arguments: &["agent"], takes_folder: true, consent: Some("--allowed") };

/// Starts an agent on the host of each node, and reports the round-trip times to the hosts and between them.
pub(super) async fn open(run: &Run<'_>, place: &Inventory) -> Result<Arc<Hosts>, Failure> {
    let nodes = run.scenario.cluster.nodes.value as usize;
    let store = &run.scenario.cluster.target.value;
    if run.is_external()
        && store.info().installation().needs_majority_to_start
        && needs_trial_restarts(run.scenario)
    {
        return Err(Failure::Place(PlaceError::Refused(format!(
            "these faults may end a majority at once, and `restart` may not bring an external cluster of {store} back from that; \
             end only a minority at a time, without episodes, or leave out `running` in the file given with --on"
        ))));
    }
    let on_event = run.on_event;
    let tell = move |what| on_event(RunEvent::Host { what });
    let open = async {
        let pipes = place.prepare(AGENT, nodes, &tell).await?;
        let hosts = Hosts::open(pipes, place.port(), run.options.seed).await?;
        Ok::<Hosts, Failure>(match external_store(run, place) {
            Some(store) => hosts.find_stores(store, place.tls().cloned(), place.login().cloned()).await?,
            None => hosts,
        })
    };
    let mut interrupt = run.interrupt.clone();
    let hosts = tokio::select! {
        hosts = open => hosts?,
        // Whatever has been started ends with the future.
        () = wait_for_interrupt(&mut interrupt) => return Err(Failure::Interrupted),
    };
    for port in hosts.unused_ports() {
        tell(format!("no member listens on port {port} now; if that is not as usual, correct `ports`"));
    }
    hosts.timings().iter().map(describe).for_each(tell);
    describe_distances(hosts.distances()).into_iter().for_each(tell);
    Ok(Arc::new(hosts))
}

/// How to find the nodes of an external cluster; `None` for a managed one.
fn external_store(run: &Run<'_>, place: &Inventory) -> Option<ExternalStore> {
    let external = place.running()?;
    let info = run.scenario.cluster.target.info();
    Some(ExternalStore {
        ports: external.ports(&info.usual_ports()),
        installation: info.installation(),
        takes_probes: (place.login().is_none() || !info.installation().probes_need_login)
            && (place.tls().is_none() || info.installation().survives_handshakes),
        restart: external.restart.command().map(str::to_owned),
        is_out_of_reach: external.restart == Restart::OutOfReach,
    })
}

/// A sentence for each problem that [`Hosts::end_nodes`] has met, as for this machine.
pub(super) fn problems(ended: Vec<(String, Result<Vec<i32>, i32>)>) -> Vec<String> {
    let mut problems = Vec::new();
    for (host, left) in ended {
        match left {
            Ok(processes) if processes.is_empty() => {}
            Ok(processes) => problems.push(format!("on {host}: {}", outlived(&processes))),
            Err(process) => problems.push(format!("on {host}: {}", HealError::Process(process))),
        }
    }
    problems
}

/// Copies the files of the nodes into the run folder; with `logs_only`, without their data. Returns a sentence for
/// each host from which some are missing.
pub(super) async fn copy_files(run: &Run<'_>, hosts: &Hosts, logs_only: bool) -> Vec<String> {
    let missing = hosts.fetch(&run.folder.path().join(NODES), logs_only).await;
    let notes = missing.iter();
    notes.map(|error| format!("not all files of the nodes were copied: {error}")).collect()
}

/// The hosts for the record, in the order of the nodes.
pub(super) fn record(place: &Inventory, hosts: &Hosts) -> Vec<HostInfo> {
    let record = |timing: &HostTiming| {
        let HostSystem { os, cores } = place.system(&timing.host);
        HostInfo {
            name: timing.host.clone(),
            round_trip: timing.round_trip.as_nanos() as Nanos,
            clock_offset_ms: timing.clock_offset_ms,
            os,
            cores,
        }
    };
    hosts.timings().iter().map(record).collect()
}

/// `db2: 0.4 ms away, its clock is 12 ms ahead`.
fn describe(timing: &HostTiming) -> String {
    let offset = timing.clock_offset_ms;
    let clock = match offset {
        0 => "agrees with this one".to_owned(),
        1.. => format!("is {offset} ms ahead"),
        _ => format!("is {} ms behind", offset.unsigned_abs()),
    };
    let round_trip = timing.round_trip.as_secs_f64() * 1000.0;
    format!("{}: {round_trip:.1} ms away, its clock {clock}", timing.host)
}

/// The shortest and the longest round trip between two hosts; `None` if there is only one host.
fn describe_distances(distances: &[PeerRoundTrip]) -> Option<String> {
    let describe = |PeerRoundTrip { from, to, round_trip }: &PeerRoundTrip| {
        format!("{:.1} ms ({from} to {to})", round_trip.as_secs_f64() * 1000.0)
    };
    let nearest = distances.iter().min_by_key(|distance| distance.round_trip)?;
    let farthest = distances.iter().max_by_key(|distance| distance.round_trip)?;
    Some(format!("round trips between the hosts: from {} to {}", describe(nearest), describe(farthest)))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn processes_that_are_left_on_a_host_are_a_problem() {
        let ended = [("db1", Ok(Vec::new())), ("db2", Ok(vec![7])), ("db3", Err(8))];
        let ended = ended.map(|(host, left)| (host.to_owned(), left)).into();
        let killed = format!("on db2: {}", outlived(&[7]));
        assert_eq!(problems(ended), [&killed, "on db3: process 8 is still there after SIGKILL"]);
    }

    #[test]
    fn the_nearest_and_the_farthest_hosts_are_named() {
        let distances =
            [("db1", "db2", 900), ("db3", "db2", 32_500), ("db2", "db1", 400)].map(|(from, to, micros)| {
                PeerRoundTrip {
                    from: from.to_owned(),
                    to: to.to_owned(),
                    round_trip: Duration::from_micros(micros),
                }
            });
        assert_eq!(
            describe_distances(&distances).unwrap(),
            "round trips between the hosts: from 0.4 ms (db2 to db1) to 32.5 ms (db3 to db2)"
        );
        assert_eq!(describe_distances(&[]), None);
    }

    #[test]
    fn a_host_is_described_in_one_line() {
        let describe = |clock_offset_ms| {
            describe(&HostTiming {
                host: "db2".to_owned(),
                round_trip: Duration::from_micros(420),
                clock_offset_ms,
            })
        };
        assert_eq!(describe(12), "db2: 0.4 ms away, its clock is 12 ms ahead");
        assert_eq!(describe(-1), "db2: 0.4 ms away, its clock is 1 ms behind");
        assert_eq!(describe(0), "db2: 0.4 ms away, its clock agrees with this one");
    }
}
