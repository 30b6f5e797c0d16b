use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::SeqCst;

use super::*;

#[test]
fn a_further_cluster_needs_idle_processors_and_free_memory() {
    for (cluster_cores, other_cores, idle_cores, free_gib, loaded, starting, does_fit, why) in [
        (0.4, 0.0, 1.6, 8, 1, 0, true, "a light cluster"),
        (0.4, 0.0, 1.5, 8, 4, 0, false, "our clusters are idle only during an outage"),
        (0.4, 0.0, 0.1, 8, 3, 0, false, "they would take more if they got it"),
        (0.2, 1.4, 0.4, 8, 1, 0, false, "other programs take the processors"),
        (0.8, 0.0, 1.8, 8, 0, 2, false, "two heavy loads are yet to begin"),
        (0.3, 0.0, 1.7, 8, 1, 2, true, "two light loads are yet to begin"),
        (0.4, 0.0, 1.6, 1, 1, 0, false, "no memory would be left"),
    ] {
        let usage = Usage {
            cores: 2.0,
            cluster_cores,
            other_cores,
            idle_cores,
            own_bytes: 1 << 30,
            free_bytes: free_gib << 30,
        };
        assert_eq!(fits(usage, loaded, starting), does_fit, "{why}");
    }
}

#[test]
fn a_job_without_a_cluster_is_no_company() {
    let scheduler = Scheduler::new(Jobs::Fixed(3));
    let first = scheduler.admit().unwrap();
    let has_company = first.begin_run().has_company;
    drop(scheduler.admit());
    assert!(!has_company.load(SeqCst));
    scheduler.admit().unwrap().begin_run();
    assert!(has_company.load(SeqCst));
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
        let has_company = slot.begin_run().has_company;
        running.fetch_add(1, SeqCst);
        if number < 2 {
            testkit::eventually("two runs at a time", || {
                has_company.load(SeqCst).then_some(()).ok_or(number)
            });
        }
        sleep(Duration::from_millis(5)).await;
        let with_this = running.fetch_sub(1, SeqCst);
        assert!(!is_alone || (with_this == 1 && !has_company.load(SeqCst)));
        ended.fetch_add(1, SeqCst);
        ControlFlow::Continue(())
    };
    Scheduler::new(Jobs::Fixed(4)).run(&crate::scheduler::runtime().unwrap(), job).unwrap();
    assert_eq!(ended.into_inner(), RUNS);
}

#[test]
fn only_a_failure_alone_ends_the_doubt_about_a_missed_deadline() {
    use record::Outcome::{Error, Inconclusive, Interrupted, Liveness, Pass, Violation};
    let alone = [
        None,
        Some(Pass),
        Some(Interrupted),
        Some(Inconclusive),
        Some(Error),
        Some(Liveness),
        Some(Violation),
    ];
    let remains = |doubt: Doubt| alone.map(|alone| doubt.remains(alone));
    assert_eq!(remains(Doubt::MissedDeadline), [true, true, true, true, true, false, false]);
    assert_eq!(remains(Doubt::NoVerdict), [false; 7]);
}

#[test]
fn a_repetition_replaces_only_a_run_that_has_found_nothing() {
    use record::CheckStatus::{Liveness, Pass, Violation};
    use record::Outcome::{Error, Inconclusive};
    for outcome in [Inconclusive, Error] {
        for (in_doubt, expected) in [
            (&[Pass][..], Some(Doubt::NoVerdict)),
            (&[Pass, Liveness], Some(Doubt::MissedDeadline)),
            (&[Violation], None),
            (&[Liveness, Violation], None),
        ] {
            let check = |status: &_| record::Check::new("a", *status, String::new()).in_doubt("why");
            let checks = in_doubt.iter().map(check).collect();
            let verdict = record::Verdict { outcome, reason: String::new(), checks };
            let doubt = |had_company| Doubt::of_verdict(&verdict, &Default::default(), had_company);
            assert_eq!([true, false].map(doubt), [expected, None], "{verdict:?}");
        }
    }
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
