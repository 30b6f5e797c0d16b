//! A single-threaded cluster of cores. Its network and disks do exactly what the test says.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;

use crate::raft::{
    Change, Config, Configuration, Core, Entry, Epoch, HardState, Index, Io, Member, Message, NodeId, Output,
    Position, Recovered, RoleKind, SnapshotMeta, Term, Violation,
};

/// A node with its disk and everything its core has returned.
#[derive(Clone, Hash)]
pub(super) struct TestNode {
    pub(super) core: Core,
    pub(super) disk: Recovered,
    /// Disk requests that a crash would lose.
    pub(super) unsynced: VecDeque<Io>,
    pub(super) applied: Vec<Entry>,
    /// State of the newest snapshot, as durable as its description in `disk`.
    frozen: Vec<Entry>,
    pub(super) reads: Vec<(u64, Index)>,
    pub(super) reads_failed: Vec<u64>,
}

/// A message in flight.
#[derive(Debug, Clone, Hash)]
pub(super) struct Envelope {
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    epoch: Epoch,
    pub(super) message: Message,
}

impl Envelope {
    /// Whether both messages use the same ordered stream. Each connection has one for log traffic and one for the rest.
    pub(super) fn same_stream(&self, other: &Envelope) -> bool {
        let stream =
            |envelope: &Envelope| (envelope.from, envelope.to, envelope.epoch, envelope.message.is_append());
        stream(self) == stream(other)
    }
}

/// A complete snapshot in flight.
#[derive(Clone)]
pub(super) struct SnapshotInFlight {
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    term: Term,
    pub(super) meta: SnapshotMeta,
    state: Vec<Entry>,
}

#[derive(Clone)]
pub(super) struct Cluster {
    pub(super) nodes: BTreeMap<NodeId, TestNode>,
    pub(super) wire: Vec<Envelope>,
    pub(super) snapshots_in_flight: Vec<SnapshotInFlight>,
    /// The connection of each directed pair, if it has one.
    epochs: BTreeMap<(NodeId, NodeId), Epoch>,
    next_epoch: Epoch,
    seed: u64,
    /// One entry per append and few appends in flight, so that entries arrive separately.
    narrow: bool,
    /// Changes to the default configuration of each core.
    adjust: fn(&mut Config),
}

/// Only messages forged by a test may violate the protocol.
const NO_VIOLATION: &str = "a core must not violate the protocol";

/// The id of node `n1`, `n2` and so on.
pub(super) fn id(number: u64) -> NodeId {
    NodeId::of(&format!("n{number}"))
}

pub(super) fn member(number: u64, voter: bool) -> Member {
    Member {
        name: format!("n{number}").into(),
        address: format!("host{number}:1").into(),
        voter,
        ..Member::default()
    }
}

impl TestNode {
    /// The log in memory.
    pub(super) fn log(&self) -> &[Entry] {
        self.core.log.batch(self.core.base().index + 1, usize::MAX)
    }
}

impl Cluster {
    pub(super) fn new(voters: u64, seed: u64) -> Cluster {
        Cluster::build(voters, seed, false, |_| {})
    }

    /// A cluster whose node 1 leads.
    pub(super) fn led(voters: u64, seed: u64) -> Cluster {
        let mut cluster = Cluster::new(voters, seed);
        assert!(cluster.elect(1));
        cluster
    }

    /// A cluster whose cores do not use the default configuration.
    pub(super) fn adjusted(voters: u64, seed: u64, adjust: fn(&mut Config)) -> Cluster {
        Cluster::build(voters, seed, false, adjust)
    }

    /// A cluster that sends one entry per append, so that followers often have only a part of the leader's log.
    pub(super) fn narrow(voters: u64, seed: u64) -> Cluster {
        Cluster::build(voters, seed, true, |_| {})
    }

    fn build(voters: u64, seed: u64, narrow: bool, adjust: fn(&mut Config)) -> Cluster {
        let mut cluster = Cluster {
            nodes: BTreeMap::new(),
            wire: Vec::new(),
            snapshots_in_flight: Vec::new(),
            epochs: BTreeMap::new(),
            next_epoch: 1,
            seed,
            narrow,
            adjust,
        };
        for number in 1..=voters {
            cluster.boot(id(number), voters as usize, Recovered::default(), Vec::new());
        }
        for from in 1..=voters {
            for to in (1..=voters).filter(|to| *to != from) {
                cluster.connect(id(from), id(to));
            }
        }
        cluster
    }

    fn boot(&mut self, node: NodeId, voters: usize, mut disk: Recovered, frozen: Vec<Entry>) {
        self.seed = self.seed.wrapping_mul(6364136223846793005).wrapping_add(node.0);
        let mut config = Config::new(node, voters, self.seed);
        if self.narrow {
            config.append_bytes_max = 1;
            config.append_messages_max = 3;
        }
        (self.adjust)(&mut config);
        let snapshot = disk.snapshot.last;
        let covered = match snapshot.index.checked_sub(disk.base.index) {
            Some(0) => snapshot.term == disk.base.term,
            Some(behind) => {
                disk.entries.get(behind as usize - 1).is_some_and(|entry| entry.term == snapshot.term)
            }
            None => false,
        };
        // Power was lost after a snapshot was stored, but before the log was reset to it.
        if !covered {
            (disk.base, disk.entries) = (snapshot, Vec::new());
        }
        let core = Core::new(config, disk.clone());
        let fresh = TestNode {
            core,
            disk,
            unsynced: VecDeque::new(),
            applied: frozen.clone(),
            frozen,
            reads: Vec::new(),
            reads_failed: Vec::new(),
        };
        self.nodes.insert(node, fresh);
    }

    pub(super) fn node(&mut self, number: u64) -> &mut TestNode {
        self.nodes.get_mut(&id(number)).unwrap()
    }

    pub(super) fn connect(&mut self, from: NodeId, to: NodeId) {
        self.disconnect(from, to);
        if !self.nodes.contains_key(&to) || !self.knows(from, to) {
            return;
        }
        let epoch = self.next_epoch;
        self.next_epoch += 1;
        self.epochs.insert((from, to), epoch);
        self.nodes.get_mut(&from).unwrap().core.peer_up(to, epoch);
        self.nodes.get_mut(&from).unwrap().core.set_min_election_timeout(to, 150);
        self.poll(from);
    }

    /// Whether `from` knows `to`, from its settings or its log.
    fn knows(&self, from: NodeId, to: NodeId) -> bool {
        let core = &self.nodes[&from].core;
        let told = core.voters_told() as u64;
        let listed = core.configuration().is_some_and(|(_, found)| found.members.contains_key(&to));
        listed || told == 0 || (1..=told).any(|number| id(number) == to)
    }

    /// Connects all pairs that know each other.
    pub(super) fn connect_all(&mut self) {
        for from in self.nodes.keys().copied().collect::<Vec<_>>() {
            for to in self.others(from) {
                if !self.epochs.contains_key(&(from, to)) {
                    self.connect(from, to);
                }
            }
        }
    }

    /// Lets these nodes hear nothing for so long that they no longer reject other candidates.
    pub(super) fn forget_the_leader(&mut self, numbers: &[u64]) {
        for number in numbers {
            let core = &mut self.node(*number).core;
            (0..15).for_each(|_| core.tick());
        }
    }

    /// Closes the connection that `from` dialled and loses everything on it.
    pub(super) fn disconnect(&mut self, from: NodeId, to: NodeId) {
        let Some(epoch) = self.epochs.remove(&(from, to)) else {
            return;
        };
        self.nodes.get_mut(&from).unwrap().core.peer_down(to, epoch);
        self.wire.retain(|envelope| envelope.epoch != epoch);
    }

    pub(super) fn isolate(&mut self, node: NodeId) {
        for other in self.others(node) {
            self.disconnect(node, other);
            self.disconnect(other, node);
        }
    }

    pub(super) fn rejoin(&mut self, node: NodeId) {
        for other in self.others(node) {
            self.connect(node, other);
            self.connect(other, node);
        }
    }

    pub(super) fn others(&self, node: NodeId) -> Vec<NodeId> {
        self.nodes.keys().copied().filter(|other| *other != node).collect()
    }

    /// Power loss: loses the memory and all unsynced disk requests, then restarts the node.
    pub(super) fn crash(&mut self, node: NodeId) {
        self.isolate(node);
        let TestNode { core, disk, frozen, .. } = self.nodes.remove(&node).unwrap();
        let voters = core.voters_told();
        self.boot(node, voters, disk, frozen);
        self.rejoin(node);
    }

    /// Restarts a node with this hard state and log on its disk.
    pub(super) fn restart_from(&mut self, number: u64, hard_state: HardState, entries: Vec<Entry>) {
        self.node(number).disk = Recovered { hard_state, entries, ..Recovered::default() };
        self.crash(id(number));
    }

    /// Starts a joining node with an empty disk.
    pub(super) fn start_joining(&mut self, number: u64) {
        self.boot(id(number), 0, Recovered::default(), Vec::new());
        self.rejoin(id(number));
    }

    /// Removes the log entries after `keep` from the disk of a node and restarts it. The node detects the damage.
    pub(super) fn damage(&mut self, number: u64, keep: Index) {
        let disk = &mut self.node(number).disk;
        let end = disk.entries.last().map_or(disk.base, Entry::position);
        disk.entries.retain(|entry| entry.index <= keep);
        disk.suspect = Some(disk.suspect.unwrap_or_default().max(end));
        self.crash(id(number));
    }

    /// Takes a snapshot of everything applied and compacts the log, except for the last `trailing` entries, in memory and on
    /// disk.
    pub(super) fn compact(&mut self, number: u64, trailing: u64) {
        let node = self.node(number);
        let Some(last) = node.applied.last().map(Entry::position) else {
            return;
        };
        if last.index <= node.disk.snapshot.last.index {
            return;
        }
        let configuration = node.core.configuration_at(last.index).cloned();
        node.disk.snapshot = SnapshotMeta { last, configuration };
        node.frozen = node.applied.clone();
        node.core.compact(last, last.index.saturating_sub(trailing));
        let base = node.core.base();
        // If the log on disk does not reach the new base yet, it stays as it is.
        let disk = &mut node.disk;
        if let Some(count) = disk.entries.iter().position(|entry| entry.position() == base) {
            disk.base = base;
            disk.entries.drain(..=count);
        }
    }

    /// Delivers a snapshot in flight.
    pub(super) fn deliver_snapshot(&mut self, at: usize) {
        let SnapshotInFlight { from, to, term, meta, state } = self.snapshots_in_flight.remove(at);
        let last = meta.last.index;
        let node = self.nodes.get_mut(&to).unwrap();
        if last > node.disk.snapshot.last.index && last > node.core.commit() {
            node.disk.snapshot = meta.clone();
            node.frozen = state.clone();
        }
        if node.core.install(from, term, meta).expect(NO_VIOLATION) {
            node.applied = state;
        }
        self.poll(to);
        self.finish_snapshot(from, to, Some(last));
    }

    /// Loses a snapshot in flight.
    pub(super) fn lose_snapshot(&mut self, at: usize) {
        let SnapshotInFlight { from, to, .. } = self.snapshots_in_flight.remove(at);
        self.finish_snapshot(from, to, None);
    }

    fn finish_snapshot(&mut self, from: NodeId, to: NodeId, last: Option<Index>) {
        self.nodes.get_mut(&from).unwrap().core.snapshot_sent(to, last);
        self.poll(from);
    }

    /// Carries out the output of a core.
    pub(super) fn poll(&mut self, node: NodeId) {
        let mut output = Output::default();
        let state = self.nodes.get_mut(&node).unwrap();
        state.core.poll(&mut output);
        state.unsynced.extend(output.io);
        state.applied.extend(output.apply);
        state.reads.extend(output.reads);
        state.reads_failed.extend(output.reads_failed);
        for to in output.snapshots {
            let (meta, frozen) = (state.disk.snapshot.clone(), state.frozen.clone());
            assert!(meta.last.index >= state.core.base().index, "a snapshot covers all compacted entries");
            self.snapshots_in_flight.push(SnapshotInFlight {
                from: node,
                to,
                term: state.core.term(),
                meta,
                state: frozen,
            });
        }
        for (to, message) in output.send {
            // A response returns on the connection of its request.
            let pair = if message.is_response() { (to, node) } else { (node, to) };
            if let Some(&epoch) = self.epochs.get(&pair) {
                self.wire.push(Envelope { from: node, to, epoch, message });
            }
        }
    }

    pub(super) fn tick(&mut self, node: NodeId) {
        self.nodes.get_mut(&node).unwrap().core.tick();
        self.poll(node);
    }

    /// Completes the oldest disk request of a node.
    pub(super) fn sync_one(&mut self, node: NodeId) {
        let state = self.nodes.get_mut(&node).unwrap();
        let Some(io) = state.unsynced.pop_front() else {
            return;
        };
        write(&mut state.disk, &io);
        state.core.durable(io.seq);
        self.poll(node);
    }

    pub(super) fn deliver(&mut self, at: usize) {
        let envelope = self.wire.remove(at);
        self.receive(envelope);
    }

    pub(super) fn receive(&mut self, envelope: Envelope) {
        self.try_receive(envelope).expect(NO_VIOLATION);
    }

    /// Delivers a message. Fails if the receiver reports a violation of the protocol.
    pub(super) fn try_receive(&mut self, envelope: Envelope) -> Result<(), Violation> {
        let core = &mut self.nodes.get_mut(&envelope.to).unwrap().core;
        if envelope.message.is_response() {
            core.receive_response(envelope.from, envelope.epoch, envelope.message);
        } else {
            core.receive_request(envelope.from, envelope.message)?;
        }
        self.poll(envelope.to);
        Ok(())
    }

    /// Delivers a request made up by the test.
    pub(super) fn request(&mut self, from: u64, to: u64, message: Message) {
        let received = self.node(to).core.receive_request(id(from), message);
        received.expect(NO_VIOLATION);
        self.poll(id(to));
    }

    /// Delivers a response made up by the test on the current connection.
    pub(super) fn respond(&mut self, from: u64, to: u64, message: Message) {
        let epoch = self.epoch(to, from);
        self.respond_on(epoch, from, to, message);
    }

    /// Delivers a response made up by the test on connection `epoch`.
    pub(super) fn respond_on(&mut self, epoch: Epoch, from: u64, to: u64, message: Message) {
        self.node(to).core.receive_response(id(from), epoch, message);
        self.poll(id(to));
    }

    /// The connection that `from` dialled to `to`.
    pub(super) fn epoch(&self, from: u64, to: u64) -> Epoch {
        self.epochs[&(id(from), id(to))]
    }

    /// Delivers messages and completes disk requests until none is left. The clock stands still.
    pub(super) fn settle(&mut self) {
        for _ in 0..100_000 {
            if !self.wire.is_empty() {
                self.deliver(0);
                continue;
            }
            if !self.snapshots_in_flight.is_empty() {
                self.deliver_snapshot(0);
                continue;
            }
            let busy = self.nodes.iter().find(|(_, node)| !node.unsynced.is_empty()).map(|(id, _)| *id);
            match busy {
                Some(node) => self.sync_one(node),
                None => return,
            }
        }
        panic!("the cluster never becomes idle");
    }

    /// Ticks one node, settling after each tick, until it leads. Returns false if it does not within 40 ticks.
    pub(super) fn elect(&mut self, number: u64) -> bool {
        for _ in 0..40 {
            self.tick(id(number));
            self.settle();
            if self.leads(number) {
                return true;
            }
        }
        false
    }

    /// Ticks all nodes this many times, settling after each tick.
    pub(super) fn run(&mut self, ticks: u32) {
        for _ in 0..ticks {
            for node in self.nodes.keys().copied().collect::<Vec<_>>() {
                self.tick(node);
            }
            self.settle();
        }
    }

    pub(super) fn leads(&self, number: u64) -> bool {
        self.nodes[&id(number)].core.role() == RoleKind::Leader
    }

    pub(super) fn leaders(&self) -> Vec<(NodeId, Term)> {
        let leaders = self.nodes.iter().filter(|(_, node)| node.core.role() == RoleKind::Leader);
        leaders.map(|(id, node)| (*id, node.core.term())).collect()
    }

    pub(super) fn propose(&mut self, number: u64, payload: &'static str) -> Index {
        let position = self.node(number).core.propose(Bytes::from_static(payload.as_bytes())).unwrap();
        self.poll(id(number));
        position.index
    }

    /// Makes leader `number` write the first configuration, with nodes 1 to `voters` as voters.
    pub(super) fn begin_configuration(&mut self, number: u64, voters: u64) -> Position {
        self.change(number, first_configuration(voters)).unwrap()
    }

    pub(super) fn change(
        &mut self,
        number: u64,
        change: Change,
    ) -> Result<Position, crate::raft::ChangeRefused> {
        let position = self.node(number).core.change(change)?;
        self.poll(id(number));
        Ok(position)
    }

    /// Like `begin_configuration`, if the node has heard from all voters and the core accepts the change.
    pub(super) fn try_begin_configuration(&mut self, number: u64, voters: u64) -> bool {
        let met = self.node(number).core.met().len() as u64;
        met + 1 == voters && self.change(number, first_configuration(voters)).is_ok()
    }

    /// Adds a learner, if the core accepts it.
    pub(super) fn try_add_learner(&mut self, leader: u64, number: u64) -> bool {
        let member = member(number, false);
        let change = Change::AddLearner { name: member.name, address: member.address };
        let begun = self.change(leader, change).is_ok();
        if begun {
            self.connect(id(leader), id(number));
        }
        begun
    }

    pub(super) fn add_learner(&mut self, leader: u64, number: u64) {
        assert!(self.try_add_learner(leader, number), "node {leader} may add node {number}");
    }

    pub(super) fn hard_state_on_disk(&self, number: u64) -> HardState {
        self.nodes[&id(number)].disk.hard_state
    }
}

fn first_configuration(voters: u64) -> Change {
    let members = (1..=voters).map(|number| (id(number), member(number, true)));
    Change::Begin(Configuration { members: members.collect(), ..Configuration::default() })
}

fn write(disk: &mut Recovered, io: &Io) {
    if let Some(hard_state) = io.hard_state {
        disk.hard_state = hard_state;
    }
    disk.suspect = io.suspect.or(disk.suspect);
    if let Some(position) = io.reset {
        assert!(disk.snapshot.last >= position, "a log is only reset to a durable snapshot");
        (disk.base, disk.entries) = (position, Vec::new());
    }
    if let Some(from) = io.truncate_from {
        disk.entries.truncate((from - disk.base.index) as usize - 1);
    }
    disk.entries.extend(io.entries.iter().cloned());
    for (entry, index) in disk.entries.iter().zip(disk.base.index + 1..) {
        assert_eq!(entry.index, index, "entries are written without gaps");
    }
    if io.trusted {
        disk.suspect = None;
    }
}
