//! Runs on an external cluster, on hosts or in containers: etcd, or the reference store.
//!
//! * Included scenarios pass there, and only the data that was there before is there afterwards.
//! * However a run ends, the cluster serves again, and no connection is redirected.
//! * Nothing happens without the consent of the owner, or if it could not be undone.

use std::path::Path;
use std::process::Child;

use nix::sys::signal::Signal;
use record::RunFolder;

use super::lab::{Lab, end_run};
use super::verdicts::expect_pass;
use super::{run_until_injected, with_light_load};
use crate::runs::{Scratch, assert_has};

/// The hosts or containers with the cluster.
pub(super) const RUNNING: &str = "running.yaml";
pub(super) const ON_ETCD: [&str; 2] = ["--target", "etcd"];
pub(super) const ISOLATED_LEADER: &str =
    "partition: { shape: isolate, mode: drop, target: leader, at: 1s, for: 50s }";
/// Faults that somebody has to heal if the run ends too soon.
const FAULTS: [&str; 3] = [
    ISOLATED_LEADER,
    "pause: { target: leader, at: 1s, for: 50s }",
    "kill: { target: leader, at: 1s, for: 50s }",
];

#[test]
#[ignore = "needs root, sshd, nftables and etcd (Debian: openssh-server, nftables, etcd-server)"]
fn included_scenarios_pass_on_a_running_cluster_and_leave_its_data_as_it_was() {
    pass_included_scenarios(&Lab::with_running_etcd(), &ON_ETCD);
}

fn pass_included_scenarios(lab: &Lab, more: &[&str]) {
    let (scratch, before) = (Scratch::new(), lab.keys());
    let scenarios = ["leader-isolated", "leader-kill"];
    // Each scratch folder has room for one scenario.
    let folders = scenarios.map(|name| (name, Scratch::new()));
    let files = folders.each_ref().map(|(name, folder)| with_light_load(folder, name));
    let arguments = [&files.each_ref().map(String::as_str)[..], more].concat();
    let output = lab.run(RUNNING, &scratch, &arguments).output().unwrap();
    for name in scenarios {
        expect_pass(&scratch.out().join(name), &output);
    }
    lab.wait_until_clean();
    assert_eq!(lab.keys(), before, "{output:?}");
    expect_new_leader(&scratch.out().join("leader-isolated"));
}

/// If the members still reached each other without the proxies, an isolated leader would stay.
fn expect_new_leader(run: &Path) {
    let run = RunFolder::open(run).unwrap();
    let faults = run.read_timeline().unwrap().unwrap().faults;
    let has_new_leader = faults.iter().any(|fault| fault.recovery.new_leader.is_some());
    assert!(has_new_leader, "{faults:?}");
}

#[test]
#[ignore = "needs root, sshd, nftables and etcd (Debian: openssh-server, nftables, etcd-server)"]
fn an_interrupted_run_heals_a_running_cluster_and_removes_its_keys() {
    let (lab, scratch) = (Lab::with_running_etcd(), Scratch::new());
    let before = lab.keys();
    let run = run_until_injected(&lab, RUNNING, &scratch, FAULTS[0], &ON_ETCD);
    // Otherwise there would be nothing to remove.
    assert_ne!(lab.keys(), before);
    assert_eq!(end_run(run, Signal::SIGINT), Some(130));
    lab.wait_until_clean();
    assert_eq!(lab.keys(), before);
}

/// Each member refuses others that connect from an address which is not in their certificate.
#[test]
#[ignore = "needs root, sshd, nftables and etcd (Debian: openssh-server, nftables, etcd-server)"]
fn a_running_cluster_that_accepts_only_certificates_passes() {
    pass_leader_isolated(&Lab::with_encrypted_etcd(), "encrypted.yaml");
}

#[test]
#[ignore = "needs root, sshd, nftables and etcd (Debian: openssh-server, nftables, etcd-server)"]
fn a_client_without_a_certificate_is_told_so_before_anything_happens() {
    assert_has(&refusal(&Lab::with_encrypted_etcd(), RUNNING), &["accepts only TLS from clients"]);
}

/// Asserts that a run ends with an error and leaves etcd as it was. Returns what was printed.
fn refusal(lab: &Lab, place: &str) -> String {
    let before = lab.state_of_etcd();
    let printed = lab.ends(place, &Scratch::new(), &["leader-isolated", "--target", "etcd"], 5);
    lab.wait_until_clean();
    assert_eq!(lab.state_of_etcd(), before);
    printed
}

/// Ends runs during each of the faults, without a warning.
fn end_during_faults(lab: &Lab, end: impl Fn(Child)) {
    let before = lab.keys();
    for fault in FAULTS {
        let scratch = Scratch::new();
        let run = run_until_injected(lab, RUNNING, &scratch, fault, &ON_ETCD);
        assert_eq!(lab.tables().len(), 3, "{fault}");
        end(run);
        // Nobody was left to remove the keys of the run.
        let after = lab.keys();
        assert!(before.iter().all(|key| after.contains(key)), "{fault}: {after:?}");
    }
}

#[test]
#[ignore = "needs root, sshd, nftables and etcd (Debian: openssh-server, nftables, etcd-server)"]
fn a_running_cluster_serves_after_a_killed_run() {
    let lab = Lab::with_running_etcd();
    end_during_faults(&lab, |run| {
        end_run(run, Signal::SIGKILL);
        lab.wait_until_clean();
    });
}

#[test]
#[ignore = "needs root, sshd, nftables and etcd (Debian: openssh-server, nftables, etcd-server)"]
fn a_running_cluster_serves_after_the_agents_were_killed_too() {
    let lab = Lab::with_running_etcd();
    end_during_faults(&lab, |run| {
        lab.kill_run_and_agents(run);
        lab.wait_until_clean();
    });
}

#[test]
#[ignore = "needs root, sshd, nftables and etcd (Debian: openssh-server, nftables, etcd-server)"]
fn a_running_cluster_is_not_touched_unless_the_owner_of_each_host_allows_it() {
    let lab = Lab::with_running_etcd();
    lab.on("h2", "rm /etc/whitewater-allowed");
    let printed = refusal(&lab, RUNNING);
    let is_advice = |line: &str| line.contains("h2") && line.contains("touch /etc/whitewater-allowed");
    assert!(printed.lines().any(is_advice), "{printed}");
}

#[test]
#[ignore = "needs root, Podman, nftables, and a static etcd, whose path is in WHITEWATER_STATIC_ETCD"]
fn a_cluster_in_containers_passes_and_leaves_its_data_as_it_was() {
    pass_leader_isolated(&Lab::with_etcd_containers(), RUNNING);
}

pub(super) fn pass_leader_isolated(lab: &Lab, place: &str) {
    let (scratch, before) = (Scratch::new(), lab.keys());
    let file = with_light_load(&scratch, "leader-isolated");
    let arguments = [&[file.as_str()][..], &ON_ETCD].concat();
    let output = lab.run(place, &scratch, &arguments).output().unwrap();
    expect_pass(&scratch.out(), &output);
    lab.wait_until_clean();
    assert_eq!(lab.keys(), before, "{output:?}");
    expect_new_leader(&scratch.out());
}

/// The store is the first process of its container, which no signal from within would suspend.
#[test]
#[ignore = "needs root, Podman, nftables, and a static etcd, whose path is in WHITEWATER_STATIC_ETCD"]
fn a_cluster_in_containers_serves_after_a_run_that_was_killed_during_a_pause() {
    let (lab, scratch) = (Lab::with_etcd_containers(), Scratch::new());
    let run = run_until_injected(&lab, RUNNING, &scratch, FAULTS[1], &ON_ETCD);
    assert_eq!(lab.tables().len(), 3);
    end_run(run, Signal::SIGKILL);
    lab.wait_until_clean();
}

#[test]
#[ignore = "needs root, Podman, nftables, and a static etcd, whose path is in WHITEWATER_STATIC_ETCD"]
fn containers_are_not_touched_unless_the_owner_of_each_allows_it() {
    let printed = refusal(&Lab::with_etcd_containers(), "private.yaml");
    assert_has(&printed, &["cannot use private: ", "whitewater=allowed"]);
}

/// The nodes call themselves `n2`, `n3` and `n1`, and clients share a port with them.
#[test]
#[ignore = "needs root, sshd and nftables (Debian: openssh-server, nftables)"]
fn included_scenarios_pass_on_a_running_cluster_of_the_reference_store() {
    pass_included_scenarios(&Lab::with_running_raft(), &[]);
}
