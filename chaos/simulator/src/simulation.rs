//! One run from the first election to the final reads.

use std::convert::Infallible;
use std::io;
use std::path::Path;
use std::time::Duration;

use checker::IndexOrder;
use engine::auxiliary::AuxiliaryConfig;
use engine::groups::{Group, ShapeControl};
use engine::operator::Routine;
use engine::run::LoadConfig;
use record::answers::Answer;
use record::percentiles::Latencies;
use record::sample_log::SampleLog;
use record::{Event, Halt, Load, Messages, Nanos, Observation};
use server::clock::TICK;

use super::auxiliary::Auxiliary;
use super::clients::Clients;
use super::coverage::Coverage;
use super::faults::ActiveFaults;
use super::message_log::MessageLog;
use super::operator::Task;
use super::panics::silence_node_panics;
use super::settings::Settings;
use super::world::{SimEvent, World};

pub(super) const SECOND: Nanos = 1_000_000_000;
/// Time for a new cluster to elect its first leader.
const STARTUP_TIMEOUT: Nanos = 10 * SECOND;
/// The startup timeout in election timeouts, used if that is longer than [`STARTUP_TIMEOUT`].
const STARTUP_ELECTIONS: u32 = 30;
/// Time for operations in flight to complete after the load.
const DRAIN_TIMEOUT: Nanos = 5 * SECOND;
/// Time for each of the final steps: to read all keys, to write once more, and to let the nodes converge.
const FINAL_CHECK_TIMEOUT: Nanos = 15 * SECOND;

/// What is simulated.
pub struct Setup {
    /// The names of the nodes: `n1`, `n2` and so on.
    pub nodes: Vec<String>,
    /// The flags of the nodes. Without any, the seed chooses when they take snapshots, and whether they use leases.
    pub settings: Option<Settings>,
    /// What the clients do. With groups, it only has their keys and values.
    pub load: LoadConfig,
    /// The groups of clients, if any.
    pub groups: Vec<Group>,
    /// Changes the shape of their load while it runs.
    pub shape: ShapeControl,
    /// After the load, every key is read at each node too.
    pub reads_at_every_node: bool,
    /// The watches, scans and sessions beside the load.
    pub auxiliary: AuxiliaryConfig,
    /// What the operator does on its own during the load, if anything.
    pub routine: Option<Routine>,
    /// The seed draws small limits and the form of the load's requests, and interrupts some starts.
    pub varies_nodes: bool,
    /// Clients read the local state of any node.
    pub stale_reads: bool,
    /// Responses are checked for freshness as they arrive.
    pub checks_index_order: bool,
    /// No fault will skew a clock, so that nodes may use leases.
    pub clocks_are_right: bool,
    /// Ignore violations that only the simulator can see, and judge the run as one of real processes.
    pub keep_going: bool,
    /// Keep the last messages between nodes.
    pub logs_messages: bool,
    /// Decides all random choices.
    pub seed: u64,
    /// Receives the samples of the nodes.
    pub samples: SampleLog,
    /// Tells whether the load is to end early.
    pub interrupt: Option<Box<dyn Fn() -> bool>>,
}

/// A simulated cluster with its clients and its active faults. Its times count from the start of the load.
pub struct Simulation {
    pub(super) world: World,
    pub(super) faults: ActiveFaults,
    interrupt: Option<Box<dyn Fn() -> bool>>,
    routine: Option<Routine>,
    /// The task of that routine, while the load lasts.
    busy_operator: Option<Task<Infallible>>,
    reads_at_every_node: bool,
    ended: Nanos,
    final_reads_from: Option<Nanos>,
    final_write_acknowledged: Option<bool>,
    unread: Vec<(usize, u64)>,
}

/// What a simulation has observed, beside its samples.
pub struct Observed {
    /// The history.
    pub events: Vec<Event>,
    /// What watches, scans and sessions have seen.
    pub observations: Vec<Observation>,
    /// The further responses to these clients.
    pub answers: Vec<Answer>,
    /// The counts of the load.
    pub load: Load,
    /// The response times of the load's successful operations.
    pub response_times: Latencies,
    /// When the last operation of the load ended.
    pub ended: Nanos,
    /// Start of the final reads; absent if the run ended before.
    pub final_reads_from: Option<Nanos>,
    /// Whether the write after the final reads was acknowledged; absent if there was none.
    pub final_write_acknowledged: Option<bool>,
    /// The nodes at which not all keys could be read after that write, each with the number of those keys.
    pub unread: Vec<(usize, u64)>,
    /// The violation that ended the run.
    pub halt: Option<Halt>,
    /// Nodes that ended unexpectedly, or did not start.
    pub crashes: Vec<Crash>,
    /// The last messages between nodes, if they were kept.
    pub messages: Option<Messages>,
    /// What concerns only a simulated run.
    pub summary: Summary,
}

/// A node that has ended unexpectedly, or has not started.
#[derive(Debug)]
pub struct Crash {
    /// Absent if the whole cluster has not started.
    pub node: Option<String>,
    /// When it happened.
    pub at: Nanos,
    /// What happened, for people.
    pub message: String,
}

/// The course of a simulation as a whole.
#[derive(Debug, Clone, Copy)]
pub struct Summary {
    /// How often rare paths of the protocol were taken.
    pub coverage: Coverage,
    /// Simulated time, including the time before the load.
    pub length: Nanos,
    /// The check that would have ended the run without [`Setup::keep_going`].
    pub ignored: Option<record::CheckName>,
    trace: u64,
}

impl Summary {
    /// The hash of all simulated events and of the history.
    pub fn trace(&self, history: &[Event]) -> u64 {
        history.iter().fold(self.trace, |trace, event| {
            let value = event.time ^ event.process << 40 ^ event.index.unwrap_or(0) << 20 ^ event.kind as u64;
            (trace ^ value).wrapping_mul(0x0000_0100_0000_01b3).rotate_left(17)
        })
    }
}

impl Simulation {
    /// A cluster whose nodes are about to start.
    pub fn new(setup: Setup) -> Simulation {
        silence_node_panics();
        let auxiliary = Auxiliary::new(&setup.auxiliary, &setup.nodes, &setup.shape);
        let mut world = World::new(
            setup.settings.as_ref(),
            Clients::new(&setup.load, &setup.groups, setup.nodes, setup.stale_reads).shaped_by(setup.shape),
            auxiliary,
            setup.samples,
            setup.checks_index_order.then(IndexOrder::default),
            setup.seed,
            setup.clocks_are_right,
        );
        if setup.varies_nodes {
            // A compare-and-swap has two values.
            world.vary(
                2 * setup.load.workload.value_size.largest() + setup.load.workload.key_size.unwrap_or(0),
            );
        }
        world.keep_going = setup.keep_going;
        world.message_log = setup.logs_messages.then(MessageLog::default);
        Simulation {
            world,
            faults: ActiveFaults::default(),
            interrupt: setup.interrupt,
            routine: setup.routine,
            busy_operator: None,
            reads_at_every_node: setup.reads_at_every_node,
            ended: 0,
            final_reads_from: None,
            final_write_acknowledged: None,
            unread: Vec::new(),
        }
    }

    /// Waits for a leader that can serve, and starts the load. Returns false after a timeout, which counts as a crash.
    pub fn start_load(&mut self) -> bool {
        let world = &mut self.world;
        world.queue.schedule(0, SimEvent::Poll);
        let elections = TICK * world.machines[0].config.election_ticks_max() * STARTUP_ELECTIONS;
        let timeout = STARTUP_TIMEOUT.max(elections.as_nanos() as Nanos);
        while world.now < timeout && world.violation.is_none() {
            world.run_until(world.now + SECOND / 20);
            if world.has_ready_leader() {
                world.start_load();
                self.busy_operator = self.routine.take().map(|routine| {
                    world.operate(async move |operator, _| operator.keep_busy(&routine).await)
                });
                return true;
            }
        }
        if world.violation.is_none() {
            let seconds = timeout / SECOND;
            world.crashes.push(Crash {
                node: None,
                at: world.now,
                message: format!("the new cluster elected no leader within {seconds} seconds"),
            });
        }
        false
    }

    /// The current time.
    pub fn now(&self) -> Nanos {
        self.world.load_time()
    }

    /// Runs the simulation up to `time`. Returns false if the run is to end.
    pub fn run_until(&mut self, time: Nanos) -> bool {
        self.advance(self.world.load_start + time);
        self.world.violation.is_none() && !self.is_interrupted()
    }

    /// Runs the load to its end, and drops the operations that still wait for a client. Returns whether it was interrupted; from now on,
    /// nothing ends early.
    pub fn end_load(&mut self, length: Duration) -> bool {
        self.run_until(length.as_nanos() as Nanos);
        self.world.clients.drop_backlog();
        self.stop_routine();
        self.interrupt.take().is_some_and(|interrupt| interrupt())
    }

    fn stop_routine(&mut self) {
        if self.busy_operator.take().is_some() {
            self.world.poll_operator();
        }
    }

    /// After all faults are healed: lets operations in flight complete, and runs the final reads and writes. Returns whether the last write
    /// was acknowledged, and the run goes on.
    pub fn run_final_checks(&mut self) -> bool {
        let world = &mut self.world;
        world.observer.end();
        // Every operation has a deadline, and groups may have long timeouts.
        let drain = if world.clients.has_groups() { Nanos::MAX } else { DRAIN_TIMEOUT };
        let until = world.now.saturating_add(drain);
        while !world.clients.is_idle() && world.now < until && world.violation.is_none() {
            world.run_until(world.now + SECOND / 20);
        }
        self.ended = world.load_time();
        world.finish_sessions(FINAL_CHECK_TIMEOUT);
        if world.violation.is_some() {
            return false;
        }
        self.final_reads_from = Some(world.load_time());
        world.read_every_key(FINAL_CHECK_TIMEOUT);
        world.read_keys_of_sessions(FINAL_CHECK_TIMEOUT);
        if world.violation.is_some() {
            return false;
        }
        let is_acknowledged = world.final_write(FINAL_CHECK_TIMEOUT);
        self.final_write_acknowledged = Some(is_acknowledged);
        if is_acknowledged {
            world.wait_for_watches(world.clients.probe_index, FINAL_CHECK_TIMEOUT);
        }
        world.wait_for_convergence(FINAL_CHECK_TIMEOUT);
        if is_acknowledged && self.reads_at_every_node {
            self.unread = world.read_at_every_node(FINAL_CHECK_TIMEOUT);
        }
        is_acknowledged && world.violation.is_none()
    }

    /// The number of nodes so far, including those that have joined.
    pub fn node_count(&self) -> usize {
        self.world.machines.len()
    }

    /// The name of a node.
    pub fn name(&self, node: usize) -> String {
        self.world.machines[node].name.clone()
    }

    /// Whether each of the initial nodes has a process that is not paused.
    pub fn running(&self) -> Vec<bool> {
        (0..self.world.clients.nodes).map(|node| self.world.is_up(node)).collect()
    }

    /// Writes the files on the disk of a node to a real directory.
    pub fn copy_disk(&self, node: usize, directory: &Path) -> io::Result<()> {
        self.world.machines[node].disk.copy_to(directory)
    }

    /// Ends the simulation.
    pub fn finish(mut self) -> Observed {
        self.stop_routine();
        let mut world = self.world;
        world.end_silences(|_, _| true);
        Observed {
            events: world.take_events(),
            observations: world.auxiliary.observations,
            answers: world.auxiliary.answers,
            load: Load {
                counts: world.clients.counts,
                planned: world.clients.planned,
                integrity_errors: world.clients.corrupt_values,
                ..Load::default()
            },
            response_times: world.clients.response_times,
            ended: self.ended,
            final_reads_from: self.final_reads_from,
            final_write_acknowledged: self.final_write_acknowledged,
            unread: self.unread,
            halt: world.violation.map(|violation| Halt {
                seen: violation.at,
                frozen: violation.at,
                sentence: violation.sentence,
                invariant: violation.check.map(|check| check.to_string()),
            }),
            crashes: world.crashes,
            messages: world.message_log.map(MessageLog::into_messages),
            summary: Summary {
                coverage: world.coverage,
                length: world.now,
                ignored: world.ignored,
                trace: world.trace,
            },
        }
    }

    pub(super) fn is_interrupted(&self) -> bool {
        self.interrupt.as_ref().is_some_and(|interrupt| interrupt())
    }

    /// Runs the simulation up to `until` on the clock of the world.
    pub(super) fn advance(&mut self, until: Nanos) {
        let is_over = |world: &World| world.violation.is_some() || world.observer.has_stopped;
        while self.world.now < until && !is_over(&self.world) && !self.is_interrupted() {
            self.world.run_until((self.world.now + SECOND).min(until));
        }
    }
}
