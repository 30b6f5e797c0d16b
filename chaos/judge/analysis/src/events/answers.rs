//! Whether a cluster has given its clients, since some time, every service that it gave them before the faults, and that they still ask for.

use record::{Nanos, NodeSample};

use super::demand::Demand;

/// The answers to one kind of operation.
#[derive(Clone, Copy, Default)]
struct Service {
    /// The starts of the first and of the newest operation that succeeded.
    answered: Option<(Nanos, Nanos)>,
    /// Whether the service was available before the faults.
    is_usual: bool,
}

impl Service {
    fn answer(&mut self, began: Nanos) {
        let (first, newest) = self.answered.unwrap_or((began, began));
        self.answered = Some((first, newest.max(began)));
    }

    fn is_owed(&self, since: Nanos) -> bool {
        self.is_usual && self.answered.is_none_or(|(_, newest)| newest < since)
    }
}

/// The services that the cluster and each of its nodes have given so far.
pub struct Answers {
    pub(super) demand: Demand,
    reads: Service,
    /// The reads and the writes at each node.
    nodes: Vec<[Service; 2]>,
    /// The applied index of each node in its last sample, if it answered.
    applied: Vec<Option<u64>>,
    /// Each new maximum of `applied`, with the time it was reached. An index that no node has any more is removed.
    highest: Vec<(Nanos, u64)>,
}

impl Answers {
    pub(super) fn new(nodes: usize) -> Answers {
        Answers {
            demand: Demand::new(nodes),
            reads: Service::default(),
            nodes: vec![Default::default(); nodes],
            applied: vec![None; nodes],
            highest: Vec::new(),
        }
    }

    /// From now on, a service is not owed once clients have stopped asking for it for a part of this deadline.
    pub fn set_deadline(&mut self, deadline: Nanos) {
        self.demand.set_deadline(deadline);
    }

    /// Records that an operation has succeeded, at one of the initial nodes or elsewhere.
    pub(super) fn answered(&mut self, node: Option<usize>, is_write: bool, began: Nanos) {
        if !is_write {
            self.reads.answer(began);
        }
        if let Some(node) = node {
            self.nodes[node][usize::from(is_write)].answer(began);
        }
    }

    pub(super) fn sampled(&mut self, node: usize, sample: &NodeSample) {
        self.demand.now = self.demand.now.max(sample.time);
        self.applied[node] = sample.is_answer().then_some(sample.applied);
        let Some(highest) = self.applied.iter().flatten().copied().max() else {
            return;
        };
        let kept = self.highest.partition_point(|(_, applied)| *applied < highest);
        let since = self.highest.get(kept).map_or(sample.time, |(since, _)| *since);
        self.highest.truncate(kept);
        self.highest.push((since, highest));
    }

    /// Marks the services seen so far as usual. A node's service is usual only if all nodes have provided it at the same time, so that it
    /// does not depend on who leads.
    pub fn learn(&mut self) {
        self.reads.is_usual = self.reads.answered.is_some();
        for kind in 0..2 {
            let answered = self.nodes.iter().map(|node| node[kind].answered);
            let common = answered.reduce(|one, other| {
                let (one, other) = one.zip(other)?;
                Some((one.0.max(other.0), one.1.min(other.1)))
            });
            let is_usual = common.flatten().is_some_and(|(from, until)| from <= until);
            for node in &mut self.nodes {
                node[kind].is_usual = is_usual;
            }
        }
    }

    /// Whether reads worked before the faults, but none that began at or after `since` has succeeded.
    pub fn owes_reads(&self, since: Nanos) -> bool {
        self.reads.is_owed(since) && self.demand.is_asked(false, None, since)
    }

    /// Whether one of the node's usual services has answered no operation that began at or after `since`.
    pub fn node_owes(&self, node: usize, since: Nanos) -> bool {
        let mut services = self.nodes[node].iter().zip([false, true]);
        services.any(|(service, is_write)| {
            service.is_owed(since) && self.demand.is_asked(is_write, Some(node), since)
        })
    }

    /// Whether a node has yet to apply an entry that another had applied at `since`.
    pub fn is_behind(&self, node: usize, since: Nanos) -> bool {
        let by_then = self.highest.partition_point(|(at, _)| *at <= since);
        let wanted = self.highest[..by_then].last().map_or(0, |(_, applied)| *applied);
        self.applied[node].unwrap_or(0) < wanted
    }
}

#[cfg(test)]
mod tests {
    use record::Role;

    use super::*;

    #[test]
    fn a_node_owes_only_what_all_nodes_have_served_at_the_same_time() {
        let mut answers = Answers::new(2);
        for (node, is_write, began) in
            [(0, false, 1), (1, false, 2), (0, false, 3), (0, true, 1), (1, true, 2)]
        {
            answers.answered(Some(node), is_write, began);
        }
        assert!(!answers.node_owes(0, 5), "nothing is usual yet");
        answers.learn();
        assert!(answers.node_owes(0, 5) && answers.owes_reads(5));
        answers.answered(Some(0), false, 6);
        assert!(!answers.node_owes(0, 5) && answers.node_owes(1, 5) && !answers.owes_reads(5));
    }

    #[test]
    fn a_node_need_not_catch_up_with_what_is_lost() {
        let mut answers = Answers::new(2);
        let mut is_behind_after = |node, time, applied| {
            let sample = NodeSample { applied, ..NodeSample::bare("", time, Role::Follower) };
            answers.sampled(node, &sample);
            answers.is_behind(1, 2)
        };
        assert!(is_behind_after(0, 1, 50) && is_behind_after(0, 3, 60) && is_behind_after(1, 4, 40));
        assert!(!is_behind_after(0, 5, 30));
    }
}
