//! One small history for each anomaly and pitfall, with its name, its models and its sentence.

use checker::CheckStatus;
use checker::transactions::Isolation::*;
use checker::transactions::judge;
use checker::transactions::{History, Isolation, check};

use super::loaded;

/// A history from rounds of transactions. Those of a round, separated by `|`, run at the same time, each in a new process. A transaction is
/// its steps, after `fail` or `info` if that is its outcome.
fn rounds(rounds: &[&str]) -> History {
    let (mut text, mut process) = (String::new(), 0);
    for round in rounds {
        let mut completions = String::new();
        for transaction in round.split('|') {
            let (outcome, steps) = transaction.split_at(transaction.find('[').unwrap());
            let outcome = Some(outcome.trim()).filter(|outcome| !outcome.is_empty()).unwrap_or("ok");
            text += &format!("{{:type :invoke, :process {process}, :value [{steps}]}}\n");
            completions += &format!("{{:type :{outcome}, :process {process}, :value [{steps}]}}\n");
            process += 1;
        }
        text += &completions;
    }
    loaded(text)
}

#[track_caller]
fn assert_anomaly(history: &[&str], title: &str, models: (Isolation, Option<Isolation>), sentence: &str) {
    let judgement = judge(&rounds(history), StrictSerializable);
    assert_eq!(judgement.check.status, CheckStatus::Violation, "{}", judgement.check.detail);
    let proof = &judgement.proofs[0];
    assert_eq!(
        (&*proof.title(), (proof.broken.unwrap(), proof.holds), &*proof.sentence()),
        (title, models, sentence)
    );
}

#[test]
fn reads_that_read_committed_forbids() {
    for (history, title, sentence) in [
        (
            &["[:append :x 1]", "[:r :x [1 9]]"][..],
            "garbage read",
            "T1 read key :x as [1 9], but no transaction appended 9 to that key; T2 appended values that were read",
        ),
        (
            &["[:append :x 1]", "[:r :x [1 1]]"],
            "duplicate elements",
            "T1 appended 1 to key :x, and T2 read it in [1 1]; 1 was appended once, but is in the list twice",
        ),
        (
            &["fail [:append :x 1]", "[:append :x 2]", "[:r :x [1 2]]"],
            "aborted read (G1a)",
            "T1 appended 1 to key :x, and T2 read it in [1 2]; but T1 failed, so nothing of it may be seen; T3 appended values that were read",
        ),
        (
            &["[:append :x 1] [:append :x 2] | [:r :x [1]]"],
            "intermediate read (G1b)",
            "T1 appended 1 to key :x, and T2 read it in [1]; but T1 then appended 2, so that state was never committed",
        ),
        (
            &["[:r :x [1]] [:append :x 1]"],
            "future read",
            "T1 read key :x as [1], before it appended 1 itself",
        ),
        (
            &["[:append :x 1] [:append :x 2]", "[:r :x [2]]"],
            "reordered appends",
            "T1 appended 2 to key :x, and T2 read it in [2]; T1 appended 1 before 2, but the list has no 1 before 2",
        ),
        (
            &["[:append :x 1] | [:append :x 2]", "[:r :x [1]]", "[:r :x [2]]"],
            "incompatible order",
            "T1 read key :x as [1], and T2 read key :x as [2]; element 1 of the list is 1 in one and 2 in the other, although a \
             list only grows; T3 and T4 appended values that were read",
        ),
        (
            &["[:append :x 1] [:append :y 1] | [:append :x 2] [:append :y 2]", "[:r :x [1 2]] [:r :y [2 1]]"],
            "write cycle (G0)",
            "T1 appended 1 to key :x, and T2 appended 2 after it; T2 appended 2 to key :y, and T1 appended 1 after it; so each must \
             come before the other, given that T3 read key :x as [1 2], and T3 read key :y as [2 1]",
        ),
        (
            &["[:append :x 1] [:r :y [2]] | [:append :y 2] [:r :x [1]]"],
            "circular information flow (G1c)",
            "T1 appended 1 to key :x, and T2 read it in [1]; T2 appended 2 to key :y, and T1 read it in [2]; so each must come \
             before the other",
        ),
    ] {
        assert_anomaly(history, title, (ReadCommitted, None), sentence);
    }
}

#[test]
fn anomalies_that_snapshot_isolation_forbids() {
    for (history, title, sentence) in [
        (
            &["[:r :x nil] [:append :x 1] | [:r :x []] [:append :x 2]"][..],
            "lost update",
            "T1 read key :x as [], without the 2 that T2 appended; T2 read key :x as [], without the 1 that T1 appended; so both \
             changed the same state of the key, and neither saw the other",
        ),
        (
            &["[:append :x 1] [:r :x []]"],
            "internal inconsistency (internal)",
            "T1 appended 1 to key :x, and then read that key as [], which does not follow from its own steps",
        ),
        (
            &["info [:append :x 1] [:append :y 2] | [:r :x []] [:r :y [2]]"],
            "read skew (G-single-item)",
            "T1 appended 2 to key :y, and T2 read it in [2]; T2 read key :x as [], without the 1 that T1 appended; so each must come \
             before the other",
        ),
        (
            &["[:append :x 1] | [:r :x [1]] [:r :y []] | [:append :y 2] | [:r :x []] [:r :y [2]]"],
            "long fork (G-nonadjacent-item)",
            "T1 appended 1 to key :x, and T2 read it in [1]; T2 read key :y as [], without the 2 that T3 appended; T3 appended 2 to \
             key :y, and T4 read it in [2]; T4 read key :x as [], without the 1 that T1 appended; so T1 must come before itself",
        ),
        // It looks like write skew, but both append to z, in an order that nobody reads.
        (
            &["[:r :x []] [:append :y 1] [:append :z 1] | [:r :y []] [:append :x 2] [:append :z 2]"],
            "read skew (G-single-item)",
            "T1 appended 1 to key :z, and T2 appended 2 after it (the other order of the writes would close a cycle too); T2 read \
             key :y as [], without the 1 that T1 appended; so each must come before the other, given that T1 read key :x as [], and T2 \
             appended 2 to key :x",
        ),
    ] {
        assert_anomaly(history, title, (SnapshotIsolation, Some(StrongReadCommitted)), sentence);
    }
}

#[test]
fn a_lost_append_is_shown_by_two_transactions_however_many_follow_it() {
    let mut text = String::new();
    let mut run = |process, steps: &str| {
        for kind in ["invoke", "ok"] {
            text += &format!("{{:type :{kind}, :process {process}, :value [{steps}]}}\n");
        }
    };
    (1..=300).for_each(|element| run(0, &format!("[:append 1 {element}]")));
    let kept = Vec::from_iter((1..=300).filter(|element| *element != 7).map(|element| element.to_string()));
    run(1, &format!("[:r 1 [{}]]", kept.join(" ")));
    let history = loaded(text);
    let judgement = judge(&history, StrictSerializable);
    let detail = &judgement.check.detail;
    assert!(
        detail.starts_with("lost append, ") && detail.contains("without the 7 that T1 appended"),
        "{detail}"
    );
    assert_eq!(judgement.to_anomaly().unwrap().proofs[0].transactions.len(), 2);
    // The edges of one process and those on one list are joined.
    assert_eq!(judge(&history, StrongSessionSerializable).proofs[0].edges.len(), 2);
    assert_eq!(check(&history, Serializable).status, CheckStatus::Pass);
}

#[test]
fn a_history_without_an_answered_read_is_no_pass() {
    let history = rounds(&["[:append :x 1] | fail [:r :x nil]", "[:append :x 2] | info [:r :x nil]"]);
    assert_eq!(check(&history, StrictSerializable).status, CheckStatus::Inconclusive);
}

#[test]
fn registers_may_start_with_a_value() {
    let judged = |steps: &[&str]| {
        let mut history = rounds(steps);
        history.set_initial("0").map(|()| check(&history, StrictSerializable))
    };
    let status = |steps: &[&str]| judged(steps).unwrap().status;
    assert_eq!(status(&["[:r :x 0] [:w :x 2]", "[:r :x 2] [:r :y 0]"]), CheckStatus::Pass);
    assert_eq!(status(&["[:w :x 2] [:r :y nil]"]), CheckStatus::Violation);
    let stale = judged(&["[:w :x 2]", "[:r :x 0]"]).unwrap().detail;
    assert!(stale.contains("read key :x as 0, which T1 overwrote with 2"), "{stale}");
    assert!(judged(&["[:w :x 0]"]).unwrap_err().contains("also written to key :x"));
    assert!(judged(&["[:append :x 1]"]).unwrap_err().contains("requires registers"));
}

#[test]
fn anomalies_that_only_stronger_models_forbid() {
    assert_anomaly(
        &["[:r :x []] [:append :y 1] | [:r :y []] [:append :x 2]"],
        "write skew (G2-item)",
        (Serializable, Some(StrongSnapshotIsolation)),
        "T1 read key :x as [], without the 2 that T2 appended; T2 read key :y as [], without the 1 that T1 appended; so each must \
         come before the other",
    );
    assert_anomaly(
        &["[:append :x 1]", "[:append :x 2]", "[:r :x [2]]"],
        "writes out of order (G0-realtime)",
        (StrongReadCommitted, Some(StrongSessionSerializable)),
        "T1 was acknowledged at event 2, before T2 began at event 3; T2 appended 2 to key :x, and T1 appended 1 after it (reads \
         returned the first, and never the second); so each must come before the other, given that T3 read key :x as [2]",
    );
    assert_anomaly(
        &["[:w :x 1]", "[:w :x 2]", "[:r :x 1]"],
        "stale read (G-single-item-realtime)",
        (StrongSnapshotIsolation, Some(StrongSessionSerializable)),
        "T1 was acknowledged at event 4, before T2 began at event 5; T2 read key :x as 1, which T1 overwrote with 2 (the other \
         order of the writes would close a cycle too); so each must come before the other, given that T3 wrote 1 to key :x",
    );
}

#[test]
fn a_proof_says_if_it_has_no_room_for_the_writers_of_a_long_list() {
    let mut history = Vec::from_iter((1..=20).map(|element| format!("[:append :x {element}]")));
    history.push(format!("[:r :x {:?}]", Vec::from_iter(1..20)));
    let history = rounds(&Vec::from_iter(history.iter().map(String::as_str)));
    let proof = &judge(&history, StrictSerializable).proofs[0];
    assert_eq!(proof.transactions.len(), 2);
    assert!(proof.conclusion.ends_with("are not listed"), "{}", proof.conclusion);
}

#[test]
fn the_detail_names_the_anomaly_the_lines_and_the_models() {
    let history = rounds(&["[:append 7 1]", "[:r 7 nil]"]);
    let violation = check(&history, StrictSerializable);
    assert_eq!(
        violation.detail,
        "stale read (G-single-item-realtime), which strict serializability forbids: T1 was acknowledged at event 2, before T2 began \
         at event 3; T2 read key 7 as [], without the 1 that T1 appended; so each must come before the other (T1 is in line 2, T2 is \
         in line 4). Weakest model broken: strong-snapshot-isolation; strongest that holds: strong-session-serializable"
    );
    let witness = violation.witness.unwrap();
    assert_eq!((&*witness.key, witness.operations.len()), ("7", 2));
    assert_eq!(
        check(&history, Serializable).detail,
        "serializability holds for 2 committed transactions; 0 failed, 0 unknown, 0 overlapped on a key; strongest that holds: \
         strong-session-serializable; weakest broken: strong-snapshot-isolation, by stale read (G-single-item-realtime)"
    );
}

#[test]
fn an_unknown_transaction_reads_nothing_and_may_commit_late_or_never() {
    for history in [
        &["[:append :x 1]", "info [:r :x nil] [:append :x 2]", "[:r :x [1 2]]"][..],
        &["info [:append :x 1]", "[:r :x []]", "[:append :x 2]", "[:r :x [2 1]]"],
        &["info [:append :x 1]", "[:r :x []]"],
    ] {
        let check = check(&rounds(history), StrictSerializable);
        assert_eq!(check.status, CheckStatus::Pass, "{history:?}: {}", check.detail);
    }
    let check = check(&rounds(&["info [:append :x 1] | fail [:r :x nil]"]), ReadCommitted);
    assert_eq!(
        (check.status, &*check.detail),
        (CheckStatus::Inconclusive, "none of 2 transactions committed")
    );
}

#[test]
fn only_transactions_that_conflict_on_a_key_overlap() {
    let history = rounds(&[
        "[:r :x []] | [:r :x []] | [:append :y 1]",
        "[:r :x []] | [:r :x []] | fail [:append :x 1] | info [:append :x 2]",
    ]);
    let counts = judge(&history, Serializable).counts;
    assert_eq!((counts.committed, counts.failed, counts.unknown, counts.overlapping), (5, 1, 1, 3));
}
