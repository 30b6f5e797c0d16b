//! Checks the operations on one key with the model of its data type: list, text, set, counter or mutex.

use record::{EventKind, Function, Nanos, Witness};

use super::general::{Call, NEVER, SearchResult};
use super::linearizable::{KeyResult, Parameters, RAISE_BUDGET};
use super::models::{self, RecordedCall};
use super::witness::{display_result, display_time, display_value};
use crate::history::{ABSENT, History, NOT_REPORTED, Operation, ValueId};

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
    let values: Vec<_> = kept
        .iter()
        .map(|number| CallValues::new(history, &all[*number as usize], &operand))
        .collect();
    let calls = kept.iter().zip(&values);
    let calls = calls.map(|(number, values)| values.call(&all[*number as usize]));
    // The initial value of a counter becomes an add before all other calls.
    let initial = parameters.initial.map(|initial| [Some(initial)]);
    let first = initial.iter().map(|initial| Call {
        start: -2,
        end: -1,
        op: RecordedCall {
            function: Function::Add.as_str(),
            arguments: initial,
            results: &[],
        },
    });
    let calls: Vec<_> = first.chain(calls).collect();
    match models::check(parameters.data_type, &calls, parameters.budget) {
        Ok(SearchResult::Linearizable) => KeyResult::Linearizable {
            searched: !models::is_exact(parameters.data_type, &calls),
        },
        Ok(SearchResult::NotLinearizable { stuck_at }) => {
            let conflict = models::conflict(parameters.data_type, &calls, stuck_at).into_iter();
            let conflict: Vec<u32> = conflict
                .filter_map(|call| call.checked_sub(calls.len() - kept.len()))
                .map(|call| kept[call])
                .collect();
            KeyResult::NotLinearizable(Box::new(match parameters.data_type {
                "mutex" => mutex_witness(history, operations, conflict[0]),
                data_type => witness(history, &conflict, data_type),
            }))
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

/// Describes an operation that cannot be linearized, with others that contradict it.
fn witness(history: &History, conflict: &[u32], data_type: &str) -> Witness {
    let operation = &history.operations()[conflict[0] as usize];
    let who = history.node(operation).unwrap_or("the store");
    let when = display_time(history, operation.end().unwrap_or(operation.start));
    let what = match operation.result {
        NOT_REPORTED => format!(
            "acknowledged {} of {}",
            operation.f.as_str(),
            display_value(history.value(operation.argument))
        ),
        seen if data_type == "text" => format!("returned {}", text_end(history, seen)),
        _ => format!("returned {}", display_result(history, operation)),
    };
    let contradictions = contradictions(history, operation, &conflict[1..]);
    Witness {
        key: history.key(operation.key).to_owned(),
        sentence: format!(
            "{who} {what} at {when}{contradictions}; no linearization of the operations on this {data_type} allows that"
        ),
        operations: conflict
            .iter()
            .map(|number| history.both_ends(*number as usize))
            .collect(),
    }
}

/// Describes the operations that contradict another one and had completed before it did.
fn contradictions(history: &History, operation: &Operation, others: &[u32]) -> String {
    let ended = others.iter().filter_map(|number| {
        let other = &history.operations()[*number as usize];
        let ended = |end: &Nanos| other.outcome == EventKind::Ok && Some(*end) <= operation.end();
        let end = other.end().filter(ended)?;
        let what = match other.f {
            Function::Read => format!("{} had been returned", text_end(history, other.result)),
            f => format!(
                "{} of {} had been acknowledged",
                f.as_str(),
                text_end(history, other.argument)
            ),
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
fn mutex_witness(history: &History, operations: &[u32], number: u32) -> Witness {
    let all = history.operations();
    let operation = &all[number as usize];
    let end = |one: &Operation| one.end().filter(|_| one.outcome == EventKind::Ok);
    let over = |one: &u32| *one != number && end(&all[*one as usize]) <= end(operation);
    let known = operations
        .iter()
        .copied()
        .filter(|one| end(&all[*one as usize]).is_some());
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
    let shown = holder.into_iter().chain([number]);
    Witness {
        key: history.key(operation.key).to_owned(),
        sentence: format!("{what}, {why}"),
        operations: shown.map(|number| history.both_ends(number as usize)).collect(),
    }
}
