//! Known histories. The name of each file says what it shows.
//!
//! The histories in `histories/ok` pass. Those in `histories/bad` are violations, and the `.txt` file of the same name has the expected
//! results (`UPDATE_GOLDEN=1` rewrites it). Reads from 100 s on return the final value of their key.

use std::path::{Path, PathBuf};

use checker::history::load;
use checker::{self, Options, outcome};
use record::{Check, Outcome};

const FINAL_READS_FROM: u64 = 100_000_000_000;

fn histories(kind: &str) -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/histories").join(kind);
    let mut files: Vec<PathBuf> =
        std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.retain(|path| path.extension().is_some_and(|extension| extension == "jsonl"));
    files.sort();
    files
}

fn check(file: &Path) -> Vec<Check> {
    let (history, _) = load(file, None, |_, _| {}).unwrap();
    let mut operations = history.operations().iter();
    let has_final_reads = operations.any(|operation| operation.start >= FINAL_READS_FROM);
    let options =
        Options { final_reads_from: has_final_reads.then_some(FINAL_READS_FROM), ..Options::default() };
    checker::check(&history, &options)
}

fn report(checks: &[Check]) -> String {
    let mut text = String::new();
    for check in checks {
        text += &format!("{} {:?}: {}\n", check.name, check.status, check.detail);
        for (began, ended) in check.witness.iter().flat_map(|witness| &witness.operations) {
            let ended = ended.as_ref().map_or(String::from("never"), |ended| format!("{:?}", ended.kind));
            text += &format!("  process {} {:?} {:?} {ended}\n", began.process, began.f, began.value);
        }
    }
    text
}

#[test]
fn valid_histories_pass() {
    let files = histories("ok");
    assert!(files.len() >= 10, "only {} histories", files.len());
    for file in files {
        let checks = check(&file);
        assert_eq!(outcome(&checks), Outcome::Pass, "{}:\n{}", file.display(), report(&checks));
    }
}

#[test]
fn violations_have_the_expected_descriptions() {
    let files = histories("bad");
    assert!(files.len() >= 15, "only {} histories", files.len());
    for file in files {
        let checks = check(&file);
        let found = report(&checks);
        assert_eq!(outcome(&checks), Outcome::Violation, "{}:\n{found}", file.display());
        for check in &checks {
            let operations = check.witness.iter().map(|witness| witness.operations.len());
            assert!(
                operations.clone().all(|count| (1..=16).contains(&count)),
                "{}:\n{found}",
                file.display()
            );
        }
        testkit::golden(file.with_extension("txt"), &found);
    }
}

#[test]
fn an_invalid_history_is_reported_with_its_line() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("history.jsonl");
    let event = r#"{"process":1,"type":"ok","f":"write","key":"k","value":"a","time":1}"#;
    std::fs::write(&file, format!("\n{event}\n")).unwrap();
    let error = load(&file, None, |_, _| {}).unwrap_err().to_string();
    assert!(
        error.ends_with("history.jsonl:2: event 1: process 1 completes an operation that it never invoked"),
        "{error}"
    );
}
