//! The results of a run. They are written to its run folder, and shown from memory.

use std::path::PathBuf;

use judge::facts::RunErrors;
use judge::{CheckOptions, Judgement, RunRecord};
use nodes::node::assertions;
use record::cost::FaultCost;
use record::{
    Anomaly, Halt, HistoryDigest, Manifest, Outcome, REPORT_FILE, RecordError, RunFolder, Verdict,
    with_causes,
};
use reports::detail::Detail;
use reports::{JudgedRun, with_evidence, write_timed_logs};
use scenario::fault::PlannedFault;
use scenario::panics;

use super::failure::Failure;
use super::{NODES, Run, RunEvent};
use crate::exploration::Exploration;
use crate::folder::{Observed, Unfinished, or_warn, write_record, write_timeline};

/// A run that has its verdict.
pub struct Finished {
    pub folder: RunFolder,
    /// The contents of the run folder, always with a manifest and a verdict.
    pub run: record::Run,
    anomalies: Vec<Anomaly>,
    costs: Vec<FaultCost>,
    /// The episodes that ran. Their steps refer to the faults of the timeline.
    pub episodes: record::Episodes,
    pub exploration: Exploration,
    /// Whether other clusters of the same command have run on this machine meanwhile.
    pub had_company: bool,
    /// All planned faults, including the ones drawn from the seed.
    pub plan: Vec<PlannedFault>,
    /// The path of the report, unless it could not be written.
    pub report: Option<PathBuf>,
}

impl Finished {
    /// Writes the record of an engine, has it judged, and writes the results.
    pub(super) fn judge(
        run: &Run<'_>,
        mut manifest: Manifest,
        ended: Result<Observed, Failure>,
    ) -> Result<Finished, RecordError> {
        let (folder, had_company) = (run.folder, run.had_company());
        let mut costs = Vec::new();
        let mut results = record::Run { folder: folder.name(), ..record::Run::default() };
        let (judgement, observed) = match ended {
            Ok(mut observed) => {
                (run.on_event)(RunEvent::Judging);
                complete(&mut observed.record, run, &manifest);
                let written = write_record(run.scenario, folder, &mut manifest, &mut observed);
                let judged = panics::catch(|| {
                    let Observed { record, histories, .. } = &mut observed;
                    run.scenario.judge(record, histories, &CheckOptions::default())
                });
                let judgement = judged.unwrap_or_else(|panic| {
                    let (interrupted, error) = (false, panic.to_string());
                    Unfinished { interrupted, has_panicked: true, error }.judgement()
                });
                if let Some(timeline) = unless_found(run, &judgement, written)? {
                    costs =
                        write_measurements(run, &mut observed, results.timeline.insert(timeline), &judgement);
                }
                (judgement, Some(observed))
            }
            Err(failure) => {
                let unfinished = write_unfinished(folder, &mut manifest, &failure)?;
                (unfinished.judgement(), None)
            }
        };
        let written = folder.write_verdict_with(&judgement.verdict, &judgement.anomalies);
        unless_found(run, &judgement, written)?;
        let Judgement { verdict, anomalies } = judgement;
        let mut exploration = Exploration::default();
        let record = observed.map(|Observed { record, file_operations, crash_points, .. }| {
            exploration = Exploration::of(run.scenario, &manifest.nodes, &record, &verdict);
            if !run.scenario.episodes.is_empty() {
                (exploration.file_operations, exploration.crash_points) = (file_operations, crash_points);
                let nodes = manifest.nodes.iter().map(|node| folder.path().join(NODES).join(&node.id));
                exploration.assertions = assertions::reached(nodes);
            }
            record
        });
        (results.manifest, results.verdict) = (Some(manifest), Some(verdict));
        let episodes = record.as_ref().map(|record| record.episodes.clone()).unwrap_or_default();
        let detail = add_observed(&mut results, folder, record);
        let mut finished = Finished {
            folder: folder.clone(),
            run: results,
            anomalies,
            costs,
            episodes,
            exploration,
            had_company,
            plan: run.scenario.expand(),
            report: None,
        };
        // A failure to write the report does not change the verdict.
        if finished.verdict().outcome >= Outcome::Liveness {
            or_warn(write_timed_logs(folder));
        }
        let page = with_evidence(finished.judged(), folder).page_at(&detail, &folder.file(REPORT_FILE));
        match folder.write_file(REPORT_FILE, page.as_bytes()) {
            Ok(path) => finished.report = Some(path),
            Err(error) => tracing::error!("cannot write the report: {}", with_causes(&error)),
        }
        Ok(finished)
    }

    pub fn verdict(&self) -> &Verdict {
        self.run.verdict.as_ref().expect("a finished run has a verdict")
    }

    pub fn manifest(&self) -> &Manifest {
        self.run.manifest.as_ref().expect("a finished run has a manifest")
    }

    /// The violation that stopped the run early.
    pub fn halt(&self) -> Option<&Halt> {
        self.run.timeline.as_ref()?.halt.as_ref()
    }

    /// The run for summaries and pages.
    pub fn judged(&self) -> JudgedRun<'_> {
        let judged = JudgedRun::new(&self.run, self.anomalies.clone()).with_episodes(self.episodes.clone());
        reports::with_costs(judged.in_folder(self.folder.path()), self.costs.clone())
    }
}

/// Adds to a record what only the runner knows.
fn complete(record: &mut RunRecord, run: &Run<'_>, manifest: &Manifest) {
    record.nodes = manifest.nodes.iter().map(|node| node.id.clone()).collect();
    record.is_external = manifest.is_external();
    record.had_company = run.had_company();
}

fn write_unfinished(
    folder: &RunFolder,
    manifest: &mut Manifest,
    failure: &Failure,
) -> Result<Unfinished, RecordError> {
    manifest.partial = failure.is_interrupt();
    let unfinished = Unfinished {
        interrupted: manifest.partial,
        has_panicked: panics::first().is_some(),
        error: edges::secrets::mask_known(&with_causes(failure)),
    };
    unfinished.write(folder, manifest).map(|()| unfinished)
}

/// Writes the record and the verdict with the errors so far, for the case that this process does not live to see the end of the cleanup.
/// [`Finished::judge`] replaces both, and reports whatever fails here.
pub(super) async fn save_early(
    run: &Run<'_>,
    manifest: &Manifest,
    ended: &mut Result<Observed, Failure>,
    errors: RunErrors,
) {
    let (folder, mut manifest) = (run.folder.clone(), manifest.clone());
    let kept = match ended {
        Ok(observed) => observed,
        Err(failure) => {
            let unfinished = write_unfinished(&folder, &mut manifest, failure);
            let _ = unfinished
                .and_then(|unfinished| folder.write_verdict_with(&unfinished.judgement().verdict, &[]));
            return;
        }
    };
    let scenario = run.with_measured_time().scenario.clone();
    let mut observed = std::mem::take(kept);
    (observed.record.errors, observed.record.panic) = (errors, panics::first());
    complete(&mut observed.record, run, &manifest);
    // On another thread, because the agents on other hosts leave if this one falls silent.
    let saved = tokio::task::spawn_blocking(move || {
        let _ = panics::catch(|| {
            write_record(&scenario, &folder, &mut manifest, &mut observed)?;
            let Judgement { verdict, anomalies } =
                scenario.judge(&mut observed.record, &observed.histories, &CheckOptions::default());
            folder.write_verdict_with(&verdict, &anomalies)
        });
        observed
    });
    *kept = saved.await.expect("its panics are caught");
}

/// Fails if a part of the record could not be written, unless that would hide a finding. A full disk may explain why nodes on it have
/// failed, but not an anomaly in a history, nor anything that an external cluster did.
fn unless_found<T>(
    run: &Run<'_>,
    judgement: &Judgement,
    written: Result<T, RecordError>,
) -> Result<Option<T>, RecordError> {
    let is_independent = run.is_external() || judgement.anomalies.iter().any(|anomaly| !anomaly.allowed);
    match written {
        Err(error) if is_independent && judgement.verdict.outcome >= Outcome::Liveness => {
            tracing::error!("the record is incomplete: {}", with_causes(&error));
            Ok(None)
        }
        written => written.map(Some),
    }
}

/// Records the times of the findings and the costs of the faults, and returns the latter. The verdict stands without them.
fn write_measurements(
    run: &Run<'_>,
    Observed { record, histories, .. }: &mut Observed,
    timeline: &mut record::Timeline,
    judgement: &Judgement,
) -> Vec<FaultCost> {
    let (brief, workloads) = (run.scenario.brief(record), run.scenario.workloads_with(histories));
    let periods = panics::catch(|| judge::finding_periods(&brief, record, &workloads, judgement));
    if let Ok(Err(error)) = periods.map(|periods| periods.write(run.folder)) {
        tracing::warn!("cannot record the times of the findings: {}", with_causes(&error));
    }
    let costs = panics::catch(|| judge::fault_costs(&brief, record, judgement)).unwrap_or_default();
    if !costs.is_empty()
        && let Err(error) = write_timeline(run.scenario, run.folder, record, timeline, &costs)
    {
        tracing::warn!("cannot record the costs of the faults: {}", with_causes(&error));
    }
    costs
}

/// Adds the samples, the load, the messages and the resource usage to the results, and returns the details for their page.
fn add_observed(results: &mut record::Run, folder: &RunFolder, record: Option<RunRecord>) -> Detail {
    results.resources = or_warn(folder.read_resources()).flatten();
    let Some(record) = record else {
        // If the run failed during its load, only its files have what happened until then. The details say if they are unreadable.
        let history = folder.history_reader().ok().flatten();
        results.history = history.and_then(|reader| HistoryDigest::of(reader).ok());
        return Detail::read(folder, results);
    };
    results.load = record.load_statistics().cloned();
    results.messages = record.messages;
    if let Some(timeline) = &mut results.timeline {
        timeline.samples = record.samples;
    }
    let detail = Detail::of_history(results, record.latencies.as_ref(), &record.events);
    if results.load.is_none() {
        results.history = Some(record::history_digest(record.events, results.timeline.as_ref()));
    }
    detail
}
