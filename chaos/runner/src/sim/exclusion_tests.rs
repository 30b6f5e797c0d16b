//! Episodes that an exclusion of the generator refuses, and that the correct store fails. The simulator cannot show that for a move of all
//! nodes, because it has no addresses, nor for damage to a majority, which no scenario may have.

use super::*;

const LEASES: &str = "{ with: { lease-reads: true } }";
const GROUPS: &str = "[{ mix: { get: 1 }, keys: hot, rate: 100/s, timeout: 8T }, { mix: { put: 1 }, keys: hot, rate: 50/s, timeout: 1T }]";

fn assert_fails(cluster: &str, episode: &str, words: &str) {
    let text = format!(
        "name: a\nduration: 60s\nfailover_time: 250ms\ncluster: {cluster}\n\
         workload: {{ groups: {GROUPS}, watches: 0, scans: 0, sessions: 0 }}\nepisodes: [{{ name: e, {episode} }}]"
    );
    let scenario = Scenario::parse("a.yaml", &text).unwrap_or_else(|error| panic!("{error}"));
    let mut reasons = (1..=40).map(|seed| simulate(&scenario, seed, false).verdict.reason);
    assert!(reasons.any(|reason| reason.contains(words)), "no seed fails with `{words}`");
}

#[test]
fn a_lease_does_not_survive_a_large_drift() {
    let steps =
        "clock: { target: old, drift: -80%, for: 4T }, partition: { target: old, offset: 0.5T, for: 3T }";
    assert_fails(LEASES, &format!("times: 4, roles: {{ old: leader }}, steps: [{steps}]"), "fresh_reads");
}

#[test]
fn a_lease_does_not_survive_two_small_drifts() {
    let steps = "clock: { target: old, drift: -9%, for: 2T }, clock: { target: rest, drift: 9%, for: 2T }, \
                 partition: { target: old, offset: 0.5T, for: 1.5T }";
    assert_fails(LEASES, &format!("times: 8, roles: {{ old: leader }}, steps: [{steps}]"), "fresh_reads");
}

#[test]
fn a_lease_does_not_survive_a_clock_that_is_set_back_during_a_pause() {
    let steps = "clock: { target: old, jump: 600ms, for: 3T }, partition: { target: old, offset: 0.5T, for: 4T }, \
                 pause: { target: old, offset: 0.5T, for: 2.6T }";
    assert_fails(LEASES, &format!("times: 4, roles: {{ old: leader }}, steps: [{steps}]"), "fresh_reads");
}

#[test]
fn a_node_that_is_restored_without_a_restart_since_the_copy_forgets_its_promises() {
    let steps = "transfer: { id: lead, target: n2 }, backup-restore: { id: back, target: n1, after: lead, offset: 1T, for: 3T }, \
                 partition: { target: n3, with: back, for: 3T }, kill: { target: n2, after: back, for: 4T }";
    assert_fails("{}", &format!("steps: [{steps}]"), "leader_completeness");
}

#[test]
fn two_voters_do_not_survive_damage() {
    let steps = "transfer: { target: n1 }, latency: { target: all, delay: 0.1T }, remove: { target: n2, for: 6T }, \
                 disk: { target: n1, effect: bit-flip, offset: 2T, for: 0.5T }";
    assert_fails("{}", &format!("times: 4, steps: [{steps}]"), "converges");
}

/// No exclusion is needed here: the node stops again before its leader can tell it what the restore has taken.
#[test]
fn a_restored_node_that_is_damaged_at_once_need_not_know_of_the_restore() {
    let text = format!(
        "name: a\nduration: 20s\nfailover_time: 250ms\ncluster: {{ nodes: 5 }}\nworkload: {{ groups: {GROUPS} }}\n\
         episodes: [{{ name: e, roles: {{ a: follower }}, steps: [\
         backup-restore: {{ id: back, target: a, for: 4T }}, kill: {{ target: a, with: back, offset: 1T, for: 0.5T }}, \
         disk: {{ target: a, effect: bit-flip, after: back, offset: 0.004T, for: 1T }}] }}]"
    );
    let scenario = Scenario::parse("a.yaml", &text).unwrap_or_else(|error| panic!("{error}"));
    for seed in 1..=3 {
        let verdict = simulate(&scenario, seed, false).verdict;
        assert_eq!(verdict.outcome, Outcome::Pass, "{seed}: {}", verdict.reason);
    }
}
