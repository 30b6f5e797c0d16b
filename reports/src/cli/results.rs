//! Result files for CI: JUnit XML, and a Markdown summary for GitHub.

use std::collections::BTreeMap;
use std::error::Error;
use std::path::{Path, PathBuf};

use clap::Args;
use edges::output::Destination;
use edges::say;
use record::{Hunt, Suite};

use crate::formats::hunt;
use crate::side_by_side::{RESULTS_PAGE, SideBySide};
use crate::suite::{self, NotWritten, SUMMARY_BYTES_MAX};

/// GitHub shows the contents of the file in this variable on the page of the job.
const STEP_SUMMARY: &str = "GITHUB_STEP_SUMMARY";

/// What the files tell of.
#[derive(Debug, Clone, Copy)]
pub enum Results<'a> {
    /// A suite, with the name and version of the store of some scenarios.
    Suite(&'a Suite, &'a BTreeMap<String, String>),
    /// A hunt, with its directory.
    Hunt(&'a Hunt, &'a Path),
}

impl Results<'_> {
    fn junit(self) -> Result<String, NotWritten> {
        match self {
            Results::Suite(suite, stores) => suite::junit_with_stores(suite, stores),
            Results::Hunt(hunt, folder) => hunt::junit(hunt, folder),
        }
    }

    fn markdown_within(self, bytes_max: usize) -> String {
        match self {
            Results::Suite(suite, stores) => suite::markdown_within(suite, stores, bytes_max),
            Results::Hunt(hunt, folder) => hunt::markdown_within(hunt, folder, bytes_max),
        }
    }
}

/// The flags that ask for result files.
#[derive(Debug, Args)]
#[command(next_help_heading = "Output")]
pub struct ResultArgs {
    /// Write the results to this file as JUnit XML; `-` is standard output.
    ///
    /// GitLab, Jenkins and GitHub Actions read it. Each run is a test case; in a hunt, each find and each situation. It is failed after
    /// a violation, an error if it could not be completed, and skipped if inconclusive or after an allowed anomaly.
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,

    /// Append the results to this file as Markdown; `-` is standard output.
    ///
    /// The default is the file in $GITHUB_STEP_SUMMARY, if set.
    #[arg(long, value_name = "FILE")]
    summary: Option<PathBuf>,

    /// Set by [`ResultArgs::open`].
    #[arg(skip)]
    opened_junit: Option<Destination>,
    #[arg(skip)]
    opened_summary: Option<Destination>,
}

impl ResultArgs {
    /// Whether a flag requests a file.
    pub fn is_set(&self) -> bool {
        self.junit.is_some() || self.summary.is_some()
    }

    /// Whether there is a place for Markdown.
    pub fn has_summary(&self) -> bool {
        self.summary.is_some() || step_summary().is_some()
    }

    /// Checks before the first run that the files are writable. Returns an error message.
    pub fn open(&mut self) -> Result<(), String> {
        self.opened_junit = self.junit.as_deref().map(open_output).transpose()?;
        self.opened_summary = self.summary.as_deref().map(open_output).transpose()?;
        Ok(())
    }

    /// Replaces a regular file by the results so far, in case the command is killed.
    pub fn update_junit(&self, results: Results<'_>) -> Result<(), Box<dyn Error>> {
        self.write_junit_if(Destination::is_file, results)
    }

    /// Writes the final results if the destination is not a regular file: a pipe or a device takes only one document.
    pub fn finish_junit(&self, results: Results<'_>) -> Result<(), Box<dyn Error>> {
        self.write_junit_if(|destination| !destination.is_file(), results)
    }

    fn write_junit_if(
        &self,
        is_due: impl Fn(&Destination) -> bool,
        results: Results<'_>,
    ) -> Result<(), Box<dyn Error>> {
        if let (Some(path), Some(destination)) = (&self.junit, &self.opened_junit)
            && is_due(destination)
        {
            let written = destination.write(results.junit()?.as_bytes());
            written.map_err(|error| format!("cannot write {}: {error}", path.display()))?;
        }
        Ok(())
    }

    /// Appends the cost of each fault, after the summary of a suite.
    pub fn append_costs(&self, runs: &SideBySide) -> Result<(), String> {
        let opened = self.summary.as_deref().zip(self.opened_summary.as_ref());
        append_markdown(opened, |room| {
            let costs = runs.costs_markdown();
            if costs.len() <= room {
                return costs;
            }
            say!("note: the summary has no room for the costs of the faults; they are in {RESULTS_PAGE}");
            String::new()
        })
    }

    /// Appends the summary, after the last run.
    pub fn append_summary(&self, results: Results<'_>) -> Result<(), String> {
        let opened = self.summary.as_deref().zip(self.opened_summary.as_ref());
        append_markdown(opened, |room| results.markdown_within(room))
    }
}

/// The file with the summary of this step on GitHub.
fn step_summary() -> Option<PathBuf> {
    std::env::var_os(STEP_SUMMARY).filter(|path| !path.is_empty()).map(PathBuf::from)
}

/// Appends Markdown to an opened file, or else to the summary of a step on GitHub. `within` gives it in a number of bytes, if it can.
pub fn append_markdown(
    opened: Option<(&Path, &Destination)>,
    within: impl FnOnce(usize) -> String,
) -> Result<(), String> {
    let step_summary = step_summary();
    let step_summary = step_summary.as_deref();
    let Some(path) = opened.map(|(path, _)| path).or(step_summary) else {
        return Ok(());
    };
    let failed = |error| format!("cannot write {}: {error}", path.display());
    let destination = opened.map_or_else(|| Destination::of(path), |(_, opened)| Ok(opened.clone()));
    let destination = destination.map_err(failed)?;
    let before = destination.existing_bytes().unwrap_or(0) as usize;
    let room = SUMMARY_BYTES_MAX.saturating_sub(before);
    let text = within(room);
    if text.len() > room && step_summary == Some(path) {
        // GitHub would also drop what earlier commands have written.
        say!("note: the summary of this step on GitHub is full, so these results are not in it");
        return Ok(());
    }
    destination.append(text.as_bytes()).map_err(failed)
}

/// Checks a file, or opens a pipe or a device. Returns an error message.
pub fn open_output(path: &Path) -> Result<Destination, String> {
    Destination::open(path).map_err(|error| format!("error: cannot write {}: {error}", path.display()))
}
