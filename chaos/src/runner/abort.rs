//! Ends a run early, so that an external cluster comes to no further harm.
//!
//! Such a run is an error, and says nothing about liveness. Safety is checked as far as the history goes.

use std::fs;
use std::path::Path;

use reports::record::RunFolder;

use crate::testbed::RunErrors;

/// In the folder of a run that was aborted or has left a member down: why, and what the owner of the cluster has to do.
const FILE: &str = "aborted.txt";

/// Makes an abort, and members that are left down, errors of the run, and writes them into its folder.
pub(super) fn record(folder: &RunFolder, errors: &mut RunErrors) {
    let abort = errors
        .abort
        .reason()
        .map(|why| format!("the run was aborted: {why}"));
    let lines: Vec<String> = abort.into_iter().chain(errors.repairs.drain(..)).collect();
    if lines.is_empty() {
        return;
    }
    if let Err(error) = folder.write_file(FILE, (lines.join("\n") + "\n").as_bytes()) {
        errors.tool_errors.push(error.to_string());
    }
    errors.outage_errors.splice(0..0, lines);
}

/// Why the run in this folder was aborted, and which members it has left down, one per line. No further run may follow it then.
pub(crate) fn abort_notice(run: &Path) -> Option<String> {
    let notice = fs::read_to_string(run.join(FILE)).ok()?;
    Some(notice.trim_end().to_owned())
}
