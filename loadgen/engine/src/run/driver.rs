//! The main loop of a run: notice due arrivals, start operations, collect results.
//!
//! One task owns all state. First attempts go straight to the connections, and their results return in batches; only an
//! operation that needs a retry gets its own task. Operations have no timers of their own: all have the same time
//! limit, so a queue of deadlines is enough.

use std::collections::VecDeque;
use std::future::Future;
use std::sync::Arc;
use std::time::{Duration, Instant};

use hosts::proc::{MachineStat, machine_time, process_cpu};
use record::{Counts, EndpointLoad, Measure, Nanos};
use stores::wire::{Completion, Completions};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval, sleep_until};

use super::grouped::{GroupLoad, Grouped};
use super::in_flight::InFlight;
use super::operations::{KnownKeys, RetryResult};
use super::source::{Source, plan_length};
use super::{LoadConfig, LoadError, Overflow, Progress};
use crate::client::Client;
use crate::clock::{RunClock, nanos};
use crate::history::{HistoryLog, Processes};
use crate::pacer::Pacer;
use crate::preload::preload;
use crate::recorder::{IntervalHistograms, Recorder};
use crate::workload::Workload;
use crate::writer::{HistoryTarget, Outputs, Writer, WriterError};

/// How often progress is reported, and the history is written at least.
const TICK: Duration = Duration::from_millis(100);
/// The history is written as soon as it has this many events. They are then still in the processor's cache, and the writer is done so
/// soon that it delays no operation if both threads share a core.
const BATCH_EVENTS: usize = 512;
/// Most backlog samples kept.
const BACKLOG_SAMPLES_MAX: usize = 500;
/// Most intervals that may wait for room in the writer's queue; each takes tens of kilobytes.
const UNWRITTEN_INTERVALS_MAX: usize = 10_000;
/// Most operations started before results are collected again.
const STARTS_PER_ROUND_MAX: usize = 1024;

pub(super) enum Phase {
    Running,
    /// No new arrivals; open operations may end until then.
    Draining {
        until: Instant,
    },
}

pub(super) struct Driver {
    pub(super) config: LoadConfig,
    pub(super) client: Client,
    pub(super) workload: Arc<Workload>,
    pub(super) history: Arc<HistoryLog>,
    pub(super) clock: RunClock,
    pub(super) source: Source,
    /// The run ends after this many operations beyond the warm-up, if not earlier.
    pub(super) operations_max: Option<u64>,
    /// See [`super::LimitedLoad::ends_at_stop`].
    pub(super) ends_at_stop: bool,
    has_stop_arrived: bool,
    /// If there are groups, they start the operations of the closed loop.
    pub(super) grouped: Option<Grouped>,
    pub(super) writer: Writer,
    pub(super) recorder: Recorder,
    pub(super) warmup: Counts,
    pub(super) processes: Processes,
    pub(super) keys: KnownKeys,
    pub(super) in_flight: InFlight,
    pub(super) retries: JoinSet<RetryResult>,
    pub(super) completions: Arc<Completions>,
    batch: Vec<Completion>,
    phase: Phase,
    /// Whether the run was stopped, by the caller or by itself.
    pub(super) stopped: bool,
    /// Why the run stopped itself.
    pub(super) aborted: Option<String>,
    /// Start of the plan.
    pub(super) begins: Nanos,
    /// Arrivals up to this time have been noticed.
    pub(super) noticed_until: Nanos,
    /// Arrivals below this position were due while the limit of operations in flight was reached.
    pub(super) limited_below: u64,
    pub(super) queued: u64,
    /// Counters at the first operation after the warm-up.
    pub(super) baseline: Option<Baseline>,
    /// CPU time of this process at the end of the plan.
    pub(super) cpu_at_plan_end: Option<Nanos>,
    pub(super) machine_before: Option<MachineStat>,
    /// Intervals for which the writer's queue had no room yet.
    pub(super) unwritten: VecDeque<IntervalHistograms>,
    /// Samples of the backlog: seconds since the plan began, and operations planned but not ended. Without the warm-up.
    pub(super) backlog_samples: Vec<(f64, f64)>,
    reported: (Instant, u64),
    /// Number of intervals reported so far.
    pub(super) reported_intervals: usize,
}

/// Counters at the start of measuring, to be subtracted from the final ones.
pub(super) struct Baseline {
    pub(super) at: Nanos,
    pub(super) cpu: Option<Nanos>,
    /// The CPU time of a client program.
    pub(super) program_cpu: Nanos,
    pub(super) endpoints: Vec<EndpointLoad>,
}

/// Does `work` before the load, unless the run is stopped first.
async fn unless_stopped<T>(
    work: impl Future<Output = T>,
    stop: &mut (impl Future<Output = ()> + Unpin),
) -> Result<T, LoadError> {
    tokio::select! {
        done = work => Ok(done),
        () = stop => Err(LoadError::StoppedEarly),
    }
}

/// Number of intervals in the plan, without the drain. A plan without an end counts as a short one.
fn interval_count(config: &LoadConfig) -> u64 {
    if config.duration >= crate::clock::LENGTH_MAX {
        return 1;
    }
    nanos(config.duration).div_ceil(nanos(config.interval).max(1))
}

/// A history that stores its events if an output needs them.
fn history_for(outputs: &mut Outputs, clock: RunClock) -> HistoryLog {
    match outputs.watch.take() {
        Some(watch) => HistoryLog::watched(clock, watch),
        None => HistoryLog::new(clock, !matches!(outputs.history, HistoryTarget::Discard)),
    }
}

impl Driver {
    /// Preloads the records if configured, then waits for `begin_at`. Fails if the run is stopped before the load
    /// begins.
    pub(super) async fn start(
        config: LoadConfig,
        workload: Arc<Workload>,
        client: Client,
        clock: RunClock,
        mut outputs: Outputs,
        stop: &mut (impl Future<Output = ()> + Unpin),
    ) -> Result<Driver, LoadError> {
        let open_loop = config.arrivals.is_open();
        let history = Arc::new(history_for(&mut outputs, clock));
        let writer = Writer::start(outputs, clock, Measure::main(open_loop), interval_count(&config))
            .map_err(|source| LoadError::Thread { what: "writer", source })?;
        let mut first_process = 0;
        if config.preload {
            let writing = preload(&client, &workload, &history, first_process);
            first_process = unless_stopped(writing, stop).await??;
            writer.events(history.take()).map_err(|_| LoadError::OutputBehind)?;
        }
        // Created before the clock starts, because it is slow for many keys.
        let (source, keys) =
            (Source::from_config(&config), KnownKeys::new(&workload).for_target(&**client.target()));
        let mut origin = Instant::now();
        if let Some(at) = config.begin_at {
            origin = clock.instant_of(at);
            unless_stopped(sleep_until(origin.into()), stop).await?;
        }
        let begins = clock.nanos_of(origin);
        Ok(Driver {
            source,
            operations_max: None,
            ends_at_stop: false,
            has_stop_arrived: false,
            grouped: None,
            writer,
            recorder: Recorder::new(open_loop, begins + nanos(config.warmup), nanos(config.interval)),
            warmup: Counts::default(),
            processes: Processes::starting_at(first_process),
            keys,
            in_flight: InFlight::default(),
            retries: JoinSet::new(),
            completions: Completions::new(),
            batch: Vec::new(),
            phase: Phase::Running,
            stopped: false,
            aborted: None,
            begins,
            noticed_until: begins,
            limited_below: 0,
            queued: 0,
            baseline: None,
            cpu_at_plan_end: None,
            unwritten: VecDeque::new(),
            machine_before: machine_time(),
            backlog_samples: Vec::new(),
            reported: (origin, 0),
            reported_intervals: 0,
            client,
            workload,
            history,
            clock,
            config,
        })
    }

    /// Makes these groups the clients of the run.
    pub(super) fn with_groups(mut self, load: GroupLoad) -> Driver {
        let seed = self.config.seed;
        self.grouped = Some(Grouped::new(load, &self.workload, &self.client, seed, self.begins));
        self
    }

    /// Runs the plan and the drain, unless the outputs fail.
    pub(super) async fn run_plan(
        &mut self,
        reports: mpsc::Sender<Progress>,
        mut stop: oneshot::Receiver<()>,
    ) -> Result<(), WriterError> {
        let mut pacer = Pacer::new(Instant::now());
        let mut ticks = interval(TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let completions = Arc::clone(&self.completions);
        let boundary = sleep_until(self.next_boundary().into());
        tokio::pin!(boundary);
        loop {
            while !self.notice() {
                tokio::select! {
                    biased;
                    _ = &mut stop, if !self.stopped && !self.has_stop_arrived => self.stop_arrived(),
                    () = tokio::task::yield_now() => {}
                }
            }
            self.collect();
            if self.history.is_ended() {
                self.halt();
            }
            self.resend_due();
            let more = self.start_due();
            self.end_if_counted();
            self.write_history(BATCH_EVENTS)?;
            if self.is_over() {
                return Ok(());
            }
            // The earliest deadline moves on with nearly every answer. A timer that fires early costs less than resetting it each time.
            let next = self.next_boundary().into();
            if next < boundary.deadline() || boundary.is_elapsed() {
                boundary.as_mut().reset(next);
            }
            let due = self.next_due();
            tokio::select! {
                biased;
                () = completions.ready() => {}
                () = pacer.wait_until(due), if due.is_some() => {}
                Some(ended) = self.retries.join_next() => self.retry_ended(ended),
                _ = &mut stop, if !self.stopped && !self.has_stop_arrived => self.stop_arrived(),
                () = &mut boundary => self.expire(),
                _ = ticks.tick() => {
                    self.flush()?;
                    // The receiver is gone if the run was dropped.
                    let _ = reports.send(self.report()).await;
                }
                // More operations can start at once, but the connections share this thread and need their turn first.
                () = tokio::task::yield_now(), if more => {}
            }
        }
    }

    fn plan_end(&self) -> Nanos {
        self.begins + plan_length(&self.config)
    }

    pub(super) fn measured_from(&self) -> Nanos {
        self.begins + nanos(self.config.warmup)
    }

    /// When the next arrival is due.
    fn next_due(&self) -> Option<Instant> {
        if let Some(grouped) = &self.grouped {
            let due = grouped.next_due(matches!(self.phase, Phase::Running));
            return due.map(|due| self.clock.instant_of(due));
        }
        match self.phase {
            Phase::Running if !self.stopped => {
                let at = self.source.next_at()?;
                Some(self.clock.instant_of(self.begins + at))
            }
            _ => None,
        }
    }

    /// The next timeout: the end of the plan or the drain, or the deadline of an operation.
    fn next_boundary(&mut self) -> Instant {
        let end = match self.phase {
            Phase::Running => self.clock.instant_of(self.plan_end()),
            Phase::Draining { until } => until,
        };
        self.in_flight.next_deadline().map_or(end, |deadline| deadline.min(end))
    }

    /// Notices the arrivals that are due. Returns false if it stopped early to let other tasks run.
    fn notice(&mut self) -> bool {
        let Phase::Running = self.phase else {
            return true;
        };
        let (measured_from, begins) = (self.measured_from(), self.begins);
        let now = self.clock.now();
        let mut until = now.min(self.plan_end());
        let mut reached = None;
        let mut left = self.operations_left();
        let recorder = &mut self.recorder;
        if let Source::Planned(plan) = &mut self.source {
            reached = plan.notice(until - begins, now, |at| {
                let planned = begins + at;
                if planned >= measured_from {
                    recorder.planned(planned, now - planned);
                    left -= 1;
                }
                left > 0
            });
            self.end_if_counted();
        }
        if let Some(reached) = reached {
            until = begins + reached;
        }
        self.noticed_until = until.min(self.plan_end());
        if reached.is_none() && now >= self.plan_end() {
            self.drain();
        }
        reached.is_none()
    }

    fn drain(&mut self) {
        if let Phase::Running = self.phase {
            self.recorder.load_ends_at(self.noticed_until);
            self.cpu_at_plan_end = process_cpu();
            let until = Instant::now() + self.config.drain;
            self.phase = Phase::Draining { until };
        }
    }

    fn stop_arrived(&mut self) {
        self.has_stop_arrived = true;
        match self.clock.now().saturating_sub(self.measured_from()) {
            measured @ 1.. if self.ends_at_stop => {
                self.config.duration = self.config.duration.min(Duration::from_nanos(measured));
            }
            _ => self.stop(),
        }
    }

    /// Ends the plan now.
    fn stop(&mut self) {
        self.notice();
        self.stopped = true;
        self.drain();
    }

    /// Ends the plan now, without waiting for open operations.
    fn halt(&mut self) {
        self.stop();
        self.phase = Phase::Draining { until: Instant::now() };
        self.aborted = Some("stopped by the history checker".to_owned());
    }

    fn is_over(&self) -> bool {
        match self.phase {
            Phase::Running => false,
            Phase::Draining { until } => {
                let idle = self.in_flight.is_empty() && (self.stopped || self.source.backlog() == 0);
                idle || Instant::now() >= until
            }
        }
    }

    /// Starts due operations. Returns true if more can start at once.
    fn start_due(&mut self) -> bool {
        for _ in 0..STARTS_PER_ROUND_MAX {
            if self.stopped || !self.start_next() {
                return false;
            }
        }
        true
    }

    /// Starts one operation; false if none is due or the limit is reached.
    fn start_next(&mut self) -> bool {
        let in_flight = self.in_flight.len();
        let (measured_from, begins) = (self.measured_from(), self.begins);
        let running = matches!(self.phase, Phase::Running);
        let (plan_end, is_counted) = (self.plan_end(), self.operations_left() == 0);
        if self.grouped.is_some() {
            return running && self.start_of_groups(plan_end);
        }
        match &mut self.source {
            Source::Planned(plan) => {
                if in_flight >= self.config.max_in_flight {
                    self.limited_below = plan.noticed();
                    plan.limit_reached();
                    return self.overflow();
                }
                // Catch-up is paced by new arrivals; when there are none, it is not limited.
                let due = if running { plan.take_paced() } else { plan.take() };
                let Some(due) = due else { return false };
                let planned = begins + due.at;
                let measured = planned >= measured_from;
                self.queued += u64::from(measured && due.position < self.limited_below);
                self.begin(due.number, planned, due.noticed_at, measured);
            }
            Source::Closed { clients, next, stride } => {
                if !running || is_counted || in_flight >= *clients {
                    return false;
                }
                let number = *next;
                *next += *stride;
                let now = self.clock.now();
                if now >= plan_end {
                    return false;
                }
                self.noticed_until = self.noticed_until.max(now);
                let measured = now >= measured_from;
                if measured {
                    self.recorder.planned(now, 0);
                }
                self.begin(number, now, now, measured);
            }
        }
        true
    }

    /// Handles an arrival when the limit is reached. Returns whether to look for another one.
    fn overflow(&mut self) -> bool {
        let Source::Planned(plan) = &mut self.source else {
            return false;
        };
        match self.config.overflow {
            Overflow::Queue => false,
            Overflow::Shed => match plan.take() {
                Some(due) => {
                    self.shed(due);
                    true
                }
                None => false,
            },
            Overflow::Abort if plan.backlog() == 0 => false,
            Overflow::Abort => {
                self.aborted = Some(format!(
                    "the limit of {} in flight was reached (--overflow abort)",
                    record::format::count(self.config.max_in_flight, "operation")
                ));
                self.stop();
                false
            }
        }
    }

    /// Processes the results that have arrived.
    fn collect(&mut self) {
        let mut batch = std::mem::take(&mut self.batch);
        self.completions.take_into(&mut batch);
        for completion in batch.drain(..) {
            self.attempt_completed(completion);
        }
        self.batch = batch;
    }

    /// Times out operations whose deadline has passed.
    fn expire(&mut self) {
        // A result that arrived in time counts, even if it was not processed yet.
        self.collect();
        let now = Instant::now();
        while let Some(token) = self.in_flight.pop_overdue(now) {
            self.time_out(token, now);
        }
    }

    /// Hands the events to the writer, if there are at least `count`.
    fn write_history(&self, count: usize) -> Result<(), WriterError> {
        self.writer.events(self.history.exchange(count, || self.writer.empty_batch()))
    }

    fn flush(&mut self) -> Result<(), WriterError> {
        self.sample_backlog();
        if let Some(grouped) = &mut self.grouped {
            grouped.follow_leader();
        }
        self.write_history(1)?;
        let closed = self.recorder.close_intervals(self.noticed_until);
        self.unwritten.extend(closed);
        // One slow operation can hold back many intervals, which then complete all at once.
        while let Some(interval) = self.unwritten.pop_front() {
            if let Some(interval) = self.writer.interval(interval)? {
                self.unwritten.push_front(interval);
                break;
            }
        }
        if self.unwritten.len() > UNWRITTEN_INTERVALS_MAX {
            return Err(WriterError::Behind);
        }
        Ok(())
    }

    /// Samples the backlog. Drops every other sample when there are too many.
    fn sample_backlog(&mut self) {
        let now = self.clock.now();
        let running = matches!(self.phase, Phase::Running);
        if !running || now < self.measured_from() {
            return;
        }
        let at = now.saturating_sub(self.begins) as f64 / 1e9;
        let open = self.in_flight.len() as f64 + self.source.backlog() as f64;
        self.backlog_samples.push((at, open));
        if self.backlog_samples.len() > BACKLOG_SAMPLES_MAX {
            let mut keep = false;
            self.backlog_samples.retain(|_| {
                keep = !keep;
                keep
            });
        }
    }

    pub(super) fn report(&mut self) -> Progress {
        let counts = self.recorder.counts();
        let now = Instant::now();
        let (then, ok_then) = std::mem::replace(&mut self.reported, (now, counts.ok));
        let seconds = now.saturating_duration_since(then).as_secs_f64().max(1e-9);
        let begins = self.clock.instant_of(self.begins);
        let closed = self.recorder.closed_so_far();
        let closed = closed.get(self.reported_intervals..).unwrap_or_default().to_vec();
        self.reported_intervals += closed.len();
        Progress {
            elapsed: now.saturating_duration_since(begins),
            total: self.expected_length(),
            planned: self.recorder.planned_so_far(),
            counts,
            in_flight: self.in_flight.len(),
            queued: self.source.backlog(),
            ok_per_second: (counts.ok - ok_then) as f64 / seconds,
            interval: self.recorder.closed_so_far().last().cloned(),
            closed,
        }
    }
}
