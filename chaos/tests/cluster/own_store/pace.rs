//! What a run waits for, and what it does not wait for twice.

use std::process::Stdio;

use nix::sys::signal::Signal;
use record::{CheckName, CheckStatus, Hunt, Outcome, Reproduction, RunFolder, Verdict};

use super::Variant;
use crate::runs::{Scratch, await_find, chaos, printed, signal, without_deadlines};

const RESTART: &str = "name: restart\nduration: 60s\nfailover_time: 500ms\nworkload: { rate: 60/s, keys: 2, fresh_keys: 50% }\n\
                       episodes: [{ name: restart, steps: [kill: { target: n2, for: 100ms }] }]\n";

#[test]
fn a_node_that_has_missed_its_deadline_is_accused_without_a_second_wait() {
    let scratch = Scratch::new();
    let file = Variant::tiny().write(scratch.folder.path());
    let scenario = scratch.write(&format!(
        "{RESTART}checks: {{ recovers_within: 10s, converges: 10s }}"
    ));
    let shown = printed(
        &scratch.run(&scenario, &["--target", &file, "--with", "bugs=closed"]),
        3,
    );
    // After a stall of the machine, the node gets its time again.
    let facts = std::fs::read_to_string(scratch.out().join("facts.json")).unwrap();
    let facts: serde_json::Value = serde_json::from_str(&facts).unwrap();
    let has_stalled = !facts["observed"]["stalls"].as_array().unwrap().is_empty();
    assert!(
        has_stalled
            || scratch
                .verdict()
                .reason
                .contains("n2 had missed its deadline during the load"),
        "{shown}"
    );
    assert_eq!(scratch.status_of("serves_again"), CheckStatus::Liveness);
    assert_eq!(scratch.status_of("lost_writes"), CheckStatus::Pass);
}

#[test]
fn a_node_that_has_crashed_is_not_awaited() {
    let scratch = Scratch::new();
    let file = Variant::tiny().write(scratch.folder.path());
    // The pause lasts beyond the exit of n1. A wait for that node would take an hour.
    let scenario = scratch.write(
        "name: crash\nduration: 60s\nfailover_time: 500ms\nworkload: { rate: 60/s, keys: 2, fresh_keys: 50% }\n\
         checks: { recovers_within: 1h, converges: 1h }\n\
         episodes: [{ name: restart, times: 20, steps: [kill: { id: down, target: n1, for: 100ms }, \
         pause: { target: n2, after: down, for: 4s }] }]",
    );
    let shown = printed(
        &scratch.run(&scenario, &["--target", &file, "--with", "bugs=aborts"]),
        3,
    );
    assert!(
        scratch.verdict().reason.contains("n1 had exited during the load"),
        "{shown}"
    );
    assert_eq!(scratch.status_of("no_crashes"), CheckStatus::Liveness);
    assert_eq!(scratch.status_of("lost_writes"), CheckStatus::Pass);
}

#[test]
fn a_sound_store_passes_on_a_fast_clock_and_the_verdict_names_that() {
    let scratch = Scratch::new();
    let file = Variant::tiny().write(scratch.folder.path());
    let scenario = scratch.write(&format!("{RESTART}clock_rate: 6"));
    let shown = printed(
        &scratch.run(&scenario, &["--target", &file, "--with", "election=6"]),
        0,
    );
    assert!(
        shown.contains("ran 6 times as fast") && !shown.contains("had missed"),
        "{shown}"
    );
}

#[test]
fn a_thin_load_on_the_reference_store_goes_on_until_it_can_have_a_verdict() {
    let scratch = Scratch::new();
    // As planned, it has 4 operations before the fault, and 60 in all.
    let scenario = "name: thin\nduration: 1500ms\nworkload: { rate: 40/s, fresh_keys: 50% }\n\
                    faults: [kill: { target: n2, at: 100ms, for: 900ms }]";
    printed(&scratch.run(&scratch.write(&without_deadlines(scenario)), &[]), 0);
}

#[test]
#[ignore = "needs time"]
fn slow_a_hunt_repeats_a_missed_deadline_alone_and_keeps_both_runs() {
    let scratch = Scratch::new();
    let file = Variant::tiny()
        .and("recovers_within: 10s\nepisodes: { nodes: [3] }")
        .write(scratch.folder.path());
    let mut hunt = chaos(&[
        "hunt",
        "--target",
        &file,
        "--with",
        "bugs=closed",
        "--jobs",
        "2",
        "--seed",
        "1",
        "--fail-fast",
    ]);
    let shown = printed(
        &hunt
            .args(["--shrink-for", "0s", "--out"])
            .arg(scratch.out())
            .output()
            .unwrap(),
        3,
    );
    let record: serde_json::Value =
        serde_json::from_slice(&std::fs::read(scratch.out().join("hunt.json")).unwrap()).unwrap();
    let first = record["finds"][0]["folder"]
        .as_str()
        .and_then(|alone| alone.strip_suffix("-alone"))
        .expect(&shown);
    let verdict = std::fs::read_to_string(scratch.out().join(first).join("verdict.json")).unwrap();
    assert!(
        verdict.contains("other clusters ran on this machine too"),
        "{verdict}"
    );
    scratch.wait_until_gone();
}

#[test]
#[ignore = "needs time"]
fn slow_the_first_find_of_a_hunt_is_shrunk_after_its_time_is_over() {
    let scratch = Scratch::new();
    let file = Variant::tiny()
        .and("episodes: { nodes: [3] }")
        .write(scratch.folder.path());
    let hunt = || {
        let mut hunt = chaos(&["hunt", "--target", &file, "--with", "bugs=local-reads"]);
        hunt.args(["--seed", "1", "--fail-fast", "--resume", "--out"])
            .arg(scratch.out());
        hunt
    };
    let record = || Hunt::read(&scratch.out()).unwrap();
    let mut first = hunt()
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    await_find(&mut first, &scratch.out());
    signal(&first, Signal::SIGTERM);
    first.wait().unwrap();

    let mut stopped = record().unwrap();
    stopped.duration = 100 * stopped.planned;
    std::fs::write(
        scratch.out().join("hunt.json"),
        serde_json::to_vec(&stopped).unwrap(),
    )
    .unwrap();
    let shown = printed(&hunt().output().unwrap(), 1);
    let Reproduction::Shrunk(shrunk) = &record().unwrap().finds[0].reproduction else {
        panic!("{shown}");
    };
    assert!(shrunk.example.is_some() && shrunk.runs == 0, "{shown}");
    scratch.wait_until_gone();
}

#[test]
fn shrinking_keeps_a_run_with_another_safety_violation() {
    let scratch = Scratch::new();
    let file = Variant::tiny().write(scratch.folder.path());
    let scenario = scratch.write(
        "name: forget\nduration: 2s\nworkload: { rate: 100/s, keys: 2, fresh_keys: 50% }\n\
         checks: { recovers_within: false, converges: false }\nfaults: [kill: { target: all, at: 1s, for: 100ms }]",
    );
    printed(
        &scratch.run(&scenario, &["--target", &file, "--with", "bugs=forgets"]),
        1,
    );
    // As if the recorded run had only crashed.
    let crash = CheckName::NoCrashes.check(CheckStatus::Liveness, String::new());
    let verdict = Verdict {
        outcome: Outcome::Liveness,
        reason: String::new(),
        checks: vec![crash],
    };
    RunFolder::open(scratch.out())
        .unwrap()
        .write_verdict(&verdict)
        .unwrap();

    let out = scratch.folder.path().join("shrunk");
    let output = chaos(&["shrink", "--trust", "--tries", "1", "--out"])
        .args([&out, &scratch.out()])
        .output();
    let shown = printed(&output.unwrap(), 4);
    let kept = shown
        .lines()
        .find_map(|line| line.split_once("is kept in "))
        .expect(&shown)
        .1;
    let run = RunFolder::open(kept).unwrap();
    assert_eq!(run.read_verdict().unwrap().unwrap().outcome, Outcome::Violation);
    assert_eq!(
        run.read_manifest().unwrap().unwrap().command[2],
        format!("{kept}/scenario.yaml")
    );
}
