//! The deadlines of a run that has measured its store, instead of assuming the times of the reference store.

use std::time::Duration;

use record::{CheckName, CheckStatus, Nanos};

use super::{Judgement, RunRecord};
use crate::fault::Deadline;
use crate::scenario::Scenario;
use crate::store::Assumption;
use crate::testbed::{Stall, stalled};

/// A load that overruns its plan by less than this has only waited for its last operations.
const PROLONGATION_MIN: Nanos = 2_000_000_000;

/// The deadlines at the end of the load.
pub(crate) struct Deadlines {
    pub(crate) recovery: Deadline,
    pub(crate) convergence: Deadline,
    /// By how much the load was prolonged.
    pub(crate) waited: Nanos,
}

impl RunRecord {
    /// The deadline of `recovers_within`; absent if that check is off.
    pub(crate) fn recovery_limit(&self, scenario: &Scenario) -> Option<Duration> {
        let written = scenario.checks.recovers_within.without_sentinel().deadline()?;
        Some(
            self.deadlines
                .as_ref()
                .map_or(written, |deadlines| deadlines.recovery.limit),
        )
    }

    /// The deadline of `converges`; absent if that check is off.
    pub(crate) fn convergence_limit(&self, scenario: &Scenario) -> Option<Duration> {
        let written = scenario.checks.converges.without_sentinel().deadline()?;
        Some(
            self.deadlines
                .as_ref()
                .map_or(written, |deadlines| deadlines.convergence.limit),
        )
    }
}

impl Deadlines {
    /// The stalls of the machine, unless they total less than a tenth of the deadline: a busy machine has some in every minute.
    pub(super) fn excusing<'a>(&self, stalls: &'a [Stall]) -> &'a [Stall] {
        let stalled = stalled(stalls, 0, Nanos::MAX);
        if u128::from(stalled) * 10 < self.recovery.limit.as_nanos() {
            &[]
        } else {
            stalls
        }
    }

    /// Says which deadline has applied, and what the waits have done to the load.
    pub(super) fn explain(&self, judgement: &mut Judgement, scenario: &Scenario, record: &RunRecord) {
        let status = |name: CheckName| {
            let mut checks = judgement.verdict.checks.iter();
            checks.find(|check| check.name == name).map(|check| check.status)
        };
        let (recovery, traffic) = (status(CheckName::RecoversWithin), status(CheckName::Traffic));
        if recovery.is_some_and(|status| status != CheckStatus::Liveness) {
            judgement.state(&format!(
                "note: the deadline for a recovery was {}",
                self.recovery.why
            ));
        }
        if self.waited >= PROLONGATION_MIN {
            judgement.state(&format!(
                "note: the load was prolonged by {:.0} s, to wait for the store",
                self.waited as f64 / 1e9
            ));
        }
        let counts = record.load.load.counts;
        let is_reported = scenario.cluster.target.assumes(Assumption::SuitableScenarios)
            && traffic != Some(CheckStatus::Pass);
        if counts.unsent * 2 > counts.total() && recovery != Some(CheckStatus::Liveness) && !is_reported {
            judgement.state(
                "note: most of the load was never sent, since the clients still waited for earlier operations; the verdict is \
                 about what was sent. Lower `workload.rate`, or raise `workload.clients`",
            );
        }
    }
}
