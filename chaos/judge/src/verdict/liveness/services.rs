//! The check `serves_again`: after the load, the store takes a write, and each node gives each service when the suite asks for it.

use std::time::Duration;

use analysis::seconds;
use analysis::timeline::Needs;
use record::{Check, CheckName, CheckStatus, Found};

use super::{Facts, TimedCheck};
use crate::brief::Brief;
use crate::facts::{Miss, NodeService};
use crate::verdict::wait::not_awaited;
use crate::verdict::{Run, RunRecord};

/// What the reads at each node, the last write and the probes have shown, if the run got that far.
pub(in crate::verdict) fn check(run: Run<'_>) -> Option<Check> {
    let (record, probes) = (run.record, &run.record.probes);
    let (unread, _) = record.node_reads.judge(run.brief, record);
    let final_reads = unread.filter(|_| !record.ended_for_missing_key).or_else(|| final_write(run));
    let missed = miss(run.brief, record).and_then(|miss| Some(judge(&Facts::new(run)?, &miss).check));
    let has_failed = final_reads.as_ref().is_some_and(|check| check.status == CheckStatus::Liveness);
    if let Some(missed) = missed.filter(|missed| missed.status != CheckStatus::Inconclusive || !has_failed) {
        return Some(missed);
    }
    let mut check = final_reads?;
    if check.status != CheckStatus::Pass {
        return Some(check);
    }
    check.detail = [vec![check.detail], probes.statements()].concat().join("; ");
    Some(if probes.last_round.is_none() && probes.last_round_from.is_some() {
        check.in_doubt("the run ended before each node had shown its services")
    } else if probes.has_skipped_all() {
        check.in_doubt("no node could be asked for its services")
    } else {
        check
    })
}

/// The probe that has missed its deadline, or that the run has given up.
pub(super) fn miss(brief: &Brief, record: &RunRecord) -> Option<Miss> {
    let probes = &record.probes;
    let limit_of = |brief: &Brief| record.recovery_limit(brief).max(record.convergence_limit(brief));
    if record.with_own_deadlines(brief).is_none_or(|ran| limit_of(&ran) == limit_of(brief)) {
        return probes.miss.clone();
    }
    let limit = record::nanos::to_nanos(limit_of(brief)?);
    let late = probes.slowest.as_ref().filter(|slowest| slowest.period.length() > limit);
    Some(Miss { limit, ..probes.miss.as_ref().or(late)?.clone() })
}

/// What the write after the load has shown, if there was one.
fn final_write(run: Run<'_>) -> Option<Check> {
    let (name, brief, record) = (CheckName::ServesAgain, run.brief, run.record);
    if record.final_write()? {
        return Some(name.check(CheckStatus::Pass, "a write after the run was acknowledged".to_owned()));
    }
    let since = run.context.timeline.last_healing().max(run.writes.acked.last().map(|write| write.acked));
    let ended = record.events.last().map_or(0, |last| last.time);
    let waited = Duration::from_nanos(ended.saturating_sub(since.unwrap_or(0)));
    let own_limit = record.with_own_deadlines(brief).map(|ran| record.recovery_limit(&ran));
    let is_longer = |limit: &Duration| *limit > waited && own_limit.is_some_and(|own| Some(*limit) > own);
    let doubt = record.recovery_limit(brief).filter(is_longer).map(not_awaited);
    let what = "the write after the run was not acknowledged";
    let error = super::last_error::of_last_writes(&record.events);
    let detail = format!("{what}, although all faults were over{error}");
    let missed = name.check(CheckStatus::Liveness, detail).with(Found::new(what));
    Some(TimedCheck::from(missed).unless(doubt.as_deref()).check)
}

/// The result for a service that a node has not given.
pub(super) fn judge(facts: &Facts<'_>, miss: &Miss) -> TimedCheck {
    let (name, timeline) = (CheckName::ServesAgain, facts.timeline);
    let damaged = timeline.replicas.iter().find(|node| timeline.damage.covers(node, miss.period.until));
    let (node, nodes) = (miss.node.as_deref().unwrap_or("a node"), Vec::from_iter(miss.node.clone()));
    let (time, what) = if miss.is_wrong {
        (miss.period.until, format!("{node} gave a wrong answer"))
    } else {
        (miss.period.from, format!("{} for {}", miss.what(), seconds(miss.period.length())))
    };
    let found = Found { time: Some(time), nodes, ..Found::new(what) };
    if miss.is_wrong && damaged.is_none() {
        let detail = format!("at {node} at {}, {}", seconds(time), miss.why);
        return name.check(CheckStatus::Violation, detail).with(found).into();
    }
    let mut due = facts.due(Needs::AllNodes, miss.period);
    let due = due.find(|due| due.length() > miss.limit);
    let doubt = match (due, damaged) {
        (_, Some(node)) => format!("the files of {node} were damaged or restored, which may explain that"),
        (None, _) if miss.period.length() <= miss.limit => not_awaited(Duration::from_nanos(miss.limit)),
        (None, _) => "a fault was still in force".to_owned(),
        _ if is_unproven_command(facts, miss) => "its command in the store file may be wrong".to_owned(),
        (Some(due), None) => {
            let mut missed = facts.overdue(name, &miss.what(), due, Needs::AllNodes, miss.limit);
            missed.check.detail += &format!("; the last attempt: {}", miss.why);
            if let Some(overdue) = &mut missed.check.found {
                overdue.nodes = found.nodes;
            }
            return missed;
        }
    };
    let (length, from) = (seconds(miss.period.length()), seconds(miss.period.from));
    let detail = format!("{} for {length} from {from} on ({})", miss.what(), miss.why);
    let status = if miss.is_wrong { CheckStatus::Violation } else { CheckStatus::Liveness };
    name.check(status, detail).with(found).in_doubt(&doubt).into()
}

/// Whether the miss may be one of a transfer that nobody vouches for.
fn is_unproven_command(facts: &Facts<'_>, miss: &Miss) -> bool {
    miss.service == NodeService::Leading && !facts.brief.cluster.has_correct_adapter
}
