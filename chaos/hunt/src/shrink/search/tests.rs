//! The search with simulated stores: deterministic ones, flaky ones, and ones that need two faults at once.

use judge::symptom::Rate;
use proptest::prelude::*;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::*;
use crate::shrink::{Injection, Rule};

fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// Faults that last two seconds and begin three seconds apart.
fn plan(faults: usize) -> Plan {
    let injection = |what| Injection { what, at: ms(5000 + 3000 * what as u64), length: ms(2000) };
    Plan { faults: (0..faults).map(injection).collect(), duration: ms(10_000 + 3000 * faults as u64) }
}

fn run<T>(search: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(search)
}

/// Searches with a deterministic store. Returns the result and the number of plans tried.
fn search(plan: Plan, broken_at: Option<Duration>, mut shows: impl FnMut(&Plan) -> bool) -> (Plan, usize) {
    let mut tried = 0;
    let found = run(smallest(plan, broken_at, async |plan: &Plan| {
        tried += 1;
        if shows(plan) { Answer::Yes } else { Answer::No }
    }));
    (found, tried)
}

fn whats(plan: &Plan) -> Vec<usize> {
    plan.faults.iter().map(|fault| fault.what).collect()
}

fn length(plan: &Plan, what: usize) -> Option<Duration> {
    let fault = plan.faults.iter().find(|fault| fault.what == what);
    fault.map(|fault| fault.length)
}

#[test]
fn one_needed_fault_is_isolated_and_shortened() {
    let (found, tried) = search(plan(16), None, |plan| length(plan, 11) >= Some(ms(700)));
    assert_eq!(whats(&found), [11]);
    assert_eq!(found.faults[0].length, ms(1000), "half of that is too short");
    assert_eq!((found.faults[0].at, found.duration), (ms(500), ms(2000)));
    assert!(tried < 40, "{tried}");
}

#[test]
fn two_faults_that_are_needed_together_are_both_kept() {
    // The second fault has to begin after the first has ended.
    let fails = |plan: &Plan| {
        let fault = |what| plan.faults.iter().find(|fault| fault.what == what);
        matches!((fault(2), fault(9)), (Some(one), Some(other)) if other.at >= one.at + one.length)
    };
    let (found, tried) = search(plan(12), None, fails);
    assert_eq!(whats(&found), [2, 9]);
    assert!(fails(&found) && found.duration <= ms(2000), "{found:?}");
    assert!(tried < 80, "{tried}");
}

#[test]
fn a_failure_without_faults_gives_an_empty_plan() {
    let (found, _) = search(plan(5), None, |plan| plan.duration >= ms(3000));
    assert_eq!((whats(&found), found.duration), (vec![], ms(3200)));
}

#[test]
fn faults_after_the_violation_are_removed_first() {
    let mut tried = Vec::new();
    search(plan(16), Some(ms(8500)), |plan| {
        tried.push(plan.clone());
        whats(plan).contains(&1)
    });
    assert_eq!(whats(&tried[0]), [0, 1]);
    assert_eq!(tried[0].duration, ms(10_500));
}

#[test]
fn no_plan_is_tried_after_the_time_is_up() {
    let mut left = 5;
    let found = run(smallest(plan(16), None, async |plan: &Plan| {
        assert!(left > 0, "tried another plan");
        left -= 1;
        match left {
            0 => Answer::Stop,
            _ if whats(plan).contains(&3) => Answer::Yes,
            _ => Answer::No,
        }
    }));
    assert!(whats(&found).contains(&3) && found.faults.len() < 16, "{found:?}");
}

/// A store that fails only in some runs, with as many runs for each plan as the rule requires. The result must still be able to fail, and
/// not much more rarely.
#[test]
fn flaky_failures_are_minimized_with_more_runs() {
    let mut sizes = Vec::new();
    for seed in 0..200 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut shows = |plan: &Plan| {
            // Needs both faults, and is rare if the first is short.
            let probability = match (length(plan, 1), length(plan, 6)) {
                (Some(first), Some(_)) if first >= ms(500) => 0.8,
                (Some(_), Some(_)) => 0.05,
                _ => 0.0,
            };
            rng.random_bool(probability)
        };
        let mut rate = |plan: &Plan, runs: u32, rule: Option<Rule>| {
            let mut rate = Rate::default();
            while rate.runs < runs && rule.is_none_or(|rule| rule.decide(rate).is_none()) {
                rate.runs += 1;
                rate.shown += u32::from(shows(plan));
            }
            rate
        };
        let recorded = rate(&plan(8), 4, None);
        let Some(rule) = Rule::from(recorded) else {
            continue;
        };
        let found =
            run(smallest(plan(8), None, async |plan: &Plan| match rule.decide(rate(plan, 4, Some(rule))) {
                Some(true) => Answer::Yes,
                _ => Answer::No,
            }));
        let kept = whats(&found);
        assert!(kept.contains(&1) && kept.contains(&6), "seed {seed}: {found:?}");
        sizes.push((kept.len(), length(&found, 1) >= Some(ms(500))));
    }
    let smallest = sizes.iter().filter(|(size, _)| *size == 2).count();
    let reliable = sizes.iter().filter(|(_, reliable)| *reliable).count();
    assert!(smallest * 10 > sizes.len() * 7, "{smallest} of {}", sizes.len());
    assert!(reliable * 10 > sizes.len() * 8, "{reliable} of {}", sizes.len());
}

proptest! {
    #![proptest_config(testkit::properties(256))]

    /// Exactly the needed faults remain, and no time can be halved.
    #[test]
    fn the_result_is_minimal(
        count in 1_usize..20,
        needed in proptest::collection::btree_set(0_usize..20, 0..4),
        duration_min in 100_u64..3000,
    ) {
        let needed: Vec<usize> = needed.into_iter().filter(|what| *what < count).collect();
        let shows = |plan: &Plan| {
            needed.iter().all(|what| length(plan, *what).is_some()) && plan.duration >= ms(duration_min)
        };
        let (found, _) = search(plan(count), None, shows);
        prop_assert_eq!(whats(&found), needed.clone());
        for time in 0..found.times() {
            let halved = found.halved(Some(time));
            prop_assert!(halved == found || !shows(&halved));
        }
    }
}
