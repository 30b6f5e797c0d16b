//! What the record of a run adds to its findings: their causes, times and nodes, and which of them follow from another.

use std::collections::{BTreeMap, BTreeSet};

use analysis::history::shown_at;
use analysis::timeline::Judged;
use analysis::writes::Writes;
use checker::findings::{can_stand_for, follows};
use record::{Check, CheckName, CheckStatus, Found, Nanos};

use super::{RunRecord, faults};

/// Completes the findings of a run in which a recovery may take `limit`.
pub(super) fn complete(record: &RunRecord, writes: &Writes, limit: Nanos, judged: &mut Judged) {
    checker::findings::describe(&mut judged.checks);
    for check in &mut judged.checks {
        let Some(found) = &mut check.found else { continue };
        let is_allowed = check.status == CheckStatus::NotPromised;
        let mut anomalies = judged.anomalies.iter();
        if let Some(anomaly) =
            anomalies.find(|one| one.allowed == is_allowed && one.checks.contains(&check.name))
        {
            found.sentence = anomaly.headline();
            found.cause = anomaly.cause.clone().filter(|_| anomaly.excused == anomaly.count);
        }
        if let Some(proof) = &check.witness {
            let nodes = proof.operations.iter().filter_map(|(_, end)| end.as_ref()?.node.clone());
            found.nodes = Vec::from_iter(BTreeSet::from_iter(nodes));
            found.time = Some(shown_at(proof)).filter(|time| *time > 0);
        }
        if check.name == CheckName::NoCrashes {
            found.cause = record
                .errors
                .suspicious()
                .first()
                .and_then(|first| faults::fault_before_start(record, first));
        } else if check.name == CheckName::FaultsEffective
            && let Some(wait) = record.missed_wait()
        {
            (found.time, found.nodes) = (Some(wait.from), wait.not_serving.clone());
        }
    }
    link(record, writes, limit, &mut judged.checks);
}

/// Lets each finding follow from the one that explains it. The liveness checks have already linked those that lie within an outage.
fn link(record: &RunRecord, writes: &Writes, limit: Nanos, checks: &mut [Check]) {
    let explains = |cause: &Check, check: &Check| {
        let (Some(first), Some(found)) = (&cause.found, &check.found) else { return false };
        let is_safety = check.finding() == Some(CheckStatus::Violation);
        match (CheckName::parse(&cause.name), CheckName::parse(&check.name)) {
            _ if cause.finding().is_none() => false,
            // Without an invariant, a response has stopped the run.
            (Some(name), Some(CheckName::Online)) => {
                match record.halt.as_ref().and_then(|halt| halt.invariant.as_ref()) {
                    Some(invariant) => *invariant == name,
                    None => matches!(name, CheckName::Linearizable | CheckName::IndexOrder),
                }
            }
            _ if is_safety || check.status == CheckStatus::NotPromised => false,
            (Some(CheckName::NoCrashes), Some(name)) => is_by_dead_nodes(record, limit, name, found),
            // The outage has never ended.
            (Some(CheckName::RecoversWithin), Some(CheckName::ServesAgain | CheckName::Traffic)) => {
                first.due_from.or(first.time).is_some_and(|began| writes.first_ack_from(began).is_none())
            }
            _ => false,
        }
    };
    let sentence = |check: &Check| check.found.as_ref().map(|found| found.sentence.clone());
    for place in 0..checks.len() {
        let check = &checks[place];
        let cause = checks.iter().enumerate().find(|(other, cause)| {
            let is_repeated = *other < place && sentence(cause) == sentence(check);
            can_stand_for(cause, check)
                && (is_repeated || follows(check) == Some(&*cause.name) || explains(cause, check))
        });
        let cause = cause.map(|(_, cause)| cause.name.clone());
        if let Some(found) = &mut checks[place].found {
            found.follows_from = cause;
        }
    }
    // What follows from a consequence follows from its cause.
    for place in 0..checks.len() {
        let cause = checks.iter().find(|cause| Some(&*cause.name) == follows(&checks[place]));
        let root = cause.and_then(follows).map(str::to_owned);
        if let Some(found) = checks[place].found.as_mut().filter(|_| root.is_some()) {
            found.follows_from = root;
        }
    }
}

/// Whether nodes that have crashed and stayed down explain what the check `name` has `found`: it is about them alone, or they have left
/// no majority. A crash that came more than `limit` after a service was due explains nothing.
fn is_by_dead_nodes(record: &RunRecord, limit: Nanos, name: CheckName, found: &Found) -> bool {
    let last = BTreeMap::from_iter(record.samples.iter().map(|sample| (&sample.node, sample)));
    let is_down = |node: &String| {
        record.errors.down_at_end.contains(node) || last.get(node).is_some_and(|sample| !sample.is_answer())
    };
    let in_time = record.errors.suspicious().into_iter().filter(|failed| {
        found
            .due_from
            .or(found.time)
            .is_none_or(|began| record.errors.beginning(failed) <= began.saturating_add(limit))
    });
    let dead =
        BTreeSet::from_iter(in_time.filter_map(|failed| failed.node.as_ref().filter(|node| is_down(node))));
    if dead.is_empty() {
        return false;
    }
    let lacks_majority = 2 * dead.len() >= record.nodes.len().max(last.len());
    let is_about_them = !found.nodes.is_empty() && found.nodes.iter().all(|node| dead.contains(node));
    let others = last.values().filter(|sample| !dead.contains(&sample.node));
    let states =
        Vec::from_iter(others.map(|sample| sample.is_answer().then_some((sample.applied, &sample.digest))));
    let others_agree = states.iter().all(|state| state.is_some() && *state == states[0]);
    match name {
        CheckName::Converges => others_agree,
        // The reads after the load have no time.
        CheckName::ServesAgain if found.time.is_none() => {
            lacks_majority || (others_agree && record.final_write() != Some(false))
        }
        // A majority has to serve, whichever node the fault has hit.
        CheckName::RecoversWithin => found.time.is_some() && lacks_majority,
        CheckName::ServesAgain
        | CheckName::ServesClients
        | CheckName::NodesServe
        | CheckName::RequestsFinish
        | CheckName::CatchesUp
        | CheckName::FaultsEffective => found.time.is_some() && (lacks_majority || is_about_them),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use CheckName::{
        Converges, IndexOrder, Linearizable, NoCrashes, NodesServe, Online, RecoversWithin, SameState,
        ServesAgain,
    };
    use record::{Halt, NodeSample, Role};

    use super::*;

    const LIMIT: Nanos = 10;

    /// A run whose `dead` nodes have exited at this time. The others end with these digests.
    fn run(dead: &[&str], at: Nanos, digests: [&str; 3]) -> RunRecord {
        let mut record = RunRecord::default();
        for (node, digest) in ["n1", "n2", "n3"].into_iter().zip(digests) {
            let role = if dead.contains(&node) { Role::Down } else { Role::Follower };
            record.nodes.push(node.to_owned());
            record
                .samples
                .push(NodeSample { digest: Some(digest.to_owned()), ..NodeSample::bare(node, 999, role) });
        }
        let exits = dead
            .iter()
            .map(|node| crate::facts::FailedNode::exit(Some((*node).to_owned()), at, String::new()));
        record.errors.failed_nodes.extend(exits);
        record
    }

    fn late(name: CheckName, time: Option<Nanos>, nodes: &[&str]) -> Check {
        let nodes = nodes.iter().map(|node| (*node).to_owned()).collect();
        name.check(CheckStatus::Liveness, String::new()).with(Found {
            time,
            nodes,
            ..Found::new(name.as_str())
        })
    }

    /// What each check follows from, or `-`.
    fn causes(record: &RunRecord, checks: &[Check]) -> String {
        let mut judged = Judged::new(checks.to_vec(), Vec::new());
        complete(record, &Writes::of_values(&[]), LIMIT, &mut judged);
        Vec::from_iter(judged.checks.iter().map(|check| follows(check).unwrap_or("-"))).join(" ")
    }

    #[test]
    fn a_dead_cluster_is_one_finding_unless_its_outage_came_first() {
        let checks = [
            late(Converges, None, &[]),
            late(NoCrashes, None, &[]),
            late(RecoversWithin, Some(100), &[]),
            late(ServesAgain, None, &[]),
        ];
        let dead_from = |at| causes(&run(&["n1", "n2"], at, ["a"; 3]), &checks);
        assert_eq!(dead_from(100), "no_crashes - no_crashes no_crashes");
        assert_eq!(dead_from(200), "no_crashes - - no_crashes");
    }

    #[test]
    fn one_dead_node_explains_only_what_is_about_it() {
        let checks = |node| {
            [
                late(Converges, None, &[]),
                late(NoCrashes, None, &[]),
                late(RecoversWithin, Some(100), &[node]),
                late(NodesServe, Some(100), &[node]),
            ]
        };
        assert_eq!(causes(&run(&["n1"], 100, ["a"; 3]), &checks("n1")), "no_crashes - - no_crashes");
        assert_eq!(causes(&run(&["n1"], 100, ["a", "a", "b"]), &checks("n2")), "- - - -");
    }

    #[test]
    fn an_outage_without_an_end_explains_the_last_write_unless_it_is_in_doubt() {
        let (outage, last) = (late(RecoversWithin, Some(100), &[]), late(ServesAgain, None, &[]));
        let record = RunRecord::default();
        assert_eq!(causes(&record, &[outage.clone(), last.clone()]), "- recovers_within");
        assert_eq!(causes(&record, &[outage.in_doubt("why"), last]), "- -");
    }

    #[test]
    fn a_stop_follows_from_the_check_that_it_repeats() {
        let violated = |name: CheckName, what: &str| name.check(CheckStatus::Violation, what.to_owned());
        let checks = [
            violated(Linearizable, "a stale read"),
            violated(IndexOrder, "a stale read"),
            violated(SameState, "n1 differs"),
            violated(Online, "stopped"),
        ];
        for (invariant, cause) in
            [(None, "linearizable"), (Some("same_state"), "same_state"), (Some("log_kept"), "-")]
        {
            let halt =
                Halt { seen: 1, frozen: 1, sentence: String::new(), invariant: invariant.map(str::to_owned) };
            let record = RunRecord { halt: Some(halt), ..RunRecord::default() };
            assert_eq!(causes(&record, &checks), format!("- linearizable - {cause}"));
        }
    }
}
