//! The simulator on the command line.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use serde_json::Value;

const SCENARIO: &str = "name: short\nduration: 8s\nworkload: { rate: 100/s }\nchecks: { recovers_within: 4s }\nfaults:\n\
                        - kill: { target: leader, at: 1s, for: 500ms }\n";

fn chaos(folder: &Path, arguments: &str) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_chaos"));
    command.args(arguments.split(' ')).current_dir(folder);
    command.output().unwrap()
}

fn folder() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("short.yaml"), SCENARIO).unwrap();
    folder
}

#[test]
fn a_seed_gives_the_same_run_with_any_number_of_threads() {
    let folder = folder();
    let sweep = |runs: &str| {
        let arguments = format!("run --engine sim short.yaml --seed 7 {runs} --json");
        let output = chaos(folder.path(), &arguments);
        assert_eq!(output.status.code(), Some(0), "{output:?}");
        let mut summary: Value = serde_json::from_slice(&output.stdout).unwrap();
        summary.as_object_mut().unwrap().remove("took");
        summary
    };
    let summary = sweep("--repeat 6 --count-only --jobs 1");
    assert_eq!(summary, sweep("--seeds 6 --jobs 3"));
    assert_eq!((&summary["seeds"], &summary["outcomes"]["pass"]), (&6.into(), &6.into()), "{summary}");
    assert!(summary["reached"]["reigns"].as_u64().unwrap() >= 12, "{summary}");
}

/// Without a leader for longer than the check allows, the only fault that matters is the one that kills it.
#[test]
fn shrink_finds_the_fault_that_causes_the_failure() {
    let folder = folder();
    let scenario = "name: slow\nduration: 9s\nworkload: { rate: 40/s }\nchecks: { recovers_within: 50ms }\nfaults:\n\
                    - latency: { target: all, delay: 2ms, at: 1s, for: 500ms, every: 1s, times: 3 }\n\
                    - kill: { target: leader, at: 5s, for: 1s }\n";
    fs::write(folder.path().join("slow.yaml"), scenario).unwrap();
    let output = chaos(folder.path(), "run --engine sim slow.yaml --seed 7 --out run");
    assert_eq!(output.status.code(), Some(3), "{output:?}");
    let output = chaos(folder.path(), "shrink run --out small --json");
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    let result: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(result["unfinished"], Value::Null, "{result}");
    let (recorded, smallest) = (&result["recorded"], &result["smallest"]);
    assert_eq!((&recorded["faults"], &smallest["faults"]), (&4.into(), &1.into()), "{result}");
    assert!(smallest["duration"].as_u64() < recorded["duration"].as_u64(), "{result}");
    assert_eq!(
        (&smallest["shows"]["shown"], &smallest["shows"]["runs"]),
        (&1.into(), &1.into()),
        "a simulated run with the same seed is no second sample"
    );
    let scenario = fs::read_to_string(folder.path().join("small/scenario.yaml")).unwrap();
    assert!(scenario.contains("kill") && !scenario.contains("latency"), "{scenario}");
    assert!(folder.path().join("small/example/report.html").exists());
    assert!(!folder.path().join("small/tries").exists());
}

#[test]
fn a_simulated_run_is_recorded_and_can_be_replayed() {
    let folder = folder();
    let output = chaos(folder.path(), "run --engine sim short.yaml --seed 7 --out run");
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    let printed = String::from_utf8(output.stdout).unwrap();
    let is_error =
        |line: &&str| line.starts_with("  most frequent error (") || line.starts_with("  further error (");
    let lines: Vec<&str> = printed.lines().filter(|line| !is_error(line)).collect();
    let expected = [
        "PASS  none of ",
        "  all ",
        "  load:   ",
        "  faults: 1 of 1 took effect; highest cost: ",
        "  rerun:  ",
        "  page:   run/report.html",
    ];
    assert_eq!(lines.len(), expected.len(), "{printed}");
    for (line, begin) in lines.iter().zip(expected) {
        assert!(line.starts_with(begin), "{begin:?} is missing from:\n{printed}");
    }
    let read = |run: &str| fs::read_to_string(folder.path().join(run).join("history.jsonl")).unwrap();
    let page = fs::read_to_string(folder.path().join("run/report.html")).unwrap();
    assert!(page.contains("id=\"faults-lane\"") && folder.path().join("run/messages.json").exists());
    assert!(page.contains(concat!("on raft ", env!("CARGO_PKG_VERSION"), ", simulated")));
    let output = chaos(folder.path(), "replay run --out again --verbose");
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    assert!(read("run") == read("again"), "the histories differ");
    let printed = String::from_utf8(output.stdout).unwrap();
    assert!(
        printed.contains("\n  chaos run short, ") && printed.contains("\n  #1 kill leader "),
        "{printed}"
    );
}

/// GitHub drops a summary of more than 1 MiB, also the part that was there before.
#[test]
fn a_full_summary_on_github_stays_as_it_is() {
    let folder = folder();
    let summary = folder.path().join("summary.md");
    let full = "x".repeat((1 << 20) - 20);
    fs::write(&summary, &full).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_chaos"));
    let arguments = "run --engine sim short.yaml --seed 7 --out run";
    command.args(arguments.split(' ')).current_dir(folder.path());
    let output = command.env("GITHUB_STEP_SUMMARY", &summary).output().unwrap();
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    let printed = String::from_utf8(output.stderr).unwrap();
    assert!(printed.contains("the summary of this step"), "{printed}");
    assert!(fs::read_to_string(&summary).unwrap() == full);
}

#[test]
fn options_that_the_engine_does_not_support_are_rejected_before_any_run() {
    let folder = folder();
    for (arguments, expected) in [
        ("run short.yaml --seeds 5", "--engine sim"),
        ("run short.yaml --count-only", "--engine sim"),
        ("run short.yaml --repeat 1001", "at most 1000"),
        ("run short.yaml --engine sim --node-arg=x", "--node-arg"),
        ("run short.yaml --engine sim --target etcd", "etcd"),
    ] {
        let output = chaos(folder.path(), arguments);
        let printed = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(2), "{printed}");
        assert!(printed.contains(expected), "{printed}");
    }
}

#[test]
fn settings_that_the_simulator_would_ignore_are_refused() {
    let folder = folder();
    let scenario = "name: a\nduration: 5s\ncluster: { with: { snapshot-rate: 0 } }\n";
    fs::write(folder.path().join("a.yaml"), scenario).unwrap();
    let output = chaos(folder.path(), "run --engine sim a.yaml");
    assert!(crate::runs::printed(&output, 2).contains("under `with`"));
}

/// With this seed, a follower acknowledges older entries after it has installed a snapshot, and gets another one.
#[test]
fn a_second_snapshot_is_no_violation_if_the_leader_has_kept_its_log() {
    let output = chaos(folder().path(), "run --engine sim disk-stall --seed 1960186755");
    assert_eq!(output.status.code(), Some(0), "{output:?}");
}

#[test]
fn the_timeline_marks_the_outage_that_the_verdict_names() {
    let folder = folder();
    let scenario = "name: late\nduration: 5s\nworkload: { rate: 300/s }\nchecks: { recovers_within: 20ms }\n\
                    faults: [kill: { target: leader, at: 2s, for: 1s }]\n";
    fs::write(folder.path().join("late.yaml"), scenario).unwrap();
    let output = chaos(folder.path(), "run --engine sim late.yaml --seed 7 --out run");
    assert_eq!(output.status.code(), Some(3), "{output:?}");
    let read = |name: &str| fs::read_to_string(folder.path().join("run").join(name)).unwrap();
    let periods: serde_json::Value = serde_json::from_str(&read("finding-periods.json")).unwrap();
    let outage = &periods["checks"]["recovers_within"][0];
    let [from, until] = ["from", "until"].map(|end| outage[end].as_f64().unwrap() / 1e9);
    assert!(read("verdict.json").contains(&format!("acknowledged for {:.2} s ", until - from)));
    assert!(read("report.html").contains("waited from 2."));
}
