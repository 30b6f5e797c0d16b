//! The record of a run, and everything that is a function of it.
//!
//! [`record`] defines the run folder: versioned files that older and newer tools can read. Next to it are the formats and
//! numbers that all programs share: interval logs ([`hlog`], [`hgrm`]), [`percentiles`], [`statistics`], and the
//! comparison of two sets of runs ([`compare`]). [`text_file`] decodes what users write themselves.
//!
//! The rest renders records: the page of a run ([`render`], with [`detail`] computed from the large files), of a
//! comparison ([`render_comparison`]) and of a directory of runs ([`index`]), summaries for the terminal ([`summary`],
//! [`full_summary`], [`brief_summary`]) and for review comments ([`run_markdown`]), a [`trace`] for Perfetto, and the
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
mod periods;
pub mod record;
mod side_by_side;
#[cfg(test)]
mod tests;
mod view;

use std::path::PathBuf;

pub use ::record::format::{
    command as shell_command, command_line, count, count_all, duration, grouped, printable, quantity,
};
pub use ::record::{OutputFile, hlog, percentiles, statistic, statistics, text_file, with_causes};
pub use colour::ColorMode;
pub use formats::{
    LINES_MAX, SUMMARY_VERSION, brief_summary, full_summary, hgrm, run_markdown, suite, summary,
    summary_json, trace,
};
pub use html::{ComparedRuns, ComparisonHeadline, render, render_comparison, render_gallery, render_index};
pub use manual::Manual;
pub use view::JudgedRun;
#[doc(hidden)]
pub use {formats::hunt_summary, html::render_hunt};

/// For the other packages of Whitewater; it may change with any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::archive::{is_archive, open_run, private_directory, write_archive};
    pub use crate::cli::compare::page_of_comparison;
    pub use crate::cli::findings::{Finding, FindingKind, findings_between, findings_in};
    pub use crate::cli::results::{ResultArgs, Results, append_markdown, open_output};
    pub use crate::cli::sides::{columns_of, deciding_checks_of, for_people, read_columns, wants_columns};
    pub use crate::formats::comparison::comparison_markdown;
    pub use crate::html::{GalleryJudgement, render_check, render_hunt_in, render_judged_gallery};
    pub use crate::hunt::verdict::judge as judge_hunt;
    pub use crate::hunt::{RUNS_LISTED_MAX, UNDECIDED_KEPT_MAX, differences, is_decided};
    pub use crate::periods::{FILE as PERIODS_FILE, FindingPeriods, PeriodKind};
    pub use crate::side_by_side::{BENCH_FILE, Bench, BenchColumn, RESULTS_PAGE, SideBySide};
    pub use crate::view::cost::with_costs;
    pub use crate::view::logs::write_timed_logs;
    pub use crate::view::transactions::proof_lines;
    pub use crate::view::{ExplainCommand, with_evidence, with_periods};
}

use ::record::{REPORT_FILE, RecordError, Run, RunFolder};
use detail::Detail;

/// Reads a run folder and writes its `report.html`; returns its path.
pub fn render_folder(folder: &RunFolder) -> Result<PathBuf, RecordError> {
    write_report(folder, &Run::read(folder)?)
}

/// Writes `report.html` for a run that is already in memory; returns its path.
pub fn write_report(folder: &RunFolder, run: &Run) -> Result<PathBuf, RecordError> {
    let detail = Detail::read(folder, run);
    folder.write_file(REPORT_FILE, JudgedRun::read(folder, run).page(&detail).as_bytes())
}
