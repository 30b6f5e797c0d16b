//! What release d67d1d04 has stored still opens. The fixtures are never rewritten.
//!
//! Those of d67d1d04 were made by its code with the version number 0.3.0, by the commands that `manifest.json` and `hunt.json` record, and by
//! `chaos controls --table table.yaml --target mine --scenario stopped-in-order --out results`. Only the files with these formats are kept.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

use crate::runs::{chaos, printed};

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/d67d1d04");

fn copy_of(name: &str) -> TempDir {
    let folder = TempDir::new().unwrap();
    let mut copy = Command::new("cp");
    copy.args(["-R", &format!("{FIXTURES}/{name}/.")]).arg(folder.path());
    assert!(copy.status().unwrap().success());
    folder
}

fn command(folder: &TempDir, line: &str) -> Command {
    let mut command = chaos(&Vec::from_iter(line.split(' ')));
    command.current_dir(folder);
    command
}

fn json(file: &Path) -> Value {
    serde_json::from_slice(&fs::read(file).unwrap()).unwrap()
}

/// Each of these checks passes in `chaos check`, and its detail has this count of what it has read.
fn assert_checks(folder: &TempDir, code: i32, expected: &[(&str, &str)]) {
    let said = printed(&command(folder, "check .").output().unwrap(), code);
    for (check, count) in expected {
        let passes = |line: &&str| line.split_whitespace().take(2).eq(["pass", check]);
        assert!(said.lines().find(passes).is_some_and(|line| line.contains(count)), "{check}: {said}");
    }
}

#[test]
fn runs_with_transactions_locks_and_answers_are_judged_again() {
    let etcd = copy_of("etcd");
    assert_checks(&etcd, 0, &["mutual_exclusion", "fencing_tokens", "lock_expiry"].map(|check| (check, "")));
    // A run without a verdict is inconclusive, and the results of its checks can only come from its histories.
    fs::remove_file(etcd.path().join("verdict.json")).unwrap();
    assert_checks(
        &etcd,
        4,
        &[("isolation", " 35 "), ("lost_appends", " 23 "), ("watches", " 116 "), ("scans", " 77 ")],
    );
    assert_checks(&copy_of("raft"), 4, &[("exactly_once", " 12 "), ("operator_answers", " 7 ")]);
}

/// The store cannot be found, so the next runs end the hunt with errors.
#[test]
fn a_stopped_hunt_is_resumed_with_its_find() {
    let folder = copy_of("hunt");
    let record = || json(&folder.path().join("hunt.json"));
    let before = record();
    let mut hunt = command(&folder, "hunt --target etcd --seed 1 --for 10m --jobs 1 --out . --resume");
    let said = printed(&hunt.env("PATH", "/nowhere").output().unwrap(), 1);
    assert!(said.contains("apt-get install etcd-server"), "{said}");
    let after = record();
    assert_eq!([&after["resumed"], &after["runs"][1]["seed"]], [1, 2]);
    for field in [
        "/seed",
        "/generator",
        "/runs/0/seed",
        "/runs/0/outcome",
        "/finds/0/check",
        "/episodes",
        "/acknowledged",
    ] {
        assert_eq!(after.pointer(field).unwrap(), before.pointer(field).unwrap(), "{field}");
    }
}

#[test]
fn a_table_of_controls_is_held_to_results_that_have_no_format_number() {
    let folder = copy_of("controls");
    let line =
        "controls --table table.yaml --target mine --scenario stopped-in-order --out results --budget 0s";
    let said = printed(&command(&folder, line).output().unwrap(), 0);
    assert!(said.contains("1 matched"), "{said}");
}

/// Agents recognise another release by its version, and users look it up in the changelog.
#[test]
fn the_version_is_the_newest_heading_of_the_changelog_and_that_of_no_held_release() {
    let headings = include_str!("../../.github/CHANGELOG.md").lines();
    let mut versions = headings.filter_map(|line| line.strip_prefix("## ")?.split([',', ' ']).next());
    let printed = printed(&chaos(&["--version"]).output().unwrap(), 0);
    let version = printed.split_whitespace().nth(1);
    assert_eq!(versions.next(), version);
    let earlier = Vec::from_iter(versions);
    assert!(earlier.len() >= 4 && !earlier.contains(&version.unwrap()), "{earlier:?}");
}
