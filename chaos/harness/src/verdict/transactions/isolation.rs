//! `isolation`: the history is strictly serializable, or satisfies the model that the user demands.

use checker::transactions::History;
use checker::transactions::internal::{Judgement, judge as judge_history};
use record::format::plural;
use record::transaction::{Isolation, Phenomenon, Proof};
use record::{Check, CheckName, CheckStatus};

use super::pieces::Transactions;
use super::{Found, RunFacts, citation, spans};
use crate::analysis::history::CheckContext;
use crate::analysis::timeline::Rollback;
use crate::scenario::Scenario;
use crate::verdict::standing::{Excuse, Standing};

/// With fewer transactions that overlapped on a key, a run has not tested their isolation.
const OVERLAPS_MIN: u64 = 5;

/// The model that the user demands, and the option or setting that says so.
pub(super) fn demand(
    scenario: &Scenario,
    run: RunFacts,
    context: CheckContext<'_>,
) -> Option<(Isolation, String)> {
    let by_flag = run.model.map(|model| (model, format!("`--isolation {model}`")));
    let strict = context.demands.source(CheckName::Isolation);
    let named = scenario.checks.isolation.map(|named| named.0);
    by_flag
        .or(strict.map(|source| (Isolation::StrictSerializable, source)))
        .or(named.map(|model| (model, format!("`isolation: {model}` in the scenario"))))
}

pub(super) fn judge(
    history: &History,
    transactions: &Transactions<'_>,
    demand: Option<(Isolation, String)>,
    trusts_errors: bool,
) -> Result<Check, Box<Found>> {
    let (model, demand) = demand.unzip();
    let asked = model.unwrap_or(Isolation::StrictSerializable);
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
    let context = transactions.context;
    let promised = context.guarantees.promised_isolation();
    let found = |judged: Judgement, standing| {
        let mut anomaly = judged.to_anomaly().expect("a violation has a proof");
        anomaly.guarantee = citation(promised.manual);
        Err(Box::new(Found {
            anomaly,
            detail: judged.check.detail,
            standing,
        }))
    };
    let allowed = Standing::Excused(Excuse {
        cause: None,
        manual: promised.manual,
        demand: demand.clone(),
    });
    let Some(model) = promised.model else {
        return found(judged, allowed);
    };
    let broken = if model == asked {
        judged.clone()
    } else {
        judge_history(history, model)
    };
    match broken.check.status {
        CheckStatus::Pass => return found(judged, allowed),
        CheckStatus::Violation => {}
        _ if demand.is_some() => return found(judged, Standing::Unexcused),
        _ => return Ok(broken.check),
    }
    // The first piece between these rollbacks that breaks the model.
    let violation = |rollbacks: &[&Rollback<'_>], doubts_failures: bool| {
        transactions.find(rollbacks, |mut piece, _| {
            if doubts_failures {
                piece.doubt_failures();
            }
            Some(judge_history(&piece, model)).filter(|judged| judged.check.status == CheckStatus::Violation)
        })
    };
    let rollbacks = transactions.rollbacks;
    let unexplained = match violation(rollbacks, false) {
        Some(unexplained) => unexplained,
        None if broken.proofs.iter().all(may_follow_rollback) => {
            let fails = |rollbacks: &[&Rollback<'_>]| violation(rollbacks, false).is_some();
            let standing = Excuse::among(
                rollbacks,
                context,
                demand.clone(),
                &spans(&broken.proofs[0]),
                fails,
            );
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
    if trusts_errors || !unexplained.rests_on_failure() {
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
        || matches!(
            proof.phenomenon,
            Phenomenon::IncompatibleOrder | Phenomenon::LostUpdate
        )
}
