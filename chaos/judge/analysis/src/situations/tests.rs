use record::{EventKind, Function, Role, Value};

use super::Effect::{Crash, Cut, Pause, Removal, SlowDisk, Stop};
use super::*;

const MS: Nanos = 1_000_000;

/// A run of three nodes with T = 300 ms, in which n1 leads at first. All times are milliseconds.
#[derive(Clone, Default)]
struct Run {
    events: Vec<Event>,
    faults: Vec<NodeFault<'static>>,
    samples: Vec<NodeSample>,
}

impl Run {
    fn new() -> Run {
        Run::default().role("n1", 0, Role::Leader)
    }

    fn role(mut self, node: &str, at: Nanos, role: Role) -> Run {
        self.samples.push(NodeSample::bare(node, at * MS, role));
        self
    }

    fn fault(mut self, effect: Effect, node: &'static str, from: Nanos, until: Nanos) -> Run {
        let (from, until) = (from * MS, until * MS);
        self.faults.push(NodeFault { node, effect, from, until });
        self
    }

    fn request(mut self, (f, outcome): (Function, EventKind), node: &str, from: Nanos, until: Nanos) -> Run {
        let process = self.events.len() as u64;
        let event = |kind, at: Nanos| Event::bare(process, kind, f, "k".into(), Value::Absent, at * MS);
        let end = Event { node: Some(node.to_owned()), ..event(outcome, until) };
        self.events.extend([event(EventKind::Invoke, from), end]);
        self
    }

    fn count(&self, name: &str) -> u64 {
        assert!(SITUATIONS.iter().any(|one| one.name == name), "{name}");
        let counts = reached(Observed {
            nodes: &["n1", "n2", "n3"].map(String::from),
            events: &self.events,
            faults: &self.faults,
            samples: &self.samples,
            failover_time: 300 * MS,
        });
        counts.get(name).copied().unwrap_or(0)
    }
}

const READ: (Function, EventKind) = (Function::Read, EventKind::Fail);
const WRITE: (Function, EventKind) = (Function::Write, EventKind::Ok);
const UNANSWERED_WRITE: (Function, EventKind) = (Function::Write, EventKind::Info);

#[test]
fn a_cell_has_the_role_at_the_injection_and_each_fault_in_force() {
    let run = Run::new().role("n2", 500, Role::Leader);
    let window = |kind: &str, targets: &[&str], from, until| FaultWindow {
        kind: kind.to_owned(),
        label: kind.to_owned(),
        targets: targets.iter().map(|name| (*name).to_owned()).collect(),
        injecting: from * MS,
        injected: Some(from * MS),
        healing: Some(until * MS),
        healed: Some(until * MS),
        lacks_heal: false,
        evidence: Vec::new(),
        recovery: record::Recovery::default(),
    };
    let faults = [
        window("partition", &["n1"], 100, 900),
        window("pause", &["n1"], 200, 300),
        window("kill", &["n1"], 600, 700),
        window("kill", &["n1", "n3"], 950, 990),
    ];
    let observed = Observed {
        nodes: &["n1", "n2", "n3"].map(String::from),
        events: &[],
        faults: &[],
        samples: &run.samples,
        failover_time: 300 * MS,
    };
    let cells = cells(observed, &Vec::from_iter(&faults)).0.into_keys();
    let cells =
        cells.map(|cell| format!("{} {:?} {}", cell.fault, cell.role, cell.in_force.unwrap_or_default()));
    let expected =
        ["kill Follower partition", "kill Several ", "partition Leader ", "pause Leader partition"];
    assert_eq!(Vec::from_iter(cells), expected);
}

#[test]
fn a_run_without_faults_reaches_nothing() {
    let run = Run::new().request(WRITE, "n1", 10, 20).request(READ, "n1", 30, 40);
    assert!(SITUATIONS.iter().all(|one| run.count(one.name) == 0));
}

#[test]
fn a_read_meets_a_deposed_leader_only_between_the_first_write_and_the_healing() {
    let run = Run::new()
        .fault(Cut, "n1", 1000, 2000)
        .role("n2", 1300, Role::Leader)
        .role("n1", 1350, Role::Leader)
        .request(WRITE, "n2", 1310, 1320);
    let with_read = |node, at| run.clone().request(READ, node, at, at + 5).count("read_at_deposed_leader");
    assert_eq!(with_read("n1", 1330), 1);
    assert_eq!(with_read("n1", 1315), 0, "it may be ordered before the write");
    assert_eq!(with_read("n1", 2010), 0, "the node may know its successor");
    assert_eq!(with_read("n3", 1330), 0);
    assert_eq!(run.count("short_leadership"), 0, "the claim of n1 is no new leadership");
}

#[test]
fn only_faults_of_the_leader_count_as_such() {
    for (node, expected) in [("n1", 1), ("n2", 0)] {
        let paused = Run::new().fault(Pause, node, 1000, 1200);
        let waiting = paused.clone().request(READ, node, 1100, 1201);
        assert_eq!(waiting.count("read_at_paused_leader"), expected);
        let given_up = paused.request(READ, node, 1100, 1150);
        assert_eq!(given_up.count("read_at_paused_leader"), 0);
        let cut = Run::new().fault(Cut, node, 1000, 1200);
        let cut = cut.request(UNANSWERED_WRITE, node, 1100, 1500);
        assert_eq!(cut.count("write_at_isolated_leader"), expected);
    }
}

#[test]
fn a_leadership_ends_with_the_fault_and_not_when_its_successor_is_seen() {
    let second_fails_at = |at| {
        let run = Run::new().role("n2", 1000, Role::Leader).fault(Cut, "n2", at, 3000);
        run.role("n3", 2000, Role::Leader).count("short_leadership")
    };
    assert_eq!((second_fails_at(1100), second_fails_at(1400)), (1, 0));
}

#[test]
fn a_restart_meets_an_election_only_if_the_others_are_a_majority() {
    let back_at = |at| {
        let run = Run::new().fault(Crash, "n1", 1000, at).role("n1", 1020, Role::Down);
        run.role("n2", 1400, Role::Leader)
    };
    assert_eq!(back_at(1200).count("restart_during_election"), 1);
    assert_eq!(back_at(1500).count("restart_during_election"), 0);
    let alone = back_at(1200).fault(Pause, "n3", 900, 1300);
    assert_eq!(alone.count("restart_during_election"), 0);
}

#[test]
fn crashes_are_related_to_writes_and_disks() {
    let acknowledged_at = |at, effect| {
        let run = Run::new().request(WRITE, "n1", 900, at).fault(effect, "n2", 1000, 1100);
        run.count("crash_after_acknowledgement")
    };
    assert_eq!(
        [acknowledged_at(995, Crash), acknowledged_at(985, Crash), acknowledged_at(995, Stop)],
        [1, 0, 0]
    );

    let two_down = Run::new().fault(Crash, "n1", 1000, 2000).fault(Crash, "n2", 1000, 2000);
    let all_down = two_down.clone().fault(Crash, "n3", 1200, 2000);
    let with_write = |run: &Run, at| {
        let run = run.clone().request(UNANSWERED_WRITE, "n3", at, 1500);
        run.count("all_down_with_writes_in_flight")
    };
    assert_eq!(with_write(&all_down, 990), 1);
    assert_eq!(with_write(&all_down, 1100), 0, "no majority can have accepted it");
    assert_eq!(with_write(&two_down, 990), 0);

    for (node, expected) in [("n1", 1), ("n3", 0)] {
        let run = two_down.clone().fault(SlowDisk, node, 500, 1000);
        assert_eq!(run.count("crash_with_slow_disk"), expected);
    }
}

#[test]
fn a_node_lags_only_if_it_missed_a_write() {
    let idle = Run::new().fault(Cut, "n3", 1000, 2000);
    let lagging = idle.clone().request(WRITE, "n1", 1100, 1110);
    let then = |run: &Run, node, at| run.clone().fault(Crash, node, at, 4000);
    assert_eq!(then(&lagging, "n2", 2000).count("lagging_node_needed"), 1);
    assert_eq!(then(&lagging, "n2", 1500).count("lagging_node_needed"), 1);
    assert_eq!(then(&lagging, "n2", 2400).count("lagging_node_needed"), 0);
    assert_eq!(then(&idle, "n2", 2000).count("lagging_node_needed"), 0);
    assert_eq!(then(&lagging, "n3", 2100).count("lagging_node_needed"), 0);
    assert_eq!(then(&lagging, "n3", 2100).count("crash_during_catch_up"), 1);
    assert_eq!(then(&lagging, "n3", 2400).count("crash_during_catch_up"), 0);
    assert_eq!(then(&idle, "n3", 2100).count("crash_during_catch_up"), 0);
}

#[test]
fn a_removal_counts_during_a_cut_of_the_same_node() {
    let removed = |node, at| {
        let run = Run::new().fault(Cut, "n3", 1000, 2000).fault(Removal, node, at, 3000);
        run.count("removal_while_cut_off")
    };
    assert_eq!([removed("n3", 1500), removed("n2", 1500), removed("n3", 2500)], [1, 0, 0]);
}
