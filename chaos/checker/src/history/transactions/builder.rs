//! Builds transactions from events.
//!
//! Files of other tools need not be as strict as ours. A completion may lack its invocation, events may lack a process, and a process may
//! go on after an unknown outcome. In each case the history keeps only the order that is certain.

use std::ops::Range;

use hashbrown::HashMap;
use record::{EventKind, Nanos};

use super::{Action, History, NEVER, NONE, Step, Symbol, Symbols, Transaction, Write};
use crate::groups::Groups;

/// A margin for the estimated length of a history. One that is too low causes a copy of everything, and unused memory is never touched.
const ESTIMATE_MARGIN: f64 = 1.3;

/// The maximum growth factor that is reserved for.
const GROWTH_MAX: f64 = 1000.0;

const MIXED_TYPES: &str = "this history mixes lists (`append`) with registers (`w`)";

/// An event that makes a history of transactions invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("event {line}: {problem}")]
pub struct InvalidEvent {
    /// The line of the event, or its number, counted from one.
    pub line: u64,
    /// A description of the problem.
    pub problem: String,
}

/// The invocation or completion of a transaction. Readers fill the same one again and again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::history) struct Event {
    pub(in crate::history) kind: EventKind,
    pub(in crate::history) process: Symbol,
    pub(in crate::history) time: Option<Nanos>,
    pub(in crate::history) index: Option<u64>,
    pub(in crate::history) node: Symbol,
    pub(in crate::history) is_final: bool,
    /// The key and the rest of each step.
    pub(in crate::history) steps: Vec<(Symbol, Given)>,
    /// The elements of all lists in the steps.
    pub(in crate::history) elements: Vec<Symbol>,
}

/// A step in an event, without its key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::history) enum Given {
    Append(Symbol),
    Write(Symbol),
    /// A read of `nil`, or one without a result.
    Nil,
    /// A read of a register.
    Value(Symbol),
    /// A read of a list, as a range of [`Event::elements`].
    List(Range<usize>),
}

impl Default for Event {
    fn default() -> Event {
        Event {
            kind: EventKind::Invoke,
            process: NONE,
            time: None,
            index: None,
            node: NONE,
            is_final: false,
            steps: Vec::new(),
            elements: Vec::new(),
        }
    }
}

impl Event {
    /// Resets the event, and keeps its memory.
    #[inline]
    pub(in crate::history) fn clear(&mut self) {
        (self.process, self.node) = (NONE, NONE);
        (self.time, self.index, self.is_final) = (None, None, false);
        self.steps.clear();
        self.elements.clear();
    }
}

impl Given {
    #[inline]
    fn written(&self) -> Option<Symbol> {
        match self {
            Given::Append(value) | Given::Write(value) => Some(*value),
            Given::Nil | Given::Value(_) | Given::List(_) => None,
        }
    }
}

/// Builds a [`History`] event by event.
#[derive(Debug, Default)]
pub(in crate::history) struct Builder {
    history: History,
    key_numbers: HashMap<Symbol, u32>,
    processes: HashMap<Symbol, Process>,
    /// The open transactions that have no process.
    anonymous: Vec<u32>,
    /// Whether keys are registers; `None` until a step shows it.
    has_registers: Option<bool>,
    events: u64,
}

#[derive(Debug, Clone, Copy, Default)]
struct Process {
    open: Option<u32>,
    acknowledged: Option<u32>,
}

impl Builder {
    #[inline]
    pub(in crate::history) fn symbols(&mut self) -> &mut Symbols {
        &mut self.history.symbols
    }

    pub(in crate::history) fn set_of_run(&mut self) {
        self.history.is_of_run = true;
    }

    /// Reserves memory for a history that is `whole / part` times as long as the events so far. A failure is ignored.
    pub(in crate::history) fn expect(&mut self, part: u64, whole: u64) {
        let growth = whole as f64 / part.max(1) as f64 * ESTIMATE_MARGIN;
        let missing = |now: usize| (now as f64 * (growth - 1.0).clamp(0.0, GROWTH_MAX)) as usize;
        let History { transactions, steps, .. } = &mut self.history;
        let _ = transactions.try_reserve_exact(missing(transactions.len()));
        let _ = steps.try_reserve_exact(missing(steps.len()));
    }

    /// Adds the next event.
    pub(in crate::history) fn take(&mut self, line: u64, event: &Event) -> Result<(), InvalidEvent> {
        let invalid = |problem| InvalidEvent { line, problem };
        self.events += 1;
        self.history.has_clock |= event.time.is_some();
        let time = event.time.unwrap_or(self.events).min(NEVER - 1);
        self.note_types(event).map_err(invalid)?;
        let number = match event.kind {
            EventKind::Invoke => self.begin(event, time),
            EventKind::Ok | EventKind::Fail | EventKind::Info => self.end(event, time),
        };
        let transaction = &mut self.history.transactions[number.map_err(invalid)? as usize];
        transaction.line = u32::try_from(line).unwrap_or(NONE);
        transaction.index = event.index.and_then(|index| index.try_into().ok()).unwrap_or(NONE);
        transaction.is_final |= event.is_final;
        if event.node != NONE {
            transaction.node = event.node;
        }
        Ok(())
    }

    /// Returns the history. `times` replace the start and end of the transactions that have an invocation, unless there are none.
    pub(in crate::history) fn finish(self, times: &[(Nanos, Nanos)]) -> Result<History, InvalidEvent> {
        let mut history = self.history;
        history.has_registers = self.has_registers == Some(true);
        set_times(&mut history.transactions, times);
        history.writes = index_writes(&history)?;
        Ok(history)
    }

    /// Notes whether the keys are lists or registers. Only an acknowledged read counts, since others may hold any placeholder.
    fn note_types(&mut self, event: &Event) -> Result<(), String> {
        for (_, given) in &event.steps {
            let is_register = match given {
                Given::Append(_) => false,
                Given::Write(_) => true,
                Given::List(_) if event.kind == EventKind::Ok => false,
                Given::Value(_) if event.kind == EventKind::Ok => true,
                Given::Nil | Given::List(_) | Given::Value(_) => continue,
            };
            if *self.has_registers.get_or_insert(is_register) != is_register {
                return Err(match given {
                    Given::Value(_) => "a read returns a single value, but the keys are lists".to_owned(),
                    Given::List(_) => "a read returns a list, but the keys are registers".to_owned(),
                    _ => MIXED_TYPES.to_owned(),
                });
            }
        }
        Ok(())
    }

    fn begin(&mut self, event: &Event, time: Nanos) -> Result<u32, String> {
        let number = self.add(event, time)?;
        if event.process == NONE {
            self.anonymous.push(number);
            return Ok(number);
        }
        let process = self.processes.entry(event.process).or_default();
        self.history.transactions[number as usize].previous = process.acknowledged.unwrap_or(NONE);
        match process.open.replace(number) {
            None => Ok(number),
            Some(open) => Err(format!(
                "process {} invokes a transaction while that of line {} is still open",
                self.history.symbols.characters(event.process),
                self.history.transaction(open).line
            )),
        }
    }

    fn end(&mut self, event: &Event, time: Nanos) -> Result<u32, String> {
        let Process { open, acknowledged } = match event.process {
            NONE => Process { open: self.close_anonymous(event), acknowledged: None },
            process => {
                let next = self.history.len() as u32;
                let process = self.processes.entry(process).or_default();
                let before = *process;
                let number = process.open.take().unwrap_or(next);
                if event.kind == EventKind::Ok {
                    process.acknowledged = Some(number);
                }
                before
            }
        };
        let number = match open {
            Some(open) => open,
            None => {
                let number = self.add(event, 0)?;
                let transaction = &mut self.history.transactions[number as usize];
                (transaction.previous, transaction.has_invocation) = (acknowledged.unwrap_or(NONE), false);
                number
            }
        };
        // Some clients choose the steps only when they run them.
        if self.history.steps_of(number).is_empty() {
            self.set_steps(number, event)?;
        }
        let transaction = &mut self.history.transactions[number as usize];
        let line = transaction.line;
        if time < transaction.start {
            return Err(format!("the transaction of line {line} completes before it begins"));
        }
        (transaction.end, transaction.outcome) = (time, event.kind);
        if event.kind == EventKind::Ok {
            if !self.has_same_steps(number, event) {
                return Err(format!("the steps differ from those that were invoked in line {line}"));
            }
            self.set_results(number, event);
        }
        Ok(number)
    }

    /// Finds the invocation of a completion without a process, by its steps.
    fn close_anonymous(&mut self, event: &Event) -> Option<u32> {
        let is_only = self.anonymous.len() == 1 && event.steps.is_empty();
        let fits = |open: &u32| is_only || self.has_same_steps(*open, event);
        let fitting: Vec<u32> = self.anonymous.iter().copied().filter(fits).collect();
        let (&first, others) = fitting.split_first()?;
        // The completion may belong to any of them, so each may have begun as early as the first.
        let start = self.history.transaction(first).start;
        for other in others {
            self.history.transactions[*other as usize].start = start;
        }
        self.anonymous.retain(|open| *open != first);
        Some(first)
    }

    /// Adds an open transaction with the steps of an event.
    fn add(&mut self, event: &Event, start: Nanos) -> Result<u32, String> {
        let number = self.history.len() as u32;
        self.history.transactions.push(Transaction {
            start,
            end: NEVER,
            first_step: 0,
            step_count: 0,
            previous: NONE,
            process: event.process,
            node: NONE,
            line: NONE,
            index: NONE,
            outcome: EventKind::Info,
            has_invocation: true,
            is_final: false,
        });
        self.set_steps(number, event)?;
        Ok(number)
    }

    fn set_steps(&mut self, number: u32, event: &Event) -> Result<(), String> {
        /// The graph has a few nodes and edges for each transaction and step, and numbers them in 32 bits.
        const SIZE_MAX: usize = 1 << 29;
        let History { transactions, steps, keys, .. } = &mut self.history;
        if transactions.len() + steps.len() + event.steps.len() > SIZE_MAX {
            return Err(format!("the history has more than {SIZE_MAX} transactions and steps"));
        }
        let transaction = &mut transactions[number as usize];
        (transaction.first_step, transaction.step_count) = (steps.len() as u32, event.steps.len() as u32);
        for (key, given) in &event.steps {
            let key = *self.key_numbers.entry(*key).or_insert_with(|| {
                keys.push(*key);
                keys.len() as u32 - 1
            });
            let action = given.written().map_or(Action::ReadUnknown, Action::Write);
            steps.push(Step { key, action });
        }
        Ok(())
    }

    fn has_same_steps(&self, number: u32, event: &Event) -> bool {
        let steps = self.history.steps_of(number);
        let is_same = |(step, (key, given)): (&Step, &(Symbol, Given))| {
            self.history.keys[step.key as usize] == *key && step.written() == given.written()
        };
        steps.len() == event.steps.len() && steps.iter().zip(&event.steps).all(is_same)
    }

    fn set_results(&mut self, number: u32, event: &Event) {
        let range = self.history.transaction(number).step_range();
        for (step, (_, given)) in self.history.steps[range].iter_mut().zip(&event.steps) {
            step.action = match given {
                Given::Append(_) | Given::Write(_) => continue,
                Given::Nil => Action::ReadPrefix(0),
                Given::Value(value) => Action::ReadValue(*value),
                Given::List(list) => self.history.lists.add(step.key, &event.elements[list.clone()]),
            };
        }
    }
}

/// Applies the times that the clock has settled on, and bounds the start of each transaction without an invocation.
fn set_times(transactions: &mut [Transaction], times: &[(Nanos, Nanos)]) {
    let (mut times, mut latest_start) = (times.iter(), 0);
    for number in 0..transactions.len() {
        let previous = transactions.get(transactions[number].previous as usize);
        let earliest = previous.map_or(0, |previous| previous.end);
        let transaction = &mut transactions[number];
        if !transaction.has_invocation {
            transaction.end = transaction.end.max(latest_start);
            transaction.start = earliest.min(transaction.end);
        } else if let Some((start, end)) = times.next() {
            (transaction.start, latest_start) = (*start, latest_start.max(*start));
            if transaction.end != NEVER {
                transaction.end = *end;
            }
        }
    }
}

/// Sorts the writes by key and value. That needs less memory than a hash table, and has fewer cache misses.
fn index_writes(history: &History) -> Result<Groups<Write>, InvalidEvent> {
    let mut writes = Groups::collect(history.keys.len(), |writes| {
        for transaction in history.numbers() {
            for step in history.steps_of(transaction) {
                let Some(value) = step.written() else { continue };
                let write = Write { value, transaction, previous: NONE, is_intermediate: false };
                writes.push(step.key, write);
            }
        }
    });
    let mut first_repeat: Option<(u32, Write, Write)> = None;
    for key in history.key_numbers() {
        let writes = writes.of_mut(key);
        for at in 1..writes.len() {
            if writes[at - 1].transaction == writes[at].transaction {
                (writes[at - 1].is_intermediate, writes[at].previous) = (true, writes[at - 1].value);
            }
        }
        writes.sort_unstable_by_key(|write| (write.value, write.transaction));
        for pair in writes.windows(2).filter(|pair| pair[0].value == pair[1].value) {
            if first_repeat.is_none_or(|(_, _, second)| pair[1].transaction < second.transaction) {
                first_repeat = Some((key, pair[0], pair[1]));
            }
        }
    }
    let Some((key, first, second)) = first_repeat else {
        return Ok(writes);
    };
    let lines = [first, second].map(|write| history.transaction(write.transaction).line);
    let (verb, noun) = if history.has_registers { ("written", "values") } else { ("appended", "elements") };
    let place = if first.transaction == second.transaction {
        "by one transaction".to_owned()
    } else {
        format!("here and in line {}", lines[0].min(lines[1]))
    };
    let (value, key) = (history.name(first.value), history.key_name(key));
    Err(InvalidEvent {
        line: lines[0].max(lines[1]).into(),
        problem: format!("{value} is {verb} to key {key} twice, {place}; the {noun} of a key must be unique"),
    })
}
