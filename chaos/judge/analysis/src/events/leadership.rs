//! Who leads, according to the roles that nodes report and the writes that they acknowledge.

use std::collections::BTreeSet;

use record::Nanos;
use record::sample_log::SAMPLE_INTERVAL;

/// The number of writes that decides whether a store without roles accepts them at one node only.
const WRITES_TO_DECIDE: usize = 12;
/// The response to a poll may be this much older than its arrival.
const SAMPLE_AGE_MAX: Nanos = 2 * SAMPLE_INTERVAL.as_nanos() as Nanos;

/// Which nodes acknowledge writes.
enum Writers {
    Leader,
    /// Clients try all nodes. Holds the nodes that acknowledged the first writes, and the number of these writes.
    Observed(BTreeSet<usize>, usize),
}

/// A node's claim to be the leader.
#[derive(Debug, Clone, Copy)]
struct Claim {
    term: Option<u64>,
    since: Nanos,
}

pub(super) struct Leadership {
    writers: Writers,
    /// Whether a node has ever reported that it leads.
    has_roles: bool,
    claims: Vec<Option<Claim>>,
    /// For each node, the end of its last claim. Writes that began earlier say nothing about the present.
    ended: Vec<Nanos>,
    /// The node with the newest claim, even if that has ended.
    newest: Option<(usize, Claim)>,
}

impl Leadership {
    /// For a store whose clients write only to the leader, or else to any node.
    pub(super) fn new(nodes: usize, writes_anywhere: bool) -> Leadership {
        Leadership {
            writers: if writes_anywhere { Writers::Observed(BTreeSet::new(), 0) } else { Writers::Leader },
            has_roles: false,
            claims: vec![None; nodes],
            ended: vec![0; nodes],
            newest: None,
        }
    }

    pub(super) fn leader(&self) -> Option<usize> {
        let (node, _) = self.newest?;
        self.claims[node].map(|_| node)
    }

    pub(super) fn has_roles(&self) -> bool {
        self.has_roles
    }

    /// Whether no node has ever been seen to lead.
    pub(super) fn is_leaderless(&self) -> bool {
        self.newest.is_none()
    }

    /// A node has acknowledged a write that was open during this period. Returns whether that shows an election.
    pub(super) fn acknowledged(&mut self, node: usize, term: Option<u64>, began: Nanos, at: Nanos) -> bool {
        if !self.only_leader_writes(node) || began < self.ended[node] {
            return false;
        }
        let is_new = match (self.newest, term) {
            (None, _) => true,
            (Some((_, Claim { term: Some(newest), .. })), Some(term)) => term > newest,
            (Some((_, newest)), _) => self.claims[node].is_none() && began >= newest.since,
        };
        is_new && self.elect(node, Claim { term, since: at })
    }

    /// A node reports that it leads. Returns whether that shows an election.
    pub(super) fn reports_leading(&mut self, node: usize, term: u64, at: Nanos) -> bool {
        self.has_roles = true;
        let claim = Claim { term: Some(term), since: at };
        match self.claims[node] {
            Some(Claim { term: Some(known), .. }) if term <= known => false,
            Some(Claim { term: None, since }) => {
                // An acknowledged write revealed this leader before the poll did.
                let claim = Claim { since, ..claim };
                self.claims[node] = Some(claim);
                if self.leader() == Some(node) {
                    self.newest = Some((node, claim));
                }
                false
            }
            _ if self.claims.iter().flatten().any(|other| other.term > Some(term)) => {
                // The node has been deposed already.
                self.claims[node] = Some(claim);
                false
            }
            _ => self.elect(node, claim),
        }
    }

    /// A node reports another role. In a store without roles, all nodes do.
    pub(super) fn reports_following(&mut self, node: usize, at: Nanos) {
        if self.has_roles && self.claims[node].is_some_and(|claim| at > claim.since + SAMPLE_AGE_MAX) {
            self.end_claim(node, at);
        }
    }

    /// A node does not lead any more.
    pub(super) fn end_claim(&mut self, node: usize, at: Nanos) {
        (self.claims[node], self.ended[node]) = (None, at);
    }

    /// Records a new leader. Returns false for the first one, which was elected before observation began.
    fn elect(&mut self, node: usize, claim: Claim) -> bool {
        if let Some(old) = self.leader().filter(|old| !self.has_roles && *old != node) {
            self.end_claim(old, claim.since);
        }
        self.claims[node] = Some(claim);
        self.newest.replace((node, claim)).is_some()
    }

    /// Whether the acknowledgement of this node shows that it leads.
    fn only_leader_writes(&mut self, node: usize) -> bool {
        let Writers::Observed(nodes, writes) = &mut self.writers else {
            return true;
        };
        if *writes < WRITES_TO_DECIDE {
            nodes.insert(node);
            *writes += 1;
        }
        // With roles, clients may just prefer the leader, although the others forward writes.
        !self.has_roles && *writes == WRITES_TO_DECIDE && nodes.len() == 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Nanos = 1_000_000_000;

    #[test]
    fn an_election_counts_once_whoever_sees_it_first() {
        for term_of in [Some, |_| None] as [fn(u64) -> Option<u64>; 2] {
            let mut seen = Leadership::new(3, false);
            assert!(!seen.reports_leading(0, 1, 1), "it led from the start");
            assert!(!seen.acknowledged(0, term_of(1), 2, 3));
            assert!(seen.acknowledged(1, term_of(2), 4, 5));
            seen.reports_following(1, 6);
            assert_eq!(seen.leader(), Some(1), "that response is older than the write");
            assert!(!seen.reports_leading(1, 2, 7));
            assert!(!seen.acknowledged(0, term_of(1), 3, 8), "a late response");
            assert!(!seen.reports_leading(0, 1, 9), "it has not noticed its successor");
            assert!(seen.reports_leading(2, 3, SECOND));
            assert!(!seen.acknowledged(2, term_of(3), SECOND + 1, SECOND + 2));
            assert_eq!(seen.leader(), Some(2));
        }
    }

    #[test]
    fn a_single_node_is_elected_again_after_a_restart() {
        let mut seen = Leadership::new(1, false);
        seen.acknowledged(0, None, 1, 2);
        seen.end_claim(0, 10);
        assert!(!seen.acknowledged(0, None, 9, 11) && seen.leader().is_none());
        assert!(seen.acknowledged(0, None, 20, 21));
    }

    #[test]
    fn without_roles_the_only_node_that_acknowledges_writes_leads() {
        let after_writes_to = |nodes: usize| {
            let mut seen = Leadership::new(3, true);
            for write in 0..WRITES_TO_DECIDE {
                seen.reports_following(0, write as Nanos * SECOND);
                assert!(!seen.acknowledged(write % nodes, None, 1, 2));
            }
            seen
        };
        let mut one = after_writes_to(1);
        assert_eq!(one.leader(), Some(0));
        assert!(one.acknowledged(2, None, 3, 4) && one.acknowledged(0, None, 5, 6));
        let mut all = after_writes_to(3);
        assert!(!all.acknowledged(2, None, 3, 4) && all.is_leaderless());
    }
}
