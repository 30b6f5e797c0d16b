//! Turns the cases of a check into its result.

use std::cmp::Reverse;

use record::{Anomaly, AnomalyKind, Check, CheckName, CheckStatus, Witness};

use super::Case;
use crate::analysis::history::CheckContext;
use crate::verdict::standing::{Standing, named};

/// The status of a check that the store has failed.
pub(in crate::verdict) fn failure(name: CheckName) -> CheckStatus {
    match name {
        CheckName::LockExpiry => CheckStatus::Liveness,
        _ => CheckStatus::Violation,
    }
}

/// The result with the first of the gravest cases as its proof; `None` without cases.
pub(super) fn gravest(
    name: CheckName,
    cases: &[Case<'_>],
    grants: u64,
    context: CheckContext<'_>,
) -> Option<(Check, Option<Anomaly>)> {
    let case = cases.iter().min_by_key(|case| {
        (
            Reverse(case.standing.gravity()),
            case.proof.last().map(|last| last.completed),
        )
    })?;
    let (first, last) = (case.proof.first()?, case.proof.last()?);
    let kind = match name {
        CheckName::MutualExclusion => AnomalyKind::TwoHolders,
        CheckName::FencingTokens => AnomalyKind::StaleTokens,
        _ => AnomalyKind::LateExpiry,
    };
    // Milder cases are not counted, so that the headline says what the status stands for.
    let count = cases
        .iter()
        .filter(|other| other.standing.gravity() == case.standing.gravity())
        .count() as u64;
    let mut anomaly = Anomaly::new(kind, (count, grants), None);
    let (status, mut remark) = case.standing.apply(&mut anomaly, failure(name));
    let fault = context.timeline.events.faults.iter().rfind(|window| {
        window.injected.is_some()
            && window.injecting <= last.completed
            && window.healed.is_none_or(|at| at >= first.invoked)
    });
    if let (Standing::Unexcused, Some(window)) = (&case.standing, fault) {
        remark = format!("; last fault in between: {}", named(window));
    }
    // Reports take any anomaly that is not allowed for a violation of safety. They show its cause by themselves.
    let is_anomaly = matches!(status, CheckStatus::Violation | CheckStatus::NotPromised);
    let mut check = name.check(
        status,
        format!("{}; {}: {}{remark}", anomaly.headline(), last.name, case.sentence),
    );
    check.witness = Some(Witness {
        key: last.name.clone(),
        sentence: case.sentence.clone() + if is_anomaly { "" } else { &remark },
        operations: case.proof.iter().map(|one| one.events()).collect(),
    });
    (anomaly.witness, anomaly.checks) = (check.witness.clone(), vec![check.name.clone()]);
    Some((check, is_anomaly.then_some(anomaly)))
}
