//! Compresses latency histograms, and writes them and the history during the run, on a separate thread: compressing a
//! histogram takes about a millisecond, too long for the driver's loop.
//!
//! Everything handed over is written in order, or the run ends with an error. The latencies also stay in memory, so
//! that the files need not be read back. The queue is bounded: if the writer falls too far behind, the run fails. It
//! never slows the load down.

use std::fmt;
use std::io::{self, Write};
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::thread;
use std::time::{Duration, SystemTime};

use record::hlog::{Entry, IntervalLog, LogWriter};
use record::{Event, Measure, Nanos};
use tokio::sync::oneshot;

use crate::clock::RunClock;
use crate::history::EventWatch;
use crate::recorder::IntervalHistograms;

/// Most batches in the queue: a minute and a half of a stalled disk at 100,000 operations a second.
const QUEUED_BATCHES_MAX: usize = 36_000;
/// Most written batches that wait for their reuse.
const SPARE_BATCHES_MAX: usize = 16;

/// Most intervals whose latencies are kept separately in memory, at most about 200 MB with a few kinds of operations.
/// In longer runs, neighbouring intervals are merged; `latency.hlog` still has each one.
pub const INTERVALS_KEPT_MAX: u64 = 20_000;

/// If a run has more intervals than planned, twice as many are merged each time that this many more are kept.
const KEPT_PER_DOUBLING: u64 = 500;

/// Pause before another attempt when the queue is full at the end of a run.
const QUEUE_FULL_PAUSE: Duration = Duration::from_millis(1);

/// Receives events one by one.
pub type EventSink = Box<dyn FnMut(&Event) -> io::Result<()> + Send>;

/// Receives the histograms of each interval.
pub type IntervalSink = Box<dyn FnMut(&IntervalHistograms) + Send>;

/// Where the history goes.
pub enum HistoryTarget {
    /// The history is not stored.
    Discard,
    /// The history goes to [`crate::RunData::history`].
    Memory,
    /// The history goes to this function, event by event, on the writer thread.
    Stream(EventSink),
}

/// Receivers of the output of a run.
pub struct Outputs {
    /// Where the history goes.
    pub history: HistoryTarget,
    /// Receives the contents of `latency.hlog`.
    pub latency_log: Option<Box<dyn Write + Send>>,
    /// Called with the histograms of every interval, in order, on the writer thread.
    pub intervals: Option<IntervalSink>,
    /// Called with every event of the history; may end the load at once, leaving open operations open.
    pub watch: Option<EventWatch>,
}

impl Outputs {
    /// History in memory, no histogram log.
    pub fn in_memory() -> Outputs {
        Outputs { history: HistoryTarget::Memory, latency_log: None, intervals: None, watch: None }
    }
}

impl fmt::Debug for Outputs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let history = match self.history {
            HistoryTarget::Discard => "discard",
            HistoryTarget::Memory => "memory",
            HistoryTarget::Stream(_) => "stream",
        };
        f.debug_struct("Outputs")
            .field("history", &history)
            .field("latency_log", &self.latency_log.is_some())
            .field("intervals", &self.intervals.is_some())
            .field("watch", &self.watch.is_some())
            .finish()
    }
}

enum Batch {
    Events(Vec<Event>),
    Interval(Box<IntervalHistograms>),
}

/// The driver's handle of the writer thread.
#[derive(Debug)]
pub(crate) struct Writer {
    batches: SyncSender<Batch>,
    /// Returns written batches for reuse. They are still full, because the thread that has allocated their texts frees them fastest.
    written: Receiver<Vec<Event>>,
    done: oneshot::Receiver<io::Result<WriterResult>>,
}

/// What the writer thread kept in memory.
#[derive(Debug)]
pub(crate) struct WriterResult {
    /// The history, for [`HistoryTarget::Memory`].
    pub(crate) history: Vec<Event>,
    /// The latencies of each interval.
    pub(crate) latencies: IntervalLog,
}

impl Writer {
    /// Starts the thread. `intervals` is the expected number of intervals.
    pub(crate) fn start(
        outputs: Outputs,
        clock: RunClock,
        headline: Measure,
        intervals: u64,
    ) -> io::Result<Writer> {
        let (batches, inbox) = sync_channel(QUEUED_BATCHES_MAX);
        let (give_back, written) = sync_channel(SPARE_BATCHES_MAX);
        let (report, done) = oneshot::channel();
        let base_time = SystemTime::now() - Duration::from_nanos(clock.now());
        thread::Builder::new().name("loadgen-writer".into()).spawn(move || {
            // The receiver is gone if the run was dropped.
            let latencies = KeptLatencies::new(base_time, headline, intervals);
            let _ = report.send(write_all(outputs, latencies, inbox, &give_back));
        })?;
        Ok(Writer { batches, written, done })
    }

    /// A buffer for the next events, reused if possible.
    pub(crate) fn empty_batch(&self) -> Vec<Event> {
        let mut batch = self.written.try_recv().unwrap_or_default();
        batch.clear();
        batch
    }

    pub(crate) fn events(&self, events: Vec<Event>) -> Result<(), WriterError> {
        if events.is_empty() { Ok(()) } else { self.send(Batch::Events(events)) }
    }

    /// Hands over an interval, or returns it if the queue is full.
    pub(crate) fn interval(
        &self,
        interval: IntervalHistograms,
    ) -> Result<Option<IntervalHistograms>, WriterError> {
        match self.batches.try_send(Batch::Interval(Box::new(interval))) {
            Ok(()) => Ok(None),
            Err(TrySendError::Full(Batch::Interval(interval))) => Ok(Some(*interval)),
            Err(TrySendError::Full(Batch::Events(_))) => unreachable!("an interval was sent"),
            Err(TrySendError::Disconnected(_)) => Err(WriterError::Failed),
        }
    }

    fn send(&self, batch: Batch) -> Result<(), WriterError> {
        self.batches.try_send(batch).map_err(|error| match error {
            TrySendError::Full(_) => WriterError::Behind,
            TrySendError::Disconnected(_) => WriterError::Failed,
        })
    }

    /// Hands over the last intervals and waits until everything is written.
    pub(crate) async fn finish(
        self,
        rest: impl IntoIterator<Item = IntervalHistograms>,
    ) -> io::Result<WriterResult> {
        for mut interval in rest {
            // If the thread has failed, `done` has the error.
            while let Ok(Some(same)) = self.interval(interval) {
                interval = same;
                tokio::time::sleep(QUEUE_FULL_PAUSE).await;
            }
        }
        drop(self.batches);
        self.done.await.unwrap_or_else(|_| Err(io::Error::other("the writer thread ended unexpectedly")))
    }
}

/// Why the writer accepts no more data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WriterError {
    /// The queue is full.
    Behind,
    /// Writing failed; [`Writer::finish`] returns the error.
    Failed,
}

fn write_all(
    mut outputs: Outputs,
    mut latencies: KeptLatencies,
    inbox: Receiver<Batch>,
    give_back: &SyncSender<Vec<Event>>,
) -> io::Result<WriterResult> {
    let mut history = Vec::new();
    let kept = &latencies.kept;
    let begin = |out| LogWriter::begin(out, kept.start, &kept.comments);
    let mut log = outputs.latency_log.take().map(begin).transpose()?;
    let mut next = None;
    while let Some(batch) = next.take().or_else(|| inbox.recv().ok()) {
        next = inbox.try_recv().ok();
        // The histograms of an interval take milliseconds, for which the scheduler would let a load on the same core wait.
        let give_way = || next.is_none().then(thread::yield_now);
        match batch {
            Batch::Events(mut events) => {
                match &mut outputs.history {
                    HistoryTarget::Discard => {}
                    HistoryTarget::Memory => history.append(&mut events),
                    HistoryTarget::Stream(sink) => events.iter().try_for_each(sink)?,
                }
                let _ = give_back.try_send(events);
            }
            Batch::Interval(interval) => {
                if let Some(sink) = &mut outputs.intervals {
                    sink(&interval);
                }
                let mut packed = Vec::new();
                for entry in pack(&interval) {
                    give_way();
                    log.as_mut().map(|log| log.entry(&entry)).transpose()?;
                    packed.push(entry);
                }
                latencies.keep(*interval, packed);
            }
        }
    }
    if let Some(log) = log {
        log.finish()?;
    }
    let latencies = latencies.finish();
    Ok(WriterResult { history, latencies })
}

/// The log entries of one interval: one for all successful operations, and one for each tag.
fn pack(interval: &IntervalHistograms) -> impl Iterator<Item = Entry> {
    let whole = |nanos: Nanos| i64::try_from(nanos).unwrap_or(i64::MAX);
    let (start, length) = (whole(interval.start), whole(interval.length));
    let headline = Entry::new(None, start, length, &interval.all);
    let tagged = interval
        .tagged
        .iter()
        .map(move |(tag, histogram)| Entry::new(Some(&tag.to_string()), start, length, histogram));
    std::iter::once(headline).chain(tagged)
}

/// The compressed latencies of a run, in about [`INTERVALS_KEPT_MAX`] intervals at most.
struct KeptLatencies {
    kept: IntervalLog,
    /// Number of intervals merged into one.
    merged_count: u64,
    /// How many more are kept before `merged_count` doubles.
    room: u64,
    /// The intervals being merged, and their number.
    open: Option<(IntervalHistograms, u64)>,
}

impl KeptLatencies {
    fn new(base_time: SystemTime, headline: Measure, intervals: u64) -> KeptLatencies {
        let mut kept = IntervalLog::empty(base_time);
        kept.comments.push(format!(
            "[Nanoseconds, by planned start; untagged lines: {} time of all good answers together]",
            headline.as_str()
        ));
        KeptLatencies {
            kept,
            merged_count: intervals.div_ceil(INTERVALS_KEPT_MAX).max(1),
            room: INTERVALS_KEPT_MAX + KEPT_PER_DOUBLING,
            open: None,
        }
    }

    /// Adds an interval; `packed` is the same interval, already compressed.
    fn keep(&mut self, interval: IntervalHistograms, packed: Vec<Entry>) {
        if self.merged_count == 1 {
            return self.push(packed);
        }
        let (sum, count) = match self.open.take() {
            None => (interval, 1),
            Some((mut sum, count)) => {
                sum.absorb(&interval);
                (sum, count + 1)
            }
        };
        if count == self.merged_count {
            self.push(pack(&sum).collect());
        } else {
            self.open = Some((sum, count));
        }
    }

    fn push(&mut self, packed: Vec<Entry>) {
        self.kept.entries.extend(packed);
        self.room -= 1;
        if self.room == 0 {
            (self.room, self.merged_count) = (KEPT_PER_DOUBLING, 2 * self.merged_count);
        }
    }

    fn finish(mut self) -> IntervalLog {
        let rest = self.open.take();
        self.kept.entries.extend(rest.iter().flat_map(|(sum, _)| pack(sum)));
        self.kept
    }
}

#[cfg(test)]
mod tests {
    use record::{Operation, OutcomeKind};

    use super::*;
    use crate::recorder::Tag;

    /// A one-second interval with one value for each operation.
    fn second(number: u64, operations: &[Operation]) -> IntervalHistograms {
        let mut one = record::percentiles::growing();
        one.record(number + 1).unwrap();
        let tag = |operation| Tag { operation, outcome: OutcomeKind::Ok, measure: Measure::Service };
        IntervalHistograms {
            start: number * 1_000_000_000,
            length: 1_000_000_000,
            tagged: operations.iter().map(|one_of| (tag(*one_of), one.clone())).collect(),
            all: one,
        }
    }

    fn kept(intervals: u64) -> IntervalLog {
        let mut latencies = KeptLatencies::new(SystemTime::UNIX_EPOCH, Measure::Service, intervals);
        for number in 0..7 {
            let operations = match number % 2 {
                0 => vec![Operation::Put],
                _ => vec![Operation::Get, Operation::Put],
            };
            let interval = second(number, &operations);
            let packed = pack(&interval).collect();
            latencies.keep(interval, packed);
        }
        latencies.finish()
    }

    #[test]
    fn a_longer_run_has_longer_intervals_and_loses_no_values() {
        let (each, three) = (kept(INTERVALS_KEPT_MAX), kept(2 * INTERVALS_KEPT_MAX + 1));
        let headline = |log: &IntervalLog| -> Vec<(i64, i64, u64)> {
            let entries = log.tagged(None);
            entries
                .map(|entry| {
                    (entry.start / 1_000_000_000, entry.length / 1_000_000_000, entry.histogram().len())
                })
                .collect()
        };
        assert_eq!(headline(&each).len(), 7);
        assert_eq!(headline(&three), [(0, 3, 3), (3, 3, 3), (6, 1, 1)]);
        assert_eq!(each.tags(), three.tags());
        for tag in each.tags() {
            assert_eq!(each.total(tag), three.total(tag), "{tag:?}");
        }
    }
}
