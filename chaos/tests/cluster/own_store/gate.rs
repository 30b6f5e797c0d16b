//! `chaos gate` on the builds in `builds`. `.ci/measure gate` counts how often it is right on a busy machine.

use crate::runs::{Scratch, assert_has, chaos, printed};

const BUILDS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/own_store/builds");

/// Returns what a gate that fails has printed.
fn failed_gate(scratch: &Scratch, new: &str) -> String {
    let mut command = chaos(&["gate", "sound", new, "--target=store.yaml", "--budget=5m", "--out"]);
    printed(&command.arg(scratch.out()).current_dir(BUILDS).output().unwrap(), 1)
}

#[test]
#[ignore = "needs time"]
fn slow_a_build_that_never_syncs_fails_the_gate_before_any_trial() {
    let scratch = Scratch::new();
    assert_has(&failed_gate(&scratch, "unsynced"), &["kill-and-power-loss", "report.html"]);
    assert!(!scratch.out().join("base").exists());
}

#[test]
#[ignore = "needs time"]
fn slow_a_build_that_waits_fails_the_gate() {
    let scratch = Scratch::new();
    assert_has(&failed_gate(&scratch, "waiting"), &["WORSE", "latency of get"]);
    assert_has(&scratch.read("results.html"), &["times that of the base", "new/scenarios/report.html"]);
}
