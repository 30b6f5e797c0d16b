//! `chaos hunt` in the simulator: a find becomes a scenario that repeats it, and every end leaves a record and a page.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Stdio;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;

use crate::runs::{Scratch, chaos, printed};

fn record(folder: &Path) -> Value {
    assert!(folder.join("hunt.html").is_file());
    serde_json::from_slice(&fs::read(folder.join("hunt.json")).unwrap()).unwrap()
}

#[test]
fn a_find_becomes_a_scenario_that_repeats_it_without_the_generator() {
    let scratch = Scratch::new();
    let out = scratch.out();
    let mut hunt = chaos(&[
        "hunt",
        "--engine",
        "sim",
        "--seed",
        "1",
        "--jobs",
        "1",
        "--fail-fast",
        "--json",
    ]);
    hunt.args(["--shrink-for", "2s", "--out"]).arg(&out);
    let output = hunt.env("WHITEWATER_MUTANT", "M37").output().unwrap();
    printed(&output, 1);
    let hunt = record(&out);
    let shown: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(shown["finds"], hunt["finds"]);
    assert_eq!((&hunt["schema"], &hunt["end"]), (&1.into(), &"first-find".into()));

    let find = &hunt["finds"][0];
    let run = out.join(find["folder"].as_str().unwrap());
    assert!(run.join("report.html").is_file());

    // On a busy machine, the time may not suffice to shrink the scenario.
    let scenario = find["reproduction"]["scenario"].as_str();
    let scenario = scenario.map_or_else(|| run.join("scenario.yaml"), |file| out.join(file));
    let text = fs::read_to_string(&scenario).unwrap();
    assert!(text.contains("steps:") && !text.contains("episodes: 1"), "{text}");
    let mut again = chaos(&["run", "--engine", "sim", "--out"]);
    again.arg(scratch.folder.path().join("again")).arg(&scenario);
    let shown = printed(&again.env("WHITEWATER_MUTANT", "M37").output().unwrap(), 1);
    assert!(shown.contains("env WHITEWATER_MUTANT=M37 "), "{shown}");
    let mut replay = chaos(&["replay", "again"]);
    let replayed = replay.current_dir(scratch.folder.path()).output().unwrap();
    let notes = String::from_utf8_lossy(&replayed.stderr);
    assert!(notes.contains("recorded with WHITEWATER_MUTANT=M37"), "{notes}");
}

#[test]
fn an_interrupted_hunt_leaves_its_page_and_is_no_pass() {
    let scratch = Scratch::new();
    let mut hunt = chaos(&["hunt", "--engine", "sim", "--seed", "1", "--jobs", "1", "--out"]);
    hunt.arg(scratch.out())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut hunt = hunt.spawn().unwrap();
    let mut lines = BufReader::new(hunt.stderr.take().unwrap()).lines();
    assert!(lines.next().unwrap().unwrap().starts_with("hunting in raft"));
    kill(Pid::from_raw(hunt.id() as i32), Signal::SIGINT).unwrap();
    let summary = printed(&hunt.wait_with_output().unwrap(), 130);
    assert!(summary.starts_with("INTERRUPTED"), "{summary}");
    assert_eq!(record(&scratch.out())["end"], "interrupted");
}

#[test]
fn a_store_that_does_not_start_ends_the_hunt_with_the_reason() {
    let scratch = Scratch::new();
    let mut hunt = chaos(&["hunt", "--target", "etcd", "--out"]);
    let output = hunt.arg(scratch.out()).env("PATH", "/nowhere").output().unwrap();
    assert!(printed(&output, 5).contains("apt-get install etcd-server"));
    assert_eq!(record(&scratch.out())["end"], "error");
}

#[test]
fn wrong_options_are_refused_before_anything_starts() {
    let scratch = Scratch::new();
    for (options, why) in [
        (&["--for", "0s"][..], "is not between"),
        (&["--engine", "sim", "--target", "etcd"], "--engine process"),
        (&["--engine", "sim", "--node-arg=--quiet"], "--node-arg"),
        (&["--on", "lab.yaml", "--jobs", "2"], "one run at a time"),
    ] {
        let output = chaos(&["hunt", "--out"])
            .arg(scratch.out())
            .args(options)
            .output()
            .unwrap();
        let error = printed(&output, 2);
        assert!(error.contains(why), "{error}");
        assert!(!scratch.out().exists());
    }
}
