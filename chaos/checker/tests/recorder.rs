//! Histories recorded in memory, with each way to end an operation.

use std::sync::Mutex;
use std::thread;

use checker::history::{Client, Recorder};
use checker::{CheckStatus, check_linearizable};

/// Checks a history of two clients.
#[track_caller]
fn expect(status: CheckStatus, words: &str, run: impl FnOnce(&mut Client, &mut Client)) {
    let recorder = Recorder::new();
    run(&mut recorder.client(), &mut recorder.client());
    let check = check_linearizable(&recorder.history());
    assert!(check.status == status && check.detail.contains(words), "{check:?}");
}

#[test]
fn a_write_without_a_response_may_take_effect_late_or_never() {
    expect(CheckStatus::Pass, "1 of unknown outcome", |a, b| {
        drop(a.write("x", 1));
        b.read("x").ok(None::<u32>);
        // The client continues, although its first operation may still take effect.
        a.write("x", 2).ok();
        b.read("x").ok(Some(2));
        b.read("x").ok(Some(1));
    });
    expect(CheckStatus::Violation, "returned 2", |a, b| {
        drop(a.write("x", 1));
        a.write("x", 2).ok();
        b.read("x").ok(Some(1));
        b.read("x").ok(Some(2));
    });
}

#[test]
fn a_failed_write_is_never_read() {
    expect(CheckStatus::Violation, "the value of a write that had failed", |a, b| {
        a.write("x", 1).fail();
        b.read("x").ok(Some(1));
    });
}

#[test]
fn a_mismatch_is_a_read_of_the_found_value() {
    for (found, status) in [(1, CheckStatus::Pass), (5, CheckStatus::Violation)] {
        expect(status, "", |a, b| {
            a.compare_and_swap("x", None::<u32>, 1).ok();
            b.compare_and_swap("x", Some(7), 8).mismatch(Some(found));
            b.compare_and_swap("x", Some(7), 8).fail();
            a.delete("x").ok();
            b.read("x").ok(None::<u32>);
        });
    }
}

#[test]
fn every_data_type_can_be_recorded() {
    for (last, status) in [(2, CheckStatus::Pass), (3, CheckStatus::Violation)] {
        expect(status, "", |a, b| {
            a.append("list", 1).ok();
            b.append("list", 2).ok();
            a.read("list").ok_elements([1, last]);
        });
        expect(status, "", |a, b| {
            a.add("set", 2).ok();
            b.add("set", 1).ok();
            b.read("set").ok_elements([last, 1]);
        });
        expect(status, "", |a, b| {
            a.add("counter", 5).ok();
            b.add("counter", -3).ok();
            a.read("counter").ok(Some(last));
        });
    }
    expect(CheckStatus::Violation, "although process 0 had held it", |a, b| {
        a.acquire("lock").ok();
        a.release("lock").ok();
        a.acquire("lock").ok();
        b.acquire("lock").ok();
    });
}

/// A history that is taken during the load has every write that a read in it observed.
#[test]
fn a_history_can_be_taken_at_any_time() {
    let (store, recorder) = (Mutex::new(None), Recorder::new());
    thread::scope(|scope| {
        let clients: Vec<_> = (0..4)
            .map(|number| {
                let (mut client, store) = (recorder.client(), &store);
                scope.spawn(move || {
                    for value in number * 1000..number * 1000 + 300 {
                        let write = client.write("x", value);
                        *store.lock().unwrap() = Some(value);
                        write.ok();
                        let read = client.read("x");
                        read.ok(*store.lock().unwrap());
                    }
                })
            })
            .collect();
        while clients.iter().any(|client| !client.is_finished()) {
            let check = check_linearizable(&recorder.history());
            assert_ne!(check.status, CheckStatus::Violation, "{}", check.detail);
        }
    });
    let history = recorder.history();
    assert_eq!(history.operations().len(), 2400);
    let check = check_linearizable(&history);
    assert_eq!(check.status, CheckStatus::Pass, "{}", check.detail);
}
