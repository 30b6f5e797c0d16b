//! What a run waits for, and what it does not wait for twice.

use std::process::{Command, Stdio};
use std::time::Duration;

use nix::sys::signal::Signal;
use record::{CheckName, CheckStatus, Hunt, Outcome, Reproduction, RunFolder, Verdict};

use super::Variant;
use crate::runs::{Scratch, await_find, chaos, printed, signal, without_deadlines};

const RESTART: &str = "name: restart\nduration: 60s\nfailover_time: 500ms\nworkload: { rate: 60/s, keys: 2, fresh_keys: 50% }\n\
                       episodes: [{ name: restart, steps: [kill: { target: n2, for: 100ms }] }]\n";

#[test]
#[ignore = "needs time"]
fn slow_a_node_that_has_missed_its_deadline_is_accused_without_a_second_wait() {
    let scratch = Scratch::new();
    let file = Variant::tiny().write(scratch.folder.path());
    let scenario = format!("{RESTART}checks: {{ recovers_within: 10s, converges: 10s }}");
    let shown = scratch.ends(&scenario, &["--target", &file, "--with", "bugs=closed"], 3);
    // After a stall of the machine, the node gets its time again.
    let facts = scratch.read("facts.json");
    let facts: serde_json::Value = serde_json::from_str(&facts).unwrap();
    let has_stalled = !facts["observed"]["stalls"].as_array().unwrap().is_empty();
    assert!(
        has_stalled || scratch.verdict().reason.contains("n2 had missed its deadline during the load"),
        "{shown}"
    );
    assert_eq!(scratch.status_of("serves_again"), CheckStatus::Liveness);
    assert_eq!(scratch.status_of("lost_writes"), CheckStatus::Pass);
}

#[test]
#[ignore = "needs time"]
fn slow_a_node_that_has_crashed_is_not_awaited() {
    // Each pause lasts beyond the exit of n1.
    for faults in [
        "duration: 60s\nepisodes: [{ name: restart, times: 20, steps: [kill: { id: down, target: n1, for: 100ms }, \
         pause: { target: n2, after: down, for: 4s }] }]",
        "duration: 7s\nfaults: [kill: { target: n1, at: 1s, for: 100ms }, pause: { target: n2, at: 2s, for: 4s }]",
    ] {
        let scratch = Scratch::new();
        let file = Variant::tiny().write(scratch.folder.path());
        let scenario = format!(
            "name: crash\nfailover_time: 500ms\nworkload: {{ rate: 60/s, keys: 2, fresh_keys: 50% }}\n\
             checks: {{ recovers_within: 2m, converges: 2m }}\n{faults}"
        );
        let shown = scratch.ends(&scenario, &["--target", &file, "--with", "bugs=aborts"], 3);
        assert!(scratch.verdict().reason.contains("n1 had exited during the load"), "{shown}");
        let mut waits = scratch.record().read_episodes().unwrap().waits;
        waits.retain(|wait| Duration::from_nanos(wait.until - wait.from) >= Duration::from_mins(2));
        assert_eq!(waits, [], "{shown}");
        assert_eq!(scratch.status_of("no_crashes"), CheckStatus::Liveness);
        assert_eq!(scratch.status_of("serves_again"), CheckStatus::Liveness);
        assert_eq!(scratch.status_of("converges"), CheckStatus::Pass);
        assert_eq!(scratch.status_of("lost_writes"), CheckStatus::Pass);
    }
}

#[test]
fn a_run_whose_only_node_has_crashed_ends_at_once_with_or_without_later_faults() {
    for later in ["", ", pause: { target: n1, at: 90s, for: 1s }"] {
        let scratch = Scratch::new();
        let file = Variant::tiny().write(scratch.folder.path());
        let scenario = format!(
            "name: crash\nduration: 100s\ncluster: {{ nodes: 1 }}\nworkload: {{ rate: 60/s, keys: 2, fresh_keys: 50% }}\n\
             faults: [kill: {{ target: n1, at: 1s, for: 100ms }}{later}]"
        );
        let shown = scratch.ends(&scenario, &["--target", &file, "--with", "bugs=aborts"], 3);
        assert_eq!(scratch.status_of("no_crashes"), CheckStatus::Liveness);
        let last = scratch.history().last().unwrap().time;
        assert!(Duration::from_nanos(last) < Duration::from_secs(90), "the load has gone on: {shown}");
    }
}

#[test]
fn a_crash_while_the_failover_time_is_measured_accuses_the_store() {
    let scratch = Scratch::new();
    let start = r#"  command: [sh, -c, 'test ! -e "$0" || { echo panic: stale lock; exit 2; }; touch "$0"; exec "$@"', '{folder}/lock', python3,"#;
    let file = Variant::tiny().replace("  command: [python3,", start).write(scratch.folder.path());
    let scenario = "name: crash\nduration: 60s\ncluster: { nodes: 1 }\nepisodes: [{ name: a, steps: [pause: { target: n1, for: 1T }] }]";
    let shown = scratch.ends(scenario, &["--target", &file], 3);
    assert!(shown.contains("panic: stale lock"), "{shown}");
    assert_eq!(scratch.status_of("no_crashes"), CheckStatus::Liveness);
}

#[test]
#[ignore = "needs time"]
fn slow_a_sound_store_passes_on_a_fast_clock_and_the_verdict_names_that() {
    let scratch = Scratch::new();
    let file = Variant::tiny().write(scratch.folder.path());
    let scenario = format!("{RESTART}clock_rate: 6");
    let shown = scratch.ends(&scenario, &["--target", &file, "--with", "election=6"], 0);
    assert!(shown.contains("ran 6 times as fast") && !shown.contains("had missed"), "{shown}");
}

#[test]
#[ignore = "needs time"]
fn slow_a_thin_load_on_the_reference_store_goes_on_until_it_can_have_a_verdict() {
    let scratch = Scratch::new();
    // As planned, it has 4 operations before the fault, and 60 in all.
    let scenario = "name: thin\nduration: 1500ms\nworkload: { rate: 40/s, fresh_keys: 50% }\n\
                    faults: [kill: { target: n2, at: 100ms, for: 900ms }]";
    scratch.ends(&without_deadlines(scenario), &[], 0);
}

/// A hunt from seed 1 in clusters of three nodes, which writes to the output directory of `scratch`.
fn hunt(scratch: &Scratch, store: Variant, arguments: &[&str]) -> Command {
    let file = store.and("episodes: { nodes: [3] }").write(scratch.folder.path());
    let mut hunt = chaos(&["hunt", "--target", &file, "--seed", "1"]);
    hunt.args(arguments).arg("--out").arg(scratch.out());
    hunt
}

fn record(scratch: &Scratch) -> Hunt {
    Hunt::read(&scratch.out()).unwrap().unwrap()
}

#[test]
#[ignore = "needs time"]
fn slow_a_hunt_does_not_count_a_later_cluster_that_is_still_starting_at_its_end() {
    let scratch = Scratch::new();
    let start = r#"  starts_within: 10m
  command: [sh, -c, 'case "$*" in */runs/2/*) touch "$0"; sleep 600;; esac; exec "$@"', '{here}/hangs', python3,"#;
    let store = Variant::tiny().replace("  command: [python3,", start);
    let output = hunt(&scratch, store, &["--for", "30s", "--jobs", "2"]).output().unwrap();
    assert!(scratch.path("store/hangs").exists(), "{output:?}");
    let runs = record(&scratch).runs;
    assert!(!runs.is_empty(), "{output:?}");
    assert!(runs.iter().all(|run| run.number != 2 && run.outcome == Outcome::Pass), "{runs:#?}");
    assert!(!scratch.out().join("runs/2").exists());
    scratch.wait_until_gone();
}

#[test]
#[ignore = "needs time"]
fn slow_a_hunt_repeats_a_missed_deadline_alone_and_keeps_both_runs() {
    let scratch = Scratch::new();
    let store = Variant::tiny().and("recovers_within: 10s");
    let arguments = ["--with=bugs=closed", "--jobs=2", "--fail-fast", "--shrink-for=0s"];
    let shown = printed(&hunt(&scratch, store, &arguments).output().unwrap(), 3);
    let alone = &record(&scratch).finds[0].folder;
    let first = alone.strip_suffix("-alone").expect(&shown);
    let verdict = std::fs::read_to_string(scratch.out().join(first).join("verdict.json")).unwrap();
    assert!(verdict.contains("other clusters ran on this machine too"), "{verdict}");
    scratch.wait_until_gone();
}

#[test]
#[ignore = "needs time"]
fn slow_a_hunt_tries_a_missed_deadline_from_a_fast_clock_on_the_real_one() {
    for jobs in ["--jobs=1", "--jobs=2"] {
        let scratch = Scratch::new();
        let store = Variant::tiny().and("recovers_within: 10s");
        let arguments = ["--with=bugs=closed", "--clock-rate=2", jobs, "--fail-fast", "--shrink-for=0s"];
        let shown = printed(&hunt(&scratch, store, &arguments).output().unwrap(), 3);
        let finds = record(&scratch).finds;
        let mut from_fast_clock = finds.iter().filter_map(|find| find.fast_clock.as_ref());
        assert!(from_fast_clock.any(|fast| fast.tries > 0), "{shown}");
        // A try that fails another check than its find becomes a find itself.
        let accusing = finds[0].on_real_clock().unwrap_or(&finds[0].folder);
        let scenario = std::fs::read_to_string(scratch.out().join(accusing).join("scenario.yaml")).unwrap();
        assert!(!scenario.contains("clock_rate"), "{shown}");
        let is_repeated = ["a try to reproduce a find", ", alone:"].map(|words| shown.contains(words));
        assert_eq!(is_repeated, [jobs == "--jobs=2"; 2], "{shown}");
        scratch.wait_until_gone();
    }
}

#[test]
#[ignore = "needs time"]
fn slow_the_first_find_of_a_hunt_is_shrunk_after_its_time_is_over() {
    let scratch = Scratch::new();
    let arguments = ["--with=bugs=local-reads", "--fail-fast", "--resume"];
    let hunt = || hunt(&scratch, Variant::tiny(), &arguments);
    let mut first = hunt().stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    await_find(&mut first, &scratch.out());
    signal(&first, Signal::SIGTERM);
    first.wait().unwrap();

    let mut stopped = record(&scratch);
    stopped.duration = 100 * stopped.planned;
    stopped.write(&scratch.out()).unwrap();
    let shown = printed(&hunt().output().unwrap(), 1);
    let Reproduction::Shrunk(shrunk) = &record(&scratch).finds[0].reproduction else {
        panic!("{shown}");
    };
    assert!(shrunk.example.is_some() && shrunk.runs == 0, "{shown}");
    scratch.wait_until_gone();
}

#[test]
#[ignore = "needs time"]
fn slow_shrinking_keeps_a_run_with_another_safety_violation() {
    let faults = "duration: 2s\nfaults: [kill: { target: all, at: 1s, for: 100ms }]";
    shrinking_keeps(faults, "bugs=forgets", Outcome::Violation);
}

#[test]
#[ignore = "needs time"]
fn slow_shrinking_keeps_a_run_with_a_crash() {
    // The pause lasts beyond the exit of n1.
    let faults = "duration: 7s\nfaults: [kill: { target: n1, at: 1s, for: 100ms }, pause: { target: n2, at: 2s, for: 4s }]";
    shrinking_keeps(faults, "bugs=aborts", Outcome::Liveness);
}

/// Shrinks a run that has this `outcome`, as if it had only missed a deadline.
fn shrinking_keeps(faults: &str, bugs: &str, outcome: Outcome) {
    let scratch = Scratch::new();
    let file = Variant::tiny().write(scratch.folder.path());
    let scenario = format!(
        "name: other\nworkload: {{ rate: 100/s, keys: 2, fresh_keys: 50% }}\n\
         checks: {{ recovers_within: false, converges: false }}\n{faults}"
    );
    scratch.ends(&scenario, &["--target", &file, "--with", bugs], outcome.exit_code().into());
    let verdict = Verdict {
        outcome: Outcome::Liveness,
        reason: String::new(),
        checks: vec![CheckName::RecoversWithin.check(CheckStatus::Liveness, String::new())],
    };
    scratch.record().write_verdict(&verdict).unwrap();

    let out = scratch.path("shrunk");
    let output = chaos(&["shrink", "--trust", "--tries", "1", "--out"]).args([&out, &scratch.out()]).output();
    let shown = printed(&output.unwrap(), 4);
    let kept = shown.lines().find_map(|line| line.split_once("is kept in ")).expect(&shown).1;
    let run = RunFolder::open(kept).unwrap();
    assert_eq!(run.read_verdict().unwrap().unwrap().outcome, outcome);
    assert_eq!(run.read_manifest().unwrap().unwrap().command[2], format!("{kept}/scenario.yaml"));
}
