//! `chaos mutants` finds planted bugs, and raises no false alarms for harmless changes.

use record::{Aim, MutantScore};

use crate::runs::{Scratch, assert_has, printed};

#[test]
#[ignore = "takes long: `cargo test-proofs` runs it"]
fn long_proof_planted_bugs_are_found_by_generic_and_aimed_scenarios() {
    let scratch = Scratch::new();
    let mut mutants =
        scratch.command("mutants --only M14,M45,E1 --parts episodes,scenarios --seeds 2 --controls 2");
    mutants.args(["--scenarios", concat!(env!("CARGO_MANIFEST_DIR"), "/scenarios")]);
    let output = mutants.args(["--json", "--table", "table.md", "--out", "."]).output().unwrap();
    printed(&output, 0);
    let printed: MutantScore = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(MutantScore::read(scratch.folder.path()).unwrap().as_ref(), Some(&printed));
    assert_eq!((printed.caught(Aim::Generic), printed.caught(Aim::Aimed)), ((2, 2), (2, 2)));
    // Controls run without any bug and with a harmless change: two of the random mix, two more as a black box, and
    // one of each scenario that caught a bug.
    assert_eq!((printed.controls, printed.alarms), (2 * (2 + 2 + 2), 0));
    let trials_of_m45 = printed.mutants.iter().find(|runs| runs.id == "M45").unwrap();
    let checks = trials_of_m45.scenarios.iter().flat_map(|trials| trials.checks.keys());
    assert!(checks.into_iter().any(|check| check == "committed_by_majority"));
    let table = std::fs::read_to_string(scratch.path("table.md")).unwrap();
    assert_has(&table, &["Found by episodes (generator 3), evidence service: 2 of 2"]);
    assert_has(
        &table,
        &["| M45 | A leader acknowledges writes before they are replicated | durability | 2 of 2"],
    );
}
