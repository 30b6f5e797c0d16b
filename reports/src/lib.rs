//! Everything that is a function of the [`record`] of a run.
//!
//! Each result, of a run, a suite, a hunt, a benchmark or a [comparison](compare), becomes a [`document`], which is written as text,
//! Markdown, JUnit or a page. The other [`formats`] have the numbers of a run. The [`index`] is the page of a directory of runs.
//!
//! This crate has no network access and no async code. Rendering is a pure function of records: no clock, no disk, no
//! randomness. A page is complete without its script, and the script contains no text from a record.

mod archive;
pub mod cli;
mod colour;
pub mod compare;
pub mod detail;
pub mod document;
pub mod formats;
mod html;
mod hunt;
pub mod index;
mod lanes;
mod manual;
mod results;
mod side_by_side;
#[cfg(test)]
mod tests;
mod view;

use std::path::PathBuf;

pub use archive::{is_archive, open_run, private_directory, write_archive};
pub use cli::compared::{Compared, check_headlines};
pub use cli::findings::{Finding, FindingKind, findings_between, findings_in};
pub use cli::results::{ResultArgs, append_markdown, open_output};
pub use cli::sides::{read_columns, wants_columns};
pub use colour::ColorMode;
pub use formats::{SUMMARY_VERSION, summary_json, trace};
pub use html::render;
pub use hunt::verdict::judge as judge_hunt;
pub use hunt::{RUNS_LISTED_MAX, UNDECIDED_KEPT_MAX, differences, is_decided};
pub use manual::Manual;
pub use record::{self, statistic};
pub use results::hunt::hunt_document;
pub use results::probes::{Capacity, ProbeVerdict, Probes, Unknown};
pub use results::run::FAULT_FAMILIES;
pub use results::suite::SuiteResults;
pub use side_by_side::{BENCH_FILE, Bench, BenchColumn, GATE_FILE, RESULTS_PAGE, SideBySide};
pub use view::cost::with_costs;
pub use view::logs::write_timed_logs;
pub use view::{ExplainCommand, JudgedRun, with_evidence, with_periods};

use detail::Detail;
use record::{REPORT_FILE, RecordError, Run, RunFolder};

/// Reads a run folder and writes its `report.html`; returns its path.
pub fn render_folder(folder: &RunFolder) -> Result<PathBuf, RecordError> {
    write_report(folder, &Run::read(folder)?)
}

/// Writes `report.html` for a run that is already in memory; returns its path.
pub fn write_report(folder: &RunFolder, run: &Run) -> Result<PathBuf, RecordError> {
    let detail = Detail::read(folder, run);
    let judged = JudgedRun::read(folder, run);
    folder.write_file(REPORT_FILE, judged.page_at(&detail, &folder.file(REPORT_FILE)).as_bytes())
}
