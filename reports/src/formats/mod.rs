//! Export formats for finished runs, one file each.
//!
//! **To add a format**, write a file here with a type that implements [`Format`], declare the file below, list the type in
//! [`FORMATS`], and add a row to the table in `chaos/docs/reports.md`. `reports export` and `loadgen export` then accept it and list it
//! in their help. `examples/own_format.rs` is a complete example.
//!
//! Every format says how the run ended, from [`Run::ending`]. One that has no place for that refuses a run that has failed.
//! Every format also names the store, the start, the length and the throughput. `tests/endings.rs` tries both with each format.
//!
//! The output depends only on the record, not on a clock or the network. Text from a record goes through
//! [`printable`](record::format::printable), except in JSON, and is then escaped as the format requires. Missing values stay empty or are omitted.

pub mod bmf;
pub mod csv;
mod documents;
pub mod hgrm;
mod hlog;
mod json;
pub mod prometheus;
pub mod schema;
mod selection;
mod side_by_side;
mod summary;
pub mod trace;

use std::io::{self, Write};

use clap::ValueEnum;
use clap::builder::PossibleValue;
use record::hlog::IntervalLog;
use record::{Ending, LOAD_FILE, Load, RecordError, Run, RunFolder, Suite};

use crate::view::{Header, JudgedRun};

pub(crate) use documents::Writer;
pub(crate) use selection::with_histograms;
pub use selection::{Selection, SelectionError};
pub use summary::{SUMMARY_VERSION, summary_json};

/// All formats, in the order of the help.
pub const FORMATS: &[&dyn Format] = &[
    &hgrm::Hgrm,
    &csv::Csv,
    &csv::CsvIntervals,
    &prometheus::Prometheus,
    &bmf::Bmf,
    &hlog::Hlog,
    &json::Json,
    &Writer::Text,
    &summary::Summary,
    &Writer::Markdown,
    &Writer::Junit,
    &trace::Trace,
    &Writer::Html,
];

/// An export format.
pub trait Format: Send + Sync {
    /// Name for `--format`. Never change it.
    fn name(&self) -> &'static str;

    /// Description for `--help`: what the format is and which tool reads it.
    fn about(&self) -> &'static str;

    /// Writes a run.
    fn write(&self, run: &FinishedRun, out: &mut dyn Write) -> Result<(), FormatError>;

    /// Writes the results of a suite.
    fn write_suite(&self, _suite: &Suite, _out: &mut dyn Write) -> Result<(), FormatError> {
        Err(FormatError::NoSuites(self.name()))
    }

    /// Whether the format uses [`FinishedRun::histograms`], which can be filtered by tag and time.
    fn has_histograms(&self) -> bool {
        false
    }

    /// Warnings about this run that the format cannot express, one sentence each. `export` adds the verdict,
    /// unless it is a good one.
    fn caveats(&self, _run: &FinishedRun) -> Vec<String> {
        Vec::new()
    }
}

/// The data of a finished run for export.
#[derive(Debug)]
pub struct FinishedRun {
    /// The run folder. Formats read only the history from it, which may not fit in memory.
    pub folder: RunFolder,
    /// The run's documents.
    pub run: Run,
    /// The run's histograms by interval and tag; only loaded for formats that use them, and if the run has any.
    pub histograms: Option<IntervalLog>,
    /// The selected tag, if any.
    pub tag: Option<String>,
}

impl FinishedRun {
    /// The run with the anomalies behind its verdict.
    pub fn judged(&self) -> JudgedRun<'_> {
        JudgedRun::read(&self.folder, &self.run)
    }

    /// Reads the data that a format needs.
    pub fn read(
        folder: RunFolder,
        format: &dyn Format,
        selection: &Selection,
    ) -> Result<FinishedRun, FormatError> {
        let histograms = if format.has_histograms() {
            match selection.read(&folder) {
                // A run without a load still has an ending.
                Err(SelectionError::Absent(_)) if !selection.is_made() => None,
                read => Some(read?),
            }
        } else {
            None
        };
        Ok(FinishedRun { run: Run::read(&folder)?, folder, histograms, tag: selection.tag.clone() })
    }

    /// The run's load results, which an interrupted run may lack.
    pub fn load(&self) -> Result<&Load, FormatError> {
        self.run.load.as_ref().ok_or_else(|| {
            let why = match self.folder.read_load() {
                Err(RecordError::Malformed { source, .. }) => format!("{LOAD_FILE} is damaged: {source}"),
                _ if self.run.manifest.as_ref().is_some_and(|manifest| !manifest.partial) && self.run.verdict.is_some() => format!(
                    "it has no {LOAD_FILE}: a simulated run, or one that fails before its load, measures nothing; \
                     `--format markdown`, `junit` and `json` have its verdict"
                ),
                _ => format!("it has no {LOAD_FILE}: the run was interrupted"),
            };
            self.missing(&why)
        })
    }

    /// The run's histograms.
    pub fn histograms(&self) -> Result<&IntervalLog, FormatError> {
        let missing = || SelectionError::Absent(self.folder.origin().display().to_string()).into();
        self.histograms.as_ref().ok_or_else(missing)
    }

    /// The last lines of a format of HdrHistogram, which its readers skip: the header, and the ending unless it is good.
    fn comments(&self) -> String {
        let ending = self.run.ending();
        let code = ending.exit_code.map(|code| format!(" (exit code {code})"));
        let fields = Header::of(&self.run).fields().into_iter().map(|(name, text)| format!("{name}: {text}"));
        let comments =
            fields.chain((!ending.is_good()).then(|| format!("{ending}{}", code.unwrap_or_default())));
        comments.map(|text| record::format::printable(&format!("# {text}")) + "\n").collect()
    }

    fn missing(&self, why: &str) -> FormatError {
        FormatError::Missing(format!("{}: {why}", self.folder.origin().display()))
    }
}

/// Why an export failed.
#[derive(Debug, thiserror::Error)]
pub enum FormatError {
    /// The record lacks data that the format needs.
    #[error("{0}")]
    Missing(String),
    /// The format cannot say that the run has failed.
    #[error(
        "`{format}` cannot say that a run has failed, and would show its numbers as a result. This one ended with {ending}\n\
         `--format json`, `csv` and `prometheus` have the numbers together with the ending"
    )]
    Failed {
        /// The name of the format.
        format: &'static str,
        /// How the run ended.
        ending: Ending,
    },
    /// The selection matches nothing.
    #[error(transparent)]
    Selection(#[from] SelectionError),
    /// The record is unreadable.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// The output cannot be written.
    #[error("cannot write the output")]
    Write(#[from] io::Error),
    /// The format does not support suites.
    #[error("`{0}` does not support suites; choose one run of the suite")]
    NoSuites(&'static str),
}

impl From<trace::TraceError> for FormatError {
    fn from(error: trace::TraceError) -> FormatError {
        match error {
            trace::TraceError::Write(error) => error.into(),
            trace::TraceError::Record(error) => error.into(),
        }
    }
}

/// Finds a format by name.
pub fn named(name: &str) -> Option<&'static dyn Format> {
    FORMATS.iter().copied().find(|format| format.name() == name)
}

/// For command-line options: `#[arg(value_enum)] format: &'static dyn Format`.
impl ValueEnum for &'static dyn Format {
    fn value_variants<'a>() -> &'a [Self] {
        FORMATS
    }

    fn to_possible_value(&self) -> Option<PossibleValue> {
        Some(PossibleValue::new(self.name()).help(self.about()))
    }
}

impl std::fmt::Debug for dyn Format {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name())
    }
}
