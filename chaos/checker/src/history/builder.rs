//! Builds operations from events.

use std::collections::HashMap;

use hashbrown::DefaultHashBuilder;
use record::{EventKind, Function, Nanos};

use super::{ABSENT, Event, History, HistoryError, NONE, NOT_REPORTED, Operation, Value, ValueId, scalar};

/// A margin for estimates, because an estimate that is too low causes a copy of everything.
const ESTIMATE_MARGIN: f64 = 1.03;

/// The maximum growth factor that is reserved for.
const GROWTH_MAX: f64 = 1000.0;

/// Builds a [`History`] event by event.
#[derive(Debug, Default)]
pub struct Builder {
    history: History,
    processes: Processes,
    /// The number of events so far.
    events: usize,
    /// Whether `index` is the number of the event, as in Jepsen's histories. An invocation with an `index` shows that, since it cannot
    /// have a Raft index.
    has_event_numbers: bool,
}

/// The state of each process. Processes are nearly always numbered consecutively from zero.
#[derive(Debug, Default)]
struct Processes {
    dense: Vec<Option<Process>>,
    sparse: HashMap<u64, Option<Process>, DefaultHashBuilder>,
}

/// Processes below this number are kept in a vector, of at most 24 megabytes.
const DENSE_PROCESSES_MAX: u64 = 1 << 20;

impl Processes {
    fn get(&mut self, number: u64) -> &mut Option<Process> {
        if number >= DENSE_PROCESSES_MAX {
            return self.sparse.entry(number).or_default();
        }
        let number = number as usize;
        if number >= self.dense.len() {
            self.dense.resize(number + 1, None);
        }
        &mut self.dense[number]
    }
}

/// The state of a process.
#[derive(Debug, Clone, Copy)]
enum Process {
    Idle { time: Nanos },
    Open { operation: u32, event: usize },
    Crashed { event: usize },
}

impl Builder {
    /// Adds the next event.
    pub fn take(&mut self, event: &Event<'_>) -> Result<(), HistoryError> {
        self.events += 1;
        self.history.has_clock |= event.time.is_some();
        let time = event.time.unwrap_or(self.events as u64);
        if time > i64::MAX as Nanos {
            return Err(HistoryError::TimeTooLarge { event: self.events, time });
        }
        check_shape(self.events, event)?;
        match event.kind {
            EventKind::Invoke => self.begin(event, time),
            EventKind::Ok | EventKind::Fail | EventKind::Info => self.end(event, time),
        }
    }

    /// Adds the next event of a file, whose values are marked. As for Knossos, a sequence can be written like any value, a write of `nil`
    /// makes the key absent, and a completion need not repeat the value of its invocation.
    #[inline]
    pub(super) fn take_marked(&mut self, event: &Event<'_>) -> Result<(), HistoryError> {
        use Function::{Add, Append, Cas, Delete, Write};
        let (f, value) = match (event.f, &event.value) {
            (Write | Append | Add | Delete, Value::List(all)) => {
                (event.f, Value::One(scalar::sequence(all).into()))
            }
            (Write, Value::Absent) if event.kind == EventKind::Invoke => (Delete, Value::Absent),
            (Write | Cas, Value::Absent) => self.as_invoked(event),
            _ => return self.take(event),
        };
        self.take(&Event { f, value, ..*event })
    }

    /// The function and value of an event without a value, if it completes an open operation.
    fn as_invoked(&mut self, event: &Event<'_>) -> (Function, Value<'static>) {
        let Some(Process::Open { operation, .. }) = *self.processes.get(event.process) else {
            return (event.f, Value::Absent);
        };
        let began = &self.history.operations[operation as usize];
        let text = |value| self.history.value(value).map(|text| text.to_owned().into());
        match (began.f, event.f, event.kind) {
            (Function::Delete, Function::Write, _) => (Function::Delete, Value::Absent),
            (Function::Write, Function::Write, EventKind::Ok) => {
                (event.f, text(began.argument).map_or(Value::Absent, Value::One))
            }
            (Function::Cas, Function::Cas, EventKind::Ok) => {
                (event.f, Value::Pair(text(began.argument), text(began.new_value)))
            }
            _ => (event.f, Value::Absent),
        }
    }

    /// Reserves memory for a history that is `whole / part` times as long as the events so far, to avoid copies while it grows. A wrong
    /// estimate is cheap, since unused memory is never touched, and a failed reservation is ignored.
    pub fn expect(&mut self, part: u64, whole: u64) {
        let growth = whole as f64 / part.max(1) as f64 * ESTIMATE_MARGIN;
        let missing = |now: usize| (now as f64 * (growth - 1.0).clamp(0.0, GROWTH_MAX)) as usize;
        let operations = &mut self.history.operations;
        let _ = operations.try_reserve_exact(missing(operations.len()));
        self.history.values.reserve(missing);
    }

    /// Returns the history. Open operations have an unknown outcome.
    pub fn finish(mut self) -> History {
        // A store that has no indexes returns 0.
        let mut indexes = self.history.operations.iter().filter_map(Operation::index);
        if self.has_event_numbers || indexes.all(|index| index == 0) {
            let operations = self.history.operations.iter_mut();
            operations.for_each(|operation| operation.index = NONE);
        }
        self.history
    }

    fn begin(&mut self, event: &Event<'_>, time: Nanos) -> Result<(), HistoryError> {
        let (number, process) = (self.events, event.process);
        let next =
            u32::try_from(self.history.operations.len()).expect("a history has fewer operations than 2³²");
        let open = Process::Open { operation: next, event: number };
        match self.processes.get(process).replace(open) {
            None => {}
            Some(Process::Idle { time: before }) if before <= time => {}
            Some(Process::Idle { time: before }) => {
                return Err(HistoryError::TimeBackwards { event: number, process, before, after: time });
            }
            Some(Process::Open { event: open, .. }) => {
                return Err(HistoryError::TwoOpen { event: number, process, open });
            }
            Some(Process::Crashed { event: unknown }) => {
                return Err(HistoryError::ReusedAfterInfo { event: number, process, unknown });
            }
        }
        self.has_event_numbers |= event.index.is_some();
        let (argument, new_value) = match &event.value {
            // Some writers put the result of a read into its invocation.
            _ if event.f == Function::Read => (ABSENT, NOT_REPORTED),
            Value::One(text) => (self.value(Some(text)), NOT_REPORTED),
            Value::Pair(from, new_value) => (self.value(from.as_deref()), self.value(new_value.as_deref())),
            Value::Absent | Value::List(_) => (ABSENT, NOT_REPORTED),
        };
        self.history.operations.push(Operation {
            process,
            start: time,
            end: NONE,
            index: NONE,
            term: NOT_REPORTED,
            node: NOT_REPORTED,
            key: self.history.keys.number(event.key),
            argument,
            new_value,
            result: NOT_REPORTED,
            f: event.f,
            outcome: EventKind::Info,
            is_list: false,
        });
        Ok(())
    }

    fn end(&mut self, event: &Event<'_>, time: Nanos) -> Result<(), HistoryError> {
        let (number, process) = (self.events, event.process);
        let state = self.processes.get(process);
        let (open, began) = match state {
            Some(Process::Open { operation, event }) => (*operation as usize, *event),
            Some(Process::Crashed { event: unknown }) => {
                return Err(HistoryError::ReusedAfterInfo { event: number, process, unknown: *unknown });
            }
            Some(Process::Idle { .. }) | None => {
                return Err(HistoryError::CompletionWithoutInvocation { event: number, process });
            }
        };
        *state = Some(match event.kind {
            EventKind::Info => Process::Crashed { event: number },
            _ => Process::Idle { time },
        });
        let operation = self.history.operations[open];
        if !self.same_operation(&operation, event) {
            return Err(HistoryError::Mismatch { event: number, process, began });
        }
        if time < operation.start {
            return Err(HistoryError::TimeBackwards {
                event: number,
                process,
                before: operation.start,
                after: time,
            });
        }
        let (result, is_list) = self.result_of(event);
        let node = event.node.map(|node| self.history.nodes.number(node));
        if let Some(error) = event.error {
            let error = self.history.error_texts.number(error);
            self.history.errors.insert(open as u32, error);
        }
        self.history.operations[open] = Operation {
            end: time,
            index: event.index.unwrap_or(NONE),
            term: event.term.and_then(|term| u32::try_from(term).ok()).unwrap_or(NOT_REPORTED),
            node: node.unwrap_or(NOT_REPORTED),
            result,
            outcome: event.kind,
            is_list,
            ..operation
        };
        Ok(())
    }

    /// The value in a response, and whether it is a list.
    fn result_of(&mut self, event: &Event<'_>) -> (ValueId, bool) {
        match (event.f, event.kind, &event.value) {
            (Function::Read, EventKind::Ok, Value::List(all)) => {
                let all = all.iter().map(|one| self.value(Some(one))).collect();
                self.history.lists.push(all);
                (self.history.lists.len() as u32 - 1, true)
            }
            (Function::Read, EventKind::Ok, Value::One(text)) => (self.value(Some(text)), false),
            (Function::Read, EventKind::Ok, _) => (ABSENT, false),
            (Function::Cas, EventKind::Fail, Value::Pair(found, _)) => (self.value(found.as_deref()), false),
            _ => (NOT_REPORTED, false),
        }
    }

    fn value(&mut self, text: Option<&str>) -> ValueId {
        text.map_or(ABSENT, |text| self.history.values.number(text) + 1)
    }

    /// Whether a completion matches this invocation. The completion of a successful write repeats the value, so a response to another
    /// request is detected.
    fn same_operation(&self, began: &Operation, ended: &Event<'_>) -> bool {
        let is = |value: ValueId, text: &Option<_>| self.history.value(value) == text.as_deref();
        let echoes = match (ended.kind, ended.f, &ended.value) {
            (EventKind::Ok, Function::Write | Function::Append | Function::Add, Value::One(text)) => {
                self.history.value(began.argument) == Some(text)
            }
            (EventKind::Ok, Function::Cas, Value::Pair(from, new_value)) => {
                is(began.argument, from) && is(began.new_value, new_value)
            }
            _ => true,
        };
        echoes && began.f == ended.f && self.history.keys.get(began.key) == ended.key
    }
}

/// Checks that the value has the form that its function needs.
fn check_shape(event: usize, checked: &Event<'_>) -> Result<(), HistoryError> {
    use EventKind::{Invoke, Ok as Done};
    let function = match (checked.f, checked.kind, &checked.value) {
        (Function::Read, Done, Value::Pair(..)) => "read",
        (Function::Write, Invoke | Done, Value::Absent | Value::Pair(..) | Value::List(_)) => "write",
        (Function::Cas, Invoke | Done, Value::Absent | Value::One(_) | Value::List(_)) => "cas",
        (Function::Append, Invoke, Value::Absent | Value::Pair(..) | Value::List(_)) => "append",
        (Function::Add, Invoke, Value::Absent | Value::Pair(..) | Value::List(_)) => "add",
        _ => return Ok(()),
    };
    Err(HistoryError::ValueShape { event, function })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn take_writes(builder: &mut Builder, numbers: std::ops::Range<u64>) {
        for number in numbers {
            let value = format!("v{number}");
            for kind in [EventKind::Invoke, EventKind::Ok] {
                let event = Event {
                    // Both below and above the limit.
                    process: DENSE_PROCESSES_MAX - 50 + number,
                    kind,
                    f: Function::Write,
                    key: "k",
                    value: Value::One(value.as_str().into()),
                    time: Some(number),
                    index: None,
                    term: None,
                    node: None,
                    error: None,
                };
                builder.take(&event).unwrap();
            }
        }
    }

    #[test]
    fn estimates_do_not_change_the_history() {
        for (part, whole) in [(1, 2), (0, 0), (5, 1), (1, u64::MAX)] {
            let mut builder = Builder::default();
            builder.expect(part, whole);
            take_writes(&mut builder, 0..60);
            builder.expect(part, whole);
            take_writes(&mut builder, 60..100);
            let history = builder.finish();
            assert_eq!(history.operations().len(), 100);
            assert!(history.operations().iter().all(|operation| operation.outcome == EventKind::Ok));
            assert_eq!(history.value(history.operations()[99].argument), Some("v99"));
        }
    }
}
