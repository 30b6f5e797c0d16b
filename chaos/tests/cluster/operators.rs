//! Operator faults on real processes: a node is restored from an old backup, moves to another address, or joins.
//!
//! * A fault only counts if the node lost data, or really moved.
//! * Links to a moved node still lead through their proxies.
//! * Copies of data are deleted at the end of the run, even if it is interrupted.
//! * The store passes the included scenarios with these faults.

use std::fs;
use std::net::TcpStream;

use hunt::mutants::cards;
use judge::symptom::Symptom;
use nix::sys::signal::Signal;
use record::Outcome;

use crate::runs::{Scratch, assert_has, block_on, built_in, end, evidence, faults, text, without_deadlines};

fn scenario(duration: &str, workload: &str, faults: &str) -> String {
    without_deadlines(&format!(
        "name: operator\nduration: {duration}\nworkload: {{ {workload} }}\nfaults: [{faults}]"
    ))
}

/// Names of the data copies left in the directories of the nodes.
fn data_copies(scratch: &Scratch) -> Vec<String> {
    let nodes = fs::read_dir(scratch.out().join("nodes")).into_iter().flatten();
    let inside = nodes.flatten().flat_map(|node| fs::read_dir(node.path()).into_iter().flatten());
    let names = inside.flatten().map(|entry| entry.file_name().into_string().unwrap());
    names.filter(|name| name.starts_with("copy")).collect()
}

#[test]
fn a_restored_follower_loses_entries_and_catches_up() {
    let (scratch, restore) = (Scratch::new(), "backup-restore: { target: follower, at: 1s, for: 2s }");
    scratch.ends(&scenario("5s", "rate: 100/s, clients: 16", restore), &["--keep-data"], 0);
    assert_has(&evidence(&faults(&scratch)[0]), &["and was set back to"]);
    assert_eq!(data_copies(&scratch), [""; 0]);
}

#[test]
#[ignore = "needs time"]
fn slow_a_restore_that_loses_nothing_is_inconclusive() {
    let (scratch, restore) = (Scratch::new(), "backup-restore: { target: follower, at: 2s, for: 1s }");
    let only_reads = "rate: 300/s, clients: 16, mix: { put: 0, get: 1 }, sessions: 0";
    scratch.ends(&scenario("9s", only_reads, restore), &[], 4);
    assert_has(&evidence(&faults(&scratch)[0]), &["it has lost nothing"]);
}

#[test]
fn an_interrupted_run_restores_nothing_and_leaves_no_copy() {
    let (scratch, restore) = (Scratch::new(), "backup-restore: { target: n2, at: 500ms, for: 50s }");
    let child = scratch.start(&scenario("60s", "rate: 100/s", restore), &[], "injected: backup-restore n2");
    assert_eq!(data_copies(&scratch).len(), 1);
    assert_eq!(end(child, Signal::SIGINT), Some(130));
    assert_eq!(scratch.verdict().outcome, Outcome::Interrupted);
    assert_has(&evidence(&faults(&scratch)[0]), &["the run ended before"]);
    assert_eq!(data_copies(&scratch), [""; 0]);
    scratch.wait_until_gone();
}

#[test]
fn a_moved_node_is_reached_through_its_proxies_and_not_at_its_old_address() {
    let scratch = Scratch::new();
    block_on(async {
        let mut cluster = scratch.cluster().await;
        // Twice, because only the second move has a listening port to close.
        for _ in 0..2 {
            let old_address = cluster.nodes()[1].address();
            cluster.node_mut(1).stop().await.unwrap();
            cluster.relocate(1).await.unwrap();
            cluster.node_mut(1).start().await.unwrap();
            cluster.node_mut(1).ready().await.unwrap();
            let new_address = cluster.nodes()[1].address();
            assert_ne!(new_address, old_address);
            let former = cluster.former_addresses(1);
            assert!(former.contains(&old_address.parse().unwrap()), "{former:?}");
            assert!(former.iter().all(|former| TcpStream::connect(former).is_err()), "{former:?}");
            for link in cluster.links().iter().filter(|link| link.to == 1) {
                let proxy = cluster.proxy().proxy(&link.name).await.unwrap();
                assert_eq!((proxy.listen, proxy.upstream), (link.address.to_string(), new_address.clone()));
                assert!(proxy.enabled && !former.contains(&link.address));
            }
        }
        assert_eq!(cluster.client_endpoints().len(), 3);
        assert_eq!(cluster.shutdown().await.len(), 0);
    });
    scratch.wait_until_gone();
}

/// The fault takes effect whether or not the cluster finds the moved node.
#[test]
fn a_move_has_evidence_of_the_new_address() {
    let scratch = Scratch::new();
    let planned =
        "move: { target: n2, at: 1s, for: 300ms }, latency: { target: n2, delay: 20ms, at: 3s, for: 1s }";
    scratch.run(&scratch.write(&scenario("4s", "rate: 100/s, clients: 16", planned)), &["--keep-going"]);
    let moved = &faults(&scratch)[0];
    assert!(evidence(moved).contains("n2 listens at") && moved.doubt().is_none(), "{moved:#?}");
    scratch.wait_until_gone();
}

#[test]
fn leadership_is_transferred_and_a_member_joins_and_leaves() {
    let scratch = Scratch::new();
    // Each episode waits until the nodes serve again.
    let scenario = "name: operator\nduration: 120s\nfailover_time: 500ms\nworkload: { rate: 100/s, clients: 16 }\nepisodes:\n\
        - { name: handover, steps: [transfer: { target: follower }] }\n\
        - { name: newcomer, steps: [membership: { for: 2T }] }\n";
    scratch.ends(&without_deadlines(scenario), &[], 0);
    let faults = faults(&scratch);
    assert!(faults.len() == 2 && faults.iter().all(|fault| fault.doubt().is_none()), "{faults:#?}");
}

#[test]
#[ignore = "needs time"]
fn slow_an_old_backup_loses_no_acknowledged_write() {
    Scratch::new().pass_in_time(&built_in("old-backup"), &[]);
}

#[test]
#[ignore = "needs time"]
fn slow_a_node_at_a_new_address_is_found_by_the_others() {
    Scratch::new().pass_in_time(&built_in("new-address"), &[]);
}

/// Runs the scenario on the card of a planted bug, and expects that one of the checks on the card fails.
fn expect_bug_found(id: &str) {
    let card = cards().into_iter().find(|card| card.id == id).unwrap();
    assert!(card.on_processes, "the simulator finds it sooner");
    let scratch = Scratch::new();
    let bug = format!("--node-arg=--mutant={id}");
    let output = scratch.run(&card.scenario.unwrap(), &["--seed", "7", &bug]);
    let symptom = Symptom::of(&scratch.verdict());
    assert!(
        symptom.is_violation() && symptom.checks.iter().any(|check| card.checks.contains(check)),
        "{symptom:#?}: {}",
        text(&output.stderr)
    );
    scratch.wait_until_gone();
}

#[test]
#[ignore = "needs time"]
fn slow_a_cluster_that_trusts_an_old_backup_is_caught() {
    expect_bug_found("M48");
}

#[test]
#[ignore = "needs time"]
fn slow_a_cluster_that_does_not_find_a_moved_node_is_caught() {
    expect_bug_found("M49");
}
