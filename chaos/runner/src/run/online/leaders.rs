//! Finds two leaders in one term by the `status` of an adapter, unless the verdict would doubt that `status`.

use std::collections::BTreeMap;

use record::{NodeSample, Role};

#[derive(Default)]
pub(super) struct ReportedLeaders {
    by_term: BTreeMap<u64, String>,
    /// The last term in which each node has followed.
    followed: BTreeMap<String, u64>,
    pub(super) has_fault_begun: bool,
    /// Set if two nodes led in one term before any fault.
    is_doubted: bool,
}

impl ReportedLeaders {
    /// Describes the violation that the next sample shows.
    pub(super) fn follow(&mut self, sample: &NodeSample) -> Option<String> {
        if sample.role == Role::Follower {
            self.followed.insert(sample.node.clone(), sample.term);
        }
        if sample.role != Role::Leader {
            return None;
        }
        let first = self.by_term.entry(sample.term).or_insert_with(|| sample.node.clone());
        if *first == sample.node {
            return None;
        }
        let sentence = format!("two leaders in term {}: {first} and {}", sample.term, sample.node);
        self.is_doubted |= !self.has_fault_begun;
        // Only later samples tell whether the term lags behind the role.
        let may_lag = self.followed.get(&sample.node) == Some(&sample.term);
        // A number that never changes is no term.
        (!self.is_doubted && !may_lag && self.by_term.len() > 1).then_some(sentence)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stops(first_fault: usize, leaders: &[(&str, u64)]) -> bool {
        let mut reported = ReportedLeaders::default();
        leaders.iter().enumerate().any(|(number, &(node, term))| {
            reported.has_fault_begun = number >= first_fault;
            reported.follow(&NodeSample { term, ..NodeSample::bare(node, 0, Role::Leader) }).is_some()
        })
    }

    #[test]
    fn two_leaders_count_only_after_a_fault_and_if_terms_change() {
        assert!(stops(1, &[("n1", 1), ("n2", 2), ("n3", 2)]));
        assert!(!stops(1, &[("n1", 1), ("n2", 2), ("n1", 1)]));
        assert!(!stops(1, &[("n1", 1), ("n2", 1)]));
        assert!(!stops(2, &[("n1", 1), ("n2", 1), ("n2", 2), ("n3", 2)]));
    }

    #[test]
    fn a_leader_with_the_term_in_which_it_followed_stops_nothing() {
        let mut reported = ReportedLeaders { has_fault_begun: true, ..ReportedLeaders::default() };
        for (node, role, term) in [
            ("n1", Role::Leader, 1),
            ("n2", Role::Leader, 2),
            ("n3", Role::Follower, 2),
            ("n3", Role::Leader, 2),
        ] {
            assert_eq!(reported.follow(&NodeSample { term, ..NodeSample::bare(node, 0, role) }), None);
        }
    }
}
