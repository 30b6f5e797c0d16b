//! What damaged and restored files explain.

use record::Outcome;

use super::reach::BIT_FLIP;
use super::*;
use crate::verdict::Judgement;

/// Judges a run with a restore at 40 s, in which a write is lost and `other` fails too.
fn loss_and_restore(lost_at: u64, other: record::Check) -> Judgement {
    let story = loss(lost_at)
        .fault(40_000, "backup-restore", &["n3"])
        .fault(40_000, "partition", &["n2"]);
    let mut judged = story.judge("target: etcd", &Demands::default());
    judged.checks.push(other);
    let mut judgement = Judgement::new(judged.checks, judged.anomalies, None);
    judgement.lead_with_loss();
    judgement
}

#[test]
fn a_restore_explains_only_the_loss_of_writes_since_its_copy() {
    for (lost_at, is_explained) in [(40_500, true), (20_000, false)] {
        let stuck = CheckName::Converges.check(CheckStatus::Liveness, "n1 is stuck".to_owned());
        let verdict = loss_and_restore(lost_at, stuck).verdict;
        assert_eq!(
            crate::analysis::history::undecided_loss(&verdict.checks).is_some(),
            is_explained,
            "lost at {lost_at}"
        );
        assert!(
            verdict.reason.starts_with("1 of 2 acknowledged writes lost"),
            "{verdict:?}"
        );
    }
}

#[test]
fn an_inconclusive_loss_is_not_the_headline_of_a_violation() {
    let differs = CheckName::SameState.check(CheckStatus::Violation, "n1 differs".to_owned());
    let judgement = loss_and_restore(40_500, differs);
    let (first, rest) = judgement.verdict.reason.split_once('\n').unwrap_or_default();
    assert!(
        first.contains("n1 differs") && rest.contains("1 of 2 acknowledged writes lost"),
        "{judgement:?}"
    );
}

#[test]
fn nodes_may_disagree_only_once_a_majority_has_lost_a_write_to_a_restore() {
    let also_loses = |at, story: Story| {
        let mut other = Story::default()
            .write(at, "x")
            .read(FINAL_READS + 10, "n2", None)
            .events;
        for event in &mut other {
            (event.key, event.process) = ("other".to_owned(), event.process + 100);
        }
        let mut events = [&other[..], &story.events].concat();
        events.sort_by_key(|event| event.time);
        Story { events, ..story }
    };
    let disagree = |written_at, cut_at| {
        Story::default()
            .write(100, "a")
            .write(written_at, "b")
            .fault(40_000, "backup-restore", &["n3"])
            .fault(cut_at, "partition", &["n2"])
            .read(70_000, "n1", Some("b"))
            .read(71_000, "n2", Some("a"))
            .read(FINAL_READS, "n1", Some("b"))
    };
    for (case, story, expected) in [
        (
            "a majority lacks the write",
            disagree(40_500, 40_000),
            Outcome::Inconclusive,
        ),
        ("a majority has it", disagree(40_500, 100_000), Outcome::Violation),
        ("it is in the copy", disagree(20_000, 40_000), Outcome::Violation),
        (
            "it follows the restore",
            disagree(60_000, 40_000),
            Outcome::Violation,
        ),
        (
            "an older key is lost too",
            also_loses(50, disagree(40_500, 40_000)),
            Outcome::Violation,
        ),
        (
            "a much later key is lost too",
            also_loses(150_000, disagree(40_500, 40_000)),
            Outcome::Violation,
        ),
    ] {
        assert_eq!(
            story.outcome("target: etcd", &Demands::default()),
            expected,
            "{case}"
        );
        let checks = story.judge("target: etcd", &Demands::default()).checks;
        let loss = crate::analysis::history::undecided_loss(&checks);
        assert_eq!(loss.is_some(), expected == Outcome::Inconclusive, "{case}");
        assert_eq!(
            story.outcome("target: raft", &Demands::default()),
            Outcome::Violation,
            "{case}"
        );
    }
}

#[test]
fn a_damaged_leader_does_not_explain_that_a_failed_write_was_applied() {
    for (value, expected) in [("#", Outcome::Inconclusive), ("b", Outcome::Violation)] {
        let mut story = Story::default()
            .write(100, "a")
            .fault(40_000, BIT_FLIP, &["n1"])
            .write(45_000, "b");
        story.events.last_mut().unwrap().kind = EventKind::Fail;
        let story = story.read(50_000, "n2", Some(value)).in_the_end(Some("a"));
        assert_eq!(
            story.outcome("target: etcd", &Demands::default()),
            expected,
            "{value}"
        );
    }
}

#[test]
fn a_damaged_node_that_leads_beside_the_leader_explains_the_losses_of_that_time() {
    fn split(node: &str, at: u64) -> (Role, u64) {
        match (node, at) {
            ("n2", _) | (_, 41_500..50_000 | 51_000..70_000) => (Role::Leader, 0),
            _ => (Role::Follower, 0),
        }
    }
    for (fault, lost_at, expected) in [
        (BIT_FLIP, 65_000, Outcome::Inconclusive),
        (BIT_FLIP, 80_000, Outcome::Violation),
        (BIT_FLIP, 30_000, Outcome::Violation),
        ("kill", 65_000, Outcome::Violation),
    ] {
        // n2 has passed the write on to n1.
        let story = Story::default()
            .write(100, "a")
            .swap(lost_at, "n2", "a", "b")
            .in_the_end(Some("a"));
        let story = story.fault(40_000, fault, &["n1"]).with_states(split);
        assert_eq!(
            story.outcome("target: etcd", &Demands::default()),
            expected,
            "{fault}, {lost_at}"
        );
    }
}
