//! `chaos hunt` in the simulator: a find becomes a scenario that repeats it, every end leaves a record and a page, and a stopped hunt goes on.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use nix::sys::signal::Signal;
use serde_json::Value;

use crate::runs::{Scratch, assert_has, await_find, chaos, code_of_sound_hunt, end, printed, signal};

fn record(folder: &Path) -> Value {
    assert!(folder.join("hunt.html").is_file());
    serde_json::from_slice(&fs::read(folder.join("hunt.json")).unwrap()).unwrap()
}

/// A hunt that ends at its first find of a planted bug.
fn hunt_for_bug(scratch: &Scratch, flags: &str) -> Command {
    let line = format!("hunt --engine sim --seed 1 --jobs 1 --fail-fast --shrink-for 1s {flags} --out");
    let mut hunt = scratch.command(&line);
    hunt.arg(scratch.out()).env("WHITEWATER_MUTANT", "M37");
    hunt
}

#[test]
fn a_find_becomes_a_scenario_that_repeats_it_without_the_generator() {
    let scratch = Scratch::new();
    let out = scratch.out();
    let output = hunt_for_bug(&scratch, "--json").output().unwrap();
    printed(&output, 1);
    let (hunt, shown) = (record(&out), serde_json::from_slice::<Value>(&output.stdout).unwrap());
    assert_eq!(shown["finds"], hunt["finds"]);
    assert_eq!((&hunt["schema"], &hunt["end"]), (&1.into(), &"first-find".into()));
    let find = &hunt["finds"][0];
    let run = out.join(find["folder"].as_str().unwrap());
    assert!(run.join("report.html").is_file());

    // On a busy machine, the time may not suffice to shrink the scenario.
    let scenario = find["reproduction"]["scenario"].as_str();
    let scenario = scenario.map_or_else(|| run.join("scenario.yaml"), |file| out.join(file));
    let text = fs::read_to_string(&scenario).unwrap();
    assert!(text.contains("steps:") && !text.contains("episodes: 3"), "{text}");
    let mut again = scratch.command("run --engine sim --out again");
    let shown = printed(&again.arg(&scenario).env("WHITEWATER_MUTANT", "M37").output().unwrap(), 1);
    assert_has(&shown, &["env WHITEWATER_MUTANT=M37 "]);
    let replayed = scratch.command("replay again").output().unwrap();
    assert_has(&String::from_utf8_lossy(&replayed.stderr), &["recorded with WHITEWATER_MUTANT=M37"]);

    another_violation_that_a_search_has_kept_becomes_a_find(&scratch);
}

/// Resumes a hunt as if it was killed while it shrank a find of another check, after a try with the violation that it has found.
fn another_violation_that_a_search_has_kept_becomes_a_find(scratch: &Scratch) {
    let out = scratch.out();
    let mut killed = record(&out);
    let find = killed["finds"][0].clone();
    let [run, check] = ["folder", "check"].map(|field| find[field].as_str().unwrap());
    let kept = out.join(run.replace("runs", "shrunk") + "-integrity/other-violations");
    fs::create_dir_all(&kept).unwrap();
    assert!(Command::new("cp").arg("-r").args([out.join(run), kept.join(check)]).status().unwrap().success());
    killed["finds"][0]["check"] = "integrity".into();
    killed["checkpoint"]["to_shrink"] = [run].into();
    killed["checkpoint"]["shrinking"] = 0.into();
    fs::write(out.join("hunt.json"), killed.to_string()).unwrap();

    printed(&hunt_for_bug(scratch, "--resume").output().unwrap(), 1);
    let (resumed, folder) = (record(&out), format!("{run}-{check}"));
    assert_eq!(resumed["finds"][1]["check"], check);
    assert_eq!(resumed["finds"][1]["folder"], folder);
    assert!(out.join(folder).join("report.html").is_file() && !kept.exists());
    assert_eq!(resumed["outcomes"], killed["outcomes"], "a try is not counted");
}

/// Release d67d1d04 has written the record. The store cannot be found, so the next runs end the hunt with errors.
#[test]
fn a_stopped_hunt_of_an_earlier_release_is_resumed_with_its_find() {
    let (scratch, stored) = (Scratch::new(), include_str!("fixtures/d67d1d04/hunt/hunt.json"));
    fs::write(scratch.path("hunt.json"), stored).unwrap();
    let mut hunt = scratch.command("hunt --target etcd --seed 1 --for 10m --jobs 1 --out . --resume");
    let said = printed(&hunt.env("PATH", "/nowhere").output().unwrap(), 1);
    assert_has(&said, &["apt-get install etcd-server"]);
    let (before, after) = (serde_json::from_str::<Value>(stored).unwrap(), record(scratch.folder.path()));
    assert_eq!([&after["resumed"], &after["runs"][1]["seed"]], [1, 2]);
    for field in
        "/seed /generator /runs/0/seed /runs/0/outcome /finds/0/check /episodes /acknowledged".split(' ')
    {
        assert_eq!(after.pointer(field).unwrap(), before.pointer(field).unwrap(), "{field}");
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
    signal(&hunt, Signal::SIGINT);
    let summary = printed(&hunt.wait_with_output().unwrap(), 130);
    assert!(summary.starts_with("INTERRUPTED"), "{summary}");
    assert_eq!(record(&scratch.out())["end"], "interrupted");
}

#[test]
fn a_hunt_that_was_killed_keeps_its_find_and_shrinks_it_when_it_is_resumed() {
    let scratch = Scratch::new();
    let out = scratch.out();
    let hunt = |flags: &str| hunt_for_bug(&scratch, &format!("--shard 1/2 {flags}"));
    let mut first = hunt("--resume").stderr(Stdio::null()).spawn().unwrap();
    await_find(&mut first, &out);
    signal(&first, Signal::SIGSTOP);
    let while_running = hunt("--resume").output().unwrap();
    first.kill().unwrap();
    first.wait().unwrap();
    assert!(printed(&while_running, 2).contains("is still running"));
    let killed = record(&out);
    fs::create_dir(out.join("runs/999")).unwrap();

    assert!(printed(&hunt("").output().unwrap(), 2).contains("add --resume"));
    let refusal = printed(&hunt("--resume --strict").output().unwrap(), 2);
    assert!(refusal.contains("--strict instead of no --strict"), "{refusal}");

    let mut again = hunt("--resume --junit junit.xml");
    printed(&again.env("GITHUB_STEP_SUMMARY", "job.md").output().unwrap(), 1);
    let resumed = record(&out);
    assert_eq!((&resumed["runs"], &resumed["outcomes"]), (&killed["runs"], &killed["outcomes"]));
    assert_eq!(resumed["checkpoint"]["to_shrink"], Value::Array(Vec::new()));
    let why = &resumed["finds"][0]["reproduction"]["why"];
    assert!(why != "pending" && why != "error", "{why}");
    assert!(!out.join("runs/999").exists());
    let read = |file| fs::read_to_string(scratch.folder.path().join(file)).unwrap();
    assert!(read("junit.xml").contains("<failure"));
    let summary = read("job.md");
    let heading = summary.lines().next().unwrap();
    assert_eq!(heading, concat!("### hunt on raft ", env!("CARGO_PKG_VERSION"), ", simulated: violation"));
    assert_has(&summary, &["**shard:** 1/2"]);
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
        end(running, signal);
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
