//! The part of `serves_again` that rests on probes: each node gives each service when the suite asks for it.

use record::{Check, CheckName, CheckStatus};

use super::{Facts, TimedCheck};
use crate::analysis::seconds;
use crate::fault::Needs;
use crate::probes::{Miss, NodeService};
use crate::scenario::Scenario;
use crate::store::Assumption;
use crate::verdict::{Measured, RunRecord};

/// Extends what the final reads and the last write have shown, if the run got that far.
pub(in crate::verdict) fn extend(
    scenario: &Scenario,
    nodes: &[String],
    record: &RunRecord,
    measured: &Measured,
    final_reads: Option<Check>,
) -> Option<Check> {
    let probes = &record.probes;
    let missed = probes.miss.as_ref().and_then(|miss| {
        let facts = Facts::new(scenario, nodes, record, measured)?;
        Some(judge(&facts, miss).check)
    });
    let has_failed = final_reads
        .as_ref()
        .is_some_and(|check| check.status == CheckStatus::Liveness);
    if let Some(missed) = missed.filter(|missed| missed.status != CheckStatus::Inconclusive || !has_failed) {
        return Some(missed);
    }
    let mut check = final_reads?;
    if check.status != CheckStatus::Pass {
        return Some(check);
    }
    let mut statements = probes.statements();
    if probes.last_round.is_none() && probes.last_round_from.is_some() {
        check.status = CheckStatus::Inconclusive;
        statements.push("but the run ended before each node had shown its services".to_owned());
    }
    if probes.has_skipped_all() {
        check.status = CheckStatus::Inconclusive;
        statements.push("but no node could be asked for its services".to_owned());
    }
    statements.insert(0, check.detail);
    check.detail = statements.join("; ");
    Some(check)
}

/// The result for a service that a node has not given.
pub(super) fn judge(facts: &Facts<'_>, miss: &Miss) -> TimedCheck {
    let (name, record) = (CheckName::ServesAgain, facts.record);
    let is_damaged = |node: &String| record.errors.damage.covers(node, miss.period.until);
    let damaged = facts.nodes.iter().find(|node| is_damaged(node));
    if miss.is_wrong && damaged.is_none() {
        let node = miss.node.as_deref().unwrap_or("a node");
        let at = seconds(miss.period.until);
        return name
            .check(CheckStatus::Violation, format!("at {node} at {at}, {}", miss.why))
            .into();
    }
    let stretches = facts.availability.stretches(Needs::AllNodes).into_iter();
    let mut due = stretches.map(|stretch| stretch.within(miss.period));
    let due = due.find(|due| due.length() > miss.limit);
    let doubt = match (due, damaged) {
        (_, Some(node)) => format!("the files of {node} were damaged or restored, which may explain that"),
        (None, _) => "a fault was still in force".to_owned(),
        _ if is_unproven_command(facts, miss) => "its command in the store file may be wrong".to_owned(),
        (Some(due), None) => {
            let what = facts.although(&miss.what(), due, Needs::AllNodes);
            let mut missed = facts.missed(name, due, miss.limit, &what);
            missed.check.detail += &format!("; the last attempt: {}", miss.why);
            return missed;
        }
    };
    let (length, from) = (seconds(miss.period.length()), seconds(miss.period.from));
    let detail = format!(
        "{} for {length} from {from} on ({}); but {doubt}",
        miss.what(),
        miss.why
    );
    name.check(CheckStatus::Inconclusive, detail).into()
}

/// Whether the miss may be one of a transfer that nobody vouches for.
fn is_unproven_command(facts: &Facts<'_>, miss: &Miss) -> bool {
    miss.service == NodeService::Leading && !facts.scenario.cluster.target.assumes(Assumption::CorrectAdapter)
}
