mod causes;
mod follow_ups;

use record::CheckStatus;
use reports::ColorMode;
use reports::document::{Depth, Document, Place};

use super::*;

const SECOND: Duration = Duration::from_secs(1);
const ZERO: Duration = Duration::ZERO;

fn document(hunt: &Hunt) -> Document {
    reports::hunt_document(hunt, "".as_ref(), Place::Nowhere)
}

/// With one situation that can be reached, and one that cannot.
fn ledger() -> Ledger {
    let situation = |name: &str, unreachable: Option<&str>| SituationCount {
        name: name.to_owned(),
        about: String::new(),
        count: 0,
        runs: 0,
        unreachable: unreachable.map(str::to_owned),
    };
    let hunt = Hunt {
        seed: 101,
        counts: HuntCounts {
            situations: vec![situation("possible", None), situation("other", Some("why"))],
            ..HuntCounts::default()
        },
        ..Hunt::default()
    };
    Ledger::new(hunt, 40 * SECOND)
}

/// Adds a run in which `linearizable` has this status, during the episode `suspect`.
fn add(
    ledger: &mut Ledger,
    (outcome, status): (Outcome, CheckStatus),
    suspect: usize,
    reaches: bool,
) -> Entry {
    add_run(ledger, (outcome, status), suspect, reaches, Made::Plainly)
}

#[derive(Clone, Copy, PartialEq)]
enum Made {
    Plainly,
    OnFastClock,
    /// With 10 s between its episodes.
    WithLongWaits,
    /// As the repetition of the run with this number.
    Alone(u64),
    /// As a try of this find on the real clock.
    AsTryOf(usize),
    /// From this second of the hunt to the next.
    At(u32),
    /// With its check in doubt.
    InDoubt,
}

fn add_run(
    ledger: &mut Ledger,
    (outcome, status): (Outcome, CheckStatus),
    suspect: usize,
    reaches: bool,
    made: Made,
) -> Entry {
    let episode = |name: &str| format!("- {{ name: {name}, steps: [kill: {{ target: n1, for: 1s }}] }}\n");
    let text = format!("name: a\nduration: 9s\nepisodes:\n{}{}", episode("one"), episode("two"));
    let began = if let Made::At(second) = made { second * SECOND } else { ZERO };
    let (number, seed) = match made {
        Made::Alone(number) => (number, 0),
        Made::AsTryOf(_) => (ledger.new_number(), 0),
        _ => ledger.next_run(began).unwrap(),
    };
    let mut check = CheckName::Linearizable.check(status, String::new());
    if made == Made::InDoubt {
        check = check.in_doubt("why");
    }
    let mut scenario = Scenario::parse("a.yaml", &text).unwrap();
    scenario.clock_rate = (made == Made::OnFastClock).then(|| 6.into());
    let run = &Ended {
        number,
        seed,
        scenario: &scenario,
        verdict: &Verdict { outcome, reason: format!("{}\ndetail", outcome.name()), checks: vec![check] },
        exploration: &Exploration {
            situations: reaches.then_some(("possible", 2)).into_iter().collect(),
            suspect: Some(suspect),
            failover_time: Some(SECOND),
            load: 20 * SECOND,
            proven_faults: 7,
            has_judged_safety: status == CheckStatus::Pass,
            ..Exploration::default()
        },
        folder: &format!("runs/{number}"),
        times: HuntTimes {
            starting: to_nanos(5 * SECOND),
            between_episodes: to_nanos(10 * SECOND) * u64::from(made == Made::WithLongWaits),
            ..HuntTimes::default()
        },
        confirmation: if (outcome, status) == UNCONFIRMED && made != Made::InDoubt {
            Confirmation::Missing
        } else if matches!(made, Made::Alone(_)) {
            Confirmation::OfEarlierRun
        } else {
            Confirmation::NotNeeded
        },
        after: began + SECOND,
    };
    let entry = ledger.add(run);
    if let Made::AsTryOf(find) = made {
        ledger.note_miss_beside_others(find, run.folder);
    }
    entry
}

const PASS: (Outcome, CheckStatus) = (Outcome::Pass, CheckStatus::Pass);
const UNCONFIRMED: (Outcome, CheckStatus) = (Outcome::Inconclusive, CheckStatus::Liveness);
const LIVENESS: (Outcome, CheckStatus) = (Outcome::Liveness, CheckStatus::Liveness);
const SAFETY_ONLY: (Outcome, CheckStatus) = (Outcome::Inconclusive, CheckStatus::Pass);
const ALLOWED: (Outcome, CheckStatus) = (Outcome::Pass, CheckStatus::NotPromised);
const VIOLATION: (Outcome, CheckStatus) = (Outcome::Violation, CheckStatus::Violation);
const INCONCLUSIVE: (Outcome, CheckStatus) = (Outcome::Inconclusive, CheckStatus::Inconclusive);
const ERROR: (Outcome, CheckStatus) = (Outcome::Error, CheckStatus::Pass);

#[test]
fn only_a_hunt_that_reached_all_it_can_is_a_pass() {
    use HuntEnd::{Interrupted, Time, Unfinished};
    for (runs, end, expected) in [
        (&[(PASS, true)][..], Time, Outcome::Pass),
        (&[(ALLOWED, true), (INCONCLUSIVE, false)], Time, Outcome::Pass),
        (&[(PASS, false), (SAFETY_ONLY, true)], Time, Outcome::Pass),
        (&[(SAFETY_ONLY, true)], Time, Outcome::Inconclusive),
        (&[], Time, Outcome::Inconclusive),
        (&[(PASS, false)], Time, Outcome::Inconclusive),
        (&[(PASS, false), (INCONCLUSIVE, true)], Time, Outcome::Inconclusive),
        (&[(PASS, true), (INCONCLUSIVE, true), (ERROR, false)], Time, Outcome::Inconclusive),
        (&[(ERROR, false)], Time, Outcome::Error),
        (&[(PASS, true), (ERROR, false), (ERROR, false), (ERROR, false)], Time, Outcome::Error),
        (&[(PASS, true), ((Outcome::Interrupted, CheckStatus::Pass), false)], Time, Outcome::Inconclusive),
        (&[(PASS, true)], Interrupted, Outcome::Interrupted),
        (&[(PASS, true)], Unfinished, Outcome::Interrupted),
        (&[(VIOLATION, false)], Interrupted, Outcome::Violation),
    ] {
        let mut ledger = ledger();
        for (run, reaches) in runs {
            add(&mut ledger, *run, 0, *reaches);
        }
        ledger.end(end);
        assert_eq!(ledger.record(SECOND).outcome, expected, "{runs:?}, {end:?}");
    }
}

#[test]
fn finds_are_grouped_by_check_and_pattern_and_keep_their_first_run() {
    let mut ledger = ledger();
    let runs = [(PASS, 0), (ALLOWED, 0), (ALLOWED, 1), (VIOLATION, 0), (VIOLATION, 0), (VIOLATION, 1)];
    let entries = runs.map(|(run, suspect)| add(&mut ledger, run, suspect, true));
    let with_data = entries.each_ref().map(|entry| entry.keeps_data);
    assert_eq!(with_data, [false, false, false, true, false, false]);
    let kept = entries.map(|entry| entry.is_kept);
    assert_eq!(kept, [false, true, false, true, false, true]);
    let hunt = ledger.record(SECOND);
    let finds = hunt.finds.iter();
    let finds: Vec<_> =
        finds.map(|find| (find.pattern.as_deref(), find.runs, find.folder.as_str())).collect();
    assert_eq!(finds, [(Some("one"), 2, "runs/4"), (Some("two"), 1, "runs/6"), (None, 2, "runs/2")]);
    assert!(
        hunt.reason.starts_with("violation\n1 finding from 2 finds: 3 of 6 runs failed"),
        "{}",
        hunt.reason
    );
    let undecided = [(); 5].map(|()| add(&mut ledger, INCONCLUSIVE, 0, true).is_kept);
    assert_eq!(undecided, [true, true, true, false, false]);
}

/// A ledger from the file that this one would leave.
fn resumed(ledger: &Ledger, elapsed: Duration) -> Ledger {
    let text = serde_json::to_string(&ledger.record(elapsed)).unwrap();
    Ledger::new(serde_json::from_str(&text).unwrap(), 40 * SECOND)
}

#[test]
fn runs_under_way_are_repeated_first_with_their_time_and_counted_once() {
    let mut before = ledger();
    add(&mut before, PASS, 0, true);
    assert_eq!(before.next_run(3 * SECOND), Some((2, 102)));
    add(&mut before, VIOLATION, 0, true);
    assert_eq!(before.next_run(5 * SECOND), Some((4, 104)));
    // The second stop comes before run 4 has started again.
    let mut between = resumed(&before, 10 * SECOND);
    assert_eq!(between.next_run(10 * SECOND), Some((2, 102)));
    let mut after = resumed(&between, 11 * SECOND);
    assert_eq!(after.time_for_load(30 * SECOND), Some(25 * SECOND));
    for run in [VIOLATION, PASS, PASS] {
        assert!(!add(&mut after, run, 0, true).is_kept);
    }
    let hunt = after.record(20 * SECOND);
    assert_eq!(Vec::from_iter(hunt.runs.iter().map(|run| run.seed)), [101, 102, 103, 104, 105]);
    assert_eq!((hunt.counts.runs(), hunt.counts.situations[0].count, hunt.finds[0].runs), (5, 10, 2));
    let checkpoint = hunt.checkpoint.unwrap();
    assert_eq!((checkpoint.open_runs, checkpoint.lost), (vec![], to_nanos(8 * SECOND)));
}

#[test]
fn a_resumed_hunt_refuses_another_version_of_its_store() {
    let mut ledger = ledger();
    ledger.name_store("etcd 3.4.23".to_owned()).unwrap();
    ledger.hunt.counts.resumed = 1;
    ledger.name_store("etcd".to_owned()).unwrap();
    assert!(ledger.name_store("etcd 3.5.0".to_owned()).unwrap_err().contains("began in etcd 3.4.23"));
}

#[test]
fn record_and_page_do_not_grow_with_the_runs() {
    let mut ledger = ledger();
    let mut sizes_after = |rounds| {
        for (run, round) in [PASS, VIOLATION, ALLOWED, INCONCLUSIVE].into_iter().cycle().zip(0..rounds) {
            add(&mut ledger, run, round % 3, true);
        }
        let hunt = ledger.record(SECOND);
        [serde_json::to_string(&hunt).unwrap().len(), document(&hunt).page().len(), ledger.under_way.len()]
    };
    let (early, late) = (sizes_after(250), sizes_after(750));
    // Only numbers get longer.
    assert!(early.iter().zip(late).all(|(early, late)| late < early + 50), "{early:?}, {late:?}");
}

#[test]
fn a_deadline_that_was_missed_only_beside_others_is_kept_and_is_neither_a_find_nor_a_pass() {
    let mut ledger = ledger();
    for _ in 0..5 {
        add(&mut ledger, PASS, 0, true);
        assert!(add(&mut ledger, UNCONFIRMED, 0, true).is_kept);
    }
    ledger.end(HuntEnd::Time);
    let hunt = ledger.record(60 * SECOND);
    assert!(hunt.finds.is_empty() && hunt.outcome == Outcome::Inconclusive);
    assert!(hunt.reason.starts_with("5 runs missed a deadline"), "{}", hunt.reason);
    let summary = document(&hunt).text(Depth::Brief, ColorMode::Never);
    assert!(summary.contains("35 proven, 2,100 an hour") && summary.contains("starting 100 %"), "{summary}");
}

#[test]
fn the_faults_of_a_hunt_that_an_earlier_release_began_are_unknown() {
    let mut ledger = ledger();
    ledger.hunt.counts.outcomes.insert(Outcome::Pass, 1);
    add(&mut ledger, PASS, 0, true);
    assert_eq!(ledger.hunt.counts.proven_faults, None);
}

#[test]
fn a_deadline_that_was_missed_on_a_fast_clock_accuses_only_with_the_real_one() {
    for (run, on_fast_clock) in [(LIVENESS, Outcome::Inconclusive), (VIOLATION, Outcome::Violation)] {
        let mut ledger = ledger();
        let expect = |ledger: &Ledger, outcome, words| {
            let hunt = ledger.record(SECOND);
            let summary = document(&hunt).text(Depth::Brief, ColorMode::Never);
            assert!(hunt.outcome == outcome && summary.contains(words), "{summary}");
            assert!(document(&hunt).page().contains(words));
        };
        add_run(&mut ledger, run, 0, true, Made::OnFastClock);
        expect(&ledger, on_fast_clock, "no run has decided it on the real clock");
        ledger.note_real_clock(0, 3, None, SECOND);
        expect(&ledger, on_fast_clock, "did not show in 3 runs on the real clock");
        ledger.note_miss_beside_others(0, "runs/9");
        expect(&ledger, on_fast_clock, "no run alone has confirmed it");
        expect(&ledger, on_fast_clock, "runs/9/report.html");
        assert!(ledger.record(SECOND).paths().any(|path| path == "runs/9"));
        assert_eq!([(); 2].map(|()| add(&mut ledger, run, 0, true).is_kept), [true, false]);
        expect(&ledger, run.0, "shows on the real clock too");
    }
}

#[test]
fn a_finding_in_doubt_is_kept_and_named_and_no_runs_outvote_it() {
    use CheckStatus::{Liveness, Violation};
    for run in
        [(Outcome::Inconclusive, Violation), (Outcome::Inconclusive, Liveness), (Outcome::Error, Violation)]
    {
        let mut ledger = ledger();
        for other in [PASS, PASS, PASS, PASS, SAFETY_ONLY, ERROR].repeat(UNDECIDED_KEPT_MAX as usize) {
            add(&mut ledger, other, 0, true);
        }
        add(&mut ledger, PASS, 0, true);
        let first = add_run(&mut ledger, run, 0, true, Made::InDoubt);
        assert!(first.is_kept && !ledger.is_to_shrink(first.new_finds[0]));
        assert_eq!(ledger.next_follow_up(SECOND, false), None);
        let mut ledger = resumed(&ledger, SECOND);
        assert!(!add_run(&mut ledger, run, 0, true, Made::InDoubt).is_kept);
        ledger.end(HuntEnd::Time);
        let hunt = ledger.record(SECOND);
        assert_eq!(hunt.outcome, Outcome::Inconclusive, "{run:?}");
        let summary = document(&hunt).text(Depth::Brief, ColorMode::Never);
        for words in ["2 of 21 runs saw an anomaly", "linearizable", "runs/20/report.html"] {
            assert!(summary.contains(words), "{summary}");
        }
    }
}

#[test]
fn errors_end_a_hunt_only_if_their_runs_came_one_after_the_other() {
    for (runs, end) in [
        (&[(ERROR, 0), (ERROR, 1), (ERROR, 2)][..], HuntEnd::Error),
        (&[(ERROR, 0), (ERROR, 0), (ERROR, 0), (ERROR, 1)], HuntEnd::Unfinished),
        (&[(ERROR, 0), (ERROR, 0), (ERROR, 1), (ERROR, 1), (ERROR, 2)], HuntEnd::Error),
        (&[(ERROR, 0), (ERROR, 1), (PASS, 2), (ERROR, 3)], HuntEnd::Unfinished),
    ] {
        let mut ledger = ledger();
        for (run, second) in runs {
            add_run(&mut ledger, *run, 0, true, Made::At(*second));
        }
        assert_eq!(ledger.hunt.end, end, "{runs:?}");
    }
}

#[test]
fn one_slow_run_does_not_end_a_hunt_early_but_a_slow_store_does() {
    let mut ledger = ledger();
    let fits = [5, 300, 5, 300, 300].map(|overhead| {
        ledger.learn_pace(to_nanos(overhead * SECOND), to_nanos(SECOND));
        ledger.time_for_load(100 * SECOND).is_some()
    });
    assert_eq!(fits, [true, true, true, true, false]);
}
