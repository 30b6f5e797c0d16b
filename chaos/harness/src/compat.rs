//! What the deprecated items of `chaos` need from inside this crate. No other module imports it.

use loadgen::RunClock;
use record::{FaultWindow, Nanos};
use server::faults::{Command, Loss};
use tokio::sync::watch;

use crate::cluster::{Cluster, ClusterError, Exit, NodeProcess};
use crate::fault::{Fault, PlannedFault, Process, injector};
use crate::monitor::Monitor;
use crate::symptom::Symptom;
use crate::syntax::Condition;
use crate::testbed::Processes;

/// Injects and heals faults on a cluster that the caller owns. It passes each call on to the injector of the runner.
pub struct Injector {
    injector: injector::Injector,
    monitor: Monitor,
    clock: RunClock,
    /// The testbed, which tracks what has to be undone. `None` during a [`Loan`].
    testbed: Option<Processes<()>>,
}

impl Injector {
    /// An injector whose choices follow from `seed`.
    pub fn new(monitor: Monitor, clock: RunClock, seed: u64) -> Injector {
        let (_, never_interrupted) = watch::channel(false);
        Injector {
            injector: injector::Injector::new(seed),
            testbed: Some(Processes::without_cluster(
                monitor.clone(),
                clock,
                never_interrupted,
            )),
            monitor,
            clock,
        }
    }

    /// Whether the target can be resolved now. Some targets need a leader.
    pub fn finds_target(&self, fault: &PlannedFault) -> bool {
        injector::Injector::has_target(&self.monitor, fault)
    }

    /// Injects a fault, and returns its label. `planned` identifies it for [`Injector::heal`].
    pub async fn inject(
        &mut self,
        cluster: &mut Cluster,
        planned: usize,
        fault: &PlannedFault,
    ) -> Result<String, ClusterError> {
        let mut loan = Loan::new(&mut self.testbed, cluster);
        self.injector.inject(loan.testbed(), planned, fault).await
    }

    /// Records a fault that could not be injected, and why. Returns its label.
    pub fn give_up(&mut self, planned: usize, fault: &PlannedFault, why: String) -> String {
        self.injector.give_up(self.clock.now(), planned, fault, None, why)
    }

    /// Heals a fault, and returns its label. `None` if it is not in force, or stays so until a later call.
    pub async fn heal(
        &mut self,
        cluster: &mut Cluster,
        planned: usize,
    ) -> Result<Option<String>, ClusterError> {
        let mut loan = Loan::new(&mut self.testbed, cluster);
        self.injector.heal(loan.testbed(), planned).await
    }

    /// Records whether the `until` condition of a fault held, before it is healed.
    pub fn ended_by(&mut self, planned: usize, until: Condition, held: bool) {
        self.injector.ended_by(self.clock.now(), planned, until, held);
    }

    /// Whether a fault was injected and is not healed yet.
    pub fn is_in_force(&self, planned: usize) -> bool {
        self.injector.is_in_force(planned)
    }

    /// When a fault that is in force was confirmed.
    pub fn injected_at(&self, planned: usize) -> Option<Nanos> {
        self.injector.injected_at(planned)
    }

    /// Heals all faults that are still in force. Continues after errors, and returns them.
    pub async fn heal_all(&mut self, cluster: &mut Cluster) -> Vec<ClusterError> {
        let mut loan = Loan::new(&mut self.testbed, cluster);
        self.injector.heal_all(loan.testbed()).await
    }

    /// All faults that were injected or given up, in the order of the plan, each with its index there.
    pub fn into_windows(self) -> Vec<(usize, FaultWindow)> {
        self.injector.into_windows()
    }
}

/// Joins a testbed with the caller's cluster for one call, and puts it back even if the call is cancelled.
struct Loan<'a> {
    testbed: Option<Processes<&'a mut Cluster>>,
    home: &'a mut Option<Processes<()>>,
}

impl<'a> Loan<'a> {
    fn new(home: &'a mut Option<Processes<()>>, cluster: &'a mut Cluster) -> Loan<'a> {
        let testbed = home.take().map(|testbed| testbed.with_cluster(cluster));
        Loan { testbed, home }
    }

    fn testbed(&mut self) -> &mut Processes<&'a mut Cluster> {
        self.testbed.as_mut().expect("the previous loan has put it back")
    }
}

impl Drop for Loan<'_> {
    fn drop(&mut self) {
        *self.home = self.testbed.take().map(|testbed| testbed.with_cluster(()));
    }
}

/// The results of the deprecated methods of `chaos::fault::Fault`.
#[expect(missing_docs, reason = "documented at those methods")]
pub struct FaultProperties {
    pub is_outage: bool,
    pub ends_processes: bool,
    pub is_obeyed: bool,
    pub needs_process: bool,
    pub is_on_links: bool,
}

impl From<&Fault> for FaultProperties {
    fn from(fault: &Fault) -> FaultProperties {
        let effects = fault.node_effects();
        FaultProperties {
            is_outage: effects.is_outage(),
            ends_processes: effects.process == Process::Ends,
            is_obeyed: effects.needs_fault_injection,
            needs_process: fault.needs_running_node(),
            is_on_links: fault.on_links().is_some(),
        }
    }
}

#[doc(hidden)]
impl Symptom {
    #[deprecated(since = "0.2.0", note = "use `is_violation`")]
    pub fn is_broken_promise(&self) -> bool {
        self.is_violation()
    }
}

#[doc(hidden)]
impl NodeProcess {
    /// The contents of the node's log. Empty if it cannot be read, and for a node on another host.
    #[deprecated(since = "0.2.0", note = "use `log`")]
    pub fn said(&self) -> String {
        match self.host() {
            None => std::fs::read_to_string(&self.node_spec().log).unwrap_or_default(),
            Some(_) => String::new(),
        }
    }

    #[deprecated(since = "0.2.0", note = "use `send_command`")]
    pub async fn tell(&mut self, command: Command) -> Result<(), ClusterError> {
        self.send_command(command).await
    }

    #[deprecated(since = "0.2.0", note = "use `await_power_off`")]
    pub async fn dark(&mut self) -> Result<(i32, Loss), ClusterError> {
        self.await_power_off().await
    }

    #[deprecated(since = "0.2.0", note = "use `allow_exit`")]
    pub fn excuse(&mut self, exit_code: Option<i32>) {
        self.allow_exit(exit_code);
    }

    #[deprecated(since = "0.2.0", note = "use `allowed_exit`")]
    pub async fn excused_end(&mut self, wait: bool) -> Result<Option<Exit>, ClusterError> {
        self.allowed_exit(wait).await
    }
}
