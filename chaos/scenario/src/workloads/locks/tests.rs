//! The fields of `workload.locks`.

use super::*;
use crate::file::Scenario;

fn parse(store: &str, rest: &str) -> Result<Scenario, String> {
    let text = format!("name: a\nduration: 30s\ncluster: {{ target: {store} }}\n{rest}\n");
    Scenario::parse("a.yaml", &text).map_err(|error| error.to_string())
}

#[test]
fn the_default_locks_of_a_store_are_valid_and_survive_being_written() {
    for (store, locks) in [("etcd", "{}"), ("redis", ""), ("valkey", "{ names: 4 }")] {
        let scenario =
            parse(store, &format!("checks: {{ lock_expiry: true }}\nworkload:\n  locks: {locks}")).unwrap();
        assert_eq!(scenario.workload.locks.as_deref(), Some(&Locks::drawn()));
        assert_eq!(Scenario::parse("a.yaml", &scenario.to_yaml()).unwrap(), scenario);
    }
}

#[test]
fn locks_are_renewed_by_default_only_if_they_are_free_again_within_the_run() {
    for (fields, percent) in
        [("", 10), ("ttl: 20s", 0), ("abandon: 0%", 0), ("abandon: 0%, renew: 5%", 5), ("renew: 0%", 0)]
    {
        let scenario = parse("etcd", &format!("workload: {{ locks: {{ {fields} }} }}")).unwrap();
        let renewed = scenario.workload.locks.as_ref().unwrap().renew(&scenario.workloads());
        assert_eq!(renewed, percent, "{fields}");
    }
}

#[test]
fn locks_that_cannot_be_tested_are_refused() {
    for (store, rest, expected) in [
        ("raft", "workload: { locks: {} }", "no client for locks"),
        ("nats", "workload: { locks: {} }", "no client for locks"),
        ("etcd", "workload: { locks: { clients: 1 } }", "allowed: 2 to 64"),
        ("etcd", "workload: { locks: { names: 0 } }", "allowed: 1 to 64"),
        ("etcd", "workload: { locks: { ttl: 5ms } }", "a TTL of 5ms"),
        ("etcd", "workload: { locks: { hold: 2s } }", "expires after 2s"),
        ("etcd", "checks: { mutual_exclusion: true }", "needs `locks`"),
        ("redis", "workload: { locks: {} }\nchecks: { fencing_tokens: true }", "with fencing tokens"),
    ] {
        let error = parse(store, rest).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}
