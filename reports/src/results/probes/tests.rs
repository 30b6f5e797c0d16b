use serde_json::{Value, json};

use super::*;
use crate::ColorMode;

fn probe(purpose: &str) -> Value {
    let latency = Percentiles { p50: Some(3_000_000), ..Percentiles::default() };
    json!({
        "purpose": purpose, "rate": 60.0, "achieved_rate": 54.0, "verdict": "passed", "reasons": [], "objectives": [],
        "latency": latency, "folder": "elsewhere/01-60",
    })
}

#[test]
fn a_sweep_has_its_rates_and_leads_to_its_probes() {
    let folder = tempfile::tempdir().unwrap();
    let sweep =
        json!({"seed": 7, "store": "otter 2", "sweep": {"points": [probe("")], "probes": [probe("sweep")]}});
    std::fs::write(folder.path().join("sweep.json"), sweep.to_string()).unwrap();
    std::fs::create_dir(folder.path().join("01-60")).unwrap();
    std::fs::write(folder.path().join("01-60/report.html"), "").unwrap();
    let (sweep, page) = (Probes::read(folder.path()).unwrap().unwrap(), folder.path().join("results.html"));
    let document = sweep.document(Some((folder.path(), &SideBySide::default())), Place::File(&page));
    let text = document.text(Depth::Full, ColorMode::Never);
    for part in ["MEASURED  no knee can be found", "54.0", "3.00 ms", "kept up", "1 probe, seed 7"] {
        assert!(text.contains(part), "{part}: {text}");
    }
    assert_eq!(text.matches("otter 2").count(), 1, "{text}");
    assert!(document.page().contains("href=\"./01-60/report.html\""));
}

#[test]
fn a_search_begins_with_its_capacity_or_its_error() {
    let search = json!({"capacity": {"is": "below", "rate": 60.0}, "probes": [probe("baseline")]});
    for (record, expected) in [
        (json!({"slo": ["p99<1s"], "search": search}), "CAPACITY: < 60/s: no rate passed within p99<1s"),
        (json!({"error": "it is gone", "search": {"probes": []}}), "ERROR: it is gone"),
    ] {
        let search: Probes = serde_json::from_value(record).unwrap();
        assert_eq!(search.document(None, Place::Nowhere).headline().to_string(), expected);
    }
}

#[test]
fn a_sweep_without_a_success_has_measured_nothing() {
    let mut failed = probe("sweep");
    (failed["achieved_rate"], failed["verdict"]) = (json!(0.0), json!("failed"));
    let sweep: Probes =
        serde_json::from_value(json!({"sweep": {"points": [failed], "probes": [failed]}})).unwrap();
    let headline = sweep.document(None, Place::Nowhere).headline().to_string();
    assert_eq!(
        headline,
        format!("{}: no operation has succeeded", EndingKind::Failures.word().to_uppercase())
    );
}

#[test]
fn a_verdict_matches_the_objective() {
    assert_eq!([true, false].map(|without| ProbeVerdict::Passed.name(without)), ["kept up", "passed"]);
}
