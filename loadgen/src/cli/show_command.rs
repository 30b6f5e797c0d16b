//! `loadgen show`: the summary of a recorded run.
//!
//! Prints the same as `loadgen run --verbose` at its end, as far as it is recorded; queued arrivals and warm-up
//! operations are not. An unreadable part of the record is named, and the rest is shown.

use record::REPORT_FILE;
use reports::cli::ShowArgs;
use reports::formats::FinishedRun;

use super::{CommandError, summary};

pub(super) fn show(args: &ShowArgs) -> Result<u8, CommandError> {
    args.run_in_color(|finished: &FinishedRun, color| {
        let mut lines = summary::details(&finished.run, None);
        lines.push(format!("  record: {}", finished.folder.origin().display()));
        let page = finished.folder.file(REPORT_FILE);
        lines.extend(page.is_file().then(|| format!("  page:   {}", page.display())));
        let lines = lines.iter().map(|line| record::format::printable(line) + "\n");
        finished.judged().full_summary_in(color) + &lines.collect::<String>()
    })?;
    Ok(0)
}
