//! `export`: writes a run in one of the [formats](crate::formats).
//!
//! Files are written atomically, so a concurrent collector never reads a partial one. An unknown tag is an error that
//! lists the existing ones. The run is never changed.

use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use record::{Hunt, OutputFile, Suite};

use super::{CommandError, note, recorded};
use crate::formats::{FinishedRun, Format, FormatError, Selection, hunt, with_histograms};
use crate::side_by_side::SideBySide;
use crate::view;

/// Arguments of `export`.
#[derive(Debug, Args)]
pub struct ExportArgs {
    /// Folder of a run, hunt, suite, sweep or benchmark, its name in target/runs, or `latest`.
    #[arg(default_value = "latest")]
    run: PathBuf,
    /// Output format.
    #[arg(short, long, value_enum)]
    format: &'static dyn Format,
    #[command(flatten)]
    selection: Selection,
    /// Output file; `-` is standard output.
    #[arg(short, long = "out", alias = "output", value_name = "FILE", default_value = "-")]
    output: PathBuf,
}

impl ExportArgs {
    /// Writes the export.
    pub fn run(&self) -> Result<(), CommandError> {
        if self.selection.is_made() && !self.format.has_histograms() {
            return Err(CommandError::usage(no_histograms()));
        }
        let folder = recorded::run_path(&self.run);
        if let Some(hunt) = Hunt::read(&folder)? {
            if !hunt::NAMES.contains(&self.format.name()) {
                return Err(CommandError::usage(format!(
                    "`{}` does not support hunts; choose a run in {}, or one of these formats: {}",
                    self.format.name(),
                    folder.join("runs").display(),
                    hunt::NAMES.join(", ")
                )));
            }
            return self.write(|out| hunt::write(self.format, &hunt, &folder, out));
        }
        if let Some(text) = of_directory(&folder, self.format)? {
            return self.write(|out| Ok(out.write_all(&text)?));
        }
        let run = FinishedRun::read(recorded::open(&self.run)?, self.format, &self.selection)?;
        if let Some(line) = run.histograms.as_ref().and_then(|log| log.torn) {
            note(&format!("the histogram log was truncated in line {line}; the part before it is used"));
        }
        // Whoever only plots the numbers would not see it in the file.
        if let Some(doubt) = view::doubt(&run.run) {
            note(&doubt.to_string());
        }
        for caveat in self.format.caveats(&run) {
            note(&caveat);
        }
        self.write(|out| self.format.write(&run, out))
    }

    fn write(
        &self,
        content: impl FnOnce(&mut dyn Write) -> Result<(), FormatError>,
    ) -> Result<(), CommandError> {
        let failed = |error: io::Error| {
            CommandError::Failed(format!("cannot write {}: {error}", self.output.display()))
        };
        let mut out = BufWriter::new(OutputFile::create(&self.output).map_err(failed)?);
        match content(&mut out) {
            Err(FormatError::Write(error)) => return Err(failed(error)),
            written => written?,
        }
        let file = out.into_inner().map_err(|error| failed(error.into_error()))?;
        file.finish().map_err(failed)
    }
}

fn no_histograms() -> String {
    let formats = with_histograms();
    let (last, others) = formats.split_last().map_or(("none", &[][..]), |(last, others)| (*last, others));
    format!(
        "--tag, --from and --to select histograms, which this format does not contain; use {} or {last}",
        others.join(", ")
    )
}

/// A suite, sweep or benchmark in a format; `None` for any other directory.
pub(super) fn of_directory(directory: &Path, format: &dyn Format) -> Result<Option<Vec<u8>>, CommandError> {
    let suite = if directory.is_dir() { Suite::read(directory)? } else { None };
    let mut text = Vec::new();
    if let Some(suite) = suite.as_ref().filter(|_| !["csv", "html"].contains(&format.name())) {
        format.write_suite(suite, &mut text)?;
    }
    // The index of a suite may have been copied without its runs.
    let columns = match SideBySide::of_directory(directory) {
        Ok(Some(columns)) => columns,
        Err(error) if text.is_empty() => return Err(error.into()),
        _ => return Ok(suite.map(|_| text)),
    };
    let figures = match (format.name(), suite.is_some()) {
        ("csv", _) => columns.csv(),
        ("html", _) => columns.page(None),
        ("text", true) => format!("\n{}", columns.costs_text()),
        ("markdown", true) => format!("\n{}", columns.costs_markdown()),
        (_, true) => String::new(),
        ("text", false) => columns.text(),
        ("markdown", false) => columns.markdown(),
        ("summary" | "json", false) => format!("{:#}\n", columns.json()),
        (name, false) => {
            return Err(CommandError::usage(format!(
                "`{name}` is a format of single runs; choose one in {}, or one of these formats: csv, html, json, markdown, text",
                directory.display()
            )));
        }
    };
    if !figures.trim().is_empty() {
        text.extend(format!("{}\n", figures.trim_end()).bytes());
    }
    Ok(Some(text))
}
