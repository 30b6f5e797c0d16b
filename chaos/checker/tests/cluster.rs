//! Convergence after the load, and the verdict of several checks. The tests of the invariants are in `src/invariants`.

use checker::{converges, converges_while_others_write, outcome, verdict};
use record::{Check, CheckStatus, NodeSample, Outcome, Role};

const SECOND: u64 = 1_000_000_000;

/// One sample per line: `time node role term commit applied digest incarnation`; `-` for none. At the end, `compared=9:aa` is
/// the digest at a common index.
fn samples(text: &str) -> Vec<NodeSample> {
    let sample = |line: &str| {
        let (line, compared) = match line.split_once(" compared=") {
            Some((line, state)) => (line, state.split_once(':')),
            None => (line, None),
        };
        let words: Vec<&str> = line.split_whitespace().collect();
        let [time, node, role, term, commit, applied, digest, incarnation] = words[..] else {
            panic!("not a sample: {line}")
        };
        let text = |word: &str| (word != "-").then(|| word.to_owned());
        let time = time.parse::<u64>().unwrap() * SECOND;
        let role = serde_json::from_value(role.into()).unwrap();
        NodeSample {
            term: term.parse().unwrap(),
            commit: commit.parse().unwrap(),
            applied: applied.parse().unwrap(),
            digest: text(digest),
            incarnation: text(incarnation),
            compared: compared.map(|(index, digest)| (index.parse().unwrap(), digest.to_owned())),
            ..NodeSample::bare(node, time, role)
        }
    };
    text.trim().lines().map(|line| sample(line.trim())).collect()
}

#[track_caller]
fn finds(check: &Check, status: CheckStatus, words: &str) {
    assert_eq!(check.status, status, "{}", check.detail);
    assert!(check.detail.contains(words), "{}", check.detail);
}

fn three() -> Vec<String> {
    ["n1", "n2", "n3"].map(String::from).to_vec()
}

#[test]
fn nodes_converge_if_all_reach_the_same_state_in_time() {
    let text = "9  n1 leader   2 9 9 aa x
                9  n2 follower 2 9 9 aa y
                9  n3 follower 2 9 9 aa z
                11 n1 leader   2 9 9 aa x
                11 n2 follower 2 9 9 aa y
                11 n3 down     0 0 0 -  -
                14 n3 follower 2 9 7 cc w
                15 n3 follower 2 9 9 aa w
                16 n1 leader   2 9 9 aa x";
    let within = |seconds| converges(&samples(text), &three(), 10 * SECOND, seconds * SECOND);
    finds(&within(10), CheckStatus::Pass, "5.0 s after the load");
    finds(&within(4), CheckStatus::Liveness, "n3 has applied 7 (cc)");
    finds(&within(2), CheckStatus::Liveness, "n3 is down");
    let cut = samples(text).into_iter().filter(|sample| sample.time < 15 * SECOND).collect::<Vec<_>>();
    let undecided = converges(&cut, &three(), 10 * SECOND, 10 * SECOND);
    finds(&undecided, CheckStatus::Inconclusive, "sampling stopped before the deadline");
    let missing = converges(&samples(text), &["n1".into(), "n4".into()], 10 * SECOND, 5 * SECOND);
    finds(&missing, CheckStatus::Liveness, "n4 was not sampled");
    let text = text.replace("15 n3 follower 2 9 9 aa w", "15 n3 follower 2 9 9 - w");
    let unknown = converges(&samples(&text), &three(), 10 * SECOND, 10 * SECOND);
    finds(&unknown, CheckStatus::Inconclusive, "not every node reported a digest");
}

/// The applied indexes are never equal, and no digest belongs to one of them.
const BUSY: &str = "9  n1 leader   2 9  9  - x
                    11 n1 leader   2 14 14 - x compared=8:aa
                    11 n2 follower 2 13 13 - y compared=8:aa
                    11 n3 follower 2 12 12 - z compared=8:aa
                    12 n1 leader   2 20 20 - x compared=12:bb
                    13 n2 follower 2 26 25 - y compared=12:bb
                    14 n3 follower 2 31 30 - z compared=12:bb
                    21 n1 leader   2 60 60 - x";

/// Ten seconds after the load, in a cluster that others use as well.
fn shared(text: &str) -> Check {
    converges_while_others_write(&samples(text), &three(), 10 * SECOND, 10 * SECOND)
}

#[test]
fn nodes_that_never_rest_converge_if_they_agree_at_a_common_index() {
    finds(&shared(BUSY), CheckStatus::Pass, "index 12, 4.0 s after the load");
    // At index 8, the nodes lack an entry of the load.
    let early = converges_while_others_write(&samples(BUSY), &three(), 10 * SECOND, 3 * SECOND);
    finds(&early, CheckStatus::Inconclusive, "compared on all nodes");
}

/// Only in a shared cluster may the write that a node lacks come from another user.
#[test]
fn a_node_that_lacks_the_last_write_does_not_converge_in_a_cluster_of_its_own() {
    let text = "9  n1 leader   2 9  9  aa x
                11 n1 leader   2 11 11 cc x compared=10:bb
                11 n2 follower 2 11 11 cc y compared=10:bb
                11 n3 follower 2 11 10 bb z compared=10:bb
                20 n3 follower 2 11 10 bb z";
    let own = converges(&samples(text), &three(), 10 * SECOND, 10 * SECOND);
    finds(&own, CheckStatus::Liveness, "n3 has applied 10 (bb)");
    finds(&shared(text), CheckStatus::Pass, "index 10");
}

#[test]
fn a_node_that_lags_behind_the_load_does_not_converge() {
    let text = "9  n1 leader   2 9  9  - x
                11 n1 leader   2 14 14 - x compared=7:aa
                11 n2 follower 2 14 13 - y compared=7:aa
                11 n3 follower 2 7  7  - z compared=7:aa
                20 n1 leader   2 60 60 - x
                20 n2 follower 2 60 59 - y
                20 n3 follower 2 7  7  - z";
    finds(&shared(text), CheckStatus::Liveness, "n3 has applied 7 (no digest)");
}

#[test]
fn nodes_with_different_states_at_an_index_do_not_converge() {
    let text = BUSY.replace("z compared=12:bb", "z compared=12:cc");
    finds(&shared(&text), CheckStatus::Liveness, "different states were reported for index 12");
}

#[test]
fn the_most_severe_check_decides() {
    let check = |name: &str, status| Check::new(name, status, "why".into());
    let pass = check("a", CheckStatus::Pass);
    let undecided = check("b", CheckStatus::Inconclusive);
    let liveness = check("c", CheckStatus::Liveness);
    let violation = check("d", CheckStatus::Violation);
    assert_eq!(outcome(&[]), Outcome::Inconclusive);
    assert_eq!(outcome(std::slice::from_ref(&pass)), Outcome::Pass);
    assert_eq!(outcome(&[undecided.clone(), pass.clone()]), Outcome::Inconclusive);
    assert_eq!(outcome(&[liveness.clone(), undecided.clone()]), Outcome::Liveness);
    let verdict = verdict(vec![pass, undecided, violation, liveness]);
    assert_eq!((verdict.outcome, verdict.reason.as_str()), (Outcome::Violation, "d: why"));
    assert_eq!(verdict.checks.len(), 4);
    assert_eq!(Role::Down, samples("1 n1 down 0 0 0 - -")[0].role);
}
