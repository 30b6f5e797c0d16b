//! The search as a sweep over time: it advances all configurations from one start or end of a call to the next.
//!
//! This is just-in-time linearization (Lowe 2017, "Testing for linearizability", §5): a change takes effect only when a call that
//! needs it is about to end. In addition, choices that do not matter yet are deferred: see [`Configuration`].

use std::collections::HashMap;
use std::rc::Rc;

use foldhash::fast::FixedState;

use super::beam::Limits;
use super::bits::BitSet;
use super::configuration::{Configuration, prune};
use super::deferred::Deferred;
use super::{Call, Kind, Model};

/// The start or end of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CallEvent {
    time: i64,
    /// Of events at the same time, starts come first: such calls are concurrent.
    is_end: bool,
    pub(super) call: usize,
}

/// All starts and ends in order, without observations of unknown outcome.
pub(super) fn events<M: Model>(model: &M, calls: &[Call<M::Op>]) -> Vec<CallEvent> {
    let mut events = Vec::with_capacity(calls.len() * 2);
    for (number, call) in calls.iter().enumerate() {
        if call.is_unknown() && model.kind(&call.op) == Kind::Observation {
            continue;
        }
        let event = |time, is_end| CallEvent { time, is_end, call: number };
        events.push(event(call.start, false));
        events.extend((!call.is_unknown()).then(|| event(call.end, true)));
    }
    events.sort_unstable();
    events
}

/// Why a sweep cannot continue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stop {
    /// No configuration is left.
    DeadEnd,
    /// The budget is spent.
    BudgetSpent,
    /// Too many calls are open at once.
    TooManyOpen,
}

/// The state of a sweep. Each open call has a slot, its number in the sets.
pub(super) struct Sweep<'a, M: Model, const W: usize> {
    pub(super) model: &'a M,
    pub(super) calls: &'a [Call<M::Op>],
    /// The class of each call. Calls with equal operations have the same class.
    pub(super) class: Rc<[u32]>,
    /// The call in each slot.
    pub(super) call_in: Vec<usize>,
    pub(super) open: BitSet<W>,
    pub(super) observations: BitSet<W>,
    pub(super) overwrites: BitSet<W>,
    pub(super) conditionals: BitSet<W>,
    /// For each slot, the open calls with the same operation that end earlier.
    pub(super) earlier_equals: Vec<BitSet<W>>,
    /// For each overwrite's slot, the open observations that are possible right after it.
    pub(super) observable_after: Vec<BitSet<W>>,
    /// For each overwrite's slot, the state after it.
    state_after: Vec<Option<M::State>>,
    pub(super) deferred: Deferred<W>,
    pub(super) limits: Limits,
    /// Whether a limit has dropped configurations, so that a dead end proves nothing.
    pub(super) is_incomplete: bool,
}

impl<'a, M: Model, const W: usize> Sweep<'a, M, W> {
    pub(super) fn new(model: &'a M, calls: &'a [Call<M::Op>], limits: Limits) -> Self {
        let mut classes: HashMap<&M::Op, u32, FixedState> = HashMap::default();
        let class = calls.iter().map(|call| {
            let next = classes.len() as u32;
            *classes.entry(&call.op).or_insert(next)
        });
        Self {
            model,
            calls,
            class: class.collect(),
            call_in: vec![0; 64 * W],
            open: BitSet::EMPTY,
            observations: BitSet::EMPTY,
            overwrites: BitSet::EMPTY,
            conditionals: BitSet::EMPTY,
            earlier_equals: vec![BitSet::EMPTY; 64 * W],
            observable_after: vec![BitSet::EMPTY; 64 * W],
            state_after: vec![None; 64 * W],
            deferred: Deferred::new(calls.iter().map(|call| model.kind(&call.op))),
            limits,
            is_incomplete: false,
        }
    }

    /// A copy for a checkpoint.
    pub(super) fn copy(&self) -> Self {
        Self {
            class: Rc::clone(&self.class),
            call_in: self.call_in.clone(),
            earlier_equals: self.earlier_equals.clone(),
            observable_after: self.observable_after.clone(),
            state_after: self.state_after.clone(),
            deferred: self.deferred.clone(),
            ..*self
        }
    }

    /// Applies the start or end of a call to all configurations.
    pub(super) fn advance(
        &mut self,
        event: CallEvent,
        configurations: &mut Vec<Configuration<M::State, W>>,
    ) -> Option<Stop> {
        let call = event.call;
        if !event.is_end {
            let has_slot = self.defer(call) || self.begin(call, configurations).is_some();
            return (!has_slot).then_some(Stop::TooManyOpen);
        }
        let Some(slot) = self.open.iter().find(|slot| self.call_in[*slot] == call) else {
            return Some(Stop::TooManyOpen);
        };
        let Some(after) = self.end(slot, std::mem::take(configurations)) else {
            return Some(Stop::BudgetSpent);
        };
        if after.is_empty() {
            return Some(Stop::DeadEnd);
        }
        *configurations = after;
        let have_slots = self.replace_spent(configurations).is_some();
        (!have_slots).then_some(Stop::TooManyOpen)
    }

    pub(super) fn op(&self, slot: usize) -> &'a M::Op {
        &self.calls[self.call_in[slot]].op
    }

    /// Assigns a slot to a call, if one is free.
    pub(super) fn begin(
        &mut self,
        call: usize,
        configurations: &mut [Configuration<M::State, W>],
    ) -> Option<usize> {
        let slot = self.open.first_missing();
        if slot == 64 * W {
            return None;
        }
        self.call_in[slot] = call;
        let op = self.op(slot);
        self.observable_after[slot] = BitSet::EMPTY;
        match self.model.kind(op) {
            Kind::Observation => {
                for overwrite in self.overwrites.iter() {
                    let state_after = self.state_after[overwrite].as_ref();
                    if state_after.is_some_and(|state_after| self.model.step(state_after, op).is_some()) {
                        self.observable_after[overwrite].insert(slot);
                    }
                }
                self.observations.insert(slot);
            }
            Kind::Overwrite => {
                let state_after = self.model.step(&self.model.init(), op);
                for observation in self.observations.iter() {
                    let possible = |state_after| self.model.step(state_after, self.op(observation)).is_some();
                    if state_after.as_ref().is_some_and(possible) {
                        self.observable_after[slot].insert(observation);
                    }
                }
                self.state_after[slot] = state_after;
                self.overwrites.insert(slot);
            }
            Kind::Blind => {}
            Kind::Conditional => self.conditionals.insert(slot),
        }
        self.rank(slot);
        self.open.insert(slot);
        for configuration in configurations {
            self.join(configuration, slot);
        }
        Some(slot)
    }

    /// Orders the call in a slot among the open calls with the same operation.
    fn rank(&mut self, slot: usize) {
        self.earlier_equals[slot] = BitSet::EMPTY;
        let call = self.call_in[slot];
        // Calls are ordered by end, and those of unknown outcome by start.
        let rank = |number: usize| {
            let call = &self.calls[number];
            (call.end, if call.is_unknown() { call.start } else { 0 }, number)
        };
        for other in self.open.without(&self.observations).iter() {
            let equal = self.call_in[other];
            if self.class[equal] != self.class[call] {
                continue;
            }
            if rank(equal) < rank(call) {
                self.earlier_equals[slot].insert(other);
            } else {
                self.earlier_equals[other].insert(slot);
            }
        }
    }

    /// Adds a new call to one configuration.
    fn join(&self, configuration: &mut Configuration<M::State, W>, slot: usize) {
        let op = self.op(slot);
        if self.observations.contains(slot) {
            // An observation that is possible now takes effect at once, since it changes nothing.
            if self.model.step(&configuration.state, op).is_none() {
                configuration.spent.insert(slot);
                configuration.pending.insert(slot);
            }
        } else if self.conditionals.contains(slot) {
            if !self.calls[self.call_in[slot]].is_unknown() {
                configuration.pending.insert(slot);
            }
        } else if self.model.step(&configuration.state, op).as_ref() != Some(&configuration.state) {
            configuration.pending.insert(slot);
        }
    }

    /// Ends the call in a slot: all configurations in which it has taken effect; `None` if the budget is spent.
    fn end(
        &mut self,
        slot: usize,
        before: Vec<Configuration<M::State, W>>,
    ) -> Option<Vec<Configuration<M::State, W>>> {
        let is_settled =
            |one: &Configuration<M::State, W>| !one.spent.contains(slot) && !one.pending.contains(slot);
        let after = if self.observations.contains(slot) && before.iter().all(is_settled) {
            before
        } else {
            let mut after = self.linearize(slot, before)?;
            for configuration in &mut after {
                configuration.spent.remove(slot);
                configuration.pending.remove(slot);
            }
            let (kept, is_incomplete) =
                prune(after, self.limits.width, |state| self.model.is_dead_end(state));
            self.is_incomplete |= is_incomplete;
            kept
        };
        self.free(slot);
        Some(after)
    }

    /// Frees a slot, except in the configurations.
    pub(super) fn free(&mut self, slot: usize) {
        for set in [&mut self.open, &mut self.observations, &mut self.overwrites, &mut self.conditionals] {
            set.remove(slot);
        }
        for other in self.open.iter() {
            self.earlier_equals[other].remove(slot);
            self.observable_after[other].remove(slot);
        }
    }
}
