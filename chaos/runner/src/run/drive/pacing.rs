//! Fits the deadlines and the length of a run to the times that its store is measured to need.
//!
//! On a busy machine, clients fall behind. That changes no answer of a correct store, so the run waits a little for the operations that a
//! verdict needs. On stores other than `raft`, the steps of a built-in scenario also wait for the store to recover, since their times are
//! meant for the reference store.

use std::sync::atomic::Ordering;
use std::time::Duration;

use judge::facts::{Basis, Deadline};
use judge::{CONVERGE_TIMEOUT, Deadlines, has_enough_observations};
use record::Nanos;
use scenario::fault::{Pacer, PlannedFault, TRAFFIC_PATIENCE};
use scenario::monitor::SAMPLE_INTERVAL;
use scenario::store::Assumption;
use scenario::syntax::Within;
use scenario::{Checks, Scenario};
use storefile::guarantees::Allows;

use super::settle::FINAL_READS_TIMEOUT;
use super::{Driver, Run};

/// The most by which a load is prolonged.
pub(super) const PROLONGATION_MAX: Duration = Duration::from_secs(3600);

/// The pacer for a cluster that has taken `start` until its first write; absent if the load has nothing to wait for.
pub(super) fn pacer(run: &Run<'_>, start: Duration) -> Option<Pacer> {
    let scenario = run.scenario;
    let within = scenario.checks.recovers_within;
    // Nobody knows how long a command takes, and the next one must not hit a store that has not recovered.
    let adapt_to_commands = |pacer: &Pacer| {
        if scenario.commands().next().is_some() {
            pacer.adapt();
        }
    };
    let Some(file) = scenario.cluster.target.file().filter(|_| scenario.measures_deadlines()) else {
        let waits =
            !scenario.has_steps() && has_writes(scenario) && awaits_recovery(scenario, &scenario.expand());
        let deadline =
            written(within).unwrap_or(Deadline::new(Duration::from_nanos(TRAFFIC_PATIENCE), Basis::Scenario));
        return waits.then(|| Pacer::new(deadline)).inspect(adapt_to_commands);
    };
    let in_file = file.recovery_time().zip(file.recovers_within.as_ref());
    let in_file =
        in_file.map(|(limit, field)| Deadline::new(limit, Basis::StoreFile(file.cite(field.location()))));
    let pacer = Pacer::new(written(within).or(in_file).unwrap_or_else(|| scenario.measured_deadline(start)));
    // With `suitable-scenarios`, the faults in an external cluster last no longer than `chaos validate` has announced.
    if within == Within::Adaptive && !(run.is_external() && file.assumes(Assumption::SuitableScenarios)) {
        pacer.adapt();
    }
    adapt_to_commands(&pacer);
    Some(pacer)
}

fn has_writes(scenario: &Scenario) -> bool {
    let workload = &scenario.workload;
    let mut mixes = workload
        .groups
        .iter()
        .map(|group| group.mix)
        .chain(workload.groups.is_empty().then_some(workload.mix));
    mixes.any(|mix| [mix.put, mix.cas, mix.delete] != [0; 3])
}

/// Whether the load is planned to go on after the last fault.
fn awaits_recovery(scenario: &Scenario, plan: &[PlannedFault]) -> bool {
    let last = plan.iter().map(PlannedFault::end).max();
    last.is_some_and(|last| last + Scenario::RECOVERY_TIME_MIN <= scenario.duration.0)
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
        let scenario = self.run.scenario;
        let end = begin + scenario.duration.0.as_nanos() as Nanos;
        pacer.end_of_load(self.clock, end, awaits_recovery(scenario, plan)).await;
    }

    /// At the end of the load, waits a little for the operations and observations that a verdict needs. A greater `min_acknowledged` than
    /// the default is a demand on the throughput, and is not waited for.
    pub(super) async fn await_traffic(&self, workloads_have_enough: impl Fn() -> bool) {
        let scenario = self.run.scenario;
        let needed = Checks::ACKNOWLEDGED_MIN.min(scenario.checks.min_acknowledged.unwrap_or(u64::MAX));
        let brief = scenario.brief(&judge::RunRecord::default());
        let has_enough = || {
            self.acknowledged.load(Ordering::Relaxed) >= needed
                && (!has_writes(scenario) || self.pacer.as_ref().is_none_or(Pacer::has_seen_writes))
                && self.recorder.with_observations(|all| has_enough_observations(&brief, all))
                && workloads_have_enough()
        };
        let until = self.clock.now() + TRAFFIC_PATIENCE;
        while !has_enough() && self.clock.now() < until {
            tokio::time::sleep(SAMPLE_INTERVAL).await;
        }
    }

    /// The time for the first answer after the load.
    pub(super) fn timeout_after_load(&self) -> Duration {
        let pacer = self.pacer.as_ref().filter(|pacer| !pacer.has_missed_deadline(self.clock.now()));
        pacer.map_or(Duration::ZERO, |pacer| pacer.deadline().limit).max(FINAL_READS_TIMEOUT)
    }

    /// The deadlines after a load of this length.
    pub(super) fn deadlines(&self, length: Nanos) -> Option<Deadlines> {
        let (scenario, pacer) = (self.run.scenario, self.pacer.as_ref()?);
        let need_not_agree =
            self.guarantees.allows(Allows::Divergence) || scenario.checks.converges == Within::Off;
        let convergence = match written(scenario.checks.converges) {
            Some(deadline) => deadline,
            None if need_not_agree => Deadline::new(CONVERGE_TIMEOUT, Basis::NeedNotAgree),
            None => scenario.measured_deadline(self.start),
        };
        scenario.measures_deadlines().then(|| Deadlines {
            recovery: pacer.deadline(),
            convergence,
            start: self.start.as_nanos() as Nanos,
            waited: length.saturating_sub(scenario.duration.0.as_nanos() as Nanos),
        })
    }
}
