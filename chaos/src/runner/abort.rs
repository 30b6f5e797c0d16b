//! Ends a run early, so that an external cluster comes to no further harm.
//!
//! Such a run is an error, and says nothing about liveness. Safety is checked as far as the history goes.

use std::fs;
use std::path::Path;

use reports::record::RunFolder;
use tokio::sync::watch;

use crate::testbed::RunErrors;

/// In the folder of a run that was aborted or has left a member down: why, and what the owner of the cluster has to do.
const FILE: &str = "aborted.txt";

/// The reason to abort a run, once there is one. Clones share it.
#[derive(Debug, Clone, Default)]
pub(super) struct Abort(watch::Sender<Option<String>>);

impl Abort {
    /// Only the first reason counts.
    pub(super) fn request(&self, why: String) {
        if self.reason().is_none() {
            self.0.send_replace(Some(why));
        }
    }

    pub(super) fn reason(&self) -> Option<String> {
        self.0.borrow().clone()
    }

    /// Waits until there is a reason, which may never happen.
    pub(super) async fn requested(&self) {
        // This has the sender, so the channel stays open.
        let _ = self.0.subscribe().wait_for(Option::is_some).await;
    }
}

/// Makes an abort, and members that are left down, errors of the run, and writes them into its folder.
pub(super) fn record(folder: &RunFolder, errors: &mut RunErrors) {
    let abort = errors
        .abort_reason()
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
