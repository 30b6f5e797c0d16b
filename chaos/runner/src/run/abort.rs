//! Ends a run early, so that an external cluster comes to no further harm.
//!
//! Such a run is an error, and says nothing about liveness. Safety is checked as far as the history goes.

use judge::facts::RunErrors;
use record::RunFolder;

/// In the directory of a run that was aborted or has left a member down: why, and what the owner of the cluster has to do.
const FILE: &str = "aborted.txt";

/// Makes an abort, and members that are left down, errors of the run, and writes them into its directory. Returns them, one per line.
pub(super) fn record(folder: &RunFolder, errors: &mut RunErrors) -> Option<String> {
    let abort = errors.abort.reason().map(|why| format!("the run was aborted: {why}"));
    let lines: Vec<String> = abort.into_iter().chain(errors.repairs.drain(..)).collect();
    if lines.is_empty() {
        return None;
    }
    let notice = lines.join("\n");
    if let Err(error) = folder.write_file(FILE, format!("{notice}\n").as_bytes()) {
        errors.tool_errors.push(error.to_string());
    }
    errors.outage_errors.splice(0..0, lines);
    Some(notice)
}
