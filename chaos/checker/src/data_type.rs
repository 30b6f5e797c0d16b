//! The data type of the keys in a history: registers, lists, texts, sets, counters or mutexes.
//!
//! The caller sets the data type, or it is inferred from the functions and results in the history. If it does not support an
//! operation in the history, the history is rejected.

use record::{EventKind, Function};

use super::models;
use super::witness::{display_result, display_time, display_value};
use crate::history::{ABSENT, History, Operation};

/// Why a history does not fit a data type.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TypeMismatch {
    /// There is no such data type.
    #[error("unknown data type {name}; expected one of {}", models::NAMES.join(", "))]
    Unknown {
        /// The name that was given.
        name: String,
    },
    /// The data type does not support an operation.
    #[error("{operation} does not fit a {data_type}: {why}{}", if *given { "" } else { WAS_INFERRED })]
    Operation {
        /// A description of the operation, with its place in the history.
        operation: String,
        /// The data type.
        data_type: &'static str,
        /// The operations or values that the data type supports.
        why: &'static str,
        /// Whether the data type was given and not inferred.
        given: bool,
    },
}

const WAS_INFERRED: &str = ". The data type was inferred from the history; --model sets another one";

/// The data type of all keys: `name`, or inferred from the history. Fails if it does not support every operation.
pub fn data_type(history: &History, name: Option<&str>) -> Result<&'static str, TypeMismatch> {
    let data_type = match name {
        None => infer(history),
        Some(name) => {
            let known = models::NAMES.iter().find(|known| **known == name);
            known.copied().ok_or_else(|| TypeMismatch::Unknown { name: name.to_owned() })?
        }
    };
    let mismatch = |(number, operation)| {
        Some(TypeMismatch::Operation {
            why: why_unsupported(history, operation, data_type)?,
            operation: describe(history, number, operation),
            data_type,
            given: name.is_some(),
        })
    };
    match (1..).zip(history.operations()).find_map(mismatch) {
        Some(mismatch) => Err(mismatch),
        None => Ok(data_type),
    }
}

/// The properties of a history from which the data type is inferred.
#[derive(Default)]
struct Usage {
    appends: bool,
    adds: bool,
    /// Writes, swaps or deletes.
    others: bool,
    swaps: bool,
    /// Reads that returned a list.
    lists: bool,
    /// Reads that returned a single value.
    values: bool,
    /// Reads that returned a single value other than 0.
    not_zero: bool,
}

fn infer(history: &History) -> &'static str {
    let mut usage = Usage::default();
    for operation in history.operations() {
        match operation.f {
            Function::Acquire | Function::Release => return "mutex",
            Function::Append => usage.appends = true,
            Function::Add => usage.adds = true,
            Function::Write | Function::Delete => usage.others = true,
            Function::Cas => (usage.others, usage.swaps) = (true, true),
            Function::Read if operation.outcome != EventKind::Ok => {}
            Function::Read if operation.is_list => usage.lists = true,
            Function::Read => {
                let result = history.value(operation.result);
                usage.values |= result.is_some();
                usage.not_zero |= result.is_some_and(|result| result != "0");
            }
        }
    }
    let only_reads = !usage.appends && !usage.adds && !usage.others;
    match usage {
        // An absent set reads as absent, but a counter always has a value after an add.
        Usage { adds: true, values: true, lists: false, .. } => "counter",
        Usage { adds: true, .. } => "set",
        Usage { lists: true, .. } => "list",
        // In porcupine's model, keys start as an empty text. It has no compare-and-swap.
        _ if !usage.swaps && history.begins_with_empty_texts() => "text",
        Usage { appends: true, values, others, .. } => {
            if values || others {
                "text"
            } else {
                "list"
            }
        }
        // Registers are initially absent, not 0.
        Usage { values: true, not_zero: false, .. } if only_reads => "counter",
        _ => "register",
    }
}

/// Why the data type does not support an operation; `None` if it does.
fn why_unsupported(history: &History, operation: &Operation, data_type: &str) -> Option<&'static str> {
    use Function::{Acquire, Add, Append, Cas, Delete, Read, Release, Write};
    let (functions, why): (&[Function], _) = match data_type {
        "register" => (&[Read, Write, Cas, Delete], "it supports read, write, cas and delete"),
        "list" => (&[Read, Append], "it supports read and append"),
        "text" => (&[Read, Write, Append, Delete], "it supports read, write, append and delete"),
        "set" => (&[Read, Add, Delete], "it supports read, add and delete"),
        "counter" => (&[Read, Add], "it supports read and add"),
        _ => (&[Acquire, Release], "it supports acquire and release"),
    };
    if !functions.contains(&operation.f) {
        return Some(why);
    }
    let has_answer = operation.f == Read && operation.outcome == EventKind::Ok;
    let is_number = |value| history.value(value).is_none_or(|text| text.parse::<i64>().is_ok());
    match data_type {
        "register" | "text" | "counter" if has_answer && operation.is_list => {
            Some("its reads return one value")
        }
        "list" | "set" if has_answer && !operation.is_list && operation.result != ABSENT => {
            Some("its reads return all elements")
        }
        "counter" if has_answer && !is_number(operation.result) => Some("its reads return integers"),
        "counter" if operation.f == Add && !is_number(operation.argument) => Some("it adds integers"),
        "set" if operation.f == Delete && operation.argument == ABSENT => Some("its deletes need an element"),
        _ => None,
    }
}

/// For example `operation 3 (append of x, invoked by process 1 at event 5)`.
fn describe(history: &History, number: usize, operation: &Operation) -> String {
    let argument = history.value(operation.argument);
    let what = match (operation.f, argument) {
        (Function::Read, _) if operation.is_list || operation.outcome == EventKind::Ok => {
            format!("read that returned {}", display_result(history, operation))
        }
        (Function::Cas, _) => format!(
            "cas from {} to {}",
            display_value(argument),
            display_value(history.value(operation.new_value))
        ),
        (f, Some(_)) => format!("{} of {}", f.as_str(), display_value(argument)),
        (f, None) => f.as_str().to_owned(),
    };
    let key = match history.key(operation.key) {
        "" => String::new(),
        key => format!(" on {}", display_value(Some(key))),
    };
    format!(
        "operation {number} ({what}{key}, invoked by process {} at {})",
        operation.process,
        display_time(history, operation.start)
    )
}
