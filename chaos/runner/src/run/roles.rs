//! Derives role changes from samples.

use std::collections::BTreeMap;

use record::{NodeSample, Role};
use scenario::monitor::Monitor;

use super::RunEvent;

/// The last known role and term of every node.
#[derive(Default)]
pub(super) struct RoleTracker {
    /// Number of samples processed.
    samples_seen: usize,
    nodes: BTreeMap<String, (Role, u64)>,
}

impl RoleTracker {
    /// The changes since the last call, in order.
    pub(super) fn changes(&mut self, monitor: &Monitor) -> Vec<RunEvent> {
        let samples = monitor.since(self.samples_seen);
        self.samples_seen += samples.len();
        samples.into_iter().filter_map(|sample| self.change(sample)).collect()
    }

    fn change(&mut self, sample: NodeSample) -> Option<RunEvent> {
        let previous = self.nodes.get(&sample.node).copied();
        // A node that does not answer reports no term.
        let term = match previous {
            Some((_, term)) if !sample.is_answer() => term,
            _ => sample.term,
        };
        if previous == Some((sample.role, term)) {
            return None;
        }
        self.nodes.insert(sample.node.clone(), (sample.role, term));
        Some(RunEvent::Role { at: sample.time, node: sample.node, role: sample.role, term })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changes_are_reported_and_unreachable_nodes_keep_their_term() {
        let mut roles = RoleTracker::default();
        let samples = [
            (Role::Follower, 1),
            (Role::Follower, 1),
            (Role::Leader, 2),
            (Role::Down, 0),
            (Role::Down, 0),
            (Role::Follower, 3),
        ];
        let changes: Vec<(u64, Role, u64)> = (0..)
            .zip(samples)
            .filter_map(|(time, (role, term))| {
                let sample = NodeSample { term, ..NodeSample::bare("n1", time, role) };
                match roles.change(sample)? {
                    RunEvent::Role { at, role, term, .. } => Some((at, role, term)),
                    _ => None,
                }
            })
            .collect();
        assert_eq!(
            changes,
            [(0, Role::Follower, 1), (2, Role::Leader, 2), (3, Role::Down, 2), (5, Role::Follower, 3)]
        );
    }
}
