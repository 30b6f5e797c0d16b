//! Latency histograms per time slice, from the interval log.

use std::collections::BTreeMap;

use super::Buckets;
use super::packed::Packer;
use crate::hlog::IntervalLog;
use crate::{Measure, Nanos, Operation, OutcomeKind};

/// Maximum number of slices in a page; the intervals of longer runs are merged.
pub const SLICES_MAX: usize = 600;

/// The latencies of a run in consecutive time slices.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Slices {
    /// Start and end of each slice.
    pub bounds: Vec<(Nanos, Nanos)>,
    /// Kinds of latency, the main one first.
    pub series: Vec<Series>,
}

/// The histograms of one kind of latency.
#[derive(Debug, Clone, PartialEq)]
pub struct Series {
    /// The operation; absent for all together.
    pub operation: Option<Operation>,
    /// What was measured.
    pub measure: Measure,
    /// One histogram per slice.
    pub slices: Vec<Buckets>,
}

impl Series {
    /// The name of the series, such as `all, response`.
    pub fn name(&self) -> String {
        let whose = self.operation.map_or("all", Operation::as_str);
        format!("{whose}, {}", self.measure.as_str())
    }

    /// The sum of all slices.
    pub fn total(&self) -> Buckets {
        self.slices.iter().fold(Buckets::default(), |all, one| all.with(one))
    }
}

impl Slices {
    /// The latencies of successful operations; `None` if there were none. The main latency is the response time, or the
    /// service time in a closed loop.
    pub fn of(log: &IntervalLog, closed: bool) -> Option<Slices> {
        let headline = Measure::main(!closed);
        let mut found: BTreeMap<(Option<Operation>, Measure), BTreeMap<i64, Buckets>> = BTreeMap::new();
        let mut ends: BTreeMap<i64, i64> = BTreeMap::new();
        for entry in &log.entries {
            let end = ends.entry(entry.start).or_insert(entry.start);
            *end = entry.start.saturating_add(entry.length).max(*end);
            let Some((operation, measure)) = series_of(entry.tag.as_deref(), headline) else {
                continue;
            };
            let buckets = Buckets::of(&entry.histogram());
            let all = (measure != headline).then_some(None);
            for whose in [Some(operation), all].into_iter().flatten() {
                let slice = found.entry((whose, measure)).or_default().entry(entry.start);
                let sum = slice.or_default();
                *sum = sum.with(&buckets);
            }
        }
        let ends: Vec<(i64, i64)> = ends.into_iter().collect();
        let merged = ends.len().div_ceil(SLICES_MAX).max(1);
        let groups: Vec<&[(i64, i64)]> = ends.chunks(merged).collect();
        let time = |time: i64| Nanos::try_from(time).unwrap_or(0);
        let series = found.into_iter().map(|((operation, measure), by_start)| Series {
            operation,
            measure,
            slices: groups.iter().map(|group| sum(group, &by_start)).collect(),
        });
        let mut series: Vec<Series> = series.collect();
        series.retain(|series| series.slices.iter().any(|slice| slice.count() > 0));
        series.sort_by_key(|series| (series.operation, series.measure));
        (!series.is_empty()).then(|| Slices {
            bounds: groups
                .iter()
                .filter_map(|group| Some((time(group.first()?.0), time(group.last()?.1))))
                .collect(),
            series,
        })
    }

    /// The series of all operations together.
    pub fn of_all(&self, measure: Measure) -> Option<&Series> {
        let wanted = |series: &&Series| series.operation.is_none() && series.measure == measure;
        self.series.iter().find(wanted)
    }

    /// The sum of all slices whose midpoint lies in a time range.
    pub fn between(&self, series: &Series, from: Nanos, to: Nanos) -> Buckets {
        let inside = |(start, end): &(Nanos, Nanos)| (from..to).contains(&(start + (end - start) / 2));
        let slices = self.bounds.iter().zip(&series.slices);
        let chosen = slices.filter(|(bounds, _)| inside(bounds)).map(|(_, slice)| slice);
        chosen.fold(Buckets::default(), |all, one| all.with(one))
    }

    /// The packed slices: their number, then start (difference to the last end) and length of each in microseconds, then
    /// for each slice of each series the number of non-empty buckets, and index (difference to the last) and count of
    /// each.
    pub fn packed(&self) -> String {
        let mut packer = Packer::default();
        packer.push(self.bounds.len() as u64);
        let mut last_end = 0;
        for (start, end) in &self.bounds {
            packer.push((start / 1000).saturating_sub(last_end));
            packer.push((end / 1000).saturating_sub(start / 1000));
            last_end = end / 1000;
        }
        for slice in self.series.iter().flat_map(|series| &series.slices) {
            packer.push(slice.0.len() as u64);
            let mut last = 0;
            for (index, count) in &slice.0 {
                packer.push(u64::from(index - last));
                packer.push(*count);
                last = *index;
            }
        }
        packer.finish()
    }
}

fn sum(group: &[(i64, i64)], by_start: &BTreeMap<i64, Buckets>) -> Buckets {
    let slices = group.iter().filter_map(|(start, _)| by_start.get(start));
    slices.fold(Buckets::default(), |all, one| all.with(one))
}

/// Operation and measure of a log entry; `None` if the page does not show it.
fn series_of(tag: Option<&str>, headline: Measure) -> Option<(Option<Operation>, Measure)> {
    let Some(tag) = tag else {
        return Some((None, headline));
    };
    let mut words = tag.split('.');
    let (operation, outcome, measure) = (words.next()?, words.next()?, words.next()?);
    let operation = Operation::ALL.into_iter().find(|o| o.as_str() == operation)?;
    let outcome = OutcomeKind::ALL.into_iter().find(|o| o.as_str() == outcome)?;
    let measures = [Measure::Response, Measure::Service];
    let measure = measures.into_iter().find(|m| m.as_str() == measure)?;
    // A closed loop has no planned start times, and so no response times.
    let measured = headline == Measure::Response || measure == Measure::Service;
    (outcome.is_good() && measured).then_some((Some(operation), measure))
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use hdrhistogram::Histogram;

    use super::super::packed::unpack;
    use super::*;
    use crate::hlog::Entry;

    const SECOND: i64 = 1_000_000_000;

    fn log(seconds: i64) -> IntervalLog {
        let mut log = IntervalLog::empty(SystemTime::UNIX_EPOCH);
        let values = |value: u64, count: u64| {
            let mut histogram = Histogram::new(3).unwrap();
            histogram.record_n(value, count).unwrap();
            histogram
        };
        for second in 0..seconds {
            let mut add = |tag, histogram| {
                log.entries.push(Entry::new(tag, second * SECOND, SECOND, &histogram));
            };
            add(None, values(2_000_000, 3));
            add(Some("put.ok.response"), values(2_000_000, 2));
            add(Some("cas.cas_conflict.response"), values(2_000_000, 1));
            add(Some("put.ok.service"), values(1_000_000, 2));
            add(Some("cas.cas_conflict.service"), values(1_000_000, 1));
            add(Some("put.timeout_client.response"), values(9_000_000, 5));
            add(Some("put.ok.lag"), values(9_000_000, 5));
        }
        log
    }

    #[test]
    fn successful_operations_are_summed_by_operation_and_in_total() {
        let slices = Slices::of(&log(3), false).unwrap();
        let found: Vec<(String, u64)> =
            slices.series.iter().map(|series| (series.name(), series.total().count())).collect();
        let expected = [
            ("all, response", 9),
            ("all, service", 9),
            ("put, response", 6),
            ("put, service", 6),
            ("cas, response", 3),
            ("cas, service", 3),
        ];
        assert_eq!(found, expected.map(|(name, count)| (name.to_owned(), count)));
        assert_eq!(
            slices.bounds,
            [(0, 1), (1, 2), (2, 3)].map(|(a, b)| (a * 1_000_000_000, b * 1_000_000_000))
        );
    }

    #[test]
    fn a_closed_loop_has_no_response_times() {
        let slices = Slices::of(&log(1), true).unwrap();
        assert_eq!(slices.series[0].name(), "all, service");
        assert_eq!(slices.series[0].total().count(), 3);
    }

    #[test]
    fn intervals_of_a_long_run_are_merged() {
        let slices = Slices::of(&log(700), false).unwrap();
        assert_eq!(slices.bounds.len(), 350);
        assert_eq!(slices.series[0].total().count(), 2100);
        let series = &slices.series[0];
        assert_eq!(slices.between(series, 0, 6_000_000_000).count(), 18);
    }

    #[test]
    fn slices_are_packed_as_documented() {
        let slices = Slices::of(&log(2), false).unwrap();
        let numbers = unpack(&slices.packed());
        assert_eq!(numbers[..5], [2, 0, 1_000_000, 0, 1_000_000]);
        // One bucket, with three values.
        assert_eq!((numbers[5], numbers[7]), (1, 3));
        assert_eq!(numbers.len(), 5 + 6 * 2 * 3);
    }

    #[test]
    fn a_log_without_successful_operations_has_no_slices() {
        assert_eq!(Slices::of(&IntervalLog::empty(SystemTime::UNIX_EPOCH), false), None);
    }
}
