//! Runs with few or no successful operations.

use record::Interval;

use super::*;

/// A run without a successful operation.
fn dead() -> Trial {
    Trial { metrics: [(Metric::Throughput, 0.0)].into(), ..Trial::default() }
}

#[test]
fn a_side_without_successful_operations_is_always_a_regression() {
    let mut store = Store::new(1.0, 0.01, seed());
    for count in [1, 6] {
        let (alive, dead) = (store.trials(count), vec![dead(); count]);
        let comparison = compare(&alive, &dead, NOISE);
        assert_eq!(comparison.verdict, ComparisonVerdict::Regressed, "{comparison:?}");
        assert_eq!(change_of(&comparison, Metric::Throughput), Change::Regressed);
        assert_eq!(change_of(&comparison, P99), Change::Regressed);
        assert!(comparison.notes.iter().any(|note| note.contains("any run of the second side")));
        assert!(comparison.notes.iter().any(|note| note.contains("client CPU")));
        let comparison = compare(&dead, &alive, NOISE);
        assert_eq!(comparison.verdict, ComparisonVerdict::Improved);
        let comparison = compare(&dead, &dead, NOISE);
        assert_eq!(comparison.verdict, ComparisonVerdict::NotComparable);
        assert_eq!(comparison.notes.len(), 2);
    }
}

#[test]
fn runs_without_successful_operations_rank_worst() {
    let mut store = Store::new(1.0, 0.01, seed());
    // Only two metrics, because Holm's correction grows with their number.
    let mut two_metrics = |count: usize| -> Vec<Trial> {
        let mut trials = store.trials(count);
        let wanted = [Metric::Throughput, P99];
        trials.iter_mut().for_each(|trial| trial.metrics.retain(|metric, _| wanted.contains(metric)));
        trials
    };
    let base = two_metrics(8);
    let mut new = two_metrics(8);
    new[..7].fill(dead());
    let comparison = compare(&base, &new, NOISE);
    assert_eq!(comparison.metrics.len(), 2, "{:?}", comparison.notes);
    assert_eq!(comparison.verdict, ComparisonVerdict::Regressed, "{comparison:?}");
    // A single run without a success may be chance.
    let mut new = two_metrics(8);
    new[0] = dead();
    let comparison = compare(&base, &new, NOISE);
    assert_eq!((comparison.metrics.len(), comparison.verdict), (2, ComparisonVerdict::Undecided));
}

#[test]
fn throughput_excludes_the_drain() {
    let mut late = run();
    let load = late.load.as_mut().unwrap();
    let second = 1_000_000_000;
    // 3500 of 5000 per second succeed in time, and the rest in a drain of five seconds.
    load.ok_in_time = Some(35_000);
    load.intervals = (2..17)
        .map(|at| Interval {
            start: at * second,
            end: (at + 1) * second,
            counts: Counts { ok: if at < 12 { 3500 } else { 3000 }, ..Counts::default() },
            planned: 5000,
            latency: Percentiles::default(),
        })
        .collect();
    assert_eq!(Trial::of("a", &late).unwrap().metrics[&Metric::Throughput], 3500.0);
}
