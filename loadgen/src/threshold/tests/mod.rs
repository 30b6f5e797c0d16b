//! Evaluation of thresholds; tests of the parser are in `parsing`.

use std::time::Duration;

use record::percentiles::{growing, record};
use record::{Operation, OutcomeKind, ThresholdVerdict};

use super::evaluate::{broken, due_window, gate};
use super::measurements::Slice;
use super::*;

const MS: u64 = 1_000_000;
const S: u64 = 1000 * MS;

fn threshold(text: &str) -> Threshold {
    text.parse().unwrap_or_else(|error| panic!("{error}"))
}

mod parsing;

/// Ten seconds with a thousand puts each, whose response times are 1 to 1000 times `step`.
fn ten_seconds(step: impl Fn(u64) -> u64) -> Measurements {
    let mut run = Measurements::empty(TimeWindow { start: 0, end: 10 * S });
    let response = Series::total(Metric::Response);
    let mut all = growing();
    for second in 0..10 {
        let mut slice = Slice::empty(TimeWindow { start: second * S, end: (second + 1) * S });
        let mut histogram = growing();
        for i in 1..=1000 {
            record(&mut histogram, i * step(second));
            record(&mut all, i * step(second));
        }
        slice.latencies.insert(response.clone(), (histogram, 0));
        slice.tallies.insert(Series::total(Metric::Goodput), (1000, 1000));
        run.slices.push(slice);
    }
    run.whole.latencies.insert(response, (all, 0));
    run.whole.tallies.insert(Series::total(Metric::Goodput), (10_000, 10_000));
    run.phases = vec![
        ("before".into(), TimeWindow { start: 0, end: 4 * S }),
        ("after".into(), TimeWindow { start: 4 * S, end: 10 * S }),
    ];
    run
}

fn verdict(text: &str, run: &Measurements) -> (ThresholdVerdict, String) {
    let result = evaluate(&threshold(text), run);
    assert_eq!(result.expression, threshold(text).to_string());
    (result.verdict, result.reason)
}

#[track_caller]
fn check(run: &Measurements, cases: &[(&str, ThresholdVerdict, &str)]) {
    for (text, expected, words) in cases {
        let (verdict, reason) = verdict(text, run);
        assert_eq!(verdict, *expected, "{text}: {reason}");
        assert!(reason.contains(words), "{text}: {reason}");
    }
}

use ThresholdVerdict::{Fail, Inconclusive, Pass};

#[test]
fn latencies_are_compared_with_their_limits() {
    // Up to 20 ms; p99 is 19.8 ms ± 0.04 ms.
    let run = ten_seconds(|_| 20_000);
    check(
        &run,
        &[
            ("response:p99<20ms", Pass, "p99 of response was 19.8 ms (95 % interval 19.8 ms to 19.9 ms)"),
            ("response:p99<19.8ms", Inconclusive, "lies within the interval"),
            ("response:p99<19ms", Fail, "not < 19.0 ms"),
            ("response:p99>19ms", Pass, ""),
            ("response:p50<10ms", Inconclusive, ""),
            ("response:max<=20.1ms", Pass, ""),
            ("response:min>1us", Pass, "20"),
            ("response:mean<11ms", Pass, ""),
            ("response:mean<10.01ms", Inconclusive, ""),
            ("response:count>=10k", Pass, "10,000"),
            ("response:p99.99<1s", Fail, "needs 100000 operations, but 10000 were measured"),
        ],
    );
}

#[test]
fn missing_measurements_do_not_pass() {
    let mut run = ten_seconds(|_| 20_000);
    let cas = Series { operation: Some(Operation::Cas), ..Series::total(Metric::Response) };
    run.whole.latencies.insert(cas, (growing(), 0));
    check(
        &run,
        &[
            ("response{op=cas}:p99<20ms", Fail, "nothing was measured"),
            ("response{op=cas}:p99<20ms allow-empty", Pass, "allowed"),
            ("response{op=delete}:p99<20ms", Fail, "has no `response op=delete`"),
            ("response{op=delete}:p99<20ms allow-empty", Fail, "has no `response"),
            ("response{phase=during}:p99<20ms", Fail, "no phase `during`; it has before, after"),
            ("unavailable:longest<3s", Fail, "has no outages of writes"),
            ("errors:rate<1%", Fail, "has no `errors`"),
        ],
    );
    run.whole.tallies.insert(Series::total(Metric::Errors), (0, 0));
    check(
        &run,
        &[("errors:rate<1%", Fail, "nothing was measured"), ("errors:count<1 allow-empty", Pass, "")],
    );
}

#[test]
fn phases_and_windows_are_evaluated_separately() {
    // The sixth second is ten times as slow.
    let run = ten_seconds(|second| if second == 5 { 200_000 } else { 20_000 });
    check(
        &run,
        &[
            ("response{phase=before}:p99<21ms", Pass, "between 0 ns and 4.00 s"),
            ("response{phase=after}:p99<21ms", Fail, ""),
            ("response:p99<21ms", Fail, ""),
            ("response:p50<21ms", Pass, ""),
            ("response:p50<21ms over 1s", Fail, "between 5.00 s and 6.00 s was 100 ms"),
            ("response{phase=after}:p50<21ms over 1s", Fail, "the worst of 6 windows"),
            ("response{phase=before}:p50<21ms over 1s", Pass, "the worst of 4 windows"),
            ("goodput:mean>999/s over 2s", Pass, "1,000/s; the worst of 5"),
            ("goodput:mean>1001/s over 2s", Fail, ""),
            ("response:p50<21ms over 1m", Fail, "shorter than half of"),
            // The rest is a window of its own if it has at least half the length.
            ("response{phase=after}:p90<21ms over 5s", Fail, "between 4.00 s and 9.00 s"),
            ("goodput:mean>999/s over 6s", Pass, "the worst of 2 windows"),
            ("goodput:mean>999/s over 20s", Pass, "between 0 ns and 10.0 s"),
            ("goodput:count<=3999 over 6s", Fail, "between 0 ns and 6.00 s"),
            ("goodput:count>=6000 over 6s", Pass, "between 0 ns and 6.00 s"),
            ("response:p50<21ms over 1us", Fail, "more than 10000 windows"),
        ],
    );
    // The last window counts, unless it is too short.
    let run_with_bad_end = ten_seconds(|second| if second > 6 { 200_000 } else { 20_000 });
    check(
        &run_with_bad_end,
        &[
            ("response:p50<21ms over 6s", Fail, "between 6.00 s and 10.0 s"),
            ("response:p50<21ms over 7s", Pass, "between 0 ns and 7.00 s"),
        ],
    );
    let mut unsliced = run.clone();
    unsliced.slices.clear();
    check(&unsliced, &[("response:p50<21ms over 1s", Fail, "has no data by interval")]);
}

#[test]
fn autocorrelation_widens_the_interval() {
    let mut run = ten_seconds(|_| 20_000);
    check(&run, &[("response:p99<19.9ms", Pass, "")]);
    run.independence.insert(Series::total(Metric::Response), 0.02.into());
    check(&run, &[("response:p99<19.9ms", Inconclusive, "to never"), ("response:p99<15ms", Fail, "")]);
}

#[test]
fn failed_operations_count_as_infinite() {
    let mut run = ten_seconds(|_| 20_000);
    let mut scheduled = |infinite| {
        let histogram = run.whole.latencies[&Series::total(Metric::Response)].0.clone();
        run.whole.latencies.insert(Series::total(Metric::Scheduled), (histogram, infinite));
        run.clone()
    };
    check(&scheduled(0), &[("scheduled:p99<20ms", Pass, ""), ("scheduled:max<21ms", Pass, "")]);
    check(
        &scheduled(500),
        &[
            ("scheduled:p99<20ms", Fail, "infinite, because too many operations failed"),
            ("scheduled:p90<20ms", Pass, ""),
            ("scheduled:max<1s", Fail, "infinite"),
            ("scheduled:mean<1s", Fail, "infinite"),
            ("scheduled:count<=10500", Pass, ""),
        ],
    );
    let result = evaluate(&threshold("scheduled:p99<20ms"), &scheduled(500));
    assert_eq!((result.measured, result.interval), (None, None));
    assert!(serde_json::to_string(&result).is_ok_and(|text| text.contains("\"verdict\":\"fail\"")));
}

#[test]
fn counts_shares_and_outages_are_compared_with_their_limits() {
    let mut run = ten_seconds(|_| 20_000);
    let mut errors = Series::total(Metric::Errors);
    run.whole.tallies.insert(errors.clone(), (10, 10_000));
    errors.outcome = Some(OutcomeKind::TimeoutClient);
    run.whole.tallies.insert(errors, (0, 10_000));
    run.whole.tallies.insert(Series::total(Metric::Retries), (20_000, 10_000));
    run.outages
        .insert(None, vec![TimeWindow { start: S, end: 3 * S }, TimeWindow { start: 8 * S, end: 12 * S }]);
    check(
        &run,
        &[
            // Wilson: 10 of 10,000 is 0.054 % to 0.184 %.
            ("errors:rate<1%", Pass, "was 0.100 % (95 % interval 0.0543 % to 0.184 %)"),
            ("errors:rate<0.15%", Inconclusive, ""),
            ("errors:rate<0.05%", Fail, ""),
            ("errors:rate<=0%", Fail, ""),
            ("errors{outcome=timeout_client}:rate<=0%", Pass, ""),
            ("errors:count<=10", Pass, ""),
            ("errors:rate<=1/s", Pass, ""),
            ("retries:rate<150%", Fail, "200 %"),
            ("retries:count<20001", Pass, ""),
            ("unavailable:longest<=2s", Pass, ""),
            ("unavailable:longest<2s", Fail, "2.00 s"),
            ("unavailable{phase=before}:count<=1", Pass, ""),
            ("unavailable:count<2", Fail, ""),
        ],
    );
}

#[test]
fn only_certain_failures_abort_a_run() {
    let run = ten_seconds(|second| if second == 9 { 200_000 } else { 20_000 });
    let stops = |text: &str, elapsed: u64| {
        let thresholds = [threshold("response:p99<1us"), threshold(text)];
        aborting(&thresholds, &run, Duration::from_secs(elapsed)).map(|result| result.expression)
    };
    // Without `abort`, a threshold never stops a run.
    assert_eq!(stops("response:p99<1ms", 10), None);
    assert_eq!(stops("response:p50<1ms abort", 10).as_deref(), Some("response:p50<1ms abort"));
    assert_eq!(stops("response:p50<1ms abort after 20s", 10), None);
    assert!(stops("response:p50<1ms abort after 10s", 10).is_some());
    // The whole run passes, its last second fails.
    assert_eq!(stops("response:p50<21ms abort", 10), None);
    assert!(stops("response:p50<21ms over 1s abort", 10).is_some());
    assert_eq!(stops("response:p50<21ms over 20s abort", 10), None);
    // No measurements, too few, or no certain result.
    assert_eq!(stops("response{op=get}:p50<1ms abort", 10), None);
    assert_eq!(stops("response:p99.99<1ms abort", 10), None);
    assert_eq!(stops("response{phase=never}:p50<1ms abort", 10), None);
    assert!(stops("response{phase=after}:p50<1ms abort", 10).is_some());
}

#[test]
fn a_gate_fails_every_value_beyond_the_limit() {
    let run = ten_seconds(|_| 20_000);
    // p99 is 19.8 ms ± 0.04 ms.
    for (text, sure, gated, words) in [
        ("response:p99<19.79ms", Inconclusive, Fail, "not < 19.8 ms, but not statistically certain"),
        ("response:p99<19.83ms", Inconclusive, Inconclusive, "lies within the interval"),
        ("response:p99>19.83ms", Inconclusive, Fail, "not statistically certain"),
        ("response:p99<20ms", Pass, Pass, ""),
        ("response:p99<19ms", Fail, Fail, "not < 19.0 ms"),
        ("response:p99<19.79ms over 10s", Inconclusive, Fail, "not statistically certain"),
    ] {
        assert_eq!(verdict(text, &run).0, sure, "{text}");
        let result = gate(&threshold(text), &run);
        assert_eq!(result.verdict, gated, "{text}: {}", result.reason);
        assert!(result.reason.contains(words), "{text}: {}", result.reason);
    }
    // During a run, only a certain failure aborts.
    let unsure = [threshold("response:p99<19.79ms abort")];
    assert!(aborting(&unsure, &run, Duration::from_secs(10)).is_none());
}

#[test]
fn inconclusive_fails_only_in_strict_mode() {
    assert!(Fail.counts_as_failure(false) && !Pass.counts_as_failure(true));
    assert!(Inconclusive.counts_as_failure(true) && !Inconclusive.counts_as_failure(false));
}

/// The first threshold that stops the run after this measured time.
fn aborting(
    thresholds: &[Threshold],
    evidence: &dyn Evidence,
    elapsed: Duration,
) -> Option<record::ThresholdResult> {
    thresholds
        .iter()
        .find_map(|threshold| broken(threshold, evidence, due_window(threshold, evidence, elapsed)?))
}
