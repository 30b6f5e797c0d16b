//! An allowed anomaly has a word and a colour of its own in every output, and is never green.

use std::path::Path;

use record::{
    Anomaly, AnomalyKind, CheckStatus, Citation, Finding, Outcome, RunFolder, ScenarioRuns, Suite, SuiteRun,
};
use reports::document::{Depth, Place};
use reports::{ColorMode, SuiteResults};
use serde_json::Value;

use crate::common::fixture;
use crate::several::output_of;
use crate::summary::without_padding;

const HEADLINE: &str = "3,579 of 4,219 acknowledged writes lost";
const SOURCE: &str = "https://example.org/replication";

/// Writes a run that has lost writes, as its manual allows.
fn write_run(path: &Path) {
    let (original, folder) = (fixture("chaos-violation"), RunFolder::create(path).unwrap());
    folder.write_manifest(&original.read_manifest().unwrap().unwrap()).unwrap();
    let mut verdict = original.read_verdict().unwrap().unwrap();
    verdict.checks.truncate(1);
    verdict.checks[0].status = CheckStatus::NotPromised;
    (verdict.outcome, verdict.reason) = (Outcome::Pass, HEADLINE.to_owned());
    let mut anomaly = Anomaly::new(AnomalyKind::LostWrites, (3579, 4219), verdict.checks[0].witness.clone());
    (anomaly.allowed, anomaly.checks) = (true, vec![verdict.checks[0].name.clone()]);
    anomaly.cause = Some("the failover from n1 to <n2>".to_owned());
    anomaly.guarantee = Some(Citation::new("a failover may lose writes", SOURCE));
    folder.write_verdict_with(&verdict, &[anomaly]).unwrap();
}

#[test]
fn no_output_of_a_run_calls_it_a_pass() {
    let root = tempfile::tempdir().unwrap();
    let root = root.path();
    write_run(&root.join("run"));
    let coloured = "\x1b[1;35mALLOWED ANOMALY";
    for (line, parts, green) in [
        ("show run --color always", &[coloured, HEADLINE, "cause:", SOURCE][..], "PASS"),
        ("show run --markdown", &[": allowed anomaly\n", HEADLINE, "| invoked |", SOURCE], ": pass"),
        ("list .", &["llowed anomaly"], "Pass"),
        ("export run --format junit", &["<skipped message=\"ALLOWED ANOMALY: "], "<failure"),
        ("export run --format html", &["banner allowed", HEADLINE, "&lt;n2&gt;", SOURCE], "banner good"),
    ] {
        let text = output_of(root, line);
        assert!(parts.iter().all(|part| text.contains(part)) && !text.contains(green), "{line}: {text}");
    }
    let index =
        std::fs::read_to_string(root.join(output_of(root, "index . --criterion none").trim())).unwrap();
    assert!(index.contains("badge allowed") && !index.contains("badge good"));
    let json: Value = serde_json::from_str(&output_of(root, "show run --json")).unwrap();
    assert_eq!((&json["outcome"], &json["exit_code"]), (&"pass".into(), &0.into()));
    assert_eq!((&json["allowed_anomaly"], &json["anomalies"][0]["count"]), (&true.into(), &3579.into()));
}

#[test]
fn no_output_of_a_suite_counts_it_as_passed() {
    let run = SuiteRun {
        folder: "a".into(),
        scenario: "a".to_owned(),
        number: 1,
        seed: 1,
        command: Vec::new(),
        took: 1,
        outcome: Outcome::Pass,
        reason: HEADLINE.to_owned(),
        findings: vec![Finding { check: "lost_writes".to_owned(), detail: HEADLINE.to_owned() }],
        measured: None,
    };
    let suite = Suite {
        runs: vec![run],
        scenarios: vec![
            ScenarioRuns {
                scenario: "a".to_owned(),
                outcomes: [(Outcome::Pass, 1)].into(),
                ..ScenarioRuns::default()
            },
            ScenarioRuns { scenario: "b".to_owned(), ..ScenarioRuns::default() },
        ],
        ..Suite::default()
    };
    let directory = tempfile::tempdir().unwrap();
    let results = SuiteResults { suite: &suite, directory: directory.path(), runs: None };
    let document = results.document(Place::Nowhere);
    for (text, scenario) in [
        (without_padding(&document.text(Depth::Brief, ColorMode::Never)), "\na 0 of 1 1 allowed anomaly\n"),
        (document.markdown(), "| a | 0 of 1 | 1 allowed anomaly |"),
    ] {
        let parts = ["0 of 1 run passed, 1 allowed anomaly", scenario, HEADLINE];
        assert!(parts.iter().all(|part| text.contains(part)), "{text}");
    }
    assert!(document.junit().unwrap().contains("<skipped message=\"ALLOWED ANOMALY: 3,579"));
    let json = serde_json::to_value(&suite).unwrap();
    assert_eq!(json["runs"][0]["allowed_anomaly"], true);
    assert_eq!(serde_json::from_value::<Suite>(json).unwrap(), suite);
}
