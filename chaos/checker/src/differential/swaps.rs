//! Proofs of violations among chains and cycles of compare-and-swaps.

use super::*;

#[test]
fn a_proof_ends_with_the_first_swap_of_a_chain_that_went_wrong() {
    let write = |value: &str| (Function::Write, Value::One(value.into()));
    let swap = |from: &str, to: &str| (Function::Cas, Value::Pair(Some(from.into()), Some(to.into())));
    let mut events = Vec::new();
    for (process, ((f, value), start)) in (0..).zip([
        (write("120"), 0),
        (write("136"), 10),
        (swap("120", "142"), 11),
        (swap("142", "178"), 20),
        (swap("178", "210"), 30),
    ]) {
        let invocation = event(process, f, value, start);
        let mut completion = invocation.clone();
        (completion.kind, completion.time) = (EventKind::Ok, start + 5);
        events.extend([invocation, completion]);
    }
    let history = History::new(&events).unwrap();
    let KeyResult::NotLinearizable(witness) = &check_keys(&history, parameters(SEARCH_BUDGET))[0] else {
        panic!("136 was lost");
    };
    let shown = witness.operations.iter().map(|(invocation, _)| invocation.process);
    assert_eq!(Vec::from_iter(shown), [0, 1, 2, 3], "{}", witness.sentence);
}

#[test]
fn swaps_that_change_nothing_are_no_source_in_a_proof() {
    let swap = |from: Option<&str>| Value::Pair(from.map(Into::into), Some("a".into()));
    let done = |event: Event| Event { kind: EventKind::Ok, ..event };
    let events = [
        event(0, Function::Read, Value::Absent, 1),
        done(event(0, Function::Read, Value::One("a".into()), 2)),
        event(1, Function::Cas, swap(Some("a")), 3),
        event(2, Function::Cas, swap(None), 4),
        done(event(2, Function::Cas, swap(None), 5)),
        event(3, Function::Cas, swap(Some("a")), 6),
    ];
    let history = History::new(&events).unwrap();
    let KeyResult::NotLinearizable(witness) = &check_keys(&history, parameters(SEARCH_BUDGET))[0] else {
        panic!("a was read before it was written");
    };
    let shown = witness.operations.iter().map(|(invocation, _)| invocation.process);
    assert_eq!(Vec::from_iter(shown), [0, 2], "{}", witness.sentence);
}

/// Three values and many swaps of unknown outcome, so that these form cycles.
#[test]
fn proofs_hold_alone_among_cycles_of_swaps() {
    let mut rng = ChaCha8Rng::seed_from_u64(seed());
    let mut counts = [0; 2];
    for _ in 0..rounds(4000) {
        let mut events = Vec::new();
        for process in 0..rng.random_range(4..=14) {
            let [old, new] = [(); 2].map(|()| format!("v{}", rng.random_range(0..3)));
            let swap = Value::Pair(Some(old.clone()), Some(new.clone()));
            let (f, asked, kind, answer) = match rng.random_range(0..10) {
                0..2 => (Function::Read, Value::Absent, EventKind::Ok, Some(Value::One(old))),
                2..4 => (Function::Write, Value::One(new), EventKind::Ok, None),
                4 => (Function::Cas, swap, EventKind::Ok, None),
                _ => (Function::Cas, swap, EventKind::Info, None),
            };
            let end = 10 * process + rng.random_range(1..20);
            events.push(event(process, f, asked.clone(), 10 * process));
            events.push(Event { kind, ..event(process, f, answer.unwrap_or(asked), end) });
        }
        let witness = witness_of(&events, "register");
        counts[usize::from(witness.is_some())] += 1;
        if let Some(witness) = witness {
            assert_holds_alone(&witness, &events, "register");
            let again = witness_of(&events_of(&witness.operations), "register").unwrap();
            if again.sentence.contains("form a cycle") {
                for write in events.iter().filter(|event| event.f == Function::Write) {
                    let in_cycle =
                        matches!(&write.value, Value::One(value) if again.sentence.contains(value));
                    assert!(!in_cycle, "{}\n{}", again.sentence, json_lines(&events));
                }
            }
        }
    }
    assert_both_kinds(counts);
}
