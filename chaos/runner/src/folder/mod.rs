//! A record in its run folder. `facts.json` has all that the checks need beside the scenario, the histories and the timeline.

mod read;
pub(crate) mod states;

use std::collections::BTreeMap;
use std::path::Path;

use edges::secrets::{mask_known, mask_settings};
use judge::{CheckOptions, Judgement, RunRecord};
use record::answers::ANSWERS_FILE;
use record::cost::FaultCost;
use record::{
    HISTORY_FILE, MANIFEST_FILE, Manifest, OBSERVATIONS_FILE, Outcome, RecordError, RunFolder, TIMELINE_FILE,
    Timeline, Verdict,
};
use scenario::workloads::{Histories, KINDS};
use scenario::{SCENARIO_FILE, STORE_FILE, Scenario};
use serde::{Deserialize, Serialize};

pub use self::read::{FolderError, SavedRun, Terms};

pub const FACTS_FILE: &str = "facts.json";
/// The version of `facts.json`. A new field with a default needs no new one.
const FORMAT: u32 = 1;

/// What an engine has observed in a run.
#[derive(Default)]
pub(crate) struct Observed {
    pub(crate) record: RunRecord,
    pub(crate) histories: Histories,
    /// Whether these and the answers are in the run folder.
    pub(crate) has_written_histories: bool,
    /// What the tracers have seen since the start of the load.
    pub(crate) file_operations: Vec<tracer::SeenOperation>,
    /// The crash points at which steps have cut the power at first sight.
    pub(crate) crash_points: Vec<tracer::CrashPoint>,
}

/// The files that a verdict is made from. Not every run has all of them.
pub fn record_files() -> impl Iterator<Item = &'static str> {
    let histories =
        Vec::from_iter(entries(&RunRecord::default(), &Histories::default()).map(|(file, _)| file));
    [MANIFEST_FILE, SCENARIO_FILE, STORE_FILE, FACTS_FILE].into_iter().chain(histories)
}

/// Reads a run folder or a packed run, and judges it as its run did. That needs nothing outside the folder, and starts no program.
pub fn judge_folder(path: &Path) -> Result<Judgement, FolderError> {
    Ok(SavedRun::read(&reports::open_run(path)?, Terms::default())?.judge(&CheckOptions::default()))
}

/// For a file that only helps debugging. No verdict depends on it, so its error must not replace a finding.
pub fn or_warn<T>(written: Result<T, impl std::error::Error>) -> Option<T> {
    let warn = |error| tracing::warn!("{}; the verdict does not need it", record::with_causes(&error));
    written.map_err(warn).ok()
}

/// `facts.json`. It has either `unfinished` or `observed`.
#[derive(Serialize, Deserialize)]
struct Facts<R> {
    format: u32,
    /// How many entries the other files of the record have, so that a truncated one is noticed.
    entries: BTreeMap<String, usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    unfinished: Option<Unfinished>,
    #[serde(skip_serializing_if = "Option::is_none")]
    observed: Option<R>,
}

impl Facts<&RunRecord> {
    /// Completes the record.
    fn write(&self, folder: &RunFolder, manifest: &Manifest) -> Result<(), RecordError> {
        folder.write_manifest(manifest)?;
        let text = serde_json::to_string_pretty(self).expect("facts are plain data") + "\n";
        folder.write_file(FACTS_FILE, text.as_bytes()).map(drop)
    }
}

/// Why a run has ended without a whole record.
#[derive(Clone, Serialize, Deserialize)]
pub struct Unfinished {
    pub interrupted: bool,
    #[serde(default)]
    pub has_panicked: bool,
    pub error: String,
}

impl Unfinished {
    pub fn write(&self, folder: &RunFolder, manifest: &Manifest) -> Result<(), RecordError> {
        let facts = Facts {
            format: FORMAT,
            entries: BTreeMap::new(),
            unfinished: Some(self.clone()),
            observed: None,
        };
        facts.write(folder, manifest)
    }

    pub fn judgement(&self) -> Judgement {
        let verdict = Verdict {
            outcome: if self.interrupted { Outcome::Interrupted } else { Outcome::Error },
            reason: judge::headed(&self.error),
            checks: Vec::new(),
        };
        Judgement { verdict, anomalies: Vec::new() }
    }
}

/// Writes all of a record but its events and observations, which the engine has written. Returns the timeline without its samples: they
/// are too large to copy. A further call brings the errors of the run up to date.
pub(crate) fn write_record(
    scenario: &Scenario,
    folder: &RunFolder,
    manifest: &mut Manifest,
    observed: &mut Observed,
) -> Result<Timeline, RecordError> {
    let Observed { record, histories, has_written_histories, .. } = observed;
    let brief = &scenario.brief(record);
    assert_eq!(record.windows.len(), record.plan.len(), "each window has its planned fault");
    record.written = Some(brief.checks.deadlines);
    mask_errors(record);
    if !record.settings_in_force.is_empty() {
        let shown = mask_settings(record.settings_in_force.clone());
        manifest.configuration["cluster"]["in_force"] = serde_json::json!(shown);
    }
    let guarantees = &brief.guarantees;
    let allowances = guarantees.allowances.iter();
    manifest.configuration["cluster"]["store"]["promises"] = serde_json::json!(record::Promises {
        holds: guarantees.guarantee.text.to_owned(),
        source: guarantees.guarantee.source.to_owned(),
        allows: allowances.map(|allowance| allowance.manual.text.to_owned()).collect(),
    });
    manifest.partial = record.interrupted;
    manifest.duration = record.load.ended.saturating_sub(record.load.started);
    if let Some(load) = record.load_statistics() {
        folder.write_load(load)?;
    }
    if !*has_written_histories {
        // An attempt that has failed may have left a part of a file.
        for file in KINDS.iter().map(|kind| kind.file()).chain([ANSWERS_FILE]) {
            let _ = std::fs::remove_file(folder.file(file));
        }
        folder.write_answers(&record.answers)?;
        for kind in KINDS {
            kind.write(&scenario.workloads(), histories, folder)?;
        }
        *has_written_histories = true;
    }
    // The judge will meet the same panic, and report it. The record is kept for a build that is mended.
    let phases = scenario::panics::catch(|| judge::phases(brief, record)).unwrap_or_default();
    let mut timeline = Timeline {
        phases,
        faults: record.windows.clone(),
        samples: Vec::new(),
        final_reads_from: record.final_reads_from,
        halt: record.halt.clone(),
    };
    write_timeline(scenario, folder, record, &mut timeline, &[])?;
    let facts = Facts {
        format: FORMAT,
        entries: entries(record, histories).map(|(file, count)| (file.to_owned(), count)).collect(),
        unfinished: None,
        observed: Some(&*record),
    };
    facts.write(folder, manifest)?;
    Ok(timeline)
}

/// Writes a timeline, which has no samples, with those of the record. The costs are known only after the verdict.
pub(crate) fn write_timeline(
    scenario: &Scenario,
    folder: &RunFolder,
    record: &mut RunRecord,
    timeline: &mut Timeline,
    costs: &[FaultCost],
) -> Result<(), RecordError> {
    std::mem::swap(&mut timeline.samples, &mut record.samples);
    let written = folder.write_timeline_with(
        timeline,
        &record.effects(&scenario.brief(record)),
        costs,
        &record.episodes,
    );
    std::mem::swap(&mut timeline.samples, &mut record.samples);
    written
}

/// Masks the known secrets in what stores and client programs have answered. The whole file cannot be searched for them: a password may
/// be a word of its format.
fn mask_errors(record: &mut RunRecord) {
    let breaks = record.client_breaks.iter_mut().map(|one| &mut one.what);
    let shards = record.shard_waits.iter_mut().map(|wait| &mut wait.error);
    let probes = record.probes.miss.iter_mut().chain(&mut record.probes.slowest);
    let probes = probes.map(|miss| &mut miss.why);
    let evidence = record.windows.iter_mut().flat_map(|window| &mut window.evidence);
    for text in breaks.chain(shards).chain(probes).chain(evidence.map(|one| &mut one.what)) {
        *text = mask_known(text);
    }
    record.errors.mask();
}

fn entries(record: &RunRecord, histories: &Histories) -> impl Iterator<Item = (&'static str, usize)> {
    let own = [
        (HISTORY_FILE, record.events.len()),
        (OBSERVATIONS_FILE, record.observations.len()),
        (ANSWERS_FILE, record.answers.len()),
        (TIMELINE_FILE, record.windows.len() + record.samples.len()),
    ];
    let of_workloads = KINDS.iter().map(|kind| (kind.file(), kind.lines(histories)));
    own.into_iter().chain(of_workloads)
}
