//! Result files for CI: JUnit XML, and a Markdown summary for GitHub.

use std::error::Error;
use std::path::{Path, PathBuf};

use clap::Args;
use edges::output::Destination;
use edges::say;

use crate::document::{Document, SUMMARY_BYTES_MAX};

/// GitHub shows the contents of the file in this variable on the page of the job.
const STEP_SUMMARY: &str = "GITHUB_STEP_SUMMARY";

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

    /// Checks before the first run that the files are writable. Returns an error message.
    pub fn open(&mut self) -> Result<(), String> {
        self.opened_junit = self.junit.as_deref().map(open_output).transpose()?;
        self.opened_summary = self.summary.as_deref().map(open_output).transpose()?;
        Ok(())
    }

    /// Replaces a regular file by the results so far, in case the command is killed.
    pub fn update_junit(&self, document: impl FnOnce() -> Document) -> Result<(), Box<dyn Error>> {
        if self.opened_junit.as_ref().is_some_and(Destination::is_file) {
            self.write_junit(&document())
        } else {
            Ok(())
        }
    }

    /// Writes the final results to each file. One that cannot be written does not keep them from the other.
    pub fn finish(&self, document: &Document) -> [Result<(), Box<dyn Error>>; 2] {
        let opened = self.summary.as_deref().zip(self.opened_summary.as_ref());
        [self.write_junit(document), append_markdown(opened, document).map_err(Into::into)]
    }

    fn write_junit(&self, document: &Document) -> Result<(), Box<dyn Error>> {
        if let (Some(path), Some(destination)) = (&self.junit, &self.opened_junit) {
            let written = destination.write(document.junit()?.as_bytes());
            written.map_err(|error| format!("cannot write {}: {error}", path.display()))?;
        }
        Ok(())
    }
}

/// The file with the summary of this step on GitHub.
fn step_summary() -> Option<PathBuf> {
    std::env::var_os(STEP_SUMMARY).filter(|path| !path.is_empty()).map(PathBuf::from)
}

/// Appends Markdown to an opened file, or else to the summary of a step on GitHub.
pub fn append_markdown(opened: Option<(&Path, &Destination)>, document: &Document) -> Result<(), String> {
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
    let text = document.markdown_within(room);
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
