//! The history of a run, recorded as operations begin and end.
//!
//! Guarantees:
//! - An event gets its time and is appended under one lock, so events are in order of time, and no two times are equal.
//! - A logical client (*process*) has at most one open operation. After an operation of unknown outcome its process is
//!   never used again.
//! - No event is dropped.

pub(crate) mod read_back;

use std::fmt;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use record::{Event, EventKind, Function, MISMATCH, Nanos, Value};
use stores::outcome::{Answer, OperationResult, Outcome};

use self::read_back::{ReadBack, ReadPace};
use crate::client::{Call, Client};
use crate::clock::RunClock;
use crate::workload::{Inspected, Workload};

/// Called with every event of a history as it is appended, in order of time. Returning `Break` ends the load; the function still gets
/// the events until then. It runs on the load's own thread, so it must be quick.
pub type EventWatch = Box<dyn FnMut(&Event) -> ControlFlow<()> + Send>;

/// The events appended since the last [`HistoryLog::take`].
pub struct HistoryLog {
    clock: RunClock,
    state: Mutex<LogState>,
    keep: bool,
    ended: AtomicBool,
}

#[derive(Default)]
struct LogState {
    events: Vec<Event>,
    /// Time of the last event.
    last: Nanos,
    watch: Option<EventWatch>,
}

impl fmt::Debug for HistoryLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = f.debug_struct("HistoryLog");
        shown.field("keep", &self.keep).field("ended", &self.is_ended());
        shown.finish_non_exhaustive()
    }
}

impl HistoryLog {
    /// An empty history on `clock`. Without `keep` it assigns times but stores no events.
    pub fn new(clock: RunClock, keep: bool) -> HistoryLog {
        HistoryLog { clock, state: Mutex::default(), keep, ended: AtomicBool::new(false) }
    }

    /// An empty history that passes every event to `watch`.
    pub fn watched(clock: RunClock, watch: EventWatch) -> HistoryLog {
        let state = LogState { watch: Some(watch), ..LogState::default() };
        HistoryLog { state: Mutex::new(state), ..HistoryLog::new(clock, true) }
    }

    /// Appends an event, stamped with the current time, and returns that time.
    pub fn append(&self, mut event: Event) -> Nanos {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        // With a coarse clock, equal times would hide the order of two events.
        let now = self.clock.now().max(state.last + 1);
        (state.last, event.time) = (now, now);
        if state.watch.as_mut().is_some_and(|watch| watch(&event).is_break()) {
            self.ended.store(true, Ordering::Relaxed);
        }
        if self.keep {
            state.events.push(event);
        }
        now
    }

    /// Whether events are stored.
    pub fn is_kept(&self) -> bool {
        self.keep
    }

    /// Whether the [`EventWatch`] has ended the load.
    pub fn is_ended(&self) -> bool {
        self.ended.load(Ordering::Relaxed)
    }

    /// Removes and returns the events appended so far.
    pub fn take(&self) -> Vec<Event> {
        self.exchange(0, Vec::new)
    }

    /// Like [`HistoryLog::take`], but returns nothing unless there are at least `count` events. Further events go into `empty`.
    pub(crate) fn exchange(&self, count: usize, empty: impl FnOnce() -> Vec<Event>) -> Vec<Event> {
        let events = &mut self.state.lock().unwrap_or_else(PoisonError::into_inner).events;
        if events.len() < count { Vec::new() } else { std::mem::replace(events, empty()) }
    }
}

/// Allocates process identifiers, the logical clients of the history.
#[derive(Debug)]
pub struct Processes {
    next: u64,
    free: Vec<u64>,
}

impl Processes {
    /// Allocates identifiers from `first` on.
    pub fn starting_at(first: u64) -> Processes {
        Processes { next: first, free: Vec::new() }
    }

    /// Takes a process that has no open operation.
    pub fn take(&mut self) -> u64 {
        self.free.pop().unwrap_or_else(|| {
            self.next += 1;
            self.next - 1
        })
    }

    /// Returns a process after its operation ended. If the operation may still take effect, the process is retired.
    pub fn give_back(&mut self, process: u64, outcome: &Outcome) {
        if !matches!(outcome, Outcome::Unknown(_)) {
            self.free.push(process);
        }
    }

    /// The lowest identifier that was never handed out.
    pub fn unused(&self) -> u64 {
        self.next
    }
}

/// The parts of an operation's history events that are known at its invocation.
#[derive(Debug, Clone)]
pub struct EventTemplate {
    pub(crate) process: u64,
    pub(crate) function: Function,
    pub(crate) key: Arc<str>,
    /// The value at invocation, by its short name (see [`Workload::inspect`]).
    pub(crate) value: Value,
}

impl EventTemplate {
    /// The events of a call; `None` for a scan, which has no single key.
    pub fn of(process: u64, call: &Call, workload: &Workload) -> Option<EventTemplate> {
        // The workload has just made a value that is written, so its checksum needs no test.
        let name = |value: &str| value.split(':').next().unwrap_or(value).to_owned();
        let (function, key, value) = match call {
            Call::Get { key } => (Function::Read, key, Value::Absent),
            Call::Delete { key } => (Function::Delete, key, Value::Absent),
            Call::Put { key, value } => (Function::Write, key, Value::One(name(value))),
            Call::Cas { key, expected, value } => {
                let expected = expected.as_ref().map(|expected| name_of(workload, key, expected).0);
                (Function::Cas, key, Value::Pair(expected, Some(name(value))))
            }
            Call::Scan { .. } => return None,
        };
        Some(EventTemplate { process, function, key: Arc::clone(key), value })
    }

    /// The event that begins the operation, without its time.
    pub fn invocation(&self) -> Event {
        Event::bare(
            self.process,
            EventKind::Invoke,
            self.function,
            String::from(&*self.key),
            self.value.clone(),
            0,
        )
    }

    /// The event that ends the operation with this result; see [`EventTemplate::completion_of`].
    pub(crate) fn completion(&self, result: &OperationResult, workload: &Workload) -> (Event, bool) {
        let node = result.node.as_deref().map(str::to_owned);
        self.completion_of(&result.outcome, (node, result.term), workload)
    }

    /// The event that ends the operation, without its time, and whether any value that was read is intact. An answer
    /// comes from `node` in `term`, as far as known.
    pub fn completion_of(
        &self,
        outcome: &Outcome,
        (node, term): (Option<String>, Option<u64>),
        workload: &Workload,
    ) -> (Event, bool) {
        let mut event = self.invocation();
        (event.node, event.term) = (node, term);
        let mut intact = true;
        match outcome {
            Outcome::Ok(answer) if answer.is_bare_mismatch() => {
                (event.kind, event.value) = (EventKind::Fail, Value::Absent);
                event.error = Some(MISMATCH.into());
            }
            Outcome::Ok(answer) => {
                event.kind = EventKind::Ok;
                event.error = answer.may_be_truncated().then(|| record::NO_LENGTH.into());
                // Deleting an absent key may write no log entry, so the index may belong to another operation.
                let idle = matches!(answer, Answer::Deleted { existed: false, .. });
                // In a store with terms, index 0 may mean that the key was never written. Otherwise 0 means no index.
                let is_absent = matches!(
                    answer,
                    Answer::Read { value: None, .. } | Answer::Mismatch { current: None, .. }
                );
                let has_index = answer.index() != 0 || (is_absent && term.is_some());
                event.index = (!idle && has_index).then(|| answer.index());
                let mut seen = |value: &Option<String>| {
                    let (name, is_intact) = name_of(workload, &self.key, value.as_ref()?);
                    intact = is_intact;
                    Some(name)
                };
                match answer {
                    Answer::Read { value, .. } => {
                        event.value = seen(value).map_or(Value::Absent, Value::One);
                    }
                    Answer::Mismatch { current, .. } => {
                        event.kind = EventKind::Fail;
                        event.error = Some(MISMATCH.into());
                        let current = seen(current);
                        if let Value::Pair(_, new) = &self.value {
                            event.value = Value::Pair(current, new.clone());
                        }
                    }
                    Answer::Written { .. }
                    | Answer::Deleted { .. }
                    | Answer::Swapped { .. }
                    | Answer::Scanned { .. } => {}
                }
            }
            Outcome::Failed(failure) => {
                event.kind = EventKind::Fail;
                event.error = Some(failure.to_string());
            }
            Outcome::Unknown(failure) => {
                event.kind = EventKind::Info;
                event.error = Some(failure.to_string());
            }
        }
        (event, intact)
    }
}

/// The name of a value in the history, and whether the value is intact. A corrupt value is recorded in full: no write
/// has that name.
fn name_of(workload: &Workload, key: &str, value: &str) -> (String, bool) {
    match workload.inspect(key, value) {
        Inspected::Intact(name) => (name, true),
        Inspected::Corrupt => (value.to_owned(), false),
    }
}

/// Result of reading every key after the load.
#[derive(Debug)]
pub struct FinalReads {
    /// Invocations and completions in order of time, to be appended to the history.
    pub events: Vec<Event>,
    /// Keys that no node answered for before the deadline.
    pub unread: Vec<String>,
    /// Number of corrupt values.
    pub integrity_errors: u64,
}

/// Reads every key of the workload, retrying each until it is answered or the deadline passes. Process identifiers start at
/// `first_process`, which must be beyond the identifiers of the run ([`crate::RunData::next_process`]).
pub async fn final_reads(
    client: &Client,
    workload: &Arc<Workload>,
    clock: RunClock,
    first_process: u64,
    deadline: Instant,
) -> FinalReads {
    let keys = (0..workload.key_count()).collect();
    let reads =
        ReadBack::new(client.clone(), Arc::clone(workload), keys, clock, first_process, ReadPace::Usual);
    reads.through_cluster(deadline, Duration::ZERO).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use record::OutcomeKind;

    use stores::outcome::Failure;

    #[test]
    fn a_process_is_retired_only_if_its_operation_may_still_take_effect() {
        let mut processes = Processes::starting_at(5);
        let failure = Failure::new(OutcomeKind::TimeoutClient, "");
        let (one, two) = (processes.take(), processes.take());
        assert_eq!((one, two), (5, 6));
        processes.give_back(one, &Outcome::Unknown(failure.clone()));
        processes.give_back(two, &Outcome::Failed(failure));
        assert_eq!((processes.take(), processes.take()), (6, 7));
        assert_eq!(processes.unused(), 8);
    }
}
