//! The operations on one register in the form that the checkers use, with numbers for values.

use std::collections::HashMap;

use foldhash::fast::FixedState;
use record::{EventKind, Function};

use crate::general::Call;
pub(super) use crate::general::NEVER;
pub(super) use crate::history::{ABSENT, ValueId};
use crate::history::{History, NOT_REPORTED, Operation};

/// What an operation observed and wrote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Action {
    /// Returned this value.
    Read(ValueId),
    /// Wrote this value unconditionally.
    Write(ValueId),
    /// Replaced the first value by the second.
    Swap(ValueId, ValueId),
    /// Failed to replace this value, because the register had another one.
    Mismatch(ValueId),
}

impl Action {
    /// The value that was observed.
    pub(super) fn observed(self) -> Option<ValueId> {
        match self {
            Action::Read(value) | Action::Swap(value, _) => Some(value),
            Action::Write(_) | Action::Mismatch(_) => None,
        }
    }

    /// The value that was written.
    pub(super) fn written(self) -> Option<ValueId> {
        match self {
            Action::Write(value) | Action::Swap(_, value) => Some(value),
            Action::Read(_) | Action::Mismatch(_) => None,
        }
    }

    /// Whether this action cannot directly follow `before`.
    pub(super) fn contradicts(self, before: Action) -> bool {
        match (self, before) {
            (Action::Write(_), _) | (_, Action::Read(_)) => false,
            (Action::Read(seen) | Action::Swap(seen, _), Action::Mismatch(value)) => seen == value,
            (Action::Read(seen) | Action::Swap(seen, _), Action::Write(value) | Action::Swap(_, value)) => {
                seen != value
            }
            (Action::Mismatch(_), Action::Mismatch(_)) => false,
            (Action::Mismatch(value), Action::Write(left) | Action::Swap(_, left)) => value == left,
        }
    }
}

/// An operation that took effect or may have done so.
#[derive(Debug, Clone, Copy)]
pub(super) struct Op {
    /// Number in [`History::operations`].
    pub(super) operation: u32,
    pub(super) action: Action,
    pub(super) start: i64,
    /// [`NEVER`] if the outcome is unknown.
    pub(super) end: i64,
    /// The Raft index in the response.
    pub(super) index: Option<u64>,
}

impl Op {
    pub(super) fn is_unknown(&self) -> bool {
        self.end == NEVER
    }

    /// Converts the operation for the search.
    pub(super) fn call(&self) -> Call<Action> {
        Call { start: self.start, end: self.end, op: self.action }
    }
}

/// All operations on one key.
#[derive(Debug)]
pub(super) struct Register {
    /// Operations that took effect or may have done so, in order of invocation.
    pub(super) ops: Vec<Op>,
    /// The number of distinct values, including [`ABSENT`].
    pub(super) values: u32,
    /// The values of failed writes, each with the number of its operation in the history.
    pub(super) failed: HashMap<ValueId, u32, FixedState>,
}

/// The operations of each key.
pub(super) struct OperationsByKey {
    operations: Vec<u32>,
    /// The operations of key `k` are `operations[starts[k]..starts[k + 1]]`.
    starts: Vec<usize>,
}

impl OperationsByKey {
    pub(super) fn new(history: &History) -> OperationsByKey {
        let mut starts = vec![0; history.keys() + 1];
        for operation in history.operations() {
            starts[operation.key as usize + 1] += 1;
        }
        for key in 0..history.keys() {
            starts[key + 1] += starts[key];
        }
        let mut next = starts.clone();
        let mut operations = vec![0; history.operations().len()];
        for (number, operation) in (0..).zip(history.operations()) {
            let next = &mut next[operation.key as usize];
            operations[*next] = number;
            *next += 1;
        }
        OperationsByKey { operations, starts }
    }

    pub(super) fn keys(&self) -> usize {
        self.starts.len() - 1
    }

    pub(super) fn of(&self, key: usize) -> &[u32] {
        &self.operations[self.starts[key]..self.starts[key + 1]]
    }
}

/// Numbers the values of one key from 0 on, reusing one table for all keys.
///
/// [`ABSENT`] stands for the initial state of the key. If keys have an initial value, that value gets the number [`ABSENT`], and an
/// absent key gets a number like any other value.
pub(super) struct ValueNumbers {
    /// The initial value of every key, as its number in the history.
    start: ValueId,
    /// The number of each value for the current key, by its number in the history; 0 if it has none yet.
    own: Vec<ValueId>,
    /// The values that have a number for the current key.
    used: Vec<ValueId>,
}

impl ValueNumbers {
    pub(super) fn new(history: &History, initial: Option<&str>) -> ValueNumbers {
        let all = 0..history.values() as ValueId;
        let start = match initial {
            None => ABSENT,
            // An initial value that never occurs in the history differs from all others.
            Some(text) => {
                all.into_iter().find(|value| history.value(*value) == Some(text)).unwrap_or(NOT_REPORTED)
            }
        };
        // With a single key, values keep their numbers.
        let own = match history.keys() {
            1 if start == ABSENT => Vec::new(),
            _ => vec![0; history.values()],
        };
        ValueNumbers { start, own, used: Vec::new() }
    }

    fn of(&mut self, value: ValueId) -> ValueId {
        if value == self.start {
            return ABSENT;
        }
        if self.own.is_empty() {
            return value;
        }
        let own = &mut self.own[value as usize];
        if *own == 0 {
            self.used.push(value);
            *own = self.used.len() as ValueId;
        }
        *own
    }

    /// Resets the numbers for the next key, and returns how many values this one had, including [`ABSENT`].
    fn clear(&mut self, history: &History) -> u32 {
        if self.own.is_empty() {
            return history.values() as u32;
        }
        let values = self.used.len() as u32 + 1;
        for value in self.used.drain(..) {
            self.own[value as usize] = 0;
        }
        values
    }
}

impl Register {
    /// Collects the operations on one key.
    ///
    /// Ignores reads that failed or are of unknown outcome. A failed compare-and-swap that reports another value than expected counts as
    /// a read of that value. Other failed ones are ignored, unless [`History::is_mismatch`] shows that they found another value. Of failed
    /// writes only the value is kept.
    pub(super) fn new(history: &History, operations: &[u32], numbers: &mut ValueNumbers) -> Self {
        let mut register =
            Register { ops: Vec::with_capacity(operations.len()), values: 0, failed: HashMap::default() };
        let all = history.operations();
        // A register with an initial value that is never deleted is never absent, so nil means that the result was not recorded.
        let is_never_absent = numbers.start != ABSENT
            && operations.iter().all(|number| all[*number as usize].f != Function::Delete);
        for &number in operations {
            let operation = &all[number as usize];
            if is_never_absent && operation.f == Function::Read && operation.result == ABSENT {
                continue;
            }
            let Some(action) = register.action(history, number, numbers) else {
                continue;
            };
            let end = match (operation.outcome, operation.end()) {
                (EventKind::Ok | EventKind::Fail, Some(end)) => end as i64,
                _ => NEVER,
            };
            register.ops.push(Op {
                operation: number,
                action,
                start: operation.start as i64,
                end,
                index: operation.index(),
            });
        }
        // The operations are usually sorted already.
        if !register.ops.is_sorted_by_key(|op| (op.start, op.operation)) {
            register.ops.sort_unstable_by_key(|op| (op.start, op.operation));
        }
        register.values = numbers.clear(history);
        register
    }

    /// A copy without the failed compare-and-swaps that do not report the value they found.
    pub(super) fn without_mismatches(&self) -> Register {
        let others = self.ops.iter().filter(|op| !matches!(op.action, Action::Mismatch(_)));
        Register { ops: others.copied().collect(), values: self.values, failed: self.failed.clone() }
    }

    fn action(&mut self, history: &History, number: u32, numbers: &mut ValueNumbers) -> Option<Action> {
        let operation = &history.operations()[number as usize];
        let attempted = match operation.f {
            Function::Read => None,
            Function::Cas => {
                Some(Action::Swap(numbers.of(operation.argument), numbers.of(operation.new_value)))
            }
            Function::Delete => Some(Action::Write(numbers.of(ABSENT))),
            _ => Some(Action::Write(numbers.of(operation.argument))),
        };
        match (operation.outcome, attempted) {
            (EventKind::Ok, None) => Some(Action::Read(numbers.of(operation.result))),
            (EventKind::Ok | EventKind::Info, Some(action)) => Some(action),
            (EventKind::Fail, Some(action)) => {
                if let Some(value) = action.written().filter(|value| *value != ABSENT) {
                    self.failed.entry(value).or_insert(number);
                }
                match found_by_failed_swap(operation) {
                    Some(found) => Some(Action::Read(numbers.of(found))),
                    None if operation.f == Function::Cas && history.is_mismatch(number) => {
                        Some(Action::Mismatch(numbers.of(operation.argument)))
                    }
                    None => None,
                }
            }
            _ => None,
        }
    }
}

/// The value that a failed compare-and-swap found, if it is reported. A failure for another reason repeats the values of the request
/// or has none.
fn found_by_failed_swap(operation: &Operation) -> Option<ValueId> {
    let is_reported = operation.f == Function::Cas && operation.result != NOT_REPORTED;
    (is_reported && operation.result != operation.argument).then_some(operation.result)
}
