//! Every format says how a run ended, whatever the ending.

use std::fs;
use std::path::Path;
use std::time::UNIX_EPOCH;

use quick_junit::{NonSuccessKind, Report, TestCaseStatus};
use record::hlog::{IntervalLog, LogWriter};
use record::{Ending, EndingKind as Kind, LATENCY_FILE, Run, RunFolder};
use reports::formats::{FORMATS, FinishedRun, Format, FormatError, Selection, named};
use serde_json::{Value, json};

use crate::several::{changed, copied};

const REASON: &str = "the reason of this ending";

/// Each ending with its exit codes, and its result in JUnit.
const ENDINGS: [(Kind, Option<u8>, &str); 22] = [
    (Kind::Pass, Some(0), "success"),
    (Kind::AllowedAnomaly, Some(0), "skipped"),
    (Kind::Violation, Some(1), "failure"),
    (Kind::Liveness, Some(3), "failure"),
    (Kind::Inconclusive, Some(4), "skipped"),
    (Kind::Error, Some(5), "error"),
    (Kind::Interrupted, Some(130), "skipped"),
    (Kind::Valid, Some(0), "success"),
    (Kind::Overloaded, Some(0), "skipped"),
    (Kind::GeneratorBound, Some(0), "skipped"),
    (Kind::Noisy, Some(0), "skipped"),
    (Kind::Noisy, Some(98), "failure"),
    (Kind::Unsteady, Some(0), "skipped"),
    (Kind::TooThin, Some(0), "skipped"),
    (Kind::Failures, Some(0), "skipped"),
    (Kind::Failures, Some(98), "failure"),
    (Kind::ImpossibleValues, Some(1), "failure"),
    (Kind::Aborted, Some(97), "failure"),
    (Kind::ThresholdFailed, Some(99), "failure"),
    (Kind::Worse, Some(1), "failure"),
    (Kind::Undecided, Some(4), "skipped"),
    (Kind::NoVerdict, None, "error"),
];

/// A run with a valid load, which records this ending as its program does.
fn run_with(path: &Path, ending: &Ending) -> RunFolder {
    let outcome = match ending.kind {
        Kind::Pass | Kind::AllowedAnomaly => Some("pass"),
        Kind::Violation | Kind::Liveness | Kind::Inconclusive | Kind::Error | Kind::Interrupted => {
            Some(ending.kind.name())
        }
        _ => None,
    };
    copied(path, "load");
    if let Some(outcome) = outcome {
        let allowed = json!({ "name": "lost_writes", "status": "not-promised", "detail": REASON });
        let checks = Vec::from_iter((ending.kind == Kind::AllowedAnomaly).then_some(allowed));
        let verdict = json!({ "outcome": outcome, "reason": REASON, "checks": checks });
        fs::write(path.join("verdict.json"), verdict.to_string()).unwrap();
    } else {
        changed(path, "manifest.json", |manifest| manifest["ending"] = json!(ending));
    }
    let mut histogram = hdrhistogram::Histogram::new(3).unwrap();
    histogram.record(1_000_000).unwrap();
    let mut log = LogWriter::begin(Vec::new(), UNIX_EPOCH, &[]).unwrap();
    log.interval(None, 0, 1_000_000_000, &histogram).unwrap();
    fs::write(path.join(LATENCY_FILE), log.finish().unwrap()).unwrap();
    RunFolder::open(path).unwrap()
}

fn exported(folder: &RunFolder, format: &dyn Format) -> Result<String, FormatError> {
    let (run, mut text) = (FinishedRun::read(folder.clone(), format, &Selection::default())?, Vec::new());
    format.write(&run, &mut text)?;
    Ok(String::from_utf8(text).unwrap())
}

/// The result of the first test case.
fn first_result(xml: &str) -> &'static str {
    let root = xml.lines().find(|line| line.starts_with("<testsuites")).unwrap();
    assert!(!root.contains("skipped"), "Jenkins's xUnit refuses {root}");
    let report = Report::deserialize_from_str(xml).unwrap();
    let case = &report.test_suites[0].test_cases[0];
    assert_eq!(case.name.as_str(), "run");
    match case.status {
        TestCaseStatus::Success { .. } => "success",
        TestCaseStatus::Skipped { .. } => "skipped",
        TestCaseStatus::NonSuccess { kind: NonSuccessKind::Failure, .. } => "failure",
        TestCaseStatus::NonSuccess { .. } => "error",
    }
}

/// Whether the text of a format tells its reader the ending.
fn says(format: &str, text: &str, ending: &Ending, in_junit: &str) -> bool {
    let (name, word) = (ending.kind.name(), ending.kind.word());
    let code = ending.exit_code.map(|code| code.to_string());
    let parsed = || serde_json::from_str::<Value>(text).unwrap();
    let sample = |metric: &str| {
        let line = text.lines().find(|line| line.starts_with(metric));
        line.map(|line| line.rsplit(' ').next().unwrap().to_owned())
    };
    let has_comment = || text.contains(&format!("\n# {}: {REASON}", word.to_lowercase())) != ending.is_good();
    match format {
        "hgrm" => has_comment() && text.contains("\n#[Buckets = ") && text.contains("\n# started_at: "),
        "hlog" => has_comment() && IntervalLog::read(text.as_bytes()).is_ok(),
        "csv" | "csv-intervals" => {
            let (header, rows) = text.split_once('\n').unwrap();
            let end = format!(",{name},{},", code.unwrap_or_default());
            header.contains(",ending,exit_code,store,run_started_at,run_length_s,run_ok_per_s")
                && !rows.is_empty()
                && rows.lines().all(|row| row.contains(&end))
        }
        "prometheus" => {
            text.contains(&format!(",ending=\"{name}\"}} 1\n"))
                && sample("whitewater_exit_code") == code
                && (sample("whitewater_valid").unwrap() == "0") == ending.has_failed()
        }
        "bmf" => !ending.has_failed(),
        "json" => parsed()["ending"] == json!(ending),
        "trace" => parsed()["otherData"]["ending"] == json!(ending),
        "summary" => {
            ["ending", "reason", "exit_code"].map(|key| parsed()[key].clone())
                == [json!(name), json!(REASON), json!(ending.exit_code)]
        }
        "text" => text.starts_with(&word.to_uppercase()) && text.lines().next().unwrap().ends_with(REASON),
        "markdown" => text.contains(&format!(": {}\n\n", word.to_lowercase())) && text.contains(REASON),
        "html" => text.contains(word) && text.contains(REASON),
        "junit" => first_result(text) == in_junit && text.contains(REASON),
        _ => panic!("how does `{format}` say the ending? Add it here"),
    }
}

#[test]
fn every_format_says_every_ending_or_refuses_the_run() {
    for kind in Kind::ALL {
        assert!(ENDINGS.iter().any(|(listed, ..)| listed == kind), "{kind:?}");
    }
    for (kind, exit_code, in_junit) in ENDINGS {
        let reason = REASON.to_owned();
        let (ending, here) = (Ending { kind, reason, exit_code }, tempfile::tempdir().unwrap());
        let folder = run_with(here.path(), &ending);
        for format in FORMATS {
            match exported(&folder, *format) {
                Ok(text) => {
                    assert!(says(format.name(), &text, &ending, in_junit), "{format:?}, {ending:?}: {text}")
                }
                Err(error) => assert!(
                    format.name() == "bmf" && ending.has_failed() && error.to_string().contains(REASON),
                    "{format:?}, {ending:?}: {error}"
                ),
            }
        }
    }
}

#[test]
fn every_format_says_the_store_the_start_the_length_and_the_throughput() {
    const START: &str = "2026-01-02T03:04:05Z";
    let here = tempfile::tempdir().unwrap();
    let folder = run_with(here.path(), &Ending::new(Kind::Valid, REASON, 0));
    changed(here.path(), "manifest.json", |manifest| {
        manifest["configuration"] = json!({ "target": "etcd", "store": { "settings": ["fsync=no"] } });
    });
    for format in FORMATS {
        let text = exported(&folder, *format).unwrap();
        let packed = String::from_iter(text.split_whitespace());
        let parts = match format.name() {
            "hgrm" | "hlog" => [START, "#length_s:20.000", "#ok_per_s:1987.700"],
            "csv" | "csv-intervals" => [START, "Z,20.000,", ",1987.700"],
            "prometheus" => ["}1767323045", "}20#", "}1987.7"],
            "bmf" => [
                r#""start-time-seconds":{"value":1767323045.0}"#,
                r#""length-seconds":{"value":20.0}"#,
                r#""throughput":{"value":1987.7"#,
            ],
            "json" | "summary" | "trace" => [START, r#""length_s":20.0"#, r#""ok_per_s":1987.7"#],
            "junit" => [START, r#""length_s"value="20.000""#, r#""ok_per_s"value="1987.700""#],
            "text" | "markdown" | "html" => [START, "20.0s", "1,988/s"],
            other => panic!("what does {other} say?"),
        };
        for part in parts.into_iter().chain(["etcdwithfsync=no"]) {
            assert!(packed.contains(part), "{format:?} lacks {part}: {text}");
        }
    }
}

#[test]
fn the_ending_of_an_older_record_follows_from_the_rest() {
    let threshold = |expression: &str, verdict: &str| json!({ "thresholds": [{ "expression": expression, "verdict": verdict, "limit": 1, "unit": "count", "reason": "" }] });
    let partial = json!({ "partial": true });
    let overflow = json!({ "partial": true, "configuration": { "load": { "overflow": "abort" } } });
    let unsent = json!({ "counts": { "ok": 1000, "failed": 0, "unknown": 0, "unsent": 1 } });
    let mut noisy = json!({});
    noisy["verdict"] = json!(record::LoadVerdict::Noisy(String::new()));
    let (none, command) = (json!({}), |flag: &str| json!({ "command": ["loadgen", "run", flag] }));
    for (manifest, load, kind, code) in [
        (&none, &none, Kind::Valid, Some(0)),
        (&none, &json!({ "integrity_errors": 1 }), Kind::ImpossibleValues, Some(1)),
        (&none, &threshold("errors:count<1", "fail"), Kind::ThresholdFailed, Some(99)),
        (&none, &threshold("errors:count<1", "inconclusive"), Kind::Valid, Some(0)),
        (&command("--strict"), &threshold("errors:count<1", "inconclusive"), Kind::ThresholdFailed, Some(99)),
        (&command("--fail-on=too-thin,noisy"), &noisy, Kind::Noisy, Some(98)),
        (&command("--fail-on=too-thin"), &noisy, Kind::Noisy, Some(0)),
        (&partial, &unsent, Kind::Interrupted, Some(130)),
        (&overflow, &unsent, Kind::Aborted, Some(97)),
        (&partial, &threshold("errors:count<1 abort", "fail"), Kind::Aborted, Some(97)),
        (&json!({ "kind": "chaos" }), &none, Kind::NoVerdict, None),
        (
            &json!({ "ending": { "kind": "of-a-later-version", "reason": "", "exit_code": 96 } }),
            &none,
            Kind::NoVerdict,
            Some(96),
        ),
    ] {
        let here = tempfile::tempdir().unwrap();
        copied(here.path(), "load");
        for (file, fields) in [("manifest.json", manifest), ("load.json", load)] {
            let fields = fields.as_object().unwrap().clone();
            changed(here.path(), file, |document| document.as_object_mut().unwrap().extend(fields));
        }
        let ending = Run::read(&RunFolder::open(here.path()).unwrap()).unwrap().ending();
        assert_eq!((ending.kind, ending.exit_code), (kind, code), "{manifest} {load}");
    }
}

#[test]
fn metrics_count_the_lost_writes_even_of_a_run_without_a_load() {
    let here = tempfile::tempdir().unwrap();
    copied(here.path(), "chaos-violation");
    fs::remove_file(here.path().join("load.json")).unwrap();
    let lost = record::Anomaly::new(record::AnomalyKind::LostWrites, (86, 417), None);
    changed(here.path(), "verdict.json", |verdict| verdict["anomalies"] = json!([lost]));
    let text = exported(&RunFolder::open(here.path()).unwrap(), named("prometheus").unwrap()).unwrap();
    for (metric, value) in [("lost_writes", "} 86"), ("exit_code", "} 1"), ("valid", "} 0")] {
        let is_sample =
            |line: &str| line.starts_with(&format!("whitewater_{metric}{{")) && line.ends_with(value);
        assert!(text.lines().any(is_sample), "{text}");
    }
}
