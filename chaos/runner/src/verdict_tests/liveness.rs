//! What depends on the store or on the kind of a fault, in records with three nodes and a deadline of two seconds.

use judge::fault::Conduct;
use record::{CheckName, CheckStatus, Event, EventKind, Function, NodeSample, Role, Value};

use super::*;

pub(super) const SECOND: Nanos = 1_000_000_000;
pub(super) const NONE: [&str; 0] = [];

/// Parses a fault of a scenario, without its times.
pub(super) fn action(fault: &str) -> Conduct {
    scenario(&format!("faults:\n- {fault}, at: 3s, for: 4s }}")).faults[0].kind.conduct()
}

pub(super) fn kill(targets: &[&str], at: Nanos, healed: Nanos) -> (FaultWindow, RecordedFault) {
    let kind = action("kill: { target: n1");
    (window(targets, at, healed), RecordedFault { kind, ..RecordedFault::default() })
}

fn nodes() -> [String; 3] {
    ["n1", "n2", "n3"].map(str::to_owned)
}

pub(super) fn scenario(more: &str) -> Scenario {
    let text = format!("name: test\nduration: 30s\nchecks: {{ recovers_within: 2s, converges: 2s }}\n{more}");
    Scenario::parse("test.yaml", &text).unwrap_or_else(|error| panic!("{error}"))
}

fn operation(f: Function, node: &str, from: Nanos, until: Nanos, end: EventKind) -> [Event; 2] {
    [(EventKind::Invoke, from), (end, until)].map(|(kind, time)| Event {
        node: Some(node.to_owned()),
        ..Event::bare(0, kind, f, "k".to_owned(), Value::Absent, time)
    })
}

/// A run of 20 s with ten reads, writes and samples per second at each node. `end` gives the outcome at a node in a second.
pub(super) fn busy(
    faults: &[(FaultWindow, RecordedFault)],
    end: impl Fn(Function, &str, u64) -> EventKind,
) -> RunRecord {
    let mut record = RunRecord { nodes: nodes().into(), ..RunRecord::default() };
    (record.windows, record.plan) = faults.iter().cloned().unzip();
    record.load.ended = 20 * SECOND;
    for tenth in 0..200 {
        let at = tenth * SECOND / 10;
        for node in &nodes() {
            for f in [Function::Read, Function::Write] {
                record.events.extend(operation(f, node, at, at + 1, end(f, node, tenth / 10)));
            }
            let role = if node == "n1" { Role::Leader } else { Role::Follower };
            record.samples.push(NodeSample {
                term: 1,
                commit: tenth,
                applied: tenth,
                ..NodeSample::bare(node, at, role)
            });
        }
    }
    record
}

/// The names of the checks that find a deadline missed.
pub(super) fn violated_with(
    scenario: &Scenario,
    mut record: RunRecord,
    histories: &Histories,
) -> Vec<String> {
    let checks = scenario.judge(&mut record, histories, &CheckOptions::default()).verdict.checks.into_iter();
    checks.filter(|check| check.status == CheckStatus::Liveness).map(|check| check.name).collect()
}

pub(super) fn violated(scenario: &Scenario, record: RunRecord) -> Vec<String> {
    violated_with(scenario, record, &Histories::default())
}

pub(super) fn fails_if(fails: bool) -> EventKind {
    if fails { EventKind::Fail } else { EventKind::Ok }
}

#[test]
fn the_store_file_decides_whether_a_node_has_to_catch_up() {
    let catches_up = |text: &str, applied_max| {
        let mut scenario = scenario("");
        let file = storefile::StoreFile::parse("/copy/etcd.yaml".as_ref(), text).unwrap();
        scenario.cluster.target = scenario::store::Store::File(file).into();
        let mut record = busy(&[kill(&["n3"], 5 * SECOND, 9 * SECOND)], |_, _, _| EventKind::Ok);
        for sample in record.samples.iter_mut().filter(|sample| sample.node == "n3") {
            sample.applied = sample.applied.min(applied_max);
        }
        let mut checks = verdict(&scenario, &nodes(), &mut record).verdict.checks.into_iter();
        checks.find(|check| check.name == "catches_up").unwrap().status
    };
    let copy = stores::builtin::text("etcd").unwrap();
    assert_eq!(catches_up(copy, 50), CheckStatus::Liveness);
    assert_eq!(catches_up(copy, u64::MAX), CheckStatus::Pass);
    assert_eq!(catches_up(&copy.replace("comparable-indexes, ", ""), 50), CheckStatus::Skipped);
}

#[test]
fn delays_excuse_an_outage_only_if_they_add_up_to_much_of_the_failover_time() {
    let outage_in = |store: &str, delays: &[&str]| {
        let slow = |fault: &&str| {
            let (window, mut planned) = kill(&["n1", "n2", "n3"], SECOND, 19 * SECOND);
            planned.kind = action(fault);
            (window, planned)
        };
        let faults: Vec<_> = delays.iter().map(slow).collect();
        let record = busy(&faults, |f, _, at| fails_if(f == Function::Write && (5..9).contains(&at)));
        let mut scenario = scenario("failover_time: 1s");
        scenario.cluster.target.value = scenario::store::Store::built_in(store).expect("a built-in store");
        !violated(&scenario, record).is_empty()
    };
    let outage = |delays: &[&str]| outage_in("raft", delays);
    let (disks, links) =
        ("disk: { target: all, effect: slow, delay: 150ms", "latency: { target: all, delay: 150ms");
    assert!(outage(&[disks]) && outage(&[links]) && !outage(&[disks, links]));
    // NATS and Galera sync each write by itself.
    for (store, has_group_commit) in [("etcd", true), ("nats", false), ("galera", false)] {
        assert_eq!(outage_in(store, &[disks]), has_group_commit, "{store}");
        assert!(outage_in(store, &[links]), "{store}");
    }
}

/// n1 is cut off and gets far ahead. n2 leads from 5 s on, and n1 follows it from `demoted` on.
fn forked(demoted: u64) -> RunRecord {
    let (window, mut cut) = kill(&["n1"], 4 * SECOND, 6 * SECOND);
    cut.kind = action("partition: { shape: isolate, target: n1");
    let mut record = busy(&[(window, cut)], |_, _, _| EventKind::Ok);
    for sample in record.samples.iter_mut().filter(|sample| sample.time >= 5 * SECOND) {
        match sample.node.as_str() {
            "n1" if sample.time < demoted * SECOND => sample.applied += 1000,
            "n2" => sample.role = Role::Leader,
            _ => sample.role = Role::Follower,
        }
    }
    record
}

#[test]
fn indexes_are_only_compared_within_the_history_of_one_leader() {
    for store in ["redis", "valkey", "postgres"] {
        let scenario = scenario(&format!("cluster: {{ target: {store} }}"));
        assert_eq!(violated(&scenario, forked(15)), [""; 0], "{store}");
        assert_eq!(violated(&scenario, forked(99)), ["catches_up"], "{store} keeps two primaries");
        let mut stuck = forked(15);
        for sample in stuck.samples.iter_mut().filter(|sample| sample.node == "n3") {
            sample.applied = sample.applied.min(150);
        }
        assert_eq!(violated(&scenario, stuck), ["catches_up"], "{store}");
    }
    assert_eq!(violated(&scenario(""), forked(15)), ["catches_up"], "Raft has one history");
}

#[test]
fn only_the_reference_store_has_to_replace_a_leader_whose_disk_stalls() {
    let (window, mut stall) = kill(&["n1"], 4 * SECOND, 9 * SECOND);
    stall.kind = action("disk: { effect: stall, target: n1");
    let faults = [(window, stall)];
    let record = || busy(&faults, |_, _, second| fails_if((4..9).contains(&second)));
    assert!(violated(&scenario(""), record()).contains(&"recovers_within".to_owned()));
    assert_eq!(violated(&scenario("cluster: { target: etcd }"), record()), [""; 0]);
}

#[test]
fn only_a_store_that_needs_an_operator_may_stay_down_after_it_has_lost_its_majority() {
    for (store, targets, down_from, expected) in [
        ("galera", &["n1", "n2"][..], 9, CheckStatus::Inconclusive),
        ("galera", &["n1", "n2"], 3, CheckStatus::Liveness),
        ("galera", &["n1", "n2"], 14, CheckStatus::Liveness),
        ("galera", &["n1"], 9, CheckStatus::Liveness),
        ("etcd", &["n1", "n2"], 9, CheckStatus::Liveness),
    ] {
        let scenario = scenario(&format!("cluster: {{ target: {store} }}"));
        let mut record =
            busy(&[kill(targets, 9 * SECOND, 10 * SECOND)], |_, _, second| fails_if(second >= down_from));
        let judged = verdict(&scenario, &nodes(), &mut record);
        let mut checks = judged.verdict.checks;
        checks.retain(|check| check.name == CheckName::RecoversWithin);
        assert_eq!(checks[0].status, expected, "{store} without {targets:?}, down from {down_from} s");
    }
}
