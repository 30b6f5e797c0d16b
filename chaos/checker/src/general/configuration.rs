//! Configurations (possible states of the object and its open calls), and when one makes another redundant.

use std::collections::HashMap;
use std::hash::Hash;

use foldhash::fast::FixedState;

use super::bits::BitSet;

/// A configuration is compared with at most this many others of its state. Fewer comparisons are still correct, but leave more
/// configurations.
const COMPARED_MAX: usize = 128;

/// The maximum number of configurations in total, as a multiple of the maximum for one state.
const TOTAL_WIDTH_FACTOR: usize = 16;

/// A possible state, and whether each open call has taken effect.
///
/// A call that was invoked before the last overwrite and has not taken effect may have done so just before it, unobserved. Which of
/// these calls did is left open until it matters. That keeps the number of configurations small where many clients write at once.
///
/// If two configurations have the same state and both sets of the first are subsets of those of the second, then every continuation
/// of the second is also one of the first: the first dominates the second.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Configuration<S, const W: usize> {
    pub(super) state: S,
    /// Changes that have taken effect, and observations that do not match any state so far.
    pub(super) spent: BitSet<W>,
    /// Calls that must still take effect, because they cannot have done so unobserved. A conditional call never can, and one of
    /// unknown outcome never has to.
    pub(super) pending: BitSet<W>,
}

impl<S, const W: usize> Configuration<S, W> {
    /// A configuration without open calls.
    pub(super) fn new(state: S) -> Self {
        Self { state, spent: BitSet::EMPTY, pending: BitSet::EMPTY }
    }

    fn dominates(&self, other: &Self) -> bool {
        self.spent.is_subset(&other.spent) && self.pending.is_subset(&other.pending)
    }

    fn weight(&self) -> u32 {
        self.spent.len() + self.pending.len()
    }
}

/// Drops dominated configurations and keeps the best `width` of the others for each state. Returns whether it dropped an undominated one.
pub(super) fn prune<S: Clone + Eq + Hash, const W: usize>(
    mut all: Vec<Configuration<S, W>>,
    width: usize,
    is_dead_end: impl Fn(&S) -> bool,
) -> (Vec<Configuration<S, W>>, bool) {
    if all.len() < 2 {
        return (all, false);
    }
    all.sort_by_cached_key(|one| (is_dead_end(&one.state), one.weight()));
    let mut kept: Vec<Configuration<S, W>> = Vec::with_capacity(all.len());
    let mut of_state: HashMap<S, Vec<usize>, FixedState> = HashMap::default();
    let mut is_incomplete = false;
    for one in all {
        if is_dead_end(&one.state) && kept.iter().take(COMPARED_MAX).any(|other| other.dominates(&one)) {
            continue;
        }
        let same = of_state.entry(one.state.clone()).or_default();
        if same.iter().take(COMPARED_MAX).any(|other| kept[*other].dominates(&one)) {
            continue;
        }
        if same.len() == width || kept.len() >= width.saturating_mul(TOTAL_WIDTH_FACTOR) {
            is_incomplete = true;
            continue;
        }
        same.push(kept.len());
        kept.push(one);
    }
    (kept, is_incomplete)
}
