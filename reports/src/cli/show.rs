//! `show`: the summary of a run, suite or hunt.

use std::path::PathBuf;

use clap::Args;
use edges::streams::coloured;
use record::Hunt;

use super::{CommandError, export, print, recorded};
use crate::ColorMode;
use crate::formats::{FinishedRun, Selection, hunt, hunt_summary, named};

/// Arguments of `show`.
#[derive(Debug, Args)]
pub struct ShowArgs {
    /// Folder of a run, hunt, suite, sweep or benchmark, its name in target/runs, or `latest`.
    #[arg(default_value = "latest")]
    run: PathBuf,
    /// Print JSON.
    #[arg(long, conflicts_with = "markdown")]
    json: bool,
    /// Print Markdown, for a CI job summary or a review comment.
    #[arg(long)]
    markdown: bool,
    /// When to use colours; `auto`: on a terminal, unless NO_COLOR is set.
    #[arg(long, value_name = "WHEN", default_value = "auto")]
    color: ColorMode,
}

impl ShowArgs {
    /// Prints a run, suite or hunt. `summary` returns what to print of a run, unless the output is JSON or Markdown.
    pub fn run(&self, summary: impl FnOnce(&FinishedRun) -> String) -> Result<(), CommandError> {
        self.run_in_color(|run, color| color.paint(summary(run)))
    }

    /// Like [`ShowArgs::run`], for a `summary` that colours its lines itself.
    pub fn run_in_color(
        &self,
        summary: impl FnOnce(&FinishedRun, ColorMode) -> String,
    ) -> Result<(), CommandError> {
        let name = match (self.json, self.markdown) {
            (true, _) => "summary",
            (_, true) => "markdown",
            _ => "text",
        };
        let format = named(name).expect("the format exists");
        let mut text = Vec::new();
        let folder = recorded::run_path(&self.run);
        if let Some(hunt) = Hunt::read(&folder)? {
            if name == "text" {
                return Ok(print(coloured(&hunt_summary(&hunt, &folder, self.color)))?);
            }
            hunt::write(format, &hunt, &folder, &mut text)?;
            return Ok(print(&text)?);
        }
        if let Some(text) = export::of_directory(&folder, format)? {
            return Ok(print(&text)?);
        }
        let run = FinishedRun::read(recorded::open(&self.run)?, format, &Selection::default())?;
        if name == "text" {
            return Ok(print(coloured(&summary(&run, self.color)))?);
        }
        format.write(&run, &mut text)?;
        Ok(print(&text)?)
    }
}
