//! The order of repetitions and searches, and their time.

use super::FollowUp::{Examine, Repeat};
use super::*;

/// The next task of a job while the hunt has time.
fn next(ledger: &mut Ledger) -> Option<FollowUp> {
    ledger.next_follow_up(SECOND, true)
}

fn search(budget: Duration, took: Duration, is_interrupted: bool) -> Search {
    let reproduction = Reproduction::NotReproduced { runs: 1 };
    Search { reproduction, budget, took, is_interrupted }
}

#[test]
fn only_a_search_that_was_cut_short_is_repeated() {
    let mut before = ledger();
    for (find, is_interrupted) in [false, true].into_iter().enumerate() {
        add(&mut before, VIOLATION, find, true);
        let budget = before.begin_shrinking(find, 100 * SECOND, ZERO, false).unwrap();
        before.end_shrinking(find, search(budget, 10 * SECOND, is_interrupted));
    }
    let mut after = resumed(&before, 30 * SECOND);
    assert_eq!(next(&mut after), Some(Examine(1)));
    assert_eq!(next(&mut after), None);
    assert_eq!(after.begin_shrinking(1, 100 * SECOND, ZERO, true), Some(30 * SECOND));
    assert!(next(&mut resumed(&after, 31 * SECOND)).is_some(), "killed during the search");
}

#[test]
fn runs_and_shrinking_keep_to_the_time() {
    let mut ledger = ledger();
    add(&mut ledger, VIOLATION, 0, true);
    assert_eq!(ledger.time_for_load(30 * SECOND), Some(25 * SECOND));
    assert_eq!(ledger.time_for_load(12 * SECOND), None, "too short for its episodes");
    assert_eq!(ledger.begin_shrinking(0, 100 * SECOND, ZERO, false), Some(20 * SECOND));
    ledger.end_shrinking(0, search(20 * SECOND, 16 * SECOND, false));
    assert_eq!(ledger.begin_shrinking(0, 100 * SECOND, ZERO, false), Some(12 * SECOND));
    assert_eq!(ledger.begin_shrinking(0, 5 * SECOND, ZERO, true), Some(5 * SECOND));
    assert_eq!(ledger.begin_shrinking(0, ZERO, 60 * SECOND, true), Some(ZERO));
    assert_eq!(ledger.begin_shrinking(0, ZERO, ZERO, true), None);
    let why = NotShrunk::HuntOver;
    assert_eq!(ledger.hunt.finds[0].reproduction, Reproduction::NotTried { why });
}

#[test]
fn a_missed_deadline_outlasts_a_stop_during_its_repetition_and_is_decided_by_that() {
    for (alone, outcome, unconfirmed) in [(LIVENESS, Outcome::Liveness, 0), (PASS, Outcome::Inconclusive, 1)]
    {
        let mut before = ledger();
        add(&mut before, UNCONFIRMED, 0, true);
        assert_eq!([(); 2].map(|()| next(&mut before)), [Some(Repeat(1)), None]);
        let mut after = resumed(&before, SECOND);
        assert!(after.record(SECOND).paths().any(|path| path == "runs/1"));
        assert_eq!(after.next_follow_up(ZERO, false), Some(Repeat(1)), "the first failure gets overtime");
        add_run(&mut after, alone, 0, true, Made::Alone(1));
        after.end_repetition(SECOND);
        let hunt = after.record(SECOND);
        assert_eq!((hunt.outcome, hunt.counts.unconfirmed), (outcome, unconfirmed));
        add(&mut after, UNCONFIRMED, 0, true);
        assert_eq!(after.next_follow_up(ZERO, false), None, "the second gets none");
    }
}

/// With two missed deadlines and two safety violations from a fast clock, which wait for a job.
fn with_finds_from_a_fast_clock() -> Ledger {
    let mut ledger = ledger();
    for (run, suspect) in [(VIOLATION, 0), (VIOLATION, 1), (LIVENESS, 0), (LIVENESS, 1)] {
        let entry = add_run(&mut ledger, run, suspect, true, Made::OnFastClock);
        ledger.offer_to_shrink(entry.new_finds[0]);
    }
    ledger
}

#[test]
fn a_missed_deadline_from_a_fast_clock_waits_for_no_safety_violation() {
    let mut ledger = with_finds_from_a_fast_clock();
    let take_three = |ledger: &mut Ledger| [(); 3].map(|()| next(ledger));
    assert_eq!(take_three(&mut ledger), [Some(Examine(0)), Some(Examine(2)), None]);
    ledger.end_follow_up(2);
    assert_eq!(take_three(&mut ledger), [Some(Examine(3)), None, None]);
}

#[test]
fn only_the_first_find_from_a_fast_clock_is_tried_after_the_end() {
    let ledger = with_finds_from_a_fast_clock();
    let tried = |fits| [0, 2].map(|find| ledger.is_to_try_on_real_clock(find, fits, false));
    assert_eq!([true, false].map(tried), [[true, true], [true, false]]);
}

#[test]
fn a_shrunk_scenario_is_tried_on_the_real_clock_unless_the_recorded_one_has_failed_there() {
    let mut ledger = with_finds_from_a_fast_clock();
    ledger.note_real_clock(1, 1, Some("shrunk/example".to_owned()), SECOND);
    ledger.note_real_clock(2, 3, None, SECOND);
    ledger.note_real_clock(3, 1, None, SECOND);
    add_run(&mut ledger, UNCONFIRMED, 1, true, Made::AsTryOf(3));
    let tried = |fits| [1, 2, 3].map(|find| ledger.is_to_try_on_real_clock(find, fits, true));
    assert_eq!([true, false].map(tried), [[false, true, false], [false; 3]]);
}

#[test]
fn a_try_that_has_missed_its_deadline_beside_others_is_decided_by_its_repetition() {
    // The repetition fails during another episode than the find.
    for (alone, accuses_store) in [(LIVENESS, true), (PASS, false)] {
        let mut before = ledger();
        add_run(&mut before, LIVENESS, 0, true, Made::OnFastClock);
        add_run(&mut before, UNCONFIRMED, 0, true, Made::AsTryOf(0));
        let mut after = resumed(&before, SECOND);
        assert!(!after.has_violation());
        assert_eq!(after.next_follow_up(ZERO, false), Some(Repeat(2)));
        add_run(&mut after, alone, 1, true, Made::Alone(2));
        let find = after.find(0);
        assert_eq!((accuses(find), find.beside_others().is_none()), (accuses_store, accuses_store));
        assert_eq!(after.next_run(SECOND), Some((3, 103)));
    }
}

#[test]
fn an_interrupted_hunt_names_what_it_has_not_shrunk_and_repeats_no_tries() {
    let mut before = with_finds_from_a_fast_clock();
    before.note_real_clock(2, 3, None, SECOND);
    before.end(HuntEnd::Interrupted);
    let why = NotShrunk::Interrupted;
    assert_eq!(before.find(2).reproduction, Reproduction::NotTried { why });
    let after = resumed(&before, SECOND);
    let finds = 0..after.hunt.finds.len();
    assert!(finds.clone().all(|find| after.is_to_shrink(find)));
    let to_try = finds.filter(|find| after.is_to_try_on_real_clock(*find, true, false));
    assert_eq!(to_try.count(), 3);
}

#[test]
fn a_deadline_is_tried_alone_until_a_find_of_its_check_is_confirmed() {
    let mut ledger = with_finds_from_a_fast_clock();
    assert_eq!([0, 3].map(|find| ledger.needs_run_alone(find)), [false, true]);
    ledger.note_real_clock(2, 1, Some("shrunk/alone".to_owned()), SECOND);
    assert!(!ledger.needs_run_alone(3));
}

#[test]
fn a_find_that_a_fast_clock_may_explain_leaves_most_of_the_time_for_shrinking_to_others() {
    let budgets = [LIVENESS, VIOLATION].map(|run| {
        let mut ledger = ledger();
        add_run(&mut ledger, run, 0, true, Made::OnFastClock);
        ledger.begin_shrinking(0, 100 * SECOND, ZERO, false).unwrap()
    });
    assert_eq!(budgets, [10 * SECOND, 20 * SECOND]);
}

#[test]
fn only_the_first_find_that_accuses_the_store_is_shrunk_after_the_end() {
    let mut ledger = ledger();
    add_run(&mut ledger, LIVENESS, 0, true, Made::OnFastClock);
    add(&mut ledger, VIOLATION, 0, true);
    add(&mut ledger, VIOLATION, 1, true);
    assert_eq!([0, 1, 2].map(|find| ledger.is_first_to_shrink(find)), [false, true, false]);
}

#[test]
fn a_repetition_waits_for_the_end_only_if_the_waits_of_its_run_took_a_quarter_of_the_hunt() {
    let first_task = |planned: u32, more_runs_follow| {
        let mut ledger = ledger();
        ledger.hunt.planned = to_nanos(planned * SECOND);
        add_run(&mut ledger, LIVENESS, 0, true, Made::OnFastClock);
        ledger.offer_to_shrink(0);
        add_run(&mut ledger, UNCONFIRMED, 0, true, Made::WithLongWaits);
        ledger.next_follow_up(SECOND, more_runs_follow)
    };
    assert_eq!(first_task(39, true), Some(Examine(0)));
    assert_eq!(first_task(39, false), Some(Repeat(2)));
    assert_eq!(first_task(41, true), Some(Repeat(2)));
}

#[test]
fn no_further_find_is_tried_before_a_repetition_that_may_decide_the_hunt() {
    let mut ledger = ledger();
    for find in [0, 1] {
        add_run(&mut ledger, LIVENESS, find, true, Made::OnFastClock);
        ledger.offer_to_shrink(find);
    }
    assert_eq!(next(&mut ledger), Some(Examine(0)));
    add_run(&mut ledger, UNCONFIRMED, 0, true, Made::AsTryOf(0));
    assert_eq!(next(&mut ledger), None);
    ledger.end_follow_up(0);
    assert_eq!([(); 2].map(|()| next(&mut ledger)), [Some(Repeat(3)), None]);
    add_run(&mut ledger, PASS, 0, true, Made::Alone(3));
    ledger.end_repetition(SECOND);
    assert_eq!(next(&mut ledger), Some(Examine(1)));
}

#[test]
fn a_repetition_holds_no_find_back_once_the_store_is_accused() {
    let mut ledger = with_finds_from_a_fast_clock();
    ledger.hunt.planned = to_nanos(100 * SECOND);
    add(&mut ledger, UNCONFIRMED, 0, true);
    for finds in [[0, 2], [1, 3]] {
        let tasks = [(); 3].map(|()| next(&mut ledger));
        assert_eq!(tasks, [Some(Examine(finds[0])), Some(Examine(finds[1])), None]);
        for find in finds {
            ledger.end_follow_up(find);
        }
    }
    assert_eq!(next(&mut ledger), Some(Repeat(5)));
}
