//! `chaos controls`.

mod cells;
mod rejudge;
mod report;

use std::error::Error;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use clap::{Args, ValueEnum};
use hunt::controls::{CellFolder, CellRun, Results, Signature, Table};
use hunt::scheduler::{Doubt, Jobs, Scheduler, Slot, needs_to_be_alone};
use judge::Judgement;
use nodes::processes::wait_for_interrupt;
use record::{Outcome, own_sha256, rfc3339, unix_time_ms, with_causes};
use runner::{self, Engine, RunOptions};
use tokio::sync::watch;

use self::cells::{Cell, PartArgs};
use self::report::{Origin, Report};
use super::outputs::{folder_error, open_output};
use super::pack::pack;
use super::usage_error;

const EXAMPLES: &str = "\
Examples:
  # the controls of your own store
  chaos controls --table my-controls.yaml

In a checkout of Whitewater, which has the default table:
  # all controls, with what the table expects
  chaos controls --list
  # as many as start in ten minutes; the same command goes on from there
  chaos controls --target etcd --budget 10m
  # what this build says about the kept records
  chaos controls --rejudge";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct ControlArgs {
    /// The stores, their settings, the cells that are refused, and the known bugs.
    #[arg(long, value_name = "FILE", default_value = "chaos/controls.yaml")]
    table: PathBuf,

    /// Directory of the results. A cell that has one there is compared with the table, and not run.
    #[arg(short, long, alias = "output", value_name = "DIR", default_value = "target/controls")]
    out: PathBuf,

    /// Start no cell after this time; with 0s, only compare the kept results.
    #[arg(long, value_name = "DURATION", value_parser = edges::units::duration)]
    budget: Option<Duration>,

    /// Run these cells although they have a result. Their earlier mismatches stay visible.
    #[arg(long, value_enum, value_name = "CELLS")]
    again: Option<Again>,

    /// Number of cells at a time, or `auto`: as many as processors and memory allow [default: auto, but store files run alone].
    #[arg(long, value_name = "N")]
    jobs: Option<Jobs>,

    /// Print the cells with what the table expects, and run nothing.
    #[arg(long, conflicts_with_all = ["budget", "again"])]
    list: bool,

    /// Judge the kept records with this build, and print each verdict that changes. No store is needed or started.
    #[arg(long, conflicts_with_all = ["budget", "again", "list", "sample", "shard"])]
    rejudge: bool,

    #[command(flatten, next_help_heading = "Parts")]
    part: PartArgs,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Again {
    Mismatches,
    OtherBuilds,
    All,
}

pub(super) fn main(arguments: &ControlArgs) -> ExitCode {
    super::start_logging();
    if let Some(error) = folder_error(&arguments.out).filter(|_| !arguments.list && !arguments.rejudge) {
        return usage_error(error);
    }
    let table = match Table::read(&arguments.table) {
        Ok(table) => table,
        Err(error) => return usage_error(error),
    };
    let cells_of = if arguments.rejudge { cells::in_table } else { cells::on_this_machine };
    match arguments.part.select(&table, cells_of) {
        Err(error) => usage_error(error),
        Ok(cells) if arguments.rejudge => rejudge::main(cells, &arguments.out),
        Ok(cells) if arguments.list => {
            report::list(&cells);
            ExitCode::SUCCESS
        }
        Ok(cells) => super::exit_code(run(arguments, cells)),
    }
}

fn run(arguments: &ControlArgs, mut cells: Vec<Cell<'_>>) -> Result<Outcome, Box<dyn Error>> {
    let build = own_sha256().ok_or("cannot read this program, whose checksum is kept with each result")?;
    if arguments.again.is_some() {
        // Otherwise a repeated command would spend its budget on the same cells.
        cells.sort_by_cached_key(|cell| {
            let results = Results::read(&cell.folder(&arguments.out)).unwrap_or_default();
            results.runs.iter().filter(|run| run.build == build).count()
        });
    }
    let runtime = hunt::scheduler::runtime()?;
    let controls = Controls {
        arguments,
        build,
        started: Instant::now(),
        interrupt: runtime.block_on(async { super::watch_for_interrupt() })?,
        report: Mutex::default(),
    };
    let next = AtomicUsize::new(0);
    Scheduler::new(arguments.jobs.unwrap_or(Jobs::Auto)).run(&runtime, async |slot: &mut Slot<'_>| {
        let Some(cell) = cells.get(next.fetch_add(1, Ordering::Relaxed)) else {
            return ControlFlow::Break(());
        };
        if let Err(error) = controls.visit(cell, slot).await {
            let why = format!(
                "cannot use {}: {}; remove it, or name another --out",
                cell.folder(&arguments.out).display(),
                with_causes(&*error)
            );
            controls.report().add_error(cell, &why);
        }
        ControlFlow::Continue(())
    })?;
    let outcome = controls.report().finish(&arguments.out);
    let is_interrupted = *controls.interrupt.borrow() && outcome <= Outcome::Inconclusive;
    Ok(if is_interrupted { Outcome::Interrupted } else { outcome })
}

/// Whether a run was made alone to confirm a missed deadline, and has not.
fn is_undecided(results: &Results, alone: &CellRun) -> bool {
    let before = results.runs.iter().rfind(|run| run.number < alone.number);
    before.is_some_and(|run| run.was_late && run.inputs == alone.inputs)
        && Doubt::MissedDeadline.remains(Some(alone.verdict.outcome()))
}

struct Controls<'a> {
    arguments: &'a ControlArgs,
    /// SHA-256 of this program.
    build: String,
    started: Instant,
    interrupt: watch::Receiver<bool>,
    report: Mutex<Report>,
}

impl Controls<'_> {
    fn report(&self) -> MutexGuard<'_, Report> {
        self.report.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether no further cell may start.
    fn is_over(&self) -> bool {
        let budget = self.arguments.budget;
        *self.interrupt.borrow() || budget.is_some_and(|budget| self.started.elapsed() >= budget)
    }

    /// Runs a cell if that is due, and reports it.
    async fn visit(&self, cell: &Cell<'_>, slot: &mut Slot<'_>) -> Result<(), Box<dyn Error>> {
        if let Some(why) = cell.expected.refusal {
            self.report().add_refused(cell, why);
            return Ok(());
        }
        let folder = cell.folder(&self.arguments.out);
        let mut results = Results::read(&folder)?;
        let starts = !self.is_over() && self.is_due(cell, &results);
        if let Some(why) = cell.missing.clone().or_else(|| starts.then(|| cell.refusal())?) {
            self.report().add_not_run(cell, &why);
            return Ok(());
        }
        let mut new_run = None;
        let awaits_repetition = results.runs.last().is_some_and(|run| run.is_unconfirmed);
        if starts && (awaits_repetition || needs_to_be_alone(cell.scenario, self.arguments.jobs)) {
            slot.be_alone().await;
        }
        if starts && !self.is_over() {
            let Some(locked) = CellFolder::lock(&folder)? else {
                self.report().add_not_run(cell, "another process is running it");
                return Ok(());
            };
            // Another process may have finished the cell before the lock was taken.
            results = Results::read(&folder)?;
            let mut is_due = self.is_due(cell, &results);
            while is_due && let Some(run) = self.execute(cell, locked.next_number(&results), slot).await? {
                (new_run, is_due) = (Some(run.number), run.is_unconfirmed);
                results.runs.push(run);
                locked.write(&results)?;
                if is_due {
                    slot.be_alone().await;
                    is_due = !self.is_over();
                }
            }
        }
        let origin = Origin { folder: &folder, build: &self.build, new_run };
        let is_left = new_run.is_none() && self.is_due(cell, &results);
        match results.deciding(&cell.inputs, &cell.expected) {
            // A kept match does not stand in for a run that was asked for.
            Some(run) if !is_left || !cell.expected.accepts(&run.verdict) => {
                self.report().add(cell, &results, run, &origin)
            }
            _ => self.report().left += 1,
        }
        Ok(())
    }

    fn is_due(&self, cell: &Cell<'_>, results: &Results) -> bool {
        results.deciding(&cell.inputs, &cell.expected).is_none_or(|run| match self.arguments.again {
            None => false,
            Some(Again::Mismatches) => !cell.expected.accepts(&run.verdict) || is_undecided(results, run),
            Some(Again::OtherBuilds) => run.build != self.build,
            Some(Again::All) => true,
        })
    }

    /// Runs a cell once. An interrupted run has no result, unless it has proved a violation.
    async fn execute(
        &self,
        cell: &Cell<'_>,
        number: usize,
        slot: &Slot<'_>,
    ) -> Result<Option<CellRun>, Box<dyn Error>> {
        let options = RunOptions {
            engine: Engine::Process,
            folder: cell.folder(&self.arguments.out).join(number.to_string()),
            seed: cell.inputs.seed,
            command: cell.command(),
            node_command: super::node_command()?,
            node_arguments: Vec::new(),
            toxiproxy: None,
            proxy_api: None,
            keep_data: false,
            keep_going: false,
        };
        let (started, started_at) = (Instant::now(), rfc3339(unix_time_ms()));
        let interrupted = async |_: &_| wait_for_interrupt(&mut self.interrupt.clone()).await;
        let executed = slot.run(None, cell.scenario, &options, interrupted, &|_| {}).await;
        let finished = executed.result?;
        if *self.interrupt.borrow() && finished.verdict().outcome != Outcome::Violation {
            return Ok(None);
        }
        let judgement =
            Judgement { verdict: finished.verdict().clone(), anomalies: finished.folder.read_anomalies()? };
        let verdict = Signature::of(&judgement.verdict, &judgement.anomalies);
        let doubt = Doubt::of(&finished).filter(|_| !cell.expected.accepts(&verdict));
        let run = CellRun {
            is_unconfirmed: doubt.is_some(),
            was_late: doubt == Some(Doubt::MissedDeadline),
            number,
            build: self.build.clone(),
            inputs: cell.inputs.clone(),
            started_at,
            seconds: started.elapsed().as_secs(),
            verdict,
            reason: judgement.verdict.reason.clone(),
        };
        let record = run.record(&cell.folder(&self.arguments.out));
        let packed = open_output(&record)
            .map_err(Into::into)
            .and_then(|out| pack(&finished.folder, &judgement, &out, &record));
        if let Err(error) = &packed {
            edges::say!("warning: {} stays unpacked: {}", options.folder.display(), with_causes(&**error));
        }
        match (cell.expected.accepts(&run.verdict), run.verdict.is_pass() && packed.is_ok()) {
            (true, true) => std::fs::remove_dir_all(&options.folder)?,
            (true, false) => runner::remove_data(&finished.folder),
            (false, _) => {}
        }
        Ok(Some(run))
    }
}
