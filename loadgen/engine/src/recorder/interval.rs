//! Histograms of one interval.

use hdrhistogram::Histogram;
use record::percentiles::Latencies;
use record::{Counts, Interval, Measure, Nanos, Operation, OutcomeKind};

use super::{Class, Ended, Tag};

const SERIES: usize = Operation::ALL.len() * OutcomeKind::ALL.len() * Measure::ALL.len();

/// Latencies of the operations planned in one interval.
#[derive(Debug)]
pub struct IntervalHistograms {
    /// Start of the interval on the run's clock.
    pub start: Nanos,
    pub length: Nanos,
    /// Latency of all successful operations: response time in an open loop, service time in a closed one.
    pub all: Histogram<u64>,
    /// Histograms by tag, in ascending order.
    pub tagged: Vec<(Tag, Histogram<u64>)>,
}

impl IntervalHistograms {
    /// Merges the following interval into this one.
    pub(crate) fn absorb(&mut self, next: &IntervalHistograms) {
        let sum = |into: &mut Histogram<u64>, more: &Histogram<u64>| {
            into.add(more).expect("histograms resize automatically");
        };
        self.length = (next.start + next.length).saturating_sub(self.start);
        sum(&mut self.all, &next.all);
        for (tag, values) in &next.tagged {
            match self.tagged.binary_search_by_key(tag, |(tag, _)| *tag) {
                Ok(place) => sum(&mut self.tagged[place].1, values),
                Err(place) => self.tagged.insert(place, (*tag, values.clone())),
            }
        }
    }
}

/// Latencies by tag. A series allocates memory when it gets its first value.
#[derive(Debug)]
pub(super) struct SeriesTable(Vec<Option<Box<Latencies>>>);

impl Default for SeriesTable {
    fn default() -> Self {
        SeriesTable((0..SERIES).map(|_| None).collect())
    }
}

impl SeriesTable {
    /// Adds a value.
    pub(super) fn record(&mut self, tag: Tag, value: Nanos) {
        self.0[index(tag)].get_or_insert_default().record(value);
    }

    /// All series that have values.
    pub(super) fn iter(&self) -> impl Iterator<Item = (Tag, &Latencies)> {
        let all = self.0.iter().enumerate();
        all.filter_map(|(number, series)| Some((tag(number), series.as_deref()?)))
    }

    /// Adds all values of another table.
    pub(super) fn absorb(&mut self, other: &SeriesTable) {
        for (mine, theirs) in self.0.iter_mut().zip(&other.0) {
            if let Some(theirs) = theirs {
                mine.get_or_insert_default().absorb(theirs);
            }
        }
    }

    /// Adds values to one series.
    pub(super) fn merge_series(&mut self, tag: Tag, values: &Latencies) {
        self.0[index(tag)].get_or_insert_default().absorb(values);
    }

    fn into_histograms(self) -> Vec<(Tag, Histogram<u64>)> {
        let filled = self.0.into_iter().enumerate();
        filled.filter_map(|(number, series)| Some((tag(number), series?.into_histogram()))).collect()
    }
}

fn index(tag: Tag) -> usize {
    (tag.operation as usize * OutcomeKind::ALL.len() + tag.outcome as usize) * Measure::ALL.len()
        + tag.measure as usize
}

fn tag(index: usize) -> Tag {
    Tag {
        operation: Operation::ALL[index / Measure::ALL.len() / OutcomeKind::ALL.len()],
        outcome: OutcomeKind::ALL[index / Measure::ALL.len() % OutcomeKind::ALL.len()],
        measure: Measure::ALL[index % Measure::ALL.len()],
    }
}

/// An interval that still has open operations, or has not ended.
#[derive(Debug, Default)]
pub(super) struct OpenInterval {
    /// Number of operations planned in this interval.
    pub(super) planned: u64,
    /// How many of the planned operations have ended.
    ended: u64,
    /// Outcomes of the operations that ended in this interval, whenever they were planned.
    pub(super) counts: Counts,
    /// Latency of the successful operations planned in this interval.
    pub(super) headline: Latencies,
    pub(super) series: SeriesTable,
}

impl OpenInterval {
    /// Adds an operation planned in this interval; `latency` is its response time, or its service time in a closed
    /// loop.
    pub(super) fn ended(&mut self, ended: &Ended, open_loop: bool, latency: Nanos) {
        self.ended += 1;
        if ended.outcome.is_good() {
            self.headline.record(latency);
        }
        record_latencies(&mut self.series, ended, open_loop);
    }

    /// Whether all operations planned in this interval have ended.
    pub(super) fn is_complete(&self) -> bool {
        self.ended >= self.planned
    }

    /// The histograms for the interval log; `None` if no operation ended.
    pub(super) fn into_histograms(self, start: Nanos, length: Nanos) -> Option<IntervalHistograms> {
        let tagged = self.series.into_histograms();
        (!tagged.is_empty()).then(|| IntervalHistograms {
            start,
            length,
            all: self.headline.into_histogram(),
            tagged,
        })
    }
}

/// Records all latencies of an operation.
pub(super) fn record_latencies(series: &mut SeriesTable, ended: &Ended, open_loop: bool) {
    let tag = |measure| Tag { operation: ended.operation, outcome: ended.outcome, measure };
    let unsent = ended.class == Class::Unsent;
    if open_loop {
        series.record(tag(Measure::Response), ended.done.saturating_sub(ended.planned));
        if !unsent {
            series.record(tag(Measure::Lag), ended.first.saturating_sub(ended.planned));
        }
    }
    if !unsent {
        series.record(tag(Measure::Service), ended.done.saturating_sub(ended.first));
    }
    if let Some(attempt) = ended.answered_after {
        series.record(tag(Measure::Attempt), attempt);
    }
    for (outcome, attempt) in &ended.refused {
        let refused = Tag { outcome: *outcome, ..tag(Measure::Attempt) };
        series.record(refused, *attempt);
    }
}

/// Merges a last interval without planned operations into the one before, if it is shorter than half an interval. On
/// its own, its few late answers would show as a spike.
pub(super) fn merge_short_tail(intervals: &mut Vec<Interval>, interval_ns: Nanos) {
    let short = |last: &Interval| last.planned == 0 && last.end.saturating_sub(last.start) < interval_ns / 2;
    if intervals.len() < 2 || !intervals.last().is_some_and(short) {
        return;
    }
    if let (Some(tail), Some(last)) = (intervals.pop(), intervals.last_mut()) {
        last.end = tail.end;
        last.counts += tail.counts;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_tag_has_its_own_index() {
        for number in 0..SERIES {
            assert_eq!(index(tag(number)), number);
        }
        for (number, operation) in Operation::ALL.into_iter().enumerate() {
            assert_eq!(operation as usize, number);
        }
        for (number, outcome) in OutcomeKind::ALL.into_iter().enumerate() {
            assert_eq!(outcome as usize, number);
        }
    }
}
