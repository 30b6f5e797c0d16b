//! `--duration`, `--nodes` and `--rate` of `chaos run` and `chaos validate`.

use std::fs;

use record::RunFolder;
use scenario::{Pace, Scenario};

use crate::runs::{Scratch, chaos, printed};

const FLAGS: [&str; 6] = ["--duration", "4s", "--nodes", "5", "--rate", "150/s"];

#[test]
fn the_record_of_a_run_has_its_scale_and_repeats_it() {
    let scratch = Scratch::new();
    let file = scratch.write("name: a\nduration: 1m\nchecks: { min_acknowledged: 20000 }\n");
    let output = scratch.run(&file, &[&["--engine", "sim", "--seed", "1"], &FLAGS[..]].concat());
    let summary = printed(&output, 0);
    assert!(summary.contains(&FLAGS.join(" ")), "{summary}");
    let recorded = Scenario::load(&scratch.out().join("scenario.yaml")).unwrap();
    assert_eq!(
        (recorded.duration.0.as_secs(), *recorded.cluster.nodes, recorded.workload.pace()),
        (4, 5, Pace::Open(150.0))
    );
    let manifest = RunFolder::open(scratch.out()).unwrap().read_manifest().unwrap().unwrap();
    assert_eq!(manifest.nodes.len(), 5);

    let history = fs::read(scratch.out().join("history.jsonl")).unwrap();
    let out = scratch.out().display().to_string();
    let repeat: Vec<&str> = manifest.command[1..].iter().map(String::as_str).collect();
    for (name, arguments) in [("repeated", repeat), ("replayed", vec!["replay", &out])] {
        let again = scratch.folder.path().join(name);
        printed(&chaos(&arguments).arg("--out").arg(&again).output().unwrap(), 0);
        assert!(fs::read(again.join("history.jsonl")).unwrap() == history, "{name}");
    }
}

#[test]
fn drawn_episodes_and_sweeps_take_the_flags() {
    let arguments = ["run", "episodes", "--engine", "sim", "--seed", "1", "--seeds", "2", "--json"];
    let scratch = Scratch::new();
    let mut command =
        chaos(&[&arguments[..], &["--duration", "8s", "--nodes", "3", "--rate", "100"]].concat());
    let output = command.current_dir(scratch.folder.path()).output().unwrap();
    printed(&output, 0);
    let tally: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let per_second = tally["acknowledged"].as_f64().unwrap() / (tally["simulated"].as_f64().unwrap() / 1e9);
    assert!((10.0..110.0).contains(&per_second), "{tally}");
}

#[test]
fn a_scenario_that_does_not_fit_is_skipped_in_a_directory_and_refused_by_name() {
    let scratch = Scratch::new();
    let folder = scratch.folder.path();
    let late = scratch.write("name: late\nduration: 30s\nfaults: [kill: { target: n1, at: 9s, for: 1s }]\n");
    let validate =
        |path: &str, code| printed(&chaos(&["validate", path]).args(FLAGS).output().unwrap(), code);
    let error = validate(&late, 2);
    assert!(error.contains("this follows from `--duration 4s`"), "{error}");

    let path = folder.display().to_string();
    assert!(validate(&path, 2).contains("no scenario is left to run"));
    fs::write(folder.join("fits.yaml"), "name: fits\nduration: 30s\n").unwrap();
    let preview = validate(&path, 0);
    assert!(preview.contains("fits: 4 s on 5 nodes"), "{preview}");
    let skipped = format!("with {}, the fault ends at 10s, but the run lasts 4s", FLAGS.join(" "));
    assert!(preview.contains(&skipped), "{preview}");
    fs::write(folder.join("wrong.yaml"), "name: Wrong\nduration: 30s\n").unwrap();
    assert!(validate(&path, 2).contains("not a valid scenario name"));
}

#[test]
fn a_wrong_value_is_refused_with_its_flag() {
    for (flag, value, advice) in [
        ("--duration", "30", "has no unit"),
        ("--duration", "0s", "no length"),
        ("--nodes", "10", "1..=9"),
        ("--rate", "0", "from 0.001"),
        ("--rate", "2m", "to 1000000"),
        ("--rate", "5/min", "such as 400"),
    ] {
        for command in ["run", "validate"] {
            let error = printed(&chaos(&[command, "random-mix", flag, value]).output().unwrap(), 2);
            assert!(error.contains(flag) && error.contains(advice), "{error}");
        }
    }
    let error = printed(&chaos(&["run", "--gallery", "--nodes", "5"]).output().unwrap(), 2);
    assert!(error.contains("cannot be used with"), "{error}");
}
