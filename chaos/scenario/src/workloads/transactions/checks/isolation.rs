//! `isolation`: the history is strictly serializable, or satisfies the model that the user demands.

use analysis::timeline::{Excuse, Rollback, Standing, cited};
use checker::transactions::History;
use checker::transactions::{Judgement, judge as judge_history};
use record::format::plural;
use record::transaction::{Isolation, Phenomenon, Proof};
use record::{Check, CheckName, CheckStatus};
use storefile::guarantees::{Guarantees, PromisedIsolation};

use super::pieces::Transactions;
use super::{Found, Rules, events, spans};
use crate::workloads::workload::Operation;

/// With fewer transactions that overlapped on a key, a run has not tested their isolation.
const OVERLAPS_MIN: u64 = 5;

/// Holds all transactions to the weakest promise of the run, and those of a node with a stronger one to that.
pub(super) fn judge(history: &History, transactions: &Transactions<'_>) -> Result<Check, Box<Found>> {
    let Transactions { rules, all } = *transactions;
    let (timeline, weakest) = (rules.context.timeline, rules.context.guarantees.promised_isolation());
    let mut gravest = match hold_to(weakest, history, transactions) {
        Err(found) => found,
        passed => return passed,
    };
    let mut known = vec![weakest.model];
    for promised in timeline.stronger_guarantees().map(Guarantees::promised_isolation) {
        let Some(model) = promised.model.filter(|_| !known.contains(&promised.model)) else { continue };
        known.push(promised.model);
        let is_weaker =
            |own: &Guarantees| !own.promised_isolation().model.is_some_and(|own| own.implies(model));
        let all = &mut all.to_vec();
        let weaker = all.iter_mut().filter(|one| {
            timeline.is_allowed(one.attempt().span.node, one.attempt().span.period(), is_weaker)
        });
        weaker.for_each(Operation::forget);
        let history =
            History::of_events(&events(all)).expect("a valid history stays one without some answers");
        if let Err(found) = hold_to(promised, &history, &Transactions { rules, all }) {
            gravest = std::cmp::max_by_key(found, gravest, |one| one.standing.gravity());
        }
    }
    Err(gravest)
}

fn hold_to(
    promised: PromisedIsolation,
    history: &History,
    transactions: &Transactions<'_>,
) -> Result<Check, Box<Found>> {
    let Rules { plan, context, rollbacks, demand, .. } = transactions.rules;
    let asked = plan.isolation.unwrap_or(Isolation::StrictSerializable);
    let judged = judge_history(history, asked);
    if judged.check.status == CheckStatus::Pass && judged.counts.overlapping < OVERLAPS_MIN {
        let detail = format!(
            "too little contention: {} overlapped on a key, and {OVERLAPS_MIN} are needed; use more `clients` or fewer `keys`",
            plural(judged.counts.overlapping, "transaction")
        );
        return Ok(CheckName::Isolation.check(CheckStatus::Inconclusive, detail));
    }
    if judged.check.status != CheckStatus::Violation {
        return Ok(judged.check);
    }
    let found = |judged: Judgement, standing| {
        let mut anomaly = judged.to_anomaly().expect("a violation has a proof");
        anomaly.guarantee = cited(promised.manual);
        Err(Box::new(Found { anomaly, detail: judged.check.detail, standing }))
    };
    let allowed = Standing::Excused(Excuse::of_manual(promised.manual, demand.map(str::to_owned)));
    let Some(model) = promised.model else {
        return found(judged, allowed);
    };
    let broken = if model == asked { judged.clone() } else { judge_history(history, model) };
    match broken.check.status {
        CheckStatus::Pass => return found(judged, allowed),
        CheckStatus::Violation => {}
        _ if demand.is_some() => return found(judged, Standing::Unexcused),
        _ => return Ok(broken.check),
    }
    // The first piece between these rollbacks that breaks the model.
    let violation = |rollbacks: &[&Rollback<'_>], doubts_failures: bool| {
        transactions.find(rollbacks, |mut history, piece| {
            if doubts_failures {
                history.doubt_failures();
            }
            let mut judged =
                Some(judge_history(&history, model)).filter(|judged| judged.check.has_failed())?;
            judged.check.detail.extend(piece.why_unexcused(std::iter::empty()));
            Some(judged)
        })
    };
    let unexplained = match violation(rollbacks, false) {
        Some(unexplained) => unexplained,
        None if broken.proofs.iter().all(may_follow_rollback) => {
            let fails = |rollbacks: &[&Rollback<'_>]| violation(rollbacks, false).is_some();
            let standing = Excuse::among(rollbacks, context, demand, &spans(&broken.proofs[0]), fails);
            return found(if demand.is_some() { judged } else { broken }, standing);
        }
        // These are in transactions that belong to no piece.
        None => {
            let mut rest = broken;
            rest.lost_append = None;
            rest.proofs.retain(|proof| !may_follow_rollback(proof));
            let proof = &rest.proofs[0];
            rest.check.detail = format!("{}, which no loss explains: {}", proof.title(), proof.sentence());
            rest
        }
    };
    if plan.trusts_errors() || !unexplained.rests_on_failure() {
        return found(unexplained, Standing::Unexcused);
    }
    let why = "the client's `fail` may be wrong; if it is right, set `trust_errors: true` in the store file";
    match violation(rollbacks, true) {
        Some(certain) => found(certain, Standing::Unexcused),
        None => found(unexplained, Standing::Doubtful(why.to_owned())),
    }
}

/// Whether a rollback can make this anomaly. It drops whole transactions, and an old leader serves old states.
fn may_follow_rollback(proof: &Proof) -> bool {
    proof.phenomenon.is_cycle()
        || matches!(proof.phenomenon, Phenomenon::IncompatibleOrder | Phenomenon::LostUpdate)
}
