//! What this build says about the kept records of the controls. It changes no file.

use std::path::Path;

use record::{Verdict, with_causes};
use runner::folder::{FACTS_FILE, judge_folder};

use super::{Cell, CellRun, Results, Signature};

/// What has become of a run, or in the last two cases of its cell.
pub enum Rejudged<'a> {
    Unchanged,
    Changed {
        was: &'a Signature,
        is: &'a Signature,
        verdict: &'a Verdict,
        record: &'a Path,
    },
    /// The run of this number has none.
    NoRecord(usize),
    Unreadable(&'a str),
    /// No run decides the cell with its present inputs.
    Uncompared,
    /// With the deciding run.
    Mismatch(&'a CellRun),
}

/// Judges all runs of a cell in the results at `out`, and holds it to the table in the version of its last run.
pub fn rejudge(mut cell: Cell<'_>, out: &Path, mut tell: impl FnMut(&Cell<'_>, Rejudged<'_>)) {
    let folder = cell.folder(out);
    let mut results = match Results::read(&folder) {
        Ok(results) => results,
        Err(error) => {
            return tell(&cell, Rejudged::Unreadable(&format!("cannot use {}: {error}", folder.display())));
        }
    };
    results.runs.retain_mut(|run| judge(run, &folder, |rejudged| tell(&cell, rejudged)));
    cell.set_version(results.runs.last().and_then(|run| run.inputs.version.clone()));
    if cell.expected.refusal.is_some() {
        return;
    }
    match results.deciding(&cell.inputs, &cell.expected) {
        None if !results.runs.is_empty() => tell(&cell, Rejudged::Uncompared),
        Some(run) if !cell.expected.accepts(&run.verdict) => tell(&cell, Rejudged::Mismatch(run)),
        _ => {}
    }
}

/// Gives a run the verdict of this build. Returns false if its record is missing or unreadable.
fn judge(run: &mut CellRun, folder: &Path, tell: impl FnOnce(Rejudged<'_>)) -> bool {
    let mut places = [run.record(folder), run.folder(folder)].into_iter();
    let Some(record) = places.find(|path| path.is_file() || path.join(FACTS_FILE).is_file()) else {
        tell(Rejudged::NoRecord(run.number));
        return false;
    };
    let judgement = match judge_folder(&record) {
        Ok(judgement) => judgement,
        Err(error) => {
            tell(Rejudged::Unreadable(&with_causes(&error)));
            return false;
        }
    };
    let signature = Signature::of(&judgement.verdict, &judgement.anomalies);
    tell(if signature == run.verdict {
        Rejudged::Unchanged
    } else {
        Rejudged::Changed { was: &run.verdict, is: &signature, verdict: &judgement.verdict, record: &record }
    });
    run.verdict = signature;
    true
}
