//! Changes of unknown outcome stay open forever, and there may be thousands of equal ones. Only a few of them need a slot at a time:
//! as long as the earlier ones have not taken effect, a later one allows no new configurations.

use std::collections::{BTreeMap, VecDeque};

use super::bits::BitSet;
use super::configuration::Configuration;
use super::sweep::Sweep;
use super::{Kind, Model};

/// Calls without a slot.
#[derive(Clone)]
pub(super) struct Deferred<const W: usize> {
    /// The deferred calls, by class of equal operations, in order of invocation.
    waiting: BTreeMap<u32, VecDeque<usize>>,
    /// Slots of changes of unknown outcome.
    unknown: BitSet<W>,
    /// Slots of changes of unknown outcome that have taken effect in some configuration.
    spent: BitSet<W>,
    /// Whether all calls are observations or overwrites. Then no two equal overwrites need to take effect before the same completion,
    /// and one open call of each class is enough.
    is_plain: bool,
}

impl<const W: usize> Deferred<W> {
    pub(super) fn new(mut kinds: impl Iterator<Item = Kind>) -> Self {
        Self {
            waiting: BTreeMap::new(),
            unknown: BitSet::EMPTY,
            spent: BitSet::EMPTY,
            is_plain: kinds.all(|kind| matches!(kind, Kind::Observation | Kind::Overwrite)),
        }
    }
}

impl<M: Model, const W: usize> Sweep<'_, M, W> {
    /// Defers a call that does not need a slot yet, and returns whether it did.
    pub(super) fn defer(&mut self, call: usize) -> bool {
        if !self.calls[call].is_unknown() {
            return false;
        }
        let class = self.class[call];
        let waits = self.has_enough_open(class);
        if waits {
            self.is_incomplete |= !self.deferred.is_plain;
            self.deferred.waiting.entry(class).or_default().push_back(call);
        }
        waits
    }

    /// Whether there are enough open calls of this class that have not taken effect in any configuration.
    fn has_enough_open(&self, class: u32) -> bool {
        let unspent = self.deferred.unknown.without(&self.deferred.spent).iter();
        let same = unspent.filter(|slot| self.class[self.call_in[*slot]] == class);
        same.count() > self.limits.width / 4
    }

    /// Frees the slots of changes that have taken effect in all configurations, and opens a deferred call for each one that has taken
    /// effect in some. `None` if there are not enough slots.
    pub(super) fn replace_spent(&mut self, configurations: &mut [Configuration<M::State, W>]) -> Option<()> {
        let changes = self.open.without(&self.observations).iter();
        let unknown = changes.filter(|slot| self.calls[self.call_in[*slot]].is_unknown());
        self.deferred.unknown = unknown.fold(BitSet::EMPTY, |all, slot| all.or(&BitSet::one(slot)));
        let mut everywhere = self.deferred.unknown;
        self.deferred.spent = BitSet::EMPTY;
        for configuration in &*configurations {
            everywhere = everywhere.and(&configuration.spent);
            self.deferred.spent = self.deferred.spent.or(&configuration.spent);
        }
        for slot in everywhere.iter() {
            self.free(slot);
            self.deferred.unknown.remove(slot);
            for configuration in &mut *configurations {
                configuration.spent.remove(slot);
            }
        }
        let classes: Vec<u32> = self.deferred.waiting.keys().copied().collect();
        for class in classes {
            while !self.has_enough_open(class)
                && let Some(call) = self.next_waiting(class)
            {
                let slot = self.begin(call, configurations)?;
                self.deferred.unknown.insert(slot);
                self.deferred.spent.remove(slot);
            }
        }
        Some(())
    }

    fn next_waiting(&mut self, class: u32) -> Option<usize> {
        let waiting = self.deferred.waiting.get_mut(&class)?;
        let call = waiting.pop_front();
        if waiting.is_empty() {
            self.deferred.waiting.remove(&class);
        }
        call
    }
}
