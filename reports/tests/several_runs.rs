//! Pages of several runs: comparisons, and the index of a directory.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::process::Command;

use crate::common::golden;
use crate::several::*;

#[test]
fn comparisons_and_indexes_match_their_golden_files() {
    for (name, broken) in [("comparison", false), ("comparison-broken", true)] {
        let folder = two_sides(broken);
        golden(name, &fs::read_to_string(comparison(folder.path())).unwrap());
    }
    let (_folder, page) = index();
    golden("index", &fs::read_to_string(page).unwrap());
}

#[test]
fn slower_recovery_is_a_regression() {
    let folder = two_sides(false);
    let output = reports_in(
        folder.path(),
        &["compare", "--base", "a1,a2,a3,a4,a5,a6", "--new", "b1,b2,b3,b4,b5,b6", "--json"],
    );
    let result: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(result["headline"], "Regressed");
    let metrics = result["comparison"]["metrics"].as_array().unwrap();
    for name in ["time to new leader", "time to first write", "longest write gap"] {
        let metric = metrics.iter().find(|metric| metric["metric"] == name).unwrap();
        assert_eq!(metric["change"], "regressed", "{metric}");
        assert!((metric["ratio"].as_f64().unwrap() - 1.5).abs() < 0.01, "{metric}");
    }
    assert!(result["checks"].as_array().unwrap().iter().all(|check| check["new"]["passed"] == 6));
}

/// The verdict that `compare` prints.
fn headline(folder: &std::path::Path, base: &str, new: &str) -> String {
    let output = reports_in(folder, &["compare", "--base", base, "--new", new, "--out", "page.html"]);
    String::from_utf8(output.stderr).unwrap()
}

#[test]
fn violations_come_before_performance() {
    let folder = two_sides(true);
    let page = fs::read_to_string(comparison(folder.path())).unwrap();
    assert!(page.contains("<title>Broken: b1 and 5 more</title>"));
    assert!(
        headline(folder.path(), "b6", "a1").starts_with("Undecided: "),
        "a violation in the base is no regression"
    );
    // This also holds if the other side has violations too, or if the conditions differ.
    changed(&folder.path().join("a1"), "verdict.json", |verdict| {
        verdict["checks"][0]["status"] = "violation".into();
    });
    let both = headline(folder.path(), "a1,a2,a3", "b4,b5,b6");
    assert!(both.starts_with("Broken: ") && both.contains("1 of 3 in the base"), "{both}");
    changed(&folder.path().join("b6"), "manifest.json", |manifest| {
        manifest["machine"]["cores"] = 64.into();
    });
    let unlike = headline(folder.path(), "a1", "b6");
    assert!(unlike.starts_with("Broken: ") && unlike.contains("cores"), "{unlike}");
}

#[test]
fn inconclusive_checks_make_performance_inconclusive() {
    let folder = two_sides(false);
    changed(&folder.path().join("a3"), "verdict.json", |verdict| {
        verdict["checks"][1]["status"] = "inconclusive".into();
    });
    let faster = headline(folder.path(), "b1,b2,b3,b4,b5,b6", "a1,a2,a3,a4,a5,a6");
    assert!(faster.starts_with("Inconclusive: "), "{faster}");
}

#[test]
fn an_improvement_names_the_undecided_metrics() {
    let folder = two_sides(false);
    for number in 1..=6_u64 {
        changed(&folder.path().join(format!("a{number}")), "load.json", |load| {
            load["client_cpu"] = (number * 1_000_000_000).into();
        });
    }
    let faster = headline(folder.path(), "b1,b2,b3,b4,b5,b6", "a1,a2,a3,a4,a5,a6");
    assert!(faster.starts_with("Improved: Better: "), "{faster}");
    assert!(faster.contains(" Undecided: client CPU per operation."), "{faster}");
}

#[test]
fn a_cluster_that_never_recovers_is_slower() {
    let folder = two_sides(false);
    for number in 1..=6 {
        changed(&folder.path().join(format!("b{number}")), "timeline.json", |timeline| {
            for fault in timeline["faults"].as_array_mut().unwrap() {
                fault["recovery"]["first_write"] = serde_json::Value::Null;
            }
        });
    }
    let headline = headline(folder.path(), "a1,a2,a3,a4,a5,a6", "b1,b2,b3,b4,b5,b6");
    assert!(headline.contains("Worse") && headline.contains("time to first write"), "{headline}");
}

#[test]
fn a_comparison_may_have_a_name_that_is_not_unicode() {
    let folder = two_sides(false);
    let mut command = Command::new(env!("CARGO_BIN_EXE_reports"));
    command.args(["compare", "a1", "b1", "--json", "--out"]);
    command.arg(OsStr::from_bytes(b"caf\xe9.html"));
    let output = command.current_dir(folder.path()).output().unwrap();
    let result: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(result["page"], "caf\u{fffd}.html");
}

#[test]
fn the_same_run_cannot_be_given_twice() {
    let folder = two_sides(false);
    std::os::unix::fs::symlink("a1", folder.path().join("latest")).unwrap();
    let output = reports_in(folder.path(), &["compare", "--base", "a1,latest", "--new", "b1,b2"]);
    assert_eq!(output.status.code(), Some(2));
    assert!(String::from_utf8(output.stderr).unwrap().contains("each run may count once"));
}

#[test]
fn an_allowed_anomaly_is_a_regression_only_if_the_base_lacks_it() {
    let folder = two_sides(false);
    for run in ["a1", "a2"] {
        changed(&folder.path().join(run), "verdict.json", |verdict| {
            verdict["checks"][0]["status"] = "not-promised".into();
        });
    }
    assert!(headline(folder.path(), "a3", "a2").starts_with("Broken: "));
    let shared = headline(folder.path(), "a1", "a2");
    assert!(shared.starts_with("Undecided: "), "{shared}");
}

#[test]
fn runs_of_chaos_that_the_generator_has_limited_show_no_regression() {
    let folder = two_sides(false);
    changed(&folder.path().join("b3"), "load.json", |load| {
        load["verdict"] = serde_json::json!({ "is": "generator-bound", "because": "it fell behind" });
    });
    let said = headline(folder.path(), "a1,a2,a3,a4,a5,a6", "b1,b2,b3,b4,b5,b6");
    assert!(!said.starts_with("Regressed"), "{said}");
}

#[test]
fn three_runs_stand_side_by_side_unless_their_machines_differ() {
    let folder = two_sides(false);
    let compare = || reports_in(folder.path(), &["compare", "a1", "a2", "b1"]);
    assert!(compare().status.success());
    let page = fs::read_to_string(folder.path().join("comparison.html")).unwrap();
    assert_eq!(page.matches(" vs. ").count(), 4, "twice in the title, and twice in the heading");
    changed(&folder.path().join("b1"), "manifest.json", |manifest| manifest["machine"]["cores"] = 64.into());
    let refused = compare();
    assert_eq!(refused.status.code(), Some(2));
    assert!(String::from_utf8(refused.stderr).unwrap().contains("cores"));
}

#[test]
fn a_comparison_shows_each_fault_and_no_median_over_unlike_ones() {
    let folder = two_sides(false);
    for run in ["a1", "a2"] {
        changed(&folder.path().join(run), "timeline.json", |timeline| {
            let fault = |name: &str| {
                let mut fault = timeline["faults"][0].clone();
                fault["recovery"]["planned_fault"] = name.into();
                fault
            };
            timeline["faults"] = vec![fault("the first fault"), fault("the second fault")].into();
        });
    }
    let output = reports_in(folder.path(), &["compare", "a1", "a2", "--json", "--out", "page.html"]);
    assert!(String::from_utf8(output.stdout).unwrap().contains("time to first write"));
    let page = fs::read_to_string(folder.path().join("page.html")).unwrap();
    assert!(page.contains("the first fault") && page.contains("the second fault"));
    assert!(!page.contains(">time to first write</th>") && page.contains(">longest write gap</th>"));
}
