//! The checks `catches_up` and `elections_end`, which need samples of the nodes.

use analysis::lag::{Applied, Lag};
use analysis::recovery::Leaders;
use analysis::timeline::Needs;
use analysis::{Period, seconds};
use record::format::count;
use record::{CheckName, CheckStatus, Nanos};

use super::{Facts, TimedCheck, conclude};

/// A leader that lasts for less than this part of the deadline has not ended the elections.
const TENURES_PER_DEADLINE: Nanos = 4;

/// Checks that an undisturbed node applies in time what another node has applied, while the load goes on. Absent if the nodes need not
/// converge, and skipped if their indexes cannot be compared.
pub(super) fn catches_up(facts: &Facts<'_>) -> Option<TimedCheck> {
    let name = CheckName::CatchesUp;
    facts.brief.checks.deadlines.converges.deadline()?;
    let samples = &facts.record.samples;
    let has_index = |node: &String| samples.iter().any(|sample| sample.node == *node && sample.applied > 0);
    let obstacle = if facts.timeline.replicas.len() < 2 {
        return endless_wait(facts);
    } else if !facts.timeline.replicas.iter().all(has_index) {
        Some("not every node reports an index")
    } else if !facts.brief.cluster.has_comparable_indexes {
        Some("the store file does not have `assume: [comparable-indexes]`")
    } else {
        None
    };
    if let Some(why) = obstacle {
        return endless_wait(facts).or_else(|| Some(name.check(CheckStatus::Skipped, why.to_owned()).into()));
    }
    let (limit, histories) = (facts.copy_limit, histories(facts));
    let lags = histories.iter().flat_map(|(period, leaders)| match leaders[..] {
        [] => lags(facts, *period, None),
        [leader] => lags(facts, *period, Some(leader)),
        _ => Vec::new(),
    });
    let rivals = histories.iter().filter_map(|(period, leaders)| rival_leaders(facts, *period, leaders));
    let missed = lags.map(|lag| {
        let what = match lag.applied {
            Some(applied) => format!(
                "{} got only to index {applied}, and lacked index {} of {}",
                lag.node, lag.wanted, lag.ahead
            ),
            None => format!("{} did not report its state", lag.node),
        };
        facts.overdue(name, &what, lag.period, Needs::Node(lag.node), limit)
    });
    let passed = format!("no node stayed behind for {} without a fault", seconds(limit));
    Some(conclude(name, missed.chain(rivals).chain(endless_wait(facts)), passed))
}

/// The periods within which indexes can be compared, each with the leaders whose history they count. A store that has only one history, or
/// no leaders, has one period without any.
fn histories<'a>(facts: &'a Facts<'_>) -> Vec<(Period, Vec<&'a str>)> {
    let mut periods = Vec::new();
    if facts.brief.guarantees.may_fork() {
        periods = facts.timeline.replication.periods();
        periods.retain(|(_, leaders)| !leaders.is_empty());
    }
    if periods.is_empty() { vec![(facts.load(), Vec::new())] } else { periods }
}

/// The nodes that stayed behind within `period`: behind the `leader`, or else behind any node.
fn lags<'a>(facts: &Facts<'a>, period: Period, leader: Option<&str>) -> Vec<Lag<'a>> {
    if period.length() < facts.copy_limit {
        return Vec::new();
    }
    let nodes = facts.timeline.replicas.iter().map(|node| {
        let stretches = facts.during_load(Needs::Node(node)).into_iter();
        Applied::of(node, &facts.record.samples, stretches.map(|stretch| stretch.within(period)).collect())
    });
    let nodes: Vec<Applied<'a>> = nodes.collect();
    let leader = nodes.iter().find(|one| Some(one.node) == leader);
    let ahead = leader.map_or(&nodes[..], std::slice::from_ref);
    nodes.iter().filter_map(|node| node.first_lag(ahead, facts.copy_limit)).collect()
}

/// The result if several nodes went on leading without a fault. A store that has to settle gets that time too, to demote the old leader.
fn rival_leaders(facts: &Facts<'_>, period: Period, leaders: &[&str]) -> Option<TimedCheck> {
    let settle_time = facts.brief.tolerance.settle_time.unwrap_or_default();
    let limit = facts.copy_limit + settle_time.as_nanos() as Nanos;
    let [old, .., new] = leaders else { return None };
    let mut calm = facts.due(Needs::AllNodes, period.within(facts.load()));
    let calm = calm.find(|calm| calm.length() > limit)?;
    let what = format!("neither of the leaders {old} and {new} followed the other");
    Some(facts.overdue(CheckName::CatchesUp, &what, calm, Needs::AllNodes, limit))
}

/// The result if the wait for recovery after an episode timed out. The wait before the first episode shows that such a wait can succeed.
fn endless_wait(facts: &Facts<'_>) -> Option<TimedCheck> {
    let wait = facts.record.episodes.waits.iter().skip(1).find(|wait| !wait.has_ended)?;
    let (from, until, limit) = (wait.from, wait.until, facts.copy_limit);
    let nodes = wait
        .not_serving
        .iter()
        .filter(|node| facts.timeline.replicas.contains(node) && !facts.timeline.damage.covers(node, until));
    let nodes = nodes.map(|node| (Needs::Node(node), format!("{node} was not of use again")));
    let cluster = wait.not_serving.is_empty();
    let cluster = cluster.then(|| (Needs::Majority, "the cluster was not of use again".to_owned()));
    nodes.chain(cluster).find_map(|(needs, what)| {
        let due = facts.due(needs, Period { from, until }).find(|due| due.length() > limit)?;
        Some(facts.overdue(CheckName::CatchesUp, &what, due, needs, limit))
    })
}

/// Checks that leader churn does not last a whole deadline while no fault begins or ends. Skipped without terms.
pub(super) fn elections_end(facts: &Facts<'_>) -> TimedCheck {
    let name = CheckName::ElectionsEnd;
    let mut unsupported = facts.record.unsupported_checks.iter();
    if let Some((_, why)) = unsupported.find(|(check, _)| *check == CheckName::OneLeaderPerTerm) {
        return name.check(CheckStatus::Skipped, why.clone()).into();
    }
    let (leaders, limit) = (Leaders::from_samples(&facts.record.samples), facts.limit);
    let tenure = limit / TENURES_PER_DEADLINE;
    let churns = facts.timeline.availability.steady_periods();
    let churns = churns.filter_map(|period| leaders.longest_churn(period.within(facts.load()), tenure));
    let missed = churns.filter(|(churn, _)| churn.length() > limit).map(|(churn, leaders)| {
        let what = format!("{} replaced each other", count(leaders, "leader"));
        facts.overdue(name, &what, churn, Needs::Majority, limit)
    });
    let passed = format!("no series of elections without a fault lasted {}", seconds(limit));
    conclude(name, missed, passed)
}
