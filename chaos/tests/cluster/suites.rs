//! Suites of runs, and `replay` and `shrink` for a run that failed, on real processes.

use std::fs;
use std::path::PathBuf;
use std::process::Output;

use record::{Outcome, RunFolder, Suite};
use scenario::Scenario;
use serde_json::Value;

use crate::runs::{Scratch, assert_has, chaos, printed, text};

fn lines(output: &Output) -> Vec<Value> {
    let text = text(&output.stdout);
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[test]
#[ignore = "needs time"]
fn slow_a_run_that_decides_nothing_beside_another_is_repeated_alone_and_results_keep_their_order() {
    let scratch = Scratch::new();
    let scenarios = scratch.path("nightly");
    fs::create_dir(&scenarios).unwrap();
    for (name, least) in [("first", 100_000), ("second", 1)] {
        let text = format!(
            "name: {name}\nduration: 4s\nworkload: {{ rate: 50/s, watches: 0, scans: 0, sessions: 0 }}\n\
             checks: {{ recovers_within: false, converges: 60s, min_acknowledged: {least} }}\n"
        );
        fs::write(scenarios.join(name).with_extension("yaml"), text).unwrap();
    }
    printed(&scratch.run(scenarios.to_str().unwrap(), &["--jobs", "2"]), 4);
    let suite = Suite::read(&scratch.out()).unwrap().unwrap();
    let runs = suite.runs.iter().map(|run| (run.scenario.as_str(), run.outcome));
    assert_eq!(Vec::from_iter(runs), [("first", Outcome::Inconclusive), ("second", Outcome::Pass)]);
    assert!(suite.runs[0].reason.contains("repeated alone"), "{suite:?}");
    for folder in ["first", "first.beside-others"] {
        assert!(scratch.out().join(folder).join("verdict.json").is_file());
    }
    scratch.wait_until_gone();
}

/// Runs a store that acknowledges writes before a majority has them. Only one of the two faults in the scenario
/// reveals that. With so many keys, no client notices before a sample does, so that every run ends with the same check.
fn run_with_violation(scratch: &Scratch) -> String {
    let scenario = "name: planted\nduration: 20s\nworkload: { mix: { put: 1 }, rate: 100/s, keys: 1000000 }\nfaults:\n\
        - partition: { shape: isolate, target: leader, at: 1s, for: 2s, every: 4s, times: 3 }\n\
        - latency: { target: all, delay: 5ms, at: 1s, for: 2s }\n";
    let said = scratch.ends(scenario, &["--seed", "3", "--node-arg=--mutant=M45"], 1);
    let out = scratch.out().display().to_string();
    assert_has(
        &said,
        &[&format!("replay {out}"), &format!("shrink {out}"), "with the data of the paused nodes"],
    );
    out
}

#[test]
#[ignore = "needs time"]
fn slow_a_violation_is_reproduced_by_replay_and_by_shrink() {
    let scratch = Scratch::new();
    let run = run_with_violation(&scratch);
    let folder = |name: &str| scratch.path(name);

    let out = folder("again").display().to_string();
    // A run ends with its first violation, and which check is the first may differ.
    let output = chaos(&["replay", &run, "--times", "3", "--out", &out, "--json"]).output().unwrap();
    printed(&output, 1);
    assert_eq!(lines(&output)[0]["seed"], 3);
    let last = lines(&output).pop().unwrap();
    assert_eq!(last["found"]["outcome"], "violation");
    assert_eq!(last["again"]["runs"], 3);
    assert!(last["again"]["shown"].as_u64() > Some(0), "{last}");
    let manifest = |path: PathBuf| RunFolder::open(path).unwrap().read_manifest().unwrap().unwrap();

    let out = folder("small").display().to_string();
    let output = chaos(&["shrink", &run, "--out", &out, "--tries", "3", "--budget", "60s", "--json"])
        .output()
        .unwrap();
    printed(&output, 0);
    let result = lines(&output).pop().unwrap();
    let smallest = Scenario::load(&folder("small").join("scenario.yaml")).unwrap();
    // How far the scenario shrinks within the budget depends on the machine, so `shrink_finds_the_fault_that_causes_the_failure` asserts
    // that in the simulator. Here, the result is the scenario that was written, and what was measured has reproduced the failure.
    assert_eq!(result["smallest"]["faults"], smallest.expand().len(), "{result}");
    assert_eq!(result["smallest"]["duration"], smallest.duration.0.as_nanos() as u64, "{result}");
    let shows = &result["smallest"]["shows"];
    assert!(shows["shown"].as_u64() > Some(0) || shows["runs"] == 0, "{result}");
    let command: Vec<&str> = result["command"].as_array().unwrap().iter().filter_map(Value::as_str).collect();
    assert!(command.contains(&"--node-arg=--mutant=M45"), "{command:?}");
    let example = folder("small").join("example");
    assert!(example.join("nodes/n1/data").is_dir() && !folder("small").join("tries").exists());
    assert_eq!(
        manifest(example).command[2],
        folder("small").join("example/scenario.yaml").display().to_string()
    );
    scratch.wait_until_gone();
}
