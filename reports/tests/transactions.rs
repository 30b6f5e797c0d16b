//! Proofs of anomalies of transactions, in every output.

use std::path::Path;

use record::transaction::Proof;
use record::{Anomaly, AnomalyKind, Check, CheckStatus, Outcome, Run, RunFolder, Verdict};
use reports::detail::Detail;
use reports::document::Depth;
use reports::{ColorMode, JudgedRun};
use serde_json::{Value, json};

use crate::common::fixture;
use crate::several::output_of;

const HEADLINE: &str = "write skew (G2-item), which serializability forbids";
const CLAUSE: &str = "T1 read key a as [], without the 1 that T2 appended";

/// A write skew in the format of version 1. `key` is one of its two keys.
fn stored_proof(key: &str) -> Value {
    let step = |action, key, values: &[&str]| json!({ "action": action, "key": key, "values": values, "is_involved": true });
    let transaction = |process, read, appended| {
        json!({
            "process": process, "node": key, "line": 7, "index": null, "outcome": "ok", "start": 2_000_000_000, "end": 2_004_000_000,
            "steps": [step("read-list", read, &[]), step("append", appended, &["1"])],
        })
    };
    let edge = |from: usize, key| {
        let clause = format!("T{} read key {key} as [], without the 1 that T{} appended", from + 1, 2 - from);
        json!({ "from": from, "to": 1 - from, "kind": "rw", "key": key, "steps": [0, 1], "clause": clause })
    };
    json!({
        "schema": 1, "phenomenon": "anti-dependency-cycle", "broken": "serializable", "holds": "strong-snapshot-isolation",
        "cases": 3, "has_clock": true, "transactions": [transaction("4", "a", key), transaction("5", key, "a")],
        "edges": [edge(0, "a"), edge(1, key)], "conclusion": "so each must come before the other",
    })
}

fn judged(proof: Value, is_allowed: bool) -> (Verdict, Anomaly) {
    let proof: Proof = serde_json::from_value(proof).unwrap();
    let mut anomaly = Anomaly::of_isolation(vec![proof], 4000).unwrap();
    anomaly.allowed = is_allowed;
    let (outcome, status) = if is_allowed {
        (Outcome::Pass, CheckStatus::NotPromised)
    } else {
        (Outcome::Violation, CheckStatus::Violation)
    };
    let check =
        Check { witness: anomaly.witness.clone(), ..Check::new("isolation", status, anomaly.headline()) };
    let verdict = Verdict { outcome, reason: anomaly.headline(), checks: vec![check] };
    (verdict, anomaly)
}

fn write_run(path: &Path, proof: Value, is_allowed: bool) -> RunFolder {
    let (original, folder) = (fixture("chaos-violation"), RunFolder::create(path).unwrap());
    folder.write_manifest(&original.read_manifest().unwrap().unwrap()).unwrap();
    folder.write_timeline(&original.read_timeline().unwrap().unwrap()).unwrap();
    let (verdict, anomaly) = judged(proof, is_allowed);
    folder.write_verdict_with(&verdict, &[anomaly]).unwrap();
    folder
}

/// The brief text and the page of a history that belongs to no run.
fn of_history(name: &str, proof: Value) -> (String, String) {
    let (verdict, anomaly) = judged(proof, false);
    let run = Run { folder: name.to_owned(), verdict: Some(verdict), ..Run::default() };
    let history = JudgedRun::of_history(&run, vec![anomaly]);
    (history.document().text(Depth::Brief, ColorMode::Never), history.page(&Detail::default()))
}

fn reports(run: &RunFolder, line: &str) -> String {
    output_of(run.path(), &format!("{line} ."))
}

#[test]
fn every_output_has_the_proof_of_a_violation_and_of_an_allowed_anomaly() {
    for is_allowed in [false, true] {
        let root = tempfile::tempdir().unwrap();
        let run = write_run(root.path(), stored_proof("b"), is_allowed);
        let steps = "read key a → [], append 1 to key b";
        let models = "weakest broken: serializable; strongest that holds: strong-snapshot-isolation";
        for (line, parts) in [
            ("show", &[HEADLINE][..]),
            ("show --markdown", &["write skew", "| T2 | process 5 at b | 2.000000 s |", models]),
            ("export --format junit", &[HEADLINE, CLAUSE]),
            ("export --format html", &[HEADLINE, CLAUSE, "two doctors", "(rw, key b)", "When they ran"]),
        ] {
            let text = reports(&run, line);
            assert!(parts.iter().all(|part| text.contains(part)), "{line}: {text}");
        }
        let document = JudgedRun::read(&run, &Run::read(&run).unwrap()).document();
        let text = document.text(Depth::Brief, ColorMode::Never);
        assert!([HEADLINE, CLAUSE, steps, models].iter().all(|part| text.contains(part)), "{text}");
        let page = reports(&run, "export --format html");
        assert_eq!(page.matches("class=\"arrow missed\"").count(), 2);
        assert_eq!(page.matches("id=\"transactions\"").count(), 1);
        assert!(!page.contains("class=\"witness\""), "the proof replaces the witness");
        assert!(page.find("id=\"transactions\"") < page.find("id=\"charts\""));
        assert!(page.contains(r#""finding-moment" data-a="2004000""#));
        assert_eq!(page.contains("b: T2 → committed"), !is_allowed);
    }
}

#[test]
fn a_proof_is_stored_as_it_was_and_one_of_a_later_version_leaves_its_witness() {
    let root = tempfile::tempdir().unwrap();
    let run = write_run(root.path(), stored_proof("b"), false);
    let text = std::fs::read_to_string(run.file("verdict.json")).unwrap();
    let mut document: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(document["anomalies"][0]["proofs"], json!([stored_proof("b")]));

    document["anomalies"][0]["proofs"][0]["schema"] = json!(2);
    std::fs::write(run.file("verdict.json"), document.to_string()).unwrap();
    let anomaly = run.read_anomalies().unwrap().remove(0);
    assert_eq!((anomaly.kind, anomaly.proofs.len()), (AnomalyKind::Isolation, 0));
    let page = reports(&run, "export --format html");
    assert!(page.contains(CLAUSE) && page.contains("class=\"witness\""));
}

#[test]
fn keys_stay_text() {
    let key = "<b onx=1>\u{1b}[2J";
    let (lines, page) = of_history(key, stored_proof(key));
    assert!(lines.contains("<b onx=1>") && !lines.contains('\u{1b}'), "{lines}");
    assert!(page.contains("&lt;b onx=1&gt;") && page.contains(HEADLINE));
    let root = tempfile::tempdir().unwrap();
    let run = write_run(root.path(), stored_proof(key), false);
    for text in [page, reports(&run, "show --markdown"), reports(&run, "export --format junit")] {
        assert!(!text.replace("\\<", "").contains("<b onx") && !text.contains('\u{1b}'), "{text}");
    }
    assert!(!reports(&run, "show").contains('\u{1b}'));
}

#[test]
fn a_long_or_damaged_proof_gives_a_page_of_limited_size() {
    let mut proof = stored_proof("b");
    let mut transaction = proof["transactions"][0].clone();
    transaction["steps"] = json!(vec![transaction["steps"][0].clone(); 500]);
    (transaction["start"], transaction["end"]) = (json!(u64::MAX), json!(0));
    proof["transactions"] = json!(vec![transaction; 100]);
    proof["edges"][0]["to"] = json!(u64::MAX);
    proof["edges"][1]["steps"] = json!([900, 900]);
    let (_, page) = of_history("history.edn", proof);
    assert!(page.contains("88 more transactions") && page.contains("… 488 more steps"));
    assert!(page.len() < 150_000 && !page.contains("NaN"), "{}", page.len());
}
