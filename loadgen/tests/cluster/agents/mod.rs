//! Distributed runs.

mod hosts;
mod secrets;

use std::collections::BTreeMap;
use std::future::pending;
use std::process::Stdio;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use engine::client::ClientOptions;
use engine::clock::RunClock;
use engine::run::LoadConfig;
use engine::run_data::RunData;
use engine::schedule::Arrivals;
use engine::workload::{Mix, WorkloadConfig};
use loadgen::agents::{
    CoordinateError, Coordinated, PROCESSES_PER_AGENT, SharedPlan, SharedRun, coordinate, serve,
};
use record::{EventKind, Operation};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::TcpListener;
use tokio::process::Child;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::common::runs::*;
use crate::common::*;

/// An in-process agent, which stops when dropped.
struct Agent {
    address: String,
    task: JoinHandle<()>,
}

impl Drop for Agent {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn agent(clock: RunClock) -> Agent {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let task = tokio::spawn(async move { serve(listener, clock).await.unwrap() });
    Agent { address, task }
}

async fn agents(count: usize) -> Vec<Agent> {
    let mut agents = Vec::new();
    for _ in 0..count {
        agents.push(agent(RunClock::start()).await);
    }
    agents
}

fn addresses(agents: &[Agent]) -> Vec<String> {
    agents.iter().map(|agent| agent.address.clone()).collect()
}

fn plan(agents: Vec<String>, stub: &Stub, load: LoadConfig) -> SharedPlan {
    SharedPlan {
        agents,
        run: SharedRun {
            target: stub.endpoints().join(","),
            client: ClientOptions::default(),
            allow_unreachable: false,
            load,
        },
        history: true,
    }
}

/// A load of `duration_ms`.
fn load(arrivals: Arrivals, duration_ms: u64) -> LoadConfig {
    LoadConfig {
        arrivals,
        duration: Duration::from_millis(duration_ms),
        interval: Duration::from_millis(100),
        seed: 7,
        ..LoadConfig::default()
    }
}

fn only(operation: Operation) -> WorkloadConfig {
    WorkloadConfig { mix: Mix::new([(operation, 1)]).unwrap(), ..WorkloadConfig::default() }
}

const HOUR_MS: u64 = 3_600_000;

async fn run_to_the_end(plan: &SharedPlan) -> Coordinated {
    let run = coordinate(plan, RunClock::start(), pending());
    timeout(TEST_TIMEOUT, run).await.unwrap().unwrap()
}

fn merged(coordinated: Coordinated) -> RunData {
    let parts = coordinated.agents.into_iter().filter_map(|(agent, _, result)| Some((agent, result?)));
    RunData::of(parts.collect(), 100 * MS, TEST_TIMEOUT).unwrap()
}

/// The invocations in the history, and how often each occurs.
fn asked(merged: &RunData) -> BTreeMap<String, u64> {
    let mut asked = BTreeMap::new();
    let invocations = merged.history.iter().filter(|e| e.kind == EventKind::Invoke);
    for event in invocations {
        let what = format!("{:?} {} {:?}", event.f, event.key, event.value);
        *asked.entry(what).or_default() += 1;
    }
    asked
}

#[tokio::test]
async fn all_agents_together_execute_the_plan_exactly_once() {
    let stub = Stub::start(3).await;
    let agents = agents(3).await;
    for arrivals in [constant(400), poisson(400)] {
        let load = LoadConfig {
            warmup: Duration::from_millis(200),
            drain: TEST_TIMEOUT,
            timeout: Duration::from_secs(30),
            ..load(arrivals, 400)
        };
        let one = merged(run_to_the_end(&plan(addresses(&agents[..1]), &stub, load.clone())).await);
        let coordinated = run_to_the_end(&plan(addresses(&agents), &stub, load)).await;
        assert_eq!(coordinated.lost, None);
        let begins = coordinated.begins;
        for (_, _, result) in &coordinated.agents {
            let first = result.as_ref().unwrap().load.intervals[0].start;
            assert_eq!(first, begins + 200 * MS, "all agents have the same intervals");
        }
        let three = merged(coordinated);
        assert!(one.load.planned > 100, "{}", one.load.planned);
        assert_eq!(asked(&one), asked(&three));
        assert_eq!(one.load.planned, three.load.planned);
        assert_eq!(one.warmup.total(), three.warmup.total());
        check_history(&three.history);
        assert_eq!(three.load.planned, three.load.counts.total());
        let slices =
            three.load.intervals.iter().fold((0, 0), |(planned, ended), slice| {
                (planned + slice.planned, ended + slice.counts.total())
            });
        assert_eq!(slices, (three.load.planned, three.load.planned));
        let agents_of: std::collections::BTreeSet<u64> =
            three.history.iter().map(|event| event.process / PROCESSES_PER_AGENT).collect();
        assert_eq!(agents_of.len(), 3);
    }
}

#[tokio::test]
async fn a_closed_loop_divides_its_clients_and_operation_numbers() {
    let stub = Stub::start(1).await;
    let agents = agents(2).await;
    let load = LoadConfig { workload: only(Operation::Put), ..load(Arrivals::Closed { clients: 3 }, 300) };
    let plan = plan(addresses(&agents), &stub, load);
    let merged = merged(run_to_the_end(&plan).await);
    assert!(merged.load.planned > 0 && merged.load.lag.is_none());
    // The value depends on the operation number, so every value is unique.
    assert!(asked(&merged).values().all(|times| *times == 1));
    check_history(&merged.history);
}

#[tokio::test]
async fn the_preload_runs_once_before_the_start() {
    let stub = Stub::start(1).await;
    let agents = agents(2).await;
    let load = LoadConfig {
        workload: WorkloadConfig { keys: 40, ..only(Operation::Get) },
        preload: true,
        ..load(poisson(200), 300)
    };
    let plan = plan(addresses(&agents), &stub, load);
    let merged = merged(run_to_the_end(&plan).await);
    let of = |f| merged.history.iter().filter(move |e| e.f == f && e.kind == EventKind::Ok);
    assert_eq!(of(record::Function::Write).count(), 40);
    assert!(
        of(record::Function::Read).all(|event| event.value != record::Value::Absent),
        "every record exists"
    );
    assert_eq!(check_history(&merged.history).get("ok").copied(), Some(40 + merged.load.counts.ok));
}

#[tokio::test]
async fn clock_offsets_are_measured_correctly() {
    let stub = Stub::start(1).await;
    let clock = RunClock::start();
    // One agent was started after the coordinator, so its clock is behind; the other one was started long before.
    let origins = [Instant::now(), Instant::now() - Duration::from_secs(5)];
    let mut agents = Vec::new();
    for origin in origins {
        agents.push(agent(RunClock::at(origin)).await);
    }
    let plan = plan(addresses(&agents), &stub, load(poisson(100), 200));
    let coordinated = timeout(TEST_TIMEOUT, coordinate(&plan, clock, pending())).await.unwrap().unwrap();
    for ((_, found, result), origin) in coordinated.agents.iter().zip(origins) {
        let behind = origin.saturating_duration_since(clock.origin()).as_nanos() as i64;
        let truth = clock.origin().saturating_duration_since(origin).as_nanos() as i64 - behind;
        assert!(found.offset.abs_diff(truth) <= found.error, "{found:?} instead of {truth}");
        let ended = result.as_ref().unwrap().last_operation_end;
        assert!(ended >= coordinated.begins && ended <= clock.now() + found.error);
    }
}

#[tokio::test]
async fn a_lost_agent_is_named_and_stops_the_others() {
    let stub = Stub::start(1).await;
    let agents = agents(2).await;
    let proxy = Proxy::start(&agents[1].address).await;
    let plan =
        plan(vec![agents[0].address.clone(), proxy.address.clone()], &stub, load(poisson(200), HOUR_MS));
    let (coordinated, ()) = tokio::join!(run_to_the_end(&plan), async {
        load_arrives(&stub).await;
        proxy.cut(true);
    });
    let lost = coordinated.lost.as_ref().unwrap();
    assert_eq!(lost.agent, proxy.address);
    assert!(lost.to_string().contains(&proxy.address), "{lost}");
    let results: Vec<bool> = coordinated.agents.iter().map(|(_, _, result)| result.is_some()).collect();
    assert_eq!(results, [true, false]);
    let rest = merged(coordinated);
    assert!(rest.stopped && rest.load.planned > 0);
    // The disconnected agent has ended its run, too, and accepts another one.
    free_again(&agents[1].address, &stub).await;
}

async fn load_arrives(stub: &Stub) {
    // Each agent tries a few operations before the load.
    until(|| stub.cluster.arrived.load(Ordering::SeqCst) >= 20).await;
}

/// Waits until the agent accepts a run.
async fn free_again(agent: &str, stub: &Stub) {
    let plan = plan(vec![agent.to_owned()], stub, load(poisson(100), 100));
    let attempts = async {
        while coordinate(&plan, RunClock::start(), pending()).await.is_err() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(TEST_TIMEOUT, attempts).await.unwrap();
}

#[tokio::test]
async fn an_agent_serves_one_coordinator_at_a_time() {
    let stub = Stub::start(1).await;
    let agents = agents(1).await;
    let long = plan(addresses(&agents), &stub, load(poisson(100), HOUR_MS));
    let first = tokio::spawn(async move {
        let _ = coordinate(&long, RunClock::start(), pending()).await;
    });
    load_arrives(&stub).await;
    let plan = plan(addresses(&agents), &stub, load(poisson(100), 100));
    let second = coordinate(&plan, RunClock::start(), pending()).await;
    match second {
        Err(CoordinateError::Refused { agent, reason, wrong_order }) => {
            assert_eq!((agent, wrong_order), (agents[0].address.clone(), false));
            assert!(reason.contains("busy"), "{reason}");
        }
        other => panic!("{other:?}"),
    }
    first.abort();
    free_again(&agents[0].address, &stub).await;
}

#[tokio::test]
async fn a_stop_ends_the_run_of_all_agents() {
    let stub = Stub::start(1).await;
    let agents = agents(2).await;
    let plan = plan(addresses(&agents), &stub, load(poisson(200), HOUR_MS));
    let run = coordinate(&plan, RunClock::start(), load_arrives(&stub));
    let coordinated = timeout(TEST_TIMEOUT, run).await.unwrap().unwrap();
    assert_eq!(coordinated.lost, None);
    let merged = merged(coordinated);
    assert!(merged.stopped);
    assert_eq!(merged.load.planned, merged.load.counts.total());
}

#[tokio::test]
async fn invalid_runs_are_rejected_with_a_reason() {
    let stub = Stub::start(1).await;
    let agents = agents(2).await;
    let crowded = LoadConfig { max_in_flight: 1, ..load(poisson(5), 100) };
    let inserting = LoadConfig { workload: only(Operation::Insert), ..load(poisson(5), 100) };
    for (load, word) in [
        (load(poisson(5), 0), "duration"),
        (load(Arrivals::Closed { clients: 1 }, 100), "clients"),
        (crowded, "--max-in-flight"),
        (inserting, "insert"),
    ] {
        let plan = plan(addresses(&agents), &stub, load);
        let result = coordinate(&plan, RunClock::start(), pending()).await;
        match result {
            Err(CoordinateError::Refused { reason, wrong_order, .. }) => {
                assert!(wrong_order && reason.contains(word), "{word}: {reason}");
            }
            other => panic!("{word}: {other:?}"),
        }
        tokio::join!(free_again(&agents[0].address, &stub), free_again(&agents[1].address, &stub));
    }
    let twice = vec![agents[0].address.clone(); 2];
    let result = coordinate(&plan(twice, &stub, load(poisson(5), 100)), RunClock::start(), pending()).await;
    assert!(result.unwrap_err().to_string().contains("duplicate"));
    let (_socket, refusing) = refusing_address();
    let result =
        coordinate(&plan(vec![refusing.clone()], &stub, load(poisson(5), 100)), RunClock::start(), pending())
            .await;
    assert!(result.unwrap_err().to_string().contains(&refusing));
}

/// Starts an agent process; returns it with its address.
async fn process() -> (Child, String) {
    let mut child = loadgen(&["agent", "--listen", "127.0.0.1:0"]).stdout(Stdio::piped()).spawn().unwrap();
    let mut line = String::new();
    let mut out = BufReader::new(child.stdout.take().unwrap());
    timeout(TEST_TIMEOUT, out.read_line(&mut line)).await.unwrap().unwrap();
    let address = line.trim().strip_prefix("agent on ").unwrap().to_owned();
    (child, address)
}

#[tokio::test]
async fn the_command_writes_one_record_and_a_line_per_agent() {
    let stub = Stub::start(1).await;
    let ((_one, first), (_two, second)) = (process().await, process().await);
    let folder = TempDir::new().unwrap();
    let run = format!("run --endpoints {} --rate 500 -d 1s", stub.endpoints()[0]);
    let printed =
        ends_with(0, &folder, &format!("coordinate --agents {first},{second} --out run -- {run}")).await;
    for agent in [&first, &second] {
        assert!(printed.contains(&format!("agent {agent}: clock ")), "{printed}");
    }
    let (out, manifest, load) = recorded(&folder);
    assert!(load.planned > 300 && load.planned == load.counts.ok, "{:?}", load.counts);
    assert!(!manifest.partial && !out.file("history.jsonl").exists());
    let agents = &manifest.configuration["agents"]["each"];
    assert_eq!(agents[1]["address"], second.as_str());
    assert!(out.file("latency.hlog").exists() && out.file("report.html").exists());
}

#[tokio::test]
async fn a_killed_agent_is_named_and_the_record_is_partial() {
    let stub = Stub::start(1).await;
    let ((_one, first), (mut doomed, second)) = (process().await, process().await);
    let folder = TempDir::new().unwrap();
    let run = format!("run --endpoints {} --rate 200 -d 1h", stub.endpoints()[0]);
    let coordinator = spawn(&folder, &format!("coordinate --agents {first},{second} --out run -- {run}"));
    load_arrives(&stub).await;
    doomed.kill().await.unwrap();
    let printed = exits_with(5, coordinator).await;
    assert!(printed.contains(&format!("agent {second} was lost")), "{printed}");
    let (_, manifest, load) = recorded(&folder);
    assert!(manifest.partial && load.planned == load.counts.total());
    let each = &manifest.configuration["agents"]["each"];
    assert_eq!((&each[0]["lost"], &each[1]["lost"]), (&false.into(), &true.into()));
}
