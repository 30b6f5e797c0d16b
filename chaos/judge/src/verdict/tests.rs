//! Each test changes one thing in a record without violations.

#![allow(clippy::unwrap_used)]

use record::{CheckStatus, FaultWindow, Nanos, NodeSample, Observation, Outcome, Role, ScanAnswer};
use scenario::Demands;
use scenario::testbed::{Cause, ClusterError, FailedNode, FailureKind, RunErrors, Stall, evidence_of};
use storefile::guarantees::Guarantees;

use super::faults::{first_served_by, leaders_replaced};
use super::nodes::{crash_check, node_checks};
use super::validity::damage_noticed;
use super::*;

fn scenario(faults: &str) -> Scenario {
    let text = format!(
        "name: test\nduration: 30s\nworkload: {{ watches: 2, scans: 1, sessions: 1 }}\nfaults:\n{faults}\n"
    );
    Scenario::parse("test.yaml", &text).unwrap_or_else(|error| panic!("{error}"))
}

pub(super) fn empty_record(scenario: &Scenario) -> RunRecord {
    RunRecord { plan: scenario.expand(), ..RunRecord::default() }
}

/// The judgement of a record with these nodes.
pub(super) fn verdict(scenario: &Scenario, nodes: &[String], record: &mut RunRecord) -> Judgement {
    record.nodes = nodes.to_vec();
    judge(scenario, record, &CheckOptions::default())
}

/// So many answered scans, without keys.
pub(super) fn scans(count: usize) -> Vec<Observation> {
    let scan = Observation::Scan(ScanAnswer {
        begun: 1,
        time: 2,
        node: "n1".to_owned(),
        start: String::new(),
        end: None,
        index: 1,
        entries: Vec::new(),
    });
    vec![scan; count]
}

/// Somebody else kills n2.
fn add_kill(errors: &mut RunErrors) {
    let node = "n2".to_owned();
    errors.add(&ClusterError::Killed { node }, "");
}

#[test]
fn errors_replace_only_an_outage_that_they_may_explain() {
    let scenario = scenario("- kill: { target: leader, at: 3s, for: 1s }");
    let judged = |add_errors: fn(&mut RunErrors)| {
        let mut record = empty_record(&scenario);
        record.final_write_acknowledged = Some(false);
        add_errors(&mut record.errors);
        let verdict = verdict(&scenario, &["n1".to_owned()], &mut record).verdict;
        (verdict.outcome, verdict.reason)
    };
    let (outcome, outage) = judged(|_| {});
    assert_eq!(outcome, Outcome::Liveness);

    let not_injected = judged(|errors| {
        let error = ClusterError::Unsupported("kill processes".to_owned());
        errors.add_tool_error(&error, "could not be injected: kill n1");
    });
    let also = "also: could not be injected: kill n1: this testbed cannot kill processes";
    assert_eq!(not_injected, (Outcome::Liveness, format!("{outage}\n{also}")));

    let killed = "node n2 was killed by another process (SIGKILL)";
    let explained = format!("{killed}\nthis may explain: {outage}");
    assert_eq!(judged(add_kill), (Outcome::Error, explained));

    let crashed_too = judged(|errors| {
        add_kill(errors);
        errors.failed_nodes.push(exit("n3 panicked"));
    });
    let expected = format!("no_crashes: n3 panicked\nalso: {killed}");
    assert_eq!(crashed_too, (Outcome::Liveness, expected));
}

#[test]
fn a_note_changes_only_the_reason() {
    let scenario = scenario("- kill: { target: leader, at: 3s, for: 1s }");
    let judged = |notes: Vec<String>| {
        let mut record = empty_record(&scenario);
        record.errors.notes = notes;
        verdict(&scenario, &["n1".to_owned()], &mut record).verdict
    };
    let plain = judged(Vec::new());
    let noted = judged(vec!["the log of n1 is missing".to_owned()]);
    assert_eq!(noted.outcome, plain.outcome);
    assert_eq!(noted.reason, format!("{}\nnote: the log of n1 is missing", plain.reason));
}

#[test]
fn unreported_corruption_is_a_violation() {
    let scenario = scenario("- disk: { target: n1, effect: bit-flip, at: 3s, for: 1s }");
    let mut record = empty_record(&scenario);
    assert_eq!(damage_noticed(&scenario, &record).unwrap().status, CheckStatus::Pass);
    record.unreported_damage = vec!["n1".to_owned()];
    let check = damage_noticed(&scenario, &record).unwrap();
    assert_eq!(
        (check.status, check.detail),
        (CheckStatus::Violation, "n1 started over a damaged log and did not report it".to_owned())
    );
    // The verdict reports it too, although nothing else was observed.
    let verdict = verdict(&scenario, &["n1".to_owned()], &mut record).verdict;
    assert_eq!(verdict.outcome, Outcome::Violation);
}

/// Others may go on writing to an external cluster. Its nodes are compared at an earlier index then.
#[test]
fn only_external_nodes_converge_without_having_applied_the_same() {
    let scenario = scenario("- kill: { target: leader, at: 3s, for: 1s }");
    let mut record = empty_record(&scenario);
    record.final_reads_from = Some(0);
    let sample = |node, applied| NodeSample {
        applied,
        compared: Some((7, "aa".to_owned())),
        ..NodeSample::bare(node, 1, Role::Follower)
    };
    record.samples = vec![sample("n1", 7), sample("n2", 8)];
    let nodes = ["n1", "n2"].map(str::to_owned);
    let mut converge = |is_external| {
        (record.is_external, record.nodes) = (is_external, nodes.to_vec());
        let checks = with_timeline(&scenario, &mut record, node_checks);
        let check = checks.iter().find(|check| check.name == "converges");
        check.unwrap().status == CheckStatus::Pass
    };
    assert!(converge(true) && !converge(false));
}

#[test]
fn external_nodes_without_comparable_states_have_to_catch_up() {
    let status = |last: [(u64, Option<&str>); 2]| {
        let states = [(7, None), (5, None)].into_iter().chain(last).zip(1..);
        let samples = states.map(|((applied, digest), time)| NodeSample {
            applied,
            digest: digest.map(str::to_owned),
            ..NodeSample::bare(["n2", "n1"][time as usize % 2], time, Role::Follower)
        });
        let nodes = ["n1", "n2"].map(str::to_owned);
        super::nodes::convergence_check(true)(&samples.collect::<Vec<_>>(), &nodes, 0, 4).status
    };
    assert_eq!(status([(9, Some("a")), (9, Some("a"))]), CheckStatus::Pass);
    assert_eq!(status([(9, Some("a")), (8, Some("b"))]), CheckStatus::Skipped);
    assert_eq!(status([(9, None), (9, None)]), CheckStatus::Skipped);
    assert_eq!(status([(9, Some("a")), (9, Some("b"))]), CheckStatus::Liveness);
    assert_eq!(status([(9, Some("a")), (6, Some("b"))]), CheckStatus::Liveness);
}

#[test]
fn one_effective_fault_is_described_as_one() {
    let scenario = scenario("- kill: { target: leader, at: 3s, for: 1s }");
    let mut record = empty_record(&scenario);
    let fault = FaultWindow {
        evidence: vec![evidence_of(true, "n1 was killed".to_owned())],
        ..window(&["n1"], 3, 4)
    };
    for (count, expected) in [
        (1, "1 fault measurably took effect and was healed"),
        (3, "all 3 faults measurably took effect and were healed"),
    ] {
        record.windows = vec![fault.clone(); count];
        assert_eq!(validity::faults_effective(&scenario, &record).detail, expected);
    }
}

fn exit(message: &str) -> FailedNode {
    FailedNode::exit(None, 0, message.to_owned())
}

#[test]
fn a_node_that_starts_late_is_not_blamed_if_the_machine_stalled() {
    let mut errors = RunErrors::default();
    errors.failed_nodes.push(FailedNode {
        at: 5_000_000_000,
        kind: FailureKind::LateStart,
        ..exit("node n1 did not respond")
    });
    errors.start_limit = Duration::from_secs(5);
    let stall = Stall { from: 0, to: 1_000_000_000 };
    let (later, short) =
        (Stall { from: 6_000_000_000, to: 9_000_000_000 }, Stall { from: 0, to: 200_000_000 });
    assert_eq!(crash_check(&errors, &[short, later]).status, CheckStatus::Liveness);
    let check = crash_check(&errors, &[stall]);
    assert_eq!(check.status, CheckStatus::Inconclusive);
    assert!(check.detail.contains("stalled for 1.0s"), "{}", check.detail);
    errors.failed_nodes.push(exit("n2 panicked"));
    assert_eq!(crash_check(&errors, &[stall]).status, CheckStatus::Liveness);
}

#[test]
fn an_error_that_repeats_is_told_once() {
    let errors = ["h2 is lost", "h1 is full", "h2 is lost"].map(str::to_owned);
    assert_eq!(reason::distinct(&errors), ["h2 is lost", "h1 is full"]);
}

#[test]
fn a_run_in_which_most_operations_were_never_sent_says_so_and_is_judged() {
    let scenario = scenario("- kill: { target: leader, at: 3s, for: 1s }");
    let mut record = empty_record(&scenario);
    record.load.load.counts.ok = 745;
    for (unsent, has_note) in [(745, false), (5300, true)] {
        record.load.load.counts.unsent = unsent;
        let check = validity::traffic(&scenario, &record, &Writes::default());
        assert_eq!(check.status, CheckStatus::Pass, "{}", check.detail);
        assert_eq!(validity::unsent_load(&record, &[check]).is_some(), has_note);
    }
}

#[test]
fn only_the_nodes_that_hold_data_have_to_converge() {
    use record::Role;
    let nodes = ["n1", "n2", "n3", "n4", "n5"].map(str::to_owned);
    let holds =
        |node| NodeSample { digest: Some("d".to_owned()), ..NodeSample::bare(node, 0, Role::Follower) };
    let three = Guarantees { replicas: Some(3), ..Guarantees::linearizable() };
    assert_eq!(replicas(&nodes, &three, &["n2", "n4", "n5"].map(holds)), ["n2", "n4", "n5"]);
    assert_eq!(replicas(&nodes, &three, &["n2", "n4"].map(holds)), ["n2", "n4", "n1"]);
    assert_eq!(replicas(&nodes, &Guarantees::linearizable(), &[]), nodes);
}

/// Such a fault used to count as without effect.
#[test]
fn a_successor_that_is_seen_while_the_leader_stops_proves_the_fault() {
    let plan = scenario("- stop: { target: leader, at: 3s, for: 1s }").expand();
    let mut windows = [FaultWindow { injected: Some(30), ..window(&["n1"], 10, 40) }];
    let leads = |node, time, term| NodeSample { term, ..NodeSample::bare(node, time, Role::Leader) };
    leaders_replaced(&mut windows, &plan, &[leads("n1", 5, 1), leads("n2", 20, 2)]);
    assert_eq!(windows[0].doubt(), None);
}

#[test]
fn every_exit_is_named_and_only_one_that_a_fault_explains_passes() {
    for (cause, is_down, expected) in [
        (Cause::Damage, false, CheckStatus::Pass),
        (Cause::Removal, false, CheckStatus::Pass),
        (Cause::Damage, true, CheckStatus::Inconclusive),
        (Cause::EarlierDamage, false, CheckStatus::Inconclusive),
    ] {
        let mut errors = RunErrors::default();
        errors.failed_nodes.push(FailedNode { after: Some(cause), ..exit("n1 aborted") });
        errors.down_at_end.extend(is_down.then(|| "n1".to_owned()));
        let check = crash_check(&errors, &[]);
        assert!(check.status == expected && check.detail.contains("n1 aborted"), "{check:?}");
    }
}

/// The status of a check after a run on etcd, whose n1 is damaged from time 100 to 200.
fn with_damage(name: CheckName, is_strict: bool, fill: impl Fn(&mut RunRecord)) -> CheckStatus {
    let scenario =
        Scenario::parse("test.yaml", "name: test\nduration: 30s\ncluster: { target: etcd }").unwrap();
    let (mut record, nodes) = (empty_record(&scenario), ["n1", "n2", "n3"].map(str::to_owned));
    record.errors.damage.begin("n1", 100);
    record.errors.damage.end("n1", 200);
    fill(&mut record);
    let demands = Demands::default().or_strict(is_strict);
    let checks = verdict(&scenario.clone().demanding(demands), &nodes, &mut record).verdict.checks;
    checks.iter().find(|check| check.name == name).unwrap().status
}

#[test]
fn damage_excuses_only_the_samples_of_its_own_node_while_it_lasts() {
    for (node, time, is_excused) in
        [("n1", 150, true), ("n1", 50, false), ("n1", 250, false), ("n2", 150, false)]
    {
        let differs = |record: &mut RunRecord| {
            let samples = [node, "n3"].map(|node| NodeSample {
                digest: Some(node.to_owned()),
                ..NodeSample::bare(node, time, Role::Follower)
            });
            record.samples = samples.into();
        };
        let status = with_damage(CheckName::SameState, false, differs);
        assert_eq!(status != CheckStatus::Violation, is_excused, "{node} at {time}");
    }
}

#[test]
fn only_a_suspect_node_may_return_a_corrupt_value() {
    const SECOND: Nanos = 1_000_000_000;
    for (node, time, is_excused) in
        [("n1", 5 * SECOND, true), ("n1", SECOND, false), ("n2", 5 * SECOND, false)]
    {
        let is_corrupt = |record: &mut RunRecord| {
            record.plan = scenario("- disk: { target: n1, effect: bit-flip, at: 3s, for: 1s }").expand();
            record.windows = vec![window(&["n1"], 3 * SECOND, 4 * SECOND)];
            record.samples = vec![NodeSample::bare("n3", 0, Role::Leader)];
            let event = |kind: &str, value: Option<&str>| serde_json::json!({ "process": 0, "type": kind, "f": "read", "key": "k", "value": value, "time": time, "node": node });
            let events = [event("invoke", None), event("ok", Some("garbage"))];
            record.events = events.map(|event| serde_json::from_str(&event.to_string()).unwrap()).into();
            record.final_integrity_errors = 1;
        };
        let statuses = [
            with_damage(CheckName::Integrity, false, is_corrupt),
            with_damage(CheckName::Integrity, true, is_corrupt),
        ];
        assert_eq!(
            statuses.map(|status| status != CheckStatus::Violation),
            [is_excused, false],
            "{node} at {time}"
        );
    }
}

#[test]
fn a_watch_may_be_behind_only_if_a_suspect_node_has_sent_its_last_message() {
    const SECOND: Nanos = 1_000_000_000;
    for (senders, expected) in
        [(["n2", "n1"], CheckStatus::Inconclusive), (["n1", "n2"], CheckStatus::Liveness)]
    {
        let misses_a_write = |record: &mut RunRecord| {
            record.plan = scenario("- disk: { target: n1, effect: bit-flip, at: 3s, for: 1s }").expand();
            record.windows = vec![window(&["n1"], 3 * SECOND, 4 * SECOND)];
            record.samples = vec![NodeSample::bare("n3", 0, Role::Leader)];
            for index in 1..=3 {
                let (time, value) = ((4 + index) * SECOND, index.to_string());
                record.events.extend([("invoke", time), ("ok", time + 1)].map(|(kind, time)| {
                    let event = serde_json::json!({
                        "process": 0, "type": kind, "f": "write", "key": "k", "value": value, "time": time, "node": "n3"
                    });
                    serde_json::from_str::<record::Event>(&event.to_string()).unwrap()
                }));
                record.observations.extend(senders.get(index as usize - 1).map(|node| {
                    Observation::Watch(record::WatchMessage {
                        watch: 0,
                        prefix: String::new(),
                        time: time + 2,
                        node: (*node).to_owned(),
                        from: index,
                        index,
                        changes: vec![record::Change { key: "k".to_owned(), value: Some(value), index }],
                    })
                }));
            }
            record.final_reads_from = Some(20 * SECOND);
        };
        let status = with_damage(CheckName::Watches, false, misses_a_write);
        assert_eq!(status, expected, "{senders:?}");
    }
}

#[test]
fn a_node_serves_again_once_it_acknowledges_a_newer_write_or_returns_its_value() {
    let event = |time: Nanos, kind: &str, f: &str, value: &str, node: &str| {
        let event = serde_json::json!({ "process": 0, "type": kind, "f": f, "key": "k", "value": value, "time": time, "node": node });
        serde_json::from_str(&event.to_string()).unwrap()
    };
    let events = [
        event(1, "invoke", "write", "old", "n2"),
        event(2, "ok", "write", "old", "n2"),
        event(11, "invoke", "write", "new", "n2"),
        event(12, "ok", "read", "old", "n1"),
        event(13, "ok", "write", "new", "n2"),
        event(14, "ok", "read", "new", "n1"),
        event(15, "ok", "read", "old", "n3"),
    ];
    let served = ["n1", "n2", "n3"].map(|node| first_served_by(&events, node, 10));
    assert_eq!(served, [Some(14), Some(13), None]);
}

#[test]
fn a_restore_explains_a_lasting_outage_only_without_an_intact_majority() {
    const SECOND: Nanos = 1_000_000_000;
    let nodes = ["n1", "n2", "n3"].map(str::to_owned);
    for (target, kill_ends, is_strict, expected) in [
        ("postgres", 102, false, CheckStatus::Inconclusive),
        ("postgres", 6, false, CheckStatus::Liveness),
        ("postgres", 102, true, CheckStatus::Liveness),
        ("raft", 102, false, CheckStatus::Liveness),
    ] {
        let text = format!(
            "name: a\nduration: 200s\ncluster: {{ target: {target} }}\nfaults:\n\
             - backup-restore: {{ target: n1, at: 3s, for: 97s }}\n- kill: {{ target: n3, at: 5s, for: {}s }}",
            kill_ends - 5
        );
        let scenario = Scenario::parse("a.yaml", &text).unwrap();
        let mut record = empty_record(&scenario);
        record.windows =
            vec![window(&["n1"], 3 * SECOND, 100 * SECOND), window(&["n3"], 5 * SECOND, kill_ends * SECOND)];
        record.final_write_acknowledged = Some(false);
        let demands = Demands::default().or_strict(is_strict);
        let checks = verdict(&scenario.clone().demanding(demands), &nodes, &mut record).verdict.checks;
        let check = checks.iter().find(|check| check.name == CheckName::ServesAgain).unwrap();
        assert_eq!(check.status, expected, "{target}, {kill_ends}, {is_strict}");
    }
}

#[test]
fn damage_explains_a_later_outage_only_if_the_cluster_has_lost_writes_to_it() {
    const SECOND: Nanos = 1_000_000_000;
    let nodes = ["n1", "n2", "n3"].map(str::to_owned);
    let text = "name: a\nduration: 200s\ncluster: { target: etcd }\nfaults: [disk: { target: n1, effect: bit-flip, at: 3s, for: 1s }]";
    let scenario = Scenario::parse("a.yaml", text).unwrap();
    for (in_the_end, expected) in [(None, CheckStatus::Inconclusive), (Some("a"), CheckStatus::Liveness)] {
        let mut record = empty_record(&scenario);
        record.windows = vec![window(&["n1"], 3 * SECOND, 4 * SECOND)];
        let events = [
            ("invoke", "write", Some("a"), 1),
            ("ok", "write", Some("a"), 2),
            ("invoke", "read", None, 201),
            ("ok", "read", in_the_end, 202),
        ];
        let events = events.map(|(kind, f, value, second)| {
            let event = serde_json::json!({
                "process": 0, "type": kind, "f": f, "key": "k", "value": value, "time": second * SECOND, "node": "n2"
            });
            serde_json::from_str(&event.to_string()).unwrap()
        });
        record.events = events.into();
        record.final_reads_from = Some(200 * SECOND);
        record.final_write_acknowledged = Some(false);
        let checks = verdict(&scenario, &nodes, &mut record).verdict.checks;
        let check = checks.iter().find(|check| check.name == CheckName::ServesAgain);
        assert_eq!(check.unwrap().status, expected, "{checks:#?}");
    }
}

#[test]
fn a_quorum_has_a_majority_of_the_replicas_and_of_all_members() {
    const SPLIT: &str = "partition: { shape: split, target: minority";
    const KILL: &str = "kill: { target: minority";
    for (fault, targets, has_quorum) in [
        (SPLIT, &["n1", "n4"][..], true),
        (SPLIT, &["n1", "n2"], false),
        (KILL, &["n4", "n5"], true),
        (KILL, &["n3", "n4", "n5"], false),
    ] {
        let text = format!(
            "name: a\nduration: 30s\ncluster: {{ target: nats, nodes: 5 }}\nfaults: [{fault}, at: 3s, for: 1s }}]"
        );
        let scenario = Scenario::parse("a.yaml", &text).unwrap();
        let members = ["n1", "n2", "n3", "n4", "n5"].map(str::to_owned);
        let mut record = empty_record(&scenario);
        record.samples = members.iter().map(|node| NodeSample::bare(node, 0, Role::Follower)).collect();
        record.windows = vec![window(targets, 3000, 4000)];
        record.nodes = members.to_vec();
        with_timeline(&scenario, &mut record, |_| ());
        assert_eq!(record.windows[0].recovery.progress_required, Some(has_quorum), "{fault}: {targets:?}");
    }
}

#[test]
fn safety_is_judged_if_the_keys_were_read_back_and_only_deadlines_are_undecided() {
    let is_judged = |record: &RunRecord, lost_writes, other: CheckName, status| {
        let checks = [(CheckName::LostWrites, lost_writes), (other, status)];
        validity::has_judged_safety(record, &checks.map(|(name, status)| name.check(status, String::new())))
    };
    let with_undecided =
        |record: &RunRecord, name| is_judged(record, CheckStatus::Pass, name, CheckStatus::Inconclusive);
    let mut record = RunRecord::default();
    assert!(with_undecided(&record, CheckName::RecoversWithin));
    for name in
        [CheckName::Linearizable, CheckName::Traffic, CheckName::Converges, CheckName::FaultsEffective]
    {
        assert!(!with_undecided(&record, name), "{name}");
    }
    assert!(!is_judged(&record, CheckStatus::Skipped, CheckName::Linearizable, CheckStatus::Pass));
    assert!(!is_judged(&record, CheckStatus::Pass, CheckName::Linearizable, CheckStatus::Violation));

    // A missed deadline has ended the episodes. They have tested something only if a fault is proven.
    record.episodes.waits.push(record::ServiceWait {
        from: 2,
        until: 3,
        has_ended: false,
        not_serving: Vec::new(),
    });
    assert!(!with_undecided(&record, CheckName::FaultsEffective));
    record
        .windows
        .push(FaultWindow { evidence: vec![evidence_of(true, String::new())], ..window(&["n1"], 1, 2) });
    assert!(with_undecided(&record, CheckName::FaultsEffective));
}

/// A fault that was in force from `at` until `healed`, without evidence.
pub(super) fn window(targets: &[&str], at: Nanos, healed: Nanos) -> FaultWindow {
    FaultWindow {
        kind: "kill".to_owned(),
        label: format!("kill {}", targets.join(" ")),
        targets: targets.iter().map(|name| (*name).to_owned()).collect(),
        injecting: at,
        injected: Some(at),
        healing: Some(healed),
        healed: Some(healed),
        lacks_heal: false,
        evidence: Vec::new(),
        recovery: record::Recovery::default(),
    }
}
