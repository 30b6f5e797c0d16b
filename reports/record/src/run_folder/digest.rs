//! Load statistics computed from a history, for a run without `load.json`.
//!
//! Every operation of the load is counted once, by its outcome. As in `load.json`, auxiliary clients, the final reads and the expected
//! refusals of followers are left out. Percentiles are exact, and absent if the sample is too small. A
//! history has no planned start times, so there are no response times and no count of operations that were never sent.

use std::collections::{BTreeMap, HashMap};

use super::{Counts, Interval, Operation, OperationLoad, Percentiles, RecordError};
use super::{HistoryReader, TornLine};
use crate::statistics::supported_rank;
use crate::{
    ErrorCounts, Event, EventKind, FIRST_AUXILIARY_PROCESS, FOLLOWER_REFUSAL, Function, MISMATCH, Nanos,
    Timeline,
};

/// Length of an interval, unless that gives more than [`INTERVALS_MAX`].
const INTERVAL: Nanos = 1_000_000_000;

const INTERVALS_MAX: u64 = 600;

/// Load statistics from a history.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct HistoryDigest {
    /// Lines read.
    pub events: u64,
    /// When the first operation started.
    pub start: Nanos,
    /// Time of the last event.
    pub end: Nanos,
    /// Outcomes of the operations; those still open at the end are unknown.
    pub counts: Counts,
    /// Totals by operation, with service times only.
    pub operations: BTreeMap<Operation, OperationLoad>,
    /// Counts are by completion time, latencies (service times) by start time.
    pub intervals: Vec<Interval>,
    /// Duration and start of the longest gap between acknowledged writes; absent without writes.
    pub longest_write_gap: Option<(Nanos, Nanos)>,
    /// Set if the last line is incomplete.
    pub torn: Option<TornLine>,
    /// The line where reading stopped, and why.
    pub damaged: Option<String>,
}

struct Completed {
    function: Function,
    kind: EventKind,
    /// Whether the operation is an acknowledged write.
    wrote: bool,
    start: Nanos,
    end: Nanos,
}

impl HistoryDigest {
    /// Reads a history up to its end or the first invalid line.
    pub fn of(reader: HistoryReader) -> Result<HistoryDigest, RecordError> {
        HistoryDigest::read(reader, None)
    }

    /// Like [`history_digest`], from a file.
    pub(super) fn read(
        mut reader: HistoryReader,
        timeline: Option<&Timeline>,
    ) -> Result<HistoryDigest, RecordError> {
        let mut collector = Collector::new(timeline);
        let mut damaged = None;
        for event in reader.by_ref() {
            match event {
                Ok(event) => collector.event(event),
                Err(RecordError::Line { line, source, .. }) => {
                    damaged = Some(format!("line {line} is not an event: {source}"));
                }
                Err(error) => return Err(error),
            }
        }
        Ok(HistoryDigest { torn: reader.torn(), damaged, ..collector.finish() })
    }
}

impl FromIterator<Event> for HistoryDigest {
    fn from_iter<T: IntoIterator<Item = Event>>(events: T) -> Self {
        history_digest(events, None)
    }
}

/// The digest of a run's events. The timeline says when the final reads have begun.
pub fn history_digest(events: impl IntoIterator<Item = Event>, timeline: Option<&Timeline>) -> HistoryDigest {
    let mut collector = Collector::new(timeline);
    events.into_iter().for_each(|event| collector.event(event));
    collector.finish()
}

#[derive(Default)]
struct Collector {
    final_reads_from: Option<Nanos>,
    events: u64,
    end: Nanos,
    open: HashMap<u64, (Function, Nanos)>,
    completed: Vec<Completed>,
    errors: BTreeMap<Function, ErrorCounts>,
}

impl Collector {
    fn new(timeline: Option<&Timeline>) -> Collector {
        Collector {
            final_reads_from: timeline.and_then(|timeline| timeline.final_reads_from),
            ..Collector::default()
        }
    }

    fn is_of_load(&self, event: &Event) -> bool {
        let start = match self.open.get(&event.process) {
            Some((_, start)) if event.kind != EventKind::Invoke => *start,
            _ => event.time,
        };
        event.process < FIRST_AUXILIARY_PROCESS && self.final_reads_from.is_none_or(|from| start < from)
    }

    fn event(&mut self, event: Event) {
        self.events += 1;
        self.end = self.end.max(event.time);
        if !self.is_of_load(&event) {
            return;
        }
        if event.kind == EventKind::Invoke {
            // A new invocation without a completion leaves the previous operation unknown.
            if let Some((function, start)) = self.open.insert(event.process, (event.f, event.time)) {
                self.completed.push(Completed {
                    function,
                    kind: EventKind::Info,
                    wrote: false,
                    start,
                    end: event.time,
                });
            }
            return;
        }
        // A completion without an invocation (the start of the history is missing) has no duration, but it happened.
        let (function, start) = self.open.remove(&event.process).unwrap_or((event.f, event.time));
        let wrote = event.kind == EventKind::Ok && function != Function::Read;
        // A mismatch is a successful response, as everywhere else.
        let kind = match (event.kind, event.error.as_deref()) {
            (EventKind::Fail, Some(MISMATCH)) => EventKind::Ok,
            (EventKind::Fail, Some(FOLLOWER_REFUSAL)) => return,
            (kind, _) => kind,
        };
        if kind != EventKind::Ok {
            let error = event.error.unwrap_or_else(|| "no error text recorded".into());
            self.errors.entry(function).or_default().add(&error, 1);
        }
        self.completed.push(Completed { function, kind, wrote, start, end: event.time });
    }

    fn finish(mut self) -> HistoryDigest {
        let end = self.end;
        let open = std::mem::take(&mut self.open);
        self.completed.extend(open.into_values().map(|(function, start)| Completed {
            function,
            kind: EventKind::Info,
            wrote: false,
            start,
            end,
        }));
        let mut operations = BTreeMap::new();
        for function in [Function::Read, Function::Write, Function::Cas, Function::Delete] {
            let of_function = || self.completed.iter().filter(move |e| e.function == function);
            if of_function().next().is_some() {
                let latencies =
                    of_function().filter(|e| e.kind == EventKind::Ok).map(|e| e.end.saturating_sub(e.start));
                operations.insert(
                    Operation::from(function),
                    OperationLoad {
                        counts: of_function().fold(Counts::default(), |counts, e| add(counts, e.kind)),
                        service: Some(percentiles(latencies.collect())),
                        errors: self.errors.remove(&function).unwrap_or_default().texts(),
                        ..OperationLoad::default()
                    },
                );
            }
        }
        let start = self.completed.iter().map(|e| e.start).min().unwrap_or(0);
        HistoryDigest {
            events: self.events,
            start,
            end,
            counts: self.completed.iter().fold(Counts::default(), |counts, e| add(counts, e.kind)),
            operations,
            intervals: intervals(&self.completed, end),
            longest_write_gap: longest_write_gap(
                &self.completed,
                start,
                self.final_reads_from.map_or(end, |from| from.min(end)),
            ),
            torn: None,
            damaged: None,
        }
    }
}

fn add(mut counts: Counts, kind: EventKind) -> Counts {
    match kind {
        EventKind::Ok => counts.ok += 1,
        EventKind::Fail => counts.failed += 1,
        EventKind::Info => counts.unknown += 1,
        EventKind::Invoke => {}
    }
    counts
}

fn intervals(completed: &[Completed], end: Nanos) -> Vec<Interval> {
    if completed.is_empty() {
        return Vec::new();
    }
    let length = INTERVAL.saturating_mul((end / INTERVAL / INTERVALS_MAX).saturating_add(1));
    // An event on a boundary belongs to the interval before it, because an empty interval has no rate.
    let last = end.saturating_sub(1) / length;
    let index = |time: Nanos| (time / length).min(last) as usize;
    let mut latencies = vec![Vec::new(); index(end) + 1];
    let mut all: Vec<Interval> = (0..=last)
        .map(|n| Interval {
            start: n * length,
            end: (n * length).saturating_add(length).min(end),
            planned: 0,
            counts: Counts::default(),
            latency: Percentiles::default(),
        })
        .collect();
    for e in completed {
        all[index(e.start)].planned += 1;
        let counts = &mut all[index(e.end)].counts;
        *counts = add(*counts, e.kind);
        if e.kind == EventKind::Ok {
            latencies[index(e.start)].push(e.end.saturating_sub(e.start));
        }
    }
    for (interval, latencies) in all.iter_mut().zip(latencies) {
        interval.latency = percentiles(latencies);
    }
    all
}

fn percentiles(mut values: Vec<Nanos>) -> Percentiles {
    values.sort_unstable();
    let count = values.len() as u64;
    let exact = Percentiles {
        count,
        min: values.first().copied(),
        mean: (count > 0).then(|| values.iter().map(|v| *v as f64).sum::<f64>() / count as f64),
        max: values.last().copied(),
        ..Percentiles::default()
    };
    exact.with(|millionths| supported_rank(millionths, count).map(|rank| values[rank as usize - 1]))
}

/// The longest gap between acknowledged writes, in a load that ran from `start` to `end`.
fn longest_write_gap(completed: &[Completed], start: Nanos, end: Nanos) -> Option<(Nanos, Nanos)> {
    let mut acknowledged: Vec<Nanos> =
        completed.iter().filter(|e| e.wrote && e.end <= end).map(|e| e.end).collect();
    if acknowledged.is_empty() {
        return None;
    }
    acknowledged.push(end);
    acknowledged.sort_unstable();
    let mut last = start;
    let mut longest = (0, last);
    for time in acknowledged {
        if time.saturating_sub(last) > longest.0 {
            longest = (time.saturating_sub(last), last);
        }
        last = time;
    }
    Some(longest)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Value;

    fn event(process: u64, kind: EventKind, f: Function, time: Nanos) -> Event {
        let value = Value::Absent;
        Event::bare(process, kind, f, "k".into(), value, time)
    }

    #[test]
    fn every_operation_is_counted_once() {
        use EventKind::{Fail, Info, Invoke, Ok};
        let write = |p, kind, t| event(p, kind, Function::Write, t);
        let digest: HistoryDigest = [
            write(1, Invoke, 0),
            write(2, Invoke, 10),
            write(1, Ok, 100),
            write(3, Invoke, 110),
            write(2, Fail, 120),
            write(4, Invoke, 130),
            write(4, Info, 3_000_000_000),
        ]
        .into_iter()
        .collect();
        // Process 3 still has an open operation, which may have happened.
        assert_eq!(digest.counts, Counts { ok: 1, failed: 1, unknown: 2, unsent: 0 });
        assert_eq!(digest.counts.total(), digest.intervals.iter().map(|i| i.counts.total()).sum::<u64>());
        // The last event is on a boundary and belongs to the interval before it.
        assert_eq!(digest.intervals.len(), 3);
        assert_eq!(digest.longest_write_gap, Some((2_999_999_900, 100)));
        let service = digest.operations[&Operation::Put].service.clone().unwrap();
        assert_eq!((service.count, service.max, service.p50), (1, Some(100), None));
    }

    #[test]
    fn a_mismatch_is_a_response_as_in_finished_runs() {
        use EventKind::{Fail, Invoke};
        let failed = |process, error: &str| Event {
            error: Some(error.into()),
            ..event(process, Fail, Function::Cas, 2)
        };
        let digest: HistoryDigest = [
            event(1, Invoke, Function::Cas, 1),
            event(2, Invoke, Function::Cas, 1),
            failed(1, MISMATCH),
            failed(2, "no leader"),
        ]
        .into_iter()
        .collect();
        assert_eq!((digest.counts.ok, digest.counts.failed), (1, 1));
        let errors = &digest.operations[&Operation::Cas].errors;
        assert_eq!(errors.keys().collect::<Vec<_>>(), ["no leader"]);
    }

    #[test]
    fn the_time_before_the_load_is_no_write_gap() {
        use EventKind::{Invoke, Ok};
        let write = |kind, time| event(1, kind, Function::Write, time);
        let digest: HistoryDigest =
            [write(Invoke, 5000), write(Ok, 5010), write(Invoke, 5020), write(Ok, 5100)]
                .into_iter()
                .collect();
        assert_eq!(digest.longest_write_gap, Some((90, 5010)));
    }

    #[test]
    fn the_final_reads_are_no_write_gap_but_an_outage_before_them_is() {
        use EventKind::{Invoke, Ok};
        let writes = [(Invoke, 0), (Ok, 10), (Invoke, 5000), (Ok, 5010)];
        let events = writes.map(|(kind, time)| event(1, kind, Function::Write, time));
        for (from, expected) in [(15, (10, 0)), (500, (490, 10))] {
            let timeline = Timeline { final_reads_from: Some(from), ..Timeline::default() };
            assert_eq!(history_digest(events.clone(), Some(&timeline)).longest_write_gap, Some(expected));
        }
    }

    #[test]
    fn a_percentile_needs_ten_values_beyond_it() {
        assert_eq!(percentiles((1..=19).collect()).p50, None);
        assert_eq!(percentiles((1..=20).collect()).p50, Some(10));
        assert_eq!(percentiles((1..=999).collect()).p99, None);
        assert_eq!(percentiles((1..=1000).collect()).p99, Some(990));
        assert_eq!(percentiles(Vec::new()), Percentiles::default());
    }

    #[test]
    fn unusual_histories_are_accepted() {
        let none: HistoryDigest = [].into_iter().collect();
        assert_eq!(none, HistoryDigest::default());
        let far: HistoryDigest = [event(1, EventKind::Ok, Function::Read, u64::MAX)].into_iter().collect();
        assert!(far.intervals.len() as u64 <= INTERVALS_MAX + 1);
        assert_eq!(far.counts.ok, 1);
    }
}
