//! The deadlines that a run is judged by: those of its scenario, those that it has measured, or others that are given afterwards.

use std::time::Duration;

use record::{CheckName, CheckStatus, Nanos};
use scenario::Scenario;
use scenario::fault::{Basis, Deadline};
use scenario::syntax::{Span, Within};
use scenario::testbed::{Stall, stalled};
use serde::{Deserialize, Serialize};

use super::{Judgement, RunRecord};

/// A load that overruns its plan by less than this has only waited for its last operations.
const PROLONGATION_MIN: Nanos = 2_000_000_000;

/// How long a run waits for convergence if no check sets a limit.
pub const CONVERGE_TIMEOUT: Duration = Duration::from_secs(10);

/// What a scenario says about deadlines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct WrittenDeadlines {
    pub(super) recovers_within: Within,
    pub(super) converges: Within,
}

impl WrittenDeadlines {
    pub(super) fn of(scenario: &Scenario) -> WrittenDeadlines {
        WrittenDeadlines {
            recovers_within: scenario.checks.recovers_within,
            converges: scenario.checks.converges,
        }
    }
}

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
    fn fixed_deadline(&self, scenario: &Scenario, which: fn(&Deadlines) -> &Deadline) -> Option<Deadline> {
        let own = self.deadlines.as_ref()?;
        Some(match which(own) {
            raised if raised.was_raised() => scenario.measured_deadline(Duration::from_nanos(own.start)),
            fixed => fixed.clone(),
        })
    }

    /// The deadline for a recovery, unless it is plainly that of the scenario.
    pub(super) fn recovery_deadline(&self, scenario: &Scenario) -> Option<Deadline> {
        replacement(scenario.checks.recovers_within, self.written.map(|own| own.recovers_within))
            .or_else(|| self.fixed_deadline(scenario, |own| &own.recovery))
    }

    /// The time that the nodes have to agree, also if no check demands that.
    pub fn convergence_deadline(&self, scenario: &Scenario) -> Deadline {
        let asked = scenario.checks.converges;
        replacement(asked, self.written.map(|own| own.converges))
            .or_else(|| self.fixed_deadline(scenario, |own| &own.convergence))
            .unwrap_or_else(|| Deadline::new(asked.deadline().unwrap_or(CONVERGE_TIMEOUT), Basis::Scenario))
    }

    /// The deadline of `recovers_within`; absent if that check is off.
    pub fn recovery_limit(&self, scenario: &Scenario) -> Option<Duration> {
        let written = scenario.checks.recovers_within.deadline()?;
        Some(self.recovery_deadline(scenario).map_or(written, |deadline| deadline.limit))
    }

    /// The deadline of `converges`; absent if that check is off.
    pub fn convergence_limit(&self, scenario: &Scenario) -> Option<Duration> {
        (scenario.checks.converges != Within::Off).then(|| self.convergence_deadline(scenario).limit)
    }

    /// The scenario with the deadlines that the run has waited for, if it is now judged by others.
    pub(super) fn with_own_deadlines(&self, scenario: &Scenario) -> Option<Scenario> {
        let own = self.written.filter(|own| *own != WrittenDeadlines::of(scenario))?;
        let mut ran = scenario.clone();
        (ran.checks.recovers_within, ran.checks.converges) = (own.recovers_within, own.converges);
        Some(ran)
    }

    /// A note for each deadline that is not that of the run.
    pub(super) fn other_deadlines(&self, scenario: &Scenario) -> Vec<String> {
        let Some(ran) = self.with_own_deadlines(scenario) else {
            return Vec::new();
        };
        let shown =
            |limit: Option<Duration>| limit.map_or("false".to_owned(), |limit| Span(limit).to_string());
        let both = [
            (CheckName::RecoversWithin, self.recovery_limit(scenario), self.recovery_limit(&ran)),
            (CheckName::Converges, self.convergence_limit(scenario), self.convergence_limit(&ran)),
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
    pub(super) fn explain(&self, judgement: &mut Judgement, scenario: &Scenario, record: &RunRecord) {
        let mut checks = judgement.verdict.checks.iter();
        if checks
            .any(|check| check.name == CheckName::RecoversWithin && check.status != CheckStatus::Liveness)
            && let Some(deadline) = record.recovery_deadline(scenario)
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
