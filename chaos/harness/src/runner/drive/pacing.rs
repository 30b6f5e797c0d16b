//! Fits the deadlines and the length of a run to the times that its store is measured to need.

use std::time::Duration;

use record::Nanos;
use stores::store::Allows;

use super::settle::FINAL_READS_TIMEOUT;
use super::{Driver, Run};
use crate::fault::{Basis, Deadline, DeadlineEstimator, Pacer, PlannedFault};
use crate::store::Assumption;
use crate::syntax::Within;
use crate::verdict::{CONVERGE_TIMEOUT, Deadlines};

/// The most by which a load is prolonged.
pub(super) const PROLONGATION_MAX: Duration = Duration::from_secs(3600);
/// If the last fault ends less than this before the end of the load, the load does not wait for a recovery.
const RECOVERY_TIME_MIN: Duration = Duration::from_millis(500);

/// The pacer for a cluster that has taken `start` until its first write; absent if the run measures no deadlines.
pub(super) fn pacer(run: &Run<'_>, start: Duration) -> Option<Pacer> {
    let scenario = run.scenario;
    let file = scenario
        .cluster
        .target
        .file()
        .filter(|_| scenario.measures_deadlines())?;
    let within = scenario.checks.recovers_within;
    let in_file = file.recovery_time().zip(file.recovers_within.as_ref());
    let in_file =
        in_file.map(|(limit, field)| Deadline::new(limit, Basis::StoreFile(file.cite(field.location()))));
    let estimator = DeadlineEstimator::new(written(within).or(in_file), start);
    let pacer = Pacer::new(estimator.with_failover_time(scenario.failover_time.map(|time| time.0)));
    // With `suitable-scenarios`, the faults in an external cluster last no longer than `chaos validate` has announced.
    if within == Within::ADAPTIVE && !(run.is_external() && file.assumes(Assumption::SuitableScenarios)) {
        pacer.adapt();
    }
    Some(pacer)
}

/// The deadline, if the scenario gives a fixed one.
fn written(within: Within) -> Option<Deadline> {
    let limit = within.deadline().filter(|_| !within.is_measured())?;
    Some(Deadline::new(limit, Basis::Scenario))
}

impl Driver<'_> {
    /// Waits until a paced load that began at `begin` may end. Any other load ends by itself.
    pub(super) async fn end_of_load(&self, begin: Nanos, plan: &[PlannedFault]) {
        let Some(pacer) = &self.pacer else {
            return std::future::pending().await;
        };
        let duration = self.run.scenario.duration.0;
        let last = plan.iter().map(PlannedFault::end).max();
        let awaits_recovery = last.is_some_and(|last| last + RECOVERY_TIME_MIN <= duration);
        pacer
            .end_of_load(self.clock, begin + duration.as_nanos() as Nanos, awaits_recovery)
            .await;
    }

    /// The time for the first answer after the load.
    pub(super) fn timeout_after_load(&self) -> Duration {
        let pacer = self
            .pacer
            .as_ref()
            .filter(|pacer| !pacer.has_missed_deadline(self.clock.now()));
        pacer
            .map_or(Duration::ZERO, |pacer| pacer.estimator().recovery().limit)
            .max(FINAL_READS_TIMEOUT)
    }

    /// The deadlines after a load of this length.
    pub(super) fn deadlines(&self, length: Nanos) -> Option<Deadlines> {
        let (scenario, estimator) = (self.run.scenario, self.pacer.as_ref()?.estimator());
        let need_not_agree =
            self.guarantees.allows(Allows::Divergence) || scenario.checks.converges == Within::Off;
        let convergence = match written(scenario.checks.converges) {
            Some(deadline) => deadline,
            None if need_not_agree => Deadline::new(CONVERGE_TIMEOUT, Basis::NeedNotAgree),
            None => estimator.measured(),
        };
        Some(Deadlines {
            recovery: estimator.recovery(),
            convergence,
            start: estimator.start.as_nanos() as Nanos,
            waited: length.saturating_sub(scenario.duration.0.as_nanos() as Nanos),
        })
    }
}
