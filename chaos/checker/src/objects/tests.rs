//! Checks the proofs of random violations on every data type other than the register.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use record::{Event, EventKind, Function, Value};
use testkit::{rounds, seed};

use crate::differential::{assert_accuses_the_first, assert_holds_alone, event, witness_of};
use crate::proof::OPERATIONS_MAX;

/// The operations of a store that now and then loses, repeats or reorders a change.
fn random_history(rng: &mut ChaCha8Rng, data_type: &str, count: u64, has_ties: bool) -> Vec<Event> {
    let (repeats, reach) = (rng.random_bool(0.4), rng.random_range(1..8));
    let (mut state, mut events) = (Vec::<String>::new(), Vec::new());
    for process in 0..count {
        let is_faulty = rng.random_ratio(2, count as u32);
        if is_faulty && !state.is_empty() {
            let at = rng.random_range(0..state.len());
            match rng.random_range(0..3) {
                0 => state.push(state[at].clone()),
                1 => state.swap(0, at),
                _ => drop(state.remove(at)),
            }
        }
        let element = match data_type {
            "counter" => rng.random_range(-i32::from(repeats)..3).to_string(),
            _ if repeats => rng.random_range(10..13).to_string(),
            _ => (10 + process).to_string(),
        };
        let f = match (data_type, rng.random_range(0..10)) {
            ("mutex", _) if state.is_empty() != is_faulty => Function::Acquire,
            ("mutex", _) => Function::Release,
            (_, 0..4) => Function::Read,
            ("set", 4 | 5) if repeats => Function::Delete,
            ("text", 4) => Function::Write,
            ("set" | "counter", _) => Function::Add,
            _ => Function::Append,
        };
        match f {
            Function::Read => {}
            Function::Release => state.clear(),
            Function::Delete => state.retain(|one| *one != element),
            Function::Write => state = vec![element.clone()],
            _ => state.push(element.clone()),
        }
        let time = |tick: u64| 100 * tick + if has_ties { 0 } else { process };
        let has_argument = f != Function::Read && data_type != "mutex";
        let argument = if has_argument { Value::One(element) } else { Value::Absent };
        let mut event = event(process, f, argument, time(2 * process + 10 - rng.random_range(0..reach)));
        events.push(event.clone());
        event.time = time(2 * process + 11 + rng.random_range(0..reach));
        event.kind = if rng.random_bool(0.1) { EventKind::Info } else { EventKind::Ok };
        if f == Function::Read {
            event.value = match data_type {
                "counter" => {
                    Value::One(state.iter().map(|one| one.parse::<i32>().unwrap()).sum::<i32>().to_string())
                }
                "text" => Value::One(state.concat()),
                _ => Value::List(state.clone()),
            };
        }
        events.push(event);
    }
    events
}

#[test]
fn proofs_hold_alone_for_every_data_type() {
    let mut rng = ChaCha8Rng::seed_from_u64(seed());
    for data_type in crate::DATA_TYPES.iter().filter(|name| **name != "register") {
        let (mut complete, mut partial) = (0, 0);
        for round in 0..rounds(600) {
            let (count, has_ties) = (if round % 10 == 0 { 50 } else { 10 }, round % 3 == 0);
            let events = random_history(&mut rng, data_type, count, has_ties);
            let Some(witness) = witness_of(&events, data_type) else {
                continue;
            };
            assert!(witness.operations.len() <= OPERATIONS_MAX);
            if witness.sentence.ends_with(" listed") {
                assert!(count > OPERATIONS_MAX as u64, "{}", witness.sentence);
                partial += 1;
                continue;
            }
            complete += 1;
            assert_holds_alone(&witness, &events, data_type);
            if !has_ties {
                assert_accuses_the_first(&witness, &events, data_type);
            }
            // The changes that were left out must not explain the result, whether or not they took effect.
            if count == 10 && *data_type != "mutex" {
                let is_shown =
                    |event: &Event| witness.operations.iter().any(|(one, _)| one.process == event.process);
                let mut doubted = events.clone();
                doubted.retain(|event| event.kind == EventKind::Invoke || is_shown(event));
                assert!(witness_of(&doubted, data_type).is_some(), "{witness:?}");
            }
        }
        println!("{data_type}: {complete} complete proofs, {partial} partial ones");
        assert!(complete >= rounds(600) / 30, "too few violations on a {data_type}");
    }
}
