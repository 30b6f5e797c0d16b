//! The configurations that are possible when a call completes.

use std::collections::{HashSet, VecDeque};

use foldhash::fast::FixedState;

use super::Model;
use super::bits::BitSet;
use super::configuration::Configuration;
use super::sweep::Sweep;

/// The maximum number of steps for the completion of one call, as a multiple of the width. It is small in tests, so that short
/// histories reach it.
const STEPS_PER_WIDTH: usize = if cfg!(test) { 1 } else { 16 };

/// A configuration, and whether its last change matched no observation. Before an overwrite, such a change may as well stay
/// unobserved.
type Step<S, const W: usize> = (Configuration<S, W>, bool);

impl<M: Model, const W: usize> Sweep<'_, M, W> {
    /// All configurations in which the call in `slot` has taken effect; `None` if the budget is spent.
    pub(super) fn linearize(
        &mut self,
        slot: usize,
        before: Vec<Configuration<M::State, W>>,
    ) -> Option<Vec<Configuration<M::State, W>>> {
        let mut after = Vec::with_capacity(before.len());
        let mut work: VecDeque<Step<M::State, W>> = VecDeque::new();
        let is_observation = self.observations.contains(slot);
        for configuration in before {
            if configuration.spent.contains(slot) != is_observation {
                after.push(configuration);
                continue;
            }
            if !configuration.pending.contains(slot) && !self.conditionals.contains(slot) {
                self.linearize_before_overwrite(slot, &configuration, &mut after);
            }
            work.push_back((configuration, false));
        }
        self.limits.budget = self.limits.budget.checked_sub(after.len() + work.len())?;
        self.explore(slot, work, &mut after)?;
        Some(after)
    }

    /// Adds the configurations in which the call in `slot` took effect just before the last overwrite. A change is always possible
    /// there, and may match open observations. An observation needs an overwrite whose value matches it.
    fn linearize_before_overwrite(
        &self,
        slot: usize,
        configuration: &Configuration<M::State, W>,
        after: &mut Vec<Configuration<M::State, W>>,
    ) {
        let hidden = |overwrite: usize| {
            let mut next = configuration.clone();
            let seen = self.observable_after[overwrite].without(&configuration.pending);
            next.spent = next.spent.without(&seen);
            next.spent.insert(overwrite);
            next
        };
        if !self.observations.contains(slot) {
            after.push(hidden(slot));
            return;
        }
        let free = self.overwrites.without(&configuration.spent).without(&configuration.pending);
        let candidates = free.iter().filter(|overwrite| self.observable_after[*overwrite].contains(slot));
        after.extend(candidates.filter(|one| self.earlier_equals[*one].and(&free).is_empty()).map(hidden));
    }

    /// Applies open changes in every order until the call in `slot` has taken effect.
    fn explore(
        &mut self,
        slot: usize,
        mut work: VecDeque<Step<M::State, W>>,
        after: &mut Vec<Configuration<M::State, W>>,
    ) -> Option<()> {
        let is_observation = self.observations.contains(slot);
        let changes = self.open.without(&self.observations);
        let mut visited: HashSet<Step<M::State, W>, FixedState> = HashSet::default();
        // Short sequences of changes come first, so that the limit drops only long ones.
        let mut rest = work.len().saturating_add(self.limits.width.saturating_mul(STEPS_PER_WIDTH));
        while let Some((from, is_idle)) = work.pop_front() {
            if rest == 0 {
                self.is_incomplete = true;
                break;
            }
            rest -= 1;
            let mut candidates = changes.without(&from.spent);
            if is_idle {
                candidates = candidates.without(&self.overwrites);
            }
            for change in candidates.iter() {
                if self.has_earlier_equal(&from, change) {
                    continue;
                }
                let Some(next) = self.apply(&from, change) else {
                    continue;
                };
                self.limits.budget = self.limits.budget.checked_sub(1)?;
                if change == slot || (is_observation && !next.spent.contains(slot)) {
                    after.push(next);
                    continue;
                }
                let is_idle = self.matches_nothing(&from, change, &next);
                if !is_idle || self.may_help_later(slot, &from, change, &next) {
                    let step = (next, is_idle);
                    if visited.insert(step.clone()) {
                        work.push_back(step);
                    }
                }
            }
        }
        Some(())
    }

    /// Whether an equal call that completes earlier should take effect first, since the later one can replace it afterwards. That does
    /// not hold if the earlier one may stay unobserved and the later one may not.
    fn has_earlier_equal(&self, from: &Configuration<M::State, W>, change: usize) -> bool {
        let mut equals = self.earlier_equals[change].without(&from.spent);
        let is_plain = !self.overwrites.contains(change) && !self.conditionals.contains(change);
        if is_plain && from.pending.contains(change) {
            equals = equals.and(&from.pending);
        }
        !equals.is_empty()
    }

    /// Whether a change matched no observation and did not depend on the state. Observations right after an overwrite do not count,
    /// since they can be matched later.
    fn matches_nothing(
        &self,
        from: &Configuration<M::State, W>,
        change: usize,
        next: &Configuration<M::State, W>,
    ) -> bool {
        let open = |one: &Configuration<M::State, W>| one.spent.and(&self.observations);
        self.overwrites.contains(change) || (!self.conditionals.contains(change) && open(from) == open(next))
    }

    /// Whether a state that matches no observation may lead to one that does, before the call in `slot` takes effect.
    fn may_help_later(
        &self,
        slot: usize,
        from: &Configuration<M::State, W>,
        change: usize,
        next: &Configuration<M::State, W>,
    ) -> bool {
        let rest = self.open.without(&self.observations).without(&next.spent);
        if !rest.and(&self.conditionals).is_empty() {
            return true;
        }
        let changed = self.overwrites.contains(change) || next.state != from.state;
        if !changed || rest.without(&self.overwrites).is_empty() || self.model.is_dead_end(&next.state) {
            return false;
        }
        let is_blind = !self.observations.contains(slot) && !self.overwrites.contains(slot);
        let mut unexplained = self.observations.and(&next.spent).iter();
        is_blind || unexplained.any(|one| self.model.may_lead_to(&next.state, self.op(one)))
    }

    /// The configuration after a change, if the change is possible.
    fn apply(&self, from: &Configuration<M::State, W>, change: usize) -> Option<Configuration<M::State, W>> {
        let mut next = Configuration {
            state: self.model.step(&from.state, self.op(change))?,
            spent: from.spent.or(&BitSet::one(change)),
            pending: from.pending,
        };
        next.pending.remove(change);
        if self.overwrites.contains(change) {
            next.spent = next.spent.without(&self.observable_after[change]);
            next.pending = next.pending.and(&self.conditionals);
        } else if next.state != from.state {
            self.absorb_no_ops(&mut next);
        }
        Some(next)
    }

    /// Marks the open calls that are possible here without changing the state: observations are matched, and changes may have taken
    /// effect unobserved.
    fn absorb_no_ops(&self, next: &mut Configuration<M::State, W>) {
        for observation in self.observations.and(&next.spent).iter() {
            if self.model.step(&next.state, self.op(observation)).is_some() {
                next.spent.remove(observation);
                next.pending.remove(observation);
            }
        }
        let changes = next.pending.without(&self.observations).without(&self.conditionals);
        for change in changes.iter() {
            if self.model.step(&next.state, self.op(change)).as_ref() == Some(&next.state) {
                next.pending.remove(change);
            }
        }
    }
}
