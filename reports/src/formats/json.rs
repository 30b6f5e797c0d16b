//! All JSON documents of a run in one.

use std::io::Write;

use serde_json::json;

use super::{FinishedRun, Format, FormatError};
use crate::JudgedRun;
use crate::view::Header;

/// The whole record except the history.
pub(super) struct Json;

impl Format for Json {
    fn name(&self) -> &'static str {
        "json"
    }

    fn about(&self) -> &'static str {
        "The whole record except the history, as one JSON document"
    }

    fn write(&self, finished: &FinishedRun, out: &mut dyn Write) -> Result<(), FormatError> {
        let run = &finished.run;
        let JudgedRun { anomalies, costs, .. } = finished.judged();
        let mut document = json!({
            // Lossy, because JSON strings are Unicode, but file names may not be.
            "folder": finished.folder.origin().to_string_lossy(),
            "ending": run.ending(),
            "measured": Header::of(run),
            "manifest": run.manifest,
            "load": run.load,
            "resources": run.resources,
            "timeline": run.timeline,
            "verdict": run.verdict.as_ref().map(|verdict| verdict.document(&anomalies)),
            "notes": run.notes,
        });
        if let Some(faults) = document["timeline"].get_mut("faults") {
            record::cost::add_to_json(faults, &costs);
        }
        Ok(writeln!(out, "{document:#}")?)
    }

    fn caveats(&self, finished: &FinishedRun) -> Vec<String> {
        finished.run.notes.clone()
    }
}
