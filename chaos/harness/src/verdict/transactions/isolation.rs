//! `isolation`: the history is strictly serializable, or satisfies the model that the user demands.

use checker::transactions::History;
use checker::transactions::internal::{Judgement, Losses, judge as judge_history};
use record::format::plural;
use record::transaction::Isolation;
use record::{Anomaly, Check, CheckName, CheckStatus, Nanos};

use super::excuses::{Excuses, may_follow_loss};
use super::{Found, RunFacts, citation};
use crate::analysis::history::CheckContext;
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
    losses: &Losses,
    excuses: &Excuses<'_>,
    demand: Option<(Isolation, String)>,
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
    let (context, promised) = (excuses.context, excuses.context.guarantees.promised_isolation());
    let found = |judged: Judgement, standing| {
        let mut anomaly =
            Anomaly::of_isolation(judged.proofs, judged.counts.committed).expect("a violation has a proof");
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
    let (mut rest, loss) = excuses.unexplained(losses);
    let mut unexplained = judge_history(&rest, model);
    if let Some(loss) = loss.filter(|_| unexplained.check.status != CheckStatus::Violation) {
        if broken.proofs.iter().all(may_follow_loss) {
            let shown = if demand.is_some() { judged } else { broken };
            return found(shown, Standing::Excused(Excuse::of_loss(loss, context, demand)));
        }
        unexplained = broken;
        unexplained.proofs.retain(|proof| !may_follow_loss(proof));
        let proof = &unexplained.proofs[0];
        unexplained.check.detail = format!("{}, which no loss explains: {}", proof.title(), proof.sentence());
    }
    if !excuses.trusts_errors && unexplained.rests_on_failure() {
        rest.doubt_failures();
        let certain = judge_history(&rest, model);
        if certain.check.status != CheckStatus::Violation {
            let why = "the client's `fail` may be wrong; if it is right, set `trust_errors: true` in the store file";
            return found(unexplained, Standing::Doubtful(why.to_owned()));
        }
        unexplained = certain;
    }
    excuses.restore_readers(&mut unexplained);
    let ends = unexplained.proofs.iter().map(|proof| {
        let telling = (0..proof.transactions.len()).filter(|index| !proof.is_only_source(*index));
        telling.filter_map(|index| proof.transactions[index].end).max()
    });
    let shown_at = ends.flatten().min().unwrap_or(Nanos::MAX);
    found(
        unexplained,
        Standing::without_excuse(context, shown_at, demand.is_some()),
    )
}
