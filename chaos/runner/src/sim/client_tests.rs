//! Simulated groups of clients, watches, scans, sessions and settings.

use record::{CheckName, CheckStatus, EventKind, Function};
use server::mutants::{Mutant, plant_here};

use super::*;

const GROUPS: &str = "workload:
  groups:
    - { at: each-node, mix: { get: 1 }, keys: hot, rate: 40/s, timeout: 500ms }
    - { at: leader, mix: { put: 2, cas: 1 }, keys: hot, rate: 60/s, timeout: 200ms }
    - { at: each-node, mix: { put: 1 }, keys: fresh, rate: 20/s, timeout: 500ms }
";
const CUT: &str = "faults: [partition: { shape: isolate, mode: drop, target: leader, at: 1s, for: 1s }]\n";
const PAUSE: &str = "faults: [pause: { target: leader, at: 500ms, for: 1500ms }]\n";
const LEASES: &str = "cluster: { with: { lease-reads: true } }\n";

fn scenario(parts: &[&str]) -> Scenario {
    let text = format!("name: a\nduration: 4s\nchecks: {{ recovers_within: 1500ms }}\n{}", parts.concat());
    Scenario::parse("a.yaml", &text).unwrap_or_else(|problems| panic!("{problems}"))
}

/// A run that is judged as one of real processes.
fn from_outside(scenario: &Scenario, seed: u64) -> Simulated {
    simulate(scenario, seed, true)
}

fn record_of(scenario: &Scenario) -> RunRecord {
    Run::new(scenario, testkit::seed_or(1), StopConditions::of(&Demands::default(), false), None).finish().0
}

fn status(run: &Simulated, name: CheckName) -> Option<CheckStatus> {
    let mut checks = run.verdict.checks.iter();
    checks.find(|check| check.name == name).map(|check| check.status)
}

fn some_run(scenario: &Scenario, shows: impl Fn(&Simulated) -> bool) -> bool {
    (testkit::seed_or(1)..).take(30).any(|seed| shows(&from_outside(scenario, seed)))
}

const AUXILIARY: [CheckName; 3] = [CheckName::Watches, CheckName::Scans, CheckName::ExactlyOnce];

#[test]
fn the_correct_store_passes_with_all_clients_and_a_seed_repeats_the_run() {
    let seed = testkit::seed_or(1);
    for scenario in [scenario(&[GROUPS, CUT]), scenario(&[GROUPS, PAUSE, LEASES])] {
        let run = simulate(&scenario, seed, false);
        assert_eq!(run.verdict.outcome, Outcome::Pass, "{:#?}", run.verdict);
        assert_eq!(AUXILIARY.map(|check| status(&run, check)), [Some(CheckStatus::Pass); 3]);
        assert_eq!(run.trace, from_outside(&scenario, seed).trace);
    }
}

#[test]
fn the_correct_store_passes_with_varied_arguments_and_the_operator_is_answered() {
    let faults = "faults: [snapshot: { target: leader, at: 1s }, transfer: { target: follower, at: 2s }]\n";
    let scenario = scenario(&[GROUPS, "  arguments: varied\n", faults]);
    let run = simulate(&scenario, testkit::seed_or(1), false);
    assert_eq!(run.verdict.outcome, Outcome::Pass, "{:#?}", run.verdict);
    assert_eq!(status(&run, CheckName::OperatorAnswers), Some(CheckStatus::Pass));
    let watches = run.verdict.checks.iter().find(|check| check.name == CheckName::Watches);
    assert!(watches.unwrap().detail.contains("short watches"), "{watches:?}");
}

#[test]
fn a_watch_that_skips_changes_is_found_without_indexes() {
    plant_here(&[Mutant::H10]);
    let restarts =
        "cluster: { with: { snapshot-entries: 20 } }\nfaults: [kill: { target: all, at: 1s, for: 300ms }]\n";
    let scenario = scenario(&[GROUPS, "  arguments: varied\n", restarts]).judged_by(EvidenceLevel::History);
    assert!(some_run(&scenario, |run| status(run, CheckName::Watches) == Some(CheckStatus::Violation)));
}

#[test]
fn a_single_load_has_only_the_auxiliary_clients_that_it_names() {
    let run = from_outside(&scenario(&["workload: { rate: 100/s, scans: 1 }\n"]), testkit::seed_or(1));
    assert_eq!(AUXILIARY.map(|check| status(&run, check)), [None, Some(CheckStatus::Pass), None]);
}

#[test]
fn values_may_be_as_small_as_a_scenario_allows() {
    let run = from_outside(&scenario(&["workload: { rate: 50/s, value_size: 16 }\n"]), testkit::seed_or(1));
    assert_eq!(run.verdict.outcome, Outcome::Pass, "{:#?}", run.verdict);
}

#[test]
fn every_node_gets_operations_of_groups_and_a_final_read_of_each_key() {
    let record = record_of(&scenario(&[GROUPS]));
    let from = record.final_reads_from.unwrap();
    let mut of_load =
        record.events.iter().filter(|event| event.time < from && !event.key.starts_with("session"));
    assert!(of_load.clone().all(|event| event.kind == EventKind::Invoke || event.node.is_some()));
    let last_key = &of_load.rfind(|event| event.f == Function::Write).unwrap().key;
    for node in ["n1", "n2", "n3"] {
        let at_node = record.events.iter().filter(|event| event.node.as_deref() == Some(node));
        let (load, last): (Vec<_>, Vec<_>) = at_node.partition(|event| event.time < from);
        assert!(load.iter().any(|event| event.f == Function::Write), "{node}");
        assert!(last.iter().any(|event| event.key == *last_key && event.kind == EventKind::Ok), "{node}");
    }
}

#[test]
fn pinned_readers_find_a_leader_that_does_not_confirm_its_leadership() {
    plant_here(&[Mutant::M37]);
    assert!(some_run(&scenario(&[GROUPS, CUT]), |run| run.verdict.outcome == Outcome::Violation));
}

#[test]
fn a_session_finds_that_snapshots_lack_it() {
    plant_here(&[Mutant::M44]);
    let snapshots =
        "cluster: { with: { snapshot-entries: 20 } }\nfaults: [kill: { target: all, at: 1s, for: 300ms }]\n";
    let is_found = |run: &Simulated| status(run, CheckName::ExactlyOnce) == Some(CheckStatus::Violation);
    assert!(some_run(&scenario(&[GROUPS, snapshots]), is_found));
}

/// A read that has waited at a paused leader from the beginning may return the state of that time. The oracle used to call it stale.
#[test]
fn a_read_under_an_expired_lease_is_reported_only_if_it_is_stale() {
    plant_here(&[Mutant::M56]);
    let early_reads =
        scenario(&["workload: { mix: { put: 1, get: 4 }, rate: 200/s, timeout: 200ms }\n", PAUSE, LEASES]);
    for seed in (testkit::seed_or(1)..).take(6) {
        let run = simulate(&early_reads, seed, false);
        assert_eq!(run.inside, None, "seed {seed}: {}", run.verdict.reason);
    }
    assert!(some_run(&scenario(&[GROUPS, PAUSE, LEASES]), |run| run.verdict.outcome == Outcome::Violation));
}

#[test]
fn the_election_timeout_decides_how_long_a_failover_takes() {
    let longest_gap = |timeout: &str| {
        let cluster = format!("cluster: {{ with: {{ election-timeout: {timeout} }} }}\n");
        let kill = "workload: { rate: 100/s }\nfaults: [kill: { target: leader, at: 500ms, for: 1500ms }]\n";
        let record = record_of(&scenario(&[&cluster, kill]).with_clients_of(Engine::Sim));
        let writes =
            record.events.iter().filter(|event| (event.kind, event.f) == (EventKind::Ok, Function::Write));
        let times: Vec<Nanos> = writes.map(|event| event.time).collect();
        Duration::from_nanos(times.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap())
    };
    let (short, long) = (longest_gap("50ms"), longest_gap("1s"));
    assert!(short < Duration::from_millis(700) && long > Duration::from_millis(700), "{short:?}, {long:?}");
}

#[test]
fn the_check_of_traffic_names_the_failures_that_only_the_history_has() {
    let (_, record, _, verdict) = judged(&scenario(&[GROUPS]), testkit::seed_or(1), true);
    let is_failed_write =
        |event: &&record::Event| event.kind == EventKind::Fail && event.f == Function::Write;
    let in_history = record.events.iter().filter(is_failed_write).count() as u64;
    let counted = record.load.load.counts.failed;
    assert!(in_history > counted, "{in_history} and {counted}");

    let traffic = verdict.checks.iter().find(|check| check.name == CheckName::Traffic);
    let detail = &traffic.unwrap().detail;
    assert!(detail.contains(&format!("(100 required), {counted} failed")), "{detail}");
    assert!(detail.contains("refusals by followers are not counted"), "{detail}");
}
