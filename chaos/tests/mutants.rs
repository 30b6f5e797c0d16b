//! `chaos mutants` finds planted bugs, raises no false alarms for harmless changes, and rejects wrong arguments
//! before any run.

use std::path::Path;
use std::process::{Command, Output};

use record::{Aim, MutantScore};

fn mutants(out: &Path, arguments: &[&str]) -> Output {
    let scenarios = Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios");
    let output = Command::new(env!("CARGO_BIN_EXE_chaos"))
        .args(["mutants", "--seeds", "2", "--controls", "2", "--scenarios"])
        .arg(scenarios)
        .arg("--out")
        .arg(out)
        .args(arguments)
        .output()
        .unwrap();
    println!("{}", String::from_utf8_lossy(&output.stdout));
    println!("{}", String::from_utf8_lossy(&output.stderr));
    output
}

#[test]
#[ignore = "takes long: `cargo test-proofs` runs it"]
fn long_proof_planted_bugs_are_found_by_generic_and_aimed_scenarios() {
    let folder = tempfile::tempdir().unwrap();
    let table = folder.path().join("table.md");
    let output = mutants(
        folder.path(),
        &[
            "--only",
            "M14,M45,E1",
            "--parts",
            "episodes,scenarios",
            "--json",
            "--table",
            &table.display().to_string(),
        ],
    );
    assert_eq!(output.status.code(), Some(0));
    let printed: MutantScore = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(MutantScore::read(folder.path()).unwrap().as_ref(), Some(&printed));
    assert_eq!((printed.caught(Aim::Generic), printed.caught(Aim::Aimed)), ((2, 2), (2, 2)));
    // Controls run without any bug and with a harmless change: two of the random mix, two more as a black box, and
    // one of each scenario that caught a bug.
    assert_eq!((printed.controls, printed.alarms), (2 * (2 + 2 + 2), 0));
    let trials_of_m45 = printed.mutants.iter().find(|runs| runs.id == "M45").unwrap();
    let checks = trials_of_m45.scenarios.iter().flat_map(|trials| trials.checks.keys());
    assert!(checks.into_iter().any(|check| check == "committed_by_majority"));
    let table = std::fs::read_to_string(table).unwrap();
    assert!(table.contains("Found by episodes (generator 1), evidence service: 2 of 2"), "{table}");
    assert!(
        table.contains(
            "| M45 | A leader acknowledges writes before they are replicated | durability | 2 of 2"
        ),
        "{table}"
    );
}

#[test]
fn an_unknown_bug_is_rejected_before_any_run() {
    let folder = tempfile::tempdir().unwrap();
    let output = mutants(folder.path(), &["--only", "M99"]);
    assert_eq!(output.status.code(), Some(2));
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(printed.contains("no such bug: M99"), "{printed}");
    let printed = mutants(folder.path(), &["--only", "P2"]).stderr;
    assert!(String::from_utf8_lossy(&printed).contains("use `loadgen compare`"));
    assert_eq!(MutantScore::read(folder.path()).unwrap(), None);
}
