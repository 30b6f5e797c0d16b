//! Built-in scenarios on SSH hosts and in containers, with the reference store and with etcd.
//!
//! These tests need an optimised `chaos`, static or not, since the scenarios keep their load and their deadlines.
//! `.ci/release matrix` runs them.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use record::RunFolder;

use super::ALL;
use super::lab::Lab;
use super::verdicts::{Statuses, expect_pass};
use crate::runs::{Scratch, built_in, text, without_deadlines};

const SEED: [&str; 2] = ["--seed", "1"];

/// Defines a test for each row: its name, the lab, the store, and what to run.
macro_rules! matrix {
    ($($name:ident: $lab:ident, $store:literal, $scenario:expr;)*) => {$(
        #[test]
        #[ignore = "needs root, sshd, Podman with crun, and programs whose paths are in WHITEWATER_RELEASE_CHAOS and WHITEWATER_STATIC_ETCD"]
        fn $name() {
            pass(&Lab::$lab(&release_chaos()), $store, $scenario);
        }
    )*};
}

matrix! {
    hosts_raft_minority_partition: with_hosts_for,      "raft", built_in("minority-partition");
    hosts_etcd_leader_isolated:    with_hosts_for,      "etcd", built_in("leader-isolated");
    containers_etcd_leader_kill:   with_containers_for, "etcd", built_in("leader-kill");
}

fn release_chaos() -> PathBuf {
    let program = std::env::var_os("WHITEWATER_RELEASE_CHAOS");
    program
        .expect(
            "WHITEWATER_RELEASE_CHAOS has to be the path of the `chaos` that `cargo build --release` builds",
        )
        .into()
}

/// Runs the scenario with this text, which has to pass and to leave nothing behind.
fn pass(lab: &Lab, store: &str, scenario: String) {
    let scratch = Scratch::new();
    let file = scratch.write(&without_deadlines(&scenario));
    let mut run = lab.run(ALL, &scratch, &[&file, "--target", store]);
    let output = run.args(SEED).output().unwrap();
    println!("{}", text(&output.stdout));
    expect_pass(&scratch.out(), &output);
    lab.wait_until_clean();
}

/// The built-in scenarios that run unchanged, with three nodes each.
const UNCHANGED: [&str; 3] = ["leader-kill", "leader-isolated", "leader-pauses"];

#[test]
#[ignore = "needs root, sshd, Podman with crun, and programs whose paths are in WHITEWATER_RELEASE_CHAOS and WHITEWATER_STATIC_ETCD"]
fn unchanged_scenarios_give_the_same_verdicts_here_on_hosts_and_in_containers() {
    let chaos = release_chaos();
    let (hosts, containers) = (Lab::with_hosts_for(&chaos), Lab::with_containers_for(&chaos));
    let scratches = [(); 3].map(|()| Scratch::new());
    let mut here = Command::new(&chaos);
    here.args(["run", "--out"]).arg(scratches[0].out());
    here.env_remove("GITHUB_STEP_SUMMARY");
    let runs = [here, hosts.run(ALL, &scratches[1], &[]), containers.run(ALL, &scratches[2], &[])];
    // One after the other, since they have their deadlines.
    let outputs = runs.map(run_unchanged);

    for name in UNCHANGED {
        let statuses =
            |place: usize| -> Statuses { expect_pass(&scratches[place].out().join(name), &outputs[place]) };
        assert_eq!(statuses(1), statuses(0), "{name} on hosts, and here");
        assert_eq!(statuses(2), statuses(0), "{name} in containers, and here");
    }
    let hosts_of = |place: usize| hosts_in_record(&scratches[place].out().join(UNCHANGED[0]));
    assert!(hosts_of(0).is_empty());
    assert_eq!(hosts_of(1), ["h1", "h2", "h3"]);
    assert_eq!(hosts_of(2).len(), 3);
    let told = text(&outputs[1].stderr);
    assert_eq!(told.matches("copying this program to h1, h2, h3").count(), 1, "{told}");
    hosts.wait_until_clean();
    containers.wait_until_clean();
}

fn run_unchanged(mut run: Command) -> Output {
    let output = run.args(UNCHANGED).args(SEED).output().unwrap();
    println!("{run:?}\n{}", text(&output.stdout));
    output
}

/// The names of the hosts of a run. SSH hosts have reported their system, which has to match this machine's.
fn hosts_in_record(run: &Path) -> Vec<String> {
    let machine = RunFolder::open(run).unwrap().read_manifest().unwrap().unwrap().machine;
    for host in machine.hosts.iter().filter(|host| host.name.starts_with('h')) {
        assert_eq!(host.os, machine.os);
    }
    machine.hosts.into_iter().map(|host| host.name).collect()
}
