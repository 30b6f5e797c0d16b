//! Simulated runs that show when a store has to serve, and that the run waits for it.

use record::{CheckName, Outcome, Verdict};
use scenario::Scenario;
use server::mutants::{Mutant, plant_here};

use super::simulate;

fn verdict(rest: &str) -> Verdict {
    let text =
        format!("name: short\nduration: 7s\nchecks: {{ recovers_within: 3s, converges: 3s }}\n{rest}\n");
    let scenario = Scenario::parse("short.yaml", &text).unwrap_or_else(|error| panic!("{error}"));
    simulate(&scenario, testkit::seed_or(1), true).verdict
}

fn episode(steps: &str) -> Verdict {
    let workload =
        "workload: { operator: false, groups: [{ mix: { put: 1, get: 1 }, rate: 100/s, timeout: 2T }] }";
    let roles = "roles: { old: leader, a: follower }";
    verdict(&format!("{workload}\nepisodes: [{{ name: one, {roles}, steps: [{steps}] }}]"))
}

/// Some majority is always connected, but another one every 430 ms. That used to fail `recovers_within`.
#[test]
fn a_correct_store_passes_although_every_leader_is_cut_off_at_once() {
    let verdict = verdict(
        "workload: { rate: 100/s, clients: 100 }\nfaults:\n\
         - latency: { target: all, delay: 25ms, jitter: 10ms, at: 500ms, for: 5500ms }\n\
         - partition: { shape: isolate, mode: refuse, target: leader, at: 1s, for: 420ms, every: 430ms, times: 10 }",
    );
    assert_eq!(verdict.outcome, Outcome::Pass, "{verdict:#?}");
}

#[test]
fn clients_that_write_too_seldom_or_wait_too_briefly_accuse_no_store() {
    let seldom = "duration: 60s\nworkload: { groups: [{ mix: { put: 1 }, rate: 0.15/s }], sessions: 0, watches: 0, scans: 0 }";
    let impatient = "duration: 7s\nworkload:\n  groups:\n\
                     \x20 - { mix: { get: 1 }, rate: 20/s, timeout: 100ms }\n\
                     \x20 - { at: leader, mix: { put: 1 }, rate: 20/s, timeout: 2s }\n\
                     faults: [latency: { target: all, delay: 50ms, at: 1s, for: 5s }]";
    for (rest, remedy) in [(seldom, "100 required"), (impatient, "raise their `timeout`")] {
        let text = format!("name: blind\nchecks: {{ recovers_within: 3s }}\n{rest}\n");
        let scenario = Scenario::parse("blind.yaml", &text).unwrap_or_else(|error| panic!("{error}"));
        let verdict = simulate(&scenario, 1, true).verdict;
        assert_eq!(verdict.outcome, Outcome::Inconclusive, "{verdict:#?}");
        let mut checks = verdict.checks.iter();
        assert!(checks.any(|check| check.detail.contains(remedy)), "{verdict:#?}");
    }
}

/// The last write may reach a watch before its own client, a write may fail long before the next one, and a wait may see no write at all.
#[test]
fn a_load_that_hardly_ever_writes_accuses_no_store() {
    let listed = "faults: [snapshot: { target: leader, at: 4s }, kill: { target: leader, at: 6s, for: 1s }]";
    let episodes =
        "episodes: [{ name: one, times: 3, steps: [kill: { target: leader, for: 1T, hold: true }] }]";
    for (at, faults) in
        [("leader", listed), ("leader", episodes), ("each-node", listed), ("each-node", episodes)]
    {
        let text = format!(
            "name: rare\nduration: 20s\nchecks: {{ recovers_within: 3s, converges: 3s }}\n{faults}\nworkload:\n  sessions: 0\n  groups:\n\
             \x20 - {{ mix: {{ get: 1 }}, rate: 10/s, timeout: 1s }}\n\
             \x20 - {{ at: {at}, mix: {{ put: 1 }}, rate: 0.2/s, timeout: 1s }}\n"
        );
        let scenario = Scenario::parse("rare.yaml", &text).unwrap_or_else(|error| panic!("{error}"));
        let verdict = simulate(&scenario, testkit::seed_or(2), true).verdict;
        assert!(matches!(verdict.outcome, Outcome::Pass | Outcome::Inconclusive), "{verdict:#?}");
        let mut checks = verdict.checks.iter();
        assert!(!checks.any(|check| check.detail.contains("no further episode began")), "{verdict:#?}");
    }
}

#[test]
fn a_short_fault_that_is_held_shows_an_outage_that_its_healing_would_end() {
    let deaf = |hold| episode(&format!("partition: {{ shape: deaf, target: old, for: 1T, hold: {hold} }}"));
    assert_eq!(deaf(true).outcome, Outcome::Pass);
    plant_here(&[Mutant::M28]);
    assert_eq!(deaf(false).outcome, Outcome::Pass);
    let found = deaf(true);
    assert_eq!(found.outcome, Outcome::Liveness, "{found:#?}");
}

#[test]
fn a_transfer_or_snapshot_that_has_failed_is_repeated_after_its_episode() {
    is_repeated(
        "partition: { id: cut, target: a, mode: refuse, for: 1T }, transfer: { target: a, during: cut }",
    );
    is_repeated("snapshot: { id: ask, target: a }, kill: { target: a, with: ask, for: 0.1T }");
}

fn is_repeated(steps: &str) {
    let verdict = episode(steps);
    let requests = verdict.checks.iter().find(|check| check.name == CheckName::RequestsFinish);
    assert!(requests.unwrap().detail.starts_with("1 of 1 request finished"), "{verdict:#?}");
}

#[test]
fn a_bridge_leaves_a_majority_that_has_to_serve() {
    let bridge = || episode("partition: { shape: bridge, target: [a, old], for: 2T, hold: true }");
    assert_eq!(bridge().outcome, Outcome::Pass);
    let detail = |verdict: Verdict| {
        let mut checks = verdict.checks.into_iter();
        checks.find(|check| check.name == CheckName::RecoversWithin).unwrap().detail
    };
    let detail = detail(bridge());
    assert!(detail.contains("no progress was required for 0.00 s"), "{detail}");
}
