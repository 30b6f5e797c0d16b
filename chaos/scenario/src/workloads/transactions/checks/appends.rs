//! `lost_appends`: the final reads have every acknowledged append.
//!
//! This is a check of its own because `isolation` may not see a loss: without real-time order, the lost append can count as the last
//! transaction of all.

use analysis::timeline::{Excuse, Rollback, Standing, cited};
use checker::transactions::History;
use record::format::plural;
use record::{Anomaly, Check, CheckName, CheckStatus};

use super::pieces::Transactions;
use super::{Found, Rules, spans};
use crate::workloads::transactions::may_read_old_snapshots;

pub(super) fn judge(history: &History, transactions: &Transactions<'_>) -> Result<Check, Box<Found>> {
    let (Rules { context, rollbacks, .. }, losses) = (transactions.rules, history.losses());
    let unread = losses.unread_keys.first().map(|first| {
        let keys = plural(losses.unread_keys.len() as u64, "key");
        format!("{keys} could not be read after the load, such as {first}")
    });
    let Some(first) = losses.lost.first() else {
        let appends = plural(losses.acknowledged, "acknowledged append");
        return Ok(match unread {
            Some(unread) => CheckName::LostAppends.check(CheckStatus::Inconclusive, unread),
            None => CheckName::LostAppends.check(CheckStatus::Pass, format!("none of {appends} lost")),
        });
    };
    // The number of appends that these rollbacks cannot have lost, and the proof of the first.
    let unexcused = |rollbacks: &[&Rollback<'_>]| {
        transactions.find(rollbacks, |history, piece| {
            let lost = history.losses().lost;
            let first = lost.first()?;
            let mut proof = history.proof_of_loss(first);
            proof.conclusion.extend(piece.why_unexcused([first.acknowledged].into_iter()));
            Some((lost.len(), proof))
        })
    };
    let mut final_reads = transactions.all.iter().filter(|one| one.invocation.is_final);
    let (count, proof, standing) = match unexcused(rollbacks) {
        Some((count, proof))
            if may_read_old_snapshots(context.guarantees) && !final_reads.any(|one| one.writes()) =>
        {
            let why = "the final reads of this run did not write, so the store may have given them an old snapshot; repeat the run";
            (count, proof, Standing::Doubtful(why.to_owned()))
        }
        Some((count, proof)) => (count, proof, Standing::Unexcused),
        None => {
            let proof = history.proof_of_loss(first);
            let fails = |rollbacks: &[&Rollback<'_>]| unexcused(rollbacks).is_some();
            let standing = Excuse::among(rollbacks, context, None, &spans(&proof), fails);
            (0, proof, standing.unless_in_doubt(unread))
        }
    };
    let sentence = proof.sentence();
    let mut anomaly = Anomaly::of_lost_appends(losses.lost.len() as u64, losses.acknowledged, proof);
    anomaly.guarantee = cited(context.guarantees.guarantee);
    anomaly.excused = losses.lost.len().saturating_sub(count) as u64;
    Err(Box::new(Found { detail: format!("{}: {sentence}", anomaly.headline()), anomaly, standing }))
}
