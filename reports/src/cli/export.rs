//! `export`: writes a run in one of the [formats](crate::formats).
//!
//! Files are written atomically, so a concurrent collector never reads a partial one. An unknown tag is an error that
//! lists the existing ones. The run is never changed.

use std::io::{self, BufWriter, Write};
use std::path::PathBuf;

use clap::Args;
use record::OutputFile;

use super::{CommandError, Several, note, recorded};
use crate::formats::{FinishedRun, Format, FormatError, Selection, with_histograms};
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
        if let Some(several) = Several::read(&folder)? {
            let text = several.export(&folder, self.format)?;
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
