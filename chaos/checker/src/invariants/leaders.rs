//! Election safety (§5.2 of the Raft paper).

use std::collections::BTreeMap;

use record::{CheckName, NodeSample, Role};

use super::{Coverage, Invariant, Sample, Source};

/// The check `one_leader_per_term`: no two nodes lead the same term, according to themselves or to their followers.
#[derive(Default)]
pub(super) struct Leaders {
    /// The leader of each term, and the first sample that reports it.
    terms: BTreeMap<u64, (Box<str>, Source)>,
    /// The nodes that have named a leader in their last sample: the term, and that leader.
    last: BTreeMap<Box<str>, (u64, Box<str>)>,
}

impl Leaders {
    /// Whether a node names the same leader as before, but a higher term. Few stores read both atomically, and a node learns of a term
    /// before it gives up its leader. So only the next sample tells whether that leader was elected again.
    fn may_be_torn(&mut self, status: &NodeSample, leader: Option<&str>) -> bool {
        let node = status.node.as_str();
        let Some(leader) = leader else {
            self.last.remove(node);
            return false;
        };
        let before = self.last.insert(node.into(), (status.term, leader.into()));
        before.is_some_and(|(term, named)| term < status.term && *named == *leader)
    }
}

impl Invariant for Leaders {
    const NAME: CheckName = CheckName::OneLeaderPerTerm;

    fn follow(&mut self, sample: &Sample<'_>) -> Result<(), String> {
        let status = sample.status;
        // A leader reports itself; a follower reports the node whose messages it accepted in this term.
        let own = (status.role == Role::Leader).then_some(status.node.as_str());
        // A sample with a log is taken atomically.
        if status.log.is_none() && self.may_be_torn(status, own.or(status.leader.as_deref())) {
            return Ok(());
        }
        for leader in own.into_iter().chain(status.leader.as_deref()) {
            let first = self.terms.entry(status.term);
            let (first, source) = first.or_insert_with(|| (leader.into(), sample.source()));
            if **first != *leader {
                return Err(format!(
                    "two leaders in term {}: {} and {}",
                    status.term,
                    claim(first, source),
                    claim(leader, &sample.source())
                ));
            }
        }
        Ok(())
    }

    fn coverage(&self) -> Coverage {
        match self.terms.len() {
            0 => Coverage::Nothing("no leader"),
            1 => Coverage::Enough("one term with a leader, never two leaders".into()),
            terms => Coverage::Enough(format!("{terms} terms with a leader, never two in one term")),
        }
    }
}

/// A leader with its source, in a message.
fn claim(leader: &str, source: &Source) -> String {
    if *leader == *source.node { source.to_string() } else { format!("{leader} (as reported by {source})") }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::Invariants;

    #[test]
    fn an_old_leader_with_a_new_term_counts_from_its_second_sample() {
        for (next, is_violation) in [(Role::Follower, false), (Role::Leader, true)] {
            let samples =
                [("n1", Role::Leader, 3), ("n3", Role::Leader, 4), ("n1", Role::Leader, 4), ("n1", next, 4)];
            let mut invariants = Invariants::of_cluster(3, true);
            let result = (0..).zip(samples).try_for_each(|(time, (node, role, term))| {
                invariants.follow(&NodeSample { term, ..NodeSample::bare(node, time, role) })
            });
            assert_eq!(result.is_err(), is_violation, "{result:?}");
        }
    }
}
