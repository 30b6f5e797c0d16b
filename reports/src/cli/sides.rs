//! The two sets of runs of a comparison.
//!
//! A run may appear only once, by whatever path.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use clap::Args;
use record::format::printable;
use record::latest::LATEST;
use record::{RecordError, Run, RunFolder};

use super::{CommandError, recorded};
use crate::compare::{
    Change, CheckComparison, Comparison, Difference, Metric, Recovered, Trial, all_differences,
    deciding_checks,
};
use crate::side_by_side::SideBySide;

/// Maximum number of runs per side, because a comparison keeps all pairs in memory.
pub const RUNS_MAX: usize = 1000;

/// The runs to compare.
#[derive(Debug, Args)]
pub struct ComparisonArgs {
    /// Baseline: a directory of runs; or one run, by its folder, its name in target/runs, or `latest`.
    #[arg(value_name = "BASE", requires = "new_run", conflicts_with_all = ["base", "new"])]
    base_run: Option<PathBuf>,
    /// The run or directory of runs to compare with the baseline.
    #[arg(value_name = "NEW")]
    new_run: Option<PathBuf>,
    /// Further runs or directories. Three or more are shown side by side: their stores may differ, but not their load or machine.
    #[arg(value_name = "MORE")]
    more: Vec<PathBuf>,
    /// Show two side by side as well, instead of testing the second for a regression.
    #[arg(long, conflicts_with_all = ["base", "new"])]
    side_by_side: bool,
    /// Baseline runs or directories of them, separated by commas or blanks. Use at least six runs per side.
    #[arg(long, value_delimiter = ',', num_args = 1.., value_name = "RUN,…", requires = "new")]
    base: Vec<PathBuf>,
    /// Runs to compare with the baseline, in the same form.
    #[arg(long, value_delimiter = ',', num_args = 1.., value_name = "RUN,…", requires = "base")]
    new: Vec<PathBuf>,
}

/// A run in a comparison.
#[derive(Debug)]
pub struct RecordedRun {
    /// The path or name that the user gave.
    pub label: String,
    /// The run's folder.
    pub folder: RunFolder,
    /// The run's data.
    pub run: Run,
}

/// The two sides of a comparison, with at least one run each.
#[derive(Debug)]
pub struct Sides {
    /// The baseline runs.
    pub base: Vec<RecordedRun>,
    /// The new runs.
    pub new: Vec<RecordedRun>,
}

impl ComparisonArgs {
    /// Reads the given runs.
    pub fn read(&self) -> Result<Sides, CommandError> {
        match (&self.base_run, &self.new_run) {
            (Some(base), Some(new)) => Sides::read(&[base], &[new]),
            _ => Sides::read(&self.base, &self.new),
        }
    }
}

/// Whether `--side-by-side` is given.
pub fn wants_columns(arguments: &ComparisonArgs) -> bool {
    arguments.side_by_side
}

/// Reads the given runs as columns, if they are to be shown side by side. Unless it is forced, their conditions have to be equal.
pub fn read_columns(arguments: &ComparisonArgs, is_forced: bool) -> Result<Option<SideBySide>, CommandError> {
    let given = arguments.base_run.iter().chain(&arguments.new_run).chain(&arguments.more);
    let given = Vec::from_iter(given.map(|name| recorded::run_path(name)));
    if given.is_empty() || (arguments.more.is_empty() && !arguments.side_by_side) {
        return Ok(None);
    }
    let columns = SideBySide::read(&given)?;
    let unequal = columns.unequal_conditions();
    if is_forced || unequal.is_empty() {
        return Ok(Some(columns.noting(&unequal)));
    }
    let lines = unequal.iter().map(|(run, difference)| printable(&format!("  {difference} (in {run})")));
    Err(CommandError::usage(format!(
        "the runs differ in their load or machine, so they are not comparable:\n{}\nrepeat them under the same conditions, as \
             `chaos bench` does",
        Vec::from_iter(lines).join("\n")
    )))
}

/// The checks that may fail the comparison: an anomaly that the manual allows is no regression if the base has it too.
pub(crate) fn deciding_checks_of(sides: &Sides) -> Vec<CheckComparison> {
    let [base, new] = [&sides.base, &sides.new].map(|runs| Vec::from_iter(runs.iter().map(|run| &run.run)));
    deciding_checks(&base, &new)
}

/// A comparison without the medians over unlike faults, which are times that never happened; the table of costs has each fault. One
/// that has decided the verdict stays, with a note.
pub(crate) fn for_people(sides: &Sides, comparison: &Comparison) -> Comparison {
    let mut shown = comparison.clone();
    if sides.all().any(|run| run.folder.read_costs().is_ok_and(|costs| costs.len() > 1)) {
        let pooled =
            [Recovered::NewLeader, Recovered::FirstWrite, Recovered::ThroughputBack].map(Metric::Recovery);
        shown.metrics.retain(|one| {
            !pooled.contains(&one.metric) || matches!(one.change, Change::Improved | Change::Regressed)
        });
        let kept = shown.metrics.iter().filter(|one| pooled.contains(&one.metric));
        shown.notes.extend(
            kept.map(|one| {
                format!("the {} is a median over unlike faults; read the cost of each", one.metric)
            }),
        );
    }
    shown
}

/// Both sides as columns, which have the cost of each fault.
pub(crate) fn columns_of(sides: &Sides) -> SideBySide {
    let both = [("base", &sides.base), ("new", &sides.new)];
    SideBySide::of_runs(
        &both.map(|(name, runs)| (name, runs.iter().map(|run| (&run.folder, &run.run)).collect())),
    )
}

impl Sides {
    /// Reads the runs of both sides.
    pub fn read<P: AsRef<Path>>(base: &[P], new: &[P]) -> Result<Sides, CommandError> {
        if base.is_empty() || new.is_empty() {
            return Err(CommandError::usage(
                "give two runs or directories of runs, `compare BASE NEW`, or several per side, `compare --base a,b,c --new d,e,f`",
            ));
        }
        let (base, new) = (each_run(base), each_run(new));
        if base.len().max(new.len()) > RUNS_MAX {
            return Err(CommandError::usage(format!("at most {RUNS_MAX} runs per side are supported")));
        }
        let sides = Sides { base: read(&base)?, new: read(&new)? };
        sides.refuse_duplicates()?;
        Ok(sides)
    }

    /// Differences in the conditions of the runs, blocking ones first.
    pub fn differences(&self) -> Vec<(String, Difference)> {
        all_differences(self.all().map(|run| (run.label.as_str(), &run.run)))
    }

    /// The metrics of both sides.
    pub fn trials(&self) -> Result<(Vec<Trial>, Vec<Trial>), CommandError> {
        let trials = |runs: &[RecordedRun]| {
            let trials = runs.iter().map(|run| Trial::of(&run.label, &run.run));
            trials.collect::<Result<Vec<Trial>, _>>().map_err(|error| CommandError::usage(error.to_string()))
        };
        Ok((trials(&self.base)?, trials(&self.new)?))
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &RecordedRun> {
        self.base.iter().chain(&self.new)
    }

    /// The same run twice would look like a repetition.
    fn refuse_duplicates(&self) -> Result<(), CommandError> {
        let mut seen = BTreeSet::new();
        for run in self.all() {
            let path = run.folder.origin();
            if !seen.insert(path.canonicalize().unwrap_or_else(|_| path.to_owned())) {
                return Err(CommandError::usage(format!(
                    "{} is given twice; each run may count once",
                    run.label
                )));
            }
        }
        Ok(())
    }
}

/// The names, with the runs in a directory in its place.
fn each_run<P: AsRef<Path>>(names: &[P]) -> Vec<PathBuf> {
    let runs = |name: &Path| {
        let path = recorded::run_path(name);
        let entries = path.read_dir().ok().filter(|_| RunFolder::open(&path).is_err());
        // `latest` may lead into a suite.
        let folders = entries.into_iter().flatten().flatten().filter(|entry| {
            entry.path().is_dir() && !(entry.path().is_symlink() && entry.file_name() == LATEST)
        });
        let mut runs = Vec::from_iter(
            folders
                .map(|entry| entry.path())
                .filter(|path| !matches!(RunFolder::open(path), Err(RecordError::NotARun { .. }))),
        );
        // A link may lead to one of the others.
        runs.sort_by_key(|path| (path.is_symlink(), path.clone()));
        let mut seen = BTreeSet::new();
        runs.retain(|path| seen.insert(path.canonicalize().unwrap_or_else(|_| path.clone())));
        if runs.is_empty() { vec![name.to_owned()] } else { runs }
    };
    names.iter().flat_map(|name| runs(name.as_ref())).collect()
}

fn read(runs: &[PathBuf]) -> Result<Vec<RecordedRun>, CommandError> {
    let read = |name: &PathBuf| {
        let folder = recorded::open(name)?;
        Ok(RecordedRun { label: printable(&name.display().to_string()), run: Run::read(&folder)?, folder })
    };
    runs.iter().map(read).collect()
}
