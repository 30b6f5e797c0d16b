//! Election safety (§5.2 of the Raft paper).

use std::collections::BTreeMap;

use record::{CheckName, Role};

use super::{Coverage, Invariant, Sample, Source};

/// The check `one_leader_per_term`: no two nodes lead the same term, according to themselves or to their followers.
#[derive(Default)]
pub(super) struct Leaders {
    /// The leader of each term, and the first sample that reports it.
    terms: BTreeMap<u64, (Box<str>, Source)>,
}

impl Invariant for Leaders {
    const NAME: CheckName = CheckName::OneLeaderPerTerm;

    fn follow(&mut self, sample: &Sample<'_>) -> Result<(), String> {
        let status = sample.status;
        // A leader reports itself; a follower reports the node whose messages it accepted in this term.
        let own = (status.role == Role::Leader).then_some(status.node.as_str());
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
    if *leader == *source.node {
        source.to_string()
    } else {
        format!("{leader} (as reported by {source})")
    }
}
