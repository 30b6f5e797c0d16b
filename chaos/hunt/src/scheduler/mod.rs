//! Decides how many clusters run at a time, for hunts, suites, the gallery and the controls.
//!
//! Each job has a thread and a runtime of its own, and holds a `Slot` for each of its runs. A job can ask to be alone:
//! then no further run starts, and it waits until the others have ended.

mod doubt;
#[cfg(test)]
mod tests;
mod usage;

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::str::FromStr;
use std::sync::atomic::Ordering;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use std::{io, thread};

use hosts::place::Inventory;
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use runner::{Engine, Executed, RunEvent, RunOptions, Steering};
use scenario::Scenario;
use tokio::runtime::Runtime;
use tokio::sync::watch;
use tokio::time::sleep;

use self::usage::{Meter, Usage};

pub(crate) use self::doubt::Doubt;

/// The most jobs that a user may ask for.
pub(crate) const JOBS_MAX: u32 = 1024;
/// As much as a main thread has. Without optimisation, a run within a search overflows the default of 2 MiB.
pub(crate) const JOB_STACK_BYTES: usize = 8 << 20;
/// Clusters also share a disk, which is not measured.
const AUTOMATIC_JOBS_MAX: u32 = 16;
const AUTOMATIC_JOBS_PER_CORE: u32 = 4;
/// A further cluster starts only if the present ones and other programs are expected to take at most this share of the processors.
const BUSY_SHARE_MAX: f64 = 0.75;
/// This share also has to be idle now: on a crowded machine, clusters take less than they need.
const IDLE_SHARE_MIN: f64 = 0.15;
/// A cluster whose load has not begun counts as this much of one, when the processors of a cluster are estimated.
const STARTING_WEIGHT: f64 = 0.6;
const CLUSTER_BYTES_MIN: u64 = 512 << 20;
/// The start of a cluster shows in the measured usage after this time.
const START_INTERVAL: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The value of `--jobs`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Jobs {
    /// As many as the idle processors and the free memory allow.
    Auto,
    Fixed(u32),
}

impl FromStr for Jobs {
    type Err = String;

    fn from_str(text: &str) -> Result<Jobs, String> {
        match text.parse() {
            Ok(jobs @ 1..=JOBS_MAX) => Ok(Jobs::Fixed(jobs)),
            _ if text == "auto" => Ok(Jobs::Auto),
            _ => Err(format!("expected `auto`, or a number from 1 to {JOBS_MAX}")),
        }
    }
}

impl Jobs {
    pub const ONE: Jobs = Jobs::Fixed(1);

    pub fn fixed(self) -> Option<u32> {
        match self {
            Jobs::Auto => None,
            Jobs::Fixed(jobs) => Some(jobs),
        }
    }
}

/// Whether a scenario has to run alone, if the user has given these `--jobs`.
pub(crate) fn needs_to_be_alone(scenario: &Scenario, given: Option<Jobs>) -> bool {
    let store = &scenario.cluster.target;
    // Two clusters of a user's store may share a port, a file or a container, and a wrong verdict would follow.
    let may_collide = store.has_user_file() || store.own_command().is_some();
    // The history of a long run takes its memory only later.
    let is_large = scenario.memory(Engine::Process).bytes > CLUSTER_BYTES_MIN;
    scenario.checks.latency.is_some() || (given.is_none() && (may_collide || is_large))
}

/// The runtime of a command, and its interrupt.
pub struct Interruptible {
    /// It has the task that watches for signals, so they are only noticed while it runs.
    pub runtime: Runtime,
    /// Turns true when the user interrupts the command.
    pub interrupt: watch::Receiver<bool>,
}

pub(crate) struct Scheduler {
    jobs: Jobs,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The slots that are taken, by their numbers.
    slots: BTreeMap<u64, Occupant>,
    last_number: u64,
    /// The number of jobs that wait to be alone.
    waiting: usize,
    /// Set once a job has found nothing left to do.
    is_closed: bool,
    meter: Meter,
}

struct Occupant {
    since: Instant,
    is_loaded: bool,
    is_alone: bool,
    /// That of its last run; absent until it has a cluster.
    steering: Option<Steering>,
}

/// The right to run a cluster.
pub(crate) struct Slot<'a> {
    scheduler: &'a Scheduler,
    number: u64,
}

impl Scheduler {
    pub(crate) fn new(jobs: Jobs) -> Scheduler {
        let state = Mutex::default();
        Scheduler { jobs, state }
    }

    /// Calls `job` with one slot after the other, on this thread and on others, until a call breaks and all others have returned.
    pub(crate) fn run(
        &self,
        runtime: &Runtime,
        job: impl AsyncFn(&mut Slot<'_>) -> ControlFlow<()> + Sync,
    ) -> io::Result<()> {
        let automatic = || (processors() * AUTOMATIC_JOBS_PER_CORE).min(AUTOMATIC_JOBS_MAX);
        let jobs = self.jobs.fixed().unwrap_or_else(automatic);
        allow_open_files(jobs);
        let runtimes = (1..jobs).map(|_| self::runtime());
        let (runtimes, job) = (runtimes.collect::<io::Result<Vec<_>>>()?, &job);
        thread::scope(|scope| {
            let others = runtimes.into_iter().map(|runtime| {
                let thread = thread::Builder::new().stack_size(JOB_STACK_BYTES);
                thread.spawn_scoped(scope, move || runtime.block_on(self.work(job)))
            });
            let others = others.collect::<io::Result<Vec<_>>>();
            let others = others.inspect_err(|_| self.state().is_closed = true)?;
            // This runtime goes on until the end, because it has the task that watches for an interrupt.
            runtime.block_on(async {
                self.work(job).await;
                while !others.iter().all(|other| other.is_finished()) {
                    sleep(POLL_INTERVAL).await;
                }
            });
            Ok(())
        })
    }

    /// Whether a job waits for the runs of the others to end.
    pub(crate) fn is_draining(&self) -> bool {
        self.state().waiting > 0
    }

    /// Whether no further job will be called.
    pub(crate) fn is_closed(&self) -> bool {
        self.state().is_closed
    }

    async fn work(&self, job: &impl AsyncFn(&mut Slot<'_>) -> ControlFlow<()>) {
        while !self.is_closed() {
            let Some(mut slot) = self.admit() else {
                sleep(POLL_INTERVAL).await;
                continue;
            };
            // The command reports a panic at its end, when the other jobs have healed their faults.
            let flow =
                scenario::panics::catch_async(async { Ok::<_, judge::facts::Panic>(job(&mut slot).await) });
            if !matches!(flow.await, Ok(ControlFlow::Continue(()))) {
                self.state().is_closed = true;
            }
        }
    }

    fn admit(&self) -> Option<Slot<'_>> {
        let mut state = self.state();
        let is_reserved = state.waiting > 0 || state.slots.values().any(|one| one.is_alone);
        let is_admitted =
            !is_reserved && (self.jobs != Jobs::Auto || state.slots.is_empty() || state.has_room());
        is_admitted.then(|| Slot { scheduler: self, number: state.occupy(false) })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn occupy(&mut self, is_alone: bool) -> u64 {
        self.last_number += 1;
        let occupant = Occupant { since: Instant::now(), is_loaded: false, is_alone, steering: None };
        self.slots.insert(self.last_number, occupant);
        self.last_number
    }

    fn has_room(&mut self) -> bool {
        let loaded = self.slots.values().filter(|one| one.is_loaded).count();
        let starting = self.slots.len() - loaded;
        self.meter
            .usage(loaded as f64 + STARTING_WEIGHT * starting as f64)
            .is_some_and(|usage| fits(usage, loaded, starting))
            && self.slots.values().all(|one| one.since.elapsed() >= START_INTERVAL)
    }
}

/// The clients and proxies of all jobs are in this process, so each job gets the usual limit of a process, as far as that is allowed.
fn allow_open_files(jobs: u32) {
    const USUAL: u64 = 1024;
    if let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_NOFILE) {
        let wanted = soft.max(soft.min(USUAL) * u64::from(jobs));
        // A run that lacks files says so.
        let _ = setrlimit(Resource::RLIMIT_NOFILE, wanted.min(hard), hard);
    }
}

/// Whether a further cluster fits beside those that are `loaded` and those that are `starting`.
fn fits(usage: Usage, loaded: usize, starting: usize) -> bool {
    let clusters = (loaded + starting).max(1);
    let bytes_each = (usage.own_bytes / clusters as u64).max(CLUSTER_BYTES_MIN);
    usage.other_cores + clusters as f64 * usage.cluster_cores <= usage.cores * BUSY_SHARE_MAX
        && usage.idle_cores >= usage.cores * IDLE_SHARE_MIN
        // Beside the new cluster, as much again stays free.
        && usage.free_bytes >= (starting as u64 + 2) * bytes_each
}

impl Slot<'_> {
    /// Waits until no other job has a slot. None gets one until this one is dropped or shared.
    pub(crate) async fn be_alone(&mut self) {
        {
            let mut state = self.scheduler.state();
            state.slots.remove(&self.number);
            state.waiting += 1;
        }
        while !self.try_alone() {
            sleep(POLL_INTERVAL).await;
        }
    }

    fn try_alone(&mut self) -> bool {
        let mut state = self.scheduler.state();
        let is_free = state.slots.is_empty();
        if is_free {
            state.waiting -= 1;
            self.number = state.occupy(true);
        }
        is_free
    }

    /// Lets other jobs have slots again.
    pub(crate) fn share(&self) {
        self.change(|own| own.is_alone = false);
    }

    fn change(&self, change: impl FnOnce(&mut Occupant)) {
        self.scheduler.state().slots.entry(self.number).and_modify(change);
    }

    /// Notes that a cluster starts in this slot. Its run, and those in the other slots, learn that they have company.
    pub(crate) fn begin_run(&self) -> Steering {
        let steering = Steering::default();
        self.change(|own| own.steering = Some(steering.clone()));
        let state = self.scheduler.state();
        let running = Vec::from_iter(state.slots.values().filter_map(|one| one.steering.as_ref()));
        if running.len() > 1 {
            running.iter().for_each(|one| one.has_company.store(true, Ordering::Relaxed));
        }
        steering
    }

    /// Makes a run in this slot, which is interrupted when `supervise` returns.
    pub(crate) async fn run(
        &self,
        place: Option<&Inventory>,
        scenario: &Scenario,
        options: &RunOptions,
        supervise: impl AsyncFnOnce(&Steering),
        on_event: &(dyn Fn(RunEvent) + Send + Sync),
    ) -> Executed {
        let steering = self.begin_run();
        let follow = |event| {
            if matches!(event, RunEvent::Ready { .. }) {
                self.change(|own| own.is_loaded = true);
            }
            on_event(event);
        };
        runner::run_until(place, scenario, options, supervise(&steering), &steering, &follow).await
    }
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        self.scheduler.state().slots.remove(&self.number);
    }
}

/// The default number of threads.
pub(crate) fn processors() -> u32 {
    thread::available_parallelism().map_or(1, |number| number.get() as u32)
}

/// A single thread for load, proxies and observer, because the nodes need the other cores.
pub fn runtime() -> io::Result<Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}
