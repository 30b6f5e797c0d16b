//! Runs on the small store in Python, whose ports have no known protocol.

use std::fs;
use std::process::{Command, Stdio};

use hosts::proc::{ProcessStat, process_tree};
use record::CheckStatus;

use super::{CHAOS, is_forbidden};
use crate::own_store::Variant;
use crate::runs::{Scratch, assert_has, faults, printed, without_deadlines};

const PARTITION: &str = "partition: { shape: isolate, target: n1, at: 1s, for: 700ms }";

/// The store with one address for listening and advertising, and a port that nobody uses.
fn at_real_addresses() -> Variant {
    let tiny = Variant::tiny().replace("{peer.advertised}", "{peer}");
    tiny.replace("[api, peer]", "[api, peer, idle/tcp+udp]")
}

/// The command for a run, after `prefix`.
fn run(prefix: &[&str], scratch: &Scratch, store: &Variant, seconds: u32, faults: &[&str]) -> Command {
    let faults: String = faults.iter().map(|fault| format!("  - {fault}\n")).collect();
    let scenario =
        format!("name: links\nduration: {seconds}s\nworkload: {{ rate: 200/s }}\nfaults:\n{faults}");
    let scenario = scratch.write(&without_deadlines(&scenario));
    let mut command = Command::new("env");
    command.args(prefix).args([CHAOS, "run", &scenario]);
    command.args(["--target", &store.write(scratch.folder.path())]);
    command.arg("--out").arg(scratch.out());
    command.env_remove("GITHUB_STEP_SUMMARY").stdin(Stdio::null());
    command
}

/// A command prefix that runs root's command as another user, without capabilities.
fn as_user() -> &'static [&'static str] {
    match hosts::process::own_uid() {
        0 => &["unshare", "--map-user=1000", "--map-group=1000"],
        _ => &[],
    }
}

/// Forbids namespaces within a user namespace, where that concerns nobody else.
fn without_namespaces() -> &'static [&'static str] {
    const FORBID: &str = r#"cd /proc/sys/user && echo 0 >max_user_namespaces && echo 0 >max_net_namespaces && cd - >/dev/null && exec "$@""#;
    if proxy::netns::forbidden(CHAOS.as_ref()).is_some() {
        return &[];
    }
    &["unshare", "--map-root-user", "sh", "-c", FORBID, "sh"]
}

#[test]
fn counters_prove_every_link_fault_for_a_user() {
    if is_forbidden() {
        return;
    }
    let planned = [
        ("latency: { target: n1, delay: 20ms, at: 1s, for: 600ms }", "delayed by"),
        ("bandwidth: { target: n1, rate: 20KB/s, at: 1700ms, for: 600ms }", "delayed by"),
        ("slice: { target: n1, size: 20, pause: 1ms, at: 2400ms, for: 600ms }", "delayed by"),
        // It needs traffic between the nodes, which may not have connected again soon after the next two.
        ("partition: { shape: deaf, mode: jam, target: n3, at: 3100ms, for: 700ms }", "held"),
        ("partition: { shape: isolate, target: n1, at: 3900ms, for: 700ms }", "dropped"),
        ("partition: { shape: isolate, mode: refuse, target: n2, at: 4700ms, for: 500ms }", "was refused"),
        ("reset: { target: n1, links: all, at: 5300ms, for: 600ms }", "closed"),
        ("limit-data: { target: all, links: all, bytes: 300, at: 6s, for: 600ms }", "closed"),
        ("slow-close: { target: n2, links: all, delay: 200ms, at: 6700ms, for: 1500ms }", "ended late"),
        ("kill: { target: n2, at: 7500ms, for: 200ms }", ""),
    ];
    let scratch = Scratch::new();
    let mut run = run(as_user(), &scratch, &at_real_addresses(), 11, &planned.map(|(fault, _)| fault));
    printed(&run.output().unwrap(), 0);
    let windows = faults(&scratch);
    assert_eq!(windows.len(), planned.len());
    for (window, (fault, expected)) in windows.iter().zip(planned) {
        let mut proofs = window.evidence.iter().filter(|evidence| evidence.effective);
        assert!(proofs.any(|proof| proof.what.contains(expected)), "{fault}: {window:#?}");
    }
}

#[test]
fn nodes_have_no_capabilities_and_nothing_outlives_a_killed_run() {
    if is_forbidden() {
        return;
    }
    let scratch = Scratch::new();
    let mut run = run(as_user(), &scratch, &at_real_addresses(), 60, &[PARTITION]);
    let mut run = run.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let of = |pid: i32, file: &str| fs::read_to_string(format!("/proc/{pid}/{file}")).unwrap_or_default();
    let (all, nodes) = testkit::eventually("three nodes", || {
        let all = process_tree(run.id().cast_signed());
        let listens = |pid: &i32| {
            of(*pid, "comm").starts_with("python") && !hosts::sockets::listeners(&[*pid]).is_empty()
        };
        let nodes: Vec<i32> = all.iter().copied().filter(listens).collect();
        if nodes.len() == 3 { Ok((all, nodes)) } else { Err(nodes) }
    });
    assert!(all.iter().any(|pid| of(*pid, "cmdline").contains("keep-namespaces")));
    let network = |pid: i32| fs::read_link(format!("/proc/{pid}/ns/net")).unwrap();
    for (number, node) in nodes.iter().enumerate() {
        assert!(of(*node, "status").contains("CapPrm:\t0000000000000000"));
        assert_ne!(network(*node), network(all[0]));
        assert_ne!(network(*node), network(nodes[(number + 1) % 3]));
    }
    run.kill().unwrap();
    run.wait().unwrap();
    testkit::eventually("all processes to end", || {
        let runs = |pid: &&i32| ProcessStat::of(**pid).is_some_and(|stat| stat.state != 'Z');
        all.iter().find(runs).map_or(Ok(()), Err)
    });
}

#[test]
fn without_namespaces_the_router_serves_advertised_addresses() {
    let (scratch, store) = (Scratch::new(), Variant::tiny().behind_wrapper());
    let mut run = run(without_namespaces(), &scratch, &store, 4, &[PARTITION]);
    printed(&run.output().unwrap(), 0);
    assert_eq!(scratch.status_of("faults_effective"), CheckStatus::Pass);
}

#[test]
#[ignore = "needs time"]
fn slow_without_namespaces_only_faults_between_nodes_are_refused() {
    let (scratch, store) = (Scratch::new(), Variant::tiny().replace("{peer.advertised}", "{peer}"));
    let refused = run(without_namespaces(), &scratch, &store, 4, &[PARTITION]).output();
    let refusal = printed(&refused.unwrap(), 2);
    assert_has(&refusal, &["apparmor_restrict_unprivileged_userns=0", "seccomp", "{PORT.advertised}"]);
    assert!(!scratch.out().exists());
    let others = [
        "pause: { target: n2, at: 1s, for: 300ms }",
        "latency: { target: all, links: clients, delay: 20ms, at: 1s, for: 700ms }",
    ];
    let output = run(without_namespaces(), &scratch, &store, 3, &others).output();
    printed(&output.unwrap(), 0);

    let (scratch, store) = (Scratch::new(), store.replace("\nnode:\n", "\nnode:\n  network: host\n"));
    let refusal = printed(&run(&[], &scratch, &store, 4, &[PARTITION]).output().unwrap(), 2);
    assert!(refusal.contains("leave out `network: host`"), "{refusal}");
}

/// Isolates a node of a store that tells its peers where it listens.
fn isolate(store: &str, target: &str) {
    let scratch = Scratch::shared();
    let scenario = format!(
        "name: isolated\nduration: 30s\ncluster: {{ target: {store} }}\nworkload: {{ rate: 100/s, fresh_keys: 50% }}\nfaults:\n  - partition: {{ shape: \
         isolate, target: {target}, at: 2s, for: 12s }}\n"
    );
    scratch.ends(&without_deadlines(&scenario), &[], 0);
    assert_eq!(scratch.status_of("faults_effective"), CheckStatus::Pass);
}

#[test]
#[ignore = "needs ZooKeeper (Debian: zookeeperd)"]
fn zookeeper_survives_an_isolated_leader() {
    isolate("zookeeper", "leader");
}

#[test]
#[ignore = "needs MariaDB Galera Cluster (Debian: mariadb-server, galera-4 and rsync)"]
fn galera_survives_an_isolated_node() {
    isolate("galera", "n1");
}
