//! Everything that is a function of the [`record`] of a run.
//!
//! It renders the page of a run ([`render`], with [`detail`] computed from the large files), of a [comparison](compare)
//! and of a directory of runs ([`index`]), summaries for the terminal ([`summary`],
//! [`full_summary`], [`brief_summary`]) and for review comments, a [`trace`] for Perfetto, and the
//! results of a [`suite`].
//!
//! This crate has no network access and no async code. Rendering is a pure function of records: no clock, no disk, no
//! randomness. A page is complete without its script, and the script contains no text from a record.

mod archive;
pub mod cli;
mod colour;
pub mod compare;
pub mod detail;
pub mod formats;
mod html;
mod hunt;
pub mod index;
mod lanes;
mod manual;
mod side_by_side;
#[cfg(test)]
mod tests;
mod view;

use std::path::PathBuf;

pub use archive::{is_archive, open_run, private_directory, write_archive};
pub use cli::compare::page_of_comparison;
pub use cli::findings::{Finding, FindingKind, findings_between, findings_in};
pub use cli::results::{ResultArgs, Results, append_markdown, open_output};
pub use cli::sides::{columns_of, deciding_checks_of, for_people, read_columns, wants_columns};
pub use colour::ColorMode;
pub use formats::comparison::comparison_markdown;
pub use formats::{
    LINES_MAX, SUMMARY_VERSION, brief_summary, full_summary, hunt_summary, suite, summary, summary_json,
    trace,
};
pub use html::{
    ComparedRuns, ComparisonHeadline, GalleryJudgement, render, render_check, render_gallery, render_hunt,
    render_hunt_in,
};
pub use hunt::verdict::judge as judge_hunt;
pub use hunt::{RUNS_LISTED_MAX, UNDECIDED_KEPT_MAX, differences, is_decided};
pub use manual::Manual;
pub use record::{self, statistic};
pub use side_by_side::{BENCH_FILE, Bench, BenchColumn, RESULTS_PAGE, SideBySide};
pub use view::cost::with_costs;
pub use view::logs::write_timed_logs;
pub use view::transactions::proof_lines;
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
    folder.write_file(REPORT_FILE, JudgedRun::read(folder, run).page(&detail).as_bytes())
}
