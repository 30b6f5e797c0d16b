//! Compares the checkers with each other and with brute force, on small random histories.

mod swaps;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use record::{Event, EventKind, Function, Value, Witness};
use testkit::{rounds, seed};

use crate::history::History;

use super::general::{SearchResult, brute_force};
use super::linearizable::{KeyResult, Parameters, check_keys, search};
use super::register::{Action, NEVER, Op, Register, ValueNumbers};
use super::witness::seconds;
use super::{SEARCH_BUDGET, models, unique, zones};

/// What random histories contain.
#[derive(Clone, Copy, Default)]
struct Shape {
    /// Some values are written more than once.
    repeated: bool,
    deletes: bool,
    /// Deletes and reads return correct indexes.
    indexes: bool,
    /// Many times are equal.
    ties: bool,
}

fn parameters(budget: usize) -> Parameters<'static> {
    Parameters { data_type: "register", initial: None, budget }
}

fn is_linearizable(ops: &[Op]) -> bool {
    let calls: Vec<_> = ops.iter().map(Op::call).collect();
    brute_force::is_linearizable(&models::register::Register, &calls)
}

/// A few operations of a few processes, with results that are plausible but not always correct.
fn random_history(rng: &mut ChaCha8Rng, shape: Shape) -> Vec<Event> {
    let count = rng.random_range(1..=7);
    let processes = rng.random_range(1..=4u64);
    let unknown = [0.0, 0.2, 0.4][rng.random_range(0..3)];
    let mut time = vec![0u64; processes as usize];
    let mut retired = 0;
    let mut process: Vec<u64> = (0..processes).collect();
    let mut written: Vec<Option<String>> = vec![None];
    let mut deletes: Vec<u64> = Vec::new();
    let mut events = Vec::new();
    for number in 0..count {
        let client = rng.random_range(0..processes) as usize;
        let step = if shape.ties { 3 } else { 1_000_000 };
        let start = time[client] + rng.random_range(0..=step);
        let end = start + rng.random_range(0..=2 * step);
        time[client] = end;
        let fresh =
            if shape.repeated { format!("v{}", rng.random_range(0..3)) } else { format!("v{number}") };
        let old = written[rng.random_range(0..written.len())].clone();
        let (f, asked) = match rng.random_range(0..10) {
            0..4 => (Function::Read, Value::Absent),
            4..7 => (Function::Write, Value::One(fresh.clone())),
            7 if shape.deletes => (Function::Delete, Value::Absent),
            _ => (Function::Cas, Value::Pair(old.clone(), Some(fresh.clone()))),
        };
        let kind = match rng.random_range(0.0..1.0) {
            draw if draw < unknown => EventKind::Info,
            draw if draw > 0.93 => EventKind::Fail,
            _ => EventKind::Ok,
        };
        let mut event = event(process[client], f, asked.clone(), start);
        events.push(event.clone());
        (event.kind, event.time) = (kind, end);
        match (f, kind) {
            (Function::Read, EventKind::Ok) => {
                event.value = old.clone().map_or(Value::Absent, Value::One);
                if shape.indexes && old.is_none() {
                    let known = deletes.len() as u64 + 1;
                    event.index = Some(rng.random_range(0..known));
                }
            }
            (Function::Read, _) => {}
            (Function::Cas, EventKind::Fail) if rng.random_bool(0.7) => {
                event.value = Value::Pair(old.clone(), Some(fresh.clone()));
            }
            (Function::Delete, _) => {
                deletes.push(number);
                event.index = (shape.indexes && kind == EventKind::Ok).then_some(deletes.len() as u64);
            }
            _ => written.push(Some(fresh)),
        }
        if kind == EventKind::Info {
            process[client] = processes + retired;
            retired += 1;
        }
        // Some operations of unknown outcome have no completion.
        if kind != EventKind::Info || rng.random_bool(0.5) {
            events.push(event);
        }
    }
    events
}

pub(crate) fn event(process: u64, f: Function, value: Value, time: u64) -> Event {
    let key = String::from("k");
    let kind = EventKind::Invoke;
    Event::bare(process, kind, f, key, value, time)
}

fn json_lines(events: &[Event]) -> String {
    events.iter().map(|event| serde_json::to_string(event).unwrap() + "\n").collect()
}

/// Whether the operations of the witness prove the violation by themselves. All other reads are removed, and all other writes have
/// an unknown outcome.
fn proves_by_itself(ops: &[Op], history: &History, witness: &Witness) -> bool {
    let named = |op: &Op| {
        let (began, _) = history.both_ends(op.operation as usize);
        witness.operations.iter().any(|(other, _)| *other == began)
    };
    let hidden = |op: &Op| match op.action {
        Action::Read(_) if !named(op) => None,
        _ if named(op) => Some(*op),
        _ => Some(Op { end: NEVER, index: None, ..*op }),
    };
    !is_linearizable(&ops.iter().filter_map(hidden).collect::<Vec<_>>())
}

/// The events of some operations, each in a process of its own.
pub(crate) fn events_of(operations: &[(Event, Option<Event>)]) -> Vec<Event> {
    let mut events = Vec::new();
    for ((invocation, completion), process) in operations.iter().cloned().zip(0..) {
        let both = std::iter::once(invocation).chain(completion);
        events.extend(both.map(|event| Event { process, ..event }));
    }
    events
}

/// The witness of a history of one key, if it is a violation.
pub(crate) fn witness_of(events: &[Event], data_type: &str) -> Option<Witness> {
    let parameters = Parameters { data_type, ..parameters(SEARCH_BUDGET) };
    match check_keys(&History::new(events).unwrap(), parameters).pop()? {
        KeyResult::NotLinearizable(witness) => Some(*witness),
        KeyResult::Linearizable { .. } => None,
        KeyResult::Unknown(reason) => panic!("{reason}"),
    }
}

/// Checks that the read which a sentence accuses is the first operation that went wrong, and that the proof needs it. No two times may
/// be equal.
pub(crate) fn assert_accuses_the_first(witness: &Witness, all: &[Event], data_type: &str) {
    let Some(rest) = witness.sentence.strip_prefix("the store returned ") else {
        return;
    };
    let (_, when) = rest.split_once(" at ").unwrap();
    let ends = witness.operations.iter().filter_map(|(_, end)| end.as_ref());
    let accused = ends.filter(|end| end.f == Function::Read && when.starts_with(&seconds(end.time)));
    let time = accused.map(|end| end.time).min().unwrap();
    for mut events in [events_of(&witness.operations), all.to_vec()] {
        events.retain(|event| event.time < time);
        assert_eq!(witness_of(&events, data_type), None, "{}\n{}", witness.sentence, json_lines(all));
    }
}

/// Checks the operations of a witness alone. They must be a violation, and an unwritten value is the reason only if it was before.
pub(crate) fn assert_holds_alone(witness: &Witness, all: &[Event], data_type: &str) {
    let events = events_of(&witness.operations);
    let context = || format!("{}\n{}of\n{}", witness.sentence, json_lines(&events), json_lines(all));
    let Some(again) = &witness_of(&events, data_type) else {
        panic!("no violation: {}", context());
    };
    for reason in ["never written", "never added", "never appended", "a write that had failed"] {
        let [before, now] = [witness, again].map(|witness| witness.sentence.contains(reason));
        assert!(before || !now, "{}, not {}", again.sentence, context());
    }
}

/// Returns how many histories were linearizable, and how many were not.
fn compare(shape: Shape) -> [usize; 2] {
    let mut rng = ChaCha8Rng::seed_from_u64(seed());
    let mut counts = [0; 2];
    for _ in 0..rounds(4000) {
        let events = random_history(&mut rng, shape);
        let history =
            History::new(&events).unwrap_or_else(|error| panic!("{error}\n{}", json_lines(&events)));
        let all: Vec<u32> = (0..history.operations().len() as u32).collect();
        let register = Register::new(&history, &all, &mut ValueNumbers::new(&history, None));
        let expected = is_linearizable(&register.ops);
        let searched = search(&register, SEARCH_BUDGET);
        assert_ne!(searched, SearchResult::BudgetSpent);
        assert_eq!(
            searched == SearchResult::Linearizable,
            expected,
            "the search is wrong about\n{}",
            json_lines(&events)
        );
        match &check_keys(&history, parameters(SEARCH_BUDGET))[0] {
            KeyResult::Linearizable { searched } => {
                assert!(expected, "missed violation:\n{}", json_lines(&events));
                assert!(shape.repeated || shape.deletes || !searched, "not decided exactly");
            }
            KeyResult::NotLinearizable(witness) => {
                assert!(!expected, "{} is a false alarm:\n{}", witness.sentence, json_lines(&events));
                assert_holds_alone(witness, &events, "register");
                // A value that nobody wrote is reported even if something else went wrong before.
                if !shape.ties && witness.sentence.contains("although") {
                    assert_accuses_the_first(witness, &events, "register");
                }
                if !shape.repeated && !shape.deletes {
                    assert!(
                        proves_by_itself(&register.ops, &history, witness),
                        "{} does not follow from {:#?}\n{}",
                        witness.sentence,
                        witness.operations,
                        json_lines(&events)
                    );
                }
            }
            KeyResult::Unknown(reason) => panic!("{reason}"),
        }
        counts[usize::from(!expected)] += 1;
    }
    println!("{} linearizable, {} not", counts[0], counts[1]);
    counts
}

fn assert_both_kinds(counts: [usize; 2]) {
    let total = counts[0] + counts[1];
    assert!(counts.iter().all(|count| *count > total / 20), "one-sided: {counts:?}");
}

#[test]
fn unique_values_agree_with_brute_force() {
    assert_both_kinds(compare(Shape::default()));
}

#[test]
fn unique_values_with_equal_times_agree_with_brute_force() {
    assert_both_kinds(compare(Shape { ties: true, ..Shape::default() }));
}

#[test]
fn repeated_values_agree_with_brute_force() {
    assert_both_kinds(compare(Shape { repeated: true, ..Shape::default() }));
}

#[test]
fn deletes_agree_with_brute_force() {
    assert_both_kinds(compare(Shape { deletes: true, ..Shape::default() }));
}

#[test]
fn deletes_named_by_any_index_agree_with_brute_force() {
    assert_both_kinds(compare(Shape { deletes: true, indexes: true, ..Shape::default() }));
    assert_both_kinds(compare(Shape { deletes: true, indexes: true, ties: true, ..Shape::default() }));
}

/// A bug in a checker, simulated by changing the operations that the exact checker gets.
type Bug = fn(&[Op]) -> Vec<Op>;

/// Drops writes of unknown outcome and the operations that observed them.
fn ignores_unknown_writes(ops: &[Op]) -> Vec<Op> {
    let unknown: Vec<u32> =
        ops.iter().filter(|op| op.is_unknown()).filter_map(|op| op.action.written()).collect();
    let about_them = |op: &Op| {
        let values = [op.action.observed(), op.action.written()];
        values.into_iter().flatten().any(|value| unknown.contains(&value))
    };
    ops.iter().copied().filter(|op| !about_them(op)).collect()
}

/// Assumes that operations of unknown outcome did not happen.
fn treats_timeouts_as_failures(ops: &[Op]) -> Vec<Op> {
    ops.iter().copied().filter(|op| !op.is_unknown()).collect()
}

/// Orders an operation before another one that was invoked at the very time of its completion.
fn orders_ties(ops: &[Op]) -> Vec<Op> {
    let earlier = |op: &Op| Op {
        start: 2 * op.start,
        end: if op.is_unknown() { NEVER } else { 2 * op.end - 1 },
        ..*op
    };
    ops.iter().map(earlier).collect()
}

#[test]
fn faulty_checkers_are_caught() {
    let bugs: [(&str, Bug); 3] = [
        ("ignores unknown writes", ignores_unknown_writes),
        ("treats timeouts as failures", treats_timeouts_as_failures),
        ("orders ties", orders_ties),
    ];
    let shape = Shape { ties: true, ..Shape::default() };
    let mut rng = ChaCha8Rng::seed_from_u64(seed());
    let mut wrong = [0; 3];
    for _ in 0..5_000 {
        let history = History::new(&random_history(&mut rng, shape)).unwrap();
        let all: Vec<u32> = (0..history.operations().len() as u32).collect();
        let mut register = Register::new(&history, &all, &mut ValueNumbers::new(&history, None));
        let expected = is_linearizable(&register.ops);
        let ops = std::mem::take(&mut register.ops);
        for ((_, bug), wrong) in bugs.iter().zip(&mut wrong) {
            register.ops = bug(&ops);
            let named = unique::unique_writes(&register).expect("every value is written once");
            *wrong += usize::from(zones::check(&named).is_ok() != expected);
        }
    }
    for ((name, _), wrong) in bugs.iter().zip(wrong) {
        assert!(wrong > 0, "no history exposes a checker that {name}");
        println!("a checker that {name} is wrong about {wrong} of 5000 histories");
    }
}

/// An initial value is equivalent to a write of that value before all other operations.
#[test]
fn an_initial_value_is_equivalent_to_a_first_write() {
    let mut rng = ChaCha8Rng::seed_from_u64(seed());
    let mut broken = 0;
    for round in 0..6000 {
        let shape =
            Shape { repeated: round % 2 == 0, deletes: round % 3 == 0, indexes: round % 4 < 2, ties: false };
        let mut events = random_history(&mut rng, shape);
        for event in &mut events {
            event.time += 10;
            // The history was drawn for keys that are initially absent, so half of the reads of nothing return the initial value instead.
            if event.f == Function::Read && event.kind == EventKind::Ok && rng.random_bool(0.5) {
                event.value = match &event.value {
                    Value::Absent => Value::One("v0".into()),
                    other => other.clone(),
                };
            }
        }
        let history = History::new(&events).unwrap();
        let initial = Parameters { initial: Some("v0"), ..parameters(SEARCH_BUDGET) };
        let found = matches!(check_keys(&history, initial)[0], KeyResult::Linearizable { .. });

        let mut first = [0, 1].map(|time| event(u64::MAX, Function::Write, Value::One("v0".into()), time));
        first[1].kind = EventKind::Ok;
        // A key with an initial value that is never deleted always exists, so the checker ignores reads of nothing.
        let mut changed = events.clone();
        if events.iter().all(|event| event.f != Function::Delete) {
            let reads = changed.iter_mut().filter(|event| event.f == Function::Read);
            let blind = reads.filter(|event| event.kind == EventKind::Ok && event.value == Value::Absent);
            blind.for_each(|event| event.kind = EventKind::Fail);
        }
        let written = History::new(&[&first, &changed[..]].concat()).unwrap();
        let expected =
            matches!(check_keys(&written, parameters(SEARCH_BUDGET))[0], KeyResult::Linearizable { .. });
        assert_eq!(found, expected, "{}", json_lines(&events));
        broken += usize::from(!expected);
    }
    assert!((600..5400).contains(&broken), "{broken} of 6000 are broken");
}

/// Counters with an impossible read, which need a long search because any subset of the adds may have taken effect, and one easy
/// counter at the end.
#[test]
fn all_keys_together_have_a_budget() {
    let mut events = Vec::new();
    for key in 0..40u64 {
        let additions = if key == 39 { 1 } else { 12 };
        let all = (0..additions).map(|number| (Function::Add, Value::One((1u64 << number).to_string())));
        for (number, (f, value)) in (0..).zip(all.chain([(Function::Read, Value::Absent)])) {
            let mut event = event(100 * key + number, f, value, number);
            event.key = format!("k{key}");
            events.push(event.clone());
            if f == Function::Read {
                let seen = if additions == 1 { "1" } else { "-1" };
                event.value = Value::One(seen.into());
                (event.kind, event.time) = (EventKind::Ok, 100);
                events.push(event);
            }
        }
    }
    let history = History::new(&events).unwrap();
    let check = |budget| {
        let parameters = Parameters { data_type: "counter", ..parameters(budget) };
        let letter = |result: &KeyResult| match result {
            KeyResult::Unknown(reason) if reason.contains("earlier keys") => 'n',
            KeyResult::Unknown(_) => 'u',
            KeyResult::Linearizable { .. } => 'h',
            KeyResult::NotLinearizable(_) => 'b',
        };
        check_keys(&history, parameters).iter().map(letter).collect::<String>()
    };
    // Each key has 13 operations, so 1300 of its 2600 steps do not count, and 20 keys spend the shared budget of 10 keys.
    for _ in 0..20 {
        assert_eq!(check(2600), format!("{}{}h", "u".repeat(20), "n".repeat(19)));
    }
    assert_eq!(check(SEARCH_BUDGET), format!("{}h", "b".repeat(39)));
}

#[test]
fn a_spent_budget_is_reported() {
    let mut events = Vec::new();
    for process in 0..30u64 {
        events.push(event(process, Function::Write, Value::One(format!("v{}", process % 3)), process));
    }
    for process in 0..30u64 {
        let mut end = event(process, Function::Write, Value::One(format!("v{}", process % 3)), 100 + process);
        end.kind = EventKind::Ok;
        events.push(end);
    }
    let history = History::new(&events).unwrap();
    assert!(matches!(check_keys(&history, parameters(1))[0], KeyResult::Unknown(_)));
}
