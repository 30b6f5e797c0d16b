//! Reads the record in a run folder.

use std::io::ErrorKind;
use std::path::PathBuf;

use analysis::history::FIRST_STRONG_READER;
use analysis::timeline::Demands;
use checker::history::LoadError;
use checker::history::read::locate;
use judge::{CheckOptions, Incomplete, Judgement, RunRecord};
use record::answers::ANSWERS_FILE;
use record::cost::FaultCost;
use record::periods::FindingPeriods;
use record::{
    CheckName, CheckStatus, Event, EvidenceLevel, HISTORY_FILE, Manifest, OBSERVATIONS_FILE, Outcome,
    RecordError, RunFolder, TIMELINE_FILE,
};
use scenario::fault::{PlannedFault, RandomKind};
use scenario::syntax::{Span, Within};
use scenario::workloads::{Histories, KINDS};
use scenario::{NamedChecks, Scenario, ScenarioError};
use serde::Deserialize;

use super::{FACTS_FILE, FORMAT, Facts, Unfinished, entries};

/// Why a run folder cannot be judged.
#[derive(Debug, thiserror::Error)]
pub enum FolderError {
    #[error(transparent)]
    Record(#[from] RecordError),
    #[error(transparent)]
    History(#[from] LoadError),
    #[error(transparent)]
    Scenario(#[from] ScenarioError),
    #[error("{} has format {found}, and this version reads only format {FORMAT}; use a newer `chaos`", path.display())]
    Format { path: PathBuf, found: u32 },
    #[error(
        "{} lacks the facts for another deadline: it is from an earlier release, or incomplete; repeat the run with that deadline",
        .0.display()
    )]
    NoFacts(PathBuf),
    #[error("to judge a run by another `{0}`, give it a duration above zero, such as 5s")]
    Deadline(CheckName),
}

/// What a run is to be held to, instead of what its folder says.
#[derive(Debug, Clone, Copy, Default)]
pub struct Terms {
    pub is_strict: bool,
    pub evidence: Option<EvidenceLevel>,
    pub recovers_within: Option<Span>,
    pub converges: Option<Span>,
}

impl Terms {
    /// The demands of a run with this manifest, on these terms.
    pub fn demands(self, manifest: Option<&Manifest>) -> Demands {
        let recorded = manifest.map(Demands::recorded).unwrap_or_default();
        let level = self.evidence.unwrap_or(recorded.evidence());
        recorded.or_strict(self.is_strict).with_evidence(level)
    }

    pub fn has_deadline(self) -> bool {
        self.recovers_within.or(self.converges).is_some()
    }
}

/// A run as its folder has it.
pub struct SavedRun {
    pub scenario: Scenario,
    pub record: RunRecord,
    pub histories: Histories,
    unfinished: Option<Unfinished>,
}

impl SavedRun {
    pub fn read(folder: &RunFolder, terms: Terms) -> Result<SavedRun, FolderError> {
        let facts = match read_facts(folder) {
            Err(FolderError::Record(error)) if is_truncated(&error) => None,
            facts => facts?,
        };
        let (mut scenario, named) = Scenario::of_run(folder)?;
        let manifest = folder.read_manifest()?;
        let has_lost_facts = facts.is_none() && folder.file(FACTS_FILE).exists();
        let mut demands = terms.demands(manifest.as_ref());
        // Earlier releases wrote every default into the scenario, so a check that it names is no demand there.
        if facts.is_some() {
            demands = demands.naming(&scenario.demands);
        }
        scenario = scenario.demanding(demands).with_demanded_checks();
        let (expected, unfinished, observed) =
            facts.map(|facts| (facts.entries, facts.unfinished, facts.observed)).unwrap_or_default();
        let has_facts = observed.is_some();
        let mut record = observed.unwrap_or_else(|| from_manifest(&scenario, manifest.as_ref()));
        let mut histories = Histories::default();
        let mut cut_files = read_other_files(folder, &scenario, &mut record, &mut histories)?;
        let short = entries(&record, &histories)
            .filter(|(file, found)| expected.get(*file).is_some_and(|count| found < count));
        cut_files.extend(short.map(|(file, _)| file));
        cut_files.extend((has_facts && record.windows.len() != record.plan.len()).then_some(TIMELINE_FILE));
        cut_files.extend(has_lost_facts.then_some(FACTS_FILE));
        cut_files.sort_unstable();
        cut_files.dedup();
        if has_facts && cut_files.is_empty() {
            set_deadlines(&mut scenario, &record, &named, terms)?;
        } else if terms.has_deadline() {
            return Err(FolderError::NoFacts(folder.origin().to_owned()));
        } else {
            // A run writes these once its histories are complete.
            let has_ended = [ANSWERS_FILE, TIMELINE_FILE].iter().any(|file| folder.file(file).exists());
            let has_open_end = !has_ended || cut_files.contains(&HISTORY_FILE);
            if has_open_end {
                drop_reads_beyond_the_load(&mut record.events);
            }
            record.incomplete = Some(Incomplete {
                effects: if record.windows.is_empty() { Vec::new() } else { folder.read_effects()? },
                unfounded: unfounded(&record, &histories, &cut_files, has_open_end),
                cut_files,
                ..Incomplete::of(folder)?
            });
        }
        Ok(SavedRun { scenario, record, histories, unfinished })
    }

    pub fn judge(&mut self, options: &CheckOptions) -> Judgement {
        let judgement = self.scenario.judge(&mut self.record, &self.histories, options);
        match &self.unfinished {
            // The error of a run hides no violation in the part of the history that it has written. A panic may have caused one.
            Some(unfinished)
                if unfinished.has_panicked || judgement.verdict.outcome != Outcome::Violation =>
            {
                unfinished.judgement()
            }
            _ => judgement,
        }
    }

    pub fn finding_periods(&mut self, judgement: &Judgement) -> FindingPeriods {
        let (brief, workloads) =
            (self.scenario.brief(&self.record), self.scenario.workloads_with(&self.histories));
        judge::finding_periods(&brief, &mut self.record, &workloads, judgement)
    }

    pub fn fault_costs(&mut self, judgement: &Judgement) -> Vec<FaultCost> {
        judge::fault_costs(&self.scenario.brief(&self.record), &mut self.record, judgement)
    }
}

fn is_truncated(error: &RecordError) -> bool {
    matches!(error, RecordError::Malformed { source, .. } if source.is_eof())
}

fn read_facts(folder: &RunFolder) -> Result<Option<Facts<RunRecord>>, FolderError> {
    #[derive(Deserialize)]
    struct Header {
        format: u32,
    }
    /// The part of a record that takes the kinds of faults to read.
    #[derive(Deserialize)]
    struct Planned {
        plan: Vec<PlannedFault>,
    }
    let path = folder.file(FACTS_FILE);
    let text = match edges::input::read_document(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        text => text.map_err(record::io_error("read", &path))?,
    };
    let malformed = |source| RecordError::Malformed { path: path.clone(), source };
    match serde_json::from_slice::<Header>(&text).map_err(malformed)?.format {
        FORMAT => {
            let mut facts: Facts<RunRecord> = serde_json::from_slice(&text).map_err(malformed)?;
            let planned: Facts<Planned> = serde_json::from_slice(&text).map_err(malformed)?;
            if let Some((record, planned)) = facts.observed.as_mut().zip(planned.observed) {
                record.plan = planned.plan.into_iter().map(PlannedFault::recorded).collect();
            }
            Ok(Some(facts))
        }
        found => Err(FolderError::Format { path, found }),
    }
}

/// The few facts of a folder without `facts.json`.
fn from_manifest(scenario: &Scenario, manifest: Option<&Manifest>) -> RunRecord {
    let mut record = RunRecord { settings_in_force: scenario.given_settings(&[]), ..RunRecord::default() };
    if let Some(manifest) = manifest {
        if let Ok(in_force) = Deserialize::deserialize(&manifest.configuration["cluster"]["in_force"]) {
            record.settings_in_force = in_force;
        }
        record.nodes = manifest.nodes.iter().map(|node| node.id.clone()).collect();
        // A run that was killed has recorded no duration.
        let planned = scenario.duration.0.as_nanos() as u64;
        record.load.ended = if manifest.duration == 0 { planned } else { manifest.duration };
        record.interrupted = manifest.partial;
    }
    record
}

/// Adds the histories and the timeline to a record. Returns the files that are missing or truncated.
fn read_other_files(
    folder: &RunFolder,
    scenario: &Scenario,
    record: &mut RunRecord,
    histories: &mut Histories,
) -> Result<Vec<&'static str>, FolderError> {
    let (mut events, is_cut) = read_events(folder)?;
    // Clients append to the history concurrently.
    events.sort_by_key(|event| event.time);
    record.events = events;
    record.observations = folder.read_observations()?.map(|lines| lines.events).unwrap_or_default();
    record.answers = folder.read_answers()?;
    let timeline = match folder.read_timeline() {
        Err(RecordError::Malformed { .. }) => None,
        timeline => Some((timeline?.unwrap_or_default(), folder.read_episodes()?)),
    };
    let mut cut = Vec::from_iter(timeline.is_none().then_some(TIMELINE_FILE));
    cut.extend(is_cut.then_some(HISTORY_FILE));
    for kind in scenario.workload.beside().kinds() {
        cut.extend(kind.read(histories, folder)?.then_some(kind.file()));
    }
    let (timeline, episodes) = timeline.unwrap_or_default();
    (record.windows, record.samples) = (timeline.faults, timeline.samples);
    (record.final_reads_from, record.halt) = (timeline.final_reads_from, timeline.halt);
    record.episodes = episodes;
    Ok(cut)
}

/// The events of the history, which the user may have compressed, and whether it is missing or truncated.
fn read_events(folder: &RunFolder) -> Result<(Vec<Event>, bool), FolderError> {
    if let Some(lines) = folder.read_history()? {
        return Ok((lines.events, lines.torn.is_some()));
    }
    let Some(path) = locate(folder.path()).ok().filter(|path| path.is_file()) else {
        return Ok((Vec::new(), true));
    };
    let (history, summary) = checker::history::load(&path, None, |_, _| {})?;
    let operations = (0..history.operations().len()).map(|number| history.both_ends(number));
    let events = operations.flat_map(|(invocation, completion)| [invocation].into_iter().chain(completion));
    Ok((events.collect(), summary.cut_short.is_some()))
}

/// The load is recorded in batches, and strong reads at once. So the last of those may have seen writes that the history lacks.
fn drop_reads_beyond_the_load(events: &mut Vec<Event>) {
    let last_of_load = events.iter().rfind(|event| event.process < FIRST_STRONG_READER);
    let end = last_of_load.map_or(0, |event| event.time);
    events.retain(|event| event.time <= end);
}

/// The checks of histories that an incomplete record does not decide. If it `has_open_end`, its files end at different times.
fn unfounded(
    record: &RunRecord,
    histories: &Histories,
    cut_files: &[&str],
    has_open_end: bool,
) -> Vec<(CheckName, CheckStatus)> {
    // That needs the counts of the clients.
    let mut checks = vec![CheckName::Integrity];
    let is_cut = |file| cut_files.contains(&file) || cut_files.contains(&TIMELINE_FILE);
    // These compare one file with another, so a missing line would look like a wrong answer.
    if has_open_end || [OBSERVATIONS_FILE, ANSWERS_FILE].into_iter().any(is_cut) {
        checks.extend([
            CheckName::Watches,
            CheckName::Scans,
            CheckName::ExactlyOnce,
            CheckName::OperatorAnswers,
        ]);
    }
    let mut checks = Vec::from_iter(checks.into_iter().map(|name| (name, CheckStatus::Violation)));
    // Only the plan says how wrong a clock was.
    let has_skews = record.windows.iter().any(|window| window.kind == RandomKind::Clock.name());
    for kind in KINDS {
        let lacks_all = kind.lines(histories) == 0 || cut_files.contains(&TIMELINE_FILE);
        let names = kind.info().checks.iter().copied();
        checks.extend(
            names.filter(|(name, _)| lacks_all || kind.needs_facts(*name, is_cut(kind.file()), has_skews)),
        );
    }
    checks
}

/// Gives the scenario the deadlines of the terms, or else those that its file names, or else those of the run.
fn set_deadlines(
    scenario: &mut Scenario,
    record: &RunRecord,
    named: &NamedChecks,
    terms: Terms,
) -> Result<(), FolderError> {
    let Some(own) = record.written else {
        return Ok(());
    };
    let choose = |name, given: Option<Span>, named: Option<Within>, own: Within| {
        let asked = given.map(Within::By).or(named).unwrap_or(own);
        // Only a run can measure a deadline.
        let is_invalid = asked.is_measured() || asked.deadline().is_some_and(|limit| limit.is_zero());
        if asked != own && is_invalid { Err(FolderError::Deadline(name)) } else { Ok(asked) }
    };
    let checks = &mut scenario.checks;
    checks.recovers_within =
        choose(CheckName::RecoversWithin, terms.recovers_within, named.recovers_within, own.recovers_within)?;
    checks.converges = choose(CheckName::Converges, terms.converges, named.converges, own.converges)?;
    Ok(())
}
