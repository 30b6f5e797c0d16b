//! The simulation engine runs a scenario on the server's own replica, log and snapshots, in one thread and in simulated time.
//!
//! ```text
//!  scenario ──► faults ───┬─► world ──┬─► node      the server's replica, WAL and snapshots
//!           └─► clients ──┘     │      ├─► disk      loses what was not synced
//!                               │      ├─► network   connections, partitions, delay, loss
//!                               │      └─► oracle    invariants, checked after every step
//!                               └─► verdict          the same as with real processes
//! ```
//!
//! A run is deterministic: the scenario and a seed decide everything, in every process and build, because there are no threads, clocks
//! or sockets. (Times between arrivals go through `ln`, whose last bit may differ on another type of processor.) Besides the checks of
//! real runs, an `oracle` checks the internal state of the nodes. Faults stay within what the protocol tolerates: the scenario linter
//! ensures it.
//!
//! The gRPC layer, the real transport with its handshakes, and clients that watch and scan are left to the process engine. Half of all
//! runs write in sessions, and half of all runs with correct clocks serve reads under a leader lease.

mod clients;
mod clock;
mod coverage;
mod disk;
mod durable_state;
mod event_queue;
mod incarnations;
mod joining;
mod links;
mod machine;
mod message_log;
mod network;
mod node;
mod node_selector;
mod oracle;
mod peer_messages;
mod processes;
mod requests;
mod response_checker;
mod sessions;
mod testbed;
mod world;

#[cfg(test)]
mod tests;

use std::time::Duration;

use reports::record::{Event, Halt, Load, Nanos, NodeInfo, Outcome, RecordError, RunFolder, Verdict};
use tokio::sync::watch;

use self::clients::Clients;
pub use self::coverage::Coverage;
use self::message_log::MessageLog;
use self::testbed::SimulatedCluster;
use self::world::World;
use crate::checker::IndexOrder;
use crate::fault::{FaultRunner, PlannedFault};
use crate::monitor::Monitor;
use crate::scenario::{Demands, Reads, Refusal, Scenario, admit};
use crate::testbed::{Engine, run_now};
use crate::verdict::{LoadPeriod, Measured, RunRecord, measure, verdict};

const SECOND: Nanos = 1_000_000_000;
/// Time for a new cluster to elect its first leader.
const STARTUP_TIMEOUT: Nanos = 10 * SECOND;
/// Time for operations in flight to complete after the load.
const DRAIN_TIMEOUT: Nanos = 5 * SECOND;
/// Time for each of the final steps: to read all keys, to write once more, and to let the nodes converge.
const FINAL_CHECK_TIMEOUT: Nanos = 15 * SECOND;

/// The result of a simulated run.
#[derive(Debug)]
pub struct Simulated {
    /// The verdict, as of a run with real processes.
    pub verdict: Verdict,
    /// The failed invariant, if one that only the simulator can check has ended the run.
    pub inside: Option<String>,
    /// How often rare paths of the protocol were taken.
    pub coverage: Coverage,
    /// Hash of all events. Runs of the same scenario and seed have the same one.
    pub trace: u64,
    /// Simulated time in nanoseconds.
    pub length: Nanos,
    /// Number of acknowledged operations.
    pub acknowledged: u64,
}

/// Why the simulator cannot run this scenario, one sentence for each reason.
pub fn refusals(scenario: &Scenario) -> Vec<String> {
    admit(scenario, None, Engine::Sim)
        .iter()
        .map(Refusal::why)
        .collect()
}

/// Simulates a scenario with one seed. The run ends at the first broken invariant. With `keep_going` it ignores them, and is judged only
/// by the checks for real processes. Watches, scans and sessions are left out; after any other [refusal](refusals), the outcome is an error.
pub fn simulate(scenario: &Scenario, seed: u64, keep_going: bool) -> Simulated {
    simulate_demanding((scenario, &Demands::default()), seed, keep_going)
}

/// Like [`simulate`], with the checks that are demanded.
pub(crate) fn simulate_demanding(
    (scenario, demands): (&Scenario, &Demands),
    seed: u64,
    keep_going: bool,
) -> Simulated {
    let scenario = scenario.with_clients_of(Engine::Sim);
    if let Some(refusal) = admit(&scenario, None, Engine::Sim).first() {
        return Simulated {
            verdict: Verdict {
                outcome: Outcome::Error,
                reason: refusal.to_string(),
                checks: Vec::new(),
            },
            inside: None,
            coverage: Coverage::default(),
            trace: 0,
            length: 0,
            acknowledged: 0,
        };
    }
    let scenario = &scenario.for_run(demands, None, seed);
    let names = names(scenario);
    let mut run = Run::prepare(scenario, seed, None);
    run.testbed.world.keep_going = keep_going;
    run.run();
    let (coverage, trace, length) = (
        run.testbed.world.coverage,
        run.testbed.world.trace,
        run.testbed.world.now,
    );
    let inside = run
        .testbed
        .world
        .violation
        .as_ref()
        .and_then(|violation| violation.check);
    let mut record = run.into_record();
    let measured: Measured = measure(&names, &mut record);
    Simulated {
        verdict: verdict((scenario, demands), &names, &record, &measured).verdict,
        inside: inside.map(|check| check.to_string()),
        coverage,
        trace: record.events.iter().fold(trace, with_event),
        length,
        acknowledged: record.load.load.counts.ok,
    }
}

/// Adds an event of the history to the trace of a run.
fn with_event(trace: u64, event: &Event) -> u64 {
    let value = event.time ^ event.process << 40 ^ event.index.unwrap_or(0) << 20 ^ event.kind as u64;
    (trace ^ value)
        .wrapping_mul(0x0000_0100_0000_01b3)
        .rotate_left(17)
}

/// Simulates a scenario whose random choices are already drawn. Writes the history, the last messages and the disks of all nodes to
/// the run folder. The load ends early if `interrupt` turns true. The caller computes the verdict.
pub(crate) fn simulate_and_record(
    scenario: &Scenario,
    (seed, keep_going): (u64, bool),
    folder: &RunFolder,
    interrupt: watch::Receiver<bool>,
) -> Result<RunRecord, RecordError> {
    let mut run = Run::prepare(scenario, seed, Some(interrupt));
    run.testbed.world.message_log = Some(MessageLog::default());
    run.testbed.world.keep_going = keep_going;
    run.run();
    let message_log = run.testbed.world.message_log.take().unwrap_or_default();
    let messages = message_log.into_messages();
    folder.write_messages(&messages)?;
    for machine in &run.testbed.world.machines {
        let data = folder.node_dir(&machine.name).join("data");
        machine.disk.copy_to(&data).map_err(|source| RecordError::Io {
            what: "write",
            path: data,
            source,
        })?;
    }
    let record = run.into_record();
    let mut history = folder.history_writer()?;
    for event in &record.events {
        history.append(event)?;
    }
    history.finish()?;
    Ok(RunRecord {
        messages: Some(messages),
        ..record
    })
}

/// The nodes of a simulated run.
pub(crate) fn nodes(scenario: &Scenario) -> Vec<NodeInfo> {
    let node = |id| NodeInfo {
        id,
        endpoint: "simulated".to_owned(),
    };
    names(scenario).into_iter().map(node).collect()
}

fn names(scenario: &Scenario) -> Vec<String> {
    (1..=scenario.cluster.nodes.value)
        .map(|number| format!("n{number}"))
        .collect()
}

struct Run {
    testbed: SimulatedCluster,
    faults: FaultRunner,
    plan: Vec<PlannedFault>,
    length: Duration,
    final_reads_from: Option<Nanos>,
    last_write: Option<bool>,
    ended: Nanos,
    interrupted: bool,
}

impl Run {
    fn prepare(scenario: &Scenario, seed: u64, interrupt: Option<watch::Receiver<bool>>) -> Run {
        let names = names(scenario);
        let stale_reads = scenario.workload.reads == Reads::Serializable;
        let clients = Clients::new(&scenario.load_config(seed), names.clone(), stale_reads);
        let monitor = Monitor::of(names.len(), Box::new(|_| {}));
        let index_order = scenario.wants_fresh_answers().then(IndexOrder::default);
        let plan = scenario.expand();
        let clocks_are_right = !plan.iter().any(|fault| fault.action.node_effects().skews_clocks);
        let world = World::new(
            names.len(),
            clients,
            monitor,
            index_order,
            (seed, clocks_are_right),
        );
        Run {
            testbed: SimulatedCluster::new(world, interrupt),
            faults: FaultRunner::new(seed),
            plan,
            length: scenario.duration.0,
            final_reads_from: None,
            last_write: None,
            ended: 0,
            interrupted: false,
        }
    }

    fn run(&mut self) {
        processes::silence_node_panics();
        // Nodes log every injected fault, which is of no interest here.
        let no_logs = tracing::subscriber::NoSubscriber::default();
        tracing::subscriber::with_default(no_logs, || self.run_phases());
    }

    fn run_phases(&mut self) {
        if self.warm_up() {
            self.load();
            self.heal_and_check();
        } else {
            let no_leader = "the new cluster elected no leader within ten seconds";
            self.testbed.world.crashes.push(no_leader.to_owned());
        }
    }

    /// Waits for a leader that can serve, and starts the load. Returns false after a timeout.
    fn warm_up(&mut self) -> bool {
        let world = &mut self.testbed.world;
        world.queue.schedule(0, world::SimEvent::Poll);
        while world.now < STARTUP_TIMEOUT && world.violation.is_none() {
            world.run_until(world.now + SECOND / 20);
            if world.has_ready_leader() {
                world.start_load();
                return true;
            }
        }
        false
    }

    /// Runs the load and injects the faults.
    fn load(&mut self) {
        let end = self.testbed.world.load_start + self.length.as_nanos() as Nanos;
        run_now(
            self.faults
                .run(&mut self.testbed, &self.plan, (0, self.length), |_| {}),
        );
        self.testbed.advance(end);
        self.ended = self.testbed.world.load_time();
    }

    /// Heals all faults, lets operations in flight complete, and runs the final reads and writes.
    fn heal_and_check(&mut self) {
        self.interrupted = self.testbed.is_interrupted();
        self.testbed.ignore_interrupts();
        self.testbed.world.clients.drop_backlog();
        run_now(self.faults.heal_all(&mut self.testbed));
        let world = &mut self.testbed.world;
        let until = world.now + DRAIN_TIMEOUT;
        while !world.clients.is_idle() && world.now < until && world.violation.is_none() {
            world.run_until(world.now + SECOND / 20);
        }
        self.ended = world.load_time();
        if world.violation.is_some() {
            return;
        }
        self.final_reads_from = Some(world.load_time());
        world.read_every_key(FINAL_CHECK_TIMEOUT);
        if world.violation.is_none() {
            self.last_write = Some(world.final_write(FINAL_CHECK_TIMEOUT));
            world.wait_for_convergence(FINAL_CHECK_TIMEOUT);
        }
    }

    fn into_record(self) -> RunRecord {
        let mut world = self.testbed.world;
        let halt = world.violation.take().map(|violation| Halt {
            seen: violation.at,
            frozen: violation.at,
            sentence: violation.sentence,
            invariant: violation.check.map(|check| check.to_string()),
        });
        let load = Load {
            counts: world.clients.counts,
            planned: world.clients.planned,
            integrity_errors: world.clients.corrupt_values,
            ..Load::default()
        };
        let load = LoadPeriod {
            load,
            started: 0,
            ended: self.ended,
        };
        let mut record = RunRecord {
            events: world.take_events(),
            samples: world.monitor.samples(),
            final_reads_from: self.final_reads_from,
            final_write_acknowledged: self.last_write,
            interrupted: self.interrupted,
            halt,
            ..RunRecord::after_load(load, self.faults, &self.plan)
        };
        record.errors.crashes = world.crashes;
        record
    }
}
