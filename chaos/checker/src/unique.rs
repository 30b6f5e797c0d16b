//! Makes every written value of a key unique, if possible.
//!
//! The exact checker needs to know which write each read observed. Unique values show that, but if a key is deleted several times,
//! `absent` does not show which delete was observed. Then the indexes in the responses distinguish the deletes; without indexes, the
//! key needs the search.
//!
//! A linearization that was found with the help of indexes is valid even if the indexes are wrong. But if there is none, the history
//! may still be linearizable, because the indexes may be wrong.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::register::{ABSENT, Action, Op, Register, ValueId};

/// Operations that all write distinct values, and never [`ABSENT`].
#[derive(Debug)]
pub(super) struct UniqueWrites<'a> {
    pub(super) ops: Cow<'a, [Op]>,
    pub(super) values: u32,
    /// Whether deletes were distinguished by the indexes in the responses.
    pub(super) by_index: bool,
}

/// Why the written values of a key cannot be made unique.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ambiguous {
    /// A value is written more than once.
    Repeated,
    /// Reads of an absent key do not show which delete they observed.
    Deletes,
    /// A failed compare-and-swap does not report the value that it found.
    Unreported,
}

/// Makes the written values of a key unique.
pub(super) fn unique_writes(register: &Register) -> Result<UniqueWrites<'_>, Ambiguous> {
    if register.ops.iter().any(|op| matches!(op.action, Action::Mismatch(_))) {
        return Err(Ambiguous::Unreported);
    }
    let mut written = vec![false; register.values as usize];
    for value in register.ops.iter().filter_map(|op| op.action.written()) {
        if value != ABSENT && std::mem::replace(&mut written[value as usize], true) {
            return Err(Ambiguous::Repeated);
        }
    }
    let deletes = register.ops.iter().any(|op| op.action.written() == Some(ABSENT));
    if !deletes {
        return Ok(UniqueWrites {
            ops: Cow::Borrowed(&register.ops),
            values: register.values,
            by_index: false,
        });
    }
    Tombstones::of(register).and_then(|tombstones| tombstones.apply(register)).ok_or(Ambiguous::Deletes)
}

/// A position in the order of indexes. An entry with index `i` is at `2 i`. The position just before it, `2 i - 1`, is for a delete
/// of unknown index.
type Position = u64;

fn position(index: u64) -> Position {
    index.saturating_mul(2)
}

/// The deletes of a key, each with a unique value.
struct Tombstones {
    /// The value that stands for the delete at each position.
    deletes: BTreeMap<Position, ValueId>,
    /// The action of each operation, with a unique value for each delete.
    actions: Vec<Action>,
    values: u32,
    /// Values that stand for deletes of unknown outcome, in order of invocation.
    unknown: Vec<ValueId>,
    /// When the first delete was invoked. Operations that ended before and observed an absent key saw its initial state.
    first_start: i64,
    /// The index of each value, if a response reports it.
    index_of: HashMap<ValueId, u64>,
}

impl Tombstones {
    /// `None` if two deletes have the same index, or if reads observed more deletes than there are.
    fn of(register: &Register) -> Option<Self> {
        let mut tombstones = Tombstones {
            deletes: BTreeMap::new(),
            actions: Vec::with_capacity(register.ops.len()),
            values: register.values,
            unknown: Vec::new(),
            first_start: i64::MAX,
            index_of: HashMap::new(),
        };
        for op in &register.ops {
            let action = tombstones.assign_value(op)?;
            tombstones.actions.push(action);
            let value = action.written().or(action.observed()).filter(|value| *value != ABSENT);
            tombstones.index_of.extend(value.zip(op.index));
        }
        tombstones.infer_replaced_indexes();
        tombstones.treat_no_op_deletes_as_reads(register);
        let unmatched = tombstones.unmatched(register);
        if unmatched.len() > tombstones.unknown.len() {
            return None;
        }
        // Deletes of unknown outcome differ only in their start, so the earliest one gets the lowest position.
        tombstones.deletes.extend(unmatched.into_iter().zip(tombstones.unknown.iter().copied()));
        Some(tombstones)
    }

    fn assign_value(&mut self, op: &Op) -> Option<Action> {
        let fresh = self.values;
        let action = match op.action {
            Action::Write(ABSENT) => Action::Write(fresh),
            Action::Swap(from, ABSENT) => Action::Swap(from, fresh),
            other => return Some(other),
        };
        self.values += 1;
        self.first_start = self.first_start.min(op.start);
        if op.is_unknown() {
            self.unknown.extend((op.action == Action::Write(ABSENT)).then_some(fresh));
        } else if let Some(index) = op.index
            && self.deletes.insert(position(index), fresh).is_some()
        {
            return None;
        }
        Some(action)
    }

    /// A store may keep no tombstone for the delete of an absent key: later reads return index 0, as if the key had never been deleted.
    /// Such deletes before the first change of known index are treated as reads of the initial state. In any linearization with these
    /// reads, the deletes change nothing.
    fn treat_no_op_deletes_as_reads(&mut self, register: &Register) {
        let reads = || register.ops.iter().filter(|op| op.action == Action::Read(ABSENT));
        if !reads().any(|op| op.index == Some(0) && op.end >= self.first_start) {
            return;
        }
        let reported: BTreeSet<u64> = reads().filter_map(|op| op.index).collect();
        let values = self.index_of.iter().filter(|(value, _)| **value < register.values);
        let first_value = values.map(|(_, index)| *index).min().unwrap_or(u64::MAX);
        let first_seen = reported.range(1..).next().copied().unwrap_or(u64::MAX);
        let first_change = first_value.min(first_seen);
        for (op, action) in register.ops.iter().zip(&mut self.actions) {
            if let (Action::Write(ABSENT), Some(index)) = (op.action, op.index)
                && !op.is_unknown()
                && index < first_change
            {
                if let Some(delete) = self.deletes.remove(&position(index)) {
                    self.index_of.remove(&delete);
                }
                *action = Action::Read(ABSENT);
            }
        }
    }

    /// Assigns to values without a reported index the index of the compare-and-swap that replaced them. No change came between the two,
    /// so comparisons with earlier changes give the same result.
    fn infer_replaced_indexes(&mut self) {
        let swaps = self.actions.iter().filter_map(|action| match *action {
            Action::Swap(from, to) => Some((to, from)),
            _ => None,
        });
        let found_by: HashMap<ValueId, ValueId> = swaps.collect();
        for to in found_by.keys() {
            let Some(index) = self.index_of.get(to).copied() else {
                continue;
            };
            let mut value = *to;
            while let Some(from) = found_by.get(&value).filter(|from| **from != ABSENT)
                && !self.index_of.contains_key(from)
            {
                self.index_of.insert(*from, index);
                value = *from;
            }
        }
    }

    /// The positions at which a delete of unknown outcome must have taken effect: at an index that a read of an absent key returned, and
    /// before a compare-and-swap that found the key absent although the last known change before it was not a delete.
    fn unmatched(&self, register: &Register) -> BTreeSet<Position> {
        let reads = register.ops.iter().filter(|op| op.action == Action::Read(ABSENT));
        let reported = reads.filter_map(|op| op.index).filter(|index| *index > 0).map(position);
        let mut unmatched: BTreeSet<Position> =
            reported.filter(|position| !self.deletes.contains_key(position)).collect();
        let deletes: BTreeSet<Position> = self.deletes.keys().chain(&unmatched).copied().collect();
        let reported = self.index_of.values().map(|index| position(*index));
        let changes: BTreeSet<Position> = reported.chain(deletes.iter().copied()).collect();
        for (op, action) in register.ops.iter().zip(&self.actions) {
            if let Action::Swap(ABSENT, to) = *action
                && let Some(index) = self.index_of.get(&to).filter(|_| op.end >= self.first_start)
            {
                let last_change = changes.range(..position(*index)).next_back();
                if last_change.is_some_and(|change| !deletes.contains(change)) {
                    unmatched.insert(position(*index) - 1);
                }
            }
        }
        unmatched
    }

    fn apply(self, register: &Register) -> Option<UniqueWrites<'static>> {
        let mut ops = register.ops.clone();
        for (op, action) in ops.iter_mut().zip(&self.actions) {
            op.action = match *action {
                Action::Read(ABSENT) if op.action == Action::Write(ABSENT) => Action::Read(ABSENT),
                Action::Read(ABSENT) => Action::Read(self.seen_by_read(op)?),
                Action::Swap(ABSENT, to) => Action::Swap(self.seen_by_swap(op, to), to),
                other => other,
            };
        }
        Some(UniqueWrites { ops: Cow::Owned(ops), values: self.values, by_index: true })
    }

    /// A read returns the index of the change that it observed; 0 if there was none.
    fn seen_by_read(&self, op: &Op) -> Option<ValueId> {
        if op.end < self.first_start {
            return Some(ABSENT);
        }
        match op.index? {
            0 => Some(ABSENT),
            index => self.deletes.get(&position(index)).copied(),
        }
    }

    /// A compare-and-swap observed the last delete before its own index. If that index is unknown, the result may be wrong, and then the
    /// search decides.
    fn seen_by_swap(&self, op: &Op, to: ValueId) -> ValueId {
        if op.end < self.first_start {
            return ABSENT;
        }
        let index = op.index.or_else(|| self.index_of.get(&to).copied());
        let before = index.and_then(|index| self.deletes.range(..position(index)).next_back());
        before.map_or(ABSENT, |(_, value)| *value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::register::NEVER;
    use crate::zones;

    fn register(ops: &[(Action, u64)]) -> Register {
        let ops = ops.iter().zip(0..).map(|((action, index), time)| Op {
            operation: time as u32,
            action: *action,
            start: 10 * time,
            end: 10 * time + 5,
            index: Some(*index),
        });
        Register { ops: ops.collect(), values: 3, failed: HashMap::default() }
    }

    #[test]
    fn a_delete_of_an_absent_key_without_a_tombstone_needs_no_search() {
        let clean = [
            (Action::Write(ABSENT), 3),
            (Action::Read(ABSENT), 0),
            (Action::Write(1), 5),
            (Action::Read(1), 5),
            (Action::Write(ABSENT), 7),
            (Action::Read(ABSENT), 7),
        ];
        assert!(zones::check(&unique_writes(&register(&clean)).unwrap()).is_ok());
        // The same history, but the last read returns as if the key had never been written.
        let mut stale = clean;
        stale[4] = (Action::Write(2), 7);
        stale[5] = (Action::Read(ABSENT), 0);
        assert!(zones::check(&unique_writes(&register(&stale)).unwrap()).is_err());
    }

    #[test]
    fn a_delete_of_an_absent_key_with_an_index_needs_no_search() {
        // The first read observes the state before the concurrent delete.
        let at = |start, end, action, index| Op { operation: 0, action, start, end, index: Some(index) };
        let decided = |ops: Vec<Op>| {
            let register = Register { ops, values: 3, failed: HashMap::default() };
            zones::check(&unique_writes(&register).unwrap()).is_ok()
        };
        // A delete that was observed, and a later one of the absent key that was not.
        assert!(decided(vec![
            at(0, 20, Action::Read(ABSENT), 0),
            at(10, 15, Action::Write(ABSENT), 3),
            at(25, 30, Action::Read(ABSENT), 3),
            at(35, 40, Action::Write(ABSENT), 5),
            at(45, 50, Action::Write(1), 7),
        ]));
        // A compare-and-swap observed the first delete, and needs no other one.
        assert!(decided(vec![
            at(0, 20, Action::Read(ABSENT), 0),
            at(10, 15, Action::Write(ABSENT), 3),
            at(25, 30, Action::Swap(ABSENT, 1), 5),
            at(35, 40, Action::Write(ABSENT), 7),
        ]));
        let unknown_delete = Op { end: NEVER, index: None, ..at(60, 0, Action::Write(ABSENT), 0) };
        assert!(decided(vec![
            at(0, 20, Action::Read(ABSENT), 0),
            at(10, 15, Action::Write(ABSENT), 3),
            at(25, 30, Action::Swap(ABSENT, 1), 5),
            unknown_delete,
        ]));
    }
}
