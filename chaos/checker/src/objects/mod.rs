//! Checks the operations on one key with the model of its data type: list, text, set, counter or mutex.

mod counter;
mod elements;
mod mutex;
mod prefix;
#[cfg(test)]
mod tests;

use record::{EventKind, Function, Nanos, Witness};

use super::general::{Call, NEVER, SearchResult};
use super::linearizable::{KeyResult, Parameters, RAISE_BUDGET};
use super::models::{self, RecordedCall};
use super::witness::{display_result, display_time, display_value};
use crate::history::{ABSENT, History, NOT_REPORTED, Operation, ValueId};
use prefix::Prefix;

/// Checks one key. Ignores failed operations and reads of unknown outcome.
pub(super) fn check_key(history: &History, operations: &[u32], parameters: Parameters<'_>) -> KeyResult {
    let all = history.operations();
    // A counter with an initial value is never absent, so nil means that the result was not recorded.
    let is_reported = |operation: &Operation| {
        operation.f != Function::Read
            || operation.is_list
            || operation.result != ABSENT
            || parameters.initial.is_none()
    };
    let counts = |number: &u32| match all[*number as usize].outcome {
        EventKind::Ok => is_reported(&all[*number as usize]),
        EventKind::Info => all[*number as usize].f != Function::Read,
        _ => false,
    };
    let mut kept: Vec<u32> = operations.iter().copied().filter(counts).collect();
    kept.sort_by_key(|number| all[*number as usize].start);
    let operand = history.operands(parameters.data_type, operations);
    let values: Vec<_> =
        kept.iter().map(|number| CallValues::new(history, &all[*number as usize], &operand)).collect();
    let calls = kept.iter().zip(&values);
    let calls = calls.map(|(number, values)| values.call(&all[*number as usize]));
    // The initial value of a counter becomes an add before all other calls.
    let initial = parameters.initial.map(|initial| [Some(initial)]);
    let first = initial.iter().map(|initial| Call {
        start: -2,
        end: -1,
        op: RecordedCall { function: Function::Add.as_str(), arguments: initial, results: &[] },
    });
    let calls: Vec<_> = first.chain(calls).collect();
    match models::check(parameters.data_type, &calls, parameters.budget) {
        Ok(SearchResult::Linearizable) => {
            KeyResult::Linearizable { searched: !models::is_exact(parameters.data_type, &calls) }
        }
        Ok(SearchResult::NotLinearizable { stuck_at }) => {
            let prefix = Prefix::new(history, parameters.data_type, &calls, stuck_at, parameters.budget);
            KeyResult::NotLinearizable(Box::new(witness(history, &prefix, &kept)))
        }
        Ok(SearchResult::BudgetSpent) => KeyResult::Unknown(format!("the search gave up; {RAISE_BUDGET}")),
        Err(unsupported) => KeyResult::Unknown(unsupported.to_string()),
    }
}

/// The values of an operation, borrowed by its [`RecordedCall`].
struct CallValues<'a> {
    arguments: Vec<Option<&'a str>>,
    results: Vec<Option<&'a str>>,
}

impl<'a> CallValues<'a> {
    fn new(
        history: &'a History,
        operation: &Operation,
        operand: impl Fn(ValueId) -> Option<&'a str>,
    ) -> CallValues<'a> {
        let mut arguments = vec![operand(operation.argument)];
        arguments.extend((operation.new_value != NOT_REPORTED).then(|| operand(operation.new_value)));
        let results = match operation.result {
            NOT_REPORTED => Vec::new(),
            _ if operation.is_list => history.list(operation).map(Some).collect(),
            seen => vec![operand(seen)],
        };
        CallValues { arguments, results }
    }

    fn call(&self, operation: &Operation) -> Call<RecordedCall<'_>> {
        let known = operation.end().filter(|_| operation.outcome == EventKind::Ok);
        Call {
            start: operation.start as i64,
            end: known.map_or(NEVER, |end| end as i64),
            op: RecordedCall {
                function: operation.f.as_str(),
                arguments: &self.arguments,
                results: &self.results,
            },
        }
    }
}

/// Describes the operation that cannot be linearized. `kept` has the operation of each call, apart from that of an initial value.
fn witness(history: &History, prefix: &Prefix<'_>, kept: &[u32]) -> Witness {
    let (all, data_type) = (history.operations(), prefix.data_type);
    let number = |call: usize| Some(kept[call.checked_sub(prefix.calls.len() - kept.len())?]);
    let numbers = |calls: &[usize]| Vec::from_iter(calls.iter().copied().filter_map(number));
    let accused = number(prefix.accused).expect("an initial value contradicts nothing");
    let operation = &all[accused as usize];
    let (sentence, mut selection) = if data_type == "mutex" {
        let process = |call| number(call).map(|number| all[number as usize].process);
        let selection = mutex::select(prefix, |one, other| process(one) == process(other));
        (mutex_sentence(history, &numbers(&selection.shown), accused), selection)
    } else {
        let (argument, selection) = prefix.prove();
        let reason = argument.reason.unwrap_or_else(|| {
            let range = (data_type == "counter").then(|| counter::within_range(prefix));
            format!(
                "{}{}; no linearization of the operations on this {data_type} allows that",
                range.unwrap_or_default(),
                contradictions(history, operation, &numbers(&argument.core), data_type)
            )
        });
        let who = history.node(operation).unwrap_or("the store");
        let (what, when) = (operand(history, operation, data_type), prefix.ended(prefix.accused));
        (format!("{who} returned {what} at {when}{reason}"), selection)
    };
    selection.shown.sort_unstable();
    let shown = numbers(&selection.shown).into_iter();
    Witness {
        key: history.key(operation.key).to_owned(),
        sentence: sentence + selection.omission,
        operations: shown.map(|number| history.both_ends(number as usize)).collect(),
    }
}

/// The result of a read or the argument of a change, for a message.
fn operand(history: &History, operation: &Operation, data_type: &str) -> String {
    match (operation.f, data_type) {
        (Function::Read, "text") => text_end(history, operation.result),
        (Function::Read, _) => display_result(history, operation),
        (_, "text") => text_end(history, operation.argument),
        _ => display_value(history.value(operation.argument)),
    }
}

/// Describes the operations that contradict another one and had completed before it did.
fn contradictions(history: &History, operation: &Operation, others: &[u32], data_type: &str) -> String {
    let ended = others.iter().filter_map(|number| {
        let other = &history.operations()[*number as usize];
        let ended = |end: &Nanos| other.outcome == EventKind::Ok && Some(*end) <= operation.end();
        let end = other.end().filter(ended)?;
        let what = match other.f {
            Function::Read => format!("{} had been returned", operand(history, other, data_type)),
            f => format!("{} of {} had been acknowledged", f.as_str(), operand(history, other, data_type)),
        };
        Some(format!("{what} at {}", display_time(history, end)))
    });
    let ended: Vec<String> = ended.collect();
    match &ended[..] {
        [] => String::new(),
        ended => format!(", although {}", ended.join(", and ")),
    }
}

/// The end of a text for a message, since texts often start alike.
fn text_end(history: &History, value: ValueId) -> String {
    const CHARS_MAX: usize = 24;
    if history.is_literal(value) {
        return display_value(history.value(value));
    }
    let text = history.characters(value).unwrap_or_default();
    match text.char_indices().rev().nth(CHARS_MAX) {
        Some((start, _)) => format!("\"…{}\"", &text[start..]),
        None => format!("\"{text}\""),
    }
}

/// Describes a mutex that was acquired while another process held it, or released by a process that did not hold it.
fn mutex_sentence(history: &History, operations: &[u32], number: u32) -> String {
    let all = history.operations();
    let operation = &all[number as usize];
    let end = |one: &Operation| one.end().filter(|_| one.outcome == EventKind::Ok);
    let over = |one: &u32| *one != number && end(&all[*one as usize]) <= end(operation);
    let known = operations.iter().copied().filter(|one| end(&all[*one as usize]).is_some());
    let known: Vec<u32> = known.filter(over).collect();
    // The holder is the last process that acquired the mutex and has not released it since.
    let released = |granted: &Operation| {
        let mut later = known.iter().map(|one| &all[*one as usize]);
        later.any(|one| {
            one.f == Function::Release && one.process == granted.process && one.start >= granted.start
        })
    };
    let holder = known
        .iter()
        .copied()
        .filter(|one| all[*one as usize].f == Function::Acquire && !released(&all[*one as usize]))
        .max_by_key(|one| end(&all[*one as usize]));
    let who = history.node(operation).unwrap_or("the store");
    let when = display_time(history, operation.end().unwrap_or(operation.start));
    let process = operation.process;
    let what = match operation.f {
        Function::Acquire => format!("{who} granted the lock to process {process} at {when}"),
        _ => format!("{who} released the lock for process {process} at {when}"),
    };
    let why = match holder.map(|holder| &all[holder as usize]) {
        Some(holder) => format!(
            "although process {} had held it since {}",
            holder.process,
            display_time(history, holder.end().unwrap_or(holder.start))
        ),
        None if operation.f == Function::Release => String::from("which cannot have held it"),
        None => String::from("although it cannot have been free"),
    };
    format!("{what}, {why}")
}
