//! Simulated runs in which only the probes ask a node for the service that it lacks.

use record::{Check, CheckName, EvidenceLevel, Outcome, Verdict};
use scenario::Scenario;
use server::mutants::{Mutant, plant_here};

use super::simulate;

/// The verdict by what clients see.
fn verdict(services: &str, rest: &str) -> Verdict {
    let checks = format!(
        "checks: {{ recovers_within: 3s, converges: 3s, effective_faults: 10%, services: {services} }}"
    );
    let text = format!("name: short\n{checks}\n{rest}\n");
    let scenario = Scenario::parse("short.yaml", &text).unwrap_or_else(|error| panic!("{error}"));
    simulate(&scenario.judged_by(EvidenceLevel::Service), testkit::seed_or(1), true).verdict
}

fn plant(id: &str) {
    plant_here(&[Mutant::named(id).unwrap()]);
}

fn serves_again(verdict: &Verdict) -> &Check {
    let mut checks = verdict.checks.iter();
    checks.find(|check| check.name == CheckName::ServesAgain).unwrap()
}

/// Only the leader gets requests, and the disk of a follower is full for a while. The values are so large that its log needs a new segment meanwhile.
const FULL_DISK: &str = "duration: 3s\nworkload: { rate: 100/s, value_size: 30000, watches: 0, scans: 0 }\n\
                         faults: [disk: { target: follower, effect: full, at: 1s, for: 1s }]";

#[test]
fn a_pass_names_what_was_shown_and_what_was_not() {
    for (services, rest, expected) in [
        (
            "all",
            "duration: 3s\nworkload: { rate: 100/s }",
            "all 3 nodes showed watches, scans, reads, sessions, snapshots, leading",
        ),
        ("null", FULL_DISK, "not checked at each node: watches, scans, sessions (the workload has none)"),
        ("all", FULL_DISK, "all 3 nodes showed watches, scans, reads, sessions, snapshots, leading"),
        ("clients", FULL_DISK, "not checked at each node: snapshots, leading (that needs `services: all`)"),
    ] {
        let verdict = verdict(services, rest);
        assert_eq!(verdict.outcome, Outcome::Pass, "{verdict:#?}");
        assert!(serves_again(&verdict).detail.ends_with(expected), "{verdict:#?}");
    }
}

#[test]
fn a_follower_that_stays_behind_is_found_although_no_client_asks_it() {
    plant("H43");
    let found = verdict("clients", FULL_DISK);
    assert_eq!(found.outcome, Outcome::Liveness, "{found:#?}");
    assert!(serves_again(&found).detail.contains("sent no change to a watch"), "{found:#?}");
    let unprobed = verdict("none", FULL_DISK);
    assert_ne!(unprobed.outcome, Outcome::Pass, "{unprobed:#?}");
}

#[test]
fn a_node_that_is_stuck_is_found_before_the_restart_that_cures_it() {
    // Only the last request that has failed is repeated, which is that for n3.
    let episodes = "duration: 15s\n\
                    workload: { groups: [{ mix: { put: 1, get: 1 }, rate: 30/s, timeout: 2T }] }\n\
                    cluster: { with: { snapshot-entries: 2000 } }\n\
                    episodes:\n\
                    - name: failed-snapshots\n  steps:\n\
                    \x20 - disk: { id: full, target: n2, effect: full, for: 1T }\n\
                    \x20 - snapshot: { target: n2, with: full, offset: 0.1T }\n\
                    \x20 - snapshot: { id: ask, target: n3, after: full, offset: 2T }\n\
                    \x20 - kill: { target: n3, with: ask, for: 0.1T }\n\
                    - { name: restart, steps: [kill: { target: n2, for: 0.5T }] }";
    let sound = verdict("before-restarts", episodes);
    assert_eq!(sound.outcome, Outcome::Pass, "{sound:#?}");
    assert!(serves_again(&sound).detail.contains("before 1 episode"), "{sound:#?}");
    plant("H26");
    assert_eq!(verdict("all", episodes).outcome, Outcome::Pass);
    let found = verdict("before-restarts", episodes);
    assert_eq!(found.outcome, Outcome::Liveness, "{found:#?}");
    assert!(found.reason.starts_with("serves_again: n2 took no snapshot"), "{found:#?}");
}
