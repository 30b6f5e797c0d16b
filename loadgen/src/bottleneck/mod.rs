//! Determines what limited a run, as one sentence.
//!
//! The rules, in order; the first that applies wins:
//!
//! 0. **unknown**: less than [`SPAN_MIN`] was sampled.
//! 1. **steal**: steal time exceeded [`STEAL_SHARE`]. Or else **client**: a client program had no time to spare.
//! 2. **cpu** of the machine: its cores were busy for more than [`MACHINE_BUSY_SHARE`] of the time; or of a container:
//!    it was throttled in more than [`CPU_LIMIT_SHARE`] of the periods.
//! 3. **client**: the scheduler delay exceeded the limit of the verdict ([`engine::verdict`]), the generator used more
//!    than [`CPU_SHARE_MAX`] of its cores, or one of its threads used more than [`THREAD_SHARE`] of a core.
//! 4. **cpu** of a server: one of its threads used more than [`THREAD_SHARE`] of a core, or waited in the run queue for
//!    more than [`RUN_QUEUE_SHARE`] of the time.
//! 5. **memory**: the machine's available memory fell below [`MEMORY_LEFT_SHARE`], or a server had more than
//!    [`MAJOR_FAULTS_PER_SECOND`] major page faults per second.
//! 6. **disk**: an fsync, as measured by the servers, takes at least [`FSYNC_SHARE`] of the median write, or fsyncs
//!    took more than [`FSYNC_BUSY_SHARE`] of the time. A write waits for a majority, so the slowest server of the
//!    fastest majority counts; if some servers report no fsyncs, the fastest one that does.
//! 7. **network**: a round trip takes at least [`ROUND_TRIP_SHARE`] of the median operation.
//! 8. **queue**: no rule above applies, every server was sampled and reports its fsyncs, and yet the store missed the
//!    planned rate ([`PLAN_MET_SHARE`]) or arrivals waited ([`WAITED_SHARE_MAX`]).
//! 9. **none**: like 8, but the store met the plan, or the loop is closed.
//! 10. **unknown**: everything else, with a list of the missing data.
//!
//! Shares are averages over the whole sampled time, so a brief saturation does not show. The result depends only on the
//! arguments.

mod rules;

use std::time::Duration;

use engine::run_data::RunData;
use record::{Bottleneck, BottleneckKind, Load, Nanos, OperationLoad, OutcomeKind, Resources};

pub(crate) use engine::verdict::{CPU_LIMIT_SHARE, CPU_SHARE_MAX, WAITED_SHARE_MAX};

/// Minimum sampling time for a meaningful average.
pub(crate) const SPAN_MIN: Duration = Duration::from_secs(1);
/// Accepted steal time.
pub(crate) const STEAL_SHARE: f64 = 0.05;
/// Accepted utilization of all cores together.
pub(crate) const MACHINE_BUSY_SHARE: f64 = 0.95;
/// Accepted share of a core for one thread.
pub(crate) const THREAD_SHARE: f64 = 0.9;
/// Accepted share of the time that a server's thread waits in the run queue.
pub(crate) const RUN_QUEUE_SHARE: f64 = 0.2;
/// Minimum share of the machine's memory that must stay available.
pub(crate) const MEMORY_LEFT_SHARE: f64 = 0.05;
/// Accepted major page faults per second; above it, the server reads memory back from disk all the time.
pub(crate) const MAJOR_FAULTS_PER_SECOND: f64 = 100.0;
/// Share of the median write from which an fsync explains its latency.
pub(crate) const FSYNC_SHARE: f64 = 0.5;
/// Accepted share of the time spent in fsyncs.
pub(crate) const FSYNC_BUSY_SHARE: f64 = 0.9;
/// Minimum number of fsyncs for a meaningful mean.
pub(crate) const FSYNCS_MIN: u64 = 10;
/// Share of the median operation from which a round trip explains its latency.
pub(crate) const ROUND_TRIP_SHARE: f64 = 0.5;
/// Share of the planned rate that counts as met: a Poisson process varies around its rate.
pub(crate) const PLAN_MET_SHARE: f64 = 0.95;

/// The measurements of the load for [`bottleneck`]. By default, everything is unknown.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Evidence {
    /// Planned operations per second; absent in a closed loop.
    pub rate: Option<f64>,
    /// Successful operations per second.
    pub ok_per_second: f64,
    /// Median service time of successful writes in nanoseconds.
    pub write_p50: Option<Nanos>,
    /// Median service time of all successful operations in nanoseconds.
    pub service_p50: Option<Nanos>,
    /// 99th percentile of the scheduler delay in nanoseconds; absent in a closed loop.
    pub lateness_p99: Option<Nanos>,
    /// Accepted scheduler delay; see [`engine::run::LoadConfig::lateness_limit`].
    pub lateness_limit: Duration,
    /// Cores that the generator may use; absent if its process does other work too.
    pub client_cores: Option<u32>,
    /// An empty round trip to the servers in nanoseconds, if measured.
    pub round_trip: Option<Nanos>,
    /// Arrivals that waited for a free slot; absent in a closed loop and if waits are expected.
    pub waited: Option<Waited>,
}

/// How often an open loop reached the limit of operations in flight.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Waited {
    /// Arrivals.
    pub planned: u64,
    /// Arrivals that had to wait for a free slot.
    pub waited: u64,
}

impl Evidence {
    /// Extracts the evidence from the record of a load that lasted `measured`. The median write is taken from the most frequent type of
    /// write. Data that the record lacks (client cores, round trip, lateness limit, waits) keeps its default.
    pub(crate) fn of_load(load: &Load, measured: Duration) -> Evidence {
        let service = |operation: &OperationLoad| operation.service.as_ref().and_then(|times| times.p50);
        let writes = load.operations.iter().filter(|(operation, _)| operation.is_write());
        let most_frequent = writes.max_by_key(|(_, write)| write.counts.ok);
        let total = load.total.as_ref();
        Evidence {
            rate: load.rate,
            ok_per_second: load.ok_in_time.unwrap_or(load.counts.ok) as f64
                / measured.as_secs_f64().max(1e-9),
            write_p50: most_frequent.and_then(|(_, write)| service(write)),
            service_p50: total.and_then(service),
            lateness_p99: load.lag.as_ref().and_then(|lag| lag.pacer.p99),
            ..Evidence::default()
        }
    }
}

/// Determines what limited a run; `None` if it was not sampled.
pub(crate) fn bottleneck_of(data: &RunData) -> Option<Bottleneck> {
    let (load, diagnostics) = (&data.load, &data.diagnostics);
    // Exclude the drain phase at the end, which would lower the rate.
    let load_end = load.phases.iter().map(|phase| phase.end).max();
    let load_end = load_end.unwrap_or(data.last_operation_end);
    let measured = Duration::from_nanos(load_end.saturating_sub(data.measured_from()));
    let evidence = Evidence {
        client_cores: diagnostics.client_cores,
        lateness_limit: diagnostics.lateness_limit,
        waited: load.lag.as_ref().map(|_| Waited { planned: load.planned, waited: data.queued }),
        ..Evidence::of_load(load, measured)
    };
    let found = bottleneck(data.resources.as_ref()?, &evidence);
    let is_queue = found.kind == BottleneckKind::Queue;
    Some(refusals(load).filter(|_| is_queue).unwrap_or(found))
}

/// The result if errors that have nothing to do with speed are enough to miss the plan.
fn refusals(load: &Load) -> Option<Bottleneck> {
    use OutcomeKind::{NotLeader, Refused, Rejected, Transport, Unavailable, Unlabelled, Unsure};
    let outcomes = &load.total.as_ref()?.outcomes;
    let kinds = [NotLeader, Refused, Rejected, Transport, Unavailable, Unlabelled, Unsure];
    let count: u64 = kinds.iter().filter_map(|kind| Some(outcomes.get(kind)?.count)).sum();
    (count as f64 > load.planned as f64 * (1.0 - PLAN_MET_SHARE)).then(|| Bottleneck {
        kind: BottleneckKind::Unknown,
        sentence: "unknown: errors kept the store from the planned rate".to_owned(),
    })
}

/// Determines what limited the run.
pub(crate) fn bottleneck(resources: &Resources, evidence: &Evidence) -> Bottleneck {
    rules::ORDER
        .iter()
        .find_map(|rule| rule(resources, evidence))
        .unwrap_or_else(|| rules::unknown(resources, evidence))
}

#[cfg(test)]
mod tests;
