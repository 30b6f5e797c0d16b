//! Keeps a verdict from blaming a store for its client program, or for a mistake in its `status`.

use std::collections::BTreeMap;

use analysis::history::is_violation;
use analysis::timeline::Timeline;
use checker::Invariants;
use record::format::count;
use record::{Check, CheckName, CheckStatus, Function, Nanos, NodeSample, Outcome, Role, Value};
use serde::{Deserialize, Serialize};

use super::{Judgement, Run, RunRecord};
use crate::brief::Brief;

/// The checks that a client which does not work may fail, or leave undecided, beside those of the workloads.
const OF_CLIENTS: [CheckName; 6] = [
    CheckName::Traffic,
    CheckName::RecoversWithin,
    CheckName::ServesAgain,
    CheckName::Converges,
    CheckName::LostWrites,
    CheckName::Linearizable,
];

/// A period in which a process of the client program did not work.
#[derive(Serialize, Deserialize)]
pub struct ClientBreak {
    pub from: Nanos,
    pub until: Nanos,
    /// What happened, with the last lines of the program's output.
    pub what: String,
}

/// Withdraws the findings that the adapter may have caused, apart from those in the history and the outages during the load.
pub(super) fn revise(run: Run<'_>, of_history: &[Check], checks: Vec<Check>) -> Vec<Check> {
    let Run { brief, record, .. } = run;
    let breaks = &record.client_breaks;
    let doubt = |check: &Check| match (CheckName::parse(&check.name)?, check.status) {
        (CheckName::ServesAgain | CheckName::Converges, CheckStatus::Liveness) => breaks
            .iter()
            .any(|one| one.until >= record.load.ended)
            .then_some("the client program did not work all that time"),
        (CheckName::Latency, CheckStatus::Liveness) if !breaks.is_empty() => {
            Some("the client program did not work all the time")
        }
        (CheckName::OneLeaderPerTerm, CheckStatus::Violation) if !brief.cluster.has_correct_adapter => {
            doubt_of_status(run.context.timeline)
        }
        _ => None,
    };
    let checks = unless(checks, doubt);
    if brief.cluster.adapter.is_some() { doubt_lone_stop(of_history, checks) } else { checks }
}

fn unless(checks: Vec<Check>, doubt: impl Fn(&Check) -> Option<&'static str>) -> Vec<Check> {
    checks.into_iter().map(|check| doubt(&check).into_iter().fold(check, Check::in_doubt)).collect()
}

/// A stop on the word of an adapter accuses the store only if a check of the whole record does too.
fn doubt_lone_stop(of_history: &[Check], checks: Vec<Check>) -> Vec<Check> {
    let is_alone = of_history.iter().chain(&checks).filter(|check| is_violation(check)).count() == 1;
    let why = "the whole record does not confirm that. Repeat the run with `--keep-going`";
    unless(checks, |check| {
        (is_alone && check.name == CheckName::Online && is_violation(check)).then_some(why)
    })
}

/// Says why the run went on after a violation, if that was a read of an absent key.
pub(super) fn explain_going_on(brief: &Brief, record: &RunRecord, judgement: &mut Judgement) {
    let adapter = brief.cluster.adapter.as_ref();
    let violation = judgement.anomalies.first().filter(|first| !first.allowed && first.demand.is_none());
    let proof = violation.and_then(|violation| violation.witness.as_ref());
    let mut ends = proof.into_iter().flat_map(|proof| &proof.operations).filter_map(|(_, end)| end.as_ref());
    let is_absence =
        ends.any(|end| end.f == Function::Read && end.value == Value::Absent && end.time < record.load.ended);
    if is_absence && record.halt.is_none() && adapter.is_some_and(|adapter| !adapter.trusts_errors) {
        judgement.state(
            "note: a wrong `absent` stops a run at once only with `trust_errors: true` in the store file",
        );
    }
}

/// Reports the failures of the client program. If they have left too little to judge, the run is an error.
pub(super) fn explain(brief: &Brief, breaks: &[ClientBreak], judgement: &mut Judgement) {
    let status = |name: CheckName| {
        let mut checks = judgement.verdict.checks.iter();
        checks.find(|check| check.name == name).map(|check| check.status)
    };
    let is_undecided = |name| status(name) == Some(CheckStatus::Inconclusive);
    let of_workloads = brief.checks.of_workloads.iter();
    let mut of_clients = OF_CLIENTS.into_iter().chain(of_workloads.map(|(name, _)| *name));
    let shows_too_little = of_clients.any(is_undecided) && !is_undecided(CheckName::Adapter);
    let Some(first) = breaks.first() else {
        return;
    };
    let broke = format!("the client program broke {}; first: {}", count(breaks.len(), "time"), first.what);
    let verdict = &mut judgement.verdict;
    if shows_too_little && verdict.outcome == Outcome::Inconclusive {
        (verdict.outcome, verdict.reason) =
            (Outcome::Error, format!("{broke}\nthis may explain: {}", verdict.reason));
    } else {
        judgement.state(&format!("note: {broke}"));
    }
}

/// Why two leaders in one term are more likely a mistake of `status` than of the store.
fn doubt_of_status(timeline: &Timeline<'_>) -> Option<&'static str> {
    let first_fault = timeline.first_fault().unwrap_or(Nanos::MAX);
    let calm = timeline.samples.iter().take_while(|sample| sample.time < first_fault);
    let mut invariants = Invariants::of_cluster(1, true);
    let mut broken = calm.filter_map(|sample| invariants.follow(sample).err());
    if broken.any(|broken| broken.check == CheckName::OneLeaderPerTerm.as_str()) {
        return Some("that was before any fault, so `status` probably calls a follower `leader`");
    }
    if terms_lag(timeline.samples) {
        return Some(
            "the second one went on to lead a later term, so `term` in `status` probably lags behind the role",
        );
    }
    let leaders = timeline.samples.iter().filter(|sample| sample.role == Role::Leader);
    let mut terms = leaders.map(|sample| sample.term);
    let first = terms.next();
    let never_changes = terms.all(|term| Some(term) == first);
    never_changes.then_some("the term never changed, so `term` in `status` probably does not count elections")
}

/// Whether each second leader of a term had followed in it, and then led a later one without a pause. That is what a new leader shows if
/// `status` has the term of the last applied entry, like `raftTerm` of etcd.
fn terms_lag(samples: &[NodeSample]) -> bool {
    let (mut leaders, mut states) = (BTreeMap::new(), BTreeMap::<&str, Vec<(Role, u64)>>::new());
    for sample in samples.iter().filter(|sample| sample.is_answer()) {
        states.entry(&sample.node).or_default().push((sample.role, sample.term));
        if sample.role == Role::Leader {
            leaders.entry(sample.term).or_insert(sample.node.as_str());
        }
    }
    let has_conflict =
        samples.iter().any(|sample| sample.role == Role::Leader && leaders[&sample.term] != sample.node);
    has_conflict
        && states.into_iter().all(|(node, mut states)| {
            states.dedup();
            let is_second = |(role, term): (Role, u64)| role == Role::Leader && leaders[&term] != node;
            let explained = states.windows(3).filter(|three| {
                let term = three[1].1;
                is_second(three[1])
                    && three[0] == (Role::Follower, term)
                    && matches!(three[2], (Role::Leader, later) if later > term)
            });
            explained.count() == states.iter().filter(|state| is_second(**state)).count()
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stop_is_a_violation_only_if_another_check_confirms_it() {
        for other in [CheckStatus::Violation, CheckStatus::Inconclusive] {
            let stop = CheckName::Online.check(CheckStatus::Violation, String::new());
            let checks = doubt_lone_stop(&[CheckName::Linearizable.check(other, String::new())], vec![stop]);
            assert_eq!(checks[0].status, other);
        }
    }

    #[test]
    fn a_second_leader_is_doubted_only_if_its_term_catches_up() {
        use Role::{Follower, Leader};
        let lag = |second: &[(Role, u64)]| {
            let sample = |node, (role, term)| NodeSample { term, ..NodeSample::bare(node, 0, role) };
            let second = second.iter().map(|state| sample("n2", *state));
            terms_lag(&Vec::from_iter([sample("n1", (Leader, 2))].into_iter().chain(second)))
        };
        assert!(lag(&[(Follower, 2), (Leader, 2), (Leader, 2), (Leader, 3)]));
        assert!(!lag(&[(Follower, 2), (Leader, 2)]));
        assert!(!lag(&[(Follower, 2), (Leader, 2), (Follower, 3), (Leader, 4)]));
        assert!(!lag(&[(Follower, 1), (Leader, 2), (Leader, 3)]));
    }
}
