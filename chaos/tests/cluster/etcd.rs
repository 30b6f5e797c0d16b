//! Runs of the `chaos` program on real etcd, with the same scenarios and checks as for the reference store.
//!
//! * etcd survives the loss and the isolation of its leader with linearizable reads.
//! * Stale reads are caught with serializable reads, which each member answers from its local state.
//! * The nodes exit with the program, even if it is killed.
//!
//! These tests need etcd, so they are ignored by default (`.ci/release` runs them).

use nix::sys::signal::Signal;

use crate::runs::{Scratch, end, printed, text, without_deadlines};

/// Writes a scenario that names no store, like the included ones.
fn scenario(scratch: &Scratch, rest: &str) -> String {
    scratch.write(&without_deadlines(&format!("name: etcd\n{rest}")))
}

#[test]
#[ignore = "needs etcd (Debian: etcd-server)"]
fn etcd_survives_the_loss_of_its_leader_and_of_its_links() {
    let scratch = Scratch::new();
    let file = scenario(
        &scratch,
        "duration: 12s\nworkload: { rate: 100/s, clients: 32, key_size: 4096, arguments: varied, mix: { put: 45, get: 40, cas: 10, delete: 5 } }\nfaults:\n  \
         - kill: { target: leader, at: 1s, for: 1s }\n  \
         - partition: { shape: isolate, mode: drop, target: leader, at: 5s, for: 2s }\n  \
         - latency: { target: follower, delay: 40ms, at: 9s, for: 1s }\n",
    );
    printed(&scratch.run(&file, &["--target", "etcd", "--seed", "7"]), 0);
    scratch.assert_pass(&["linearizable", "index_order", "watches", "scans", "one_leader_per_term"]);
    scratch.assert_pass(&["same_state", "converges", "faults_effective"]);
    let verdict = scratch.verdict();
    assert!(verdict.reason.contains("not checked: log_matching"), "{}", verdict.reason);
    let command = scratch.manifest().command.join(" ");
    assert!(command.contains("--target etcd"), "{command}");
    assert!(scratch.history().iter().any(|event| event.node.as_deref() == Some("n2")));
    // Without its scenario, the folder does not say which store it is of, so revisions are not held to the rules of the reference store.
    // With facts, as no earlier release has, it would be an incomplete record.
    for file in ["scenario.yaml", "facts.json"] {
        std::fs::remove_file(scratch.out().join(file)).unwrap();
    }
    let checked = scratch.says("check run", 0);
    assert!(checked.contains("watches"), "{checked}");
    scratch.wait_until_gone();
}

/// With few operations, a member that is slightly behind is rarely asked for a key that has just changed.
#[test]
#[ignore = "needs etcd (Debian: etcd-server)"]
fn stale_reads_from_an_isolated_member_are_caught() {
    for target in ["leader", "follower"] {
        let scratch = Scratch::new();
        let file = scenario(
            &scratch,
            &format!(
                "duration: 10s\nworkload: {{ rate: 30/s, clients: 16, keys: 4, reads: serializable }}\nfaults:\n  \
                 - partition: {{ shape: isolate, mode: drop, target: {target}, at: 1s, for: 5s }}\n"
            ),
        );
        // After failed writes, a client may avoid a member for the rest of the run, so not every seed reads stale
        // values.
        let output = scratch.run(&file, &["--target", "etcd", "--repeat", "4", "--fail-fast"]);
        let printed = text(&output.stdout) + &text(&output.stderr);
        assert_eq!(output.status.code(), Some(1), "{target}: {printed}");
        assert!(printed.contains("\nVIOLATION") || printed.starts_with("VIOLATION"), "{printed}");
        scratch.wait_until_gone();
    }
}

#[test]
#[ignore = "needs etcd (Debian: etcd-server)"]
fn paused_members_do_not_outlive_a_killed_run() {
    let scratch = Scratch::new();
    let scenario = "name: etcd\nduration: 60s\nfaults: [pause: { target: n2, at: 500ms, for: 50s }]";
    end(scratch.start(scenario, &["--target", "etcd"], "injected: pause n2"), Signal::SIGKILL);
    scratch.wait_until_gone();
}

#[test]
#[ignore = "needs etcd (Debian: etcd-server)"]
fn a_store_file_with_the_client_of_etcd_needs_no_observer() {
    let scratch = Scratch::new();
    let store = "name: short
ports: [api, peer]
node:
  command: [etcd, --data-dir, '{data}', --listen-client-urls, 'http://{api}', --advertise-client-urls, 'http://{api}',
    --listen-peer-urls, 'http://{peer}', --initial-advertise-peer-urls, 'http://{peer}', --initial-cluster, 'default=http://{peer}']
client: { builtin: etcd }
";
    std::fs::write(scratch.path("short.yaml"), store).unwrap();
    let file = scenario(
        &scratch,
        "duration: 5s\nworkload: { rate: 100/s }\ncluster: { nodes: 1, target: short.yaml }\n",
    );
    printed(&scratch.run(&file, &[]), 0);
}
