//! `show`: the summary of a run, suite or hunt.

use std::path::PathBuf;

use clap::Args;
use edges::streams::coloured;

use super::{CommandError, Several, print, recorded};
use crate::ColorMode;
use crate::document::{Depth, Fact, Place};
use crate::formats::{FinishedRun, Selection, named};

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
    /// Prints a result of any kind.
    pub fn run(&self) -> Result<(), CommandError> {
        let name = match (self.json, self.markdown) {
            (true, _) => "summary",
            (_, true) => "markdown",
            _ => "text",
        };
        let format = named(name).expect("the format exists");
        let folder = recorded::run_path(&self.run);
        let document = match Several::read(&folder)? {
            Some(several) if name == "text" => several.document(&folder, Place::Nowhere),
            Some(several) => return Ok(print(several.export(&folder, format)?)?),
            None => {
                let run = FinishedRun::read(recorded::open(&self.run)?, format, &Selection::default())?;
                if name != "text" {
                    let mut text = Vec::new();
                    format.write(&run, &mut text)?;
                    return Ok(print(&text)?);
                }
                let (mut document, page) = (run.judged().document(), run.folder.file(record::REPORT_FILE));
                document.next.push(Fact::code("record", run.folder.origin().display()));
                document.next.extend(
                    (page.is_file() && !run.folder.is_temporary())
                        .then(|| Fact::code("page", page.display())),
                );
                document
            }
        };
        Ok(print(coloured(&document.text(Depth::Full, self.color)))?)
    }
}
