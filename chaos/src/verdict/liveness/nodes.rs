//! The checks `catches_up` and `elections_end`, which need samples of the nodes.

use analysis::lag::Applied;
use analysis::recovery::Leaders;
use analysis::{Period, seconds};
use record::format::count;
use record::{Check, CheckName, Nanos};

use super::{Facts, conclude};
use crate::fault::Needs;

/// A leader that lasts for less than this part of the deadline has not ended the elections.
const TENURES_PER_DEADLINE: Nanos = 4;

/// A node that no fault disturbs has applied in time what another one had, although the load goes on. Absent if the nodes need not
/// converge, or their indexes cannot be compared.
pub(super) fn catches_up(facts: &Facts<'_>) -> Option<Check> {
    let name = CheckName::CatchesUp;
    facts.scenario.checks.converges.deadline()?;
    let nodes = facts
        .nodes
        .iter()
        .map(|node| Applied::of(node, &facts.record.samples, facts.during_load(Needs::Node(node))));
    let nodes: Vec<Applied<'_>> = nodes.collect();
    if facts.record.own_store.is_some() || nodes.len() < 2 || !nodes.iter().all(Applied::has_index) {
        return endless_wait(facts);
    }
    let limit = facts.copy_limit;
    let lags = nodes.iter().filter_map(|node| node.first_lag(&nodes, limit));
    let missed = lags.map(|lag| {
        let what = match lag.applied {
            Some(applied) => format!(
                "{} got only to index {applied}, and lacked index {} of {}",
                lag.node, lag.wanted, lag.ahead
            ),
            None => format!("{} did not report its state", lag.node),
        };
        let what = facts.although(&what, lag.period, Needs::Node(lag.node));
        facts.missed(name, (lag.period, limit), &what)
    });
    let passed = format!("no node stayed behind for {} without a fault", seconds(limit));
    Some(conclude(name, missed.chain(endless_wait(facts)), passed))
}

/// The result for a wait after an episode that the nodes did not end. The wait before the first shows that they can.
fn endless_wait(facts: &Facts<'_>) -> Option<Check> {
    let wait = facts
        .record
        .episodes
        .waits
        .iter()
        .skip(1)
        .find(|wait| !wait.has_ended)?;
    let (from, until, limit) = (wait.from, wait.until, facts.copy_limit);
    let nodes = wait.not_serving.iter().filter(|node| facts.nodes.contains(node));
    let nodes = nodes.map(|node| (Needs::Node(node), format!("{node} was not of use again")));
    let cluster = wait.not_serving.is_empty();
    let cluster = cluster.then(|| (Needs::Majority, "the cluster was not of use again".to_owned()));
    nodes.chain(cluster).find_map(|(needs, what)| {
        let stretches = facts.availability.stretches(needs).into_iter();
        let mut due = stretches.map(|stretch| stretch.within(Period { from, until }));
        let due = due.find(|due| due.length() > limit)?;
        Some(facts.missed(
            CheckName::CatchesUp,
            (due, limit),
            &facts.although(&what, due, needs),
        ))
    })
}

/// While no fault begins or ends, one leader after another is not replaced for a whole deadline. Absent without terms.
pub(super) fn elections_end(facts: &Facts<'_>) -> Option<Check> {
    let name = CheckName::ElectionsEnd;
    let mut unsupported = facts.record.unsupported_checks.iter();
    if unsupported.any(|(check, _)| *check == CheckName::OneLeaderPerTerm) {
        return None;
    }
    let (leaders, limit) = (Leaders::from_samples(&facts.record.samples), facts.limit);
    let tenure = limit / TENURES_PER_DEADLINE;
    let churns = facts.availability.steady_periods();
    let churns = churns.filter_map(|period| leaders.longest_churn(period.within(facts.load()), tenure));
    let missed = churns
        .filter(|(churn, _)| churn.length() > limit)
        .map(|(churn, leaders)| {
            let what = format!("{} replaced each other", count(leaders, "leader"));
            facts.missed(
                name,
                (churn, limit),
                &facts.although(&what, churn, Needs::Majority),
            )
        });
    let passed = format!("no series of elections without a fault lasted {}", seconds(limit));
    Some(conclude(name, missed, passed))
}
