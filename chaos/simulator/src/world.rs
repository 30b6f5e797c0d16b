//! The simulated cluster: its machines, its network and the event loop.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use checker::IndexOrder;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use record::answers::Answer;
use record::sample_log::{SAMPLE_INTERVAL, SampleLog};
use record::{CheckName, Event, Nanos, NodeSample, Role};
use server::faults::Loss;
use server::raft::{Epoch, HardState, Index, Message, NodeId, Term};
use server::snapshot::Stored;

use super::auxiliary::Auxiliary;
use super::clients::{ClientAction, Clients};
use super::clock::SimClock;
use super::coverage::Coverage;
use super::disk::SimDisk;
use super::durable_state::DurableState;
use super::event_queue::EventQueue;
use super::machine::Machine;
use super::message_log::MessageLog;
use super::network::{Network, NetworkProfile};
use super::node::{Actions, Node, NodeConfig, Reply, Request, Ticket};
use super::observer::Observer;
use super::operator::Operations;
use super::oracle::{Oracle, Violation};
use super::settings::Settings;
use super::timer::Timer;

/// The event rate that counts as a message storm. No healthy cluster comes near it.
const EVENTS_PER_SECOND_MAX: u32 = 300_000;
/// The events that each client request may cause without counting towards a message storm.
const EVENTS_PER_REQUEST: u32 = 50;
/// Samples between two updates of the leader that client groups follow: as seldom as in real runs.
const SAMPLES_PER_LEADER_UPDATE: u64 = 2;
/// Sessions opened in runs that write in sessions.
const SESSIONS: usize = 8;
/// The share of the runs with varied arguments whose load uses batch streams.
const BATCH_SHARE: f64 = 0.25;
/// Size of a message without its entries.
pub(super) const MESSAGE_OVERHEAD_BYTES: usize = 48;

/// A scheduled event.
pub(super) enum SimEvent {
    /// An event for the process of this machine in this incarnation.
    Process(usize, u32, ProcessEvent),
    Message {
        wire: usize,
        epoch: Epoch,
        from: usize,
        to: usize,
        /// Number in the message log.
        number: u64,
        message: Message,
    },
    Snapshot {
        wire: usize,
        epoch: Epoch,
        term: Term,
        sent: Arc<(Stored, bytes::Bytes)>,
    },
    SnapshotSent {
        wire: usize,
        term: Term,
        last: Option<u64>,
    },
    /// A lost message ends its connection.
    Disconnect {
        wire: usize,
        epoch: Epoch,
    },
    Arrival,
    Request {
        ticket: Ticket,
        node: usize,
        request: Box<Request>,
        timeout: Duration,
        /// The last entry that was committed when the request arrived, if it has to wait for a paused process.
        committed: Option<Index>,
    },
    Response {
        ticket: Ticket,
        node: usize,
        reply: Reply,
    },
    /// The next response to this call of an auxiliary client.
    AuxiliaryResponse {
        ticket: Ticket,
        node: usize,
    },
    /// The step of this auxiliary client may be over.
    AuxiliaryTimer(usize),
    /// A pause or the time limit of a call of the operator is over.
    OperatorTimer,
    /// The connection was refused, so nothing was executed.
    Refused {
        ticket: Ticket,
    },
    /// The connection ended before the response.
    ConnectionLost {
        ticket: Ticket,
    },
    Retry {
        ticket: Ticket,
    },
    /// The next deadline of an operation in flight.
    Deadline,
    /// Connects peers and samples all nodes.
    Poll,
    Boot {
        node: usize,
    },
}

/// An event for one process.
pub(super) enum ProcessEvent {
    Tick,
    /// The disk has finished its last write.
    WriteDone,
    SnapshotTaken,
    PeerDown(NodeId, Epoch),
    /// The process handles its batched input: one iteration of its event loop.
    Turn,
    /// The deadline of a call may have passed.
    Deadline,
    /// The process has finished its shutdown.
    Stopped,
    /// The power goes off even if nothing was synced meanwhile.
    PowerOff,
}

/// The whole state of a simulation.
pub(super) struct World {
    pub(super) now: Nanos,
    /// When the load began. Recorded times count from here.
    pub(super) load_start: Nanos,
    pub(super) queue: EventQueue<SimEvent>,
    pub(super) rng: ChaCha8Rng,
    pub(super) machines: Vec<Machine>,
    pub(super) network: Network,
    /// Messages on blocked links, each with its wire.
    pub(super) held_messages: Vec<(usize, SimEvent)>,
    pub(super) clients: Clients,
    pub(super) operations: Operations,
    pub(super) auxiliary: Auxiliary,
    pub(super) samples: SampleLog,
    /// Whether nodes are sampled, which begins with the load.
    pub(super) sampling: bool,
    pub(super) observer: Observer,
    /// The current second, and the number of events in it so far.
    events_this_second: (u64, u32),
    pub(super) oracle: Oracle,
    pub(super) index_order: Option<IndexOrder>,
    /// Events of the history that were already checked.
    pub(super) events_checked: usize,
    pub(super) violation: Option<Violation>,
    /// Ignore violations that only the simulator can see, and judge the run as one of real processes.
    pub(super) keep_going: bool,
    /// The first check whose violation `keep_going` has ignored.
    pub(super) ignored: Option<CheckName>,
    pub(super) coverage: Coverage,
    /// How long a node batches its input; zero if it handles every input at once.
    pub(super) batch_delay: Nanos,
    /// Whether the power may fail again while a node starts.
    pub(super) interrupts_starts: bool,
    /// Minimum duration of a disk write.
    pub(super) sync_latency: Nanos,
    pub(super) crashes: Vec<crate::Crash>,
    /// The last messages, if the run is recorded.
    pub(super) message_log: Option<MessageLog>,
    /// Hash of all events. Two runs with the same seed must have the same one.
    pub(super) trace: u64,
    /// Buffer of [`World::with`], kept for its memory. It is boxed, because it is taken at every step.
    pub(super) actions: Option<Box<Actions>>,
    /// Buffer of the next steps of clients, kept for its memory.
    pub(super) client_actions: Vec<ClientAction>,
    /// The timer for [`SimEvent::Deadline`].
    pub(super) deadline_timer: Timer,
    /// The timer for the [`SimEvent::Arrival`] of groups.
    pub(super) arrival_timer: Timer,
}

impl World {
    pub(super) fn new(
        settings: Option<&Settings>,
        clients: Clients,
        auxiliary: Auxiliary,
        samples: SampleLog,
        index_order: Option<IndexOrder>,
        seed: u64,
        clocks_are_right: bool,
    ) -> World {
        let nodes = clients.nodes;
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let profile = NetworkProfile::draw(&mut rng);
        let sync_latency = 200_000 * 2u64.pow(rng.random_range(0..5));
        let batch_delay = [0, 20_000, 200_000][rng.random_range(0..3)];
        let mut world = World {
            now: 0,
            load_start: 0,
            queue: EventQueue::default(),
            network: Network::new(profile),
            held_messages: Vec::new(),
            machines: Vec::new(),
            clients,
            operations: Operations::new(samples.requests().clone(), seed),
            auxiliary,
            samples,
            sampling: false,
            observer: Observer::default(),
            events_this_second: (0, 0),
            oracle: Oracle::default(),
            index_order,
            events_checked: 0,
            violation: None,
            keep_going: false,
            ignored: None,
            coverage: Coverage::default(),
            batch_delay,
            interrupts_starts: false,
            sync_latency,
            crashes: Vec::new(),
            message_log: None,
            trace: seed,
            actions: None,
            client_actions: Vec::new(),
            deadline_timer: Timer::default(),
            arrival_timer: Timer::default(),
            rng,
        };
        let mut config = NodeConfig::draw(nodes, clocks_are_right, &mut world.rng);
        if let Some(settings) = settings {
            config.apply(settings);
        }
        world.clients.has_leases = config.core.lease_ms > 0;
        for number in 1..=nodes {
            world.add_machine(&format!("n{number}"), &config);
        }
        world
    }

    /// Before the start: draws small limits and the form of the load's requests, and lets starts be interrupted. An operation of the load
    /// has up to `operation_bytes`.
    pub(super) fn vary(&mut self, operation_bytes: usize) {
        let mut config = self.machines[0].config.clone();
        let limits = config.draw_limits(operation_bytes, self.clients.has_groups(), &mut self.rng);
        self.auxiliary.answers.push(Answer::Limits(limits));
        for machine in &mut self.machines {
            machine.config = NodeConfig { name: Arc::clone(&machine.config.name), ..config.clone() };
        }
        self.clients.uses_batches = self.rng.random_bool(BATCH_SHARE);
        self.interrupts_starts = true;
    }

    /// Adds a machine and schedules the start of its first process.
    pub(super) fn add_machine(&mut self, name: &str, config: &NodeConfig) -> usize {
        let number = self.machines.len();
        self.machines.push(Machine {
            name: name.to_owned(),
            id: NodeId::of(name),
            former: Vec::new(),
            disk: SimDisk::default(),
            node: None,
            incarnation: 0,
            ended_at: 0,
            config: NodeConfig { name: name.into(), ..config.clone() },
            paused: false,
            backlog: Vec::new(),
            clock: SimClock::default(),
            sync_waiting: false,
            snapshots_lost_in_a_row: 0,
            syncs_held: 0,
            write_delay_total: 0,
            clock_error: (0, 0.0),
            wrong_clock_reads: 0,
            leads_term: None,
            durable: DurableState::default(),
            hard_state: HardState::default(),
            pre_votes_earned: BTreeMap::new(),
            commit: 0,
            noticed_damage: false,
            ended_by_disk: false,
            log_damaged: false,
            restored: false,
            backup: None,
            known_incarnations: Vec::new(),
            peer_incarnations: BTreeMap::new(),
            moves: 0,
            removed: false,
            next_tick_at: Duration::ZERO,
            turn_scheduled: false,
            call_timer: Timer::default(),
            has_lost_power: false,
            power_failing: None,
            power_loss: Loss::default(),
        });
        self.network.add_node(number);
        self.queue.schedule(self.now, SimEvent::Boot { node: number });
        number
    }

    /// Time since the load began.
    pub(super) fn load_time(&self) -> Nanos {
        self.now - self.load_start
    }

    /// Starts the load, and samples all nodes from now on.
    pub(super) fn start_load(&mut self) {
        self.load_start = self.now;
        self.sampling = true;
        self.queue.schedule(self.now, SimEvent::Arrival);
        self.start_auxiliary_clients();
        if self.clients.has_groups() {
            return;
        }
        self.clients.selector.stray_every = [0, 3, 10][self.rng.random_range(0..3)];
        let sessions = [0, SESSIONS][self.rng.random_range(0..2)];
        let opened = (0..sessions).map(|_| self.clients.open_session(0)).collect();
        self.run_client_actions(opened);
    }

    /// Runs all events up to `until`, or until a check fails or the observer stops the simulation.
    pub(super) fn run_until(&mut self, until: Nanos) {
        while self.violation.is_none() && !self.observer.has_stopped {
            let Some((time, event)) = self.queue.pop_until(until) else {
                break;
            };
            self.now = time;
            self.check_message_storm(&event);
            self.handle(event);
            self.notify_history();
        }
        if self.violation.is_none() && !self.observer.has_stopped {
            self.now = until;
        }
    }

    /// Stops runs in which nodes flood each other with messages, which would take forever to simulate.
    fn check_message_storm(&mut self, event: &SimEvent) {
        let second = self.now / 1_000_000_000;
        if self.events_this_second.0 != second {
            self.events_this_second = (second, 0);
        }
        self.events_this_second.1 += 1;
        if let SimEvent::Request { .. } = event {
            self.events_this_second.1 = self.events_this_second.1.saturating_sub(EVENTS_PER_REQUEST);
        }
        if self.events_this_second.1 == EVENTS_PER_SECOND_MAX {
            let sentence = format!(
                "{EVENTS_PER_SECOND_MAX} events in one second, nearly all of them messages between nodes"
            );
            self.report_violation(CheckName::MessageStorm, sentence);
        }
    }

    pub(super) fn update_trace(&mut self, value: u64) {
        self.trace = (self.trace ^ value ^ self.now).wrapping_mul(0x0000_0100_0000_01b3).rotate_left(23);
    }

    fn handle(&mut self, mut event: SimEvent) {
        if let Some(node) = self.target_node(&event)
            && self.machines[node].paused
        {
            // The process may have been stopped in the middle of a turn.
            if self.machines[node].backlog.is_empty()
                && self.rng.random()
                && let Some(process) = &mut self.machines[node].node
            {
                process.pause_mid_turn();
            }
            if let SimEvent::Request { committed, .. } = &mut event {
                committed.get_or_insert(self.oracle.last_committed());
            }
            return self.machines[node].defer(event);
        }
        match event {
            SimEvent::Process(node, incarnation, event) => {
                if self.machines[node].incarnation == incarnation {
                    self.handle_process_event(node, event);
                }
            }
            SimEvent::Message { wire, epoch, from, to, number, message } => {
                self.deliver(wire, epoch, from, to, number, message)
            }
            SimEvent::Snapshot { wire, epoch, term, sent } => self.deliver_snapshot(wire, epoch, term, &sent),
            SimEvent::SnapshotSent { wire, term, last } => {
                let (from, to) = self.endpoints(wire);
                let peer = self.machines[to].id;
                self.with(from, |node, actions| {
                    node.snapshot_sent(peer, term, last, actions);
                });
            }
            SimEvent::Disconnect { wire, epoch } => {
                if self.network.wires[wire].epoch == Some(epoch) {
                    self.disconnect(wire);
                }
            }
            SimEvent::Boot { node } => self.boot(node),
            SimEvent::Poll => self.poll_nodes(),
            SimEvent::OperatorTimer => self.poll_operator(),
            client_event => self.handle_client_event(client_event),
        }
    }

    /// Whether a leader has committed an entry of its term, so that it can serve reads.
    pub(super) fn has_ready_leader(&self) -> bool {
        self.machines.iter().any(|machine| {
            let leads = |node: &Node| {
                let core = node.core();
                core.role() == server::raft::RoleKind::Leader
                    && core.term_at(core.commit()) == Some(core.term())
            };
            machine.node.as_ref().is_some_and(leads)
        })
    }

    /// Runs until all nodes have applied the same entries.
    pub(super) fn wait_for_convergence(&mut self, timeout: Nanos) {
        let until = self.now + timeout;
        while self.now < until && self.violation.is_none() {
            // The verdict is based on samples, so the nodes have to be sampled in this state as well.
            self.run_until(self.now + 2 * SAMPLE_INTERVAL.as_nanos() as Nanos);
            let mut applied = self.machines[..self.clients.nodes].iter().map(|machine| {
                let node = machine.node.as_ref()?;
                Some((node.applied(), node.core().commit()))
            });
            let first = applied.next().flatten();
            if first.is_some() && applied.all(|other| other == first) {
                self.run_until(self.now + 2 * SAMPLE_INTERVAL.as_nanos() as Nanos);
                return;
            }
        }
    }

    // Periodic work.

    /// Samples every node, and reconnects peers.
    fn poll_nodes(&mut self) {
        self.queue.schedule(self.now + SAMPLE_INTERVAL.as_nanos() as Nanos, SimEvent::Poll);
        self.connect_peers();
        if !self.sampling {
            return;
        }
        self.propose_new_addresses();
        self.sample_nodes();
        if (self.now / SAMPLE_INTERVAL.as_nanos() as Nanos).is_multiple_of(SAMPLES_PER_LEADER_UPDATE) {
            self.clients.follow_leader(self.samples.leader());
        }
        self.observer.check_stop();
    }

    pub(super) fn sample_nodes(&mut self) {
        let time = self.load_time();
        let compared = self.samples.comparison(time);
        for number in 0..self.machines.len().min(self.clients.nodes) {
            let sample = self.sample(number, time, compared);
            self.samples.note(number, sample);
            let node = self.machines[number].node.as_ref();
            let checked = node.map(|node| self.oracle.check_membership(number, node.core()));
            if let Some(Err((check, sentence))) = checked {
                self.report_violation(check, sentence);
            }
        }
    }

    pub(super) fn sample(&self, number: usize, time: Nanos, compared: u64) -> NodeSample {
        let machine = &self.machines[number];
        let name_of = |id: NodeId| {
            let was_there =
                |other: &&Machine| other.id == id || other.former.iter().any(|(former, _)| *former == id);
            let place = self.machines.iter().find(was_there);
            place.map_or_else(|| id.to_string(), |other| other.name.clone())
        };
        match &machine.node {
            Some(node) if !machine.paused => NodeSample {
                compared: node.digest_at(compared).map(|digest| (compared, format!("{digest:016x}"))),
                ..node.sample(&machine.name, time, name_of, machine.incarnation)
            },
            _ => NodeSample::bare(&machine.name, time, Role::Unreachable),
        }
    }

    fn connect_peers(&mut self) {
        for wire in 0..self.network.wires.len() {
            let (link, epoch) = (&self.network.wires[wire].link, self.network.wires[wire].epoch);
            let (Some(from), to) = (link.from, link.to) else {
                continue;
            };
            if epoch.is_some() || !self.is_up(from) || !self.is_up(to) || !self.knows_peer(from, to) {
                continue;
            }
            if self.network.can_connect(wire, self.now) && self.handshake(from, to) {
                let epoch = self.network.connect(wire);
                let peer = self.machines[to].id;
                self.with(from, |node, actions| node.peer_up(peer, epoch, actions));
            }
        }
    }

    pub(super) fn is_up(&self, number: usize) -> bool {
        let machine = &self.machines[number];
        machine.node.is_some() && !machine.paused
    }

    /// Whether `to` is a member as far as `from` knows: by its log, or else by its bootstrap configuration.
    fn knows_peer(&self, from: usize, to: usize) -> bool {
        let Some(node) = &self.machines[from].node else {
            return false;
        };
        let members = node.core().configuration().map(|(_, configuration)| &configuration.members);
        match members {
            Some(members) => members.contains_key(&self.machines[to].id),
            None => to < self.machines[from].config.voters,
        }
    }

    pub(super) fn take_events(&mut self) -> Vec<Event> {
        std::mem::take(&mut self.clients.events)
    }

    /// The machine whose process has to run for this event, if any. A paused process handles it later.
    fn target_node(&self, event: &SimEvent) -> Option<usize> {
        match event {
            // This happens to the machine, whether its process is paused or not.
            SimEvent::Process(_, _, ProcessEvent::PowerOff) => None,
            SimEvent::Process(node, ..) | SimEvent::Request { node, .. } => Some(*node),
            SimEvent::Message { to, .. } => Some(*to),
            SimEvent::Snapshot { wire, .. } => Some(self.endpoints(*wire).1),
            SimEvent::SnapshotSent { wire, .. } => Some(self.endpoints(*wire).0),
            _ => None,
        }
    }
}
