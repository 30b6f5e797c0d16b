//! One suite in all output formats.

use std::path::PathBuf;

use quick_junit::{Report, TestCaseStatus};
use record::{FaultRuns, Finding, ScenarioRuns, SuiteRun};

use super::*;

const MS: u64 = 1_000_000;

fn run(scenario: &str, number: u64, outcome: Outcome, reason: &str) -> SuiteRun {
    let findings = match outcome {
        Outcome::Pass => Vec::new(),
        _ => vec![Finding { check: "lost_writes".into(), detail: "k7 | <lost>\u{1b}[2J\nat 3 s".into() }],
    };
    SuiteRun {
        folder: PathBuf::from(scenario).join(number.to_string()),
        scenario: scenario.into(),
        number,
        seed: 6 + number,
        command: ["chaos", "run", "my file.yaml"].map(String::from).into(),
        took: 1500 * MS,
        outcome,
        reason: reason.into(),
        findings,
    }
}

fn median(runs: u64, value: u64, interval: Option<(u64, u64)>) -> Option<Median> {
    Some(Median { runs, value: Some(value), interval: interval.map(|(low, high)| (Some(low), Some(high))) })
}

fn scenario(name: &str, runs: &[SuiteRun]) -> ScenarioRuns {
    let mut outcomes = std::collections::BTreeMap::new();
    for run in runs.iter().filter(|run| run.scenario == name) {
        *outcomes.entry(run.outcome).or_default() += 1;
    }
    let recovery = Recoveries {
        new_leader: median(6, 12_412 * MS, Some((10_380 * MS, 14_450 * MS))),
        first_write: median(7, 12_430 * MS, Some((10_400 * MS, 14_470 * MS))),
        throughput_back: Some(Median { runs: 7, value: None, interval: Some((Some(700 * MS), None)) }),
        lost_operations: None,
    };
    let fault = FaultRuns { fault: "kill leader at 5s for 2s".into(), recovery: recovery.clone() };
    ScenarioRuns { scenario: name.into(), outcomes, recovery, faults: vec![fault] }
}

const LONG: &str = "a-scenario-with-a-name-that-nobody-would-want-to-type";

fn suite() -> Suite {
    let mut runs: Vec<SuiteRun> =
        (1..=6).map(|number| run("leader-kill", number, Outcome::Pass, "all checks passed")).collect();
    runs.push(run("leader-kill", 7, Outcome::Violation, "lost_writes: 3 writes are gone"));
    runs.push(run(LONG, 1, Outcome::Inconclusive, "too little traffic"));
    runs.push(run(LONG, 2, Outcome::Error, "no ports"));
    runs.push(run(LONG, 3, Outcome::Liveness, "it did not come back"));
    Suite {
        name: "night".into(),
        planned: 14,
        scenarios: vec![scenario("leader-kill", &runs), scenario(LONG, &runs)],
        runs,
        ..Suite::default()
    }
}

#[test]
fn the_table_has_each_scenario_within_the_width() {
    let text = table(&suite());
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(
        lines[0],
        "6 of 10 runs passed, 1 violation, 1 liveness, 1 error, 1 inconclusive; 4 runs missing"
    );
    let rows = lines.iter().skip_while(|line| !line.starts_with("leader-kill"));
    let rows = rows.take(2).map(|line| Vec::from_iter(line.split_whitespace()).join(" "));
    assert_eq!(Vec::from_iter(rows), ["leader-kill 6/7", "1 violation"]);
    assert!(!text.contains("12.43"), "a median over unlike faults is a time that never happened: {text}");
    assert!(text.contains("  1 liveness\n  1 error\n  1 inconclusive\n"), "{text}");
    // The terminal wraps the headline, and the findings below the table.
    for line in lines[1..].iter().take_while(|line| !line.starts_with("violation")) {
        assert!(line.chars().count() <= COLUMNS_MAX, "{line}");
    }
    assert!(text.contains("violation: leader-kill run 7, seed 13: lost_writes: 3 writes are gone"));
    assert!(super::faults(&suite().scenarios[0]).contains("\nkill leader at 5s for 2s\n  12.41* "));
}

#[test]
fn markdown_is_escaped() {
    let text = markdown(&suite());
    let rows: Vec<&str> = text.lines().filter(|line| line.starts_with('|')).collect();
    assert_eq!(rows.len(), 4, "{text}");
    for row in rows {
        assert_eq!(row.matches('|').count(), 4, "{row}");
    }
    assert!(text.contains(r"- lost\_writes: k7 \| \<lost\>"), "{text}");
    assert!(text.contains("\n    chaos run 'my file.yaml'\n"));
    assert!(!text.contains('\u{1b}'));
}

#[test]
fn markdown_begins_with_the_store_the_finding_and_the_command() {
    let stores = std::collections::BTreeMap::from([("leader-kill".to_owned(), "etcd 3.4".to_owned())]);
    let text = markdown_within(&suite(), &stores, SUMMARY_BYTES_MAX);
    let order =
        ["run 7 on etcd 3.4, seed 13", "3 writes are gone", "leader-kill/7", "    chaos run", "| scenario |"];
    assert!(order.map(|part| text.find(part).expect(part)).is_sorted(), "{text}");
}

#[test]
fn markdown_has_each_statement_about_a_run_once() {
    let entries = |outcome, reason: &str, detail: &str| {
        let mut run = run("leader-kill", 1, outcome, reason);
        run.findings = vec![Finding { check: "converges".into(), detail: detail.into() }];
        let text = markdown(&Suite { runs: vec![run], ..Suite::default() });
        let entries = text.lines().filter_map(|line| line.strip_prefix("- "));
        let entries = entries.filter(|entry| !entry.starts_with("**"));
        entries.map(str::to_owned).collect::<Vec<_>>()
    };
    assert!(entries(Outcome::Liveness, "converges: n1 lags", "n1 lags").is_empty());
    let long = "n1 lags ".repeat(20);
    let reason = format!("converges: {long}");
    assert!(entries(Outcome::Liveness, &reason, &long).is_empty());
    let reason = format!("converges: n2 is down; {long}");
    assert_eq!(entries(Outcome::Liveness, &reason, &format!("n2 is down; {long}")), [reason]);
    // A line is no duplicate just because it ends like a finding.
    assert_eq!(
        entries(Outcome::Error, "no ports\nnote: n1 lags", "n1 lags"),
        ["note: n1 lags", "converges: n1 lags"]
    );
}

#[test]
fn junit_separates_violations_from_environment_errors() {
    let text = junit(&suite()).unwrap();
    let report = Report::deserialize_from_str(&text).unwrap();
    let skipped: usize = report.test_suites.iter().map(|suite| suite.skipped).sum();
    assert_eq!((report.tests, report.failures, report.errors, skipped), (11, 2, 1, 2));
    let last = report.test_suites.last().unwrap();
    assert_eq!(last.test_cases[0].name.as_str(), "missing runs");
    let lost = &report.test_suites[0].test_cases[6];
    assert_eq!(lost.name.as_str(), "run 7");
    let TestCaseStatus::NonSuccess { message, description, .. } = &lost.status else {
        panic!("{text}");
    };
    assert_eq!(message.as_ref().unwrap().as_str(), "lost_writes: 3 writes are gone");
    assert!(description.as_ref().unwrap().contains("k7 | <lost>"));
    let TestCaseStatus::Skipped { message, .. } = &report.test_suites[1].test_cases[0].status else {
        panic!("{text}");
    };
    assert_eq!(message.as_ref().unwrap().as_str(), "too little traffic");
}

/// GitLab shows only the text of an element, not its attributes.
#[test]
fn junit_has_the_reason_as_text_even_without_findings() {
    let mut suite = suite();
    suite.runs.iter_mut().for_each(|run| run.findings.clear());
    let report = Report::deserialize_from_str(&junit(&suite).unwrap()).unwrap();
    let TestCaseStatus::NonSuccess { description, .. } = &report.test_suites[1].test_cases[1].status else {
        panic!("{report:?}");
    };
    assert!(description.as_ref().unwrap().contains("no ports"), "{report:?}");
}

#[test]
fn a_summary_is_no_longer_than_github_allows() {
    let mut suite = suite();
    let finding = |number: u8| Finding {
        check: format!("check{number}"),
        // Each character is escaped.
        detail: "*".repeat(2000),
    };
    let violation = |number| SuiteRun {
        findings: (0..15).map(finding).collect(),
        ..run("leader-kill", number, Outcome::Violation, "scans")
    };
    suite.runs = (1..=50).map(violation).collect();
    let text = markdown(&suite);
    assert!(text.len() <= SUMMARY_BYTES_MAX, "{} bytes", text.len());
    assert!(text.contains(" more.\n\n| scenario |"));
}

#[test]
fn suites_round_trip() {
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(Suite::read(folder.path()).unwrap(), None);
    let suite = suite();
    suite.write(folder.path()).unwrap();
    assert_eq!(Suite::read(folder.path()).unwrap(), Some(suite.clone()));
    assert_eq!(serde_json::to_value(&suite).unwrap()["kind"], "suite");
    assert_eq!(suite.worst(), Outcome::Violation);
}
