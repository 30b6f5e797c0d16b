//! `chaos hunt` in the simulator: a find becomes a scenario that repeats it, every end leaves a record and a page, and a stopped hunt goes on.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;

use crate::runs::{Scratch, await_find, chaos, code_of_sound_hunt, printed};

fn record(folder: &Path) -> Value {
    assert!(folder.join("hunt.html").is_file());
    serde_json::from_slice(&fs::read(folder.join("hunt.json")).unwrap()).unwrap()
}

#[test]
fn a_find_becomes_a_scenario_that_repeats_it_without_the_generator() {
    let scratch = Scratch::new();
    let out = scratch.out();
    let mut hunt = chaos(&["hunt", "--engine", "sim", "--seed", "1", "--jobs", "1", "--fail-fast", "--json"]);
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
fn a_mistyped_planted_bug_is_refused_before_a_run() {
    let scratch = Scratch::new();
    for (names, advice) in [("M01,m37", "did you mean `M37`?"), ("stale-reads", "MUTANTS.md")] {
        let mut run = chaos(&["run", "leader-kill", "--engine", "sim", "--out"]);
        let output = run.arg(scratch.out()).env("WHITEWATER_MUTANT", names).output().unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{error}");
        assert!(error.contains(advice) && !scratch.out().exists(), "{error}");
    }
}

#[test]
fn an_interrupted_hunt_leaves_its_page_and_is_no_pass() {
    let scratch = Scratch::new();
    let mut hunt = chaos(&["hunt", "--engine", "sim", "--seed", "1", "--jobs", "1", "--out"]);
    hunt.arg(scratch.out()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut hunt = hunt.spawn().unwrap();
    let mut lines = BufReader::new(hunt.stderr.take().unwrap()).lines();
    assert!(lines.next().unwrap().unwrap().starts_with("hunting in raft"));
    kill(Pid::from_raw(hunt.id() as i32), Signal::SIGINT).unwrap();
    let summary = printed(&hunt.wait_with_output().unwrap(), 130);
    assert!(summary.starts_with("INTERRUPTED"), "{summary}");
    assert_eq!(record(&scratch.out())["end"], "interrupted");
}

#[test]
fn a_hunt_that_was_killed_keeps_its_find_and_shrinks_it_when_it_is_resumed() {
    let scratch = Scratch::new();
    let out = scratch.out();
    let hunt = |more: &[&str]| -> Command {
        let mut hunt = chaos(&["hunt", "--engine", "sim", "--seed", "1", "--shard", "1/2", "--fail-fast"]);
        hunt.args(["--jobs", "1", "--shrink-for", "2s", "--out"]).arg(&out).args(more);
        hunt.env("WHITEWATER_MUTANT", "M37").current_dir(scratch.folder.path());
        hunt
    };
    let mut first = hunt(&["--resume"]).stderr(Stdio::null()).spawn().unwrap();
    await_find(&mut first, &out);
    kill(Pid::from_raw(first.id() as i32), Signal::SIGSTOP).unwrap();
    let while_running = hunt(&["--resume"]).output().unwrap();
    first.kill().unwrap();
    first.wait().unwrap();
    assert!(printed(&while_running, 2).contains("is still running"));
    let killed = record(&out);
    fs::create_dir(out.join("runs/999")).unwrap();

    assert!(printed(&hunt(&[]).output().unwrap(), 2).contains("add --resume"));
    let refusal = printed(&hunt(&["--resume", "--strict"]).output().unwrap(), 2);
    assert!(refusal.contains("--strict instead of no --strict"), "{refusal}");

    let mut again = hunt(&["--resume", "--junit", "junit.xml"]);
    printed(&again.env("GITHUB_STEP_SUMMARY", "job.md").output().unwrap(), 1);
    let resumed = record(&out);
    assert_eq!((&resumed["runs"], &resumed["outcomes"]), (&killed["runs"], &killed["outcomes"]));
    assert_eq!(resumed["checkpoint"]["to_shrink"], Value::Array(Vec::new()));
    let why = &resumed["finds"][0]["reproduction"]["why"];
    assert!(why != "pending" && why != "error", "{why}");
    assert!(!out.join("runs/999").exists());
    let read = |file| fs::read_to_string(scratch.folder.path().join(file)).unwrap();
    assert!(read("junit.xml").contains("<failure"));
    assert!(read("job.md").starts_with("### hunt in raft, shard 1/2: violation"));
}

#[test]
fn another_violation_that_a_search_has_kept_becomes_a_find() {
    let scratch = Scratch::new();
    let out = scratch.out();
    let hunt = || {
        let mut hunt = chaos(&["hunt", "--engine", "sim", "--seed", "1", "--jobs", "1", "--fail-fast"]);
        hunt.args(["--shrink-for", "2s", "--resume", "--out"]).arg(&out);
        printed(&hunt.env("WHITEWATER_MUTANT", "M37").output().unwrap(), 1);
        record(&out)
    };
    // As if the hunt was killed while it shrank a find of another check, after a try with this violation.
    let mut killed = hunt();
    let find = killed["finds"][0].clone();
    let [run, check] = ["folder", "check"].map(|field| find[field].as_str().unwrap());
    let kept = out.join(run.replace("runs", "shrunk") + "-integrity/other-violations");
    fs::create_dir_all(&kept).unwrap();
    assert!(Command::new("cp").arg("-r").args([out.join(run), kept.join(check)]).status().unwrap().success());
    killed["finds"][0]["check"] = "integrity".into();
    killed["checkpoint"]["to_shrink"] = [run].into();
    killed["checkpoint"]["shrinking"] = 0.into();
    fs::write(out.join("hunt.json"), killed.to_string()).unwrap();

    let (resumed, folder) = (hunt(), format!("{run}-{check}"));
    assert_eq!(resumed["finds"][1]["check"], check);
    assert_eq!(resumed["finds"][1]["folder"], folder);
    assert!(out.join(folder).join("report.html").is_file() && !kept.exists());
    assert_eq!(resumed["outcomes"], killed["outcomes"], "a try is not counted");
}

/// The seed, the outcome and the number of operations of each run.
fn runs_of(hunt: &Value) -> Vec<[&Value; 3]> {
    let runs = hunt["runs"].as_array().unwrap().iter();
    runs.map(|run| [&run["seed"], &run["outcome"], &run["acknowledged"]]).collect()
}

#[test]
#[ignore = "takes about a minute"]
fn slow_a_hunt_that_is_stopped_again_and_again_has_the_runs_of_one_that_is_not() {
    let scratch = Scratch::new();
    let (stopped, whole) = (scratch.out(), scratch.folder.path().join("whole"));
    let hunt = |out: &Path| {
        let mut hunt =
            chaos(&["hunt", "--engine", "sim", "--for", "25s", "--jobs", "2", "--seed", "1", "--resume"]);
        hunt.args(["--shard", "0/3", "--out"]).arg(out);
        hunt
    };
    let mut saved = 0;
    for signal in [Signal::SIGKILL, Signal::SIGTERM] {
        let mut running = hunt(&stopped).stdout(Stdio::null()).spawn().unwrap();
        let duration =
            || stopped.join("hunt.html").exists().then(|| record(&stopped)["duration"].as_u64().unwrap());
        // The record is saved every five seconds.
        while duration() < Some(saved + 4_000_000_000) {
            assert_eq!(running.try_wait().unwrap(), None);
            std::thread::sleep(Duration::from_millis(50));
        }
        kill(Pid::from_raw(running.id() as i32), signal).unwrap();
        running.wait().unwrap();
        saved = duration().unwrap();
    }
    for out in [&stopped, &whole] {
        let output = hunt(out).output().unwrap();
        let hunt = record(out);
        assert_eq!(output.status.code(), Some(code_of_sound_hunt(&hunt)), "{output:?}");
        assert!(runs_of(&hunt).iter().all(|run| run[1] == "pass"), "{output:?}");
    }
    let (stopped, whole) = (record(&stopped), record(&whole));
    assert_eq!((&stopped["end"], &stopped["resumed"]), (&"time".into(), &2.into()));
    let (ours, theirs) = (runs_of(&stopped), runs_of(&whole));
    assert_eq!(*ours[0][0], 2_000_000_000_001_u64);
    assert!(ours.iter().zip(&theirs).all(|(a, b)| a == b), "{ours:?}\n{theirs:?}");
    let counted = stopped["outcomes"].as_object().unwrap().values();
    let counted: u64 = counted.map(|runs| runs.as_u64().unwrap()).sum();
    assert_eq!(stopped["checkpoint"]["started_runs"], counted);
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
        (&["--shard", "5/4"], "there is no shard 5 of 4"),
    ] {
        let output = chaos(&["hunt", "--out"]).arg(scratch.out()).args(options).output().unwrap();
        let error = printed(&output, 2);
        assert!(error.contains(why), "{error}");
        assert!(!scratch.out().exists());
    }
}
