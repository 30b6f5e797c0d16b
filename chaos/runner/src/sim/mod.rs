//! The simulation engine runs a scenario on the server's own services, replica, log and snapshots, in one thread and in simulated time.
//!
//! ```text
//!  scenario ──► faults ───┬─► world ──┬─► node      the server's services, replica, WAL and snapshots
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
//! The world is the package `simulator`. This module connects it to scenarios, faults and the verdict.
//!
//! The gRPC layer, the real transport with its handshakes, and the connections of clients are left to the process engine. Without
//! settings under `with`, half of all runs with correct clocks serve reads under a leader lease.

mod testbed;

#[cfg(test)]
mod api_tests;
#[cfg(test)]
mod client_tests;
#[cfg(test)]
mod episode_tests;
#[cfg(test)]
mod exclusion_tests;
#[cfg(test)]
mod liveness_tests;
#[cfg(test)]
mod probe_tests;
#[cfg(test)]
mod tests;

use std::time::Duration;

use analysis::timeline::Demands;
use judge::facts::FailedNode;
use judge::node_reads::{NodeReads, Unread};
use judge::symptom::Symptom;
use judge::{CheckOptions, LoadPeriod, RunRecord};
use record::{Check, CheckStatus, EvidenceLevel, Nanos, NodeInfo, Outcome, RecordError, RunFolder, Verdict};
use scenario::fault::{FaultRunner, PlannedFault};
use scenario::monitor::Monitor;
use scenario::probes::{Prober, probe_key};
use scenario::syntax::Within;
use scenario::testbed::{Engine, run_now};
use scenario::workloads::Histories;
use scenario::{AtEachNode, Reads, Refusal, Scenario, admit};
use simulator::{Setup, Simulation, Summary};
use tokio::sync::watch;

use self::testbed::{SimulatedClients, SimulatedCluster};
use crate::exploration::Exploration;
use crate::folder::or_warn;

pub use simulator::Coverage;

/// The result of a simulated run.
#[derive(Debug)]
pub struct Simulated {
    /// The verdict, as for a run with real processes.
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

/// What ends a simulated run early, apart from a storm of messages.
#[derive(Debug, Clone, Copy)]
pub(crate) struct StopConditions {
    /// Stop at a broken invariant that only the simulator can check.
    oracle: bool,
    /// Stop at a response whose index is out of order.
    indexes: bool,
}

impl StopConditions {
    pub(crate) fn of(demands: &Demands, keep_going: bool) -> StopConditions {
        let sees_all = demands.evidence() == EvidenceLevel::All;
        StopConditions { oracle: sees_all && !keep_going, indexes: sees_all }
    }
}

/// Why the simulator cannot run this scenario, one sentence for each reason.
pub fn refusals(scenario: &Scenario) -> Vec<String> {
    admit(scenario, None, Engine::Sim).iter().map(Refusal::why).collect()
}

/// Simulates a scenario with one seed. The run ends at the first broken invariant. With `keep_going` it ignores them, and is judged only
/// by the checks for real processes. After a [refusal](refusals), the outcome is an error.
pub fn simulate(scenario: &Scenario, seed: u64, keep_going: bool) -> Simulated {
    if let Some(refusal) = admit(scenario, None, Engine::Sim).first() {
        return Simulated {
            verdict: Verdict {
                outcome: Outcome::Error,
                reason: judge::headed(&refusal.to_string()),
                checks: Vec::new(),
            },
            inside: None,
            coverage: Coverage::default(),
            trace: 0,
            length: 0,
            acknowledged: 0,
        };
    }
    let (_, record, summary, verdict) = judged(scenario, seed, keep_going);
    let trace = summary.trace(&record.events);
    Simulated {
        verdict,
        inside: record.halt.and_then(|halt| halt.invariant),
        coverage: summary.coverage,
        trace,
        length: summary.length,
        acknowledged: record.load.load.counts.ok,
    }
}

/// The scenario as the simulator runs it with this seed.
pub fn as_simulated(scenario: &Scenario, seed: u64) -> Scenario {
    scenario.for_run(None, seed).with_clients_of(Engine::Sim).timed_for(Engine::Sim)
}

/// What runs with `--evidence service` and with `--evidence all` find, from a single run of a scenario [`as_simulated`]. Up to its first
/// violation, the second is the same run as the first.
pub fn symptoms_by_evidence(scenario: &Scenario, seed: u64) -> (Symptom, Symptom) {
    let [all, service] =
        [EvidenceLevel::All, EvidenceLevel::Service].map(|level| scenario.clone().judged_by(level));
    let (mut record, summary) =
        Run::new(scenario, seed, StopConditions::of(&service.demands, false), None).finish();
    let mut found = |scenario: &Scenario| {
        let verdict = scenario.judge(&mut record, &Histories::default(), &CheckOptions::default()).verdict;
        let has_failed =
            |check: &&Check| matches!(check.status, CheckStatus::Violation | CheckStatus::Liveness);
        let failed = verdict.checks.iter().filter(has_failed);
        Symptom { outcome: verdict.outcome, checks: failed.map(|check| check.name.clone()).collect() }
    };
    let inside =
        summary.ignored.map(|check| Symptom { outcome: Outcome::Violation, checks: vec![check.to_string()] });
    (found(&service), inside.unwrap_or_else(|| found(&all)))
}

/// Simulates a scenario that was admitted, without a record. It does so on a thread of its own, because the simulation never yields.
pub async fn explore(scenario: &Scenario, seed: u64, keep_going: bool) -> (Verdict, Exploration) {
    let scenario = scenario.clone();
    let explored = tokio::task::spawn_blocking(move || {
        let (scenario, record, _, verdict) = judged(&scenario, seed, keep_going);
        let exploration = Exploration::of(&scenario, &nodes(&scenario), &record, &verdict);
        (verdict, exploration)
    });
    explored.await.unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic()))
}

/// Simulates and judges a scenario, and also returns it as it ran.
fn judged(scenario: &Scenario, seed: u64, keep_going: bool) -> (Scenario, RunRecord, Summary, Verdict) {
    scenario::panics::planted();
    let ran = as_simulated(scenario, seed);
    let scenario = &ran;
    let (mut record, summary) =
        Run::new(scenario, seed, StopConditions::of(&scenario.demands, keep_going), None).finish();
    let verdict = scenario.judge(&mut record, &Histories::default(), &CheckOptions::default()).verdict;
    (ran, record, summary, verdict)
}

/// Simulates a scenario whose random choices are already drawn. Writes the history, the last messages and the disks of all nodes to
/// the run folder. The load ends early if `interrupt` turns true. The caller computes the verdict.
pub(crate) fn simulate_and_record(
    scenario: &Scenario,
    seed: u64,
    stops: StopConditions,
    folder: &RunFolder,
    interrupt: watch::Receiver<bool>,
) -> Result<RunRecord, RecordError> {
    scenario::panics::planted();
    let run = Run::new(scenario, seed, stops, Some(interrupt));
    let simulation = &run.testbed.simulation;
    for node in 0..simulation.node_count() {
        let data = folder.node_dir(&simulation.name(node)).join("data");
        or_warn(simulation.copy_disk(node, &data).map_err(record::io_error("write", &data)));
    }
    let (record, _) = run.finish();
    if let Some(messages) = &record.messages {
        or_warn(folder.write_messages(messages));
    }
    let mut history = folder.history_writer()?;
    for event in &record.events {
        history.append(event)?;
    }
    history.finish()?;
    let workload = &scenario.workload;
    if workload.watches.value + workload.scans.value + workload.sessions.value > 0
        || !record.observations.is_empty()
    {
        let mut observations = folder.observation_writer()?;
        for observation in &record.observations {
            observations.append(observation)?;
        }
        observations.flush()?;
    }
    Ok(record)
}

/// The nodes of a simulated run.
pub(crate) fn nodes(scenario: &Scenario) -> Vec<NodeInfo> {
    let node = |id| NodeInfo { id, endpoint: NodeInfo::SIMULATED.to_owned() };
    names(scenario).into_iter().map(node).collect()
}

fn names(scenario: &Scenario) -> Vec<String> {
    (1..=scenario.cluster.nodes.value).map(|number| format!("n{number}")).collect()
}

/// A simulation that has run.
struct Run {
    nodes: Vec<String>,
    testbed: SimulatedCluster,
    faults: FaultRunner,
    prober: Prober<SimulatedClients>,
    plan: Vec<PlannedFault>,
    interrupted: bool,
}

impl Run {
    /// Runs a scenario. Only a recorded run has an `interrupt`, and keeps its last messages.
    fn new(
        scenario: &Scenario,
        seed: u64,
        stops: StopConditions,
        interrupt: Option<watch::Receiver<bool>>,
    ) -> Run {
        Run::prepare(scenario, seed, stops, interrupt).execute(scenario)
    }

    /// The run before any node has started.
    fn prepare(
        scenario: &Scenario,
        seed: u64,
        stops: StopConditions,
        interrupt: Option<watch::Receiver<bool>>,
    ) -> Run {
        let nodes = names(scenario);
        let monitor = Monitor::of(nodes.len(), Box::new(|_| {}));
        let plan = scenario.expand();
        let simulation = Simulation::new(Setup {
            nodes,
            settings: scenario.simulated_settings().expect("the scenario was admitted"),
            load: scenario.load_config(seed),
            groups: scenario.client_groups(),
            shape: monitor.load_shape().clone(),
            reads_at_every_node: scenario.checks.converges != Within::Off,
            auxiliary: scenario.workload.auxiliary_config(seed),
            routine: scenario.operator_routine(Engine::Sim, monitor.load_shape()),
            varies_nodes: scenario.workload.vary_nodes == Some(true),
            stale_reads: scenario.workload.reads == Reads::Serializable,
            checks_index_order: stops.indexes && scenario.wants_fresh_answers(),
            clocks_are_right: !scenario.has_fault(|effects| effects.skews_clocks),
            keep_going: !stops.oracle,
            logs_messages: interrupt.is_some(),
            seed,
            samples: monitor.log().clone(),
            interrupt: interrupt
                .map(|interrupt| -> Box<dyn Fn() -> bool> { Box::new(move || *interrupt.borrow()) }),
        });
        let guarantees = scenario.guarantees(&scenario.given_settings(&[]));
        let probes = scenario.probe_plan(None, &guarantees, AtEachNode::REFERENCE);
        Run {
            nodes: names(scenario),
            prober: Prober::new(SimulatedClients, probes, &probe_key(None)),
            testbed: SimulatedCluster::new(simulation, monitor),
            faults: FaultRunner::new(seed)
                .with_obligations(scenario.obligations())
                .with_episodes(scenario.episode_plan(seed)),
            plan,
            interrupted: false,
        }
    }

    fn execute(mut self, scenario: &Scenario) -> Run {
        // Nodes log every injected fault, which is of no interest here.
        let no_logs = tracing::subscriber::NoSubscriber::default();
        tracing::subscriber::with_default(no_logs, || self.run_phases(scenario));
        self
    }

    fn run_phases(&mut self, scenario: &Scenario) {
        let (testbed, length) = (&mut self.testbed, scenario.duration.0);
        if testbed.simulation.start_load() {
            run_now(self.faults.run(testbed, &mut self.prober, &self.plan, 0, length, |_| {}));
            let end = match &self.faults.episodes {
                Some(_) => Duration::from_nanos(testbed.simulation.now()),
                None => length,
            };
            self.interrupted = testbed.simulation.end_load(end);
            run_now(self.faults.heal_all(testbed));
            if testbed.simulation.run_final_checks() {
                let deadline = scenario.obligations().map(|obligations| obligations.deadline);
                run_now(self.prober.last_round(testbed, deadline.unwrap_or_default()));
            }
        }
    }

    fn finish(self) -> (RunRecord, Summary) {
        let observed = self.testbed.simulation.finish();
        let load = LoadPeriod {
            load: observed.load,
            response_times: observed.response_times,
            started: 0,
            ended: observed.ended,
        };
        let unread =
            observed.unread.iter().map(|(node, keys)| (format!("n{}", node + 1), Unread::Unanswered(*keys)));
        let mut record = RunRecord {
            nodes: self.nodes,
            node_reads: NodeReads { unread: unread.collect(), ..NodeReads::default() },
            probes: self.prober.into_report(),
            events: observed.events,
            observations: observed.observations,
            answers: observed.answers,
            samples: self.testbed.monitor.log().take_samples(),
            requests: self.testbed.monitor.log().requests().all(),
            final_reads_from: observed.final_reads_from,
            final_write_acknowledged: observed.final_write_acknowledged,
            interrupted: self.interrupted,
            halt: observed.halt,
            messages: observed.messages,
            ..self.faults.into_record(load)
        };
        record.answers.extend(self.testbed.monitor.log().requests().calls().answers());
        let crashes = observed.crashes.into_iter();
        record.errors.failed_nodes =
            crashes.map(|crash| FailedNode::exit(crash.node, crash.at, crash.message)).collect();
        (record, observed.summary)
    }
}
