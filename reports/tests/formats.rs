//! Export formats and lists, as seen by users and by authors of formats.

#[path = "../examples/own_format.rs"]
#[allow(dead_code, unreachable_pub)]
mod own_format;

use std::fs;
use std::path::Path;

use record::RunFolder;
use reports::formats::prometheus::{self, Labels};
use reports::formats::{FORMATS, FinishedRun, Format, Selection};
use serde_json::{Value, json};

use crate::common::fixture;
use crate::several::{changed, copied, reports_in};
use own_format::Gnuplot;

#[test]
fn a_custom_format_writes_a_recorded_run() {
    let run = FinishedRun::read(fixture("load"), &Gnuplot, &Selection::default()).unwrap();
    let mut text = Vec::new();
    Gnuplot.write(&run, &mut text).unwrap();
    let text = String::from_utf8(text).unwrap();
    let intervals = &run.load().unwrap().intervals;
    let lines: Vec<Vec<&str>> = text.lines().map(|line| line.split(' ').collect()).collect();
    assert_eq!(lines.len(), intervals.len() + 1);
    let p50 = lines[0].iter().position(|label| *label == "p50").unwrap() - 1;
    for (line, interval) in lines[1..].iter().zip(intervals) {
        assert_eq!(line.len(), lines[0].len() - 1, "{text}");
        let expected = interval.latency.p50.map(|nanos| nanos as f64 / 1e6);
        assert_eq!(line[p50].parse().ok().filter(|ms: &f64| !ms.is_nan()), expected);
    }
}

#[test]
fn export_supports_every_format_and_lists_them_in_its_help() {
    let here = tempfile::tempdir().unwrap();
    copied(&here.path().join("run"), "chaos-violation");
    let help = reports_in(here.path(), &["export", "--help"]);
    let help = String::from_utf8(help.stdout).unwrap();
    for format in FORMATS {
        assert!(help.contains(&format!("- {}:", format.name())), "{help}");
        if format.has_histograms() || format.name() == "bmf" {
            continue;
        }
        let output = reports_in(here.path(), &["export", "run", "-f", format.name()]);
        assert!(output.status.success() && !output.stdout.is_empty(), "{format:?}: {output:?}");
    }
    let output = reports_in(here.path(), &["export", "run", "-f", "hgrm"]);
    let message = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(5));
    assert!(message.contains("has no latency.hlog"), "{message}");
    let output = reports_in(here.path(), &["export", "run", "-f", "dance"]);
    assert_eq!(output.status.code(), Some(2));
}

/// A run has one verdict, wherever it is shown.
#[test]
fn every_output_says_that_all_writes_failed_or_that_data_is_corrupt() {
    let here = tempfile::tempdir().unwrap();
    let run = here.path().join("runs/one");
    copied(&run, "load");
    changed(&run, "load.json", |load| {
        load["planned"] = json!(30_029);
        load["counts"] = json!({"ok": 29_830, "failed": 199, "unknown": 0, "unsent": 0});
        load["operations"]["write"]["counts"] = json!({"ok": 0, "failed": 199, "unknown": 0, "unsent": 0});
    });
    check_verdict(here.path(), "Failures", "199 of 199 put operations did not succeed");
    changed(&run, "load.json", |load| load["integrity_errors"] = json!(7));
    check_verdict(here.path(), "Impossible values", "7 reads returned a value never written");
}

/// Checks all outputs of the run `runs/one`.
fn check_verdict(here: &Path, word: &str, reason: &str) {
    let reports = |arguments: &[&str]| {
        let output = reports_in(here, arguments);
        assert!(output.status.success(), "{arguments:?}: {output:?}");
        [output.stdout, output.stderr].map(|text| String::from_utf8(text).unwrap())
    };
    let lower = word.to_lowercase();
    let [summary, _] = reports(&["show", "runs/one"]);
    assert!(summary.starts_with(&format!("{}  {reason}", word.to_uppercase())), "{summary}");
    let [list, _] = reports(&["list", "runs"]);
    assert!(list.trim_end().ends_with(&format!("  {lower}")), "{list}");
    let [list, _] = reports(&["list", "runs", "--json"]);
    let list: Value = serde_json::from_str(&list).unwrap();
    assert_eq!(list[0]["verdict"], lower.replace(' ', "-"));
    for format in ["csv", "csv-intervals", "json"] {
        let [_, notes] = reports(&["export", "runs/one", "-f", format]);
        assert!(notes.starts_with(&format!("note: {lower}: {reason}")), "{format}: {notes}");
    }
    reports(&["render", "runs/one"]);
    reports(&["index", "runs", "--criterion", "none"]);
    for page in ["one/report.html", "index.html"] {
        let page = fs::read_to_string(here.join("runs").join(page)).unwrap();
        assert!(page.contains(word) && !page.contains("Valid"), "{word}");
    }
    let load = RunFolder::open(here.join("runs/one")).unwrap().read_load();
    let metrics = prometheus::render(&load.unwrap().unwrap(), &Labels::default(), &[]);
    assert!(metrics.contains("\nwhitewater_valid 0\n"), "{metrics}");
}

#[test]
fn the_manual_lists_every_format() {
    let manual = fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/formats.md")).unwrap();
    for format in FORMATS {
        assert!(manual.contains(&format!("`{}`", format.name())), "{format:?}");
    }
}

#[test]
fn checks_become_test_cases() {
    let here = tempfile::tempdir().unwrap();
    copied(&here.path().join("run"), "chaos-violation");
    let output = reports_in(here.path(), &["export", "run", "-f", "junit", "-o", "results.xml"]);
    assert!(output.status.success(), "{output:?}");
    let text = fs::read_to_string(here.path().join("results.xml")).unwrap();
    let verdict: Value =
        serde_json::from_slice(&fs::read(here.path().join("run/verdict.json")).unwrap()).unwrap();
    let checks = verdict["checks"].as_array().unwrap();
    assert_eq!(text.matches("<testcase ").count(), 1 + checks.len(), "{text}");
    let broken = checks.iter().filter(|check| check["status"] == "violation").count();
    assert_eq!(text.matches("<failure ").count(), 1 + broken, "{text}");
    assert!(broken > 0);
}

#[test]
fn runs_are_listed_and_shown_by_name() {
    let here = tempfile::tempdir().unwrap();
    let root = here.path().join("target/runs");
    copied(&root.join("one"), "load");
    std::os::unix::fs::symlink("one", root.join("latest")).unwrap();
    let list = reports_in(here.path(), &["list", "--json"]);
    let list: Value = serde_json::from_slice(&list.stdout).unwrap();
    assert_eq!(list.as_array().unwrap().len(), 1, "the link is not a second run");
    let keys: Vec<&String> = list[0].as_object().unwrap().keys().collect();
    assert!(["p50", "p99", "ok_per_second"].iter().all(|key| keys.contains(&&(*key).to_owned())));
    let [latest, named] =
        [&["show"][..], &["show", "one"]].map(|arguments| reports_in(here.path(), arguments));
    assert!(latest.status.success() && latest.stdout == named.stdout);
}

#[test]
fn the_list_does_not_contradict_itself_about_damaged_runs() {
    for (damaged, verdict, partial) in
        [("manifest.json", "valid", Value::Null), ("load.json", "partial", json!(true))]
    {
        let here = tempfile::tempdir().unwrap();
        let run = here.path().join("runs/one");
        copied(&run, "load");
        fs::write(run.join(damaged), "{").unwrap();
        let list = reports_in(here.path(), &["list", "runs", "--json"]);
        let list: Value = serde_json::from_slice(&list.stdout).unwrap();
        assert_eq!(list[0]["verdict"], verdict, "{damaged}: {list}");
        assert_eq!(list[0]["partial"], partial, "{damaged}: {list}");
    }
}
