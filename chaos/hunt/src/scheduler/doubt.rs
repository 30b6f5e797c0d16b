//! The one rule for runs that other clusters on this machine may have spoilt.

use judge::Company;
use record::{CheckStatus, Outcome, Verdict};
use runner::Finished;
use runner::exploration::Exploration;

/// Why a run beside other clusters does not stand by itself. A command that needs its verdict repeats it alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Doubt {
    /// It accuses the store only if a run alone fails too. Otherwise it is inconclusive, since a rare outage need not come again.
    MissedDeadline,
    /// It says nothing about the store, so a run alone takes its place.
    NoVerdict,
}

/// The checks of an inconclusive run that have the proof of an anomaly, for which the store may not be to blame.
pub(crate) fn doubted_proofs(verdict: &Verdict) -> impl Iterator<Item = &str> {
    let checks = verdict.checks.iter().filter(|_| verdict.outcome == Outcome::Inconclusive);
    let doubted = checks.filter(|check| check.status == CheckStatus::Inconclusive && check.witness.is_some());
    doubted.map(|check| check.name.as_str())
}

impl Doubt {
    pub(crate) fn of(run: &Finished) -> Option<Doubt> {
        Doubt::of_verdict(run.verdict(), &run.exploration, run.company)
    }

    /// A proof in the history is not due to other clusters, and neither is a crash.
    pub(crate) fn of_verdict(
        verdict: &Verdict,
        exploration: &Exploration,
        company: Company,
    ) -> Option<Doubt> {
        match verdict.outcome {
            _ if company == Company::Alone || exploration.has_crash => None,
            Outcome::Pass | Outcome::Interrupted | Outcome::Violation => None,
            Outcome::Inconclusive if doubted_proofs(verdict).next().is_some() => None,
            // The other clusters may have caused the stalls, and must not hide an outage by them.
            Outcome::Inconclusive if company == Company::OtherClustersAndExcusingStalls => {
                Some(Doubt::MissedDeadline)
            }
            Outcome::Liveness => Some(Doubt::MissedDeadline),
            Outcome::Inconclusive | Outcome::Error => Some(Doubt::NoVerdict),
        }
    }

    /// Whether the result is inconclusive after a run `alone` with this outcome, or without one.
    pub(crate) fn remains(self, alone: Option<Outcome>) -> bool {
        self == Doubt::MissedDeadline && alone < Some(Outcome::Liveness)
    }
}
