//! Terms for stores that report none.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The term of one node. Each promotion that is observed on any node begins a new term, so that of two leaders the later one counts. The
/// nodes of a cluster get clones of one new term.
#[derive(Debug, Clone, Default)]
pub(crate) struct ObservedTerm {
    /// The number of promotions so far, on all nodes.
    promotions: Arc<AtomicU64>,
    leads: bool,
    /// The number of promotions when this node was promoted or began to follow.
    term: u64,
}

impl ObservedTerm {
    /// The term of a node that was just seen to lead or to follow.
    pub(crate) fn observe(&mut self, leads: bool) -> u64 {
        if leads != self.leads || self.term == 0 {
            self.term = if leads {
                self.promotions.fetch_add(1, Ordering::SeqCst) + 1
            } else {
                self.promotions.load(Ordering::SeqCst)
            };
            self.leads = leads;
        }
        self.term
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_promotion_begins_a_new_term() {
        let mut nodes = vec![ObservedTerm::default(); 2];
        let mut term = |node: usize, leads| nodes[node].observe(leads);
        assert_eq!((term(0, true), term(1, false)), (1, 1));
        // Both lead for a while; the later one counts.
        assert_eq!((term(1, true), term(0, true)), (2, 1));
        assert_eq!(term(0, false), 2);
    }
}
