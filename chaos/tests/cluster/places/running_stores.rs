//! Every built-in store as an external cluster, on its usual ports and with its own names.

use std::path::Path;

use record::CheckStatus;

use super::lab::Lab;
use super::running::RUNNING;
use super::scenario;
use crate::runs::{Scratch, text};

/// Without compare-and-swap, in which NATS 2.9 has a race.
const LOAD: &str =
    "workload: { mix: { put: 1, get: 1 }, keys: 4, fresh_keys: 50%, clients: 4, rate: 30/s }\n";
const FAULTS: &str = "duration: 24s
faults:
  - partition: { shape: isolate, mode: drop, target: n2, at: 3s, for: 3s }
  - pause: { target: n3, at: 10s, for: 1s }
  - kill: { target: n2, at: 14s, for: 1s }
";

const TRANSACTIONS: &str = "workload: { mix: { put: 1, get: 1 }, keys: 4, fresh_keys: 50%, clients: 4, rate: 30/s, transactions: {} }\n";

/// Runs a scenario once the cluster serves, and returns what the run has printed. It has to end with exit code 0, and leave no trace.
fn survives(lab: &Lab, store: &str, text_of_scenario: &str) -> String {
    let run = |text_of_scenario: &str| {
        let scratch = Scratch::new();
        let file = scenario(&scratch, text_of_scenario);
        let output = lab
            .run(RUNNING, &scratch, &[&file, "--target", store.trim_end_matches("-tls")])
            .output()
            .unwrap();
        let printed = format!("{store}: {}{}", text(&output.stdout), text(&output.stderr));
        match output.status.code() {
            Some(0) if text_of_scenario.starts_with(TRANSACTIONS) => {
                assert_eq!(scratch.status_of("isolation"), CheckStatus::Pass, "{printed}");
                Ok(printed)
            }
            Some(0) => Ok(printed),
            // The run was refused before its load, since the cluster does not serve yet.
            Some(5) if !scratch.out().join("history.jsonl").exists() => Err(printed),
            _ => panic!("{printed}"),
        }
    };
    let serves =
        || testkit::eventually("the cluster to serve", || run(&format!("{LOAD}duration: 5s\nfaults: []\n")));
    serves();
    let printed = run(text_of_scenario).unwrap_or_else(|printed| panic!("{printed}"));
    println!("{printed}");
    assert!(lab.tables().is_empty(), "{store}");
    serves();
    printed
}

fn survives_faults(store: &str) {
    let printed = survives(&Lab::with_running(store), store, &format!("{LOAD}{FAULTS}"));
    assert!(printed.contains("3 of 3 took effect"), "{printed}");
}

/// `WHITEWATER_STORES` may select some of the stores.
#[test]
#[ignore = "needs root, sshd, nftables and all built-in stores"]
fn every_store_survives_faults_as_an_external_cluster() {
    let wanted = std::env::var("WHITEWATER_STORES").ok();
    // Valkey is the same as `redis` but for its name, and Debian 12 lacks it.
    let is_wanted =
        |store: &&str| wanted.as_ref().map_or(*store != "valkey", |wanted| wanted.contains(store));
    stores::builtin::names().into_iter().filter(is_wanted).for_each(survives_faults);
}

#[test]
#[ignore = "needs root, sshd, nftables and redis-server"]
fn redis_with_tls_and_without_debug_survives_faults() {
    survives_faults("redis-tls");
}

#[test]
#[ignore = "needs root, sshd, nftables and nats-server"]
fn nats_with_tls_survives_faults() {
    survives_faults("nats-tls");
}

#[test]
#[ignore = "needs root, sshd, nftables and postgresql"]
fn postgres_with_tls_and_without_patroni_survives_faults_with_transactions() {
    let lab = Lab::with_running("postgres-tls");
    let printed = survives(&lab, "postgres-tls", &format!("{TRANSACTIONS}{FAULTS}"));
    assert!(printed.contains("3 of 3 took effect"), "{printed}");
}

fn switches_over(lab: &Lab) {
    let printed = survives(
        lab,
        "postgres",
        &format!("{TRANSACTIONS}duration: 25s\nfaults: [transfer: {{ target: follower, at: 3s }}]\n"),
    );
    assert!(printed.contains("1 of 1 took effect"), "{printed}");
}

#[test]
#[ignore = "needs root, sshd, nftables, postgresql and patroni"]
fn patroni_switches_over_with_transactions() {
    switches_over(&Lab::with_running("postgres"));
}

#[test]
#[ignore = "needs root, sshd, nftables, postgresql, and Patroni 3.1 or later as one file, whose path is in WHITEWATER_NEWER_PATRONI"]
fn a_newer_patroni_switches_over_to_a_member_by_its_own_name() {
    let patroni = std::env::var_os("WHITEWATER_NEWER_PATRONI")
        .expect("WHITEWATER_NEWER_PATRONI has to be the path of a `patroni`");
    let lab = Lab::with_programs_and_running(&[("patroni", Path::new(&patroni))], "postgres");
    lab.on("h1", "grep --line-regexp 'name: h1' /tmp/store/patroni.yml");
    switches_over(&lab);
}
