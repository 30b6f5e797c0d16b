//! The checks of transactions. `chaos/docs/transactions.md` is their manual.
//!
//! The checker finds the anomalies. `isolation` and `appends` say how far the manual of the store allows them, by the `excuses` of the run.

mod appends;
mod excuses;
mod isolation;
#[cfg(test)]
mod tests;

use checker::transactions::History;
use record::format::plural;
use record::transaction::Isolation;
use record::{Anomaly, Check, CheckName, CheckStatus, Citation, Nanos};

use self::excuses::Excuses;
use super::standing::Standing;
use crate::analysis::history::CheckContext;
use crate::analysis::seconds;
use crate::scenario::{LostWrites, Scenario};
use crate::transactions::{Transaction, events};

/// With fewer commits, a run has not tested the transactions.
const COMMITS_MIN: usize = 20;

/// Whether no check would be inconclusive for lack of commits.
pub(crate) fn has_enough_commits(scenario: &Scenario, transactions: &[Transaction]) -> bool {
    scenario.workload.transactions.is_none()
        || transactions.iter().filter_map(Transaction::committed).count() >= COMMITS_MIN
}

/// What the checks need to know beside the transactions and the faults.
#[derive(Clone, Copy)]
pub(crate) struct RunFacts {
    /// Whether the run was stopped or interrupted.
    pub(crate) is_cut_short: bool,
    /// Whether the nodes were not seen to differ after the load.
    pub(crate) has_converged: bool,
    /// The model that the command line demands.
    pub(crate) model: Option<Isolation>,
}

impl RunFacts {
    /// The facts of a run with these other checks.
    pub(crate) fn new(is_cut_short: bool, checks: &[Check]) -> RunFacts {
        let differ = |check: &Check| {
            check.name == CheckName::Converges
                && !matches!(check.status, CheckStatus::Pass | CheckStatus::Skipped)
        };
        RunFacts {
            is_cut_short,
            has_converged: !checks.iter().any(differ),
            model: None,
        }
    }
}

/// An anomaly, and whether it counts against the store.
struct Found {
    anomaly: Anomaly,
    detail: String,
    standing: Standing,
}

/// Adds the checks and anomalies of the scenario's transactions, if it has any.
pub(crate) fn judge(
    scenario: &Scenario,
    transactions: &[Transaction],
    run: RunFacts,
    context: CheckContext<'_>,
    checks: &mut Vec<Check>,
    anomalies: &mut Vec<Anomaly>,
) {
    if scenario.workload.transactions.is_none() {
        return;
    }
    let history = match History::of_events(&events(transactions)) {
        Ok(history) => history,
        Err(error) => {
            let detail = format!("invalid history of transactions: {error}");
            return checks.push(CheckName::Isolation.check(CheckStatus::Inconclusive, detail));
        }
    };
    let (excuses, losses) = (Excuses::new(scenario, transactions, context), history.losses());
    let mut results = Vec::new();
    if scenario.checks.lost_writes == LostWrites::None {
        results.push((
            CheckName::LostAppends,
            appends::judge(&history, &losses, &excuses, run),
        ));
    }
    let demand = isolation::demand(scenario, run, context);
    results.push((
        CheckName::Isolation,
        isolation::judge(&history, &losses, &excuses, demand),
    ));
    let too_thin = too_thin(transactions, context);
    for (name, result) in results {
        checks.push(match (result, &too_thin) {
            (Err(mut found), why) => {
                found.standing = found
                    .standing
                    .unless_in_doubt(why.clone().filter(|_| !run.is_cut_short));
                report(name, *found, anomalies)
            }
            (Ok(_), _) if run.is_cut_short => {
                name.check(CheckStatus::Skipped, "the run ended early".to_owned())
            }
            (Ok(_), Some(why)) => name.check(CheckStatus::Inconclusive, why.clone()),
            (Ok(check), None) => check,
        });
    }
    anomalies.sort_by_key(|anomaly| anomaly.allowed);
}

/// The check of an anomaly. The anomaly is kept unless it is in doubt.
fn report(name: CheckName, found: Found, anomalies: &mut Vec<Anomaly>) -> Check {
    let Found {
        mut anomaly,
        detail,
        standing,
    } = found;
    let (status, remark) = standing.apply(&mut anomaly, CheckStatus::Violation);
    let check = Check {
        witness: anomaly.witness.clone(),
        ..name.check(status, detail + &remark)
    };
    anomalies.extend((status != CheckStatus::Inconclusive).then_some(anomaly));
    check
}

fn citation(manual: stores::store::Statement) -> Option<Citation> {
    Some(Citation::new(manual.text, manual.source))
}

/// Why the transactions of the load are too few for a pass.
fn too_thin(transactions: &[Transaction], context: CheckContext<'_>) -> Option<String> {
    let of_load = || transactions.iter().filter(|one| !one.invocation.is_final);
    let commits = || of_load().filter_map(Transaction::committed);
    let ended = of_load().map(|one| one.invocation.time).max().unwrap_or(0);
    let healed = context
        .events
        .faults
        .iter()
        .filter_map(|window| window.healed)
        .max();
    let last = commits().max().unwrap_or(0);
    let why = if commits().count() < COMMITS_MIN {
        let all = plural(of_load().count() as u64, "transaction");
        format!(
            "only {} of {all} committed; {COMMITS_MIN} are needed",
            commits().count()
        )
    } else if last < healed.unwrap_or(Nanos::MAX).min(ended / 4 * 3) {
        format!("no transaction committed after {}", seconds(last))
    } else {
        return None;
    };
    let error = of_load()
        .rev()
        .find_map(|one| one.completion.as_ref()?.error.as_ref());
    Some(
        why + &error
            .map(|error| format!("; last error: {error}"))
            .unwrap_or_default(),
    )
}
