//! Accounts for every planned operation.
//!
//! Each operation ends in exactly one of ok, failed, unknown and unsent, and in exactly one [`OutcomeKind`]; both add
//! up to the plan. Response time, service time and the latency of single attempts are recorded side by side. Operations
//! without success stay in the sample as infinitely slow, and their actual duration is recorded separately.
//!
//! A recorder belongs to one task, so it needs no locks. The histograms of an interval are kept until its last
//! operation has ended.

mod aggregates;
pub(crate) mod ess_ratios;
pub(crate) mod gap;
mod interval;
pub(crate) mod latency_totals;
mod stall;
mod terms;

use std::collections::VecDeque;

use record::{Counts, Interval, Lag, Nanos, Operation, OutcomeKind, Percentiles};

use aggregates::Aggregates;
use ess_ratios::{EssEstimator, EssRatios};
use gap::WriteGapTracker;
use interval::{OpenInterval, merge_short_tail};
use record::percentiles::Latencies;
use stall::StallTracker;
use terms::TermCounter;

pub use aggregates::Summary;
pub use interval::IntervalHistograms;
pub(crate) use latency_totals::LatencyTotals;
pub use record::Tag;

/// The class under which an operation is counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Class {
    /// The store answered.
    Ok,
    /// The operation was not executed.
    Failed,
    /// The operation may have been executed.
    Unknown,
    /// The operation was never sent.
    Unsent,
}

impl Class {
    /// Adds one operation of this class.
    pub fn add_to(self, counts: &mut Counts) {
        match self {
            Class::Ok => counts.ok += 1,
            Class::Failed => counts.failed += 1,
            Class::Unknown => counts.unknown += 1,
            Class::Unsent => counts.unsent += 1,
        }
    }
}

/// An operation that has ended. All times are on the run's clock.
#[derive(Debug, Clone)]
pub struct Ended {
    /// Kind of operation.
    pub operation: Operation,
    /// Planned start; in a closed loop, the actual one.
    pub planned: Nanos,
    /// Start of the first attempt.
    pub first: Nanos,
    /// When the outcome was known.
    pub done: Nanos,
    /// The class under which the operation is counted.
    pub class: Class,
    /// The detailed outcome.
    pub outcome: OutcomeKind,
    /// Error label, if there was no answer.
    pub error: Option<String>,
    /// Whether the operation is an acknowledged write.
    pub acknowledged_write: bool,
    /// Term of the answer, if known.
    pub term: Option<u64>,
    /// Attempts made because of a redirect.
    pub redirects: u32,
    /// Attempts after the first that were not redirects.
    pub retries: u32,
    /// Latency of the attempt that was answered.
    pub answered_after: Option<Nanos>,
    /// Outcome and latency of each earlier attempt.
    pub refused: Vec<(OutcomeKind, Nanos)>,
    /// Latency of the read and the write of a read-modify-write.
    pub parts: Option<[Nanos; 2]>,
}

/// Accumulates the results of a run.
#[derive(Debug)]
pub struct Recorder {
    open_loop: bool,
    begins: Nanos,
    interval_ns: Nanos,
    planned: u64,
    counts: Counts,
    aggregates: Aggregates,
    pacer: Latencies,
    queue: Latencies,
    finished: Vec<Interval>,
    open: VecDeque<OpenInterval>,
    redirects: u64,
    retries: u64,
    integrity_errors: u64,
    gap: WriteGapTracker,
    load_ends: Nanos,
    stall: StallTracker,
    terms: TermCounter,
    /// Estimators of the effective sample size: for all latencies together, and for each kind of operation.
    all_latencies: EssEstimator,
    operation_latencies: [EssEstimator; Operation::ALL.len()],
}

/// The results of a run.
#[derive(Debug)]
pub struct Totals {
    /// Number of planned operations.
    pub planned: u64,
    /// Outcomes of the operations.
    pub counts: Counts,
    /// Results by operation and in total.
    pub summary: Summary,
    /// Operations that succeeded during the load, also those begun in the warm-up.
    pub ok_in_time: u64,
    /// Length and start of the longest period of the load in which operations were pending and none was answered.
    pub longest_stall: (Nanos, Nanos),
    /// Results by interval.
    pub intervals: Vec<Interval>,
    /// Histograms of the intervals that [`Recorder::close_intervals`] has not returned.
    pub histograms: Vec<IntervalHistograms>,
    /// Latency of all successful operations: response time in an open loop, service time in a closed one.
    pub all: Percentiles,
    /// How late operations were noticed and started; zero in a closed loop.
    pub lag: Lag,
    /// Results by term.
    pub terms: Vec<record::TermLoad>,
    /// Attempts made because of a redirect.
    pub redirects: u64,
    /// Attempts after the first that were not redirects.
    pub retries: u64,
    /// Number of corrupt values.
    pub integrity_errors: u64,
    /// Length and start of the longest period in which a write was due and none was acknowledged.
    pub longest_write_gap: (Nanos, Nanos),
    /// The histograms behind the latencies.
    pub latency_totals: LatencyTotals,
    /// Start and length of every notable period of that kind.
    pub write_gaps: Vec<(Nanos, Nanos)>,
    /// See [`crate::run_data::RunData::write_silences`].
    pub write_silences: Vec<(Nanos, Nanos)>,
}

impl Recorder {
    /// An empty recorder for a load that starts at `begins`.
    pub fn new(open_loop: bool, begins: Nanos, interval_ns: Nanos) -> Recorder {
        Recorder {
            open_loop,
            begins,
            interval_ns: interval_ns.max(1),
            planned: 0,
            counts: Counts::default(),
            aggregates: Aggregates::new(open_loop),
            pacer: Latencies::default(),
            queue: Latencies::default(),
            finished: Vec::new(),
            open: VecDeque::new(),
            redirects: 0,
            retries: 0,
            integrity_errors: 0,
            gap: WriteGapTracker::since(open_loop, begins),
            load_ends: Nanos::MAX,
            stall: StallTracker::since(open_loop, begins),
            terms: TermCounter::default(),
            all_latencies: EssEstimator::default(),
            operation_latencies: Default::default(),
        }
    }

    /// Sets the end of the load; operations that end later do not count as in time.
    pub fn load_ends_at(&mut self, time: Nanos) {
        self.load_ends = time;
    }

    /// Takes the contents and leaves an empty recorder.
    pub(crate) fn take(&mut self) -> Recorder {
        let empty = Recorder::new(self.open_loop, self.begins, self.interval_ns);
        std::mem::replace(self, empty)
    }

    /// Adds an operation planned for `at`, which was noticed `late` nanoseconds after that. In a closed loop, `at` is
    /// the actual start.
    pub fn planned(&mut self, at: Nanos, late: Nanos) {
        self.planned += 1;
        self.pacer.record(late);
        self.stall.planned(at);
        if let Some(open) = self.open_at(at) {
            open.planned += 1;
        }
    }

    /// Takes back an operation of a closed loop that was planned for `at` and is not to be counted.
    pub(crate) fn withdraw(&mut self, at: Nanos) {
        self.planned -= 1;
        if let Some(open) = self.open_at(at) {
            open.planned -= 1;
        }
    }

    /// Notes that a write, also one of the warm-up, is sent.
    pub(crate) fn write_sent(&mut self, planned: Nanos) {
        self.gap.sent(planned);
    }

    /// Records how long an operation waited for a free slot after it was noticed.
    pub fn queued(&mut self, wait: Nanos) {
        self.queue.record(wait);
    }

    /// Adds an operation that has ended.
    pub fn ended(&mut self, ended: &Ended) {
        self.counts_at(ended.done, ended.class);
        let in_time = ended.done <= self.load_ends;
        if in_time {
            self.stall.ended(ended.done, ended.class == Class::Ok);
        }
        self.redirects += u64::from(ended.redirects);
        self.retries += u64::from(ended.retries);
        self.integrity_errors += u64::from(ended.outcome == OutcomeKind::Integrity);
        self.gap.ended(ended);
        if ended.class == Class::Ok
            && let Some(term) = ended.term
        {
            self.terms.answered(term, ended);
        }
        self.aggregates.ended(ended, in_time);
        let headline = if self.open_loop { ended.planned } else { ended.first };
        let latency = ended.done.saturating_sub(headline);
        if ended.outcome.is_good() {
            self.all_latencies.record(latency);
            self.operation_latencies[ended.operation as usize].record(latency);
        }
        let open_loop = self.open_loop;
        match self.open_at(ended.planned) {
            Some(open) => open.ended(ended, open_loop, latency),
            // Possible only if an operation ended before its planned time. The totals must still include it.
            None => self.aggregates.ended_after_close(ended, latency),
        }
    }

    /// Notes an operation of the warm-up that has ended. Its outcome and latency are not recorded. An answer during the load is
    /// throughput all the same, and ends a gap or a stall.
    pub(crate) fn ended_from_warmup(&mut self, ended: &Ended) {
        self.gap.ended(ended);
        if ended.class == Class::Ok && (self.begins..=self.load_ends).contains(&ended.done) {
            self.aggregates.answered_from_warmup(ended.operation);
            self.stall.answered_from_warmup(ended.done);
        }
    }

    /// Adds an operation that was dropped at `now` without being sent.
    pub fn unsent(&mut self, operation: Operation, planned: Nanos, now: Nanos) {
        self.ended(&Ended {
            operation,
            planned,
            first: now,
            done: now,
            class: Class::Unsent,
            outcome: OutcomeKind::Shed,
            error: None,
            acknowledged_write: false,
            term: None,
            redirects: 0,
            retries: 0,
            answered_after: None,
            refused: Vec::new(),
            parts: None,
        });
    }

    /// Outcomes so far.
    pub fn counts(&self) -> Counts {
        self.counts
    }

    /// Number of operations planned so far.
    pub fn planned_so_far(&self) -> u64 {
        self.planned
    }

    /// The closed intervals, in order.
    pub fn closed_so_far(&self) -> &[Interval] {
        &self.finished
    }

    /// Closes the intervals that ended before `now` and have no open operations.
    pub fn close_intervals(&mut self, now: Nanos) -> Vec<IntervalHistograms> {
        let mut closed = Vec::new();
        while let Some(open) = self.open.front() {
            let end = self.end_of(self.finished.len());
            if end > now || !open.is_complete() {
                break;
            }
            closed.extend(self.close_front(end));
        }
        closed
    }

    /// Computes the results. The load ended at `load_end`, the last operation at `now`.
    pub fn finish(mut self, load_end: Nanos, now: Nanos) -> Totals {
        // Include trailing intervals without any operation.
        let _ = self.open_at(now.saturating_sub(1).max(self.begins));
        let mut histograms = Vec::new();
        while !self.open.is_empty() {
            let end = self.end_of(self.finished.len()).min(now);
            histograms.extend(self.close_front(end));
        }
        merge_short_tail(&mut self.finished, self.interval_ns);
        let operations = Operation::ALL.into_iter().zip(&self.operation_latencies);
        let ess_ratios = EssRatios::new(
            self.all_latencies.ess_ratio(),
            operations.map(|(operation, latencies)| (operation, latencies.ess_ratio())),
            &self.finished,
        );
        let latency_totals = LatencyTotals::new(self.aggregates, self.pacer, self.queue, ess_ratios);
        let longest_stall = self.stall.finish(load_end);
        let (gaps, write_silences) = self.gap.finish(load_end);
        Totals {
            planned: self.planned,
            counts: self.counts,
            ok_in_time: latency_totals.ok_in_time(),
            longest_stall,
            all: latency_totals.headline(),
            lag: latency_totals.lag(),
            summary: latency_totals.summary(),
            latency_totals,
            intervals: self.finished,
            histograms,
            terms: self.terms.into_sorted(),
            redirects: self.redirects,
            retries: self.retries,
            integrity_errors: self.integrity_errors,
            longest_write_gap: gaps.longest,
            write_gaps: gaps.listed,
            write_silences,
        }
    }

    fn index_of(&self, time: Nanos) -> usize {
        (time.saturating_sub(self.begins) / self.interval_ns) as usize
    }

    fn start_of(&self, index: usize) -> Nanos {
        self.begins + index as u64 * self.interval_ns
    }

    fn end_of(&self, index: usize) -> Nanos {
        self.start_of(index + 1)
    }

    /// The interval of `time`, unless it is closed.
    fn open_at(&mut self, time: Nanos) -> Option<&mut OpenInterval> {
        let at = self.index_of(time).checked_sub(self.finished.len())?;
        while self.open.len() <= at {
            self.open.push_back(OpenInterval::default());
        }
        self.open.get_mut(at)
    }

    fn counts_at(&mut self, time: Nanos, class: Class) {
        class.add_to(&mut self.counts);
        let index = self.index_of(time);
        match self.finished.get_mut(index) {
            // The operation ended just before the interval was closed, and was reported just after.
            Some(finished) => class.add_to(&mut finished.counts),
            None => {
                if let Some(open) = self.open_at(time) {
                    class.add_to(&mut open.counts);
                }
            }
        }
    }

    fn close_front(&mut self, end: Nanos) -> Option<IntervalHistograms> {
        let open = self.open.pop_front()?;
        let start = self.start_of(self.finished.len());
        self.aggregates.absorb(&open);
        self.finished.push(Interval {
            start,
            end,
            planned: open.planned,
            counts: open.counts,
            latency: open.headline.percentiles(),
        });
        open.into_histograms(start, end.saturating_sub(start))
    }
}

#[cfg(test)]
pub(crate) mod tests;
