use proptest::prelude::*;
use record::hlog::Entry;
use record::{LoadVerdict, LoopKind, Operation, OutcomeKind};

use super::*;
use crate::recorder::{Class, Ended, IntervalHistograms, Recorder};

const MS: Nanos = 1_000_000;
const S: Nanos = 1000 * MS;
const BEGINS: Nanos = 2 * S;
const END: Nanos = 7 * S;

/// An operation: planned time, wait, latency, type and outcome.
type TestOperation = (Nanos, Nanos, Nanos, usize, usize);

fn test_operation() -> impl Strategy<Value = TestOperation> {
    (0..4 * S, 0..300 * MS, 1..600 * MS, 0..Operation::ALL.len(), 0..4_usize)
}

fn ended(test_operation: TestOperation) -> Ended {
    let (planned, wait, took, operation, how) = test_operation;
    let (class, outcome) = [
        (Class::Ok, OutcomeKind::Ok),
        (Class::Failed, OutcomeKind::Unavailable),
        (Class::Unknown, OutcomeKind::TimeoutClient),
        (Class::Unsent, OutcomeKind::Shed),
    ][how];
    let (planned, first) = (BEGINS + planned, BEGINS + planned + wait);
    let operation = Operation::ALL[operation];
    Ended {
        operation,
        planned,
        first,
        done: first + took,
        class,
        outcome,
        error: (class == Class::Failed).then(|| format!("error {}", took % 3)),
        acknowledged_write: class == Class::Ok,
        term: Some(took % 2),
        redirects: u32::from(took % 5 == 0),
        retries: u32::from(took % 7 == 0),
        answered_after: (class == Class::Ok).then_some(took),
        refused: Vec::new(),
        parts: (operation == Operation::Rmw).then_some([took / 3, took - took / 3]),
    }
}

/// The result of an agent that ran these operations.
fn part(operations: &[TestOperation]) -> RunData {
    let mut recorder = Recorder::new(true, BEGINS, S);
    for test_operation in operations {
        let ended = ended(*test_operation);
        recorder.planned(ended.planned, test_operation.1 / 2);
        recorder.queued(test_operation.1 - test_operation.1 / 2);
    }
    let mut by_end: Vec<Ended> = operations.iter().map(|test_operation| ended(*test_operation)).collect();
    by_end.sort_by_key(|ended| ended.done);
    by_end.iter().for_each(|ended| recorder.ended(ended));
    let totals = recorder.finish(END, END);
    let mut log = IntervalLog::empty(std::time::UNIX_EPOCH);
    for IntervalHistograms { start, length, all, tagged } in &totals.histograms {
        let (start, length) = (*start as i64, *length as i64);
        log.entries.push(Entry::new(None, start, length, all));
        for (tag, histogram) in tagged {
            let tag = tag.to_string();
            log.entries.push(Entry::new(Some(&tag), start, length, histogram));
        }
    }
    let load = Load {
        kind: LoopKind::Poisson,
        planned: totals.planned,
        counts: totals.counts,
        operations: totals.summary.operations,
        total: Some(totals.summary.total),
        lag: Some(totals.lag),
        intervals: totals.intervals,
        terms: totals.terms,
        redirects: totals.redirects,
        retries: totals.retries,
        longest_write_gap: Some(totals.longest_write_gap),
        write_gaps: totals.write_gaps,
        ..Load::default()
    };
    // Simulates the transfer: series by name, with packed histograms.
    let series: Vec<(String, Latencies)> = totals
        .latency_totals
        .series()
        .into_iter()
        .map(|(name, latencies)| {
            let (histogram, min, max, sum) = latencies.parts();
            let histogram = hlog::unpack(&hlog::pack(histogram)).unwrap();
            (name, Latencies::from_parts(histogram, min, max, sum).unwrap())
        })
        .collect();
    let latency_totals = LatencyTotals::rebuild(&load, 1.0.into(), &series).unwrap();
    RunData { write_silences: totals.write_silences, ..RunData::bare(load, log, latency_totals) }
}

/// Removes the confidence intervals, which merged results cannot reproduce.
fn bare(mut load: Load) -> Load {
    let operations = load.operations.values_mut().chain(load.total.as_mut());
    for operation in operations {
        let all = [
            &mut operation.response,
            &mut operation.service,
            &mut operation.attempt,
            &mut operation.scheduled,
        ];
        for percentiles in all.into_iter().flatten() {
            percentiles.confidence = None;
        }
    }
    load
}

proptest! {
    #![proptest_config(testkit::properties(6))]

    /// Merged parts equal the whole run: counts, percentiles, minimum, maximum and mean, intervals, terms, and every
    /// histogram of the log.
    #[test]
    fn merged_parts_equal_the_whole_run(
        operations in proptest::collection::vec(test_operation(), 1..150),
        of in 1_usize..5,
    ) {
        let whole = part(&operations);
        let parts: Vec<(String, RunData)> = (0..of)
            .map(|index| {
                let own: Vec<TestOperation> = operations.iter().skip(index).step_by(of).copied().collect();
                (format!("a{index}"), part(&own))
            })
            .collect();
        let merged = RunData::of(parts, S, Duration::MAX).unwrap();
        let load = Load {
            verdict: whole.load.verdict.clone(),
            longest_write_gap: whole.load.longest_write_gap,
            write_gap_at_most: None,
            write_gaps: whole.load.write_gaps.clone(),
            ..bare(merged.load.clone())
        };
        prop_assert_eq!(load, bare(whole.load.clone()));
        prop_assert_eq!(merged.latencies.tags(), whole.latencies.tags());
        let parts_of = |log: &IntervalLog| -> BTreeMap<(i64, Option<String>), hdrhistogram::Histogram<u64>> {
            log.entries
                .iter()
                .filter(|entry| !entry.histogram().is_empty())
                .map(|entry| ((entry.start, entry.tag.clone()), entry.histogram()))
                .collect()
        };
        prop_assert_eq!(parts_of(&merged.latencies), parts_of(&whole.latencies));
    }

    /// The silences of all agents together are the overlaps of their silences.
    #[test]
    fn common_gaps_are_the_gaps_of_the_whole(
        writes in proptest::collection::vec((0..5000_u64, any::<bool>()), 1..60),
    ) {
        let gaps = |of: &dyn Fn(&(u64, bool)) -> bool| -> Vec<(Nanos, Nanos)> {
            let mut times: Vec<Nanos> = writes.iter().filter(|write| of(write)).map(|(at, _)| at * MS).collect();
            times.extend([0, 5000 * MS]);
            times.sort_unstable();
            let pairs = times.windows(2).map(|pair| (pair[0], pair[1] - pair[0]));
            pairs.filter(|(_, length)| *length >= GAP_MIN).collect()
        };
        let (left, right) = (gaps(&|write| write.1), gaps(&|write| !write.1));
        prop_assert_eq!(common_gaps(&left, &right), gaps(&|_| true));
    }
}

#[test]
fn the_worst_agent_decides_and_is_named() {
    let enough: Vec<TestOperation> = (0..200).map(|n| (n * MS, 0, MS, 0, 0)).collect();
    let merge = |verdicts: [LoadVerdict; 2], operations: &[TestOperation]| {
        let parts = ["a", "b"].into_iter().zip(verdicts);
        let parts = parts
            .map(|(agent, verdict)| {
                let mut part = part(operations);
                part.load.verdict = verdict;
                (agent.to_owned(), part)
            })
            .collect();
        RunData::of(parts, S, Duration::MAX).unwrap().load.verdict
    };
    let bound = LoadVerdict::GeneratorBound("busy".into());
    let noisy = LoadVerdict::Noisy("steal".into());
    assert_eq!(
        merge([noisy.clone(), bound.clone()], &enough),
        LoadVerdict::GeneratorBound("agent b: busy".into())
    );
    assert_eq!(merge([LoadVerdict::Valid, noisy], &enough), LoadVerdict::Noisy("agent b: steal".into()));
    let thin = LoadVerdict::TooThin("few".into());
    assert_eq!(
        merge([thin.clone(), LoadVerdict::Valid], &enough),
        LoadVerdict::Valid,
        "enough operations in total"
    );
    assert!(matches!(
        merge([thin, bound], &enough[..20]),
        LoadVerdict::TooThin(reason) if reason.starts_with("only 40 operations")
    ));
}

#[test]
fn more_agents_do_not_raise_the_effective_sample_size() {
    let many: Vec<TestOperation> = (0..2000).map(|n| (n * 2 * MS, 0, MS + n * 1000, 0, 0)).collect();
    let effective = |parts: usize| {
        let parts = (0..parts).map(|n| (format!("a{n}"), part(&many))).collect();
        let merged = RunData::of(parts, S, Duration::MAX).unwrap();
        merged.latency.confidence.unwrap().effective_count
    };
    assert!((effective(1) - effective(4)).abs() < 1e-6);
}

#[test]
fn no_parts_give_no_result() {
    assert!(RunData::of(Vec::new(), S, Duration::MAX).is_none());
}

#[test]
fn short_gaps_have_an_upper_bound() {
    let merged = |operations: [&[TestOperation]; 2]| {
        let parts = operations.iter().enumerate();
        let parts = parts.map(|(n, operations)| (format!("a{n}"), part(operations))).collect();
        RunData::of(parts, S, Duration::MAX).unwrap().load
    };
    let writes = |from: u64| -> Vec<TestOperation> {
        (0..85).map(|n| (from + n * 60 * MS, 0, MS, Operation::Put as usize, 0)).collect()
    };
    let often = merged([&writes(0), &writes(30 * MS)]);
    assert_eq!((often.longest_write_gap, often.write_gaps.len()), (None, 0));
    assert!(often.write_gap_at_most.is_some_and(|at_most| at_most < GAP_MIN));
    // A pause is no gap.
    let paused = merged([&writes(0)[..40], &writes(30 * MS)[..40]]);
    assert_eq!((paused.longest_write_gap, paused.write_gaps.len()), (None, 0));
    // A gap lasts from the first write of any agent that fails to the next one of any agent that succeeds.
    let put = |at: Nanos, how: usize| -> TestOperation { (at, 0, MS, Operation::Put as usize, how) };
    let outage = merged([&[put(S, 1), put(4 * S, 0)], &[put(2 * S, 1), put(3 * S, 0)]]);
    assert_eq!(outage.write_gaps, [(BEGINS + S, 2 * S + MS), (BEGINS + 3 * S + MS, S)]);
    assert_eq!((outage.longest_write_gap, outage.write_gap_at_most), (Some((2 * S + MS, BEGINS + S)), None));
    // If the writes of one agent are unknown, so is the bound.
    let mut parts = vec![("a".into(), part(&writes(0))), ("b".into(), part(&writes(0)))];
    parts[1].1.load.longest_write_gap = None;
    let unknown = RunData::of(parts, S, Duration::MAX).unwrap().load;
    assert_eq!((unknown.longest_write_gap, unknown.write_gap_at_most), (None, None));
}
