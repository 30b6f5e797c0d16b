//! Complete simulated runs: the correct store passes, planted bugs are found, and runs are deterministic.

use record::FaultWindow;
use server::mutants::{Mutant, plant_here};

use super::*;

/// A short scenario with these faults.
fn scenario(faults: &str) -> Scenario {
    let text = format!(
        "name: short\nduration: 7s\nworkload: {{ rate: 150/s }}\nchecks: {{ recovers_within: 3s }}\nfaults:\n{faults}"
    );
    Scenario::parse("short.yaml", &text).unwrap_or_else(|problems| panic!("{problems}"))
}

const ISOLATED: &str = "- partition: { shape: isolate, mode: drop, target: leader, at: 1s, for: 1500ms }\n";
const POWER_LOSS: &str = "- power-loss: { target: all, at: 1500ms, for: 300ms }\n";

#[test]
fn the_correct_store_passes() {
    let kills = "- kill: { target: leader, at: 1s, for: 400ms, every: 1s, times: 3 }\n";
    for faults in [ISOLATED, POWER_LOSS, kills] {
        for seed in (testkit::seed_or(1)..).take(4) {
            let run = simulate(&scenario(faults), seed, false);
            assert_eq!(run.verdict.outcome, Outcome::Pass, "seed {seed}: {:#?}", run.verdict);
            assert!(run.acknowledged > 500, "seed {seed}: {}", run.acknowledged);
        }
    }
}

/// The verdict of the first run that finds the planted bug.
fn first_violation(faults: &str, mutant: Mutant) -> Verdict {
    plant_here(&[mutant]);
    let scenario = scenario(faults);
    let runs = (testkit::seed_or(1)..).take(10).map(|seed| simulate(&scenario, seed, false).verdict);
    let found = runs.into_iter().find(|verdict| verdict.outcome == Outcome::Violation);
    found.unwrap_or_else(|| panic!("ten runs did not find the planted bug"))
}

#[test]
fn an_isolated_leader_that_commits_without_a_majority_is_found() {
    let verdict = first_violation(ISOLATED, Mutant::M45);
    let violations = verdict.checks.iter().filter(|check| check.status == record::CheckStatus::Violation);
    assert!(violations.count() > 0, "{verdict:#?}");
}

#[test]
fn a_log_that_does_not_sync_is_found_by_a_power_loss() {
    first_violation(POWER_LOSS, Mutant::M31);
}

#[test]
fn the_same_seed_gives_the_same_run_and_another_seed_another() {
    let scenario = scenario(ISOLATED);
    let run = |seed| {
        let run = simulate(&scenario, seed, false);
        (run.trace, run.acknowledged, run.length, run.coverage)
    };
    assert_eq!(run(5), run(5));
    assert_ne!(run(5).0, run(6).0);
}

/// The faults of a run, with their evidence.
fn windows(faults: &str) -> Vec<FaultWindow> {
    let scenario = scenario(faults).with_clients_of(Engine::Sim);
    let (record, _) =
        Run::new(&scenario, testkit::seed_or(1), StopConditions::of(&Demands::default(), false), None)
            .finish();
    record.windows
}

#[test]
fn the_evidence_of_a_mild_fault_is_its_measured_effect() {
    let windows = windows(
        "- slow-close: { target: all, delay: 100ms, at: 1s, for: 500ms }\n\
         - disk: { target: follower, effect: slow, rate: 100MB/s, at: 2s, for: 500ms }\n\
         - clock: { target: leader, drift: 50%, at: 3s, for: 500ms }\n",
    );
    let expected = [
        "the end of a probe's connection was delayed by",
        "µs longer in total",
        "read a wrong time from its clock",
    ];
    assert_eq!(windows.len(), expected.len());
    for (window, expected) in windows.iter().zip(expected) {
        let mut evidence = window.evidence.iter().filter(|evidence| evidence.effective);
        let is_shown = evidence.any(|evidence| evidence.what.contains(expected));
        assert!(is_shown && window.doubt().is_none(), "{expected}: {window:#?}");
    }
}

#[test]
fn a_fault_without_an_effect_is_not_proven() {
    let cut_off = "partition: { shape: isolate, mode: drop, target: follower, at: 1s, for: 4s }";
    let full = "disk: { target: all, effect: full, at: 1s, for: 4s }";
    let dead = "kill: { target: n1, at: 1s, for: 2s }";
    for (before, fault) in [
        // Such a follower has nothing to write, and cannot lead.
        (cut_off, "disk: { target: most-behind, effect: stall, at: 2s, for: 500ms }"),
        (cut_off, "disk: { target: most-behind, effect: slow, delay: 20ms, at: 2s, for: 500ms }"),
        (cut_off, "transfer: { target: most-behind, at: 2s }"),
        (full, "snapshot: { target: all, at: 2s }"),
        // The links of a dead node carry nothing.
        (dead, "partition: { shape: isolate, mode: refuse, target: n1, at: 2s, for: 500ms }"),
        (dead, "slow-close: { target: n1, delay: 100ms, at: 2s, for: 500ms }"),
    ] {
        let windows = windows(&format!("- {before}\n- {fault}\n"));
        let doubt = windows[1].doubt();
        let is_without_effect = doubt.is_some_and(|doubt| doubt != "it was not completed");
        assert!(is_without_effect, "{fault}: {windows:#?}");
    }
}

#[test]
fn a_disk_fault_does_not_restart_a_node_that_another_fault_has_killed() {
    // All three faults act on the same node, because the first one keeps it behind the others.
    let windows = windows(
        "- partition: { shape: isolate, mode: drop, target: follower, at: 1s, for: 4s }\n\
         - disk: { target: most-behind, effect: slow, delay: 20ms, at: 2s, for: 1s }\n\
         - kill: { target: most-behind, at: 2500ms, for: 1500ms }\n",
    );
    let (disk, kill) = (&windows[1], &windows[2]);
    assert_eq!((&disk.targets, &kill.targets), (&windows[0].targets, &disk.targets));
    let restarts = |window: &FaultWindow| {
        let mut evidence = window.evidence.iter();
        evidence.any(|evidence| evidence.what.contains("restarted"))
    };
    assert!(!restarts(disk) && restarts(kill), "{windows:#?}");
}

#[test]
fn unsupported_scenarios_are_refused_with_the_reason() {
    let reasons = |text: &str| {
        refusals(&Scenario::parse("scenario.yaml", text).unwrap_or_else(|error| panic!("{error}")))
    };
    assert_eq!(reasons("name: a\nduration: 10s\n"), [""; 0]);
    assert_eq!(reasons("name: a\nduration: 40s\nfaults: random\n"), [""; 0]);
    let refused = reasons("name: a\nduration: 10s\ncluster: { target: etcd }\n");
    assert!(refused[0].contains("etcd"), "{refused:?}");
    assert_eq!(reasons("name: a\nduration: 10s\nworkload: { scans: 2 }\n"), [""; 0]);
    for (setting, expected) in [
        ("max-connections: 20", "`max-connections` is not possible"),
        ("election-timeout: 1ms", "must lie between"),
        ("snapshot-entries: few", "invalid value 'few'"),
    ] {
        let refused = reasons(&format!("name: a\nduration: 10s\ncluster: {{ with: {{ {setting} }} }}\n"));
        assert!(refused[0].contains(expected), "{refused:?}");
    }
}

#[test]
fn another_store_is_not_simulated_in_silence() {
    let etcd = Scenario::parse("a.yaml", "name: a\nduration: 10s\ncluster: { target: etcd }\n").unwrap();
    let verdict = simulate(&etcd, 1, false).verdict;
    assert!(verdict.outcome == Outcome::Error && verdict.reason.contains("etcd"), "{verdict:?}");
}

/// A run of one episode with these steps.
fn episode(steps: &str, seed: u64) -> Simulated {
    let text = format!(
        "name: short\nfailover_time: 250ms\nduration: 20s\nworkload: {{ rate: 150/s }}\nepisodes:\n\
         - {{ name: removal, times: 2, roles: {{ old: leader, a: follower }}, steps: [{steps}] }}\n"
    );
    let scenario = Scenario::parse("short.yaml", &text).unwrap_or_else(|problems| panic!("{problems}"));
    simulate(&scenario, seed, false)
}

#[test]
fn removed_members_are_replaced_unless_the_request_is_rolled_back() {
    for (steps, changes) in [
        ("remove: { target: old, for: 2T }, remove: { target: a, for: 1T }", 8),
        ("kill: { target: a, for: 3T }, remove: { target: a, offset: 1T, for: 1T }", 4),
        (
            "partition: { id: cut, target: old, for: 4T }, remove: { target: a, via: old, with: cut, for: 1T }",
            0,
        ),
    ] {
        let run = episode(steps, testkit::seed_or(1));
        assert_eq!(run.verdict.outcome, Outcome::Pass, "{steps}: {:#?}", run.verdict);
        assert_eq!(run.coverage.members_changed, changes, "{steps}");
    }
}

#[test]
fn a_listed_removal_replaces_a_member_even_while_it_is_down() {
    for faults in [
        "[remove: { target: follower, via: leader, at: 2s, for: 1s }]",
        "[kill: { target: n1, at: 1s, for: 5s }, remove: { target: n1, at: 3s, for: 1s }]",
    ] {
        let text = format!("name: a\nduration: 12s\nworkload: {{ rate: 50/s }}\nfaults: {faults}\n");
        let scenario = Scenario::parse("a.yaml", &text).unwrap_or_else(|error| panic!("{error}"));
        let run = simulate(&scenario, testkit::seed_or(1), false);
        assert_eq!(run.verdict.outcome, Outcome::Pass, "{}", run.verdict.reason);
        assert!(run.coverage.members_changed > 0, "{faults}");
    }
}

#[test]
fn files_that_only_help_debugging_may_fail() {
    let root = tempfile::tempdir().unwrap();
    let folder = RunFolder::create(root.path()).unwrap();
    // Not even root can write below a file, or over a directory.
    std::fs::write(folder.file("nodes"), "").unwrap();
    std::fs::create_dir(folder.file(record::MESSAGES_FILE)).unwrap();
    let scenario = scenario(POWER_LOSS);
    let stops = StopConditions::of(&scenario.demands, false);
    let record = simulate_and_record(&scenario, 1, stops, &folder, watch::channel(false).1).unwrap();
    assert!(!record.events.is_empty());
}
