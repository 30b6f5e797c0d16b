//! Thresholds on recorded runs, by phase and operation.

use std::time::UNIX_EPOCH;

use engine::recorder::{Class, Ended, Recorder};
use record::hlog::{Entry, LogWriter};
use record::{EndpointLoad, LoadPhase, LoopKind, Operation, OutcomeKind, ThresholdVerdict};

use super::*;
use crate::threshold::{Threshold, evaluate};

const MS: Nanos = 1_000_000;
const S: Nanos = 1000 * MS;

/// A put that was planned and sent at `planned` and took `took`.
pub(in crate::threshold) fn put(planned: Nanos, took: Nanos, outcome: OutcomeKind) -> Ended {
    let class = if outcome.is_good() { Class::Ok } else { Class::Failed };
    Ended {
        operation: Operation::Put,
        planned,
        first: planned,
        done: planned + took,
        class,
        outcome,
        error: None,
        acknowledged_write: class == Class::Ok,
        term: None,
        redirects: 0,
        retries: 0,
        answered_after: (class == Class::Ok).then_some(took),
        refused: Vec::new(),
        parts: None,
    }
}

/// The record of a three-second run with a phase per second, after a round trip through the log format.
fn recorded(begins: Nanos, ended: &[Ended]) -> (Load, IntervalLog) {
    let load_end = begins + 3 * S;
    let mut recorder = Recorder::new(true, begins, S);
    recorder.load_ends_at(load_end);
    ended.iter().for_each(|one| recorder.planned(one.planned, 0));
    let mut by_end: Vec<&Ended> = ended.iter().collect();
    by_end.sort_by_key(|one| one.done);
    by_end.iter().for_each(|one| recorder.ended(one));
    let last = by_end.last().map_or(load_end, |one| one.done + 1);
    let totals = recorder.finish(load_end, last.max(load_end));
    let mut log = LogWriter::begin(Vec::new(), UNIX_EPOCH, &[]).unwrap();
    for interval in &totals.histograms {
        for (tag, histogram) in &interval.tagged {
            let (start, length) = (interval.start as i64, interval.length as i64);
            log.interval(Some(&tag.to_string()), start, length, histogram).unwrap();
        }
    }
    let log = IntervalLog::read(log.finish().unwrap().as_slice()).unwrap();
    let phase = |number: u64| LoadPhase {
        name: format!("stage-{}", number + 1),
        start: begins + number * S,
        end: begins + (number + 1) * S,
    };
    let load = Load {
        kind: LoopKind::Constant,
        planned: totals.planned,
        counts: totals.counts,
        ok_in_time: Some(totals.ok_in_time),
        operations: totals.summary.operations,
        total: Some(totals.summary.total),
        intervals: totals.intervals,
        phases: (0..3).map(phase).collect(),
        longest_write_gap: Some(totals.longest_write_gap),
        write_gaps: totals.write_gaps,
        ..Load::default()
    };
    (load, log)
}

fn verdict(text: &str, begins: Nanos, record: &(Load, IntervalLog)) -> (ThresholdVerdict, String) {
    let threshold: Threshold = text.parse().unwrap();
    let result = evaluate(&threshold, &evidence(&record.0, &record.1, begins));
    let asked = [threshold];
    let alone = evidence_for(&asked, &record.0, &record.1, begins);
    assert_eq!(evaluate(&asked[0], &alone), result, "evidence_for lacks a series");
    (result.verdict, result.reason)
}

#[track_caller]
fn check(begins: Nanos, record: &(Load, IntervalLog), cases: &[(&str, ThresholdVerdict, &str)]) {
    for (text, expected, words) in cases {
        let (verdict, reason) = verdict(text, begins, record);
        assert_eq!(verdict, *expected, "{text}: {reason}");
        assert!(reason.contains(words), "{text}: {reason}");
    }
}

use ThresholdVerdict::{Fail, Inconclusive, Pass};

#[test]
fn histograms_belong_to_their_interval_despite_rounding() {
    for below_a_millisecond in [0, 1, 300_000, 499_999, 500_000, 700_001, 999_999] {
        let begins = 7 * S + 123 * MS + below_a_millisecond;
        // Only the first second is slow.
        let took = |at: Nanos| if at < S { 90 * MS } else { 10 * MS };
        let all: Vec<Ended> = (0..300)
            .map(|n| (begins + n * 10 * MS, took(n * 10 * MS)))
            .map(|(planned, took)| put(planned, took, OutcomeKind::Ok))
            .collect();
        let record = recorded(begins, &all);
        check(
            begins,
            &record,
            &[
                ("response{phase=stage-1}:min>80ms", Pass, ""),
                ("response{phase=stage-1}:count>=100", Pass, "100"),
                ("response{phase=stage-2}:max<20ms", Pass, ""),
                ("response{phase=stage-2}:count<=100", Pass, "100"),
                ("response{phase=stage-3}:max<20ms", Pass, ""),
                ("response:max<20ms over 1s", Fail, "90.0 ms"),
                ("response:count>=100 over 1s", Pass, "the worst of 3"),
            ],
        );
    }
}

#[test]
fn operations_planned_in_an_outage_are_infinitely_slow() {
    let begins = 2 * S;
    // Every operation of the second second fails.
    let all: Vec<Ended> = (0..300)
        .map(|n| {
            let down = (100..200).contains(&n);
            let outcome = if down { OutcomeKind::Unavailable } else { OutcomeKind::Ok };
            put(begins + n * 10 * MS, MS, outcome)
        })
        .collect();
    let record = recorded(begins, &all);
    check(
        begins,
        &record,
        &[
            ("scheduled{phase=stage-2}:p50<1s", Fail, "infinite"),
            ("scheduled{phase=stage-2}:p50<1s allow-empty", Fail, "infinite"),
            ("scheduled{op=put,phase=stage-2}:p50<1s", Fail, "infinite"),
            ("scheduled:p50<1s over 1s", Fail, "infinite"),
            ("scheduled{phase=stage-1}:p50<1s", Pass, ""),
            // A single outage does not show how common outages are.
            ("scheduled{op=put}:p50<1s", Inconclusive, ""),
            ("scheduled{op=put}:p90<1s", Inconclusive, "infinite"),
            ("scheduled:p90<1s", Inconclusive, "infinite"),
        ],
    );
    let none: Vec<Ended> =
        (0..300).map(|n| put(begins + n * 10 * MS, MS, OutcomeKind::Unavailable)).collect();
    check(begins, &recorded(begins, &none), &[("scheduled:p50<1s", Fail, "infinite")]);
}

#[test]
fn a_burst_of_errors_is_less_certain_than_scattered_ones() {
    let begins = 2 * S;
    // A tenth of the operations fails.
    let record = |fails: &dyn Fn(u64) -> bool| {
        let all: Vec<Ended> = (0..300)
            .map(|n| {
                let outcome = if fails(n) { OutcomeKind::Unavailable } else { OutcomeKind::Ok };
                put(begins + n * 10 * MS, MS, outcome)
            })
            .collect();
        let (mut load, log) = recorded(begins, &all);
        load.endpoints =
            vec![EndpointLoad { endpoint: "a:1".into(), attempts: 300, ok: 270, ..EndpointLoad::default() }];
        (load, log)
    };
    let scattered = record(&|n| n % 10 == 0);
    let burst = record(&|n| (120..150).contains(&n));
    for threshold in ["errors:rate<4%", "errors{op=put}:rate<4%", "errors{endpoint=a:1}:rate<4%"] {
        check(begins, &scattered, &[(threshold, Fail, "10.0 %")]);
        check(begins, &burst, &[(threshold, Inconclusive, "10.0 %")]);
    }
}

#[test]
fn merged_intervals_are_evaluated_as_one() {
    let begins = 2 * S;
    let all: Vec<Ended> = (0..300).map(|n| put(begins + n * 10 * MS, MS, OutcomeKind::Ok)).collect();
    let (load, each) = recorded(begins, &all);
    let mut one = each.clone();
    one.entries = each
        .tags()
        .into_iter()
        .map(|tag| Entry::new(tag, begins as i64, 3 * S as i64, &each.total(tag).unwrap()))
        .collect();
    check(
        begins,
        &(load, one),
        &[
            ("scheduled:p50<1s over 3s", Pass, ""),
            ("response:count>=300 over 3s", Pass, "300"),
            ("errors{op=put}:rate<=0% over 3s", Pass, ""),
            ("goodput:rate>=100/s", Pass, ""),
        ],
    );
}

#[test]
fn rates_exclude_operations_after_the_measured_time() {
    let begins = 2 * S;
    // 100 operations per second are planned, but only 60 per second complete; the last ones two seconds after the plan.
    let late: Vec<Ended> = (0..300)
        .map(|n| {
            let done = begins + n * 16_700_000;
            let planned = begins + n * 10 * MS;
            put(planned, done - planned + MS, OutcomeKind::Ok)
        })
        .collect();
    check(
        begins,
        &recorded(begins, &late),
        &[
            ("goodput:rate>=99/s", Fail, "was 60.0/s"),
            ("throughput:mean>=99/s", Fail, "was 60.0/s"),
            ("goodput{phase=stage-3}:rate>=70/s", Fail, "60.0/s"),
            ("goodput{op=put}:rate>=70/s", Fail, "was 60.0/s"),
            ("throughput{op=put}:rate>=70/s", Fail, "was 60.0/s"),
            ("goodput:count>=300", Pass, ""),
            ("errors:rate<=0%", Pass, ""),
        ],
    );
    let timely: Vec<Ended> = (0..300).map(|n| put(begins + n * 10 * MS, 9 * MS, OutcomeKind::Ok)).collect();
    check(
        begins,
        &recorded(begins, &timely),
        &[("goodput:rate>=100/s", Pass, ""), ("goodput{phase=stage-3}:rate>=100/s", Pass, "")],
    );
}

#[test]
fn throughput_is_that_of_the_record() {
    let begins = 2 * S;
    // The last answers arrive 385 ms after the plan, and belong to its last interval.
    let slow: Vec<Ended> = (0..300).map(|n| put(begins + n * 10 * MS, 395 * MS, OutcomeKind::Ok)).collect();
    let record = recorded(begins, &slow);
    let (load, log) = &record;
    assert_eq!((load.intervals.len(), load.ok_per_second()), (3, Some(87.0)));
    for (text, expected) in [
        ("goodput:rate>1/s", load.ok_per_second()),
        ("goodput:mean>1/s", load.ok_per_second()),
        ("throughput:rate>1/s", load.ok_per_second()),
        ("goodput{op=put}:rate>1/s", load.ok_per_second_of(Operation::Put)),
        // Nothing is missing from the last second, in which the rate was steady.
        ("goodput{phase=stage-3}:rate>1/s", Some(100.0)),
    ] {
        let threshold: Threshold = text.parse().unwrap();
        let measured = evaluate(&threshold, &evidence(load, log, begins)).measured;
        assert_eq!(measured, expected, "{text}");
    }
}

#[test]
fn absent_outcomes_are_zero_and_unknown_series_are_missing() {
    let begins = 2 * S;
    let at = |n: Nanos| begins + n * 10 * MS;
    let clean: Vec<Ended> = (0..300).map(|n| put(at(n), MS, OutcomeKind::Ok)).collect();
    check(
        begins,
        &recorded(begins, &clean),
        &[
            ("errors{op=put,outcome=transport}:rate<=0%", Pass, "0 %"),
            ("errors{outcome=timeout_client}:rate<2%", Pass, "0 %"),
            ("errors{outcome=timeout_client,phase=stage-2}:count<1", Pass, ""),
            ("errors{op=put,phase=stage-2}:rate<=0%", Pass, ""),
            ("response{op=cas}:p50<1s", Fail, "nothing was measured"),
            ("response{op=cas}:p50<1s allow-empty", Pass, "allowed"),
            ("response{op=put,outcome=not_found,phase=stage-1}:p50<1s allow-empty", Pass, ""),
            ("errors{op=cas}:rate<1%", Fail, "nothing was measured"),
            ("errors{op=cas,outcome=transport}:rate<1% allow-empty", Pass, ""),
            ("goodput{op=cas}:rate>1/s allow-empty", Pass, ""),
            ("response{endpoint=a:1}:p50<1s allow-empty", Fail, "has no `response"),
            ("errors{endpoint=a:1}:rate<1% allow-empty", Fail, "has no `errors"),
            ("errors{endpoint=a:1,outcome=transport}:count<1 allow-empty", Fail, "has no `errors"),
            ("goodput{op=put,phase=stage-1}:rate>1/s allow-empty", Fail, "by interval"),
            ("response{phase=stage-9}:p50<1s allow-empty", Fail, "no phase"),
        ],
    );
    let mut one_bad = clean.clone();
    one_bad[150] = put(at(150), MS, OutcomeKind::Transport);
    check(
        begins,
        &recorded(begins, &one_bad),
        &[
            ("errors{outcome=transport}:count<1", Fail, "was 1"),
            ("errors{op=put,outcome=transport}:rate<=0%", Fail, "0.333 %"),
            ("errors{outcome=transport,phase=stage-2}:rate<=0%", Fail, "was 1.00 %"),
            ("errors{outcome=transport,phase=stage-1}:rate<=0%", Pass, ""),
            ("errors{op=put,outcome=transport}:count<1 over 1s", Fail, ""),
        ],
    );
    // A closed loop has no response times.
    let (mut load, mut log) = recorded(begins, &clean);
    load.kind = LoopKind::Closed;
    let planned = |tag: &str| tag.ends_with("response") || tag.ends_with("lag");
    log.entries.retain(|entry| !entry.tag.as_deref().is_some_and(planned));
    check(
        begins,
        &(load, log),
        &[
            ("scheduled:p50<1s allow-empty", Fail, "has no `scheduled"),
            ("response:p50<1s allow-empty", Fail, "has no `response"),
            ("service:p50<1s", Pass, ""),
        ],
    );
}

#[test]
fn short_gaps_are_no_outages_and_the_longest_is_always_listed() {
    let begins = 2 * S;
    let clean: Vec<Ended> = (0..300).map(|n| put(begins + n * 10 * MS, MS, OutcomeKind::Ok)).collect();
    let (mut load, log) = recorded(begins, &clean);
    assert!(load.write_gaps.is_empty() && load.longest_write_gap.is_some());
    let known = (load.clone(), log.clone());
    check(
        begins,
        &known,
        &[
            ("unavailable:count<1", Pass, "was 0"),
            ("unavailable:longest<900us", Fail, "1.00 ms"),
            ("unavailable:longest<50ms", Pass, "1.00 ms"),
            ("unavailable{phase=stage-3}:count<1", Pass, ""),
            ("unavailable{phase=stage-3}:longest<50ms", Pass, ""),
            ("unavailable:longest>1s", Fail, ""),
        ],
    );
    // With several generators, only an upper bound is known.
    (load.longest_write_gap, load.write_gap_at_most) = (None, Some(GAP_MIN - 1));
    check(
        begins,
        &(load.clone(), log.clone()),
        &[
            ("unavailable:count<1", Pass, "was 0"),
            ("unavailable:longest<1s", Pass, "at most 100 ms"),
            ("unavailable:longest>1s", Fail, "at most 100 ms, which is not > 1.00 s"),
            ("unavailable:longest<50ms", Fail, "only shows that it was between"),
        ],
    );
    load.write_gap_at_most = None;
    check(
        begins,
        &(load.clone(), log.clone()),
        &[("unavailable:longest<1s", Fail, "has no outages of writes")],
    );
    // The list was full before the longest gap.
    load.write_gaps = vec![(begins, GAP_MIN); GAPS_MAX];
    load.longest_write_gap = Some((S, begins + S));
    check(
        begins,
        &(load, log),
        &[
            ("unavailable:longest<900ms", Fail, "was 1.00 s"),
            ("unavailable:longest<=1s", Pass, "was 1.00 s"),
            ("unavailable:count<5", Fail, "at least 10,001"),
            ("unavailable:count<20k", Fail, "only shows that it was between"),
        ],
    );
}

/// All series of a record, with all windows.
fn evidence(load: &Load, log: &IntervalLog, measured_from: Nanos) -> Measurements {
    gather(load, log, measured_from, &|_| true, &|_| true)
}
