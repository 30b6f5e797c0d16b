//! The one rule for runs that other clusters on this machine may have spoilt.
//!
//! A missed deadline beside other clusters may be our fault, so the run is repeated alone with the same seed. The store is accused only if
//! that fails too. A rare outage may not come again, so a repetition that passes gives no pass either. Only a run without any finding,
//! which had an error or too little evidence, is replaced by its repetition. A safety violation or a crash counts at once.

use record::{Check, CheckStatus, Outcome, Verdict};
use runner::Finished;
use runner::exploration::Exploration;

/// Why a run beside other clusters does not stand by itself. A command that needs its verdict repeats it alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Doubt {
    /// It accuses the store only if a run alone fails too. Otherwise it is inconclusive, since a rare outage need not come again.
    MissedDeadline,
    /// It has found nothing against the store, so a run alone takes its place.
    NoVerdict,
}

impl Doubt {
    pub(crate) fn of(run: &Finished) -> Option<Doubt> {
        Doubt::of_verdict(run.verdict(), &run.exploration, run.had_company)
    }

    /// Of all findings, only a missed deadline may be due to other clusters. They may also have caused a stall that has excused it.
    pub(crate) fn of_verdict(
        verdict: &Verdict,
        exploration: &Exploration,
        had_company: bool,
    ) -> Option<Doubt> {
        match (verdict.outcome, verdict.worst_finding().and_then(Check::finding)) {
            _ if !had_company || exploration.has_crash => None,
            (Outcome::Pass | Outcome::Interrupted | Outcome::Violation, _) => None,
            (Outcome::Liveness, _) | (_, Some(CheckStatus::Liveness)) => Some(Doubt::MissedDeadline),
            _ => (verdict.best_summary() == Outcome::Pass).then_some(Doubt::NoVerdict),
        }
    }

    /// Whether the result is inconclusive after a run `alone` with this outcome, or without one.
    pub(crate) fn remains(self, alone: Option<Outcome>) -> bool {
        self == Doubt::MissedDeadline && alone < Some(Outcome::Liveness)
    }
}
