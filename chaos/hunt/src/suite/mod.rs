//! Has scenarios run (`runs`), and reports and records their results (`collection`) in the order of the plan.
//!
//! A single run has its own directory. Several runs form a suite: one directory holds theirs and the index `suite.json`,
//! which is rewritten after each run, so that it exists even if the suite is killed.

mod collection;
mod runs;

use std::error::Error;
use std::path::{Path, PathBuf};

use hosts::place::Inventory;
use record::{
    DEFAULT_RUNS_ROOT, Outcome, Suite, Verdict, default_run_path, drawn_seed, rfc3339, unix_time_ms,
    with_causes,
};
use runner::{Finished, RunEvent};
use tokio::sync::watch;

use self::collection::{Collection, Ended};
use self::runs::{Attempt, Runs};
use crate::flags::RunFlags;
use crate::gallery::Exhibit;
use crate::program;
use crate::scheduler::{Interruptible, Jobs, needs_to_be_alone};
use crate::selection::{ScenarioSource, SelectedScenario};

#[derive(Clone, Copy)]
pub struct Options<'a> {
    pub flags: &'a RunFlags,
    /// Where the nodes run, if not on this machine.
    pub place: Option<&'a Inventory>,
    pub out: Option<&'a Path>,
    pub jobs: Option<Jobs>,
    /// Whether runs overlap only if `jobs` says so.
    pub prefers_one_job: bool,
    pub fail_fast: bool,
}

/// A scenario and the seeds of its runs.
pub struct PlannedRuns {
    pub selected: SelectedScenario,
    seeds: Vec<u64>,
    /// What its runs are to show, if they are those of the gallery.
    of_gallery: Option<Exhibit>,
}

impl PlannedRuns {
    /// So many runs with consecutive seeds. By default, the first is that of the scenario, or else a random one.
    pub fn new(selected: SelectedScenario, seed: Option<u64>, runs: u32) -> PlannedRuns {
        let first = seed.or(selected.scenario.seed).unwrap_or_else(drawn_seed);
        PlannedRuns::with_seeds(selected, (0..runs.into()).map(|run| first.wrapping_add(run)).collect())
    }

    pub fn with_seeds(selected: SelectedScenario, seeds: Vec<u64>) -> PlannedRuns {
        PlannedRuns { selected, seeds, of_gallery: None }
    }

    /// Like [`PlannedRuns::new`], for a scenario of the gallery.
    pub fn of_gallery(exhibit: &Exhibit, seed: Option<u64>, runs: u32) -> PlannedRuns {
        let selected = SelectedScenario {
            label: exhibit.scenario.name.value.clone(),
            source: ScenarioSource::BuiltIn(&exhibit.entry.included),
            scenario: exhibit.scenario.clone(),
        };
        PlannedRuns { of_gallery: Some(exhibit.clone()), ..PlannedRuns::new(selected, seed, runs) }
    }

    /// A deadline that is to be missed would have to be confirmed alone anyway.
    fn needs_to_be_alone(&self, jobs: Option<Jobs>) -> bool {
        self.of_gallery.as_ref().is_some_and(Exhibit::expects_missed_deadline)
            || needs_to_be_alone(&self.selected.scenario, jobs)
    }

    /// Whether a run with the next seed follows the last of so many tries. Several planned runs measure how often a problem shows, so
    /// they get none.
    fn is_tried_again(&self, tries: u64, last: &Finished) -> bool {
        self.seeds.len() == 1 && self.of_gallery.as_ref().is_some_and(|one| one.is_tried_again(tries, last))
    }
}

/// All jobs of a suite call it, each from its thread.
pub trait Observer: Sync {
    fn event(&self, event: Event<'_>);

    /// Asked for each run, unless the events of others would mix with its own.
    fn follow(&self, selected: &SelectedScenario, name: &str, seed: u64) -> Follower;

    /// Takes each run in the order of the plan, with the suite before it. An error becomes the verdict, unless that is worse.
    fn report(
        &self,
        finished: &Finished,
        selected: &SelectedScenario,
        suite: &Suite,
    ) -> Result<(), Box<dyn Error>>;

    /// Takes the suite after each run.
    fn saved(&self, suite: &Suite, directory: &Path) -> Result<(), Box<dyn Error>>;
}

/// Takes the events of one run, and is dropped at its end.
pub type Follower = Box<dyn Fn(RunEvent) + Send + Sync>;

pub enum Event<'a> {
    ScenarioBegins(&'a SelectedScenario),
    RunBegins {
        name: &'a str,
        folder: &'a Path,
        seed: u64,
    },
    /// Before the report of a run that others may have overlapped.
    RunEnded {
        name: &'a str,
    },
    /// What the run that was just reported has given beside other clusters.
    Doubted {
        label: &'a str,
        note: &'a str,
    },
    Error(&'a str),
}

/// The result of all runs.
pub struct SuiteResult {
    pub suite: Suite,
    /// In order of the runs.
    pub verdicts: Vec<Verdict>,
    /// The directory of the run, or of all of them.
    pub root: PathBuf,
    /// Whether it is that of all of them.
    pub has_index: bool,
    /// Why runs were left out to spare an external cluster.
    pub abort_notice: Option<String>,
    /// The most severe outcome; `Error` if a result could not be written or reported.
    pub outcome: Outcome,
}

/// Makes all runs. A failed run is not an `Err`.
pub fn run(
    options: Options<'_>,
    name: String,
    entries: &[PlannedRuns],
    Interruptible { runtime, interrupt }: &Interruptible,
    observer: &dyn Observer,
) -> Result<SuiteResult, Box<dyn Error>> {
    let labels: Vec<String> = entries.iter().map(|entry| entry.selected.label.clone()).collect();
    let planned = entries.iter().map(|entry| entry.seeds.len() as u64).sum();
    let command = program::with_planted_bugs(record::format::command_line());
    let session = Session {
        options,
        observer,
        interrupt: interrupt.clone(),
        layout: FolderLayout::new(options.out, &name, entries)?,
        collection: Collection::new(name, &labels, planned, command, rfc3339(unix_time_ms())),
        verdicts: Vec::new(),
        has_output_error: false,
        abort_notice: None,
    };
    Ok(Runs::new(session, entries).make_all(runtime)?.finish())
}

struct Session<'a> {
    options: Options<'a>,
    observer: &'a dyn Observer,
    interrupt: watch::Receiver<bool>,
    layout: FolderLayout,
    collection: Collection,
    verdicts: Vec<Verdict>,
    /// Some results could not be written.
    has_output_error: bool,
    /// Set once an external cluster has to be spared. No other run follows.
    abort_notice: Option<String>,
}

/// Where the directories of the runs are.
#[derive(Clone)]
enum FolderLayout {
    /// The only run.
    Run(PathBuf),
    /// Several runs, in subdirectories by scenario name, by number, or both.
    Suite { root: PathBuf, by_name: bool, by_number: bool },
}

impl FolderLayout {
    fn new(out: Option<&Path>, name: &str, entries: &[PlannedRuns]) -> Result<FolderLayout, Box<dyn Error>> {
        let root = match out {
            Some(out) => out.to_owned(),
            None => default_run_path(Path::new(DEFAULT_RUNS_ROOT), name, unix_time_ms())?,
        };
        let by_name = entries.len() > 1 || entries.iter().any(|entry| entry.of_gallery.is_some());
        let by_number = entries.iter().any(|entry| entry.seeds.len() > 1);
        Ok(if by_name || by_number {
            FolderLayout::Suite { root, by_name, by_number }
        } else {
            FolderLayout::Run(root)
        })
    }

    fn root(&self) -> &Path {
        match self {
            FolderLayout::Run(root) | FolderLayout::Suite { root, .. } => root,
        }
    }

    /// The directory of a run, relative to the root.
    fn folder(&self, label: &str, number: usize) -> PathBuf {
        match self {
            FolderLayout::Run(_) => PathBuf::new(),
            FolderLayout::Suite { by_name, by_number, .. } => {
                let number = (number + 1).to_string();
                let parts = [by_name.then_some(label), by_number.then_some(number.as_str())];
                parts.into_iter().flatten().collect()
            }
        }
    }
}

impl Session<'_> {
    /// Whether no further run may start.
    fn is_over(&self) -> bool {
        let has_failed = self.verdicts.iter().any(|verdict| verdict.outcome >= Outcome::Error);
        (self.options.fail_fast && has_failed) || self.abort_notice.is_some() || *self.interrupt.borrow()
    }

    /// Ends the suite after a violation in an external cluster: later runs would report the same damage again, and may make it worse.
    fn spare_external_cluster(&mut self, outcome: Outcome, is_drill: bool) {
        let suite = self.collection.suite();
        let left = suite.planned - suite.runs.len() as u64;
        if outcome >= Outcome::Liveness && (is_drill || runner::is_external(self.options.place)) && left > 0 {
            let left = record::format::count(left, "further run");
            self.abort_notice.get_or_insert(format!(
                "{left} left out after this violation: check the external cluster before you test it again"
            ));
        }
    }

    /// Reports and records a run of the scenario with this index. If reporting fails, the outcome of the run still counts.
    fn add(&mut self, scenario: usize, selected: &SelectedScenario, attempt: Attempt) {
        let finished = attempt.finished;
        self.abort_notice = self.abort_notice.take().or(attempt.abort_notice);
        let (mut verdict, printed) = match &finished {
            Ok(finished) => (
                finished.verdict().clone(),
                self.observer.report(finished, selected, self.collection.suite()),
            ),
            Err(error) => {
                let verdict = error_verdict(&**error);
                self.observer.event(Event::Error(&verdict.reason));
                (verdict, Ok(()))
            }
        };
        if let Err(error) = printed {
            self.observer.event(Event::Error(&format!("{}: {error}", selected.label)));
            if verdict.outcome < Outcome::Error {
                verdict = error_verdict(&*error);
            }
        }
        if let Some(note) = attempt.note {
            self.observer.event(Event::Doubted { label: &selected.label, note: &note });
            verdict.reason += &format!("\nnote: {note}");
        }
        let finished = finished.as_ref().ok();
        // A run that was stopped early has no complete recovery times.
        let complete = finished.filter(|finished| !finished.manifest().partial && finished.halt().is_none());
        let timeline = complete.and_then(|finished| finished.run.timeline.as_ref());
        let plan = finished.map_or(&[][..], |finished| &finished.plan);
        self.collection.add(Ended {
            scenario,
            folder: attempt.subfolder,
            seed: attempt.seed,
            command: attempt.command,
            took: attempt.took,
            verdict: &verdict,
            measured: finished.map(|finished| record::Header::of(&finished.run)),
            plan: plan.iter().map(ToString::to_string).collect(),
            faults: timeline.map_or(&[], |timeline| &timeline.faults),
        });
        if let Err(error) = self.save() {
            self.observer.event(Event::Error(&error.to_string()));
            self.has_output_error = true;
        }
        self.spare_external_cluster(verdict.outcome, selected.scenario.is_drill());
        self.verdicts.push(verdict);
    }

    fn save(&self) -> Result<(), Box<dyn Error>> {
        if let FolderLayout::Suite { root, .. } = &self.layout {
            self.collection.suite().write(root)?;
        }
        self.observer.saved(self.collection.suite(), self.layout.root())
    }

    fn finish(self) -> SuiteResult {
        let suite = self.collection.suite();
        let least = if self.has_output_error {
            Outcome::Error
        } else if *self.interrupt.borrow() && (suite.runs.len() as u64) < suite.planned {
            // The finished runs may have passed, but the others never started.
            Outcome::Interrupted
        } else {
            Outcome::Pass
        };
        SuiteResult {
            outcome: suite.worst().max(least),
            suite: suite.clone(),
            verdicts: self.verdicts,
            root: self.layout.root().to_owned(),
            has_index: matches!(self.layout, FolderLayout::Suite { .. }),
            abort_notice: self.abort_notice,
        }
    }
}

/// The verdict of a run that could not be completed.
fn error_verdict(error: &dyn Error) -> Verdict {
    Verdict { outcome: Outcome::Error, reason: judge::headed(&with_causes(error)), checks: Vec::new() }
}
