//! Samples with a violation of each invariant, which its check must report, and samples of correct clusters, which must pass.

use super::*;

const SECOND: u64 = 1_000_000_000;

/// One sample per line: `time node role term commit log`, and optional fields as `name=value`.
///
/// A log is written as the terms of its entries from index 1 on, one digit each; those in brackets are in a snapshot. By default, all
/// committed entries are applied, all entries are on disk, and the process stays the same.
fn samples(text: &str) -> Vec<NodeSample> {
    text.trim().lines().map(|line| sample(line.trim())).collect()
}

fn sample(line: &str) -> NodeSample {
    let words: Vec<&str> = line.split_whitespace().collect();
    let [time, node, role, term, commit, terms] = words[..6] else { panic!("not a sample: {line}") };
    let extra = |name: &str| {
        let mut extras = words[6..].iter().filter_map(|word| word.split_once('='));
        extras.find(|(key, _)| *key == name).map(|(_, value)| value)
    };
    let number = |name: &str| extra(name).map(|value| value.parse::<u64>().unwrap());
    let gone = terms.find(')').map_or(0, |end| end as u64 - 1);
    let entries: Vec<u64> = terms.chars().filter_map(|term| term.to_digit(10)).map(u64::from).collect();
    let mut runs: Vec<(u64, u64)> = Vec::new();
    for (index, term) in (1..).zip(&entries).skip(gone as usize) {
        if runs.last().is_none_or(|(_, last)| last != term) {
            runs.push((index, *term));
        }
    }
    let (commit, last) = (commit.parse().unwrap(), entries.len() as u64);
    let applied = number("applied").unwrap_or(commit);
    NodeSample {
        time: time.parse::<u64>().unwrap() * SECOND,
        node: node.into(),
        role: serde_json::from_value(role.into()).unwrap(),
        term: term.parse().unwrap(),
        leader: extra("leader").map(str::to_owned),
        commit,
        applied,
        digest: Some(extra("digest").map_or_else(|| format!("state {applied}"), str::to_owned)),
        incarnation: Some(extra("process").unwrap_or("first").to_owned()),
        compared: extra("compared").map(|value| {
            let (index, digest) = value.split_once(':').unwrap();
            (index.parse().unwrap(), digest.to_owned())
        }),
        log: Some(NodeLog {
            voted_for: extra("vote").map(str::to_owned),
            start: (gone, gone.checked_sub(1).map_or(0, |at| entries[at as usize])),
            runs,
            last,
            durable: number("durable").unwrap_or(last),
        }),
    }
}

/// Repeats every sample, so that there are enough for a result.
fn repeated(text: &str) -> Vec<NodeSample> {
    let samples = samples(text).into_iter();
    samples.flat_map(|sample| std::iter::repeat_n(sample, SAMPLES_MIN)).collect()
}

fn all(samples: &[NodeSample]) -> Vec<Check> {
    Invariants::of_cluster(3, true).judge(samples)
}

/// Asserts that the check `name` finds a violation, and that its detail contains all `words`.
#[track_caller]
fn assert_caught(name: &str, text: &str, words: &[&str]) {
    // One sample is enough for a violation.
    let check = all(&samples(text)).into_iter().find(|check| check.name == name).unwrap();
    assert_eq!(check.status, CheckStatus::Violation, "{name}: {}", check.detail);
    for word in words {
        assert!(check.detail.contains(word), "{word:?} is missing from: {}", check.detail);
    }
}

/// Asserts that all checks pass.
#[track_caller]
fn assert_clean(text: &str) {
    for check in all(&repeated(text)) {
        assert_eq!(check.status, CheckStatus::Pass, "{}: {}", check.name, check.detail);
    }
}

/// The leader of term 1 is partitioned with two entries that no other node has. n2 is elected, and n1 drops these entries.
const TAKEOVER: &str = "
    1 n1 leader    1 3 11111   leader=n1 vote=n1
    1 n2 follower  1 2 111     leader=n1 vote=n1
    1 n3 follower  1 3 111     leader=n1
    2 n2 leader    2 4 1112    leader=n2 vote=n2
    2 n1 leader    1 3 11111   leader=n1 vote=n1
    2 n3 follower  2 3 1112    leader=n2 vote=n2
    3 n1 follower  2 5 11122   leader=n2
    3 n2 leader    2 5 11122   leader=n2 vote=n2";

#[test]
fn a_correct_cluster_passes() {
    assert_clean(TAKEOVER);
    // A node restarts at its snapshot, may have lost a term that was not on disk yet, and votes again.
    assert_clean(
        "1 n1 leader    3 5 11133   leader=n1 vote=n1
         1 n2 follower  3 5 11133   leader=n1 vote=n1
         2 n2 candidate 4 5 11133   vote=n2
         3 n2 follower  3 2 (11)133 process=second
         4 n2 follower  5 4 (11)133 vote=n1 process=second
         5 n1 leader    5 6 (11133)5 leader=n1
         6 n2 follower  5 6 (11)1335 leader=n1 vote=n1 process=second",
    );
}

#[test]
fn two_leaders_in_a_term_are_caught() {
    let rivals = "1 n1 leader 2 0 12
                  2 n3 leader 3 0 13
                  9 n2 leader 2 0 12";
    let words = ["two leaders in term 2: n1 at 1.0 s and n2 at 9.0 s"];
    assert_caught("one_leader_per_term", rivals, &words);
    let followed = "1 n1 leader 2 0 12 leader=n1
                    2 n3 follower 2 0 12 leader=n2";
    let words = ["term 2", "n1 at 1.0 s", "n2 (as reported by n3 at 2.0 s)"];
    assert_caught("one_leader_per_term", followed, &words);
}

#[test]
fn logs_that_differ_before_a_common_entry_are_caught() {
    // Both logs end with the same entry of term 3, but differ before it.
    let forked = "1 n1 leader 3 0 1133 leader=n1
                  2 n2 follower 3 0 1123 leader=n1";
    let words =
        ["entries of term 3", "index 3 after term 1", "n1 at 1.0 s", "index 4 after term 2", "n2 at 2.0 s"];
    assert_caught("log_matching", forked, &words);
    let snapshot = "1 n1 leader   2 3 1112
                    2 n2 follower 2 2 (12)22";
    let words = [
        "term 2 starts at index 4 in the log of n1 at 1.0 s",
        "n2 at 2.0 s has an entry of that term at index 2",
    ];
    assert_caught("log_matching", snapshot, &words);
    let decreasing = "1 n1 follower 3 0 131";
    assert_caught("log_matching", decreasing, &["term 1 at index 3 follows one of term 3"]);
}

#[test]
fn a_leader_without_a_committed_entry_is_caught() {
    let short = "1 n1 leader 1 4 1111 leader=n1
                 5 n3 leader 2 0 11   leader=n3";
    let words = ["n3 at 5.0 s leads term 2 without entry 4 of term 1", "n1 at 1.0 s", "ends at index 2"];
    assert_caught("leader_completeness", short, &words);
    let other = "1 n1 leader 1 3 111   leader=n1
                 5 n3 leader 2 0 11222 leader=n3";
    assert_caught("leader_completeness", other, &["without entry 3 of term 1", "one of term 2 instead"]);
    // The sample of the old leader may even come later: the next leader must have its committed entries from the start.
    let late = "1 n3 leader 2 0 112  leader=n3
                5 n1 leader 1 4 1111 leader=n1";
    assert_caught("leader_completeness", late, &["leads term 2 without entry 4"]);
}

#[test]
fn a_committed_entry_that_is_replaced_is_caught() {
    let twice = "1 n1 leader   1 3 111 leader=n1
                 4 n2 follower 2 4 1122";
    let words = ["entry 3 was committed twice", "term 1 on n1 at 1.0 s", "term 2 on n2 at 4.0 s"];
    assert_caught("leader_completeness", twice, &words);
}

#[test]
fn a_decrease_on_a_node_is_caught() {
    let assert_decrease = |second: &str, words: &[&str]| {
        let text = format!("1 n1 follower 4 4 11244 vote=n1\n2 n1 follower {second}");
        assert_caught("monotonic", &text, words);
    };
    assert_decrease("3 4 112 vote=n1", &["n1 at 2.0 s was in term 3", "an entry of term 4 on disk at 1.0 s"]);
    assert_decrease("4 3 11244 vote=n1", &["the commit index of n1 decreased from 4 at 1.0 s to 3 at 2.0 s"]);
    assert_decrease("4 4 11244 vote=n1 applied=2", &["the applied index of n1 decreased"]);
    assert_decrease("4 4 11244 vote=n2", &["changed its vote in term 4 from n1 at 1.0 s to n2 at 2.0 s"]);
    assert_decrease("4 4 11244", &["to none"]);
    let shorter = "1 n1 leader 4 2 11244\n2 n1 leader 4 2 1124";
    assert_caught(
        "monotonic",
        shorter,
        &["n1 at 2.0 s leads term 4 and lost entry 5 of term 4", "ends at index 4"],
    );
    // A restart may lose state, but not what was on disk.
    assert_decrease("3 0 112 process=second", &["n1 at 2.0 s was in term 3"]);
    let decreased_term = "1 n1 follower 4 2 112 vote=n1\n2 n1 follower 3 2 112 vote=n1";
    assert_caught("monotonic", decreased_term, &["the term of n1 decreased from 4"]);
}

/// A node may go back to the state of a restored backup, but no further. The other checks still apply.
#[test]
fn a_restored_node_may_restart_from_the_backup_and_no_earlier() {
    let restored = |then: &str| {
        format!(
            "1 n1 follower 4 4 11244 vote=n1\n1 n2 leader 4 4 11244\n2 n1 down 0 0 112\n3 n1 {then} process=second"
        )
    };
    assert_clean(&restored("follower 2 0 112"));
    let earlier = restored("follower 1 0 11");
    assert_caught(
        "monotonic",
        &earlier,
        &["n1 at 3.0 s was in term 1", "an entry of term 2 on disk at 2.0 s"],
    );
    let other = restored("follower 2 0 112") + "\n4 n2 follower 3 0 112 process=second";
    assert_caught("monotonic", &other, &["n2 at 4.0 s was in term 3"]);
    let leads = restored("leader 5 0 112");
    assert_caught("leader_completeness", &leads, &["leads term 5 without entry 4"]);
}

#[test]
fn applying_an_uncommitted_entry_is_caught() {
    let ahead = "1 n1 leader 2 3 11122 applied=4";
    let words = ["n1 at 1.0 s had applied index 4 in term 2", "only 3"];
    assert_caught("applied_within_commit", ahead, &words);
}

#[test]
fn states_that_differ_at_the_same_index_are_caught() {
    let now = "1 n1 leader   2 5 11122 digest=aa
               2 n1 leader   2 6 111222 digest=cc
               3 n2 follower 2 5 11122 digest=bb";
    let words =
        ["n1 and n2 have different states at applied index 5", "aa on n1 at 1.0 s", "bb on n2 at 3.0 s"];
    assert_caught("same_state", now, &words);
    // Under load, the applied indexes differ, and only the digests for a common index can be compared.
    let moving = "1 n1 leader   2 5 11122 compared=3:aa
                  1 n2 follower 2 4 11122 compared=3:bb";
    assert_caught("same_state", moving, &["applied index 3"]);
}

#[test]
fn too_few_samples_are_inconclusive() {
    for check in all(&samples(TAKEOVER)) {
        assert_eq!(check.status, CheckStatus::Inconclusive, "{}", check.detail);
        assert!(check.detail.contains("only 8 samples"), "{}", check.detail);
    }
    for check in all(&[]) {
        assert_eq!(check.status, CheckStatus::Inconclusive, "{}", check.detail);
    }
}

#[test]
fn samples_that_cannot_show_a_violation_are_inconclusive() {
    let silent = repeated("1 n1 follower 1 0 -");
    for check in all(&silent).iter().filter(|check| check.name != "monotonic") {
        assert_eq!(check.status, CheckStatus::Inconclusive, "{}: {}", check.name, check.detail);
    }
    // If only one of three nodes responds, there is no other log to compare with.
    let alone = repeated("1 n1 leader 2 3 112 leader=n1 vote=n1");
    let status = |nodes| Invariants::of_cluster(nodes, false).judge(&alone)[0].status;
    assert_eq!([status(3), status(1)], [CheckStatus::Inconclusive, CheckStatus::Pass]);
    // Older records have no logs.
    let mut old = repeated(TAKEOVER);
    old.iter_mut().for_each(|sample| sample.log = None);
    for check in all(&old) {
        let about_logs = ["log_matching", "leader_completeness"].contains(&check.name.as_str());
        let expected = if about_logs { CheckStatus::Inconclusive } else { CheckStatus::Pass };
        assert_eq!(check.status, expected, "{}: {}", check.name, check.detail);
    }
}
