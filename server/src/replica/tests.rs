//! Replicas on a perfect network, driven by hand, and a check of the sources for forbidden dependencies.

use std::collections::VecDeque;
use std::fs;
use std::path::Path;
use std::time::Duration;

use prost::Message as _;
use proto::raft::Consistency;
use proto::storage::{Command, Put, command::Kind};

use super::*;
use crate::kv::Store;
use crate::raft::{Config, Core, IoSeq, NodeId, Position, Recovered, SnapshotMeta};
use crate::replica::waiting::Fate;
use crate::wal::{LogSpace, Measured};

/// Requests are identified by names.
struct TestRequestIds;

impl RequestIds for TestRequestIds {
    type Write = &'static str;
    type Read = &'static str;
    type Admin = &'static str;
}

impl PendingRequest for &'static str {}

/// A cluster with this many initial members, all known.
struct TestBootstrap(usize);

impl Bootstrap for TestBootstrap {
    fn members(&self) -> Option<Vec<(String, String)>> {
        Some((0..self.0).map(|node| (name(node), name(node))).collect())
    }

    fn cluster_id(&self) -> u64 {
        7
    }
}

fn name(node: usize) -> String {
    format!("n{node}")
}

const LIMITS: SnapshotLimits = SnapshotLimits { entries: 10, bytes: 1 << 20, trailing: 2 };

struct Node {
    replica: Replica<TestRequestIds>,
    effects: Effects<TestRequestIds>,
    /// Disk requests that are not complete.
    disk: VecDeque<IoSeq>,
    disk_hangs: bool,
    /// Number of entries in each disk request.
    records: Vec<usize>,
    snapshot: Option<(SnapshotMeta, Store)>,
    snapshots_requested: usize,
    answers: Vec<(&'static str, String)>,
}

struct Cluster {
    nodes: Vec<Node>,
    now: Clocks,
}

impl Cluster {
    /// A cluster of connected nodes in which node 0 leads.
    fn new(size: usize) -> Cluster {
        let node = |number| {
            let own_id = NodeId::of(&name(number));
            let mut config = Config::new(own_id, size, number as u64);
            config.lease_ms = 100;
            // The others do not campaign, but have stopped rejecting candidates by the tenth attempt of node 0.
            config.election_ticks = if number == 0 { 15..16 } else { 140..10_000 };
            let core = Core::new(config, Recovered::default());
            Node {
                replica: Replica::new(own_id, core, Store::default(), Position::default(), LIMITS),
                effects: Effects::default(),
                disk: VecDeque::new(),
                disk_hangs: false,
                records: Vec::new(),
                snapshot: None,
                snapshots_requested: 0,
                answers: Vec::new(),
            }
        };
        let mut cluster = Cluster { nodes: (0..size).map(node).collect(), now: Clocks::default() };
        for (one, other) in (0..size).flat_map(|one| (0..size).map(move |other| (one, other))) {
            if one != other {
                cluster.connect(one, other);
            }
        }
        while cluster.nodes[0].replica.store().cluster_id() == 0 {
            assert!(cluster.now.clock_ms < 3000, "no leader after 3 s");
            cluster.advance(10);
        }
        cluster
    }

    fn connect(&mut self, one: usize, other: usize) {
        let greeting = PeerInfo { store_id: 1, min_election_timeout_ms: 1000, stores_cluster_id: true };
        let peer = NodeId::of(&name(other));
        self.nodes[one].replica.peer_up(peer, self.now.clock_ms + 1, greeting);
    }

    /// Advances the clock and processes what follows.
    fn advance(&mut self, ms: u64) {
        self.now.monotonic += Duration::from_millis(ms);
        self.now.clock_ms += ms;
        for node in &mut self.nodes {
            node.replica.set_time(self.now);
            node.replica.tick(false);
        }
        self.settle();
    }

    fn settle(&mut self) {
        while (0..self.nodes.len()).any(|number| self.turn(number)) {}
    }

    /// Runs one turn of a node and delivers its messages. Returns false if nothing progressed.
    fn turn(&mut self, number: usize) -> bool {
        let bootstrap = TestBootstrap(self.nodes.len());
        let Node { replica, effects, disk, records, answers, .. } = &mut self.nodes[number];
        replica.poll(effects, &bootstrap);
        let sent = std::mem::take(&mut effects.send);
        let mut progressed = !sent.is_empty();
        if let Some(io) = effects.io.take() {
            disk.push_back(io.seq);
            records.push(io.entries.iter().count());
        }
        effects.compact_to = None;
        replica.apply(effects, |_, _| {});
        answers.extend(effects.completed_writes.drain(..).map(|(who, outcome)| {
            let what = match outcome {
                Ok(Fate::Applied(_)) => "done".to_owned(),
                Ok(fate) => format!("{fate:?}"),
                Err(refusal) => format!("{refusal:?}"),
            };
            (who, what)
        }));
        answers.extend(effects.ready_reads.drain(..).map(|who| (who, "read".to_owned())));
        let unreadable = effects.failed_reads.drain(..);
        answers.extend(unreadable.map(|(who, refusal)| (who, format!("{refusal:?}"))));
        let admin = effects.admin.drain(..);
        answers.extend(admin.map(|(who, outcome)| (who, format!("{outcome:?}"))));
        (effects.leadership_changed, effects.configuration_changed) = (false, false);
        effects.stop_snapshot.clear();
        self.nodes[number].snapshots_requested += self.nodes[number].effects.send_snapshot.drain(..).count();
        progressed |= self.write_snapshot(number);
        let node = &mut self.nodes[number];
        if !node.disk_hangs
            && let Some(seq) = node.disk.pop_front()
        {
            node.replica.durable(seq);
            progressed = true;
        }
        self.deliver(number, sent);
        progressed
    }

    fn write_snapshot(&mut self, number: usize) -> bool {
        let node = &mut self.nodes[number];
        let Some((frozen, meta)) = node.effects.take_snapshot.take() else {
            return false;
        };
        let keys = frozen.keys.iter().map(|(key, value)| (key.clone(), value.clone()));
        let sessions = frozen.sessions.iter().cloned();
        let store = Store::restore(frozen.applied, keys, sessions).with_cluster_id(frozen.cluster_id);
        drop(frozen);
        let last = meta.last;
        node.snapshot = Some((meta, store));
        let answers = node.replica.snapshot_taken(SnapshotResult::Written(last));
        node.answers.extend(answers.into_iter().map(|who| (who, format!("snapshot {}", last.index))));
        true
    }

    fn deliver(&mut self, from: usize, sent: Vec<(NodeId, crate::raft::Message)>) {
        let sender = NodeId::of(&name(from));
        for (to, message) in sent {
            let to = (0..self.nodes.len()).find(|node| NodeId::of(&name(*node)) == to);
            let receiver = &mut self.nodes[to.unwrap()].replica;
            if message.is_response() {
                let epoch = receiver.peers.get(&sender).map_or(0, |peer| peer.epoch);
                receiver.receive_response(sender, epoch, message);
            } else {
                receiver.receive_request(sender, message).unwrap();
            }
        }
    }

    fn write(&mut self, who: &'static str) {
        let put = Put { key: who.to_owned(), value: "value".into() };
        let command = Command { kind: Some(Kind::Put(put)), ..Command::default() };
        self.nodes[0].replica.write(|| command.encode_to_vec().into(), None, who);
    }

    fn answer(&mut self, who: &str) -> Option<String> {
        let answers = &self.nodes[0].answers;
        let found = answers.iter().find(|(name, _)| *name == who);
        found.map(|(_, what)| what.clone())
    }
}

#[test]
fn writes_share_a_disk_request_while_the_disk_is_busy() {
    let mut cluster = Cluster::new(1);
    cluster.nodes[0].disk_hangs = true;
    cluster.nodes[0].records.clear();
    for who in ["first", "second"] {
        cluster.write(who);
        cluster.settle();
    }
    for who in ["third", "fourth"] {
        cluster.write(who);
        cluster.settle();
    }
    assert_eq!(cluster.nodes[0].records, [1, 1], "one request is being written, one is queued");
    let now = cluster.now.monotonic;
    let by = cluster.nodes[0].replica.next_turn_at();
    assert_eq!(by, Some(now + batcher::PROPOSAL_DELAY_MAX));
    cluster.advance(1);
    assert_eq!(cluster.nodes[0].records, [1, 1, 2]);
    assert_eq!(cluster.answer("fourth"), None);
}

#[test]
fn a_write_is_refused_after_its_deadline_and_on_a_follower() {
    let mut cluster = Cluster::new(3);
    cluster.write("asked");
    cluster.nodes[0].replica.write(|| unreachable!("the deadline has passed"), Some(Duration::ZERO), "late");
    cluster.nodes[1].replica.write(Default::default, None, "elsewhere");
    cluster.settle();
    assert_eq!(cluster.answer("asked").unwrap(), "done");
    assert_eq!(cluster.answer("late").unwrap(), "DeadlineExceeded");
    let (who, what) = cluster.nodes[1].answers[0].clone();
    assert_eq!(who, "elsewhere");
    assert!(what.starts_with("NotLeader(Some("), "{what}");
}

#[test]
fn a_lease_that_ended_during_the_turn_answers_no_read() {
    let mut cluster = Cluster::new(1);
    (0..10).for_each(|_| cluster.advance(10));
    let now = cluster.now.clock_ms;
    let mut read = |who, clock_ms| {
        let replica = &mut cluster.nodes[0].replica;
        let found = replica.read(who, (Consistency::Lease, None), |_, store| store.applied(), || clock_ms);
        found.map(|(who, _, how)| (who, how))
    };
    assert_eq!(read("at once", now), Some(("at once", Consistency::Lease)));
    assert_eq!(read("after a pause", now + 5000), None);
    cluster.settle();
    assert_eq!(cluster.answer("after a pause").unwrap(), "read");
}

#[test]
fn a_stopping_node_refuses_new_writes_and_completes_pending_ones() {
    let mut cluster = Cluster::new(1);
    cluster.nodes[0].disk_hangs = true;
    cluster.write("begun");
    cluster.settle();
    cluster.nodes[0].replica.stop();
    cluster.write("new");
    cluster.settle();
    assert_eq!(cluster.answer("new").unwrap(), "Stopping");
    assert_eq!(cluster.answer("begun"), None);
    assert!(!cluster.nodes[0].replica.may_stop());
    cluster.nodes[0].disk_hangs = false;
    cluster.settle();
    assert_eq!(cluster.answer("begun").unwrap(), "done");
    assert!(cluster.nodes[0].replica.may_stop());
}

#[test]
fn a_stopping_node_reports_unknown_outcomes_after_a_timeout() {
    let mut cluster = Cluster::new(1);
    cluster.nodes[0].disk_hangs = true;
    cluster.write("begun");
    cluster.settle();
    let replica = &mut cluster.nodes[0].replica;
    assert!(replica.request_snapshot("snapshot").is_ok());
    replica.stop();
    replica.set_time(Clocks { monotonic: cluster.now.monotonic + Duration::from_secs(1), ..cluster.now });
    assert!(replica.may_stop());
    let mut effects = Effects::default();
    replica.fail_pending(&mut effects);
    assert_eq!(effects.completed_writes, [("begun", Ok(Fate::Unknown))]);
    assert_eq!(effects.admin, [("snapshot", AdminOutcome::Stopped)]);
}

#[test]
fn a_requested_snapshot_includes_everything_applied_before() {
    let mut cluster = Cluster::new(1);
    let applied = cluster.nodes[0].replica.store().applied();
    assert!(cluster.nodes[0].replica.request_snapshot("early").is_ok());
    let Node { replica, effects, .. } = &mut cluster.nodes[0];
    replica.poll(effects, &TestBootstrap(1));
    replica.apply(effects, |_, _| {});
    let being_written = effects.take_snapshot.take();
    assert!(being_written.is_some());
    assert!(replica.request_snapshot("late").is_ok());
    cluster.write("between");
    cluster.settle();
    assert_eq!(cluster.answer("early"), None);
    cluster.nodes[0].effects.take_snapshot = being_written;
    cluster.write_snapshot(0);
    cluster.settle();
    assert_eq!(cluster.answer("early").unwrap(), format!("snapshot {applied}"));
    let late = cluster.answer("late").unwrap();
    assert_eq!(late, format!("snapshot {}", applied + 1));
}

#[test]
fn the_log_after_a_snapshot_is_kept_for_its_receiver() {
    let mut cluster = Cluster::new(3);
    let absent = NodeId::of("n2");
    let epoch = cluster.nodes[0].replica.peers[&absent].epoch;
    cluster.nodes[0].replica.peer_down(absent, epoch);
    let write = |cluster: &mut Cluster| {
        (0..30).for_each(|_| {
            cluster.write("entry");
            cluster.settle();
        });
    };
    write(&mut cluster);
    cluster.now.clock_ms += 1;
    cluster.connect(0, 2);
    cluster.settle();
    assert_eq!(cluster.nodes[0].snapshots_requested, 1, "the log starts too late for the follower");
    let (meta, keys) = cluster.nodes[0].snapshot.take().unwrap();
    // Meanwhile the leader takes newer snapshots.
    write(&mut cluster);
    let leader = &mut cluster.nodes[0].replica;
    assert!(leader.newest_snapshot() > meta.last);
    assert_eq!(leader.core().base().index, meta.last.index);
    let (term, last) = (leader.core().term(), meta.last.index);
    let follower = &mut cluster.nodes[2];
    let arrived = follower.replica.install_snapshot(NodeId::of("n0"), term, meta, keys);
    assert!(arrived.unwrap().is_some());
    follower.disk_hangs = true;
    let leader = &mut cluster.nodes[0].replica;
    assert!(leader.snapshot_sent(absent, term, Some(last)));
    // The follower has the snapshot but cannot acknowledge it yet.
    write(&mut cluster);
    cluster.nodes[2].disk_hangs = false;
    cluster.settle();
    cluster.advance(10);
    let applied = [0, 2].map(|node: usize| cluster.nodes[node].replica.store().applied());
    assert_eq!(applied[0], applied[1], "the follower has caught up");
    assert_eq!(cluster.nodes[0].snapshots_requested, 1);
}

#[test]
fn a_full_disk_takes_a_snapshot_and_the_entries_that_were_kept_for_followers() {
    let mut cluster = Cluster::new(1);
    cluster.write("a");
    cluster.advance(10);
    let replica = &mut cluster.nodes[0].replica;
    let applied = replica.store().applied();
    replica.set_log_space(
        LogSpace {
            segment_bytes: 1000,
            removable_at: vec![applied],
            measured: Some(Measured { free_bytes: 999, segments: 2, spares: 0 }),
        },
        false,
    );
    replica.tick(true);
    cluster.settle();
    let replica = &cluster.nodes[0].replica;
    assert_eq!(replica.newest_snapshot().index, applied);
    assert_eq!(replica.core().base().index, applied);
}

#[test]
fn swaps_in_sessions_need_room_for_the_values_that_they_may_return() {
    let mut cluster = Cluster::new(1);
    let encoded =
        |kind, stamp| Command { kind: Some(kind), stamp, ..Command::default() }.encode_to_vec().into();
    let put = Kind::Put(Put { key: String::new(), value: vec![1; 10_000].into() });
    cluster.nodes[0].replica.write(|| encoded(put, None), None, "put");
    cluster.settle();
    let replica = &mut cluster.nodes[0].replica;
    // Half of the free space holds the value, and two copies of it.
    let measured = Some(Measured { free_bytes: 70_000, segments: 2, spares: 0 });
    replica.set_log_space(LogSpace { segment_bytes: 20_000, removable_at: Vec::new(), measured }, false);
    cluster.nodes[0].disk_hangs = true;
    for who in ["first", "second", "third"] {
        let swap = || encoded(Kind::CompareAndSwap(Default::default()), Some(Default::default()));
        cluster.nodes[0].replica.write(swap, None, who);
        cluster.settle();
        cluster.advance(10);
    }
    assert_eq!(cluster.nodes[0].answers[1..], [("third", "Overloaded".to_owned())]);
}

#[test]
fn the_replica_has_no_forbidden_dependencies() {
    let forbidden = [
        "tokio",
        "async ",
        "Instant",
        "SystemTime",
        "HashMap",
        "HashSet",
        "RandomState",
        "getrandom",
        "std::fs",
        "std::io",
        "std::net",
        "std::thread",
        "std::env",
        "rand::",
        "dyn ",
    ];
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/replica");
    let mut files = 0;
    for item in fs::read_dir(&folder).unwrap() {
        let path = item.unwrap().path();
        if path.ends_with("tests.rs") {
            continue;
        }
        files += 1;
        let source = fs::read_to_string(&path).unwrap();
        let code = source.lines().map(|line| line.split("//").next().unwrap());
        for line in code {
            let found = forbidden.iter().find(|word| line.contains(**word));
            assert_eq!(found, None, "{}: {line}", path.display());
        }
    }
    assert!(files >= 8, "found only {files} source files in {}", folder.display());
}
