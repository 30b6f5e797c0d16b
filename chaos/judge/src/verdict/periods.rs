//! The times of findings that no proof has, for the timeline of the page.

use std::collections::BTreeMap;

use analysis::cost::LOSS_GAP_MAX;
use checker::history::History;
use record::periods::{FindingPeriods, PeriodKind};
use record::{AnomalyKind, CheckName, CheckStatus, Event};

use super::{Judgement, Run, RunRecord, Workloads, liveness, with_timeline};
use crate::brief::Brief;

/// The periods of the checks that have failed.
pub fn finding_periods(
    brief: &Brief,
    record: &mut RunRecord,
    workloads: &dyn Workloads,
    judgement: &Judgement,
) -> FindingPeriods {
    let mut periods = FindingPeriods::default();
    let (checks, is_whole) = (&judgement.verdict.checks, record.incomplete.is_none());
    let overdue = if is_whole && checks.iter().any(|check| check.status == CheckStatus::Liveness) {
        with_timeline(brief, record, |run| liveness::overdue_periods(Run { workloads, ..run }))
    } else {
        BTreeMap::new()
    };
    for check in checks {
        let mut add = |kind, from, until| periods.add(&check.name, kind, from, until);
        if check.status == CheckStatus::Liveness
            && let Some(period) = overdue.get(&check.name)
        {
            add(PeriodKind::Overdue, period.from, period.until);
            continue;
        }
        match (CheckName::parse(&check.name), check.status) {
            (_, CheckStatus::Pass | CheckStatus::Skipped | CheckStatus::Inconclusive) => {}
            (Some(CheckName::LostWrites), _) => {
                let lost = lost_writes(record, judgement).unwrap_or_default();
                let times = Vec::from_iter(lost.iter().map(|(_, acknowledged)| acknowledged.time));
                for burst in times.chunk_by(|one, next| next - one <= LOSS_GAP_MAX) {
                    add(PeriodKind::LostWrites, burst[0], burst[burst.len() - 1]);
                }
            }
            // The other checks of an incomplete record are copied, so their times are unknown.
            _ if !is_whole => {}
            (Some(CheckName::NoCrashes), _) => {
                for crash in record.errors.crashes() {
                    add(PeriodKind::Noticed, crash.at, crash.at);
                }
                for wait in record.errors.waits_for_starts() {
                    add(PeriodKind::Overdue, wait.start, wait.end);
                }
            }
            (Some(CheckName::ServesAgain), CheckStatus::Violation) => {
                if let Some(miss) = &record.probes.miss {
                    add(PeriodKind::Noticed, miss.period.until, miss.period.until);
                }
            }
            (Some(CheckName::Converges | CheckName::ServesAgain), _) => {
                let last_event = record.events.last().map(|event| event.time);
                let last = last_event.max(record.samples.last().map(|sample| sample.time));
                add(PeriodKind::AfterLoad, record.load.ended, last.unwrap_or(0).max(record.load.ended));
            }
            _ => {}
        }
    }
    periods
}

/// Both events of each write that the verdict counts as lost, in order of acknowledgement; `None` if it does not say which these are.
pub(super) fn lost_writes(record: &RunRecord, judgement: &Judgement) -> Option<Vec<(Event, Event)>> {
    let mut checks = judgement.verdict.checks.iter();
    if checks.find(|check| check.name == CheckName::LostWrites)?.status == CheckStatus::Pass {
        return Some(Vec::new());
    }
    let mut anomalies = judgement.anomalies.iter();
    let loss = anomalies.find(|anomaly| anomaly.kind == AnomalyKind::LostWrites)?;
    let history = History::new(&record.events).ok()?;
    let proofs = checker::lost_writes(&history, record.final_reads_from?).lost;
    let writes = proofs.into_iter().filter_map(|proof| proof.operations.into_iter().next());
    let mut lost = Vec::from_iter(writes.filter_map(|(invoke, end)| Some((invoke, end?))));
    lost.sort_by_key(|(_, acknowledged)| acknowledged.time);
    // The verdict counts fewer if it doubts some answers, and it does not say which.
    (lost.len() as u64 == loss.count).then_some(lost)
}
