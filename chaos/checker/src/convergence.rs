//! Checks on samples of the nodes' status that all nodes reach the same state after the load.

use std::collections::BTreeMap;

use record::format::count_all;
use record::{Check, CheckName, CheckStatus, Nanos, NodeSample, Role};

use super::witness::seconds;

/// The check `converges`: within `within` after `from`, the end of the load, all `nodes` are up with the same applied index and the
/// same state. It is inconclusive if nodes of a cluster report no digest of their state, or only some of them do.
pub fn converges(samples: &[NodeSample], nodes: &[String], from: Nanos, within: Nanos) -> Check {
    let (after, committed) = after_load(samples, from);
    let deadline = from.saturating_add(within);
    let mut latest: BTreeMap<&str, &NodeSample> = BTreeMap::new();
    for sample in after.iter().filter(|sample| sample.time <= deadline) {
        latest.insert(&sample.node, sample);
        if sample.applied >= committed && agree(&latest, nodes) {
            return agreement(nodes, sample.applied, sample.time - from);
        }
    }
    let has_digest = latest.values().any(|sample| sample.digest.is_some());
    let (status, lead) = match after.last() {
        Some(_) if !has_digest && latest.values().any(|sample| sample.is_answer()) => {
            (CheckStatus::Inconclusive, String::from("no node reported a digest of its state"))
        }
        Some(_) if lacks_digest(&latest, nodes) => {
            (CheckStatus::Inconclusive, String::from("not every node reported a digest of its state"))
        }
        last => no_agreement(last.is_some_and(|last| last.time >= deadline), within),
    };
    CheckName::Converges.check(status, lead + &describe_all(&latest, nodes))
}

/// The check `converges` for a cluster that others use as well. While they write, its nodes may never have the same applied index at one
/// moment. So it is enough if all nodes report the same state for a common index, one after the other. This index includes the load,
/// but not always what was written after it, so a cluster that nobody else uses has to pass [`converges`].
pub fn converges_while_others_write(
    samples: &[NodeSample],
    nodes: &[String],
    from: Nanos,
    within: Nanos,
) -> Check {
    let at_once = converges(samples, nodes, from, within);
    // Some stores never report their state for a common index.
    if at_once.status == CheckStatus::Pass || samples.iter().all(|sample| sample.compared.is_none()) {
        return at_once;
    }
    let (after, committed) = after_load(samples, from);
    let deadline = from.saturating_add(within);
    let mut latest: BTreeMap<&str, &NodeSample> = BTreeMap::new();
    // The digests of the states, by index and node.
    let mut states: BTreeMap<u64, BTreeMap<&str, &str>> = BTreeMap::new();
    for sample in after.iter().filter(|sample| sample.time <= deadline) {
        latest.insert(&sample.node, sample);
        let compared = sample.compared.as_ref();
        let Some((index, state)) = compared.filter(|(index, _)| *index >= committed) else {
            continue;
        };
        let reported = states.entry(*index).or_default();
        reported.insert(&sample.node, state);
        let is_same = |node: &String| reported.get(node.as_str()) == Some(&state.as_str());
        if nodes.iter().all(is_same) {
            return agreement(nodes, *index, sample.time - from);
        }
    }
    let has_load = |node: &String| {
        let sample = latest.get(node.as_str());
        sample.is_some_and(|sample| sample.is_answer() && sample.applied >= committed)
    };
    let (status, lead) = match states.iter().find(|(_, reported)| differ(reported)) {
        Some((index, _)) => {
            (CheckStatus::Liveness, format!("different states were reported for index {index}"))
        }
        // The states may differ only because others go on writing.
        None if nodes.iter().all(has_load) => (
            CheckStatus::Inconclusive,
            String::from("no state from after the load was compared on all nodes"),
        ),
        None => no_agreement(after.last().is_some_and(|last| last.time >= deadline), within),
    };
    CheckName::Converges.check(status, lead + &describe_all(&latest, nodes))
}

/// The samples from the end of the load on, by time, and the highest index that was committed by then: nodes that agree on a lower one
/// have all lost entries.
fn after_load(samples: &[NodeSample], from: Nanos) -> (Vec<&NodeSample>, u64) {
    let mut after: Vec<&NodeSample> = samples.iter().filter(|sample| sample.time >= from).collect();
    after.sort_by_key(|sample| sample.time);
    let before = samples.iter().filter(|sample| sample.time <= from);
    let committed = before.map(|sample| sample.commit).max();
    (after, committed.unwrap_or(0))
}

fn agreement(nodes: &[String], index: u64, after: Nanos) -> Check {
    let detail = format!(
        "{} reached the same state at index {index}, {} after the load",
        count_all(nodes.len(), "node"),
        seconds(after)
    );
    CheckName::Converges.check(CheckStatus::Pass, detail)
}

/// The result if nodes differ, and its reason. It is a liveness failure only if they `had_time` until the deadline.
fn no_agreement(had_time: bool, within: Nanos) -> (CheckStatus, String) {
    if had_time {
        (CheckStatus::Liveness, format!("no convergence within {}", seconds(within)))
    } else {
        (CheckStatus::Inconclusive, String::from("sampling stopped before the deadline"))
    }
}

/// Whether nodes have reported different states.
fn differ(reported: &BTreeMap<&str, &str>) -> bool {
    let mut states = reported.values();
    let first = states.next();
    states.any(|state| Some(state) != first)
}

fn agree(latest: &BTreeMap<&str, &NodeSample>, nodes: &[String]) -> bool {
    let is_single_node = nodes.len() == 1;
    let mut states = nodes.iter().map(|node| {
        let sample = latest.get(node.as_str()).filter(|sample| sample.is_answer())?;
        // A single node agrees with itself, even without a digest.
        let digest = sample.digest.as_deref().or(is_single_node.then_some(""))?;
        Some((sample.applied, digest))
    });
    match states.next().flatten() {
        Some(first) => states.all(|state| state == Some(first)),
        None => false,
    }
}

/// Whether all nodes have applied the same changes, but some did not report a digest of the result.
fn lacks_digest(latest: &BTreeMap<&str, &NodeSample>, nodes: &[String]) -> bool {
    let answers = nodes.iter().map(|node| {
        let sample = latest.get(node.as_str()).copied();
        sample.filter(|sample| sample.is_answer())
    });
    let answers: Option<Vec<&NodeSample>> = answers.collect();
    answers.is_some_and(|answers| {
        let applied = answers.first().map(|first| first.applied);
        answers.iter().all(|sample| Some(sample.applied) == applied)
            && answers.iter().any(|sample| sample.digest.is_none())
    })
}

/// The end of a sentence: the last state of each node.
fn describe_all(latest: &BTreeMap<&str, &NodeSample>, nodes: &[String]) -> String {
    let nodes = nodes.iter().map(|node| describe(node, latest.get(node.as_str())));
    format!(": {}", nodes.collect::<Vec<_>>().join(", "))
}

fn describe(node: &str, sample: Option<&&NodeSample>) -> String {
    match sample {
        None => format!("{node} was not sampled"),
        Some(sample) if sample.role == Role::Down => format!("{node} is down"),
        Some(sample) if sample.role == Role::Unreachable => format!("{node} is unreachable"),
        Some(sample) => {
            let digest = sample.digest.as_deref().unwrap_or("no digest");
            format!("{node} has applied {} ({digest})", sample.applied)
        }
    }
}
