//! The deprecated items about faults.

use harness::cluster::released_error;
use harness::compat::FaultProperties;
use loadgen::RunClock;
use reports::record::{FaultWindow, Nanos};

use super::{Fault, PlannedFault};
use crate::cluster::{Cluster, ClusterError};
use crate::convert::Frozen;
use crate::monitor::Monitor;
use crate::store::Feature;
use crate::syntax::Condition;

/// The source of all random choices of an [`Injector`].
#[deprecated(since = "0.2.0", note = "use `runner::run`, whose options have the seed")]
#[doc(hidden)]
pub struct Dice {
    seed: u64,
}

impl Dice {
    /// The choices that follow from `seed`.
    pub fn new(seed: u64) -> Dice {
        Dice { seed }
    }
}

/// Injects and heals faults on a cluster that the caller owns. It passes each call on to the injector of the runner.
#[deprecated(
    since = "0.2.0",
    note = "use `runner::run`, which injects the faults of a scenario"
)]
#[doc(hidden)]
pub struct Injector(harness::compat::Injector);

impl Injector {
    /// An injector whose choices follow from `dice`.
    pub fn new(monitor: Monitor, clock: RunClock, dice: Dice) -> Injector {
        Injector(harness::compat::Injector::new(monitor.0, clock, dice.seed))
    }

    /// Whether the target can be resolved now. Some targets need a leader.
    pub fn finds_target(&self, fault: &PlannedFault) -> bool {
        self.0.finds_target(&fault.to_working())
    }

    /// Injects a fault, and returns its label. `planned` identifies it for [`Injector::heal`].
    pub async fn inject(
        &mut self,
        cluster: &mut Cluster,
        planned: usize,
        fault: &PlannedFault,
    ) -> Result<String, ClusterError> {
        self.0
            .inject(&mut cluster.0, planned, &fault.to_working())
            .await
            .map_err(released_error)
    }

    /// Records a fault that could not be injected, and why. Returns its label.
    pub fn give_up(&mut self, planned: usize, fault: &PlannedFault, why: String) -> String {
        self.0.give_up(planned, &fault.to_working(), why)
    }

    /// Heals a fault, and returns its label. `None` if it is not in force, or stays so until a later call.
    pub async fn heal(
        &mut self,
        cluster: &mut Cluster,
        planned: usize,
    ) -> Result<Option<String>, ClusterError> {
        self.0.heal(&mut cluster.0, planned).await.map_err(released_error)
    }

    /// Records whether the `until` condition of a fault held, before it is healed.
    pub fn ended_by(&mut self, planned: usize, until: Condition, held: bool) {
        self.0.ended_by(planned, until, held);
    }

    /// Whether a fault was injected and is not healed yet.
    pub fn is_in_force(&self, planned: usize) -> bool {
        self.0.is_in_force(planned)
    }

    /// When a fault that is in force was confirmed.
    pub fn injected_at(&self, planned: usize) -> Option<Nanos> {
        self.0.injected_at(planned)
    }

    /// Heals all faults that are still in force. Continues after errors, and returns them.
    pub async fn heal_all(&mut self, cluster: &mut Cluster) -> Vec<ClusterError> {
        let errors = self.0.heal_all(&mut cluster.0).await;
        errors.into_iter().map(released_error).collect()
    }

    /// All faults that were injected or given up, in the order of the plan, each with its index there.
    pub fn into_windows(self) -> Vec<(usize, FaultWindow)> {
        self.0.into_windows()
    }
}

#[doc(hidden)]
impl Fault {
    fn properties(&self) -> FaultProperties {
        FaultProperties::from(&self.action().to_working().kind)
    }

    /// What is done each time: a stop for a rolling restart, else the fault itself.
    #[deprecated(since = "0.2.0", note = "use the fault itself, or `PlannedFault::action`")]
    pub fn action(&self) -> Fault {
        let first = self.to_working().parts(1).swap_remove(0);
        Fault::from_working(first).expect("a released fault has released parts")
    }

    /// Whether the fault makes processes unavailable.
    #[deprecated(since = "0.2.0", note = "use `PlannedFault::is_outage`")]
    pub fn is_outage(&self) -> bool {
        self.properties().is_outage
    }

    /// Whether a process ends because of the fault, and another one takes its place.
    #[deprecated(since = "0.2.0", note = "match on the `Fault`")]
    pub fn ends_processes(&self) -> bool {
        self.properties().ends_processes
    }

    /// Whether nodes inject the fault into themselves.
    #[deprecated(since = "0.2.0", note = "match on the `Fault`")]
    pub fn is_obeyed(&self) -> bool {
        self.properties().is_obeyed
    }

    /// Whether the fault has no effect on a node that is not running.
    #[deprecated(since = "0.2.0", note = "match on the `Fault`")]
    pub fn needs_process(&self) -> bool {
        self.properties().needs_process
    }

    /// Whether the fault changes what links do.
    #[deprecated(since = "0.2.0", note = "match on the `Fault`")]
    pub fn is_on_links(&self) -> bool {
        self.properties().is_on_links
    }
}

impl stores::compat::NeedsFeature for Fault {
    fn needed_feature(self) -> Option<Feature> {
        self.needs().or(self.is_obeyed().then_some(Feature::Machines))
    }
}
