//! The check `linearizable`.
//!
//! Each key is checked by itself: a history is linearizable if and only if its part on every key is (Herlihy and Wing 1990).

use std::thread;

use record::format::count;
use record::{Check, CheckName, CheckStatus, EventKind, Witness};

use super::budget::Budget;
use super::general::{self, SearchResult};
use super::register::{ABSENT, NEVER, Op, OperationsByKey, Register, ValueNumbers};
use super::unique::{self, Ambiguous};
use super::witness::Explainer;
use super::zones;
use super::{earliest, models, objects};
use crate::history::History;

/// The result for one key.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum KeyResult {
    /// A linearization exists, by the exact algorithm or by search.
    Linearizable { searched: bool },
    /// No linearization exists.
    NotLinearizable(Box<Witness>),
    /// Undecided, for this reason.
    Unknown(String),
}

/// The check `linearizable`.
pub(super) fn check(history: &History, parameters: Parameters<'_>) -> Check {
    let operations = history.operations();
    let ended = |outcome| operations.iter().filter(|one| one.outcome == outcome).count();
    let checked = format!(
        "{} on {}, {} of unknown outcome",
        count(operations.len(), "operation"),
        count(history.keys(), "key"),
        ended(EventKind::Info)
    );
    let results = check_keys(history, parameters);
    let (status, found, witness) = summary(history, &results, ended(EventKind::Ok) > 0);
    Check { witness, ..CheckName::Linearizable.check(status, format!("{checked}: {found}")) }
}

fn summary(
    history: &History,
    results: &[KeyResult],
    was_anything_answered: bool,
) -> (CheckStatus, String, Option<Witness>) {
    let broken = results.iter().filter_map(|result| match result {
        KeyResult::NotLinearizable(witness) => Some(witness.as_ref()),
        _ => None,
    });
    if let Some(first) = broken.clone().min_by_key(|witness| complete_at(witness)) {
        let keys = count(broken.count(), "key");
        let found = match first.key.as_str() {
            // A history of a single object has no key.
            "" => format!("not linearizable: {}", first.sentence),
            key => format!("not linearizable on {keys}, first on {key}: {}", first.sentence),
        };
        return (CheckStatus::Violation, found, Some(first.clone()));
    }
    if let Some((key, reason)) = first_undecided(history, results) {
        return (
            CheckStatus::Inconclusive,
            match key {
                "" => format!("undecided: {reason}"),
                key => format!("undecided on {key}: {reason}"),
            },
            None,
        );
    }
    if !was_anything_answered {
        return (CheckStatus::Inconclusive, String::from("no operation succeeded"), None);
    }
    let searched = |result: &&KeyResult| matches!(result, KeyResult::Linearizable { searched: true });
    let how = match results.iter().filter(searched).count() {
        0 => String::new(),
        keys => format!(" (found by search on {})", count(keys, "key")),
    };
    (CheckStatus::Pass, format!("linearizable{how}"), None)
}

fn first_undecided<'a>(history: &'a History, results: &'a [KeyResult]) -> Option<(&'a str, &'a str)> {
    (0..).zip(results).find_map(|(key, result)| match result {
        KeyResult::Unknown(reason) => Some((history.key(key), reason.as_str())),
        _ => None,
    })
}

/// The time of the last event of a witness.
fn complete_at(witness: &Witness) -> (u64, &str) {
    let ends = witness.operations.iter().map(|(began, ended)| ended.as_ref().unwrap_or(began).time);
    (ends.max().unwrap_or(0), &witness.key)
}

/// What the checks of all keys have in common.
#[derive(Debug, Clone, Copy)]
pub(super) struct Parameters<'a> {
    pub(super) data_type: &'a str,
    /// The initial value of every key; `None` if keys are initially absent.
    pub(super) initial: Option<&'a str>,
    /// The maximum number of search steps for one key.
    pub(super) budget: usize,
}

/// Checks all keys in parallel. The results do not depend on the number of threads.
pub(super) fn check_keys(history: &History, parameters: Parameters<'_>) -> Vec<KeyResult> {
    let keys = OperationsByKey::new(history);
    let workers = thread::available_parallelism().map_or(1, |count| count.get()).min(keys.keys()).max(1);
    let budget = Budget::new(parameters.budget);
    let work = || {
        let mut results = Vec::new();
        let mut numbers = ValueNumbers::new(history, parameters.initial);
        let mut taken = 0;
        loop {
            let (key, taken_before) = budget.next_key(taken);
            if key >= keys.keys() {
                return results;
            }
            let operations = keys.of(key);
            let parameters =
                Parameters { budget: budget.allowed(operations.len(), taken_before), ..parameters };
            let check_one = || match parameters.data_type {
                "register" => {
                    let register = Register::new(history, operations, &mut numbers);
                    check_key(history, key, &register, parameters)
                }
                _ => objects::check_key(history, operations, parameters),
            };
            let (mut result, steps) = general::steps_of(check_one);
            if let KeyResult::NotLinearizable(witness) = &mut result {
                witness.sentence += &history.type_hint(witness, operations, parameters.initial);
            }
            taken = Budget::counted(operations.len(), steps);
            results.push((key, result, taken));
        }
    };
    let mut results: Vec<(usize, KeyResult, usize)> = thread::scope(|scope| {
        let threads: Vec<_> = (1..workers).map(|_| scope.spawn(work)).collect();
        let mut results = work();
        for thread in threads {
            results.extend(thread.join().expect("checking a key does not panic"));
        }
        results
    });
    results.sort_by_key(|(key, ..)| *key);
    let mut taken_before: usize = 0;
    let within = results.into_iter().map(|(_, result, taken)| {
        let is_spent = budget.is_spent(taken_before);
        taken_before = taken_before.saturating_add(taken);
        // This search started before earlier ones had finished, and took steps that were not left.
        if is_spent && (taken > 0 || matches!(result, KeyResult::Unknown(_))) {
            KeyResult::Unknown(format!("the searches on earlier keys spent the budget; {RAISE_BUDGET}"))
        } else {
            result
        }
    });
    within.collect()
}

/// What to do when a search gave up.
pub(super) const RAISE_BUDGET: &str =
    "try again with a larger `Options::search_budget`, or `chaos check` with a larger --budget";

fn check_key(history: &History, key: usize, register: &Register, parameters: Parameters<'_>) -> KeyResult {
    let explainer = Explainer { history, key: history.key(key as u32), register };
    let never_written = unwritten(register);
    let broken = |mut witness: Witness| {
        if let Some(seen_by) =
            never_written.or_else(|| early_observer(register)).filter(|_| parameters.initial.is_none())
        {
            witness.sentence += &explainer.initial_value_hint(seen_by);
        }
        KeyResult::NotLinearizable(Box::new(witness))
    };
    if let Some(seen_by) = never_written {
        return broken(explainer.unwritten(seen_by));
    }
    let why_searched = match unique::unique_writes(register) {
        Ok(writes) => match zones::check(&writes) {
            Ok(()) => return KeyResult::Linearizable { searched: false },
            Err(contradiction) if !writes.by_index => {
                return broken(explainer.contradiction(&earliest::contradiction(&writes, contradiction)));
            }
            // The deletes were distinguished by the indexes in the responses. The violation may come from wrong indexes alone, which
            // the check `index_order` reports; here the results must contradict each other without them.
            Err(_) => "no linearization agrees with the indexes in the responses",
        },
        Err(Ambiguous::Repeated) => "a value was written twice",
        Err(Ambiguous::Unreported) => {
            // Failed compare-and-swaps change nothing, so the other operations must be linearizable without them. That needs no search, and
            // has a clear proof.
            let others = register.without_mismatches();
            if let Ok(writes) = unique::unique_writes(&others)
                && !writes.by_index
                && let Err(contradiction) = zones::check(&writes)
            {
                let register = &others;
                return broken(
                    Explainer { register, ..explainer }
                        .contradiction(&earliest::contradiction(&writes, contradiction)),
                );
            }
            "a failed compare-and-swap does not report the value that it found"
        }
        Err(Ambiguous::Deletes) => "it is unknown which delete a read saw",
    };
    match search(register, parameters.budget) {
        SearchResult::Linearizable => KeyResult::Linearizable { searched: true },
        SearchResult::NotLinearizable { stuck_at } => broken(explainer.stuck(stuck_at)),
        SearchResult::BudgetSpent => {
            KeyResult::Unknown(format!("{why_searched}, and the search gave up; {RAISE_BUDGET}"))
        }
    }
}

/// Searches for a linearization.
pub(super) fn search(register: &Register, budget: usize) -> SearchResult {
    let calls: Vec<_> = register.ops.iter().map(Op::call).collect();
    models::register::check(&calls, budget)
}

/// The first operation to complete that saw a value before any write of it began, and before the key was known to have another one.
fn early_observer(register: &Register) -> Option<usize> {
    let mut written_from = vec![NEVER; register.values as usize];
    for op in register.ops.iter().rev() {
        if let Some(value) = op.action.written() {
            written_from[value as usize] = op.start;
        }
    }
    let observers = register.ops.iter().enumerate();
    let observers = observers.filter(|(_, op)| !op.is_unknown() && op.action.observed().is_some());
    let first_end = observers.clone().map(|(_, op)| op.end).min()?;
    let early = observers.filter(|(_, op)| {
        let is_unwritten = |value| value != ABSENT && op.end < written_from[value as usize];
        op.start <= first_end && op.action.observed().is_some_and(is_unwritten)
    });
    early.min_by_key(|(_, op)| op.end).map(|(number, _)| number)
}

/// The first operation to complete that saw a value which was never written.
fn unwritten(register: &Register) -> Option<usize> {
    let mut written = vec![false; register.values as usize];
    written[ABSENT as usize] = true;
    for value in register.ops.iter().filter_map(|op| op.action.written()) {
        written[value as usize] = true;
    }
    let is_unwritten =
        |op: &Op| !op.is_unknown() && op.action.observed().is_some_and(|value| !written[value as usize]);
    let unwritten = register.ops.iter().enumerate().filter(|(_, op)| is_unwritten(op));
    unwritten.min_by_key(|(_, op)| op.end).map(|(number, _)| number)
}
