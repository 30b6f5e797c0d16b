//! The state of a run at one moment, as a copy for the drawing thread.
//!
//! Data that a report lacks is empty or absent, and its place on the screen stays empty.

use std::time::Duration;

use engine::run::Progress;
use record::{Counts, Nanos, Percentiles};

/// The state of a run at one moment.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Snapshot {
    /// Time since the start of the load.
    pub elapsed: Duration,
    /// Time in which operations are started.
    pub total: Duration,
    /// Number of planned operations.
    pub planned: u64,
    /// Operations by outcome class.
    pub counts: Counts,
    /// Operations in flight.
    pub in_flight: u64,
    /// Arrivals that wait for a free slot.
    pub queued: u64,
    /// Successful operations per second since the last report.
    pub ok_per_second: f64,
    /// The current verdict in a few words.
    pub verdict: Option<String>,
    /// Latency of the latest complete interval, over all operations.
    pub latency: Option<LatencyRow>,
    /// Totals by operation.
    pub operations: Vec<OperationRow>,
    /// Totals by outcome.
    pub outcomes: Vec<OutcomeRow>,
    /// Start delay of operations.
    pub lag: Option<LagRow>,
    /// Totals by endpoint.
    pub endpoints: Vec<EndpointRow>,
}

/// Latencies; the list of statistics decides which are shown.
pub type LatencyRow = Percentiles;

/// A row of the operations table.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct OperationRow {
    pub name: String,
    /// Successful operations.
    pub ok: u64,
    /// Latency of the successful operations.
    pub latency: LatencyRow,
}

/// A row of the outcomes list.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OutcomeRow {
    pub name: String,
    /// Number of operations.
    pub count: u64,
}

impl OutcomeRow {
    /// The name that identifies the row of successful operations.
    const OK: &str = "ok";

    /// Whether the row counts any operations that did not succeed.
    pub(super) fn has_failures(&self) -> bool {
        self.name != OutcomeRow::OK && self.count > 0
    }
}

/// Start delay of operations in nanoseconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LagRow {
    /// Scheduler delay, 99th percentile.
    pub pacer_p99: Option<Nanos>,
    /// Wait for a free slot, 99th percentile.
    pub queue_p99: Option<Nanos>,
}

/// A row of the endpoints list.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EndpointRow {
    /// Node name or address.
    pub name: String,
    /// Requests sent.
    pub attempts: u64,
    /// Successful requests.
    pub ok: u64,
}

impl From<&Progress> for Snapshot {
    fn from(progress: &Progress) -> Snapshot {
        let counts = progress.counts;
        let outcomes = [
            (OutcomeRow::OK, counts.ok),
            ("failed", counts.failed),
            ("unknown", counts.unknown),
            ("unsent", counts.unsent),
        ];
        Snapshot {
            elapsed: progress.elapsed,
            total: progress.total,
            planned: progress.planned,
            counts,
            in_flight: progress.in_flight as u64,
            queued: progress.queued,
            ok_per_second: progress.ok_per_second,
            latency: progress.interval.as_ref().map(|interval| interval.latency.clone()),
            outcomes: outcomes
                .into_iter()
                .map(|(name, count)| OutcomeRow { name: name.into(), count })
                .collect(),
            ..Snapshot::default()
        }
    }
}
