//! The online check of indexes: it finds violations event by event, without false alarms.

use std::collections::HashMap;

use crate::support::{Simulation, simulate};
use checker::{IndexFault, IndexOrder, Options, check_history, outcome};
use rand::seq::IteratorRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use record::{Event, EventKind, Function, Outcome, Value};
use testkit::seed;

/// The first event that contradicts earlier ones.
fn first_fault(events: &[Event]) -> Option<(usize, IndexFault)> {
    let mut order = IndexOrder::default();
    let faults = events.iter().map(|event| order.follow(event).err());
    faults.enumerate().find_map(|(at, fault)| fault.map(|fault| (at, fault)))
}

fn json_lines(events: &[Event]) -> String {
    let line = |event| serde_json::to_string(event).unwrap() + "\n";
    events.iter().map(line).collect()
}

/// The result of only the index check, or only the linearizability check.
fn verdict(events: &[Event], index_order: bool) -> Outcome {
    let options = Options { linearizable: !index_order, index_order, ..Options::default() };
    outcome(&check_history(events, &options))
}

fn any_simulation(rng: &mut ChaCha8Rng) -> Simulation {
    Simulation {
        operations: rng.random_range(1..400),
        clients: rng.random_range(1..30),
        keys: rng.random_range(1..5),
        unknown: [0.0, 0.05, 0.5][rng.random_range(0..3)],
        failed: [0.0, 0.05, 0.3][rng.random_range(0..3)],
        deletes: rng.random_bool(0.3),
        ..Simulation::default()
    }
}

#[test]
fn a_correct_store_passes() {
    let mut rng = ChaCha8Rng::seed_from_u64(seed());
    for _ in 0..3000 {
        let history = simulate(any_simulation(&mut rng), rng.random());
        if let Some((at, fault)) = first_fault(&history.events) {
            panic!("false alarm: {}\n{}", fault.sentence, json_lines(&history.events[..=at]));
        }
    }
}

/// Gives one response the index and value of another.
fn corrupt(events: &mut [Event], rng: &mut ChaCha8Rng) {
    let answered = |event: &Event| event.kind == EventKind::Ok && event.index.is_some();
    let Some(one) = (0..events.len()).filter(|at| answered(&events[*at])).choose(rng) else {
        return;
    };
    let alike = |other: &usize| {
        let (one, other) = (&events[one], &events[*other]);
        let same = one.key == other.key && (one.f == other.f || one.f == Function::Read);
        same && answered(other) && matches!(other.value, Value::One(_)) && other.f != Function::Cas
    };
    let Some(other) = (0..events.len()).filter(alike).choose(rng) else {
        return;
    };
    match events[one].f {
        Function::Read => {
            let answer = (events[other].index, events[other].value.clone());
            (events[one].index, events[one].value) = answer;
        }
        _ => {
            let index = events[one].index;
            events[one].index = std::mem::replace(&mut events[other].index, index);
        }
    }
}

#[test]
fn corrupted_histories_get_the_same_result_online_and_offline_and_those_that_pass_are_linearizable() {
    let mut rng = ChaCha8Rng::seed_from_u64(seed());
    let (mut violations, mut passed) = (0, 0);
    for _ in 0..6000 {
        let simulation = Simulation {
            operations: rng.random_range(2..30),
            clients: rng.random_range(1..8),
            keys: 1,
            // A write of unknown outcome has no index until it is read.
            unknown: 0.0,
            failed: 0.05,
            ..Simulation::default()
        };
        let mut events = simulate(simulation, rng.random()).events;
        for _ in 0..rng.random_range(1..3) {
            corrupt(&mut events, &mut rng);
        }
        let fault = first_fault(&events);
        let after = verdict(&events, true);
        assert_eq!(fault.is_some(), after == Outcome::Violation, "{fault:?}\n{}", json_lines(&events));
        match fault {
            Some(_) => violations += 1,
            None => {
                passed += 1;
                assert_eq!(
                    verdict(&events, false),
                    Outcome::Pass,
                    "missed violation:\n{}",
                    json_lines(&events)
                );
            }
        }
    }
    println!("{violations} violations, {passed} passed");
    assert!(violations > 1000 && passed > 1000, "one-sided: {violations} violations, {passed} passed");
}

/// Parses a history of one key, with one event per nanosecond. `PROCESS w VALUE`, `PROCESS c EXPECTED NEW`, `PROCESS r` and `PROCESS d`
/// invoke operations; `PROCESS ok INDEX [FOUND]`, `PROCESS fail [INDEX FOUND]` and `PROCESS info` complete them. `-` is no value.
fn history(text: &str) -> Vec<Event> {
    let value = |word: &str| (word != "-").then(|| word.to_owned());
    let mut open: HashMap<u64, Event> = HashMap::new();
    let mut events = Vec::new();
    for (step, time) in text.split(',').zip(1..) {
        let words: Vec<&str> = step.split_whitespace().collect();
        let process = words[0].parse().unwrap();
        let begins = |f, value| Event {
            process,
            kind: EventKind::Invoke,
            f,
            key: "k".into(),
            value,
            time,
            index: None,
            node: Some("n2".into()),
            term: None,
            error: None,
        };
        let event = match words[1..] {
            ["w", new] => begins(Function::Write, Value::One(new.into())),
            ["c", expected, new] => begins(Function::Cas, Value::Pair(value(expected), value(new))),
            ["r"] => begins(Function::Read, Value::Absent),
            ["d"] => begins(Function::Delete, Value::Absent),
            [how, ref answer @ ..] => {
                let mut event = open.remove(&process).unwrap();
                event.time = time;
                event.kind = match how {
                    "ok" => EventKind::Ok,
                    "fail" => EventKind::Fail,
                    "info" => EventKind::Info,
                    _ => panic!("{step}"),
                };
                event.index = answer.first().map(|index| index.parse().unwrap());
                if let Some(seen) = answer.get(1) {
                    event.value = match &event.value {
                        Value::Pair(_, new) => Value::Pair(value(seen), new.clone()),
                        _ => value(seen).map_or(Value::Absent, Value::One),
                    };
                }
                event
            }
            _ => panic!("{step}"),
        };
        if event.kind == EventKind::Invoke {
            open.insert(process, event.clone());
        }
        events.push(event);
    }
    events
}

/// Asserts that the last event, and no earlier one, is a violation whose description contains `words`.
#[track_caller]
fn caught_at_the_end(text: &str, words: &str) {
    let events = history(text);
    let (at, fault) = first_fault(&events).unwrap_or_else(|| panic!("missed violation: {text}"));
    assert_eq!(at, events.len() - 1, "too early: {}", fault.sentence);
    assert!(fault.sentence.contains(words), "{}", fault.sentence);
    assert!((1..=2).contains(&fault.operations.len()), "{fault:?}");
}

#[test]
fn every_kind_of_violation_is_caught_at_once() {
    for (text, words) in [
        (
            "1 w a, 1 ok 3, 1 w b, 1 ok 5, 2 r, 2 ok 3 a",
            "n2 returned index 3 at 0.000000006 s and a for a read invoked after index 5",
        ),
        ("1 w a, 1 ok 3, 2 r, 2 ok 0 -", "and absent for a read invoked after index 3"),
        ("1 w a, 1 ok 5, 1 w b, 1 ok 4", "for a write invoked after index 5"),
        ("1 w a, 2 w b, 1 ok 5, 2 ok 5", "which had been returned for another write"),
        ("1 w a, 2 w b, 1 ok 5, 3 r, 3 ok 5 b", "which had been returned with another value"),
        ("1 w a, 2 r, 2 ok 5 a, 3 r, 3 ok 6 a", "the same value had been returned with index 5"),
        ("1 w a, 1 ok 5, 2 r, 2 ok 6 x", "and x, which no client had tried to write"),
        // The value was dropped by then, but the violation is still found.
        (
            "1 w a, 1 ok 5, 1 w b, 1 ok 6, 2 r, 2 ok 7 a",
            "and a, which no client had tried to write, or which had already been overwritten",
        ),
        // An old leader returns a value whose write was invoked after a higher index had been returned.
        ("3 r, 1 w a, 1 ok 5, 2 w b, 3 ok 4 b", "whose write was invoked after index 5"),
        ("1 w a, 2 r, 2 ok 5 a, 1 fail", "a write failed at"),
        ("1 w a, 1 fail, 2 r, 2 ok 5 a", "which no client had tried to write"),
        // Lost updates.
        ("1 w a, 1 ok 3, 1 c a b, 2 c a c, 1 ok 4, 2 ok 5", "that another one had replaced at index 4"),
        ("1 w a, 1 ok 3, 1 c a b, 2 w c, 2 ok 4, 1 ok 5", "of a value that had been overwritten"),
        (
            "1 w a, 1 ok 3, 1 c a b, 2 w c, 1 ok 5, 2 ok 4",
            "between a value and the compare-and-swap at index 5",
        ),
        ("1 c - a, 2 c - b, 1 ok 3, 2 ok 4", "that expected an absent key, but index 3 had a value"),
        ("1 c - a, 2 w b, 1 ok 4, 2 ok 3", "created the key at index 4"),
        ("1 c x a, 1 ok 3", "of a value that had been overwritten or never written"),
        // The compare-and-swap has an unknown outcome, but its value was read.
        (
            "1 w a, 1 ok 3, 1 c a b, 2 c a c, 1 info, 2 ok 4, 3 r, 3 ok 5 b",
            "for a compare-and-swap of a value that had been overwritten",
        ),
    ] {
        caught_at_the_end(text, words);
    }
}

#[test]
fn possible_histories_pass() {
    for text in [
        // Concurrent reads may return either value, in any order of completion.
        "1 w a, 1 ok 3, 2 r, 3 r, 1 w b, 2 ok 4 b, 3 ok 3 a, 1 ok 4",
        // A write of unknown outcome takes effect much later.
        "1 w a, 1 info, 2 w b, 2 ok 5, 3 r, 3 ok 9 a, 3 r, 3 ok 9 a",
        // The same value is written twice.
        "1 w a, 1 ok 3, 1 w a, 1 ok 4, 2 r, 2 ok 4 a",
        // A compare-and-swap observes a write that is still open.
        "1 w a, 2 c a b, 2 ok 5, 1 ok 4",
        // A store that has removed the tombstone of a delete returns no index.
        "1 w a, 1 ok 3, 1 d, 1 ok 4, 2 r, 2 ok 0 -, 1 c - a, 1 ok 9",
        "1 w a, 1 ok 3, 1 c x b, 1 fail 3 a, 2 r, 2 ok 3 a",
    ] {
        let fault = first_fault(&history(text));
        assert_eq!(fault, None, "{text}");
    }
}

#[test]
fn memory_does_not_grow_with_the_history() {
    let simulation = |operations| Simulation {
        operations,
        clients: 20,
        keys: 4,
        unknown: 0.0,
        failed: 0.05,
        deletes: true,
        ..Simulation::default()
    };
    let most = |operations| {
        let mut order = IndexOrder::default();
        let events = simulate(simulation(operations), 1).events;
        let remembered = events.iter().map(|event| {
            order.follow(event).unwrap();
            order.remembered()
        });
        remembered.max().unwrap()
    };
    let (short, long) = (most(1000), most(50_000));
    assert!(long < 2 * short, "{short} entries in memory after 1000 operations, {long} after 50 000");
}
