//! The result of a run, in memory.
//!
//! The engine ([`crate::run()`]) produces the result, [`crate::verdict`] completes it, and thresholds, searches, the coordinator of agents,
//! summaries and pages use it. Files are written from it and never read back by the same process, so a disk that fails after the load costs
//! files, not results.

use std::sync::Arc;
use std::time::Duration;

use record::hlog::IntervalLog;
use record::{Counts, Event, Load, LoadVerdict, Manifest, Nanos, Percentiles, Resources, Run, RunFolder};

use crate::recorder::LatencyTotals;
use crate::workload::Workload;

/// The result of a run, and what is needed to continue its history.
#[derive(Debug)]
pub struct RunData {
    /// The numbers for the record.
    pub load: Load,
    /// The latencies of each interval by tag, with times on the run's clock. In runs of more than
    /// [`crate::INTERVALS_KEPT_MAX`] intervals, neighbours are merged.
    pub latencies: IntervalLog,
    /// The conditions of the run, if they were recorded.
    pub manifest: Option<Manifest>,
    /// Resource usage of generator, servers and machine, if it was sampled.
    pub resources: Option<Resources>,
    /// The workload that was run; it can verify the values written.
    pub workload: Arc<Workload>,
    /// The history in order of time, if it was kept in memory.
    pub history: Vec<Event>,
    /// Outcomes of the warm-up operations, which no other number includes.
    pub warmup: Counts,
    /// How late the generator noticed arrivals; absent for a closed loop.
    pub lateness: Option<Percentiles>,
    /// Latency of all successful operations: response time in an open loop, service time in a closed one.
    pub latency: Percentiles,
    /// Arrivals after the warm-up that had to wait because `max_in_flight` was reached.
    pub queued: u64,
    /// Start and length of the notable periods between acknowledged writes, pauses included. The gaps of several agents lie within them.
    pub write_silences: Vec<(Nanos, Nanos)>,
    /// When the first operation was planned.
    pub plan_start: Nanos,
    /// When the last operation ended.
    pub last_operation_end: Nanos,
    /// Whether the run was stopped before the end of its plan.
    pub stopped: bool,
    /// Why the run stopped itself, if it did.
    pub aborted: Option<String>,
    /// The lowest process identifier that the history does not use.
    pub next_process: u64,
    /// The histograms from which the latencies in `load` were computed.
    pub latency_totals: LatencyTotals,
    /// Input of the verdict.
    pub diagnostics: Diagnostics,
}

impl RunData {
    /// When measuring begins, after the warm-up.
    pub fn measured_from(&self) -> Nanos {
        let first = self.load.intervals.first();
        first.map_or(self.plan_start, |interval| interval.start)
    }

    /// The run as a record, from which pages and summaries are made.
    pub fn record(&self, folder: &RunFolder) -> Run {
        Run {
            folder: folder.name(),
            manifest: self.manifest.clone(),
            load: Some(self.load.clone()),
            resources: self.resources.clone(),
            ..Run::default()
        }
    }
}

/// Conditions of a run and symptoms of an overloaded generator or machine, for the verdict. The default has no
/// symptoms.
#[derive(Debug, Clone, Default)]
pub struct Diagnostics {
    /// Planned length of the measured time; absent if the run was stopped early.
    pub planned_length: Option<Duration>,
    /// When the plan ends.
    pub plan_ends: Nanos,
    /// See [`crate::LoadConfig::lateness_limit`].
    pub lateness_limit: Duration,
    /// See [`crate::LoadConfig::max_in_flight`].
    pub max_in_flight: usize,
    /// See [`crate::LoadConfig::waits_are_expected`].
    pub waits_are_expected: bool,
    /// See [`crate::LoadConfig::client_cores`].
    pub client_cores: Option<u32>,
    /// CPU time used and the wall time in which it was used, up to the end of the plan; absent if too short to be
    /// meaningful.
    pub cpu: Option<(Nanos, Nanos)>,
    /// The longest stall.
    pub stall: Option<Stall>,
    /// How the arrival rate changed over time.
    pub pace: ArrivalPace,
    /// Samples of the backlog: seconds since the plan began, and operations planned but not ended. Without the warm-up.
    pub backlog: Vec<(f64, f64)>,
    /// Share of CPU time that the hypervisor gave to other machines (steal time).
    pub steal: Option<f64>,
    /// For a run of several agents: name and verdict of each.
    pub parts: Vec<(String, LoadVerdict)>,
}

/// A period in which operations were pending and none was answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stall {
    /// The length of the stall in nanoseconds.
    pub length: Nanos,
    /// The start of the stall, in nanoseconds since measuring began.
    pub from: Nanos,
    /// Length of the measured time in nanoseconds.
    pub measured: Nanos,
}

/// How the arrival rate changed over time.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub enum ArrivalPace {
    /// Constant average rate, in arrivals a second.
    Constant(f64),
    /// A closed loop: the next operation starts when one is answered.
    Closed,
    /// A changing rate, for which neither a growing backlog nor unequal intervals are symptoms.
    #[default]
    Changing,
}

impl RunData {
    /// A result made from a recorder's totals alone, for tests.
    pub fn bare(load: Load, latencies: IntervalLog, latency_totals: LatencyTotals) -> RunData {
        let workload =
            Workload::new(crate::workload::WorkloadConfig::default(), 0).expect("the default makes sense");
        RunData {
            lateness: load.lag.as_ref().map(|lag| lag.pacer.clone()),
            latency: latency_totals.headline(),
            plan_start: load.intervals.first().map_or(0, |interval| interval.start),
            last_operation_end: load.intervals.last().map_or(0, |interval| interval.end),
            load,
            latencies,
            manifest: None,
            resources: None,
            workload: Arc::new(workload),
            history: Vec::new(),
            warmup: Counts::default(),
            queued: 0,
            write_silences: Vec::new(),
            stopped: false,
            aborted: None,
            next_process: 0,
            latency_totals,
            diagnostics: Diagnostics::default(),
        }
    }
}
