//! Runs the cells that are due, and holds each to the table.

use std::error::Error;
use std::io;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use judge::Judgement;
use nodes::processes::wait_for_interrupt;
use record::{Outcome, rfc3339, unix_time_ms, with_causes};
use reports::open_output;
use runner::RunOptions;
use runner::pack::pack;
use tokio::sync::watch;

use super::results::CellFolder;
use super::{Cell, CellRun, Results, Signature};
use crate::scheduler::{Doubt, Interruptible, Jobs, Scheduler, Slot, needs_to_be_alone};
use crate::{OnNote, program};

#[derive(Clone, Copy)]
pub struct Options<'a> {
    /// The directory of the results.
    pub out: &'a Path,
    /// No cell starts after this time.
    pub budget: Option<Duration>,
    pub again: Option<Again>,
    pub jobs: Option<Jobs>,
    /// SHA-256 of this program.
    pub build: &'a str,
}

/// The cells that run although they have a result.
#[derive(Clone, Copy)]
pub enum Again {
    Mismatches,
    OtherBuilds,
    All,
}

/// What has become of a cell.
pub enum Visit<'a> {
    /// By the store file or the table, for this reason.
    Refused(&'a str),
    NotRun(&'a str),
    /// Its directory cannot be used.
    Failed(&'a str),
    /// It is left to the next command.
    Left,
    Decided(Decision<'a>),
}

pub struct Decision<'a> {
    pub standing: Standing<'a>,
    /// All runs of the cell.
    pub results: &'a Results,
    pub deciding: &'a CellRun,
    /// The number of the run that this command has made.
    pub new_run: Option<usize>,
}

/// How the deciding run of a cell compares with the table.
pub enum Standing<'a> {
    Match,
    /// With the name of its finding.
    KnownBug(&'a str),
    /// It matches, but a run beside other clusters has missed a deadline.
    Undecided,
    Mismatch,
}

/// Visits each cell once, several at a time.
pub fn run(
    options: Options<'_>,
    mut cells: Vec<Cell<'_>>,
    Interruptible { runtime, interrupt }: &Interruptible,
    on_visit: &(dyn Fn(&Cell<'_>, Visit<'_>) + Sync),
    on_note: OnNote<'_>,
) -> io::Result<()> {
    if options.again.is_some() {
        // Otherwise a repeated command would spend its budget on the same cells.
        cells.sort_by_cached_key(|cell| {
            let results = Results::read(&cell.folder(options.out)).unwrap_or_default();
            results.runs.iter().filter(|run| run.build == options.build).count()
        });
    }
    let controls = Controls { options, started: Instant::now(), interrupt: interrupt.clone(), on_note };
    let next = AtomicUsize::new(0);
    Scheduler::new(options.jobs.unwrap_or(Jobs::Auto)).run(runtime, async |slot: &mut Slot<'_>| {
        let Some(cell) = cells.get(next.fetch_add(1, Ordering::Relaxed)) else {
            return ControlFlow::Break(());
        };
        if let Err(error) = controls.visit(cell, slot, |visit| on_visit(cell, visit)).await {
            let why = format!(
                "cannot use {}: {}; remove it, or name another --out",
                cell.folder(options.out).display(),
                with_causes(&*error)
            );
            on_visit(cell, Visit::Failed(&why));
        }
        ControlFlow::Continue(())
    })
}

fn standing<'a>(cell: &'a Cell<'_>, results: &Results, deciding: &CellRun) -> Standing<'a> {
    match cell.expected.known_bug(&deciding.verdict) {
        Some(finding) => Standing::KnownBug(finding),
        None if !cell.expected.accepts(&deciding.verdict) => Standing::Mismatch,
        None if is_undecided(results, deciding) => Standing::Undecided,
        None => Standing::Match,
    }
}

/// Whether a run was made alone to confirm a missed deadline, and has not.
fn is_undecided(results: &Results, alone: &CellRun) -> bool {
    let before = results.runs.iter().rfind(|run| run.number < alone.number);
    before.is_some_and(|run| run.was_late && run.inputs == alone.inputs)
        && Doubt::MissedDeadline.remains(Some(alone.verdict.outcome()))
}

struct Controls<'a> {
    options: Options<'a>,
    started: Instant,
    interrupt: watch::Receiver<bool>,
    on_note: OnNote<'a>,
}

impl Controls<'_> {
    /// Whether no further cell may start.
    fn is_over(&self) -> bool {
        let budget = self.options.budget;
        *self.interrupt.borrow() || budget.is_some_and(|budget| self.started.elapsed() >= budget)
    }

    /// Runs a cell if that is due, and reports it.
    async fn visit(
        &self,
        cell: &Cell<'_>,
        slot: &mut Slot<'_>,
        report: impl Fn(Visit<'_>),
    ) -> Result<(), Box<dyn Error>> {
        if let Some(why) = cell.expected.refusal {
            report(Visit::Refused(why));
            return Ok(());
        }
        let folder = cell.folder(self.options.out);
        let mut results = Results::read(&folder)?;
        let starts = !self.is_over() && self.is_due(cell, &results);
        if let Some(why) = cell.missing.clone().or_else(|| starts.then(|| cell.refusal())?) {
            report(Visit::NotRun(&why));
            return Ok(());
        }
        let mut new_run = None;
        let awaits_repetition = results.runs.last().is_some_and(|run| run.is_unconfirmed);
        if starts && (awaits_repetition || needs_to_be_alone(cell.scenario, self.options.jobs)) {
            slot.be_alone().await;
        }
        if starts && !self.is_over() {
            let Some(locked) = CellFolder::lock(&folder)? else {
                report(Visit::NotRun("another process is running it"));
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
        let is_left = new_run.is_none() && self.is_due(cell, &results);
        match results.deciding(&cell.inputs, &cell.expected) {
            // A kept match does not stand in for a run that was asked for.
            Some(run) if !is_left || !cell.expected.accepts(&run.verdict) => {
                let standing = standing(cell, &results, run);
                report(Visit::Decided(Decision { standing, results: &results, deciding: run, new_run }));
            }
            _ => report(Visit::Left),
        }
        Ok(())
    }

    fn is_due(&self, cell: &Cell<'_>, results: &Results) -> bool {
        results.deciding(&cell.inputs, &cell.expected).is_none_or(|run| match self.options.again {
            None => false,
            Some(Again::Mismatches) => !cell.expected.accepts(&run.verdict) || is_undecided(results, run),
            Some(Again::OtherBuilds) => run.build != self.options.build,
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
            seed: cell.inputs.seed,
            command: cell.command(),
            node_command: program::node_command()?,
            ..RunOptions::in_folder(cell.folder(self.options.out).join(number.to_string()))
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
            build: self.options.build.to_owned(),
            inputs: cell.inputs.clone(),
            started_at,
            seconds: started.elapsed().as_secs(),
            verdict,
            reason: judgement.verdict.reason.clone(),
        };
        let record = run.record(&cell.folder(self.options.out));
        let packed = open_output(&record)
            .map_err(Into::into)
            .and_then(|out| pack(&finished.folder, &judgement, &out, &record, self.on_note));
        if let Err(error) = &packed {
            let (folder, why) = (options.folder.display(), with_causes(&**error));
            (self.on_note)(&format!("warning: {folder} stays unpacked: {why}"));
        }
        match (cell.expected.accepts(&run.verdict), run.verdict.is_pass() && packed.is_ok()) {
            (true, true) => std::fs::remove_dir_all(&options.folder)?,
            (true, false) => runner::remove_data(&finished.folder),
            (false, _) => {}
        }
        Ok(Some(run))
    }
}
