//! Power losses of a store that does not simulate them: the data of its nodes lies on disks whose power is cut.
//!
//! * What the store has not synced is lost, and the evidence says so.
//! * The disks are gone after the run, after an interrupt, and after `chaos heal`.

use std::fs;
use std::path::Path;
use std::process::{Child, Stdio};

use crate::runs::{Scratch, chaos, faults, signal, text, wait_for_line};
use nix::sys::signal::Signal;
use reports::record::CheckStatus;

/// The number of file systems that are mounted in this directory.
fn disks(scratch: &Scratch) -> usize {
    let folder = scratch.folder.path().display().to_string();
    let mounts = fs::read_to_string("/proc/mounts").unwrap();
    mounts.lines().filter(|line| line.contains(&folder)).count()
}

/// Starts a long run, and waits until a node is without power.
fn begin(scratch: &Scratch) -> Child {
    let file = scratch.folder.path().join("dark.yaml");
    let fault = "power-loss: { target: n2, at: 1s, for: 50s }";
    // Without swaps, of which NATS 2.9 loses some.
    let workload = "workload: { mix: { put: 1, get: 1 } }";
    let text =
        format!("name: dark\nduration: 60s\ncluster: {{ target: nats }}\n{workload}\nfaults:\n  - {fault}\n");
    fs::write(&file, text).unwrap();
    let [file, out] = [file, scratch.out()].map(|path| path.display().to_string());
    let mut run = chaos(&["run", &file, "--out", &out])
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    wait_for_line(&mut run, "injected: power-loss n2");
    run
}

#[test]
#[ignore = "needs root, loop devices and NATS (Debian: nats-server)"]
fn a_power_loss_takes_what_was_not_synced() {
    let scratch = Scratch::new();
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("gallery/nats-power-loss.yaml");
    let output = scratch.run(&file.display().to_string(), &[]);
    let printed = text(&output.stdout) + &text(&output.stderr);
    let verdict = scratch.verdict();
    let lost = verdict.checks.iter().find(|check| check.name == "lost_writes");
    assert_eq!(
        lost.map(|check| check.status),
        Some(CheckStatus::NotPromised),
        "{printed}"
    );
    let faults = faults(&scratch);
    let mut evidence = faults.iter().flat_map(|fault| &fault.evidence);
    assert!(
        evidence.any(|seen| seen.what.contains("unsynced bytes lost")),
        "{faults:#?}"
    );
    assert_eq!(disks(&scratch), 0);
    scratch.wait_until_gone();
}

#[test]
#[ignore = "needs root, loop devices and NATS (Debian: nats-server)"]
fn an_interrupted_run_removes_its_disks() {
    let scratch = Scratch::new();
    let mut run = begin(&scratch);
    assert_eq!(disks(&scratch), 3);
    signal(&run, Signal::SIGINT);
    assert_eq!(run.wait().unwrap().code(), Some(130));
    assert_eq!(disks(&scratch), 0);
    scratch.wait_until_gone();
}

#[test]
#[ignore = "needs root, loop devices and NATS (Debian: nats-server)"]
fn the_disks_of_a_killed_run_are_removed_by_heal() {
    let scratch = Scratch::new();
    let mut run = begin(&scratch);
    signal(&run, Signal::SIGKILL);
    run.wait().unwrap();
    assert_eq!(disks(&scratch), 3);
    let out = scratch.out().display().to_string();
    for expected in ["removed 3 disks (n1, n2, n3)", "nothing to remove"] {
        let healed = chaos(&["heal", &out]).output().unwrap();
        let printed = text(&healed.stdout) + &text(&healed.stderr);
        assert!(healed.status.success() && printed.contains(expected), "{printed}");
        assert_eq!(disks(&scratch), 0);
    }
    scratch.wait_until_gone();
}
