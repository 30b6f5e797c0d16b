//! The cells that a run has reached: which fault hit a node in which role, in a cluster of which size, while which other fault was in
//! force. They are much finer than situations, and show which combinations a hunt never tries.

use std::collections::BTreeMap;

use record::{Cell, FaultWindow, TargetRole};

use super::timeline::RunTimeline;

/// Counts the cells of the faults of a run. `faults` are those that took effect, without the background.
pub(super) fn count(timeline: &RunTimeline<'_>, faults: &[&FaultWindow]) -> BTreeMap<Cell, u64> {
    let (nodes, mut cells) = (timeline.observed.nodes, BTreeMap::new());
    for (number, fault) in faults.iter().enumerate() {
        let role = match &fault.targets[..] {
            // A node that joins.
            [node] if !nodes.contains(node) => TargetRole::None,
            [_] if timeline.leaderships.is_empty() => TargetRole::Unknown,
            [node] if timeline.last_leader(fault.injecting) == Some(node) => TargetRole::Leader,
            [_] => TargetRole::Follower,
            _ => TargetRole::Several,
        };
        let is_in_force = |other: &&&FaultWindow| other.healing.is_none_or(|at| at > fault.injecting);
        let in_force = faults[..number].iter().filter(is_in_force);
        let mut in_force: Vec<Option<&String>> = in_force.map(|other| Some(&other.kind)).collect();
        in_force.sort_unstable();
        in_force.dedup();
        if in_force.is_empty() {
            in_force.push(None);
        }
        for other in in_force {
            let cell =
                Cell { fault: fault.kind.clone(), role, nodes: nodes.len() as u32, in_force: other.cloned() };
            *cells.entry(cell).or_default() += 1;
        }
    }
    cells
}
