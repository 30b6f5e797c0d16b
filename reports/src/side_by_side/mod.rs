//! Any number of stores, versions or settings side by side: how fast each is, and what each fault costs it.
//!
//! A [`Column`] is a directory of runs: a sweep, a suite, or both. One column alone is the page of that sweep or suite. The page, the
//! terminal, Markdown and CSV all show the [`Figures`], so they agree. A number that its run disowns is left out, with a note.

mod bench;
mod column;
mod estimate;
mod figures;
mod leaders;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};

use record::{Outcome, RecordError, Run, RunFolder};

pub use self::bench::{BENCH_FILE, Bench, BenchColumn};
pub(crate) use self::column::{Column, Measured};
pub(crate) use self::estimate::{Estimate, INTERVALS};
pub(crate) use self::figures::{Figures, Point, Speed, offered};
pub(crate) use self::leaders::answers;
use crate::compare::{Difference, differences};

/// The page of a directory of runs.
pub const RESULTS_PAGE: &str = "results.html";
/// What `chaos gate` has found.
pub const GATE_FILE: &str = "gate.json";

const TITLE_NAMES_MAX: usize = 4;

/// The columns of a page, with what has to be said about them.
#[derive(Debug, Default)]
pub struct SideBySide {
    pub(crate) columns: Vec<Column>,
    /// How the runs were made, if one command has made them all.
    pub(crate) method: Vec<String>,
    pub(crate) command: Vec<String>,
    /// A note on each difference in load or machine.
    forced: Vec<String>,
}

impl SideBySide {
    /// A column for each directory of runs, and for each target of a benchmark.
    pub fn read(directories: &[PathBuf]) -> Result<SideBySide, RecordError> {
        let mut all = SideBySide::default();
        for directory in directories {
            let Some(bench) = Bench::read(directory)? else {
                all.columns.extend(Column::read(directory)?);
                continue;
            };
            for column in &bench.columns {
                let mut read = Column::of_bench(directory, &bench, column)?;
                // Two benchmarks of the same stores have the same folders.
                if directories.len() > 1 {
                    read.name = directory.join(&column.folder).display().to_string();
                }
                all.columns.push(read);
            }
            if directories.len() == 1 {
                // It may have gone on on another machine.
                let unequal = all.columns.iter().flat_map(|column| unequal_among(column.runs.iter()));
                all.forced = unequal
                    .map(|(run, difference)| format!("the runs differ: {difference} (in {run})"))
                    .collect();
                (all.method, all.command) = (bench.method, bench.command);
            }
        }
        Ok(all.with_distinct_names())
    }

    /// A directory that is no run, but has some.
    pub(crate) fn of_directory(directory: &Path) -> Result<Option<SideBySide>, RecordError> {
        if !directory.is_dir() || !matches!(RunFolder::open(directory), Err(RecordError::NotARun { .. })) {
            return Ok(None);
        }
        // The runs in any other directory need have nothing in common.
        let indexes = [BENCH_FILE, record::SUITE_FILE, "sweep.json", "search.json"];
        let has_index = indexes.iter().any(|file| directory.join(file).is_file());
        has_index.then(|| SideBySide::read(&[directory.to_owned()])).transpose()
    }

    /// Columns of runs that are in memory, each with its name in the place of a directory.
    pub fn of_runs(columns: &[(&str, Vec<(&RunFolder, &Run)>)]) -> SideBySide {
        let columns = columns.iter().map(|(name, runs)| {
            Column::new(name, runs.iter().map(|(folder, run)| Measured::of(folder, run)).collect())
        });
        SideBySide { columns: columns.collect(), ..SideBySide::default() }.with_distinct_names()
    }

    /// Adds to the names that several columns share what tells these apart: a setting, or else the directory.
    fn with_distinct_names(mut self) -> SideBySide {
        let labels = Vec::from_iter(self.columns.iter().map(|column| column.label.clone()));
        for column in &mut self.columns {
            let namesakes = Vec::from_iter(labels.iter().filter(|other| other.store == column.label.store));
            let is_shared = |setting: &String| namesakes.iter().all(|other| other.settings.contains(setting));
            let own = Vec::from_iter(column.label.settings.iter().filter(|one| !is_shared(one)).cloned());
            if namesakes.iter().filter(|other| ***other == column.label).count() > 1 {
                column.name = format!("{} ({})", column.label.store, column.name);
            } else if own.is_empty() {
                column.name.clone_from(&column.label.store);
            } else {
                column.name = format!("{} ({})", column.label.store, own.join(", "));
            }
        }
        self
    }

    /// The differences in load or machine between runs whose figures would be shown together.
    pub fn unequal_conditions(&self) -> Vec<(String, Difference)> {
        unequal_among(self.columns.iter().flat_map(|column| &column.runs))
    }

    /// Adds a note on each of the conditions in spite of which the runs are shown together.
    pub fn noting(mut self, unequal: &[(String, Difference)]) -> SideBySide {
        self.forced = unequal
            .iter()
            .map(|(run, difference)| format!("FORCED, different: {difference} (in {run})"))
            .collect();
        self
    }

    /// The names of the columns, or their number if they are many.
    pub(crate) fn title(&self) -> String {
        match self.columns.len() {
            ..=TITLE_NAMES_MAX => {
                Vec::from_iter(self.columns.iter().map(|column| column.name.as_str())).join(" vs. ")
            }
            many => format!("{many} stores side by side"),
        }
    }

    pub(crate) fn labels(&self) -> Vec<String> {
        self.columns.iter().map(|column| column.label.to_string()).collect()
    }

    /// The kinds of the faults that took effect in any run.
    pub(crate) fn tried_kinds(&self) -> Vec<&str> {
        let runs = self.columns.iter().flat_map(|column| &column.runs);
        runs.flat_map(|run| &run.tried_kinds).map(String::as_str).collect()
    }

    /// Whether a run has a violation.
    pub fn has_violation(&self) -> bool {
        let mut verdicts = self.columns.iter().flat_map(Column::verdicts);
        verdicts.any(|same| same.outcome >= Outcome::Liveness)
    }

    /// Writes the page of each run that has none, so that every figure can lead to one.
    pub fn render_runs(&self) -> Result<(), RecordError> {
        let runs = self.columns.iter().flat_map(|column| &column.runs);
        for run in runs.filter(|run| run.folder.is_dir() && !run.page().is_file()) {
            crate::render_folder(&RunFolder::open(&run.folder)?)?;
        }
        Ok(())
    }
}

/// Each difference in load or machine, with the first run that has it.
fn unequal_among<'a>(runs: impl Iterator<Item = &'a Measured>) -> Vec<(String, Difference)> {
    let runs = Vec::from_iter(runs.filter(|run| run.is_complete()));
    let mut unequal: Vec<(String, Difference)> = Vec::new();
    for run in &runs {
        let first = runs.iter().find(|first| first.scenario() == run.scenario()).unwrap_or(run);
        for difference in differences(&first.conditions, &run.conditions) {
            let is_new = unequal.iter().all(|(_, known)| known.what != difference.what);
            // The rate is the axis of a sweep.
            let is_axis = run.scenario().is_none()
                && ["rate", "arrivals"].iter().any(|axis| difference.what.starts_with(axis));
            if difference.blocks && is_new && !is_axis && !is_of_store(&difference.what) {
                unequal.push((run.folder.display().to_string(), difference));
            }
        }
    }
    unequal
}

/// Whether a condition says what was tested or demanded, and not with which load or on which machine.
fn is_of_store(condition: &str) -> bool {
    ["target", "node_arguments", "nodes", "about"].contains(&condition)
        || ["cluster.", "checks."].iter().any(|prefix| condition.starts_with(prefix))
}
