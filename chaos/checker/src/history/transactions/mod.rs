//! Histories of transactions, in flat arrays.
//!
//! Memory grows with the steps, and not with the lists that they read: a read that agrees with the longest list of its key keeps only
//! its length.

mod builder;
mod lists;
mod symbols;

use record::transaction::{self, TransactionEvent};
use record::{EventKind, Nanos};

pub use builder::InvalidEvent;
pub(in crate::history) use builder::{Builder, Event, Given};
pub(crate) use lists::Lists;
pub(crate) use symbols::{Symbol, Symbols};

use crate::groups::Groups;

/// Marks a missing symbol or number.
pub(crate) const NONE: u32 = u32::MAX;

/// The end of a transaction that has no completion.
pub(crate) const NEVER: Nanos = Nanos::MAX;

/// A well-formed history of transactions, on lists or on registers.
#[derive(Debug, Default)]
pub struct History {
    /// In order of their first events. A transaction is named by its index.
    pub(crate) transactions: Vec<Transaction>,
    pub(crate) steps: Vec<Step>,
    /// The keys by their numbers.
    pub(crate) keys: Vec<Symbol>,
    /// The appends or writes of each key, sorted by value. A write is named by its index among those of all keys.
    pub(crate) writes: Groups<Write>,
    pub(crate) lists: Lists,
    pub(crate) symbols: Symbols,
    pub(crate) has_registers: bool,
    /// The value of version 0 of each register; `None` for nil.
    pub(crate) initial: Option<String>,
    /// Whether events have times. Otherwise their numbers are the clock.
    pub(crate) has_clock: bool,
    /// Whether the history is that of a run, in which all values are texts and a process is no session with the store.
    pub(crate) is_of_run: bool,
}

/// One transaction.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Transaction {
    /// The time of the invocation. Without one, a lower bound: the end of `previous`.
    pub(crate) start: Nanos,
    /// The time of the completion, which is at least `start`, or [`NEVER`].
    pub(crate) end: Nanos,
    first_step: u32,
    step_count: u32,
    /// The last transaction of the same process that was acknowledged before this one, or [`NONE`].
    pub(crate) previous: u32,
    pub(crate) process: Symbol,
    pub(crate) node: Symbol,
    /// The line of the last event, and its `:index` or [`NONE`].
    pub(crate) line: u32,
    pub(crate) index: u32,
    /// `Ok`, `Fail` or `Info`. It is also `Info` if the transaction never completed.
    pub(crate) outcome: EventKind,
    pub(crate) has_invocation: bool,
    /// Whether the transaction reads the final state of its keys.
    pub(crate) is_final: bool,
}

/// One step of a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Step {
    pub(crate) key: u32,
    pub(crate) action: Action,
}

/// What a step does. Only acknowledged transactions have reads with a result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    /// Appends an element, or writes a register.
    Write(Symbol),
    ReadUnknown,
    /// Returns so many elements of the longest list. A read of `nil` returns none, also from a register.
    ReadPrefix(u32),
    /// Returns a list that disagrees with the longest one, by its number in [`Lists`].
    ReadDivergent(u32),
    /// Returns the value of a register.
    ReadValue(Symbol),
}

/// An append, or a write of a register.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Write {
    pub(crate) value: Symbol,
    pub(crate) transaction: u32,
    /// The value that the same transaction wrote to the key before, or [`NONE`].
    pub(crate) previous: Symbol,
    /// Whether the same transaction writes the key again.
    pub(crate) is_intermediate: bool,
}

impl Transaction {
    #[inline]
    pub(crate) fn is_acknowledged(&self) -> bool {
        self.outcome == EventKind::Ok
    }

    /// The place of its steps in [`History::steps`].
    #[inline]
    pub(crate) fn step_range(&self) -> std::ops::Range<usize> {
        self.first_step as usize..self.first_step as usize + self.step_count as usize
    }
}

impl Step {
    /// The element or value that the step writes, if any.
    #[inline]
    pub(crate) fn written(&self) -> Option<Symbol> {
        match self.action {
            Action::Write(value) => Some(value),
            _ => None,
        }
    }
}

impl History {
    /// The number of transactions, whatever their outcome.
    pub fn len(&self) -> usize {
        self.transactions.len()
    }

    /// Whether there is no transaction.
    pub fn is_empty(&self) -> bool {
        self.transactions.is_empty()
    }

    /// Pairs the events of a run. Those of each process must be in order; different processes may be interleaved in any way.
    pub fn of_events(events: &[TransactionEvent]) -> Result<History, InvalidEvent> {
        let (mut builder, mut event) = (Builder::default(), Event::default());
        builder.set_of_run();
        for (line, given) in (1..).zip(events) {
            let symbols = builder.symbols();
            event.clear();
            event.kind = given.kind;
            event.process = symbols.of_number(given.process);
            event.time = Some(given.time);
            event.node = given.node.as_ref().map_or(NONE, |node| symbols.of_text(node));
            event.is_final = given.is_final;
            for step in &given.steps {
                let operand = match step {
                    transaction::Step::Append { element, .. } => Given::Append(symbols.of_text(element)),
                    transaction::Step::Read { list, .. } => {
                        let begin = event.elements.len();
                        let elements = list.iter().flatten();
                        event.elements.extend(elements.map(|one| symbols.of_text(one)));
                        Given::List(begin..event.elements.len())
                    }
                };
                event.steps.push((symbols.of_text(step.key()), operand));
            }
            builder.take(line, &event)?;
        }
        builder.finish(&[])
    }

    /// Makes every register start with this value. An error says why the history does not allow that.
    pub fn set_initial(&mut self, value: &str) -> Result<(), String> {
        if !self.has_registers {
            return Err(
                "this requires registers, but no transaction writes one or reads a value from one".to_owned()
            );
        }
        if matches!(value, "nil" | "null") {
            return Ok(());
        }
        let (symbols, nil) = (self.symbols.of_spelling(value), self.symbols.of_literal("nil"));
        let rewritten =
            self.steps.iter().find(|step| step.written().is_some_and(|one| symbols.contains(&one)));
        if let Some(step) = rewritten {
            let key = self.key_name(step.key);
            return Err(format!("that is also written to key {key}; the values of a key must be unique"));
        }
        for step in &mut self.steps {
            step.action = match step.action {
                Action::ReadValue(read) if symbols.contains(&read) => Action::ReadPrefix(0),
                Action::ReadPrefix(_) => Action::ReadValue(nil),
                other => other,
            };
        }
        self.initial = Some(value.to_owned());
        Ok(())
    }

    #[inline]
    pub(crate) fn transaction(&self, number: u32) -> &Transaction {
        &self.transactions[number as usize]
    }

    #[inline]
    pub(crate) fn steps_of(&self, number: u32) -> &[Step] {
        &self.steps[self.transaction(number).step_range()]
    }

    /// The numbers of all transactions.
    pub(crate) fn numbers(&self) -> std::ops::Range<u32> {
        0..self.transactions.len() as u32
    }

    /// The numbers of all keys.
    pub(crate) fn key_numbers(&self) -> std::ops::Range<u32> {
        0..self.keys.len() as u32
    }

    /// The number of the write of a value to a key.
    #[inline]
    pub(crate) fn find_write(&self, key: u32, value: Symbol) -> Option<u32> {
        let found = self.writes.of(key).binary_search_by_key(&value, |write| write.value);
        Some((self.writes.range(key).start + found.ok()?) as u32)
    }

    #[inline]
    pub(crate) fn write(&self, number: u32) -> &Write {
        &self.writes.items()[number as usize]
    }

    /// The elements that a step returned, or the value of a register; `None` if it is no read with a result.
    #[inline]
    pub(crate) fn result<'a>(&'a self, step: &'a Step) -> Option<&'a [Symbol]> {
        match &step.action {
            Action::ReadValue(value) => Some(std::slice::from_ref(value)),
            _ => self.lists.result(step),
        }
    }

    /// A key in a message.
    pub(crate) fn key_name(&self, key: u32) -> String {
        self.name(self.keys[key as usize])
    }

    /// A key or value in a message. Different symbols have different names.
    pub(crate) fn name(&self, symbol: Symbol) -> String {
        if self.is_of_run { self.symbols.characters(symbol) } else { self.symbols.spelling(symbol) }
    }
}
