//! Decides what the findings of a workload are worth, by having it checked again on other terms.

use record::{Anomaly, AnomalyKind, Check, CheckName, CheckStatus, Nanos};

use super::{Rollback, Suspect, Timeline};

/// The checks of a workload, and the anomalies that make them fail; a violation comes first.
#[derive(Default)]
pub struct Judged {
    pub checks: Vec<Check>,
    pub anomalies: Vec<Anomaly>,
    /// Whether a check is inconclusive because its finding needs the answer of a suspect node.
    pub needs_suspect: bool,
}

/// Where a history is cut, and whose answers are left out.
#[derive(Clone, Copy)]
pub struct Terms<'a> {
    pub rollbacks: &'a [&'a Rollback<'a>],
    suspects: &'a [Suspect<'a>],
}

impl Terms<'_> {
    /// Whether every answer counts.
    pub fn trusts_all(self) -> bool {
        self.suspects.is_empty()
    }

    /// Whether an answer of this node at this time is left out.
    pub fn doubts(self, node: Option<&str>, time: Nanos) -> bool {
        self.suspects.iter().any(|suspect| suspect.covers(node, time))
    }
}

/// The result of a workload. A finding is inconclusive if it needs the answer of a suspect node, unless its check `is_demanded`. An allowed
/// anomaly is inconclusive if it needs a rollback that the run does not show.
pub fn decide(timeline: &Timeline<'_>, is_demanded: bool, judge: impl Fn(Terms<'_>) -> Judged) -> Judged {
    let on = |rollbacks: &[&Rollback<'_>], suspects: &[Suspect<'_>]| judge(Terms { rollbacks, suspects });
    let all = Vec::from_iter(&timeline.rollbacks);
    let mut judged = on(&all, &[]);
    let is_allowed = |check: &Check| check.status == CheckStatus::NotPromised;
    if let Some(why) = all.iter().find_map(|rollback| rollback.doubt.as_ref())
        && judged.checks.iter().any(is_allowed)
    {
        let certain = Vec::from_iter(all.iter().copied().filter(|rollback| rollback.doubt.is_none()));
        let strict = on(&certain, &[]);
        judged.doubt(why, |check| is_allowed(check) && strict.failure(check).is_some());
    }
    if !is_demanded && !timeline.suspects.is_empty() && judged.checks.iter().any(has_failed) {
        let sound = on(&all, &timeline.suspects);
        judged.needs_suspect =
            judged.doubt(&why_suspect(timeline), |check| has_failed(check) && sound.failure(check).is_none());
        judged.prove_by(sound);
    }
    judged
}

fn has_failed(check: &Check) -> bool {
    matches!(check.status, CheckStatus::Violation | CheckStatus::Liveness)
}

fn why_suspect(timeline: &Timeline<'_>) -> String {
    let mut causes = Vec::from_iter(timeline.suspects.iter().map(|suspect| suspect.cause.as_str()));
    causes.dedup();
    format!(
        "{} can explain that, and the store does not promise to survive altered files. To demand that it does, add `--strict`",
        causes.join(" or ")
    )
}

impl Judged {
    pub fn new(checks: Vec<Check>, anomalies: Vec<Anomaly>) -> Judged {
        Judged { checks, anomalies, needs_suspect: false }
    }

    /// Adds further checks. Violations stay before allowed anomalies, and among those, a divergence before what follows from it.
    pub fn extend(&mut self, other: Judged) {
        self.checks.extend(other.checks);
        self.anomalies.extend(other.anomalies);
        self.anomalies.sort_by_key(|one| (one.allowed, one.allowed && one.kind != AnomalyKind::Divergence));
    }

    /// The result of the same check, if it has failed here.
    fn failure(&self, check: &Check) -> Option<&Check> {
        let mut checks = self.checks.iter();
        checks.find(|own| own.name == check.name && has_failed(own))
    }

    /// Makes some checks inconclusive, and removes their anomalies. Only the proof of a loss stays, since the verdict leads with it.
    /// Returns whether there were any.
    fn doubt(&mut self, why: &str, is_in_doubt: impl Fn(&Check) -> bool) -> bool {
        let mut names = Vec::new();
        for check in self.checks.iter_mut().filter(|check| is_in_doubt(check)) {
            let anomaly = self.anomalies.iter().find(|one| one.checks.contains(&check.name));
            let found = anomaly.map_or_else(|| check.detail.clone(), Anomaly::headline);
            (check.status, check.detail) = (CheckStatus::Inconclusive, format!("{found}; but {why}"));
            check.witness.take_if(|_| check.name != CheckName::LostWrites);
            names.push(check.name.clone());
        }
        self.anomalies.retain(|anomaly| anomaly.checks.iter().all(|name| !names.contains(name)));
        !names.is_empty()
    }

    /// Gives the checks that still fail the proofs and counts that need no answer of a suspect node.
    fn prove_by(&mut self, sound: Judged) {
        let mut names = Vec::new();
        for check in self.checks.iter_mut().filter(|check| has_failed(check)) {
            if let Some(failure) = sound.failure(check) {
                check.clone_from(failure);
                names.push(check.name.clone());
            }
        }
        let mut proved = sound.anomalies;
        proved.retain_mut(|anomaly| {
            anomaly.checks.retain(|name| names.contains(name));
            !anomaly.allowed && !anomaly.checks.is_empty()
        });
        proved.extend(self.anomalies.drain(..).filter(|anomaly| anomaly.allowed));
        self.anomalies = proved;
    }
}
