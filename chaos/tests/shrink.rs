//! `chaos shrink` in the simulator.

use std::fs;

use serde_json::Value;

use crate::runs::{Scratch, printed};

/// Without a leader for longer than the check allows, the only fault that matters is the one that kills it.
#[test]
fn shrink_finds_the_fault_that_causes_the_failure() {
    let scratch = Scratch::new();
    let scenario = "name: slow\nduration: 9s\nworkload: { rate: 40/s }\nchecks: { recovers_within: 50ms }\nfaults:\n\
        - latency: { target: all, delay: 2ms, at: 1s, for: 500ms, every: 1s, times: 3 }\n\
        - kill: { target: leader, at: 5s, for: 1s }\n";
    scratch.ends(scenario, &["--engine", "sim", "--seed", "7"], 3);
    let output = scratch.command("shrink run --out small --json").output().unwrap();
    printed(&output, 0);
    let result: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(result["unfinished"], Value::Null, "{result}");
    let (recorded, smallest) = (&result["recorded"], &result["smallest"]);
    assert_eq!([&recorded["faults"], &smallest["faults"]], [4, 1], "{result}");
    assert!(smallest["duration"].as_u64() < recorded["duration"].as_u64(), "{result}");
    let shows = &smallest["shows"];
    assert_eq!([&shows["shown"], &shows["runs"]], [1, 1], "a run with the same seed is no second sample");
    let scenario = fs::read_to_string(scratch.path("small/scenario.yaml")).unwrap();
    assert!(scenario.contains("kill") && !scenario.contains("latency"), "{scenario}");
    assert!(scratch.path("small/example/report.html").exists() && !scratch.path("small/tries").exists());
}
