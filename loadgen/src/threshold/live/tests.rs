//! Thresholds that abort a run.

use std::time::Duration;

use engine::recorder::{Ended, IntervalHistograms, Recorder};
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use record::percentiles::growing;
use record::{Measure, Operation, OutcomeKind, Percentiles};

use super::*;
use crate::threshold::recorded::tests::put;
use crate::threshold::{Evidence, Metric};

const MS: Nanos = 1_000_000;
const S: Nanos = 1000 * MS;
const BEGINS: Nanos = 2 * S + 345_678;

/// The intervals of a run of `seconds`, with a hundred puts in each; `how` gives latency and outcome for each second.
fn slices(seconds: u64, how: impl Fn(u64) -> (Nanos, OutcomeKind)) -> Vec<(Interval, IntervalHistograms)> {
    let mut recorder = Recorder::new(true, BEGINS, S);
    let all: Vec<Ended> = (0..seconds * 100)
        .map(|n| {
            let (took, outcome) = how(n / 100);
            put(BEGINS + n * 10 * MS, took, outcome)
        })
        .collect();
    all.iter().for_each(|one| recorder.planned(one.planned, 0));
    all.iter().for_each(|one| recorder.ended(one));
    let closed = recorder.close_intervals(BEGINS + seconds * S);
    let intervals = recorder.closed_so_far().to_vec();
    assert_eq!((closed.len(), intervals.len()), (seconds as usize, seconds as usize));
    intervals.into_iter().zip(closed).collect()
}

/// The second in which the threshold aborts the run, if any. Each phase lasts ten seconds.
fn ended_in(text: &str, slices: &[(Interval, IntervalHistograms)]) -> Option<usize> {
    aborted_by(&[text], slices).map(|(second, _)| second)
}

/// The second in which one of the thresholds aborts the run, and which one.
fn aborted_by(texts: &[&str], slices: &[(Interval, IntervalHistograms)]) -> Option<(usize, String)> {
    let thresholds = parsed(texts);
    let plan = (0..3).map(|n| (format!("stage-{}", n + 1), n * 10 * S, (n + 1) * 10 * S));
    let mut live_evidence = LiveEvidence::new(&thresholds, true, plan.collect(), 0);
    let mut most = 0;
    let ended = slices.iter().enumerate().find_map(|(second, (interval, histograms))| {
        let elapsed = Duration::from_secs(second as u64 + 1);
        // Counts and histograms arrive in any order.
        let mut aborted = None;
        for first in [second % 2 == 0, second % 2 != 0] {
            if first {
                live_evidence.intervals(std::slice::from_ref(interval));
            } else {
                live_evidence.histograms(window_of(histograms), &histograms.tagged);
            }
            let found = live_evidence.aborting(elapsed);
            aborted = aborted.or(found.map(|result| result.expression));
        }
        most = most.max(live_evidence.evidence.slices.len());
        Some((second + 1, aborted?))
    });
    let over = thresholds.iter().filter_map(|threshold| threshold.over).max();
    let over = over.map_or(0, |over| over.as_secs() as usize);
    assert!(most <= 3 * (over + 2) + 2, "{most} intervals are kept for {texts:?}");
    ended
}

fn parsed(texts: &[&str]) -> Vec<Threshold> {
    texts.iter().map(|text| text.parse().unwrap()).collect()
}

fn window_of(histograms: &IntervalHistograms) -> TimeWindow {
    TimeWindow { start: histograms.start, end: histograms.start + histograms.length }
}

#[test]
fn a_threshold_aborts_a_run_as_soon_as_it_fails() {
    // Every operation fails from the sixteenth second on; the twelfth second is slow.
    let run = slices(30, |second| match second {
        11 => (80 * MS, OutcomeKind::Ok),
        15.. => (MS, OutcomeKind::Unavailable),
        _ => (MS, OutcomeKind::Ok),
    });
    let mut mismatches = Vec::new();
    for (text, second) in [
        ("response:max<50ms abort", Some(12)),
        ("response:max<50ms abort after 20s", Some(20)),
        ("response{op=put}:max<50ms abort", Some(12)),
        ("response{op=cas}:max<50ms abort", None),
        ("response{phase=stage-1}:max<50ms abort", None),
        ("response{phase=stage-2}:max<50ms abort", Some(12)),
        ("response{phase=stage-2}:max<50ms over 2s abort", Some(12)),
        ("response{phase=stage-3}:max<50ms abort", None),
        ("service:p50<50ms over 1s abort", Some(12)),
        ("response:p50<50ms over 3s abort", None),
        ("scheduled:p50<50ms over 3s abort", Some(17)),
        ("scheduled{op=put,phase=stage-2}:p50<1s abort", None),
        ("scheduled{phase=stage-3}:p50<1s abort", Some(25)),
        ("scheduled{phase=stage-3}:p90<1s abort", Some(25)),
        ("scheduled:p99<50ms abort", Some(19)),
        ("errors:rate<=0% abort", Some(16)),
        ("errors:count<150 abort", Some(17)),
        ("errors:rate<30/s abort", Some(22)),
        ("errors{op=put}:count<150 abort", Some(17)),
        ("errors{op=put,outcome=unavailable}:count<150 abort", Some(17)),
        ("errors{outcome=unavailable}:rate<=0% over 1s abort", Some(16)),
        ("errors{outcome=transport}:rate<=0% abort", None),
        ("errors{op=put,phase=stage-2}:count<150 abort", Some(17)),
        ("errors{phase=stage-1}:count<1 abort", None),
        ("goodput:rate>=90/s over 2s abort", Some(16)),
        ("goodput{phase=stage-1}:rate>=99/s abort", None),
        ("throughput:mean>=99/s abort", None),
        ("response:count>1000 abort", None),
        ("response:count>150 over 2s abort", None),
        ("goodput:count>=1000 abort", None),
        ("goodput:count>=150 over 2s abort", Some(16)),
    ] {
        let found = ended_in(text, &run);
        if found != second {
            mismatches.push((text, found));
        }
    }
    assert_eq!(mismatches, [], "in another second than expected");
}

#[test]
fn a_completely_bad_run_is_aborted_after_five_intervals() {
    let slow = slices(10, |_| (80 * MS, OutcomeKind::Ok));
    let failing = slices(10, |_| (MS, OutcomeKind::Unavailable));
    for (text, run) in [
        ("response:p50<50ms abort", &slow),
        ("response:p90<50ms abort", &slow),
        ("response:mean<50ms abort", &slow),
        ("scheduled:p50<50ms abort", &failing),
        ("errors:rate<50% abort", &failing),
    ] {
        assert_eq!(ended_in(text, run), Some(5), "{text}");
    }
}

#[test]
fn a_bad_start_does_not_abort_a_run() {
    for seconds in [1, 4] {
        let slow =
            slices(
                30,
                |second| {
                    if second < seconds { (80 * MS, OutcomeKind::Ok) } else { (MS, OutcomeKind::Ok) }
                },
            );
        let failing =
            slices(
                30,
                |second| {
                    if second < seconds { (MS, OutcomeKind::Unavailable) } else { (MS, OutcomeKind::Ok) }
                },
            );
        for (text, run) in [
            ("response:p50<50ms abort", &slow),
            ("response:p99<50ms abort", &slow),
            ("response:mean<50ms abort", &slow),
            ("scheduled:p90<50ms abort", &failing),
            ("errors:rate<5% abort", &failing),
        ] {
            assert_eq!(ended_in(text, run), None, "{text} after {seconds} s");
        }
    }
}

#[test]
fn a_threshold_does_not_hold_up_another_one_on_the_same_series() {
    let slow = slices(10, |_| (80 * MS, OutcomeKind::Ok));
    let failing = slices(10, |_| (MS, OutcomeKind::Unavailable));
    for (text, others, run) in [
        // The other thresholds have no effective sample size: no operation is beyond their limit, or in their phase.
        ("response:p50<50ms abort", ["response:p99<1s abort", "response:mean<1s abort"], &slow),
        (
            "errors:rate<50% abort",
            ["errors{phase=stage-2}:rate<50% abort", "errors:count<1000000 abort"],
            &failing,
        ),
    ] {
        for texts in [[text, others[0], others[1]], [others[0], others[1], text]] {
            let expected = Some((5, text.to_owned()));
            assert_eq!(aborted_by(&texts, run), expected, "{texts:?}");
        }
    }
}

#[test]
fn a_threshold_knows_how_often_it_was_checked() {
    let thresholds = parsed(&[
        "response:p50<1s abort",
        "response:p50<1s abort after 6s",
        "response{phase=last}:p50<1s abort",
        "response:p50<1s over 3s abort",
    ]);
    let plan = vec![("first".to_owned(), 0, 8 * S), ("last".to_owned(), 8 * S, 10 * S)];
    let mut live_evidence = LiveEvidence::new(&thresholds, true, plan, 0);
    for (second, (interval, histograms)) in (1..).zip(&slices(10, |_| (MS, OutcomeKind::Ok))) {
        live_evidence.intervals(std::slice::from_ref(interval));
        live_evidence.histograms(window_of(histograms), &histograms.tagged);
        for _ in 0..3 {
            // Without new data, there is nothing to check.
            assert_eq!(live_evidence.aborting(Duration::from_secs(second)), None);
        }
    }
    let checks = live_evidence.thresholds.iter().map(|live| live.checks);
    assert_eq!(checks.collect::<Vec<_>>(), [10, 5, 2, 8]);
}

/// Exact values have no confidence interval, so they leave the intervals of other thresholds as they are.
#[test]
fn only_thresholds_with_a_confidence_interval_widen_each_other() {
    let uncertain = |texts: &[&str]| LiveEvidence::new(&parsed(texts), true, Vec::new(), 0).uncertain;
    let exact = [
        "response:max<1s abort",
        "response:count>5 abort",
        "errors:rate<=0% abort",
        "errors:rate<5/s abort",
        "errors:count<5 abort",
        "goodput:rate>5/s abort",
    ];
    assert_eq!(uncertain(&exact), 0);
    assert_eq!(uncertain(&["response:max<1s abort", "response:p99<1s abort"]), 1);
    let all = ["response:p99<1s abort", "response:mean<1s over 2s abort", "errors:rate<5% abort"];
    assert_eq!(uncertain(&all), 3);
}

/// In healthy runs that only just meet their limit.
#[test]
#[ignore = "takes long: `cargo test-proofs` runs it"]
fn long_proof_at_most_one_healthy_run_in_twenty_is_aborted() {
    // Neighbouring intervals are alike.
    let alike = |before: u64, now: u64| {
        let slow = 1 + (before % 99 + now % 99) / 2;
        [100 - slow, slow]
    };
    assert_few_false_alarms(&["response:p50<0.002us abort"], alike);
    // The other thresholds see the same operations, and operations beyond their limits are as frequent.
    let others =
        ["response:p50<0.002us abort", "response{op=put}:p50<0.002us abort", "response:mean<0.002us abort"];
    assert_few_false_alarms(&others, alike);
    // With `over`, each window has to meet the limit, so no interval may be worse than the others.
    let steady = |_: u64, now: u64| [now.count_zeros(), now.count_ones()].map(u64::from);
    assert_few_false_alarms(&["response:p50<0.002us over 1s abort"], steady);
}

/// `counts` gives the numbers of fast and slow operations in a second, from the random number of the second before and
/// its own.
fn assert_few_false_alarms(texts: &[&str], counts: fn(u64, u64) -> [u64; 2]) {
    let seed = testkit::seed_or(1);
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    // Tiny latencies keep the histograms small.
    let (fast, slow) = (1, 3);
    let thresholds = parsed(texts);
    let tag = Tag { operation: Operation::Put, outcome: OutcomeKind::Ok, measure: Measure::Response };
    let mut is_aborted = || {
        let plan = vec![("steady".to_owned(), 0, 40 * S)];
        let mut live_evidence = LiveEvidence::new(&thresholds, true, plan, 0);
        let mut before = random.next_u64();
        (0..40).any(|second| {
            let now = random.next_u64();
            let [fast_count, slow_count] = counts(before, now);
            before = now;
            let mut histogram = growing();
            histogram.record_n(fast, fast_count).unwrap();
            histogram.record_n(slow, slow_count).unwrap();
            let window = TimeWindow { start: second * S, end: (second + 1) * S };
            live_evidence.intervals(&[completed(window, fast_count + slow_count)]);
            live_evidence.histograms(window, &[(tag, histogram)]);
            live_evidence.aborting(Duration::from_secs(second + 1)).is_some()
        })
    };
    let runs = 200;
    let aborted = (0..runs).filter(|_| is_aborted()).count();
    assert!(aborted * 20 <= runs, "{aborted} of {runs} by {texts:?}");
}

/// An interval in which this many operations succeeded.
fn completed(window: TimeWindow, ok: u64) -> Interval {
    Interval {
        start: window.start,
        end: window.end,
        planned: ok,
        counts: Counts { ok, ..Counts::default() },
        latency: Percentiles::default(),
    }
}

#[test]
fn a_late_answer_does_not_lower_the_rate() {
    let mut recorder = Recorder::new(true, BEGINS, S);
    for n in 0..1000 {
        // The last operation takes two seconds.
        let took = if n == 999 { 2 * S } else { MS };
        let one = put(BEGINS + n * 10 * MS, took, OutcomeKind::Ok);
        recorder.planned(one.planned, 0);
        recorder.ended(&one);
    }
    let intervals = recorder.finish(BEGINS + 10 * S, BEGINS + 12 * S).intervals;
    assert_eq!(intervals.len(), 12);
    for text in [
        "goodput:rate>=90/s abort",
        "goodput:rate>=90/s over 1s abort",
        "throughput{phase=steady}:rate>=90/s abort",
    ] {
        let thresholds = [text.parse::<Threshold>().unwrap()];
        let plan = vec![("steady".to_owned(), 0, 10 * S)];
        let mut live_evidence = LiveEvidence::new(&thresholds, true, plan, 0);
        for interval in &intervals {
            live_evidence.intervals(std::slice::from_ref(interval));
            let aborted = live_evidence.aborting(Duration::from_secs(12));
            assert_eq!(aborted.map(|result| result.reason), None, "{text}");
        }
    }
}

#[test]
fn operations_in_flight_do_not_abort_a_run() {
    let thresholds = ["scheduled:p50<1s abort".parse::<Threshold>().unwrap()];
    let mut live_evidence = LiveEvidence::new(&thresholds, true, Vec::new(), 0);
    let run = slices(2, |_| (MS, OutcomeKind::Ok));
    for (interval, _) in &run {
        live_evidence.intervals(std::slice::from_ref(interval));
    }
    // The histograms of the second interval have not arrived.
    let (_, histograms) = &run[0];
    live_evidence.histograms(window_of(histograms), &histograms.tagged);
    assert!(live_evidence.aborting(Duration::from_secs(2)).is_none());
    let planned =
        Query { metric: Metric::Scheduled, operation: None, outcome: None, endpoint: None, within: None };
    let sample = live_evidence.evidence.latencies(&planned).unwrap();
    assert_eq!((sample.total, sample.histogram.len()), (100, 100));
    let of_puts = Query { metric: Metric::Errors, operation: Some(Operation::Put), ..planned };
    assert_eq!(live_evidence.evidence.tally(&of_puts).unwrap().of, 100);
}
