//! Random schedules. Messages are lost, duplicated and reordered, connections break, leaders are partitioned for long, and power
//! losses drop unsynced writes. Logs are compacted, snapshots are sent or lost, and leadership is transferred. In a third of the
//! schedules, disks lose acknowledged entries and detect it; in another third, nodes join, become voters and are removed. The
//! safety properties of the Raft paper (Figure 3) must hold after every step. When the faults stop, the cluster must recover with
//! all committed entries.
//!
//! `WHITEWATER_SEED=… cargo test -p server random_schedules` begins with the schedule of that seed; `WHITEWATER_ROUNDS` says how
//! many are run.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::cluster::{Cluster, id};
use crate::raft::{Change, Entry, Index, NodeId, Term};

/// A generator of our own, so that a seed always gives the same schedule.
struct Rng(u64);

impl Rng {
    fn below(&mut self, sides: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 % sides as u64) as usize
    }
}

/// Observations that must never change.
#[derive(Default)]
struct Oracle {
    leader_of: BTreeMap<Term, NodeId>,
    committed: Vec<Entry>,
    applied: BTreeMap<NodeId, usize>,
    /// The highest commit index of any node when a pending read was started.
    floor: BTreeMap<u64, Index>,
    reads_answered: usize,
    /// The node that is partitioned at the moment.
    cut_off: Option<NodeId>,
    /// How often each rare event happened.
    reached: BTreeMap<&'static str, usize>,
}

/// Additional faults in a schedule.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ExtraFaults {
    None,
    Damage,
    Membership,
}

impl Oracle {
    fn check(&mut self, cluster: &Cluster, context: &str) {
        for (leader, term) in cluster.leaders() {
            let known = *self.leader_of.entry(term).or_insert(leader);
            assert_eq!(known, leader, "{context}: two leaders in term {term}");
        }
        for (node, state) in &cluster.nodes {
            let seen = self.applied.entry(*node).or_default();
            // After a crash the node applies everything again, so compare it all.
            *seen = (*seen).min(state.applied.len());
            for (at, entry) in state.applied.iter().enumerate().skip(*seen) {
                match self.committed.get(at) {
                    Some(known) => {
                        assert_eq!(known, entry, "{context}: {node} applied a different entry at {at}");
                    }
                    None => self.committed.push(entry.clone()),
                }
            }
            *seen = state.applied.len();
            for (token, index) in &state.reads {
                if let Some(floor) = self.floor.remove(token) {
                    self.reads_answered += 1;
                    assert!(*index >= floor, "{context}: read {token} at {index} misses a write at {floor}");
                }
            }
        }
    }

    fn highest_commit(&self) -> Index {
        self.committed.len() as Index
    }
}

fn step(cluster: &mut Cluster, rng: &mut Rng, oracle: &mut Oracle, number: u64, faults: ExtraFaults) {
    let voters = cluster.nodes.len();
    let one = 1 + rng.below(voters) as u64;
    let node = id(one);
    let peer = id(1 + rng.below(voters) as u64);
    let mut reached = |what| *oracle.reached.entry(what).or_default() += 1;
    match rng.below(1040) {
        1000..1012 => {
            let trailing = rng.below(10) as u64;
            cluster.compact(one, trailing);
        }
        1012..1022 if !cluster.snapshots_in_flight.is_empty() => {
            cluster.deliver_snapshot(rng.below(cluster.snapshots_in_flight.len()));
            reached("snapshots delivered");
        }
        1022..1025 if !cluster.snapshots_in_flight.is_empty() => {
            cluster.lose_snapshot(rng.below(cluster.snapshots_in_flight.len()));
        }
        1025..1030 if cluster.node(one).core.transfer(None).is_ok() => {
            cluster.poll(node);
            reached("transfers");
        }
        1030..1032 if faults == ExtraFaults::Damage => {
            // A crash undoes a recovery that is not on disk, and two recovering nodes of three elect no leader.
            let healthy = cluster
                .nodes
                .values()
                .all(|node| node.core.suspect().is_none() && node.disk.suspect.is_none());
            if healthy && oracle.cut_off.is_none() {
                let keep = rng.below(1 + cluster.node(one).core.durable_index() as usize) as u64;
                cluster.damage(one, keep);
                reached("disks damaged");
            }
        }
        1030..1040 if faults == ExtraFaults::Membership && change_members(cluster, rng, one) => {
            reached("changes of the configuration");
        }
        0..400 if !cluster.wire.is_empty() => cluster.deliver(rng.below(cluster.wire.len())),
        400..430 if !cluster.wire.is_empty() => drop(cluster.wire.swap_remove(rng.below(cluster.wire.len()))),
        430..450 if !cluster.wire.is_empty() => {
            let again = cluster.wire[rng.below(cluster.wire.len())].clone();
            cluster.receive(again);
        }
        450..700 => cluster.tick(node),
        700..850 => cluster.sync_one(node),
        850..920 => {
            let payload = Bytes::from(number.to_le_bytes().to_vec());
            if cluster.nodes.get_mut(&node).expect("known").core.propose(payload).is_ok() {
                cluster.poll(node);
            }
        }
        920..960 => {
            let floor = oracle.highest_commit();
            if cluster.nodes.get_mut(&node).expect("known").core.read(number).is_ok() {
                oracle.floor.insert(number, floor);
                cluster.poll(node);
            }
        }
        960..985 if node != peer && oracle.cut_off.is_none_or(|cut| cut != node && cut != peer) => {
            cluster.connect(node, peer);
        }
        985..995 if node != peer => cluster.disconnect(node, peer),
        995..997 if oracle.cut_off.is_none() => cluster.crash(node),
        997..998 if oracle.cut_off.is_none() => {
            for node in cluster.nodes.keys().copied().collect::<Vec<_>>() {
                cluster.crash(node);
            }
        }
        // Long enough for the others to elect a new leader while the old one still leads.
        998..1000 => {
            oracle.cut_off = match oracle.cut_off {
                Some(_) => None,
                None => cluster.leaders().first().map(|(leader, _)| *leader),
            };
            if let Some(node) = oracle.cut_off {
                cluster.isolate(node);
            }
        }
        _ => {}
    }
}

/// Tries a random membership change on node `one`. Returns whether it was started.
fn change_members(cluster: &mut Cluster, rng: &mut Rng, one: u64) -> bool {
    let known = cluster.nodes.len() as u64;
    if cluster.node(one).core.configuration().is_none() {
        // Like the real node, once it has heard from all voters.
        let voters = cluster.node(one).core.voters_told() as u64;
        return cluster.leads(one) && voters > 0 && cluster.try_begin_configuration(one, voters);
    }
    let target = id(1 + rng.below(known as usize) as u64);
    match rng.below(3) {
        0 if known < 7 && cluster.leads(one) => {
            cluster.start_joining(known + 1);
            cluster.try_add_learner(one, known + 1)
        }
        1 => cluster.change(one, Change::Promote(target)).is_ok(),
        _ => {
            let voters =
                cluster.node(one).core.configuration().map_or(0, |(_, found)| found.voters().count());
            voters > 3 && cluster.change(one, Change::Remove(target)).is_ok()
        }
    }
}

fn run(seed: u64, voters: u64, steps: u64, reached: &mut BTreeMap<&'static str, usize>) -> (usize, usize) {
    let mut cluster = match seed % 2 {
        0 => Cluster::new(voters, seed),
        _ => Cluster::narrow(voters, seed),
    };
    let mut rng = Rng(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1);
    let mut oracle = Oracle::default();
    let faults = match seed % 3 {
        0 if voters >= 3 => ExtraFaults::Damage,
        1 if voters >= 3 => ExtraFaults::Membership,
        _ => ExtraFaults::None,
    };
    for number in 0..steps {
        step(&mut cluster, &mut rng, &mut oracle, number, faults);
        oracle.check(&cluster, &format!("seed {seed}, step {number}"));
    }
    for node in cluster.nodes.keys().copied().collect::<Vec<_>>() {
        cluster.rejoin(node);
    }
    for _ in 0..10 {
        // Connect to nodes that were only just discovered.
        cluster.connect_all();
        cluster.run(30);
    }
    oracle.check(&cluster, &format!("seed {seed}, after the faults"));
    assert_eq!(cluster.leaders().len(), 1, "seed {seed}: no single leader after the faults stopped");
    let leader = (1..9).find(|number| cluster.leads(*number)).expect("there is one");
    let index = cluster.propose(leader, "alive");
    cluster.run(20);
    for (what, times) in oracle.reached {
        *reached.entry(what).or_default() += times;
    }
    let members = cluster.node(leader).core.configuration().map(|(_, found)| found.members.clone());
    for (node, state) in &cluster.nodes {
        // Removed nodes and nodes that were never added do not catch up.
        let belongs = match &members {
            Some(members) => members.contains_key(node),
            None => state.core.voters_told() > 0,
        };
        if !belongs {
            continue;
        }
        assert_eq!(state.applied.len() as Index, index, "seed {seed}: {node} did not catch up");
        assert!(state.applied.len() >= oracle.committed.len(), "seed {seed}: {node} lost committed entries");
    }
    (oracle.committed.len(), oracle.reads_answered)
}

/// Runs schedules with consecutive seeds, and counts what happens in them.
fn run_all(first: u64, schedules: u64) -> BTreeMap<&'static str, usize> {
    let mut reached = BTreeMap::new();
    for seed in (0..schedules).map(|round| first.wrapping_add(round)) {
        let (entries, reads) = run(seed, [3, 5, 1, 3, 2][seed as usize % 5], 4000, &mut reached);
        *reached.entry("entries committed").or_default() += entries;
        *reached.entry("reads answered").or_default() += reads;
    }
    println!("{schedules} schedules: {reached:?}");
    reached
}

#[test]
fn random_schedules_preserve_safety() {
    run_all(testkit::seed(), testkit::rounds(120));
}

/// The counts vary with the seed, and a few seeds miss these limits by chance.
#[test]
fn the_schedules_reach_the_rare_events() {
    let reached = run_all(testkit::seed_or(1), 120);
    for (what, least) in [
        ("entries committed", 2400),
        ("reads answered", 120),
        ("snapshots delivered", 30),
        ("transfers", 30),
        ("disks damaged", 30),
        ("changes of the configuration", 30),
    ] {
        assert!(reached.get(what) > Some(&least), "hardly any {what}");
    }
}
