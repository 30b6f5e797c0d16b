//! The deadlines that a run is judged by: those of its scenario, those that it has measured, or others that are given afterwards.

use std::time::Duration;

use notation::units::{Span, Within};
use record::{CheckName, CheckStatus, Nanos};
use serde::{Deserialize, Serialize};

use super::{Judgement, RunRecord};
use crate::brief::Brief;
use crate::facts::{Basis, Deadline, Stall, stalled};

/// A load that overruns its plan by less than this has only waited for its last operations.
const PROLONGATION_MIN: Nanos = 2_000_000_000;

/// How long a run waits for convergence if no check sets a limit.
pub const CONVERGE_TIMEOUT: Duration = Duration::from_secs(10);

/// The deadlines of a run that has measured its store.
#[derive(Serialize, Deserialize)]
pub struct Deadlines {
    pub recovery: Deadline,
    pub convergence: Deadline,
    /// How long the cluster has taken until its first write.
    pub start: Nanos,
    /// By how much the load was prolonged.
    pub waited: Nanos,
}

/// The deadline that is `asked` for, if the run had another.
fn replacement(asked: Within, of_run: Option<Within>) -> Option<Deadline> {
    let limit = asked.deadline().filter(|_| of_run.is_some_and(|own| own != asked))?;
    Some(Deadline::new(limit, Basis::GivenAfterRun))
}

impl RunRecord {
    /// A deadline of the run, as it was before the first fault.
    fn fixed_deadline(&self, brief: &Brief, which: fn(&Deadlines) -> &Deadline) -> Option<Deadline> {
        let own = self.deadlines.as_ref()?;
        Some(match which(own) {
            raised if raised.was_raised() => {
                let start = (!brief.cluster.is_drill).then(|| Duration::from_nanos(own.start));
                Deadline::measured(start, brief.tolerance.failover_time)
            }
            fixed => fixed.clone(),
        })
    }

    /// The deadline for a recovery, unless it is plainly that of the scenario.
    pub(super) fn recovery_deadline(&self, brief: &Brief) -> Option<Deadline> {
        replacement(brief.checks.deadlines.recovers_within, self.written.map(|own| own.recovers_within))
            .or_else(|| self.fixed_deadline(brief, |own| &own.recovery))
    }

    /// The time that the nodes have to agree, also if no check demands that.
    pub fn convergence_deadline(&self, brief: &Brief) -> Deadline {
        let asked = brief.checks.deadlines.converges;
        replacement(asked, self.written.map(|own| own.converges))
            .or_else(|| self.fixed_deadline(brief, |own| &own.convergence))
            .unwrap_or_else(|| Deadline::new(asked.deadline().unwrap_or(CONVERGE_TIMEOUT), Basis::Scenario))
    }

    /// The deadline of `recovers_within`; absent if that check is off.
    pub fn recovery_limit(&self, brief: &Brief) -> Option<Duration> {
        let written = brief.checks.deadlines.recovers_within.deadline()?;
        Some(self.recovery_deadline(brief).map_or(written, |deadline| deadline.limit))
    }

    /// The deadline of `converges`; absent if that check is off.
    pub fn convergence_limit(&self, brief: &Brief) -> Option<Duration> {
        (brief.checks.deadlines.converges != Within::Off).then(|| self.convergence_deadline(brief).limit)
    }

    /// The scenario with the deadlines that the run has waited for, if it is now judged by others.
    pub(super) fn with_own_deadlines(&self, brief: &Brief) -> Option<Brief> {
        let own = self.written.filter(|own| *own != brief.checks.deadlines)?;
        let mut ran = brief.clone();
        ran.checks.deadlines = own;
        Some(ran)
    }

    /// A note for each deadline that is not that of the run.
    pub(super) fn other_deadlines(&self, brief: &Brief) -> Vec<String> {
        let Some(ran) = self.with_own_deadlines(brief) else {
            return Vec::new();
        };
        let shown =
            |limit: Option<Duration>| limit.map_or("false".to_owned(), |limit| Span(limit).to_string());
        let both = [
            (CheckName::RecoversWithin, self.recovery_limit(brief), self.recovery_limit(&ran)),
            (CheckName::Converges, self.convergence_limit(brief), self.convergence_limit(&ran)),
        ];
        let others = both.into_iter().filter(|(_, now, then)| now != then);
        others
            .map(|(name, now, then)| {
                format!("judged with `{name}: {}`; the run had `{}`", shown(now), shown(then))
            })
            .collect()
    }

    /// The stalls of the machine that may excuse a missed deadline of `limit`. In a run that measures its store, none does if they total
    /// less than a tenth of it: a busy machine has some in every minute.
    pub(super) fn excusing_stalls(&self, limit: Duration) -> &[Stall] {
        let stalled = stalled(&self.stalls, 0, Nanos::MAX);
        if self.deadlines.is_some() && u128::from(stalled) * 10 < limit.as_nanos() {
            &[]
        } else {
            &self.stalls
        }
    }
}

impl Deadlines {
    /// Says which deadline has applied, and what the waits have done to the load.
    pub(super) fn explain(&self, judgement: &mut Judgement, brief: &Brief, record: &RunRecord) {
        let mut checks = judgement.verdict.checks.iter();
        if checks
            .any(|check| check.name == CheckName::RecoversWithin && check.status != CheckStatus::Liveness)
            && let Some(deadline) = record.recovery_deadline(brief)
        {
            judgement.state(&format!("note: the deadline for a recovery was {deadline}"));
        }
        if self.waited >= PROLONGATION_MIN {
            judgement.state(&format!(
                "note: the load was prolonged by {:.0} s, to wait for the store",
                self.waited as f64 / 1e9
            ));
        }
    }
}
