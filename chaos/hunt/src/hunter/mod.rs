//! A hunt: runs generated episodes for a given time, counts the situations that they reach, and shrinks what they find.
//!
//! Each job of the scheduler takes the next seed, and runs it on a cluster of its own (`job`), or follows up on `finds`. All report to one
//! `ledger`. The main thread keeps the time, tells the [`Observer`] the status, and saves the record and its page now and then.
//!
//! A hunt can be killed at any moment, and `start` from its record again. So the record only refers to what is complete on the disk, and
//! has the runs that are under way.

mod adoption;
mod directory;
mod event;
mod finds;
mod job;
mod options;
mod processes;
mod reach;
mod real_clock;
mod start;

use std::error::Error;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use hosts::place::Inventory;
use record::{Hunt, HuntEnd};
use runner::is_external;
use scenario::{Scenario, Store};
use tokio::sync::watch;

use crate::ledger::Ledger;
use crate::recorded_run::ParseRun;
use crate::scheduler::{Interruptible, JOB_STACK_BYTES, Scheduler};
use crate::selection::Conditions;

pub use self::directory::{Directory, named_directory};
pub use self::event::{Event, Observer};
pub use self::options::Options;
pub use self::start::{ParseHunt, resumed};

/// The built-in scenario that asks for the generator.
const SCENARIO: &str = "episodes";
/// A run may wait for a store that does not recover. Its load is interrupted a tenth of the time after the end, or at least this much.
const GRACE_MIN: Duration = Duration::from_secs(15);
const SAVE_INTERVAL: Duration = Duration::from_secs(5);

/// What the jobs of a hunt share.
struct Hunter<'a> {
    options: Options,
    place: Option<Inventory>,
    /// That from which each run draws its own.
    scenario: Scenario,
    folder: &'a Directory,
    parse_run: ParseRun,
    started: Instant,
    /// The time that the hunt had taken before it was resumed.
    before: Duration,
    /// The time after which no run starts.
    time: Duration,
    /// Turns true when the user interrupts the hunt.
    interrupt: watch::Receiver<bool>,
    /// Ends the runs that are under way.
    stop: watch::Sender<bool>,
    /// The rate of the clocks in the runs that have fast ones.
    clock_rate: Option<u32>,
    scheduler: Scheduler,
    ledger: Mutex<Ledger>,
    /// Held while the record is written, so that an older one never replaces a newer one.
    saving: Mutex<()>,
    observer: &'a dyn Observer,
}

/// A hunt whose options are possible here.
pub struct Admitted {
    options: Options,
    place: Option<Inventory>,
    scenario: Scenario,
    clock_rate: Option<u32>,
}

impl Admitted {
    /// Checks the options, with the store and the place that they name, and writes nothing. Returns an error message.
    pub fn new(
        options: Options,
        store: Option<&Store>,
        place: Option<Inventory>,
    ) -> Result<Admitted, String> {
        let conditions =
            Conditions { settings: &options.with, ..Conditions::of(&options.flags, store, place.as_ref()) };
        let scenario = conditions.select_built_in(SCENARIO)?.scenario;
        Ok(Admitted { clock_rate: options.clock_rate(&scenario)?, options, place, scenario })
    }

    pub fn store_name(&self) -> String {
        start::name_of(&self.scenario.cluster.target.value)
    }

    /// The record to go on from: that in the directory, or else a new one. Returns an error message.
    pub fn first_record(&self, folder: &Directory, parse: ParseHunt) -> Result<Hunt, String> {
        let earlier =
            Hunt::read(folder.path()).map_err(|error| format!("error: {}", record::with_causes(&error)))?;
        let store = &self.scenario.cluster.target.value;
        let earlier =
            earlier.map(|hunt| resumed(hunt, folder.path(), &self.options, store, parse)).transpose()?;
        Ok(earlier.unwrap_or_else(|| start::new_record(&self.options, &self.scenario, self.place.as_ref())))
    }

    /// Hunts from the [first record](Admitted::first_record) on. Returns the last one, which is yet to be written.
    pub fn hunt(
        self,
        folder: &Directory,
        record: Hunt,
        parse_run: ParseRun,
        Interruptible { runtime, interrupt }: &Interruptible,
        observer: &dyn Observer,
    ) -> Result<Hunt, Box<dyn Error>> {
        let Admitted { options, place, scenario, clock_rate } = self;
        let before = Duration::from_nanos(record.duration);
        runtime.block_on(folder.clean(&record, &|note| observer.event(before, Event::Note(note))))?;
        let lost = record.checkpoint.as_ref().map_or(0, |checkpoint| checkpoint.lost);
        let shrinking = options.time_for_shrinking(is_external(place.as_ref()));
        let hunter = Hunter {
            scheduler: Scheduler::new(options.jobs(&scenario)),
            time: options.time.0 + Duration::from_nanos(lost),
            options,
            clock_rate,
            place,
            scenario,
            folder,
            parse_run,
            started: Instant::now(),
            before,
            interrupt: interrupt.clone(),
            stop: watch::channel(false).0,
            ledger: Mutex::new(Ledger::new(record, shrinking)),
            saving: Mutex::new(()),
            observer,
        };
        hunter.save()?;
        hunter.mark_latest();
        thread::scope(|scope| {
            match thread::Builder::new().stack_size(JOB_STACK_BYTES).spawn_scoped(scope, || hunter.work()) {
                Ok(jobs) => runtime.block_on(hunter.supervise(|| jobs.is_finished())),
                Err(error) => hunter.fail(&error),
            }
        });
        let mut ledger = hunter.ledger();
        ledger.end(if *interrupt.borrow() { HuntEnd::Interrupted } else { HuntEnd::Time });
        Ok(ledger.record(hunter.elapsed()))
    }
}

impl Hunter<'_> {
    fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn tell(&self, event: Event<'_>) {
        self.observer.event(self.elapsed(), event);
    }

    /// Ends the hunt with an error, and the runs that are under way.
    fn fail(&self, error: &(dyn Error + 'static)) {
        self.ledger().fail(record::with_causes(error));
        self.stop.send_replace(true);
    }

    /// An external cluster stays damaged after a violation, so later runs would report it again, and may make it worse.
    fn stops_at_first_find(&self) -> bool {
        self.options.fail_fast || is_external(self.place.as_ref())
    }

    /// The time that the hunt has taken, without that for which it was stopped.
    fn elapsed(&self) -> Duration {
        self.before + self.started.elapsed()
    }

    fn time_left(&self) -> Duration {
        self.time.saturating_sub(self.elapsed())
    }

    /// Whether the loads that are under way have had all the time that they get.
    fn is_overdue(&self) -> bool {
        self.time_until_overdue().is_zero()
    }

    fn time_until_overdue(&self) -> Duration {
        (self.time + (self.options.time.0 / 10).max(GRACE_MIN)).saturating_sub(self.elapsed())
    }

    /// Passes an interrupt on, tells the status, and saves the record, until the jobs are done.
    async fn supervise(&self, are_jobs_done: impl Fn() -> bool) {
        let mut saved = Instant::now();
        while !are_jobs_done() {
            tokio::time::sleep(Duration::from_millis(50)).await;
            if *self.interrupt.borrow() {
                self.stop.send_replace(true);
            }
            let status = self.ledger().status();
            self.tell(Event::Status { time: self.time, status: &status });
            if saved.elapsed() > SAVE_INTERVAL {
                saved = Instant::now();
                if let Err(error) = self.save() {
                    self.fail(&*error);
                }
            }
        }
    }

    /// Writes the record, the page and the test results as they are now.
    fn save(&self) -> Result<(), Box<dyn Error>> {
        let _saving = self.saving.lock().unwrap_or_else(PoisonError::into_inner);
        let record = self.ledger().record(self.elapsed());
        self.folder.write(&record)?;
        self.observer.saved(&record, self.folder.path())
    }

    /// Shards often share a directory, in which none of them is the latest, and where an archive would turn the link into a copy.
    fn mark_latest(&self) {
        let folder = self.folder.path();
        match self.options.shard {
            Some(_) => reports::cli::mark_latest_in_default_root(folder),
            None => reports::cli::mark_latest(folder, folder),
        }
    }
}
