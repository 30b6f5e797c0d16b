//! The short sentence of each check that has not passed.

use std::slice::from_ref;

use record::{Check, CheckName, CheckStatus, Found};

use crate::outcome;

/// The most characters of a sentence. With the name of its check and [`IN_DOUBT`], it fits into 120.
const SENTENCE_MAX: usize = 85;
/// Ends the sentence of a finding for which the store may not be to blame.
const IN_DOUBT: &str = " (in doubt)";

/// Gives each check that has not passed a short sentence which is true of its present status: its own, or its evidence if that is short,
/// or else a fixed one. A check goes on following only one that [can stand for](can_stand_for) it.
pub fn describe(checks: &mut [Check]) {
    for check in checks.iter_mut() {
        let own = check.found.take();
        if matches!(check.status, CheckStatus::Pass | CheckStatus::Skipped) {
            continue;
        }
        let mut found = own.unwrap_or_else(|| Box::new(Found::new(evidence(check))));
        let text = found.sentence.trim_end_matches(IN_DOUBT);
        found.sentence = match (check.status, check.suspected) {
            (CheckStatus::Inconclusive, Some(_)) => sentence(&check.name, text) + IN_DOUBT,
            (CheckStatus::Inconclusive, None) if !is_short(text) => undecided(&check.name),
            _ => sentence(&check.name, text),
        };
        check.found = Some(found);
    }
    for place in 0..checks.len() {
        let check = &checks[place];
        let is_explained =
            checks.iter().any(|other| Some(&*other.name) == follows(check) && can_stand_for(other, check));
        if let Some(found) = checks[place].found.as_mut().filter(|_| !is_explained) {
            found.follows_from = None;
        }
    }
}

/// The check that `check` follows from.
pub fn follows(check: &Check) -> Option<&str> {
    check.found.as_ref()?.follows_from.as_deref()
}

/// Whether `cause` is another check that has found something, and is at least as severe as `check`.
pub fn can_stand_for(cause: &Check, check: &Check) -> bool {
    cause.name != check.name && cause.found.is_some() && outcome(from_ref(cause)) >= outcome(from_ref(check))
}

/// The headline of a check, and in a second line its evidence, if that says more.
pub fn reason(check: &Check) -> String {
    let (headline, whole) = (check.headline(), format!("{}: {}", check.name, evidence(check)));
    if headline.starts_with(&whole) { headline } else { format!("{headline}\n{whole}") }
}

/// `text` if it is short, and else what any failure of the check `name` means.
pub fn sentence(name: &str, text: &str) -> String {
    String::from(if is_short(text) { text } else { failure(name) })
}

fn is_short(text: &str) -> bool {
    text.chars().count() <= SENTENCE_MAX && !text.contains('\n')
}

fn evidence(check: &Check) -> String {
    match &check.witness {
        Some(witness) if witness.key.is_empty() => witness.sentence.clone(),
        Some(witness) => format!("{} ({})", witness.sentence, witness.key),
        None => check.detail.clone(),
    }
}

/// The sentence of a check that lacks evidence.
fn undecided(name: &str) -> String {
    use CheckName::{Adapter, Complete, FaultsEffective, History, Traffic};
    match CheckName::parse(name) {
        // These are about the run, so they are never worse than inconclusive.
        Some(History | Complete | Adapter | FaultsEffective | Traffic) => failure(name).to_owned(),
        _ => format!("undecided whether {}", failure(name)),
    }
}

/// What is true whenever a check fails.
fn failure(name: &str) -> &'static str {
    let Some(name) = CheckName::parse(name) else {
        return "its property is violated";
    };
    match name {
        CheckName::History => "the recorded events are no history that can be checked",
        CheckName::Complete => "a file of the record is missing or truncated",
        CheckName::Linearizable => "the history violates linearizability",
        CheckName::LinearizableWrites => "the writes alone violate linearizability",
        CheckName::MonotonicReads => "a client read an older value at a node than before",
        CheckName::LostWrites => "acknowledged writes were lost",
        CheckName::IndexOrder => "the indexes in the responses contradict what clients saw",
        CheckName::Watches => "a watch missed, repeated or misreported a change",
        CheckName::Scans => "a scan returned wrong data",
        CheckName::ExactlyOnce => "a session or a write in it got a wrong answer",
        CheckName::OperatorAnswers => "a request of an operator got a wrong answer",
        CheckName::Integrity => "a read returned a value that was not written to its key",
        CheckName::Adapter => "the client of the store file may have misread answers",
        CheckName::MutualExclusion => "a lock was not kept for its one holder",
        CheckName::FencingTokens => "a lock was granted with a token that did not grow",
        CheckName::LockExpiry => "a lock stayed taken for too long",
        CheckName::Isolation => "the transactions violate their model of isolation",
        CheckName::LostAppends => "acknowledged appends were lost",
        CheckName::OneLeaderPerTerm => "the leader of a term was not the only possible one",
        CheckName::LogMatching => "the logs of two nodes contradict each other",
        CheckName::LeaderCompleteness => "a committed entry was missing or replaced",
        CheckName::Monotonic => "the term, the vote or an index of a node went back",
        CheckName::AppliedWithinCommit => "a node applied entries that were not committed",
        CheckName::SameState => "nodes had different data after the same entries",
        CheckName::Converges => "the nodes failed to reach the same state in time",
        CheckName::Online => "a violation stopped the run",
        CheckName::NoCrashes => "a node exited or failed to start",
        CheckName::CrashStates => "a node fails on what a power cut can leave of its files",
        CheckName::DamageNoticed => "a node started on damaged data without reporting it",
        CheckName::RecoversWithin => "writes stopped for longer than the deadline",
        CheckName::ServesAgain => "the store failed to serve as it should after the faults",
        CheckName::ServesClients => "a kind of request went unanswered for too long",
        CheckName::NodesServe => "a healthy node left its clients waiting for too long",
        CheckName::RequestsFinish => "a request of an operator took too long",
        CheckName::CatchesUp => "a healthy node stayed behind for too long",
        CheckName::ElectionsEnd => "leaders kept replacing each other",
        CheckName::Latency => "response times exceeded their limit",
        CheckName::FaultsEffective => "not every planned fault is shown to have worked",
        CheckName::Traffic => "the clients did too little to notice a failure",
        CheckName::CommittedByMajority => "an entry was committed that a later leader may lack",
        CheckName::DurablePromises => "a node acknowledged what it had not made durable",
        CheckName::FreshReads => "stale read from a state that lacked committed entries",
        CheckName::LogKept => "a leader dropped entries that follow its snapshot",
        CheckName::Membership => "the membership was changed or used unsafely",
        CheckName::MessageStorm => "the nodes flooded each other with messages",
        CheckName::OneVotePerTerm => "a node broke the rule of one vote in a term",
        CheckName::SnapshotsTakenIn => "a follower refused a snapshot that it needed",
        CheckName::StateDigests => "the same entries gave different states",
        CheckName::TrueAnswers => "a write took effect although refused, or twice",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verdict;

    #[test]
    fn no_check_gives_a_long_first_line_and_its_evidence_follows() {
        use CheckStatus::{Inconclusive, Liveness, Violation};
        for &name in CheckName::ALL {
            for detail in ["x".repeat(SENTENCE_MAX), "x".repeat(500), "a log:\nits line".to_owned()] {
                let [violated, late, open] =
                    [Violation, Liveness, Inconclusive].map(|status| name.check(status, detail.clone()));
                let doubted = late.clone().with(Found::new(detail.clone())).in_doubt("why");
                for check in [violated, late, open, doubted] {
                    let told = verdict(vec![check]);
                    let first = told.reason.lines().next().unwrap();
                    assert!(first.len() <= 120 && first == told.checks[0].headline(), "{told:?}");
                    assert!(told.reason.contains(&format!("{name}: {detail}")), "{told:?}");
                    assert_eq!(verdict(told.checks.clone()), told);
                }
            }
        }
    }

    #[test]
    fn a_sentence_says_how_certain_it_is() {
        let first = |check| verdict(vec![check]).checks[0].headline();
        let lost = |status| CheckName::LostWrites.check(status, "x".repeat(500));
        assert_eq!(first(lost(CheckStatus::Violation)), "lost_writes: acknowledged writes were lost");
        assert_eq!(
            first(lost(CheckStatus::Violation).with(Found::new("2 were lost")).in_doubt("why")),
            "lost_writes: 2 were lost (in doubt)"
        );
        assert_eq!(
            first(lost(CheckStatus::Inconclusive)),
            "lost_writes: undecided whether acknowledged writes were lost"
        );
    }

    #[test]
    fn a_cause_leads_unless_it_is_less_severe() {
        let follower = Found { follows_from: Some("no_crashes".to_owned()), ..Found::new("n1 is down") };
        let follower =
            CheckName::Converges.check(CheckStatus::Liveness, "n1 is down".to_owned()).with(follower);
        for (status, reason, followed) in [
            (CheckStatus::Liveness, "no_crashes: n1 exited", Some("no_crashes")),
            (CheckStatus::Inconclusive, "converges: n1 is down", None),
            (CheckStatus::Skipped, "converges: n1 is down", None),
        ] {
            let told =
                verdict(vec![follower.clone(), CheckName::NoCrashes.check(status, "n1 exited".to_owned())]);
            assert_eq!((told.reason.as_str(), follows(&told.checks[0])), (reason, followed));
        }
    }
}
