//! `chaos hunt`: runs generated episodes for a given time, counts the situations that they reach, and shrinks what they find.
//!
//! Each job of the scheduler takes the next seed, and runs it on a cluster of its own (`job`), or follows up on `finds`. All report to one
//! `ledger`. The main thread keeps the time, shows the `progress`, and saves the record and its page now and then.
//!
//! A hunt can be killed at any moment, and `start` from its record again. So the record only refers to what is complete on the disk, and
//! has the runs that are under way.

mod arguments;
mod directory;
mod finds;
mod job;
mod other_violations;
mod processes;
mod progress;
mod reach;
mod real_clock;
mod start;

use std::error::Error;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use edges::streams::print_coloured;
use hosts::place::Inventory;
use hunt::ledger::Ledger;
use hunt::scheduler::{JOB_STACK_BYTES, Scheduler};
use record::format::plural;
use record::{Hunt, HuntEnd, Outcome};
use reports::Results;
use runner::is_external;
use scenario::{Faults, Generator};
use tokio::sync::watch;

use self::directory::Directory;
use self::progress::Progress;
use super::place::load_place;
use super::run::RunArgs;
use super::selection::{Conditions, SelectedScenario};
use super::usage_error;

pub(super) use self::arguments::HuntArgs;

/// The built-in scenario that asks for the newest generator.
const SCENARIO: &str = "episodes";
/// A run may wait for a store that does not recover. Its load is interrupted a tenth of the time after the end, or at least this much.
const GRACE_MIN: Duration = Duration::from_secs(15);
const SAVE_INTERVAL: Duration = Duration::from_secs(5);

/// What the jobs of a hunt share.
struct Hunter<'a> {
    arguments: &'a HuntArgs,
    of_runs: RunArgs,
    place: Option<Inventory>,
    selected: SelectedScenario,
    folder: Directory,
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
    progress: Progress,
}

/// What the options ask for.
struct Admitted {
    of_runs: RunArgs,
    place: Option<Inventory>,
    selected: SelectedScenario,
    clock_rate: Option<u32>,
    folder: Option<PathBuf>,
}

pub(super) fn main(mut arguments: HuntArgs) -> ExitCode {
    super::start_logging();
    let mut admitted = match admit(&mut arguments) {
        Ok(admitted) => admitted,
        Err(error) => return usage_error(error),
    };
    let store = start::name_of(&admitted.selected.scenario.cluster.target.value);
    let folder = match Directory::lock(admitted.folder.clone(), &store) {
        Ok(Some(folder)) => folder,
        Ok(None) => {
            let folder = admitted.folder.unwrap_or_default();
            return usage_error(format!(
                "error: the hunt in {} is still running; stop it first",
                folder.display()
            ));
        }
        Err(error) => return super::exit_code(Err(error)),
    };
    match first_record(&arguments, &mut admitted, &folder) {
        Ok(record) => super::exit_code(hunt(&arguments, admitted, folder, record)),
        Err(error) => usage_error(error),
    }
}

/// Checks the options before anything is written. Returns an error message.
fn admit(arguments: &mut HuntArgs) -> Result<Admitted, String> {
    arguments.error().map_or(Ok(()), Err)?;
    let folder = directory::named(arguments)?;
    let of_runs = arguments.of_runs();
    let (place, store) = (load_place(&of_runs)?, of_runs.store.store()?);
    let selected = Conditions::of(&of_runs, store.as_ref(), place.as_ref()).select_built_in(SCENARIO)?;
    let clock_rate = arguments.clock_rate(&selected.scenario)?;
    arguments.results.open()?;
    Ok(Admitted { clock_rate, of_runs, place, selected, folder })
}

/// The record to go on from, whose generator the scenario gets. Returns an error message.
fn first_record(arguments: &HuntArgs, admitted: &mut Admitted, folder: &Directory) -> Result<Hunt, String> {
    let earlier =
        Hunt::read(folder.path()).map_err(|error| format!("error: {}", record::with_causes(&error)))?;
    let scenario = &mut admitted.selected.scenario;
    let resume = |hunt| start::resumed(hunt, folder.path(), arguments, &scenario.cluster.target.value);
    let resumed = earlier.map(resume).transpose()?;
    let version = resumed.as_ref().map_or_else(Generator::newest_version, |hunt| hunt.generator);
    scenario.faults = Faults::Episodes(Generator::new(version.into()));
    Ok(resumed.unwrap_or_else(|| start::new_record(arguments, &admitted.selected, admitted.place.as_ref())))
}

fn hunt(
    arguments: &HuntArgs,
    admitted: Admitted,
    folder: Directory,
    record: Hunt,
) -> Result<Outcome, Box<dyn Error>> {
    let runtime = hunt::scheduler::runtime().map_err(|error| format!("cannot start the runtime: {error}"))?;
    let interrupt =
        runtime.block_on(async { super::watch_for_interrupt_with("healing faults and writing the page") })?;
    super::print_stderr(&first_line(arguments, &record, &folder));
    runtime.block_on(folder.clean(&record))?;
    let before = Duration::from_nanos(record.duration);
    let lost = record.checkpoint.as_ref().map_or(0, |checkpoint| checkpoint.lost);
    let time = arguments.time.0 + Duration::from_nanos(lost);
    let shrinking = arguments.time_for_shrinking(is_external(admitted.place.as_ref()));
    let hunter = Hunter {
        arguments,
        scheduler: Scheduler::new(arguments.jobs(&admitted.selected.scenario)),
        clock_rate: admitted.clock_rate,
        of_runs: admitted.of_runs,
        place: admitted.place,
        selected: admitted.selected,
        folder,
        started: Instant::now(),
        before,
        time,
        interrupt,
        stop: watch::channel(false).0,
        ledger: Mutex::new(Ledger::new(record, shrinking)),
        saving: Mutex::new(()),
        progress: Progress::new(time, before),
    };
    hunter.save()?;
    hunter.mark_latest();
    thread::scope(|scope| {
        match thread::Builder::new().stack_size(JOB_STACK_BYTES).spawn_scoped(scope, || hunter.work()) {
            Ok(jobs) => runtime.block_on(hunter.supervise(|| jobs.is_finished())),
            Err(error) => hunter.fail(&error),
        }
    });
    hunter.progress.finish();
    hunter.ledger().end(if *hunter.interrupt.borrow() { HuntEnd::Interrupted } else { HuntEnd::Time });
    hunter.report()
}

fn first_line(arguments: &HuntArgs, record: &Hunt, folder: &Directory) -> String {
    let shard = record.shard.map(|shard| format!(", as shard {shard}"));
    let (store, folder) = (record::format::printable(&record.store), folder.path().display());
    if record.end.is_final() {
        return format!(
            "the hunt in {folder} began at {}, and has ended; this is its result",
            record::format::printable(&record.started_at)
        );
    }
    let (verb, after) = match record.checkpoint {
        None => ("hunting", String::new()),
        Some(_) => {
            let (time, runs) =
                (record::format::duration(record.duration), plural(record.counts.runs(), "run"));
            ("resuming the hunt", format!(", after {time} and {runs}"))
        }
    };
    format!(
        "{verb} in {store} for {} with `episodes: {}`{}{after}: {folder} (seed {})",
        arguments.time,
        record.generator,
        shard.unwrap_or_default(),
        record.seed
    )
}

impl Hunter<'_> {
    fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Ends the hunt with an error, and the runs that are under way.
    fn fail(&self, error: &(dyn Error + 'static)) {
        self.ledger().fail(record::with_causes(error));
        self.stop.send_replace(true);
    }

    /// An external cluster stays damaged after a violation, so later runs would report it again, and may make it worse.
    fn stops_at_first_find(&self) -> bool {
        self.arguments.fail_fast || is_external(self.place.as_ref())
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
        (self.time + (self.arguments.time.0 / 10).max(GRACE_MIN)).saturating_sub(self.elapsed())
    }

    /// Passes an interrupt on, shows the progress, and saves the record, until the jobs are done.
    async fn supervise(&self, are_jobs_done: impl Fn() -> bool) {
        let mut saved = Instant::now();
        while !are_jobs_done() {
            tokio::time::sleep(Duration::from_millis(50)).await;
            if *self.interrupt.borrow() {
                self.stop.send_replace(true);
            }
            let status = self.ledger().status();
            self.progress.show(&status);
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
        self.arguments.results.update_junit(Results::Hunt(&record, self.folder.path()))
    }

    /// Shards often share a directory, in which none of them is the latest, and where an archive would turn the link into a copy.
    fn mark_latest(&self) {
        let folder = self.folder.path();
        match self.arguments.shard {
            Some(_) => reports::cli::mark_latest_in_default_root(folder),
            None => reports::cli::mark_latest(folder, folder),
        }
    }

    /// Writes and prints the result. Trouble with the output does not hide a find.
    fn report(&self) -> Result<Outcome, Box<dyn Error>> {
        let (arguments, record) = (self.arguments, self.ledger().record(self.elapsed()));
        let results = Results::Hunt(&record, self.folder.path());
        let written = [
            self.folder.write(&record),
            arguments.results.update_junit(results),
            arguments.results.finish_junit(results),
            arguments.results.append_summary(results).map_err(Into::into),
        ];
        print_coloured(if arguments.json {
            format!("{}\n", serde_json::to_string(&record)?)
        } else {
            reports::hunt_summary(&record, self.folder.path(), arguments.color)
        });
        let mut outcome = record.outcome;
        for error in written.into_iter().filter_map(Result::err) {
            super::print_stderr(&format!("error: {}", record::with_causes(&*error)));
            outcome = outcome.max(Outcome::Error);
        }
        Ok(outcome)
    }
}
