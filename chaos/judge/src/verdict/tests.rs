//! Each test changes one thing in a record without violations.

use analysis::timeline::{Demands, Tolerance};
use notation::units::Within;
use record::{
    CheckStatus, FaultWindow, Nanos, NodeSample, Observation, Outcome, Role, ScanAnswer, evidence_of,
};
use storefile::guarantees::Guarantees;

use super::faults::{first_served_by, leaders_replaced};
use super::nodes::{crash_check, node_checks};
use super::validity::damage_noticed;
use super::*;
use crate::brief::{Checks, Cluster, Load, WrittenDeadlines};
use crate::facts::{Cause, FailedNode, FailureKind, RunErrors, Stall};
use crate::fault::{Conduct, Data, NodeEffects, Process, RecordedFault};

/// Three nodes of the reference store, with every check.
pub(super) fn brief() -> Brief {
    let timeout = Duration::from_secs(1);
    Brief {
        guarantees: Guarantees::linearizable(),
        upgrades: Vec::new(),
        tolerance: Tolerance {
            fails_over: true,
            shard_failures: None,
            kinds: &[],
            is_reference: true,
            failover_time: None,
            timeout,
            survives_delays: true,
            survives_slow_disks: true,
            settle_time: None,
        },
        demands: Demands::default(),
        cluster: Cluster {
            nodes: 3,
            has_correct_adapter: true,
            has_comparable_indexes: true,
            has_exact_samples: true,
            has_term_per_leader: true,
            reports_damage: true,
            survives_total_outages: true,
            ..Cluster::default()
        },
        checks: Checks {
            linearizable: true,
            fresh_answers: true,
            lost_writes: true,
            one_leader_per_term: true,
            deadlines: WrittenDeadlines { recovers_within: Within::DEFAULT, converges: Within::DEFAULT },
            latency: None,
            min_acknowledged: 100,
            effective_faults: None,
            of_workloads: Vec::new(),
        },
        load: Load { timeout, value_size: 64, watches: 2, scans: 1, sessions: 1, ..Load::default() },
        episodes: Vec::new(),
        failover_time: timeout,
        cuts_power: false,
        holds_steps: false,
    }
}

/// A fault that is aimed at the leader, and does this to it.
pub(super) fn fault(process: Process, data: Data) -> RecordedFault {
    let kind =
        Conduct { effects: NodeEffects { process, data, ..NodeEffects::default() }, ..Conduct::default() };
    RecordedFault { kind, is_aimed_at_leader: true, ..RecordedFault::default() }
}

/// The judgement of a record with these nodes.
pub(super) fn verdict(brief: &Brief, nodes: &[String], record: &mut RunRecord) -> Judgement {
    record.nodes = nodes.to_vec();
    judge(brief, record, &(), &CheckOptions::default())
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

#[test]
fn a_note_changes_only_the_reason() {
    let brief = brief();
    let judged = |notes: Vec<String>| {
        let mut record = RunRecord::default();
        record.errors.notes = notes;
        verdict(&brief, &["n1".to_owned()], &mut record).verdict
    };
    let plain = judged(Vec::new());
    let noted = judged(vec!["the log of n1 is missing".to_owned()]);
    assert_eq!(noted.outcome, plain.outcome);
    assert_eq!(noted.reason, format!("{}\nnote: the log of n1 is missing", plain.reason));
}

#[test]
fn unreported_corruption_is_a_violation() {
    let brief = brief();
    let mut record = RunRecord { plan: vec![fault(Process::Ends, Data::Damaged)], ..RunRecord::default() };
    assert_eq!(damage_noticed(&brief, &record).unwrap().status, CheckStatus::Pass);
    record.unreported_damage = vec!["n1".to_owned()];
    let check = damage_noticed(&brief, &record).unwrap();
    assert_eq!(
        (check.status, check.detail),
        (CheckStatus::Violation, "n1 started over a damaged log and did not report it".to_owned())
    );
    // The verdict reports it too, although nothing else was observed.
    let verdict = verdict(&brief, &["n1".to_owned()], &mut record).verdict;
    assert_eq!(verdict.outcome, Outcome::Violation);
}

/// Others may go on writing to an external cluster. Its nodes are compared at an earlier index then.
#[test]
fn only_external_nodes_converge_without_having_applied_the_same() {
    let brief = brief();
    let mut record = RunRecord { final_reads_from: Some(0), ..RunRecord::default() };
    let sample = |node, applied| NodeSample {
        applied,
        compared: Some((7, "aa".to_owned())),
        ..NodeSample::bare(node, 1, Role::Follower)
    };
    record.samples = vec![sample("n1", 7), sample("n2", 8)];
    let nodes = ["n1", "n2"].map(str::to_owned);
    let mut converge = |is_external| {
        (record.is_external, record.nodes) = (is_external, nodes.to_vec());
        let checks = with_timeline(&brief, &mut record, node_checks);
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
    let brief = brief();
    let mut record = RunRecord::default();
    let fault = FaultWindow {
        evidence: vec![evidence_of(true, "n1 was killed".to_owned())],
        ..window(&["n1"], 3, 4)
    };
    for (count, expected) in [
        (1, "1 fault measurably took effect and was healed"),
        (3, "all 3 faults measurably took effect and were healed"),
    ] {
        record.windows = vec![fault.clone(); count];
        assert_eq!(validity::faults_effective(&brief, &record).detail, expected);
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
fn a_long_error_gets_its_first_clause_as_a_headline() {
    let log = "x".repeat(200);
    for (error, headline) in [
        (format!("n1 ended (exit code 2); from its log: {log}"), "n1 ended (exit code 2)"),
        (format!("there is no program `a; b`: {log}"), "there is no program `a; b`"),
        (log, "the run could not be completed"),
    ] {
        assert_eq!(reason::headed(&error), format!("{headline}\n{error}"));
    }
    assert_eq!(reason::headed("h1 is full; free some space"), "h1 is full; free some space");
}

#[test]
fn an_error_that_repeats_is_told_once() {
    let errors = ["h2 is lost", "h1 is full", "h2 is lost"].map(str::to_owned);
    assert_eq!(reason::distinct(&errors), ["h2 is lost", "h1 is full"]);
}

#[test]
fn a_run_in_which_most_operations_were_never_sent_says_so_and_is_judged() {
    let brief = brief();
    let mut record = RunRecord::default();
    record.load.load.counts.ok = 745;
    for (unsent, has_note) in [(745, false), (5300, true)] {
        record.load.load.counts.unsent = unsent;
        let check = validity::traffic(&brief, &record, &Writes::default());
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
    let plan = [fault(Process::Ends, Data::Kept)];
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
fn safety_is_judged_if_the_keys_were_read_back_and_only_deadlines_are_undecided() {
    let is_judged = |record: &RunRecord, lost_writes, other: CheckName, status| {
        let checks = [(CheckName::LostWrites, lost_writes), (other, status)];
        validity::has_judged_safety(
            &brief(),
            record,
            &checks.map(|(name, status)| name.check(status, String::new())),
        )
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
pub(crate) fn window(targets: &[&str], at: Nanos, healed: Nanos) -> FaultWindow {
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
