//! What the proofs of violations say, and which operations they show.

use checker::history::load;
use checker::{Check, check_linearizable, verdict};

fn event(process: usize, kind: &str, operation: &str) -> String {
    let (f, value) = operation.split_once(' ').unwrap();
    let value = if (f, kind) == ("read", "invoke") { "nil" } else { value };
    format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}\n")
}

/// Checks rounds of operations, separated by `; `. Those of a round, separated by ` | `, are concurrent. Each has a new process.
fn check(rounds: &str) -> Check {
    let (mut text, mut first) = (String::new(), 0);
    for round in rounds.split("; ") {
        for kind in ["invoke", "ok"] {
            text.extend((first..).zip(round.split(" | ")).map(|(process, one)| event(process, kind, one)));
        }
        first += round.split(" | ").count();
    }
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    check_linearizable(&load(file.path(), None, |_, _| {}).unwrap().0)
}

#[track_caller]
fn assert_proof(rounds: &str, words: &str, shown: &[u64]) {
    let witness = check(rounds).witness.unwrap();
    println!("{}", witness.sentence);
    assert!(witness.sentence.contains(words), "{rounds}");
    let processes = witness.operations.iter().map(|(invocation, _)| invocation.process);
    assert_eq!(Vec::from_iter(processes), shown, "{rounds}");
}

fn forty(round: impl Fn(usize) -> String) -> String {
    Vec::from_iter((0..40).map(round)).join("; ")
}

#[test]
fn the_wrong_element_is_named() {
    assert_proof("add 1; read #{}", "without 1, whose add had been", &[0, 1]);
    assert_proof("add 1; read #{1 2}", "with 2, which was never added", &[0, 1]);
    assert_proof("read #{1}; add 1", "with 1, whose add only began", &[0, 1]);
    assert_proof("add 1; delete 1; read #{1}", "with 1, whose delete", &[0, 1, 2]);
    assert_proof("add 1 | add 2 | read #{1} | read #{2}", "with 2 but without 1", &[0, 1, 2, 3]);
    assert_proof("append 1; append 2; read [2 1]", "with 2 before 1", &[0, 1, 2]);
    assert_proof("append 1; read [1 1]", "2 occurrences of 1", &[0, 1]);
    assert_proof(
        "append 1 | append 2; read [1 2]; read [2 1]",
        "with 2 as element 1, where 1",
        &[0, 1, 2, 3],
    );
    let rest = Vec::from_iter((0..40).filter(|element| *element != 30));
    assert_proof(
        &format!("{}; read {rest:?}", forty(|element| format!("add {element}"))),
        "without 30, whose add had been acknowledged at event 62; the other changes",
        &[30, 40],
    );
}

#[test]
fn a_counter_has_a_range() {
    assert_proof("add 2; add 3 | read 1", "allow only 2 to 5", &[0, 1, 2]);
    assert_proof("add 2; add 3 | read 4", "some values from 2 to 5", &[0, 1, 2]);
    let long = forty(|_| "add 1".into()) + "; read 40; add 1; read 40";
    assert_proof(&long, "only 41; the other adds are not listed", &[40, 41, 42]);
}

#[test]
fn a_mutex_is_shown_without_its_earlier_holders() {
    let long = forty(|_| "acquire nil; release nil".into()) + "; acquire nil; acquire nil";
    assert_proof(&long, "process 80 had held it", &[80, 81]);
}

#[test]
fn a_correct_read_is_not_accused() {
    assert_proof("write 1; write 2; read 1; read 2", "returned 1", &[0, 1, 2]);
    assert_proof("write 1; write 2; read 2; read 1", "returned 1", &[0, 1, 3]);
    assert_proof("write 1 | write 2; read 1; read 2", "returned 2", &[0, 1, 2, 3]);
}

#[test]
fn a_long_chain_of_swaps_is_cut_to_its_core() {
    let chain = format!("write 0; {}", forty(|from| format!("cas [{from} {}]", from + 1)));
    assert_proof(&format!("{chain}; read 39"), "starts from 39:", &[40, 41]);
    assert_proof(&format!("{chain}; cas [30 99]"), "starts from 30:", &[31, 41]);
    assert_proof(&format!("{chain}; write 99; read 40"), "starts from 39:", &[40, 41, 42]);
}

#[test]
fn any_of_the_first_reads_may_have_seen_the_initial_value() {
    assert_proof("read 3 | read 0 | write 3; write 0", "--initial 0", &[1, 3]);
    assert!(!check("write 3; read 0; write 0").detail.contains("--initial"));
}

#[test]
fn the_reason_has_no_key_if_the_history_has_none() {
    let reason = verdict(vec![check("add 1; read #{}")]).reason;
    assert!(reason.ends_with("at event 2"), "{reason}");
}
