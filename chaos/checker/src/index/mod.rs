//! Checks the Raft indexes in the responses against what clients saw.
//!
//! Responses carry the Raft index of the last change of their key. Ordered by these indexes, operations must agree with real time
//! and with each other. The check takes constant time per operation, so it can run online, during the load. It does not replace the
//! check `linearizable`, which does not rely on the indexes.
//!
//! # Why there are no false alarms
//!
//! If a store is linearizable and its indexes are correct, writes took effect in the order of their indexes. It follows that:
//!
//! - an operation that is invoked after an index was returned comes after that index;
//! - every write has a unique index, and every index has one value;
//! - a value appears at no more indexes than it was written times;
//! - a compare-and-swap directly follows the value that it replaced.
//!
//! An operation of unknown outcome may take effect at any later time or never, so its value is accepted at any later time.
//!
//! Events must come in order of time, with invocations first among equal times. A late completion can only hide a violation, but a
//! late invocation would cause a false one (a value "which no client had tried to write"). After a run, events are sorted. During a
//! run, the load generator timestamps each event and passes it on under one lock, and never uses the same time twice. It timestamps
//! an invocation before it sends the request, and a completion after it has received the response.
//!
//! # Memory
//!
//! For each key, the check drops the indexes below the highest one that had been returned when the oldest open operation was
//! invoked: a response with such an index is a violation whatever its value. So the memory for a key is bounded by the changes
//! during its longest open operation, plus the values of unknown outcome. Only the first million of those are kept. After that, a
//! value without a known write may be one of the dropped ones and is no violation; the check `linearizable` still covers it.

mod fingerprint;
mod key;

use std::collections::HashMap;

use foldhash::fast::FixedState;
use record::{Check, CheckName, CheckStatus, Event, EventKind, Function, Value, Witness};

use self::fingerprint::Fingerprint;
use self::key::{Invocation, Key, Response};
use crate::history::History;

/// The number of writes of unknown outcome whose values are kept: about a hundred megabytes.
const UNKNOWN_WRITES_MAX: usize = 1_000_000;

/// Checks the indexes in the responses of a history, event by event in order of time.
///
/// The caller identifies every operation by a handle, which must be unique among the open operations; an [`IndexFault`] refers to
/// operations by their handles. Each event takes constant time.
#[derive(Debug, Default)]
pub struct IndexOrder {
    key_numbers: HashMap<String, usize, FixedState>,
    keys: Vec<Key>,
    open: HashMap<usize, OpenOperation, FixedState>,
    unknown: usize,
    /// The initial value of every key; `None` if keys are initially absent.
    initial: Option<Fingerprint>,
    /// The number of responses with an index, all of which were checked.
    pub checked: u64,
    /// The number of responses without an index.
    pub unchecked: u64,
}

/// A response whose index contradicts earlier responses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IndexFault {
    /// A sentence that describes the contradiction.
    pub sentence: String,
    /// The handles of the operations that prove it, at most two.
    pub operations: Vec<usize>,
}

#[derive(Debug)]
struct OpenOperation {
    key: usize,
    request: Request,
    invocation: Invocation,
}

/// The request of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Request {
    Read,
    /// A delete writes [`Fingerprint::ABSENT`].
    Write(Fingerprint),
    Swap {
        expected: Fingerprint,
        new: Fingerprint,
    },
}

impl Request {
    fn of(event: &Event) -> Request {
        match (event.f, &event.value) {
            (Function::Read, _) => Request::Read,
            (Function::Write, Value::One(text)) => Request::Write(Fingerprint::of(Some(text))),
            (Function::Cas, Value::Pair(expected, new)) => Request::Swap {
                expected: Fingerprint::of(expected.as_deref()),
                new: Fingerprint::of(new.as_deref()),
            },
            (_, _) => Request::Write(Fingerprint::ABSENT),
        }
    }

    /// The value of the key after the operation, if it takes effect.
    fn new_value(self) -> Option<Fingerprint> {
        match self {
            Request::Read => None,
            Request::Write(new) | Request::Swap { new, .. } => Some(new),
        }
    }

    /// The value that a compare-and-swap requires.
    fn expected(self) -> Option<Fingerprint> {
        match self {
            Request::Read | Request::Write(_) => None,
            Request::Swap { expected, .. } => Some(expected),
        }
    }
}

impl IndexOrder {
    /// Checks the next event of a history in which every process has at most one open operation: the process is the handle.
    pub fn follow(&mut self, event: &Event) -> Result<(), IndexFault> {
        let handle = event.process as usize;
        if event.kind == EventKind::Invoke {
            self.invoke(handle, event);
            return Ok(());
        }
        self.complete(handle, event)
    }

    /// The number of operations, indexes and values in memory.
    pub fn remembered(&self) -> usize {
        self.open.len() + self.keys.iter().map(Key::remembered).sum::<usize>()
    }

    /// Adds the invocation of an operation. Of events with the same time, invocations come first.
    pub fn invoke(&mut self, handle: usize, event: &Event) {
        let key = match self.key_numbers.get(&event.key) {
            Some(key) => *key,
            None => {
                let mut key = Key::default();
                // An initial value is treated like a write of unknown outcome.
                if let Some(initial) = self.initial {
                    let invocation = key.begin(Request::Write(initial));
                    key.close(invocation);
                }
                self.keys.push(key);
                self.key_numbers.insert(event.key.clone(), self.keys.len() - 1);
                self.keys.len() - 1
            }
        };
        let request = Request::of(event);
        let invocation = self.keys[key].begin(request);
        let before = self.open.insert(handle, OpenOperation { key, request, invocation });
        // The earlier operation with this handle will never complete.
        if let Some(open) = before {
            self.keys[open.key].close(open.invocation);
        }
    }

    /// Checks the completion of an operation.
    pub fn complete(&mut self, handle: usize, event: &Event) -> Result<(), IndexFault> {
        let Some(open) = self.open.remove(&handle) else {
            return Ok(());
        };
        let key = &mut self.keys[open.key];
        let result = match event.kind {
            EventKind::Ok | EventKind::Fail => {
                let answered = event.kind == EventKind::Ok || found_by_failed_swap(event).is_some();
                self.checked += u64::from(answered && event.index.is_some());
                self.unchecked += u64::from(answered && event.index.is_none());
                check_response(key, &open, handle, event)
            }
            EventKind::Info | EventKind::Invoke => {
                if let Some(value) = open.request.new_value() {
                    self.unknown += 1;
                    if self.unknown > UNKNOWN_WRITES_MAX {
                        key.forget_write(value);
                    }
                }
                Ok(())
            }
        };
        key.close(open.invocation);
        result
    }
}

/// The value that a failed compare-and-swap found, if its response has an index as well.
fn found_by_failed_swap(event: &Event) -> Option<Option<&str>> {
    match (event.kind, event.f, &event.value) {
        (EventKind::Fail, Function::Cas, Value::Pair(found, _)) if event.index.is_some() => {
            Some(found.as_deref())
        }
        _ => None,
    }
}

/// Checks a response against the known versions of its key.
fn check_response(
    key: &mut Key,
    open: &OpenOperation,
    handle: usize,
    event: &Event,
) -> Result<(), IndexFault> {
    let response = event.index.map(|index| Response { event, handle, index, floor: open.invocation.floor });
    if event.kind == EventKind::Fail {
        if let Some(value) = open.request.new_value() {
            key.fail_write(value, event, handle)?;
        }
        return match (response, found_by_failed_swap(event)) {
            (Some(response), Some(value)) => key.read(&response, value),
            _ => Ok(()),
        };
    }
    let Some(response) = response else { return Ok(()) };
    match (open.request.new_value(), &event.value) {
        (Some(value), _) => key.acknowledge_write(&response, value),
        (None, Value::One(text)) => key.read(&response, Some(text)),
        (None, _) => key.read(&response, None),
    }
}

/// The check `index_order`; `None` if no response has an index.
pub(super) fn check(history: &History, initial: Option<&str>) -> Option<Check> {
    if history.operations().iter().all(|operation| operation.index().is_none()) {
        return None;
    }
    let mut order = IndexOrder {
        initial: initial.map(|initial| Fingerprint::of(Some(initial))),
        ..IndexOrder::default()
    };
    let mut faults = Vec::new();
    // Reusing one event saves an allocation for every string.
    let mut event = history.blank_event();
    for (number, is_end) in history.in_order() {
        history.fill(number, is_end, &mut event);
        if is_end {
            faults.extend(order.complete(number as usize, &event).err());
        } else {
            order.invoke(number as usize, &event);
        }
    }
    let checked = format!(
        "{} of {} had an index",
        order.checked,
        record::format::count(order.checked + order.unchecked, "response")
    );
    let (status, detail, witness) = match faults.first() {
        None => (CheckStatus::Pass, format!("{checked}, all consistent"), None),
        Some(first) => {
            let key = first.operations.last();
            let key = key.map_or("", |handle| history.key(history.operations()[*handle].key));
            let operations = first.operations.iter();
            let witness = Witness {
                key: key.to_owned(),
                sentence: first.sentence.clone(),
                operations: operations.map(|handle| history.both_ends(*handle)).collect(),
            };
            let detail =
                format!("{checked}, {} inconsistent; first on {key}: {}", faults.len(), first.sentence);
            (CheckStatus::Violation, detail, Some(witness))
        }
    };
    Some(Check { witness, ..CheckName::IndexOrder.check(status, detail) })
}
