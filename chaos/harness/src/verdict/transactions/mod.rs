//! The checks of transactions. `chaos/docs/transactions.md` is their manual.
//!
//! The checker finds the anomalies. `isolation` and `appends` say how far the manual of the store allows them, by checking the `pieces`
//! between the rollbacks of the run.

mod appends;
mod isolation;
mod pieces;
#[cfg(test)]
mod tests;

use checker::transactions::History;
use record::format::plural;
use record::transaction::{Isolation, Proof};
use record::{Anomaly, Check, CheckName, CheckStatus, Citation, EventKind, Nanos};

use self::pieces::Transactions;
use super::standing::{Standing, trusts_errors};
use crate::analysis::history::CheckContext;
use crate::analysis::seconds;
use crate::analysis::timeline::{Judged, Span, Terms, decide};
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
    /// The model that the command line demands.
    pub(crate) model: Option<Isolation>,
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
    let (too_thin, demand) = (
        too_thin(transactions, context),
        isolation::demand(scenario, run, context),
    );
    let names = [CheckName::LostAppends, CheckName::Isolation].into_iter();
    for name in names.skip(usize::from(scenario.checks.lost_writes != LostWrites::None)) {
        let is_demanded = match name {
            CheckName::Isolation => demand.is_some(),
            _ => context.demands.source(name).is_some(),
        };
        let judged = decide(context.timeline, is_demanded, |terms| {
            let sound = (!terms.trusts_all()).then(|| without_doubted(transactions, terms));
            let (all, history) = sound
                .as_ref()
                .map_or((transactions, &history), |(all, history)| (&all[..], history));
            let transactions = Transactions {
                context,
                all,
                rollbacks: terms.rollbacks,
            };
            let result = match name {
                CheckName::Isolation => {
                    isolation::judge(history, &transactions, demand.clone(), trusts_errors(scenario))
                }
                _ => appends::judge(history, &transactions),
            };
            let mut anomalies = Vec::new();
            let check = match (result, &too_thin) {
                (Err(mut found), why) => {
                    found.standing = found
                        .standing
                        .unless_in_doubt(why.clone().filter(|_| !run.is_cut_short));
                    report(name, *found, &mut anomalies)
                }
                (Ok(_), _) if run.is_cut_short => {
                    name.check(CheckStatus::Skipped, "the run ended early".to_owned())
                }
                (Ok(_), Some(why)) => name.check(CheckStatus::Inconclusive, why.clone()),
                (Ok(check), None) => check,
            };
            let checks = vec![check];
            Judged { checks, anomalies }
        });
        checks.extend(judged.checks);
        anomalies.extend(judged.anomalies);
    }
    anomalies.sort_by_key(|anomaly| anomaly.allowed);
}

/// The transactions and their history, in which the answers that these terms leave out are unknown outcomes.
fn without_doubted(transactions: &[Transaction], terms: Terms<'_>) -> (Vec<Transaction>, History) {
    let mut sound = transactions.to_vec();
    for end in sound.iter_mut().filter_map(|one| one.completion.as_mut()) {
        if terms.doubts(end.node.as_deref(), end.time) {
            (end.kind, end.steps) = (EventKind::Info, Vec::new());
        }
    }
    let history = History::of_events(&events(&sound)).expect("unknown outcomes keep a history valid");
    (sound, history)
}

/// The transactions of a proof, without those that have only written what was read.
fn spans(proof: &Proof) -> Vec<Span<'_>> {
    let all = proof.transactions.iter().enumerate();
    let telling = all.filter(|(index, _)| !proof.is_only_source(*index));
    let spans = telling.map(|(_, one)| Span {
        node: one.node.as_deref(),
        from: one.start.unwrap_or(0),
        until: one.end.unwrap_or(Nanos::MAX),
        is_final: false,
    });
    spans.collect()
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
        .timeline
        .events
        .faults
        .iter()
        .filter_map(|window| window.healed)
        .max();
    let writers = of_load().filter(|one| one.writes());
    let last = writers.filter_map(Transaction::committed).max().unwrap_or(0);
    let why = if commits().count() < COMMITS_MIN {
        let all = plural(of_load().count() as u64, "transaction");
        format!(
            "only {} of {all} committed; {COMMITS_MIN} are needed",
            commits().count()
        )
    } else if last < healed.unwrap_or(Nanos::MAX).min(ended / 4 * 3) {
        format!("no transaction that writes committed after {}", seconds(last))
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
