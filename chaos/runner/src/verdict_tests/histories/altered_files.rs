//! What damaged and restored files explain.

use record::Outcome;

use super::reach::BIT_FLIP;
use super::*;

/// n1 leads until 41 s, and n2 is elected after that.
fn elects(node: &str, at: u64) -> (Role, u64) {
    match (node, at) {
        ("n1", ..41_000) | ("n2", 41_500..) => (Role::Leader, 0),
        _ => (Role::Follower, 0),
    }
}

/// Judges a run in which n3 is restored at 41 s and elects n2, a write is lost, and `other` fails too.
fn loss_and_restore(other: record::Check) -> Judgement {
    let story = loss(40_500)
        .fault(40_000, "backup-restore", &["n3"])
        .fault(40_000, "partition", &["n2"])
        .with_states(elects);
    let mut judged = story.judge("target: etcd", &Demands::default());
    judged.checks.push(other);
    let mut judgement = Judgement::new(judged.checks, judged.anomalies, None);
    judgement.lead_with_loss();
    judgement
}

#[test]
fn a_loss_in_doubt_leads_the_verdict() {
    let stuck = CheckName::Converges.check(CheckStatus::Liveness, "n1 is stuck".to_owned());
    let verdict = loss_and_restore(stuck).verdict;
    assert!(analysis::history::undecided_loss(&verdict.checks).is_some());
    let lost = "1 of 2 acknowledged writes lost";
    assert!(verdict.reason.starts_with(&format!("{lost} (in doubt)\n{lost}; but")), "{verdict:?}");
}

#[test]
fn an_inconclusive_loss_is_not_the_headline_of_a_violation() {
    let differs = CheckName::SameState.check(CheckStatus::Violation, "n1 differs".to_owned());
    let judgement = loss_and_restore(differs);
    let (first, rest) = judgement.verdict.reason.split_once('\n').unwrap_or_default();
    assert!(
        first.contains("n1 differs") && rest.contains("1 of 2 acknowledged writes lost"),
        "{judgement:?}"
    );
}

#[test]
fn all_nodes_are_suspect_once_a_restored_node_may_have_decided_an_election() {
    let disagree = |cut_at, read_at| {
        Story::default()
            .write(100, "a")
            .write(30_000, "b")
            .fault(40_000, "backup-restore", &["n3"])
            .fault(cut_at, "partition", &["n2"])
            .read(read_at, "n2", Some("a"))
            .read(FINAL_READS, "n1", Some("b"))
    };
    for (case, story, expected) in [
        ("elected by its vote", disagree(40_000, 71_000).with_states(elects), Outcome::Inconclusive),
        ("seen before that", disagree(40_000, 35_000).with_states(elects), Outcome::Violation),
        ("elected by an intact majority", disagree(100_000, 71_000).with_states(elects), Outcome::Violation),
        ("no election", disagree(40_000, 71_000), Outcome::Violation),
    ] {
        assert_eq!(story.outcome("target: etcd", &Demands::default()), expected, "{case}");
        assert_eq!(story.outcome("target: raft", &Demands::default()), Outcome::Violation, "{case}");
    }
}

#[test]
fn a_violation_beside_wrong_answers_of_a_suspect_node_is_proved_without_them() {
    let story = Story::default().write(100, "a").write(200, "b").fault(40_000, BIT_FLIP, &["n3"]);
    let story = story.read(50_000, "n3", Some("#")).read(60_000, "n1", Some("a")).in_the_end(Some("b"));
    assert_eq!(story.finding("target: etcd"), Some((AnomalyKind::StaleReads, false)));
}

#[test]
fn all_nodes_are_suspect_once_a_damaged_node_leads() {
    fn split(node: &str, at: u64) -> (Role, u64) {
        match (node, at) {
            ("n2", _) | (_, 50_000..70_000) => (Role::Leader, 0),
            _ => (Role::Follower, 0),
        }
    }
    for (fault, read_at, expected) in [
        (BIT_FLIP, 65_000, Outcome::Inconclusive),
        (BIT_FLIP, 45_000, Outcome::Violation),
        ("kill", 65_000, Outcome::Violation),
    ] {
        let story = Story::default().write(100, "a").swap(30_000, "n2", "a", "b");
        let story = story.read(read_at, "n2", Some("a")).in_the_end(Some("a"));
        let story = story.fault(40_000, fault, &["n1"]).with_states(split);
        assert_eq!(story.outcome("target: etcd", &Demands::default()), expected, "{fault}, {read_at}");
    }
}
