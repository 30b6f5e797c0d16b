//! Runs of the `chaos` program on other machines: hosts that `ssh` reaches, containers, and pods.
//!
//! * Built-in scenarios pass there, also on etcd (`matrix`), and a planted bug is found.
//! * A killed run leaves nothing behind, nor does a killed agent or a broken connection (`agents`).
//! * Machines that cannot be used are errors.
//! * External clusters survive all of this (`running`), and mistakes of those who test them (`no_harm`).
//! * The store that `chaos manifests` prints serves (`store_pods`).
//!
//! All of them are inside of this machine, in namespaces of their own. A stand-in for `kubectl` uses the hosts as pods,
//! and Podman runs the store. The tests in `kubernetes` start a real cluster instead.

mod agents;
mod episodes;
mod kubernetes;
mod lab;
mod matrix;
mod no_harm;
mod running;
mod running_pods;
mod running_stores;
mod store_pods;
mod verdicts;

use std::process::{Child, Stdio};

use crate::own_store::Variant;
use crate::runs::{Scratch, built_in, printed, text, wait_for_line, without_deadlines};
use lab::{Lab, end_run};
use nix::sys::signal::Signal;
use verdicts::expect_pass;

/// All machines of a lab.
const ALL: &str = "lab.yaml";
/// The first three machines, with a directory for the data.
const IN_FOLDER: &str = "folder.yaml";
/// The hosts as pods.
const PODS: &str = "pods.yaml";

/// Writes a scenario, and returns its path.
fn scenario(scratch: &Scratch, rest: &str) -> String {
    scratch.write(&without_deadlines(&format!("name: elsewhere\n{rest}")))
}

/// Writes a built-in scenario with a load that an unoptimised `chaos` can send on a busy machine, and returns its path.
fn with_light_load(scratch: &Scratch, name: &str) -> String {
    let built_in = built_in(name);
    let mut scenario: serde_yaml::Value = serde_yaml::from_str(&built_in).unwrap();
    let workload = &mut scenario["workload"];
    match workload.get_mut("groups").and_then(|groups| groups.as_sequence_mut()) {
        Some(groups) => groups.iter_mut().for_each(|group| group["rate"] = "15/s".into()),
        None => workload["rate"] = "100/s".into(),
    }
    scratch.write(&without_deadlines(&serde_yaml::to_string(&scenario).unwrap()))
}

/// The store acknowledges writes before a majority has them.
fn find_planted_bug(lab: &Lab, place: &str) {
    let scratch = Scratch::new();
    let file = scenario(
        &scratch,
        "duration: 20s\nworkload: { mix: { put: 1 }, rate: 100/s, keys: 1000 }\nfaults:\n  \
         - partition: { shape: isolate, target: leader, at: 1s, for: 2s, every: 4s, times: 3 }\n",
    );
    let arguments = [file.as_str(), "--seed", "3", "--node-arg=--mutant=M45"];
    let output = lab.run(place, &scratch, &arguments).output().unwrap();
    println!("{}", text(&output.stdout));
    let printed = printed(&output, 1);
    for node in ["n1", "n2", "n3"] {
        let data = scratch.out().join("nodes").join(node).join("data");
        assert!(data.is_dir(), "{} is missing: {printed}", data.display());
    }
    lab.wait_until_clean();
}

#[test]
#[ignore = "needs root and sshd (Debian: openssh-server)"]
fn a_planted_bug_is_found_on_hosts_and_the_data_is_kept_here() {
    find_planted_bug(&Lab::with_hosts(), IN_FOLDER);
}

#[test]
#[ignore = "needs root and Podman with crun"]
fn a_planted_bug_is_found_in_containers_and_the_data_is_kept_here() {
    find_planted_bug(&Lab::with_test_build_in_containers(&[]), ALL);
}

/// Runs a short scenario, which has to pass.
fn pass_short_scenario(lab: &Lab, place: &str) {
    let scratch = Scratch::new();
    let file = scenario(
        &scratch,
        "duration: 12s\nworkload: { rate: 100/s }\nfaults:\n  \
         - kill: { target: leader, at: 1s, for: 1s }\n  \
         - partition: { shape: isolate, mode: drop, target: leader, at: 5s, for: 3s }\n",
    );
    let output = lab.run(place, &scratch, &[&file]).output().unwrap();
    expect_pass(&scratch.out(), &output);
    let told = text(&output.stderr);
    assert!(told.contains("round trips between the hosts: from "), "{told}");
    lab.wait_until_clean();
}

#[test]
#[ignore = "needs root and sshd (Debian: openssh-server)"]
fn a_scenario_passes_on_hosts() {
    pass_short_scenario(&Lab::with_hosts(), ALL);
}

/// The store's nodes use each other's real addresses.
#[test]
#[ignore = "needs root and sshd (Debian: openssh-server), and /usr/bin/python3"]
fn a_store_file_passes_on_hosts_and_its_bug_is_found() {
    let lab = Lab::with_hosts();
    let run = |scratch: &Scratch, bugs: &str| {
        let store = Variant::tiny().replace("{peer.advertised}", "{peer}").write(scratch.folder.path());
        let file = scenario(
            scratch,
            "duration: 8s\nworkload: { rate: 100/s, keys: 200, clients: 64 }\nfaults:\n  \
             - kill: { target: leader, at: 1s, for: 500ms }\n  \
             - partition: { shape: isolate, mode: drop, target: leader, at: 4s, for: 2s }\n",
        );
        let arguments = [file.as_str(), "--target", &store, "--with", bugs];
        let output = lab.run(ALL, scratch, &arguments).output().unwrap();
        lab.wait_until_clean();
        output
    };
    let (correct, wrong) = (Scratch::new(), Scratch::new());
    let output = run(&correct, "bugs=none");
    expect_pass(&correct.out(), &output);
    assert!(text(&output.stdout).contains("tiny 1.2.3"));
    printed(&run(&wrong, "bugs=early-ack"), 1);
    let log = wrong.read("logs/n1.txt");
    assert!(log.starts_with("before load  n1 listens"), "{log}");
    let page = wrong.read("report.html");
    assert!(page.contains("Logs around the proof") && page.contains(" leads term "));
}

/// Starts a run with a single fault, and returns when that is in force.
fn run_until_injected(lab: &Lab, place: &str, scratch: &Scratch, fault: &str, more: &[&str]) -> Child {
    let file = scenario(scratch, &format!("duration: 60s\nfaults:\n  - {fault}\n"));
    let mut run = lab
        .run(place, scratch, &[&[file.as_str()][..], more].concat())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    wait_for_line(&mut run, "injected: ");
    run
}

/// Kills `chaos` while a node is cut off from the others. Nobody is there then to end the partition.
fn kill_during_partition(lab: &Lab, place: &str) {
    let scratch = Scratch::new();
    let partition = "partition: { shape: isolate, mode: drop, target: leader, at: 1s, for: 50s }";
    let run = run_until_injected(lab, place, &scratch, partition, &[]);
    // `chaos`, and for each node a connection, an agent and the store.
    let traces = lab.traces();
    assert!(traces.len() >= 10, "{traces:?}");
    end_run(run, Signal::SIGKILL);
    lab.wait_until_clean();
}

#[test]
#[ignore = "needs root and sshd (Debian: openssh-server)"]
fn a_killed_run_leaves_nothing_on_its_hosts() {
    kill_during_partition(&Lab::with_hosts(), ALL);
}

#[test]
#[ignore = "needs root and sshd (Debian: openssh-server)"]
fn a_host_that_refuses_the_login_is_named_and_the_others_are_left_clean() {
    let (lab, scratch) = (Lab::with_hosts(), Scratch::new());
    let printed = lab.ends("stranger.yaml", &scratch, &["leader-kill"], 5);
    assert!(printed.contains("cannot use stranger") && printed.contains("`ssh-copy-id -F "), "{printed}");
    lab.wait_until_clean();
}

#[test]
#[ignore = "needs root, Podman with crun, and a static `chaos`, whose path is in WHITEWATER_STATIC_CHAOS"]
fn a_scenario_passes_in_containers_and_a_killed_run_leaves_none() {
    let lab = Lab::with_containers();
    pass_short_scenario(&lab, ALL);
    kill_during_partition(&lab, ALL);
    assert_eq!(lab.containers(), [""; 0]);
}

#[test]
#[ignore = "needs root, Python 3.10 and sshd (Debian: openssh-server)"]
fn a_scenario_passes_in_pods_and_a_killed_run_leaves_none() {
    let lab = Lab::with_hosts();
    pass_short_scenario(&lab, PODS);
    kill_during_partition(&lab, PODS);
}

#[test]
#[ignore = "needs root, sshd and etcd"]
fn locks_are_checked_on_hosts() {
    let (lab, scratch) = (Lab::with_hosts(), Scratch::new());
    let file = scenario(
        &scratch,
        "duration: 15s\nworkload: { rate: 50/s, clients: 64, locks: {} }\nfaults:\n  - kill: { target: leader, at: 4s, for: 1s }\n",
    );
    let output = lab.run(ALL, &scratch, &[&file, "--target", "etcd"]).output().unwrap();
    expect_pass(&scratch.out(), &output);
    for check in ["mutual_exclusion", "fencing_tokens", "lock_expiry"] {
        assert_eq!(scratch.status_of(check), record::CheckStatus::Pass);
    }
    lab.wait_until_clean();
}
