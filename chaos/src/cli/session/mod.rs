//! Has scenarios run (`runs`), prints and records their results in the order of the plan, and summarizes them at the end.
//!
//! A single run has its own directory. Several runs form a suite: one directory holds theirs and the index `suite.json`,
//! which is rewritten after each run, so that it exists even if the suite is killed.

mod runs;

use std::collections::BTreeMap;
use std::error::Error;
use std::path::{Path, PathBuf};

use hosts::place::Inventory;
use hunt::scheduler::{Jobs, needs_to_be_alone};
use hunt::suite::{Collection, Ended};
use notation::yaml::show_problems;
use record::{
    DEFAULT_RUNS_ROOT, Outcome, OutputFile, SUITE_FILE, Suite, Verdict, default_run_path, rfc3339,
    unix_time_ms, with_causes,
};
use reports::{JudgedRun, RESULTS_PAGE, Results, SideBySide};
use runner::{self, Finished};
use tokio::sync::watch;

use self::runs::{Attempt, Runs};
use super::run::RunArgs;
use super::selection::SelectedScenario;
use super::{next_steps, print_stderr, print_stdout};

/// A scenario and the seeds of its runs.
pub(super) struct PlannedRuns {
    pub(super) selected: SelectedScenario,
    pub(super) seeds: Vec<u64>,
    /// Whether its runs are to miss a deadline, which would have to be confirmed alone.
    pub(super) expects_missed_deadline: bool,
}

impl PlannedRuns {
    fn needs_to_be_alone(&self, jobs: Option<Jobs>) -> bool {
        self.expects_missed_deadline || needs_to_be_alone(&self.selected.scenario, jobs)
    }
}

/// The result of all runs.
pub(super) struct SessionResult {
    /// The record of all runs.
    pub(super) suite: Suite,
    /// In order of the runs.
    pub(super) verdicts: Vec<Verdict>,
    /// The directory of the run, or of all of them.
    pub(super) root: PathBuf,
    /// The most severe outcome; `Error` if a result could not be written or printed.
    pub(super) outcome: Outcome,
}

/// Runs all scenarios and reports the results. A failed run is not an `Err`. The nodes run in `place`, or on
/// this machine.
pub(super) fn run(
    arguments: &RunArgs,
    place: Option<&Inventory>,
    name: String,
    entries: Vec<PlannedRuns>,
) -> Result<SessionResult, Box<dyn Error>> {
    run_with_retries(arguments, place, name, entries, &|_, _, _| false)
}

/// Whether a scenario gets one more run, with the next seed: from its index, the number of its tries so far, and the last of them.
pub(super) type Retry<'a> = &'a (dyn Fn(usize, u64, &Finished) -> bool + Sync);

/// Like [`run`], and asks `retry` after each run.
pub(super) fn run_with_retries(
    arguments: &RunArgs,
    place: Option<&Inventory>,
    name: String,
    entries: Vec<PlannedRuns>,
    retry: Retry<'_>,
) -> Result<SessionResult, Box<dyn Error>> {
    let runtime = hunt::scheduler::runtime().map_err(|error| format!("cannot start the runtime: {error}"))?;
    let interrupt = runtime.block_on(async {
        if entries.iter().all(|entry| entry.selected.scenario.is_manual_drill()) {
            super::watch_for_interrupt_with("reading every key back, and deleting it")
        } else {
            super::watch_for_interrupt()
        }
    })?;
    let session = Session::new(arguments, place, name, &entries, interrupt)?;
    Ok(Runs::new(session, &entries, retry).make_all(&runtime)?.finish())
}

struct Session<'a> {
    arguments: &'a RunArgs,
    place: Option<&'a Inventory>,
    interrupt: watch::Receiver<bool>,
    layout: FolderLayout,
    collection: Collection,
    verdicts: Vec<Verdict>,
    /// The name and version of the store of each scenario.
    stores: BTreeMap<String, String>,
    /// Some results could not be written or printed.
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
    fn new(arguments: &RunArgs, name: &str, entries: &[PlannedRuns]) -> Result<FolderLayout, Box<dyn Error>> {
        let root = match &arguments.out {
            Some(out) => out.clone(),
            None => default_run_path(Path::new(DEFAULT_RUNS_ROOT), name, unix_time_ms())?,
        };
        let (by_name, by_number) =
            (entries.len() > 1 || arguments.gallery, entries.iter().any(|entry| entry.seeds.len() > 1));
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

impl<'a> Session<'a> {
    fn new(
        arguments: &'a RunArgs,
        place: Option<&'a Inventory>,
        name: String,
        entries: &[PlannedRuns],
        interrupt: watch::Receiver<bool>,
    ) -> Result<Session<'a>, Box<dyn Error>> {
        let labels: Vec<String> = entries.iter().map(|entry| entry.selected.label.clone()).collect();
        let planned = entries.iter().map(|entry| entry.seeds.len() as u64).sum();
        let layout = FolderLayout::new(arguments, &name, entries)?;
        let command = super::planted::with_variable(record::format::command_line());
        Ok(Session {
            arguments,
            place,
            interrupt,
            layout,
            collection: Collection::new(name, &labels, planned, command, rfc3339(unix_time_ms())),
            verdicts: Vec::new(),
            stores: BTreeMap::new(),
            has_output_error: false,
            abort_notice: None,
        })
    }

    /// Whether no further run may start.
    fn is_over(&self) -> bool {
        let has_failed = self.verdicts.iter().any(|verdict| verdict.outcome >= Outcome::Error);
        (self.arguments.fail_fast && has_failed) || self.abort_notice.is_some() || *self.interrupt.borrow()
    }

    /// Ends the suite after a violation in an external cluster: later runs would report the same damage again, and may make it worse.
    fn spare_external_cluster(&mut self, outcome: Outcome, is_drill: bool) {
        let suite = self.collection.suite();
        let left = suite.planned - suite.runs.len() as u64;
        if outcome >= Outcome::Liveness && (is_drill || runner::is_external(self.place)) && left > 0 {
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
            Ok(finished) => (finished.verdict().clone(), self.print_result(finished, selected)),
            Err(error) => {
                let verdict = error_verdict(&**error);
                print_stderr(&format!("error: {}", verdict.reason));
                (verdict, Ok(()))
            }
        };
        if let Err(error) = printed {
            print_stderr(&format!("error: {}: {error}", selected.label));
            if verdict.outcome < Outcome::Error {
                verdict = error_verdict(&*error);
            }
        }
        if let Some(note) = attempt.note {
            print_stderr(&format!("note: {}: {note}", selected.label));
            verdict.reason += &format!("\nnote: {note}");
        }
        let finished = finished.as_ref().ok();
        let store = finished.and_then(|finished| record::Label::of(finished.manifest()));
        self.stores.extend(store.map(|store| (selected.label.clone(), store.to_string())));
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
            plan: plan.iter().map(ToString::to_string).collect(),
            faults: timeline.map_or(&[], |timeline| &timeline.faults),
        });
        let saved = self.save();
        self.report_failure(saved);
        self.spare_external_cluster(verdict.outcome, selected.scenario.is_drill());
        self.verdicts.push(verdict);
    }

    /// Prints the result; passes in a suite take only one line, unless all details are wanted.
    fn print_result(&self, finished: &Finished, selected: &SelectedScenario) -> Result<(), Box<dyn Error>> {
        if self.arguments.gallery {
            return Ok(());
        }
        let report = match &finished.report {
            Some(report) => report.display().to_string(),
            None => "none (it could not be written)".to_owned(),
        };
        let (judged, verdict) = (finished.judged(), finished.verdict());
        let is_one_of_many = self.collection.suite().planned > 1 && !self.arguments.show.verbose;
        edges::streams::print_coloured(match verdict.outcome {
            _ if self.arguments.json => format!("{}\n", serde_json::to_string(&judged.summary_json())?),
            Outcome::Pass if is_one_of_many && !verdict.is_allowed_anomaly() => {
                let headline = verdict.reason.lines().next().unwrap_or_default();
                format!("pass  {headline}  report: {report}\n")
            }
            _ => {
                self.run_summary(&judged, &report)
                    + &next_steps::describe(finished, self.arguments, &selected.scenario)
            }
        });
        Ok(())
    }

    /// The summary of a run, and where its report is.
    fn run_summary(&self, run: &JudgedRun<'_>, report: &str) -> String {
        let show = &self.arguments.show;
        if show.verbose {
            run.full_summary_in(show.color) + &format!("report: {report}\n")
        } else {
            run.brief_summary_in(show.color, &[]) + &format!("  page:   {report}\n")
        }
    }

    fn save(&self) -> Result<(), Box<dyn Error>> {
        if let FolderLayout::Suite { root, .. } = &self.layout {
            self.collection.write(root)?;
        }
        self.arguments.results.update_junit(Results::Suite(self.collection.suite(), &self.stores))
    }

    fn report_failure(&mut self, result: Result<(), Box<dyn Error>>) {
        if let Err(error) = result {
            print_stderr(&format!("error: {error}"));
            self.has_output_error = true;
        }
    }

    /// Prints the summary of all runs.
    fn finish(mut self) -> SessionResult {
        let (suite, results) = (self.collection.suite(), &self.arguments.results);
        let runs = self.recorded_runs();
        let written = [
            self.print_summary(runs.as_ref()),
            results.finish_junit(Results::Suite(suite, &self.stores)),
            self.append_summary(runs.as_ref()),
        ];
        for result in written {
            self.report_failure(result);
        }
        self.abort_notice.iter().for_each(|notice| print_stderr(notice));
        let suite = self.collection.suite();
        let least = if self.has_output_error {
            Outcome::Error
        } else if *self.interrupt.borrow() && (suite.runs.len() as u64) < suite.planned {
            // The finished runs may have passed, but the others never started.
            Outcome::Interrupted
        } else {
            Outcome::Pass
        };
        SessionResult {
            outcome: suite.worst().max(least),
            suite: suite.clone(),
            verdicts: self.verdicts,
            root: self.layout.root().to_owned(),
        }
    }

    /// The runs as their folders have them; `None` if no run has left one.
    fn recorded_runs(&self) -> Option<SideBySide> {
        let is_wanted =
            matches!(self.layout, FolderLayout::Suite { .. }) || self.arguments.results.has_summary();
        (is_wanted && !self.arguments.gallery)
            .then(|| SideBySide::read(&[self.layout.root().to_owned()]).ok())?
    }

    fn print_summary(&self, runs: Option<&SideBySide>) -> Result<(), Box<dyn Error>> {
        let FolderLayout::Suite { root, .. } = &self.layout else {
            return Ok(());
        };
        if self.arguments.gallery {
            return Ok(());
        }
        let suite = self.collection.suite();
        let mut text = reports::suite::table(suite);
        if let [only] = &suite.scenarios[..] {
            text.extend(runs.map(SideBySide::costs_text));
            text.extend(self.arguments.show.verbose.then(|| reports::suite::faults(only)));
        }
        text += &format!("index: {}\n", root.join(SUITE_FILE).display());
        let page = root.join(RESULTS_PAGE);
        let written = runs.map(|runs| OutputFile::write(&page, runs.page(Some(&page)).as_bytes()));
        if let Some(Ok(())) = written {
            text += &format!("page:  {}\n", page.display());
        }
        print_stdout(if self.arguments.json { format!("{}\n", serde_json::to_string(suite)?) } else { text });
        let written = written.transpose();
        Ok(written.map(drop).map_err(|error| format!("cannot write {}: {error}", page.display()))?)
    }

    fn append_summary(&self, runs: Option<&SideBySide>) -> Result<(), Box<dyn Error>> {
        let files = &self.arguments.results;
        files.append_summary(Results::Suite(self.collection.suite(), &self.stores))?;
        Ok(runs.map_or(Ok(()), |runs| files.append_costs(runs))?)
    }
}

/// Prints warnings about a valid but suspicious scenario.
pub(super) fn print_warnings(selected: &SelectedScenario) {
    let warnings = selected.scenario.warnings();
    // Nobody has written the scenario of `chaos drill`.
    if !warnings.is_empty() && !matches!(selected.source, super::selection::ScenarioSource::Flags(_)) {
        let (file, text) = (selected.source.to_string(), selected.source.text());
        print_stderr(&(show_problems(&warnings, "\n", |warning| warning.render(&file, &text)) + "\n"));
    }
    if let Some(note) = selected.scenario.note_on_roles() {
        print_stderr(&format!("note: {}: {note}", selected.label));
    }
}

/// The verdict of a run that could not be completed.
fn error_verdict(error: &dyn Error) -> Verdict {
    Verdict { outcome: Outcome::Error, reason: with_causes(error), checks: Vec::new() }
}
