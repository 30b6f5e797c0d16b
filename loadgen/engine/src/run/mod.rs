//! Executes one measured run.
//!
//! Operations start when the plan says, not when the store is ready for them. Every planned operation is accounted for,
//! also if the run is stopped early. After a stop no operation starts, and when [`run()`] returns, no task of the run
//! is left in the background.

mod attempts;
mod counted;
mod driver;
mod finish;
mod grouped;
mod in_flight;
mod operations;
mod source;
mod task;

use std::future::Future;
use std::io;
use std::num::NonZeroU64;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use record::{Counts, Interval, Nanos, Operation};
use serde::{Deserialize, Deserializer, Serialize};
use stores::target::BoxFuture;
use thiserror::Error;
use tokio::sync::oneshot;

use crate::client::Client;
use crate::clock::{LENGTH_MAX, RunClock};
use crate::preload::PreloadError;
use crate::run_data::RunData;
use crate::sampling::{Sampler, Watched};
use crate::schedule::Arrivals;
use crate::verdict::LATENESS_LIMIT;
use crate::verdict::decision::{check_generator, set_verdict};
use crate::workload::{Workload, WorkloadConfig, WorkloadError};
use crate::writer::Outputs;
use driver::Driver;

pub use counted::duration_for;
pub use grouped::GroupLoad;

/// Shortest interval: each one keeps its histograms in memory while one of its operations is open.
pub(crate) const INTERVAL_MIN: Duration = Duration::from_millis(10);
/// Highest limit of operations in flight: each one keeps its request in memory.
pub const IN_FLIGHT_MAX: u64 = 1_000_000;

/// Configuration of a run.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct LoadConfig {
    /// The operations to execute.
    pub workload: WorkloadConfig,
    /// When operations arrive.
    pub arrivals: Arrivals,
    /// Length of the measured load, after the warm-up.
    #[serde(with = "crate::clock::duration_text")]
    pub duration: Duration,
    /// Length of the warm-up. Its operations are in the history but not in the results.
    #[serde(with = "crate::clock::duration_text")]
    pub warmup: Duration,
    /// How long to wait for open operations at the end.
    #[serde(with = "crate::clock::duration_text")]
    pub drain: Duration,
    /// Time limit of each operation, from its first attempt.
    #[serde(with = "crate::clock::duration_text")]
    pub timeout: Duration,
    /// Most operations in flight. Further arrivals wait, and the wait counts in their response time.
    pub max_in_flight: usize,
    /// Write the records of the workload before the clock starts.
    pub preload: bool,
    /// What to do with an arrival when `max_in_flight` is reached.
    pub overflow: Overflow,
    /// How fast to drain a backlog: operations started for each new arrival. Infinite: at once; 1: never faster than
    /// the plan, so that the backlog remains.
    #[serde(deserialize_with = "infinite_if_absent")]
    pub catch_up: f64,
    /// Length of an interval in the record.
    #[serde(with = "crate::clock::duration_text")]
    pub interval: Duration,
    /// Random seed.
    pub seed: u64,
    /// Cores available to the client's threads, for the verdict's CPU rule; absent if the process does other work too.
    pub client_cores: Option<u32>,
    /// For the verdict: how late 1 % of the arrivals may be noticed, unless a tenth of the median response time is
    /// more. Raise it if the process does other work too.
    #[serde(with = "crate::clock::duration_text")]
    pub lateness_limit: Duration,
    /// The verdict accepts arrivals that wait for a free slot or are never sent. Meant for runs with deliberate
    /// outages, where waiting is part of the result; elsewhere it hides that the store did not get the planned load.
    pub waits_are_expected: bool,
    /// The part of the plan that this generator executes, if several share it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub share: Option<Share>,
    /// When the plan begins, on the run's clock; absent: as soon as everything is ready. If that time has passed, the
    /// arrivals due since then start late, and their wait counts.
    #[serde(skip)]
    pub begin_at: Option<Nanos>,
}

impl LoadConfig {
    /// The arrivals from the start of the warm-up.
    pub fn plan(&self) -> Arrivals {
        match &self.arrivals {
            Arrivals::Stages { stages, spacing } => {
                Arrivals::Stages { stages: stages.after_warmup(self.warmup), spacing: *spacing }
            }
            other => other.clone(),
        }
    }

    /// Name, start and end of each measured phase, in nanoseconds since the start of the warm-up.
    pub fn phases(&self) -> Vec<(String, Nanos, Nanos)> {
        let warmup = crate::clock::nanos(self.warmup);
        let phases = self.arrivals.phases(self.duration).into_iter();
        phases.map(|(name, start, end)| (name, warmup + start, warmup + end)).collect()
    }
}

/// JSON has no infinity: it is written as `null`.
fn infinite_if_absent<'de, D: Deserializer<'de>>(deserializer: D) -> Result<f64, D::Error> {
    Ok(Option::deserialize(deserializer)?.unwrap_or(f64::INFINITY))
}

/// One part of a plan that several generators share. The parts are disjoint and together make up the whole plan.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Share {
    /// Number of the part, from zero.
    pub index: u64,
    /// Total number of parts.
    pub of: u64,
}

impl Default for Share {
    /// The whole plan.
    fn default() -> Self {
        Share { index: 0, of: 1 }
    }
}

impl Share {
    /// This part's share of `total` items; shares differ by at most one.
    pub fn part_of(self, total: usize) -> usize {
        let (total, of) = (total as u64, self.of.max(1));
        (total / of + u64::from(self.index < total % of)) as usize
    }
}

impl Default for LoadConfig {
    fn default() -> Self {
        LoadConfig {
            workload: WorkloadConfig::default(),
            arrivals: Arrivals::Poisson { rate: crate::schedule::Rate::per_second(1000) },
            duration: Duration::from_secs(30),
            warmup: Duration::ZERO,
            drain: Duration::from_secs(5),
            timeout: Duration::from_secs(2),
            max_in_flight: 4096,
            preload: false,
            overflow: Overflow::Queue,
            catch_up: f64::INFINITY,
            interval: Duration::from_secs(1),
            seed: 0,
            client_cores: None,
            lateness_limit: LATENESS_LIMIT,
            waits_are_expected: false,
            share: None,
            begin_at: None,
        }
    }
}

/// What to do with an arrival when too many operations are in flight.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Overflow {
    /// Queue the arrival; the wait counts in its response time.
    Queue,
    /// Drop the arrival; it counts as infinitely slow.
    Shed,
    /// End the run.
    Abort,
}

/// Progress of a run.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Progress {
    /// Time since the start of the load.
    pub elapsed: Duration,
    /// Length of the load, warm-up included.
    pub total: Duration,
    /// Planned operations so far, without the warm-up.
    pub planned: u64,
    /// Outcomes of the operations that have ended.
    pub counts: Counts,
    /// Operations in flight.
    pub in_flight: usize,
    /// Arrivals waiting for a free slot.
    pub queued: u64,
    /// Successful operations per second since the last report.
    pub ok_per_second: f64,
    /// The latest interval whose operations have all ended.
    pub interval: Option<Interval>,
    /// Intervals completed since the last report.
    pub closed: Vec<Interval>,
}

/// Why a run could not start or complete.
#[derive(Debug, Error)]
pub enum LoadError {
    /// The workload is invalid.
    #[error(transparent)]
    Workload(#[from] WorkloadError),
    /// A setting is zero.
    #[error("{setting} must be above zero")]
    Zero { setting: &'static str },
    /// The warm-up leaves no time to measure.
    #[error("the warm-up leaves no time to measure: shorten it, or make the run longer")]
    OnlyWarmUp,
    /// This part of the plan is empty.
    #[error("part {} of {} of the plan is empty: use fewer agents, or more {what}", share.index, share.of)]
    EmptyShare {
        /// The part.
        share: Share,
        /// What the plan has too few of.
        what: &'static str,
    },
    /// Inserts create consecutive keys, which only a single generator can number.
    #[error("several agents cannot share inserts: remove `insert` from the mix")]
    SharedInserts,
    /// A duration is longer than a year.
    #[error("{setting} must be at most a year")]
    TooLong { setting: &'static str },
    /// The intervals would need too much memory.
    #[error("intervals of {0:?} are too short: use 10ms or more")]
    ShortInterval(Duration),
    /// The run was stopped before its first operation.
    #[error("stopped before the load began; nothing was measured")]
    StoppedEarly,
    /// A catch-up factor below 1, with which a backlog could only grow.
    #[error("--catch-up must be at least 1x, not {0}x")]
    SlowCatchUp(f64),
    /// The target does not support an operation of the mix.
    #[error("{target}:// does not support {operation}: remove it from the mix")]
    Unsupported {
        /// Scheme of the target.
        target: &'static str,
        operation: Operation,
    },
    /// The records of the workload could not be written.
    #[error(transparent)]
    Preload(#[from] PreloadError),
    /// A thread could not be started.
    #[error("cannot start the {what} thread; the limit on threads or memory may be reached")]
    Thread {
        /// Name of the thread.
        what: &'static str,
        /// The system's error.
        #[source]
        source: io::Error,
    },
    /// The history or the histogram log could not be written.
    #[error("cannot write the history or the histogram log; check the disk of the run folder")]
    Output(#[source] io::Error),
    /// The disk is too slow.
    #[error("the disk is too slow for the history and the histogram log: use a faster one, or a lower rate")]
    OutputBehind,
}

/// Executes a load until its plan is over and all operations have ended. `stop` ends the plan early. Calls `progress` at the start of the
/// load and then about ten times a second. Times in the result are measured on `clock`.
///
/// Dropping the future stops the run and leaves nothing in the background, but there is no result.
pub async fn run(
    config: LoadConfig,
    client: Client,
    clock: RunClock,
    outputs: Outputs,
    mut progress: impl FnMut(&Progress) + Send,
    stop: impl Future<Output = ()> + Send,
) -> Result<RunData, LoadError> {
    let load = LimitedLoad { config, operations_max: None, ends_at_stop: false };
    measure(load, client, clock, outputs, None, &mut progress, stop).await.map(set_verdict)
}

/// A load that may be limited to a number of operations.
#[derive(Debug)]
pub struct LimitedLoad {
    /// The configuration of the run.
    pub config: LoadConfig,
    /// The plan ends when this many operations were planned after the warm-up, unless its duration is over first: see [`duration_for`].
    pub operations_max: Option<NonZeroU64>,
    /// After the warm-up, `stop` is the planned end of the load, and not an interruption.
    pub ends_at_stop: bool,
}

/// Like [`run()`], but without a verdict, for callers that add data before they call [`set_verdict`].
///
/// `sampler` begins with the load, and then shows whether the generator was the limit ([`check_generator`]).
/// Without one, this function measures the CPU time itself and checks the generator.
pub async fn measure(
    load: LimitedLoad,
    client: Client,
    clock: RunClock,
    outputs: Outputs,
    sampler: Option<&Sampler>,
    progress: &mut OnProgress<'_>,
    stop: impl Future<Output = ()> + Send,
) -> Result<RunData, LoadError> {
    drive(Job { load, groups: None, sampler }, client, clock, outputs, progress, pin!(stop)).await
}

/// Like [`run()`], with groups as the clients of a closed loop without a warm-up. The workload has their shared keys, and all their
/// operations in its mix.
pub async fn run_groups(
    config: LoadConfig,
    groups: GroupLoad,
    client: Client,
    clock: RunClock,
    outputs: Outputs,
    progress: &mut OnProgress<'_>,
    stop: impl Future<Output = ()> + Send,
) -> Result<RunData, LoadError> {
    let load = LimitedLoad { config, operations_max: None, ends_at_stop: false };
    let job = Job { load, groups: Some(groups), sampler: None };
    drive(job, client, clock, outputs, progress, pin!(stop)).await.map(set_verdict)
}

struct Job<'a> {
    load: LimitedLoad,
    groups: Option<GroupLoad>,
    sampler: Option<&'a Sampler>,
}

/// Boxed, because the driver would overflow the stack of a thread in a debug build. And an `async fn` would be compiled again for each
/// caller, with the optimisation of the caller's package.
fn drive<'a>(
    Job { load, groups, sampler }: Job<'a>,
    client: Client,
    clock: RunClock,
    outputs: Outputs,
    progress: &'a mut OnProgress<'_>,
    mut stop: Pin<&'a mut (dyn Future<Output = ()> + Send + 'a)>,
) -> BoxFuture<'a, Result<RunData, LoadError>> {
    let LimitedLoad { config, operations_max, ends_at_stop } = load;
    Box::pin(async move {
        let workload = checked_workload(&config, &client)?;
        let usage = match sampler {
            None if needs_cpu_usage(&config, &client) => cpu_usage(&client, clock).await,
            _ => None,
        };
        let mut driver = Driver::start(config, workload, client, clock, outputs, &mut stop).await?;
        driver.operations_max = operations_max.map(NonZeroU64::get);
        driver.ends_at_stop = ends_at_stop;
        if let Some(groups) = groups {
            driver = driver.with_groups(groups);
        }
        if let Some(sampler) = sampler.or(usage.as_ref()) {
            // Exclude the preload.
            sampler.restart();
        }
        let data = driver.drive(progress, &mut stop).await?;
        Ok(checked_by(usage, data))
    })
}

/// Receives the progress of a run.
pub type OnProgress<'a> = dyn FnMut(&Progress) + Send + 'a;

/// Checks that this client can run the configuration, and returns its workload.
fn checked_workload(config: &LoadConfig, client: &Client) -> Result<Arc<Workload>, LoadError> {
    check(config)?;
    let workload = Arc::new(Workload::new(config.workload.clone(), config.seed)?);
    for operation in config.workload.mix.weights().keys() {
        if !client.target().supports(*operation) {
            return Err(LoadError::Unsupported { target: client.target().scheme(), operation: *operation });
        }
    }
    Ok(workload)
}

/// The CPU time of a process that does other work too says nothing about the generator. That of a client program always does.
fn needs_cpu_usage(config: &LoadConfig, client: &Client) -> bool {
    config.client_cores.is_some() || !client.target().client_processes().is_empty()
}

fn checked_by(usage: Option<Sampler>, data: RunData) -> RunData {
    match usage {
        Some(usage) => check_generator(data, &usage.finish(0)),
        None => data,
    }
}

/// Measures the CPU time of generator, servers on this machine and other processes from now on. `None` if that is not
/// possible.
async fn cpu_usage(client: &Client, clock: RunClock) -> Option<Sampler> {
    let (endpoints, clients) = (client.endpoints(), Watched::clients(&**client.target()));
    let start = move || {
        let servers = endpoints
            .iter()
            .map(|(address, _)| Watched::server(address, address))
            .filter(|server| server.listens.is_some());
        let watched = clients.into_iter().chain(servers);
        Sampler::of_totals(watched.collect(), clock)
    };
    Sampler::start_on_blocking_thread(start).await.ok()
}

/// A `stop` for [`run()`] that is triggered through a channel. If the sender is dropped, the run continues to its end.
pub async fn stop_signal(stop: oneshot::Receiver<()>) {
    if stop.await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// Rejects a configuration with which no run can start.
pub fn check(config: &LoadConfig) -> Result<(), LoadError> {
    let zero = |setting| Err(LoadError::Zero { setting });
    if config.duration.is_zero() {
        return if config.warmup.is_zero() { zero("the duration") } else { Err(LoadError::OnlyWarmUp) };
    }
    if config.timeout.is_zero() {
        return zero("the timeout");
    }
    if config.interval.is_zero() {
        return zero("the interval");
    }
    if config.interval < INTERVAL_MIN {
        return Err(LoadError::ShortInterval(config.interval));
    }
    for (setting, length) in [
        ("the duration", config.duration),
        ("the warm-up", config.warmup),
        ("the drain", config.drain),
        ("the timeout", config.timeout),
        ("the interval", config.interval),
    ] {
        if length > LENGTH_MAX {
            return Err(LoadError::TooLong { setting });
        }
    }
    if config.max_in_flight == 0 {
        return zero("the number of operations in flight");
    }
    if config.catch_up.is_nan() || config.catch_up < 1.0 {
        return Err(LoadError::SlowCatchUp(config.catch_up));
    }
    if let Some(share) = config.share {
        check_share(config, share)?;
    }
    match &config.arrivals {
        Arrivals::Closed { clients: 0 } => zero("the number of clients"),
        open if open.rate().is_some_and(|rate| rate.is_zero()) => zero("the rate"),
        _ => Ok(()),
    }
}

fn check_share(config: &LoadConfig, share: Share) -> Result<(), LoadError> {
    let empty = |what| Err(LoadError::EmptyShare { share, what });
    if share.index >= share.of {
        return empty("operations");
    }
    if share.of > 1 && config.workload.mix.has(Operation::Insert) {
        return Err(LoadError::SharedInserts);
    }
    match config.arrivals {
        Arrivals::Closed { clients } if clients > 0 && share.part_of(clients) == 0 => empty("clients"),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::pin::pin;
    use std::sync::mpsc::channel;
    use std::task::Poll;

    use tokio::runtime::Builder;
    use tokio::task::spawn_blocking;

    use super::*;
    use crate::client::ClientOptions;

    /// The only other thread of the runtime is busy. So whatever does not wait for it happens on the generator's thread.
    #[test]
    fn the_generators_thread_does_not_search_for_the_servers() {
        let mut runtime = Builder::new_current_thread();
        let runtime = runtime.enable_all().max_blocking_threads(1).build().unwrap();
        runtime.block_on(async {
            let (free, is_free) = channel();
            let busy = spawn_blocking(move || is_free.recv());
            let client = Client::connect(&["127.0.0.1:1"], ClientOptions::default()).unwrap();
            let mut search = pin!(cpu_usage(&client, RunClock::start()));
            let waits = poll_fn(|context| Poll::Ready(search.as_mut().poll(context).is_pending()));
            assert!(waits.await);
            free.send(()).unwrap();
            assert!(search.await.is_some());
            busy.await.unwrap().unwrap();
        });
    }
}
