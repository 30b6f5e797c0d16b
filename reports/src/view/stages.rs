//! The figures of each stage of a load.

use record::detail::Buckets;
use record::hlog::IntervalLog;
use record::statistics::supported_rank;
use record::{Load, LoadPhase, LoopKind, Nanos, Run, format};

use super::seconds;

/// A row for each stage.
#[derive(Debug)]
pub(crate) struct StageTable {
    /// The cells under [`StageTable::COLUMNS`].
    pub(crate) rows: Vec<Vec<String>>,
    /// Why the rows are not exact, if they are not.
    pub(crate) caveat: Option<&'static str>,
}

const MIXED: &str =
    "Some stages share an interval, which mixes their figures. Use an --interval that divides each stage.";

/// The sum of the intervals whose midpoint lies in a stage.
#[derive(Clone, Default)]
struct Sum {
    length: Nanos,
    planned: u64,
    ok: u64,
    failures: u64,
    latencies: Buckets,
}

/// The load of a run, if it has several stages.
pub(super) fn staged(run: &Run) -> Option<&Load> {
    run.load.as_ref().filter(|load| load.kind == LoopKind::Stages && load.phases.len() > 1)
}

impl StageTable {
    pub(crate) const COLUMNS: [&'static str; 7] =
        ["stage", "length", "offered", "ok", "failures", "p50", "p99"];

    /// Without a `log`, the rows have no latencies.
    pub(super) fn of(load: &Load, log: Option<&IntervalLog>) -> Option<StageTable> {
        let (last, earlier) = load.phases.split_last()?;
        let mut is_mixed = false;
        // The stage of an interval, and its length without the drain, which belongs to the last stage.
        let mut place = |start: Nanos, end: Nanos| {
            let length = end.min(last.end).saturating_sub(start);
            let index = earlier.partition_point(|stage| stage.end <= start + length / 2);
            let stage = &load.phases[index];
            let outside = stage.start.saturating_sub(start).max(end.min(last.end).saturating_sub(stage.end));
            is_mixed |= outside > length / 100;
            (index, length)
        };
        let mut sums = vec![Sum::default(); load.phases.len()];
        for interval in &load.intervals {
            let (index, length) = place(interval.start, interval.end);
            let (sum, counts) = (&mut sums[index], interval.counts);
            sum.length = sum.length.saturating_add(length);
            sum.planned = sum.planned.saturating_add(interval.planned);
            sum.ok = sum.ok.saturating_add(counts.ok);
            sum.failures = sum.failures.saturating_add(counts.total() - counts.ok);
        }
        for entry in log.into_iter().flat_map(|log| log.tagged(None)) {
            let time = |time: i64| Nanos::try_from(time).unwrap_or(0);
            let (index, _) = place(time(entry.start), time(entry.start.saturating_add(entry.length)));
            let sum = &mut sums[index];
            sum.latencies = sum.latencies.with(&Buckets::of(&entry.histogram()));
        }
        // Answers in the drain are no throughput.
        let late = load.ok_in_time.map_or(0, |in_time| load.counts.ok.saturating_sub(in_time));
        let sum = sums.last_mut()?;
        sum.ok = sum.ok.saturating_sub(late);
        let rows = load.phases.iter().zip(&sums).map(|(stage, sum)| row(stage, sum));
        Some(StageTable { rows: rows.collect(), caveat: is_mixed.then_some(MIXED) })
    }
}

fn row(stage: &LoadPhase, sum: &Sum) -> Vec<String> {
    // Without an interval this is not finite, and shown as a dash.
    let rate = |count: u64| format::rate(count as f64 / seconds(sum.length));
    vec![
        format::printable(&stage.name),
        format::duration(stage.end.saturating_sub(stage.start)),
        rate(sum.planned),
        rate(sum.ok),
        if sum.length == 0 && sum.failures == 0 { "–".into() } else { format::grouped(sum.failures) },
        percentile(&sum.latencies, 500_000),
        percentile(&sum.latencies, 990_000),
    ]
}

/// A percentile as text; a dash if there are too few values.
pub(crate) fn percentile(values: &Buckets, millionths: u32) -> String {
    let rank = supported_rank(millionths, values.count());
    rank.and_then(|rank| values.at_rank(rank)).map_or_else(|| "–".into(), format::duration)
}

#[cfg(test)]
mod tests {
    use hdrhistogram::Histogram;
    use record::hlog::Entry;
    use record::{Counts, Interval, Percentiles};

    use super::*;
    use crate::document::Depth;
    use crate::{ColorMode, JudgedRun};

    const S: Nanos = 1_000_000_000;

    /// Two seconds at 100/s, and one at 400/s that is ten times as slow and has failures. The second stage begins at `step`.
    fn steps(step: Nanos) -> (Run, IntervalLog) {
        let mut log = IntervalLog::empty(std::time::UNIX_EPOCH);
        let mut intervals = Vec::new();
        for (start, ok, failed, took) in
            [(0, 100, 0, 2_000_000), (S, 100, 0, 2_000_000), (2 * S, 370, 30, 20_000_000)]
        {
            let mut histogram = Histogram::<u64>::new(3).unwrap();
            histogram.record_n(took, ok).unwrap();
            log.entries.push(Entry::new(None, start as i64, S as i64, &histogram));
            let counts = Counts { ok, failed, ..Counts::default() };
            let latency = Percentiles::default();
            intervals.push(Interval { start, end: start + S, planned: ok + failed, counts, latency });
        }
        let phases = vec![
            LoadPhase { name: "stage-1".into(), start: 0, end: step },
            LoadPhase { name: "stage-2".into(), start: step, end: 3 * S },
        ];
        let load = Load { kind: LoopKind::Stages, intervals, phases, ..Load::default() };
        (Run { load: Some(load), ..Run::default() }, log)
    }

    #[test]
    fn every_output_has_a_row_for_each_stage() {
        let (run, log) = steps(2 * S);
        let judged = JudgedRun::of(&run).with_stages(Some(&log));
        let table = judged.stages.as_ref().unwrap();
        assert_eq!(table.rows[0][..5], ["stage-1", "2.00 s", "100/s", "100/s", "0"]);
        assert_eq!(table.rows[1][..5], ["stage-2", "1.00 s", "400/s", "370/s", "30"]);
        let median = |row: usize| table.rows[row][5].trim_end_matches(" ms").parse::<f64>().unwrap().round();
        assert_eq!((median(0), median(1), table.caveat), (2.0, 20.0, None));
        for text in [
            judged.document().text(Depth::Brief, ColorMode::Never),
            judged.document().markdown(),
            judged.page(&crate::detail::Detail::default()),
        ] {
            assert!(text.contains("370/s"), "{text}");
        }
    }

    #[test]
    fn stages_that_share_an_interval_are_said_to_be_mixed() {
        let (run, log) = steps(S + S / 2);
        assert_eq!(JudgedRun::of(&run).with_stages(Some(&log)).stages.unwrap().caveat, Some(MIXED));
    }
}
