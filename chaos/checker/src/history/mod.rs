//! Histories: the operations of clients on a store, each with an invocation and a completion.
//!
//! [`Recorder`] records a history in memory, [`load()`] reads one from a file, [`export()`] writes one for other checkers. Ten million
//! operations take a gigabyte. Every event must belong to exactly one operation; otherwise the history is rejected with the number of
//! the invalid event.

mod builder;
mod error;
mod event;
mod export;
mod interner;
pub(crate) mod load;
pub mod read;
mod recorder;
mod scalar;
pub(crate) mod transactions;
mod types;
pub mod write;

#[cfg(test)]
mod round_trip;

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};

use hashbrown::DefaultHashBuilder;
use record::{EventKind, MISMATCH, Nanos};

pub use builder::Builder;
pub use error::HistoryError;
pub use event::{Event, Value};
pub use export::{export, is_same_file};
pub(crate) use interner::Interner;
pub use load::{LoadError, load};
pub use record::Function;
pub use recorder::{Client, PendingRead, PendingSwap, PendingWrite, Recorder};
use types::Types;

/// The number of a value in its history.
pub type ValueId = u32;

/// The value of an absent key.
pub const ABSENT: ValueId = 0;

/// Marks a value that was not reported.
pub(crate) const NOT_REPORTED: ValueId = u32::MAX;

/// Marks a missing number.
const NONE: u64 = u64::MAX;

/// A well-formed history.
#[derive(Debug, Default)]
pub struct History {
    operations: Vec<Operation>,
    keys: Interner,
    /// Value `v` is string `v - 1`.
    values: Interner,
    key_types: Types,
    value_types: Types,
    nodes: Interner,
    /// The errors of operations that failed or are of unknown outcome, as numbers in `error_texts`, by the number of the operation.
    errors: HashMap<u32, u32, DefaultHashBuilder>,
    error_texts: Interner,
    /// The results of reads of lists and sets. The `result` of these operations is an index into it.
    lists: Vec<Box<[ValueId]>>,
    has_clock: bool,
    /// The format of the file that the history was read from.
    pub(crate) format: Option<read::Format>,
    /// Whether the history follows Jepsen's conventions, in any format: its events have no field for the key.
    is_by_jepsen: bool,
    /// Whether the history has the keys and functions of porcupine's key-value text, in any format.
    is_like_porcupine: bool,
    /// Whether every failure except those of compare-and-swaps has an error. Then a compare-and-swap that failed without an error found
    /// another value than expected.
    all_failures_have_errors: bool,
}

/// One operation of a [`History`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Operation {
    /// The logical client.
    pub process: u64,
    /// When the operation was invoked, in nanoseconds, or the number of that event if the history has no clock.
    pub start: Nanos,
    /// When the operation completed, or [`NONE`].
    end: u64,
    /// The Raft index in the response, or [`NONE`].
    index: u64,
    pub(crate) term: u32,
    pub(crate) node: u32,
    /// The number of the key.
    pub key: u32,
    /// The value to write, or the expected value of a compare-and-swap.
    pub(crate) argument: ValueId,
    /// The new value of a compare-and-swap.
    pub(crate) new_value: ValueId,
    /// The value in the response, or [`NOT_REPORTED`].
    pub(crate) result: ValueId,
    /// The function that the client invoked.
    pub f: Function,
    /// The outcome: `Ok`, `Fail` or `Info`. It is also `Info` if the operation never completed.
    pub outcome: EventKind,
    pub(crate) is_list: bool,
}

impl Operation {
    /// When the operation completed; `None` if it never did, which has the same meaning as `Info`.
    pub fn end(&self) -> Option<Nanos> {
        (self.end != NONE).then_some(self.end)
    }

    /// The Raft index in the response.
    pub fn index(&self) -> Option<u64> {
        (self.index != NONE).then_some(self.index)
    }
}

impl History {
    /// Pairs invocations with completions. The events of each process must be in order; different processes may be interleaved in any
    /// way.
    pub fn new(events: &[record::Event]) -> Result<History, HistoryError> {
        let mut builder = Builder::default();
        for event in events {
            builder.take(&event.into())?;
        }
        Ok(builder.finish())
    }

    /// All operations, in order of invocation.
    pub fn operations(&self) -> &[Operation] {
        &self.operations
    }

    /// Removes the indexes of all responses, as if the store had none. Returns whether there were any.
    pub fn forget_indexes(&mut self) -> bool {
        let mut had_any = false;
        for operation in &mut self.operations {
            had_any |= std::mem::replace(&mut operation.index, NONE) != NONE;
        }
        had_any
    }

    /// The number of keys.
    pub fn keys(&self) -> usize {
        self.keys.len()
    }

    /// A key by its number. Keys are numbered in order of first appearance.
    pub fn key(&self, number: u32) -> &str {
        self.keys.get(number)
    }

    /// The number of distinct values, including [`ABSENT`].
    pub(crate) fn values(&self) -> usize {
        self.values.len() + 1
    }

    /// A value by its number; `None` for [`ABSENT`].
    ///
    /// Different values have different strings. If a file has other values than texts, a text that looks like one of those is in quotes:
    /// `4` is the number, and `"4"` the text. The same goes for keys.
    pub fn value(&self, value: ValueId) -> Option<&str> {
        Some(self.values.get(value.checked_sub(1)?))
    }

    /// The node that responded, if known.
    pub(crate) fn node(&self, operation: &Operation) -> Option<&str> {
        (operation.node != NOT_REPORTED).then(|| self.nodes.get(operation.node))
    }

    /// Why an operation failed or is of unknown outcome.
    fn error(&self, number: u32) -> Option<&str> {
        self.errors.get(&number).map(|reason| self.error_texts.get(*reason))
    }

    /// Sets the format and conventions of the file, and determines whether all failures in it have errors.
    fn set_format(&mut self, format: Option<read::Format>, conventions: &read::Conventions) {
        self.format = format;
        self.is_by_jepsen = !conventions.has_key_field;
        self.is_like_porcupine = conventions.is_like_porcupine;
        let mut numbered = (0..).zip(&self.operations);
        let has_unexplained_failure = numbered.any(|(number, operation)| {
            let failed = operation.outcome == EventKind::Fail && operation.f != Function::Cas;
            failed && self.error(number).is_none()
        });
        self.all_failures_have_errors = !self.errors.is_empty() && !has_unexplained_failure;
    }

    /// Whether the keys begin as empty texts, as in porcupine's model.
    pub(crate) fn begins_with_empty_texts(&self) -> bool {
        let reads_empty_text = |one: &Operation| {
            (one.f, one.outcome) == (Function::Read, EventKind::Ok)
                && !one.is_list
                && self.value(one.result) == Some("")
        };
        self.format == Some(read::Format::Porcupine)
            || (self.is_like_porcupine && self.operations().iter().any(reads_empty_text))
    }

    /// Whether a compare-and-swap failed because it found another value than expected, but did not report that value. Many Jepsen clients
    /// report an error for every other failure, and none or only `did-not-succeed` for this one. In a history without errors, a missing
    /// error means nothing.
    pub(crate) fn is_mismatch(&self, number: u32) -> bool {
        let is_named = match self.error(number) {
            None => self.all_failures_have_errors,
            Some(error) => error.trim_start_matches(':') == "did-not-succeed",
        };
        (self.is_by_jepsen && is_named) || self.is_bare_mismatch(number)
    }

    /// Whether an operation has ended with [`MISMATCH`] and without a value.
    fn is_bare_mismatch(&self, number: u32) -> bool {
        let operation = &self.operations[number as usize];
        (operation.f, operation.outcome, operation.result) == (Function::Cas, EventKind::Fail, NOT_REPORTED)
            && self.error(number) == Some(MISMATCH)
    }

    /// The elements that a read returned.
    pub(crate) fn list<'a>(&'a self, operation: &Operation) -> impl Iterator<Item = &'a str> {
        let elements = self.lists[operation.result as usize].iter();
        elements.map(|element| self.value(*element).unwrap_or_default())
    }

    /// Whether events have times. Otherwise their order is the clock.
    pub fn has_clock(&self) -> bool {
        self.has_clock
    }

    /// The invocation and the completion of an operation.
    pub fn both_ends(&self, number: usize) -> (record::Event, Option<record::Event>) {
        let one = |is_end| {
            let mut event = self.blank_event();
            self.fill(number as u32, is_end, &mut event);
            event
        };
        let ended = self.operations[number].end().map(|_| one(true));
        (one(false), ended)
    }

    /// An empty event for [`History::fill`].
    pub(crate) fn blank_event(&self) -> record::Event {
        record::Event::bare(0, EventKind::Invoke, Function::Read, String::new(), record::Value::Absent, 0)
    }

    /// Overwrites `event` with the invocation or completion of an operation, reusing its memory.
    pub(crate) fn fill(&self, number: u32, is_end: bool, event: &mut record::Event) {
        let operation = &self.operations[number as usize];
        event.process = operation.process;
        event.f = operation.f;
        event.key.clear();
        event.key.push_str(self.key(operation.key));
        self.fill_value(operation, is_end, &mut event.value);
        if is_end && self.is_bare_mismatch(number) {
            event.value = record::Value::Absent;
        }
        let end = operation.end().filter(|_| is_end);
        event.kind = end.map_or(EventKind::Invoke, |_| operation.outcome);
        event.time = end.unwrap_or(operation.start);
        event.index = end.and_then(|_| operation.index());
        event.term = end.and(Some(u64::from(operation.term))).filter(|_| operation.term != NOT_REPORTED);
        replace_text(&mut event.node, end.and_then(|_| self.node(operation)));
        replace_text(&mut event.error, end.and_then(|_| self.error(number)));
    }

    fn fill_value(&self, operation: &Operation, is_end: bool, value: &mut record::Value) {
        let text = |value| self.value(value).map(str::to_owned);
        let answer = Some(operation.result).filter(|result| is_end && *result != NOT_REPORTED);
        let one = match (operation.f, answer) {
            (Function::Cas, answer) => {
                let found = answer.unwrap_or(operation.argument);
                *value = record::Value::Pair(text(found), text(operation.new_value));
                return;
            }
            (_, Some(_)) if operation.is_list => {
                *value = record::Value::List(self.list(operation).map(str::to_owned).collect());
                return;
            }
            (_, Some(result)) => self.value(result),
            (Function::Read | Function::Acquire | Function::Release, None) => None,
            (_, None) => self.value(operation.argument),
        };
        match (value, one) {
            (record::Value::One(text), Some(one)) => {
                text.clear();
                text.push_str(one);
            }
            (value, one) => {
                *value = one.map_or(record::Value::Absent, |one| record::Value::One(one.to_owned()));
            }
        }
    }

    /// The events of all operations in order of time: the number of the operation, and whether the event is its completion. Of events with
    /// the same time, invocations come first, since such operations are concurrent.
    pub(crate) fn in_order(&self) -> impl Iterator<Item = (u32, bool)> {
        let all = &self.operations;
        let start = |number: &u32| all[*number as usize].start;
        let mut starts: Vec<u32> = (0..all.len() as u32).collect();
        if !starts.is_sorted_by_key(start) {
            starts.sort_by_key(start);
        }
        let mut starts = starts.into_iter().peekable();
        // No operation ends before it starts, so the next completion is that of an open one.
        let mut open = BinaryHeap::new();
        std::iter::from_fn(move || {
            let first_end = open.peek().map_or(NONE, |Reverse((end, _))| *end);
            let Some(number) = starts.next_if(|next| start(next) <= first_end) else {
                return open.pop().map(|Reverse((_, number))| (number, true));
            };
            open.extend(all[number as usize].end().map(|end| Reverse((end, number))));
            Some((number, false))
        })
    }
}

fn replace_text(text: &mut Option<String>, new: Option<&str>) {
    match (text, new) {
        (Some(text), Some(new)) => {
            text.clear();
            text.push_str(new);
        }
        (text, new) => *text = new.map(str::to_owned),
    }
}
