//! A run in memory, as far as its directory is complete.
//!
//! Unreadable files become [`Run::notes`], so that an interrupted run still shows what it has. Only a newer schema and
//! I/O errors are fatal.

use super::{HistoryDigest, Load, Manifest, Messages, RecordError, Resources, RunFolder};
use crate::{Timeline, Verdict};

/// The input of pages and summaries.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Run {
    /// Name of the directory, used if there is no manifest.
    pub folder: String,
    /// `manifest.json`
    pub manifest: Option<Manifest>,
    /// `load.json`
    pub load: Option<Load>,
    /// `timeline.json`
    pub timeline: Option<Timeline>,
    /// `verdict.json`
    pub verdict: Option<Verdict>,
    /// `resources.json`
    pub resources: Option<Resources>,
    /// `messages.json`
    pub messages: Option<Messages>,
    /// Load statistics from `history.jsonl`; only computed without `load.json`.
    pub history: Option<HistoryDigest>,
    /// Problems with the directory, one sentence each.
    pub notes: Vec<String>,
}

impl Run {
    /// Reads a run folder.
    pub fn read(folder: &RunFolder) -> Result<Run, RecordError> {
        let mut run = Run::read_documents(folder)?;
        if run.load.is_none()
            && let Some(reader) = folder.history_reader()?
        {
            run.history = Some(HistoryDigest::read(reader, run.timeline.as_ref())?);
        }
        Ok(run)
    }

    /// Reads all but the history, which may be long.
    pub fn read_documents(folder: &RunFolder) -> Result<Run, RecordError> {
        let mut run = Run { folder: folder.name(), ..Run::default() };
        run.manifest = or_note(folder.read_manifest(), &mut run.notes)?;
        run.load = or_note(folder.read_load(), &mut run.notes)?;
        run.timeline = or_note(folder.read_timeline(), &mut run.notes)?;
        run.verdict = or_note(folder.read_verdict(), &mut run.notes)?;
        run.resources = or_note(folder.read_resources(), &mut run.notes)?;
        run.messages = or_note(folder.read_messages(), &mut run.notes)?;
        Ok(run)
    }

    /// Name of the run, or of its directory if it has none.
    pub fn name(&self) -> &str {
        self.manifest.as_ref().map_or(&self.folder, |m| &m.name)
    }
}

fn or_note<T>(
    read: Result<Option<T>, RecordError>,
    notes: &mut Vec<String>,
) -> Result<Option<T>, RecordError> {
    match read {
        Err(RecordError::Malformed { path, source }) => {
            let name = path.file_name().map(|n| n.to_string_lossy().into_owned()).unwrap_or_default();
            notes.push(format!("{name} is damaged and was skipped: {source}"));
            Ok(None)
        }
        other => other,
    }
}
