use judge::crash_states::TriedStates;
use judge::facts::{Cause, FailedNode};
use record::Witness;

use super::*;

const SCENARIO: &str =
    "name: a\nduration: 9s\nepisodes: [{ name: one, steps: [kill: { target: n1, for: 1s }] }]";

/// Adds a run whose checks have these proofs, and whose nodes have failed with these last words.
fn add_failures(ledger: &mut Ledger, proofs: &[(CheckName, &str)], exits: &[(&str, Option<Cause>)]) -> Entry {
    let violated = |&(name, sentences): &(CheckName, &str)| {
        let mut proofs = sentences.lines().map(|line| Witness {
            key: "k".into(),
            sentence: line.to_owned(),
            operations: Vec::new(),
        });
        record::Check {
            witness: proofs.next(),
            further: proofs.collect(),
            ..name.check(CheckStatus::Violation, sentences.to_owned())
        }
    };
    let mut checks = Vec::from_iter(proofs.iter().map(violated));
    let has_crashed = exits.iter().any(|(_, excuse)| excuse.is_none());
    checks.extend(has_crashed.then(|| CheckName::NoCrashes.check(CheckStatus::Liveness, String::new())));
    let outcome = match (proofs, has_crashed) {
        ([], false) => Outcome::Pass,
        ([], true) => Outcome::Liveness,
        _ => Outcome::Violation,
    };
    let failed = |&(said, after): &(&str, Option<Cause>)| {
        let message = format!("node n1 exited unexpectedly; from panic-hunt/runs/1/nodes/n1/log: {said}");
        (FailedNode { after, ..FailedNode::exit(Some("n1".to_owned()), 0, message) }, Some(0))
    };
    let (number, seed) = ledger.next_run(ZERO).unwrap();
    ledger.add(&Ended {
        number,
        seed,
        scenario: &Scenario::parse("a.yaml", SCENARIO).unwrap(),
        verdict: &Verdict { outcome, reason: "headline".to_owned(), checks },
        exploration: &Exploration {
            suspect: Some(0),
            failed_nodes: exits.iter().map(failed).collect(),
            ..Exploration::default()
        },
        folder: &format!("runs/{number}"),
        times: HuntTimes::default(),
        confirmation: Confirmation::NotNeeded,
        after: SECOND,
    })
}

#[test]
fn proofs_with_other_words_are_other_finds_and_those_with_other_numbers_are_not() {
    let mut ledger = ledger();
    let mut new_finds = |proofs: &[_]| add_failures(&mut ledger, proofs, &[]).new_finds;
    let (watches, locks) = (CheckName::Watches, CheckName::MutualExclusion);
    assert_eq!(new_finds(&[(watches, "n1 at 3.2 s sent k4 twice")]), [0]);
    assert_eq!(new_finds(&[(watches, "n3 at 17.5 s sent k81 twice")]), [0; 0]);
    assert_eq!(new_finds(&[(watches, "n1 at 3.2 s left out k4"), (locks, "two held l1")]), [1, 2]);
    // A lost write explains what a watch has missed.
    assert_eq!(new_finds(&[(CheckName::Linearizable, "k4 was lost"), (watches, "it ended early")]), [3]);
    assert_eq!(ledger.progress(false).known, ["one".to_owned()].into());
}

#[test]
fn crash_states_are_one_find_if_the_same_change_matters_wherever_the_power_was_cut() {
    let mut ledger = ledger();
    let mut new_finds = |files: &str, kind: &str| {
        let failure = serde_json::json!({
            "origin": {
                "node": "n1", "point": "", "files": files, "is_first_start": false, "model": "ext4",
                "undone": [kind], "causes": [{ "shown": kind, "kind": kind }],
            },
            "symptom": { "no-start": "" },
            "is_repeated": true,
        });
        let failures = vec![serde_json::from_value(failure).unwrap()];
        let crash_states = Some(TriedStates { failures, ..TriedStates::default() });
        let checks = vec![CheckName::CrashStates.check(CheckStatus::Liveness, String::new())];
        let (number, seed) = ledger.next_run(ZERO).unwrap();
        let entry = ledger.add(&Ended {
            number,
            seed,
            scenario: &Scenario::parse("a.yaml", SCENARIO).unwrap(),
            verdict: &Verdict { outcome: Outcome::Liveness, reason: "headline".to_owned(), checks },
            exploration: &Exploration { crash_states, ..Exploration::default() },
            folder: &format!("runs/{number}"),
            times: HuntTimes::default(),
            confirmation: Confirmation::NotNeeded,
            after: SECOND,
        });
        entry.new_finds
    };
    assert_eq!(new_finds("db", "write to key"), [0]);
    assert_eq!(new_finds("log", "write to key"), [0; 0]);
    assert_eq!(new_finds("log", "creation of log"), [1]);
}

#[test]
fn a_resumed_hunt_shrinks_the_finds_of_a_run_that_were_left() {
    let mut ledger = ledger();
    let top =
        |function| format!("panic: nil pointer | goroutine 7 | db.(*Tx).{function}(0x1) | … | last line");
    let exits = [(&*top("Get"), None), ("panic: full", Some(Cause::DiskError)), (&*top("Put"), None)];
    assert_eq!(add_failures(&mut ledger, &[], &exits).new_finds, [0, 1, 2]);
    let reproduction = Reproduction::NotReproduced { runs: 1 };
    ledger.end_shrinking(0, Search { reproduction, budget: ZERO, took: ZERO, is_interrupted: false });
    assert_eq!(Ledger::new(ledger.record(SECOND), SECOND).left_to_shrink, [2]);
}

#[test]
fn each_distinct_panic_is_a_find_whose_run_is_kept_also_with_an_excuse() {
    let mut ledger = ledger();
    let full = Some(Cause::DiskError);
    assert!(!add_failures(&mut ledger, &[], &[("no space left on device", full)]).is_kept);
    assert!(add_failures(&mut ledger, &[], &[("panic: cannot save 0x12", full)]).is_kept);
    assert!(!add_failures(&mut ledger, &[], &[("panic: cannot save 0x7f", full)]).is_kept);
    assert!(!ledger.has_violation());
    add_failures(&mut ledger, &[], &[("panic: nil map", None), ("assertion failed: term", None)]);
    let finds = Vec::from_iter(ledger.hunt.finds.iter().map(|find| (find.outcome, find.runs, &*find.reason)));
    assert_eq!(
        finds,
        [
            (
                Outcome::Pass,
                2,
                "n1 has failed, which a fault of its disk or its removal allows: panic: cannot save 0x12"
            ),
            (Outcome::Liveness, 1, "n1 has failed: panic: nil map"),
            (Outcome::Liveness, 1, "n1 has failed: assertion failed: term"),
        ]
    );
}

#[test]
fn each_kind_of_violation_in_one_check_is_a_find() {
    let mut ledger = ledger();
    let mut new_finds =
        |proofs| add_failures(&mut ledger, &[(CheckName::Watches, proofs)], &[]).new_finds.len();
    assert_eq!(new_finds("sent it twice\nleft out the delete"), 2);
    assert_eq!(new_finds("left out the delete\nsent it late\nsent it twice"), 1);
}

#[test]
fn an_exception_is_a_find_and_so_is_the_same_panic_in_another_place() {
    let mut ledger = ledger();
    let mut is_new = |said| add_failures(&mut ledger, &[], &[(said, Some(Cause::DiskError))]).is_kept;
    assert!(is_new("java.lang.IllegalStateException: the journal is broken"));
    assert!(is_new("Traceback (most recent call last): | … | KeyError: 'lease'"));
    assert!(is_new("Traceback (most recent call last): | … | ZeroDivisionError: division by zero"));
    assert!(is_new("panicked at src/wal.rs:12:5: | called `unwrap` on db.local:7001"));
    assert!(is_new("panicked at src/wal.rs:40:5: | called `unwrap` on db.local:7001"));
    assert!(!is_new("panicked at src/wal.rs:40:5: | called `unwrap` on db.local:7002"));
}
