//! A comparison does not pass a build that is worse, in whatever way; and it takes directories and writes Markdown.

use std::fs;
use std::path::Path;

use record::{
    Load, LoadVerdict, LoopKind, OperationLoad, OutcomeKind, OutcomeLoad, Percentiles, RunFolder,
    ThresholdResult, ThresholdUnit, ThresholdVerdict,
};
use tempfile::TempDir;

use crate::common::*;
use crate::compare::{ends, six, write_run};

/// A directory with six runs, each changed according to its number.
fn side(root: &Path, name: &str, change: impl Fn(usize, &mut Load)) -> String {
    let directory = root.join(name);
    for (number, path) in six(&directory, "run", 1.0).split(',').enumerate() {
        let folder = RunFolder::open(path).unwrap();
        let mut load = folder.read_load().unwrap().unwrap();
        change(number, &mut load);
        folder.write_load(&load).unwrap();
    }
    directory.display().to_string()
}

fn fail(load: &mut Load, operations: u64) {
    load.counts.ok -= operations;
    load.counts.failed += operations;
}

#[test]
fn more_errors_are_a_regression() {
    let root = TempDir::new().unwrap();
    let sound = side(root.path(), "sound", |_, _| {});
    let rare = side(root.path(), "rare", |number, load| fail(load, number as u64));
    let some = side(root.path(), "some", |number, load| fail(load, 500 + number as u64));
    let many = side(root.path(), "many", |number, load| fail(load, 2000 + number as u64));
    let once = side(root.path(), "once", |number, load| fail(load, if number == 3 { 2000 } else { 0 }));
    assert!(!ends(&[&sound, &rare], 0, &["UNCHANGED"]).contains("error rate"));
    ends(&[&sound, &many], 1, &["REGRESSED (6 and 6 runs)", "error rate", " 4.00 % "]);
    let [below, above] = [("below", 45), ("above", 55)]
        .map(|(name, failed)| side(root.path(), name, |_, load| fail(load, failed)));
    ends(&[&format!("{below}/run0"), &format!("{above}/run0")], 0, &["UNDECIDED"]);
    ends(&[&format!("{sound}/run0"), &format!("{below}/run0")], 0, &["UNDECIDED"]);
    ends(&[&some, &many], 1, &["REGRESSED (6 and 6 runs)"]);
    ends(&[&many, &sound], 0, &["IMPROVED"]);
    ends(&[&format!("{sound}/run0"), &format!("{many}/run0")], 1, &["REGRESSED"]);
    ends(&[&sound, &once], 98, &["NO CONCLUSION: error rate is up to 4.00 %"]);
    ends(&[&once, &sound], 0, &["UNDECIDED"]);
}

#[test]
fn corrupt_values_and_failed_thresholds_of_new_runs_fail() {
    let root = TempDir::new().unwrap();
    let sound = side(root.path(), "sound", |_, _| {});
    let corrupt = side(root.path(), "corrupt", |number, load| load.integrity_errors = u64::from(number == 2));
    let late = side(root.path(), "late", |number, load| {
        load.thresholds.push(ThresholdResult {
            expression: "response:p99<5ms".into(),
            verdict: if number < 4 { ThresholdVerdict::Pass } else { ThresholdVerdict::Fail },
            measured: Some(5.1e6),
            interval: None,
            limit: 5e6,
            unit: ThresholdUnit::Nanoseconds,
            reason: String::new(),
        });
    });
    ends(&[&sound, &corrupt], 1, &["CORRUPT: ", "1 of 6 runs", "corrupt/run2"]);
    ends(&[&sound, &late], 99, &["`response:p99<5ms` does not hold in 2 of 6 runs"]);
    ends(&[&late, &sound], 0, &["UNCHANGED"]);
    ends(&[&sound, &late, "--page", "-"], 99, &["<title>Failed: ", "The threshold `response:p99&lt;5ms`"]);

    let linked = root.path().join("linked");
    fs::create_dir(&linked).unwrap();
    for (name, run) in [("a", "run0"), ("b", "run5"), ("c", "run5")] {
        std::os::unix::fs::symlink(Path::new(&late).join(run), linked.join(name)).unwrap();
    }
    ends(&[&sound, linked.to_str().unwrap()], 99, &["in 1 of 2 runs"]);
}

#[test]
fn a_build_whose_reads_miss_values_fails() {
    let root = TempDir::new().unwrap();
    let reading = |name, missed: u64, kind| {
        side(root.path(), name, |number, load| {
            let mut reads = OperationLoad::default();
            (load.kind, reads.counts.ok) = (kind, 1000);
            let outcome = OutcomeLoad { count: missed + number as u64, latency: Percentiles::default() };
            reads.outcomes.insert(OutcomeKind::NotFound, outcome);
            load.operations.insert(record::Operation::Get, reads);
        })
    };
    let sound = reading("sound", 100, LoopKind::Poisson);
    ends(&[&sound, &reading("losing", 200, LoopKind::Poisson)], 1, &["MISSING VALUES: at least 20"]);
    ends(&[&sound, &reading("alike", 120, LoopKind::Poisson)], 0, &["UNCHANGED"]);
    ends(
        &[&reading("filled", 100, LoopKind::Closed), &reading("filling", 200, LoopKind::Closed)],
        0,
        &["UNCHANGED"],
    );
}

#[test]
fn three_runs_that_are_all_clearly_worse_do_not_pass() {
    let root = TempDir::new().unwrap();
    let three = |name, failed, [p50, p99, mean]: [u64; 3]| {
        let runs = side(root.path(), name, |_, load| {
            fail(load, failed);
            let response = load.total.as_mut().unwrap().response.as_mut().unwrap();
            (response.p50, response.p99, response.mean) = (Some(p50), Some(p99), Some(mean as f64));
        });
        format!("{runs}/run0,{runs}/run1,{runs}/run2")
    };
    let base = three("base", 10, [100, 500, 120]);
    for (new, code, words) in [
        (three("noise", 16, [130, 1000, 240]), 0, "UNDECIDED"),
        (three("errors", 40, [100, 500, 120]), 98, "error rate is at least"),
        (three("median", 10, [200, 500, 220]), 98, "response p50 is at least"),
        (three("tail", 10, [100, 2000, 150]), 98, "response p99 is at least"),
        (three("stalls", 10, [100, 500, 900]), 98, "mean latency is at least"),
    ] {
        ends(&["--base", &base, "--new", &new], code, &[words]);
        ends(&["--base", &new, "--new", &base], 0, &["UNDECIDED"]);
    }
}

#[test]
fn a_far_slower_build_does_not_pass_for_lack_of_runs() {
    let root = TempDir::new().unwrap();
    let [base, slow] = [("base", 1.0), ("slow", 11.0)]
        .map(|(name, slower)| write_run(root.path(), name, slower, 256).display().to_string());
    ends(&[&base, &slow], 98, &["NO CONCLUSION: response p50 is at least 11.0 ms"]);
    ends(&[&slow, &base], 0, &["UNDECIDED"]);

    let (base, slow) = (six(root.path(), "base", 1.0), six(root.path(), "slow", 2.0));
    let unsteady = RunFolder::open(root.path().join("slow3")).unwrap();
    let mut load = unsteady.read_load().unwrap().unwrap();
    load.verdict = LoadVerdict::Unsteady("the backlog grew".into());
    unsteady.write_load(&load).unwrap();
    ends(&["--base", &base, "--new", &slow], 98, &["response p99 is significantly worse"]);
}

#[test]
fn directories_are_compared_and_the_result_is_appended_as_markdown() {
    let root = TempDir::new().unwrap();
    let (base, new) =
        (side(root.path(), "base", |_, _| {}), side(root.path(), "n|ew", |_, load| fail(load, 2000)));
    std::os::unix::fs::symlink("run5", Path::new(&base).join("latest")).unwrap();
    let summary = root.path().join("summary.md");
    fs::write(&summary, "before\n").unwrap();
    let printed = ends(&[&base, &new, "--summary", summary.to_str().unwrap()], 1, &["(6 and 6 runs)"]);
    assert!(
        printed.lines().filter(|line| !line.contains("note:")).all(|line| line.chars().count() <= 80),
        "{printed}"
    );
    let markdown = fs::read_to_string(summary).unwrap();
    assert!(markdown.starts_with("before\n### REGRESSED"), "{markdown}");
    assert!(markdown.contains("\n| error rate | ") && !markdown.contains("n|ew"), "{markdown}");
    let [one, two] = [0, 1].map(|number| format!("{base}/run{number}"));
    ends(&["--base", &one, &two, "--new", &new], 1, &["(2 and 6 runs)"]);
}

#[tokio::test]
async fn every_option_of_a_trial_counts_or_is_refused() {
    let folder = TempDir::new().unwrap();
    for (options, code, word) in [
        ("-t goodput:count>1m", 99, "threshold `goodput:count>1000000`"),
        ("--fail-on too-thin", 98, "--fail-on names the verdict in 2 of 2 runs"),
        ("--json", 2, "put --json before"),
        ("--verbose", 2, "leave out --verbose"),
        ("--name mine", 2, "leave out --name"),
    ] {
        let line = format!(
            "compare --target null:// --target null:// --trials 1 -- --rate 100 -n 20 --timeout 1m {options}"
        );
        let mut command = loadgen(&words(&line));
        let output = command.current_dir(&folder).env_remove("GITHUB_STEP_SUMMARY").output().await.unwrap();
        let printed = String::from_utf8_lossy(&[output.stderr, output.stdout].concat()).into_owned();
        assert!(output.status.code() == Some(code) && printed.contains(word), "{options}: {printed}");
        assert_eq!(printed.starts_with("warning: with --trials 1, no change"), code != 2, "{printed}");
    }
}
