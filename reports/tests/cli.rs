//! The command line.

use std::fs;
use std::process::{Command, Output};

use record::{FaultRuns, Outcome, Recoveries, ScenarioRuns, Suite};

use crate::common::*;
use crate::several::copied;

fn reports(arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_reports")).args(arguments).output().unwrap()
}

fn path(fixture_name: &str) -> String {
    fixture(fixture_name).path().to_str().unwrap().to_owned()
}

#[test]
fn render_writes_the_page_and_prints_its_path() {
    let dir = tempfile::tempdir().unwrap();
    let out = dir.path().join("page.html");
    let output = reports(&["render", &path("load"), "--out", out.to_str().unwrap()]);
    assert_eq!(output.status.code(), Some(0));
    assert_eq!(String::from_utf8(output.stdout).unwrap().trim_end(), out.to_str().unwrap());
    assert!(fs::read_to_string(&out).unwrap().starts_with("<!DOCTYPE html>"));
}

#[test]
fn render_writes_into_the_run_folder_by_default() {
    let dir = tempfile::tempdir().unwrap();
    for name in ["manifest.json", "load.json"] {
        fs::copy(fixture("load").file(name), dir.path().join(name)).unwrap();
    }
    let output = reports(&["render", dir.path().to_str().unwrap()]);
    assert_eq!(output.status.code(), Some(0));
    assert!(dir.path().join("report.html").is_file());
}

#[test]
fn show_prints_a_short_summary() {
    for name in ["chaos-pass", "chaos-violation", "load", "partial"] {
        let output = reports(&["show", &path(name)]);
        assert_eq!(output.status.code(), Some(0));
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(text.lines().count() <= reports::LINES_MAX, "{text}");
        assert!(text.lines().last().unwrap().contains("rerun: "), "{text}");
    }
}

#[test]
fn show_json_prints_a_document() {
    let output = reports(&["show", "--json", &path("chaos-violation")]);
    let value: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(value["schema"], 1);
    assert_eq!(value["outcome"], "violation");
    assert_eq!(value["exit_code"], 1);
    assert_eq!(value["checks"][0]["witness"]["key"], "k7");
    assert_eq!(value["faults"][1]["effective"], false);
    assert_eq!(value["load"]["counts"]["ok"], 4342);
}

#[test]
fn a_suite_is_shown_scenario_by_scenario() {
    let dir = tempfile::tempdir().unwrap();
    let suite = Suite {
        planned: 3,
        scenarios: vec![ScenarioRuns {
            scenario: "leader-kill".into(),
            outcomes: [(Outcome::Pass, 2)].into(),
            faults: vec![FaultRuns {
                fault: "kill leader at 5s for 2s".into(),
                recovery: Recoveries::default(),
            }],
            ..ScenarioRuns::default()
        }],
        ..Suite::default()
    };
    suite.write(dir.path()).unwrap();
    let output = reports(&["show", dir.path().to_str().unwrap()]);
    assert_eq!(output.status.code(), Some(0));
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(text.contains("2/2") && text.contains("kill leader at 5s"), "{text}");
    let output = reports(&["show", "--json", dir.path().to_str().unwrap()]);
    assert_eq!(serde_json::from_slice::<Suite>(&output.stdout).unwrap(), suite);
}

#[test]
fn a_path_without_a_run_is_a_usage_error() {
    let dir = tempfile::tempdir().unwrap();
    let output = reports(&["show", dir.path().to_str().unwrap()]);
    assert_eq!(output.status.code(), Some(2));
    let message = String::from_utf8(output.stderr).unwrap();
    assert!(message.starts_with("error: ") && message.contains("is not a run"), "{message}");
    assert_eq!(reports(&["render"]).status.code(), Some(2));
    fs::write(dir.path().join("manifest.json"), "{\"schema\": 99}").unwrap();
    let output = reports(&["show", dir.path().to_str().unwrap()]);
    assert_eq!(output.status.code(), Some(2));
    assert!(String::from_utf8(output.stderr).unwrap().contains("schema version 99"));
}

#[test]
fn an_unwritable_page_is_an_io_error() {
    let output = reports(&["render", &path("load"), "--out", "/nonexistent-folder/page.html"]);
    assert_eq!(output.status.code(), Some(5));
    assert!(String::from_utf8(output.stderr).unwrap().contains("cannot write"));
}

#[test]
fn a_damaged_history_disables_proofs() {
    let dir = tempfile::tempdir().unwrap();
    copied(dir.path(), "chaos-violation");
    let page = || {
        let output = reports(&["render", dir.path().to_str().unwrap()]);
        assert_eq!(output.status.code(), Some(0));
        fs::read_to_string(dir.path().join("report.html")).unwrap()
    };
    assert!(page().contains("data-proof="));
    let history = dir.path().join("history.jsonl");
    let text = fs::read_to_string(&history).unwrap();
    fs::write(&history, text.replacen("{", "}", 1)).unwrap();
    let damaged = page();
    assert!(damaged.contains("unreadable from some point on") && !damaged.contains("data-proof="));
}

#[test]
fn traces_are_written_atomically() {
    let dir = tempfile::tempdir().unwrap();
    copied(dir.path(), "chaos-violation");
    fs::write(dir.path().join("trace.json"), "the one before").unwrap();
    let history = dir.path().join("history.jsonl");
    fs::write(&history, "no history\n{}\n").unwrap();
    let output = reports(&["trace", dir.path().to_str().unwrap()]);
    assert_ne!(output.status.code(), Some(0));
    let trace = fs::read_to_string(dir.path().join("trace.json")).unwrap();
    assert_eq!(trace, "the one before");
    assert!(!dir.path().join("trace.json.unfinished").exists());
}

#[test]
fn an_index_lists_every_run_once_with_a_link() {
    let dir = tempfile::tempdir().unwrap();
    copied(&dir.path().join("one"), "load");
    copied(&dir.path().join("suite/kill it/1"), "chaos-violation");
    copied(&dir.path().join("suite/kill it/2"), "chaos-violation");
    std::os::unix::fs::symlink("one", dir.path().join("latest")).unwrap();
    let run = dir.path().join("suite/kill it/1");
    assert_eq!(reports(&["render", run.to_str().unwrap()]).status.code(), Some(0));
    let output = reports(&["index", dir.path().to_str().unwrap(), "--criterion", "nowhere"]);
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stderr));
    let page = fs::read_to_string(dir.path().join("index.html")).unwrap();
    assert_eq!(page.matches("data-words=").count(), 3);
    assert_eq!(page.matches(" href=").count(), 1);
    assert!(page.contains("href=\"./suite/kill%20it/1/report.html\""));
    assert!(page.contains("id=\"trends\""), "two runs with the same name are a trend");
    let empty = tempfile::tempdir().unwrap();
    assert_eq!(reports(&["index", empty.path().to_str().unwrap()]).status.code(), Some(2));
}

#[test]
fn runs_with_different_conditions_are_not_compared() {
    let dir = tempfile::tempdir().unwrap();
    let [base, new] = ["base", "new"].map(|name| dir.path().join(name));
    copied(&base, "load");
    copied(&new, "load");
    let compare = || reports(&["compare", base.to_str().unwrap(), new.to_str().unwrap()]);
    assert_eq!(compare().status.code(), Some(0));
    let page = || fs::read_to_string(new.join("comparison.html")).unwrap();
    assert!(
        page().contains("id=\"metrics\"") && page().contains("Undecided"),
        "one run per side is not enough"
    );
    let manifest = fs::read_to_string(new.join("manifest.json")).unwrap();
    let mut manifest: serde_json::Value = serde_json::from_str(&manifest).unwrap();
    manifest["machine"]["cores"] = 64.into();
    fs::write(new.join("manifest.json"), manifest.to_string()).unwrap();
    assert_eq!(compare().status.code(), Some(0));
    assert!(page().contains("Not comparable") && page().contains("cores"));
    assert!(!page().contains("id=\"metrics\""));
    assert_eq!(reports(&["compare", base.to_str().unwrap()]).status.code(), Some(2));
}

#[test]
fn a_trace_contains_faults_nodes_and_every_operation() {
    let dir = tempfile::tempdir().unwrap();
    let out = dir.path().join("trace.json");
    let output = reports(&["trace", &path("chaos-violation"), "--out", out.to_str().unwrap()]);
    assert_eq!(output.status.code(), Some(0));
    let trace: serde_json::Value = serde_json::from_slice(&fs::read(&out).unwrap()).unwrap();
    let events = trace["traceEvents"].as_array().unwrap();
    let of = |group: u64, kind: &str| {
        events.iter().filter(|event| event["pid"] == group && event["ph"] == kind).count()
    };
    assert_eq!(of(1, "X"), 2, "both faults");
    assert!(of(2, "X") > 2 && of(3, "C") > 2);
    assert_eq!(of(4, "X"), 10, "one for each invocation of the history");
    assert!(events.iter().all(|event| event["tid"] != 0), "older viewers merge the rows 0 and 1");
}

#[test]
fn markdown_lists_failed_checks_with_escaped_text() {
    let output = reports(&["show", "--markdown", &path("chaos-violation")]);
    let text = String::from_utf8(output.stdout).unwrap();
    assert!(text.starts_with("### stale-leader: violation\n"), "{text}");
    assert!(
        text.contains("**proof:** key k7: ")
            && !text.contains("inconclusive")
            && text.contains("| **not shown** |"),
        "{text}"
    );
}

#[test]
fn colours_man_pages_and_completions() {
    let shown =
        |color: &str| String::from_utf8(reports(&["show", &path("load"), "--color", color]).stdout).unwrap();
    assert!(!shown("auto").contains('\u{1b}'), "a pipe is not a terminal");
    assert!(shown("always").starts_with("\u{1b}[1;32mVALID"));
    let dir = tempfile::tempdir().unwrap();
    assert_eq!(reports(&["man", dir.path().to_str().unwrap()]).status.code(), Some(0));
    assert!(dir.path().join("reports.1").is_file() && dir.path().join("reports-render.1").is_file());
    let completions = String::from_utf8(reports(&["completions", "bash"]).stdout).unwrap();
    assert!(completions.contains("complete") && completions.contains("--markdown"));
}
