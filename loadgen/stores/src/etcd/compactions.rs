//! Which hashes of etcd's members can be compared.
//!
//! The hash of a revision covers what the last compaction has left of the earlier ones. So two members only have the same hash if both are
//! compacted up to the same revision, and they compact at slightly different moments.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// The number of hashed revisions to remember, the highest ones: more than half an hour of comparisons.
const REVISIONS_MAX: usize = 10_000;

/// For each hashed revision, the compact revision of the first member that hashed it. Clones share this.
#[derive(Debug, Clone, Default)]
pub(super) struct Compactions(Arc<Mutex<BTreeMap<u64, i64>>>);

impl Compactions {
    /// Whether the hash of `revision` on a member that is compacted up to `compacted` can be compared with the others. The first hash
    /// always can, and sets the compact revision that later ones need.
    pub(super) fn are_equal(&self, revision: u64, compacted: i64) -> bool {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        known.entry(revision).or_insert(compacted);
        if known.len() > REVISIONS_MAX {
            // This may evict `revision` itself, which is then not comparable: an earlier hash of it may have been evicted too.
            known.pop_first();
        }
        known.get(&revision) == Some(&compacted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_compared_unless_only_some_have_compacted() {
        let one = Compactions::default();
        let other = one.clone();
        assert!(one.are_equal(70, -1) && other.are_equal(70, -1));
        assert!(one.are_equal(80, -1));
        // The other member has compacted first.
        assert!(!other.are_equal(80, 60));
        assert!(other.are_equal(90, 60) && one.are_equal(90, 60));
        assert!(!one.are_equal(90, 85));
    }

    #[test]
    fn a_forgotten_revision_is_not_compared_again() {
        let known = Compactions::default();
        for revision in 1..=REVISIONS_MAX as u64 + 1 {
            assert!(known.are_equal(revision, -1));
        }
        assert!(!known.are_equal(1, 60));
        assert!(known.are_equal(2, -1));
    }
}
