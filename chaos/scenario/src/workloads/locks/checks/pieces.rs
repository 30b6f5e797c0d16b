//! Checks the locks between two rollbacks by themselves. Of the other operations, a piece knows only the leases that it has to keep.

use std::collections::HashMap;

use analysis::timeline::{Excuse, Piece, Pieces, Place, Rollback, Standing};
use record::AnomalyKind;

use super::{Case, Found, Lock, LockOperation, Rules, Verb, count};
use crate::workloads::locks::LockOutcome;
use crate::workloads::workload::Operation;

/// Finds the cases of one anomaly in a lock.
pub(super) type Cases<'c> = &'c dyn for<'a> Fn(&Lock<'a>) -> Vec<Case<'a>>;

/// The gravest cases of an anomaly. One that is in no piece is excused by a rollback.
pub(super) fn gravest(
    kind: AnomalyKind,
    operations: &[LockOperation],
    cases: Cases<'_>,
    rules: Rules<'_>,
) -> Option<Box<Found>> {
    let grants = count(operations, LockOperation::is_grant);
    let among = |operations: &[LockOperation]| {
        super::gravest(kind, Lock::all(operations).iter().flat_map(cases).collect(), grants, rules)
    };
    let is_unexcused = |found: &Found| matches!(found.standing, Standing::Unexcused);
    let mut found = among(operations)?;
    let losses = Vec::from_iter(rules.rollbacks.iter().copied().filter(|one| one.is_loss()));
    if losses.is_empty() || !is_unexcused(&found) {
        return Some(found);
    }
    let spans = || Vec::from_iter(operations.iter().map(|one| one.attempt().span));
    let unexplained = |losses: &[&Rollback<'_>]| {
        Pieces::new(losses, spans()).find(|piece| {
            let mut found = among(&history(piece, operations)).filter(|found| is_unexcused(found))?;
            let remark = piece.why_unexcused(std::iter::empty()).unwrap_or_default();
            found.detail += &remark;
            found.anomaly.witness.iter_mut().for_each(|proof| proof.sentence += &remark);
            Some(found)
        })
    };
    unexplained(&losses).or_else(|| {
        let ends = found
            .anomaly
            .witness
            .iter()
            .flat_map(|proof| &proof.operations)
            .filter_map(|(_, end)| Some(end.as_ref()?.time));
        let proof = Vec::from_iter(ends.filter_map(|end| spans().into_iter().find(|span| span.until == end)));
        found.standing =
            Excuse::among(&losses, rules.context, rules.demand, &proof, |some| unexplained(some).is_some());
        Some(found)
    })
}

fn history(piece: &mut Piece<'_>, operations: &[LockOperation]) -> Vec<LockOperation> {
    let grants = operations.iter().enumerate().filter(|(_, one)| one.is_grant());
    let grants = HashMap::<_, _>::from_iter(grants.map(|(number, grant)| (grant.owner.as_str(), number)));
    for (number, one) in operations.iter().enumerate() {
        let holder = match &one.outcome {
            LockOutcome::Renewed | LockOutcome::Released => Some(&one.owner),
            LockOutcome::Refused { holder } => holder.as_ref(),
            _ => None,
        };
        if let Some(grant) =
            holder.and_then(|holder| grants.get(holder.as_str())).filter(|_| piece.has(number))
        {
            piece.note_survivor(*grant);
        }
    }
    let known = operations.iter().enumerate().filter_map(|(number, one)| {
        let is_known = piece.has(number) || one.is_lease() && piece.place(number) == Place::Kept;
        let mut one = (is_known || one.f != Verb::Acquire).then(|| one.clone())?;
        if !is_known {
            one.forget();
        }
        Some(one)
    });
    known.collect()
}
