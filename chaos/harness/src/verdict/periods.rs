//! The times of findings that no proof has, for the timeline of the page.

use std::collections::BTreeMap;

use checker::history::History;
use record::{AnomalyKind, CheckName, CheckStatus, Nanos};
use reports::internal::{FindingPeriods, PeriodKind};

use super::{Judgement, RunRecord, liveness, with_timeline};
use crate::scenario::Scenario;

/// Lost writes that were acknowledged at most this far apart belong to one period.
const LOSS_GAP_MAX: Nanos = 500_000_000;

/// The periods of the checks that have failed.
pub(crate) fn finding_periods(
    scenario: &Scenario,
    record: &mut RunRecord,
    judgement: &Judgement,
) -> FindingPeriods {
    let mut periods = FindingPeriods::default();
    let (checks, is_whole) = (&judgement.verdict.checks, record.incomplete.is_none());
    let overdue = if is_whole && checks.iter().any(|check| check.status == CheckStatus::Liveness) {
        with_timeline(scenario, record, liveness::overdue_periods)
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
                let times = acknowledgements_of_lost_writes(record, judgement).unwrap_or_default();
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
                add(
                    PeriodKind::AfterLoad,
                    record.load.ended,
                    last.unwrap_or(0).max(record.load.ended),
                );
            }
            _ => {}
        }
    }
    periods
}

/// When the writes were acknowledged that the verdict counts as lost, in ascending order.
fn acknowledgements_of_lost_writes(record: &RunRecord, judgement: &Judgement) -> Option<Vec<Nanos>> {
    let loss = judgement
        .anomalies
        .iter()
        .find(|anomaly| anomaly.kind == AnomalyKind::LostWrites)?;
    let history = History::new(&record.events).ok()?;
    let lost = checker::lost_writes(&history, record.final_reads_from?).lost;
    let times = lost
        .iter()
        .filter_map(|proof| Some(proof.operations.first()?.1.as_ref()?.time));
    let mut times: Vec<Nanos> = times.collect();
    times.sort_unstable();
    // The verdict counts fewer if it doubts some answers, and it does not say which.
    (times.len() as u64 == loss.count).then_some(times)
}
