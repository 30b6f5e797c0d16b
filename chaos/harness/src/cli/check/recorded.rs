//! Checks the histories of a run again, with the excuses and the demands in its record.

use checker::Options;
use checker::history::History;
use record::effects::FaultEffect;
use record::transaction::{Isolation, TRANSACTIONS_FILE};
use record::{AnomalyKind, CheckName, CheckStatus, Manifest, RecordError, RunFolder, Timeline};

use crate::analysis::history::{CheckContext, Events, Judged, is_violation};
use crate::scenario::Scenario;
use crate::transactions::Transaction;
use crate::verdict::transactions::{self, RunFacts};
use crate::verdict::{Agreement, Answers, judge_history, recorded_settings, replicas};

pub(super) struct RecordedRun<'a> {
    pub(super) scenario: &'a Scenario,
    pub(super) folder: Option<&'a RunFolder>,
    pub(super) manifest: Option<&'a Manifest>,
    pub(super) timeline: &'a Timeline,
    pub(super) effects: &'a [FaultEffect],
    pub(super) answers: Answers<'a>,
}

impl RecordedRun<'_> {
    /// Checks the history, and holds the transactions of the run to `model` if one is given.
    pub(super) fn judge(
        &self,
        history: &History,
        options: &Options,
        model: Option<Isolation>,
    ) -> Result<Judged, RecordError> {
        let RecordedRun {
            scenario,
            timeline,
            manifest,
            ..
        } = *self;
        let guarantees = &scenario.guarantees(&recorded_settings(scenario, manifest));
        let nodes = manifest.iter().flat_map(|manifest| &manifest.nodes);
        let nodes: Vec<String> = nodes.map(|node| node.id.clone()).collect();
        let context = CheckContext {
            guarantees,
            demands: &scenario.demands,
            events: Events {
                faults: &timeline.faults,
                effects: self.effects,
                samples: &timeline.samples,
                replicas: &replicas(&nodes, guarantees, &timeline.samples),
            },
        };
        let mut judged = judge_history(scenario, history, options, context).judged;
        let observed = self.answers.check(scenario, history, context, &judged.checks);
        judged.checks.extend(observed);
        // A run that was killed has no timeline, so the causes are unknown.
        if timeline.samples.is_empty()
            && context
                .demands
                .tighten(guarantees)
                .needs_causes(scenario.cuts_power())
        {
            judged.anomalies.clear();
            for check in judged.checks.iter_mut().filter(|check| is_violation(check)) {
                check.status = CheckStatus::Inconclusive;
                check.detail = format!(
                    "without a timeline, it is unknown whether the manual allows this: {}",
                    check.detail
                );
            }
        }
        let Some(folder) = self.folder else {
            return Ok(judged);
        };
        if let Some(divergence) = recorded_divergence(folder) {
            let divergence = divergence.limited_to(scenario.demands.evidence());
            divergence.judge(context, &mut judged.checks, &mut judged.anomalies);
        }
        let transactions = folder.read_transactions()?;
        if scenario.workload.transactions.is_some()
            && transactions.as_ref().is_none_or(|lines| lines.torn.is_some())
        {
            let detail = format!("{TRANSACTIONS_FILE} is missing or truncated");
            judged
                .checks
                .push(CheckName::Complete.check(CheckStatus::Inconclusive, detail));
        }
        if let Some(lines) = transactions {
            let is_cut_short = timeline.halt.is_some() || manifest.is_some_and(|manifest| manifest.partial);
            let recorded = folder
                .read_verdict()?
                .map(|verdict| verdict.checks)
                .unwrap_or_default();
            let run = RunFacts {
                model,
                ..RunFacts::new(is_cut_short, &recorded)
            };
            let all = Transaction::all(lines.events);
            transactions::judge(
                scenario,
                &all,
                run,
                context,
                &mut judged.checks,
                &mut judged.anomalies,
            );
        }
        Ok(judged)
    }
}

/// The nodes that have kept different data, if the manual of their store allows that.
fn recorded_divergence(folder: &RunFolder) -> Option<Agreement> {
    let mut anomalies = folder.read_anomalies().ok()?.into_iter();
    let anomaly = anomalies.find(|anomaly| anomaly.kind == AnomalyKind::Divergence)?;
    let mut checks = folder.read_verdict().ok()??.checks.into_iter();
    Some(Agreement {
        check: checks.find(|check| check.name == CheckName::Converges)?,
        differing: Some((anomaly.count, anomaly.of)),
    })
}
