#![allow(clippy::unwrap_used)]

use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use super::*;

#[test]
fn a_further_cluster_needs_idle_processors_and_free_memory() {
    for (own_cores, idle_cores, free_gib, warm, starting, does_fit, why) in [
        (0.4, 1.6, 8, 1, 0, true, "a light cluster"),
        (1.6, 0.4, 8, 4, 0, false, "our clusters take the processors"),
        (0.2, 0.1, 8, 1, 0, false, "other programs take them"),
        (0.2, 1.8, 8, 0, 2, false, "two unknown loads are yet to begin"),
        (0.3, 1.7, 8, 1, 2, true, "two light loads are yet to begin"),
        (0.4, 1.6, 1, 1, 0, false, "no memory would be left"),
    ] {
        let usage = Usage {
            cores: 2.0,
            own_cores,
            idle_cores,
            own_bytes: 1 << 30,
            free_bytes: free_gib << 30,
        };
        assert_eq!(fits(usage, warm, starting), does_fit, "{why}");
    }
}

#[test]
fn a_job_without_a_cluster_is_no_company() {
    let scheduler = Scheduler::new(Jobs::Fixed(3));
    let first = scheduler.admit().unwrap();
    first.begin_run();
    drop(scheduler.admit());
    assert!(!first.had_company());
    scheduler.admit().unwrap().begin_run();
    assert!(first.had_company());
}

#[test]
fn every_run_is_made_and_one_that_is_alone_meets_no_other() {
    const RUNS: usize = 24;
    let [next, running, ended] = [0; 3].map(AtomicUsize::new);
    let job = async |slot: &mut Slot<'_>| {
        let number = next.fetch_add(1, SeqCst);
        if number >= RUNS {
            return ControlFlow::Break(());
        }
        let is_alone = number % 4 >= 2;
        if is_alone {
            slot.be_alone().await;
        }
        slot.begin_run();
        running.fetch_add(1, SeqCst);
        if number < 2 {
            testkit::eventually("two runs at a time", || {
                slot.had_company().then_some(()).ok_or(number)
            });
        }
        sleep(Duration::from_millis(5)).await;
        let with_this = running.fetch_sub(1, SeqCst);
        assert!(!is_alone || (with_this == 1 && !slot.had_company()));
        ended.fetch_add(1, SeqCst);
        ControlFlow::Continue(())
    };
    Scheduler::new(Jobs::Fixed(4))
        .run(&crate::cli::runtime().unwrap(), job)
        .unwrap();
    assert_eq!(ended.into_inner(), RUNS);
}

#[test]
fn latencies_and_the_stores_of_users_are_measured_alone() {
    for (rest, by_default, with_flag) in [
        ("cluster: { target: etcd }", false, false),
        ("cluster: { target: { command: [mine, '{port}'] } }", true, false),
        ("checks: { latency: { p99: 1s } }", true, true),
    ] {
        let scenario = Scenario::unchecked(&format!("name: a\nduration: 9s\n{rest}")).unwrap();
        let found = [None, Some(Jobs::Auto)].map(|given| needs_to_be_alone(&scenario, given));
        assert_eq!(found, [by_default, with_flag], "{rest}");
    }
}
