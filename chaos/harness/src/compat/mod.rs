//! The names of earlier releases. Each module here is re-exported by the one whose name it has.

#![allow(deprecated, reason = "earlier items are made of each other")]

mod released_scenario;

use server::faults::{Command, Loss};

use crate::cluster::{Cluster, ClusterError, Exit, NodeProcess};
use crate::fault::{Fault, Process};
use crate::store::Feature;
use crate::symptom::Symptom;

pub use released_scenario::{Checks, Faults, NeedsSpec, Scenario, Workload};

pub(crate) mod root {
    #[deprecated(since = "0.2.0", note = "use `monitor`")]
    #[doc(hidden)]
    pub mod watch {
        pub use crate::monitor::*;
    }

    #[deprecated(since = "0.2.0", note = "use `loadgen::place`")]
    #[doc(hidden)]
    pub mod place {
        pub use loadgen::place::{Place, PlaceError};
    }
}

pub(crate) mod clients {
    // A trait has no alias, and the re-export of one cannot be deprecated.
    #[doc(hidden)]
    pub use crate::clients::EventSink as Notebook;

    #[deprecated(since = "0.2.0", note = "use `ClientsConfig`")]
    #[doc(hidden)]
    pub type Crew = crate::clients::ClientsConfig;

    #[deprecated(since = "0.2.0", note = "use `FinishedSessions`")]
    #[doc(hidden)]
    pub type Calm = crate::clients::FinishedSessions;
}

pub(crate) mod monitor {
    #[deprecated(since = "0.2.0", note = "use `monitor::Monitor`")]
    #[doc(hidden)]
    pub type Watch = crate::monitor::Monitor;

    #[deprecated(since = "0.2.0", note = "use `monitor::MonitorGuard`")]
    #[doc(hidden)]
    pub type Watching = crate::monitor::MonitorGuard;

    #[deprecated(since = "0.2.0", note = "use `monitor::OnSample`")]
    #[doc(hidden)]
    pub type OnLook = crate::monitor::OnSample;

    #[deprecated(since = "0.2.0", note = "use `monitor::SAMPLE_INTERVAL`")]
    #[doc(hidden)]
    pub const LOOK_EVERY: std::time::Duration = crate::monitor::SAMPLE_INTERVAL;
}

pub(crate) mod scenario {
    use std::fmt;
    use std::time::Duration;

    use crate::syntax::{ByteRate, Span};

    #[doc(hidden)]
    pub use super::syntax::*;

    // No alias, through which variants could not be imported. A re-export cannot be deprecated.
    #[doc(hidden)]
    pub use crate::fault::Fault as Action;

    #[deprecated(since = "0.2.0", note = "use `Kill`, `Stop` or `Pause`")]
    #[doc(hidden)]
    pub type Outage = crate::fault::Kill;

    /// What a fault does to the traffic on a link.
    #[deprecated(since = "0.2.0", note = "use the variants of `Fault` with the same names")]
    #[doc(hidden)]
    #[derive(Debug, Clone, Copy, PartialEq)]
    pub enum Impairment {
        Latency { delay: Duration, jitter: Duration },
        Bandwidth { bytes_per_second: u64 },
        Reset,
        SlowClose { delay: Duration },
        Slice { bytes: u32, pause: Duration },
        LimitData { bytes: u32 },
    }

    /// Its parameters after a space; nothing if it has none.
    impl fmt::Display for Impairment {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            match *self {
                Impairment::Latency { delay, jitter } if jitter.is_zero() => write!(f, " {}", Span(delay)),
                Impairment::Latency { delay, jitter } => write!(f, " {} ± {}", Span(delay), Span(jitter)),
                Impairment::Bandwidth { bytes_per_second } => write!(f, " {}", ByteRate(bytes_per_second)),
                Impairment::Reset => Ok(()),
                Impairment::SlowClose { delay } => write!(f, " {}", Span(delay)),
                Impairment::Slice { bytes, pause } => write!(f, " {bytes} bytes every {}", Span(pause)),
                Impairment::LimitData { bytes } => write!(f, " {bytes} bytes"),
            }
        }
    }
}

pub(crate) mod syntax {
    #[doc(hidden)]
    pub use loadgen::yaml::{Place, Placed};
}

pub(crate) mod fault {
    use loadgen::RunClock;
    use reports::record::{FaultWindow, Nanos};
    use tokio::sync::watch;

    use crate::cluster::{Cluster, ClusterError};
    use crate::fault::{PlannedFault, injector};
    use crate::monitor::Monitor;
    use crate::syntax::Condition;
    use crate::testbed::Processes;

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
    pub struct Injector {
        injector: injector::Injector,
        monitor: Monitor,
        clock: RunClock,
        /// What has to be undone. `None` during a [`Loan`].
        testbed: Option<Processes<()>>,
    }

    impl Injector {
        /// An injector whose choices follow from `dice`.
        pub fn new(monitor: Monitor, clock: RunClock, dice: Dice) -> Injector {
            let (_, never_interrupted) = watch::channel(false);
            Injector {
                injector: injector::Injector::new(dice.seed),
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
            self.injector
                .give_up(self.clock.now(), planned, (fault, None), why)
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
}

#[doc(hidden)]
impl Fault {
    /// What is done each time: a stop for a rolling restart, else the fault itself.
    #[deprecated(since = "0.2.0", note = "use the fault itself, or `PlannedFault::action`")]
    pub fn action(&self) -> Fault {
        let step = self.steps(1).and_then(|steps| steps.into_iter().next());
        step.unwrap_or_else(|| self.clone())
    }

    /// Whether it makes processes unavailable.
    #[deprecated(since = "0.2.0", note = "use `PlannedFault::is_outage`")]
    pub fn is_outage(&self) -> bool {
        self.action().node_effects().is_outage()
    }

    /// Whether a process ends because of it, and another one takes its place.
    #[deprecated(since = "0.2.0", note = "match on the `Fault`")]
    pub fn ends_processes(&self) -> bool {
        self.action().node_effects().process == Process::Ends
    }

    /// Whether nodes inject it into themselves.
    #[deprecated(since = "0.2.0", note = "match on the `Fault`")]
    pub fn is_obeyed(&self) -> bool {
        self.node_effects().needs_fault_injection
    }

    /// Whether it has no effect on a node that is not running.
    #[deprecated(since = "0.2.0", note = "match on the `Fault`")]
    pub fn needs_process(&self) -> bool {
        self.needs_running_node()
    }

    /// Whether it changes what links do.
    #[deprecated(since = "0.2.0", note = "match on the `Fault`")]
    pub fn is_on_links(&self) -> bool {
        self.on_links().is_some()
    }
}

#[doc(hidden)]
impl Symptom {
    #[deprecated(since = "0.2.0", note = "use `is_violation`")]
    pub fn is_broken_promise(&self) -> bool {
        self.is_violation()
    }
}

impl stores::compat::NeedsFeature for Fault {
    fn needed_feature(self) -> Option<Feature> {
        #[allow(deprecated, reason = "so is the only caller")]
        let is_obeyed = self.is_obeyed();
        self.needs().or(is_obeyed.then_some(Feature::Machines))
    }
}

#[doc(hidden)]
impl crate::monitor::Monitor {
    #[deprecated(since = "0.2.0", note = "use `sample_now`")]
    pub async fn look_again(&self) {
        self.sample_now().await;
    }
}

#[doc(hidden)]
impl Cluster {
    #[deprecated(since = "0.2.0", note = "use `pause_all`")]
    pub async fn hold_still(&mut self) -> Result<(), ClusterError> {
        self.pause_all().await
    }

    #[deprecated(since = "0.2.0", note = "use `proxy_ports`")]
    pub fn doors(&self) -> Vec<u16> {
        self.proxy_ports()
    }

    #[deprecated(since = "0.2.0", note = "use `unsupported_checks`")]
    pub fn untold(&self) -> &'static [(&'static str, &'static str)] {
        self.unsupported_checks()
    }
}

#[doc(hidden)]
impl NodeProcess {
    /// The contents of its log. Empty if it cannot be read, and for a node on another host.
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

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn faults_have_the_properties_that_their_actions_had() {
        // Whether it is an outage, ends processes, is obeyed, needs a process, and is on links.
        let machines = Some(Feature::Machines);
        for (entry, expected, feature) in [
            ("kill: { target: n1", [true, true, false, true, false], None),
            ("pause: { target: n1", [true, false, false, true, false], None),
            (
                "rolling-restart: { between: 1s",
                [true, true, false, true, false],
                None,
            ),
            (
                "power-loss: { target: n1",
                [true, true, true, true, false],
                machines,
            ),
            (
                "disk: { target: n1, effect: full",
                [false, false, true, true, false],
                machines,
            ),
            (
                "latency: { target: n1, delay: 20ms",
                [false, false, false, false, true],
                None,
            ),
        ] {
            let text = format!("name: one\nduration: 60s\nfaults:\n  - {entry}, at: 1s, for: 2s }}\n");
            let scenario = crate::scenario::Scenario::parse("one.yaml", &text).unwrap();
            let action = scenario.faults.iter().next().unwrap().action();
            let found = [
                action.is_outage(),
                action.ends_processes(),
                action.is_obeyed(),
                action.needs_process(),
                action.is_on_links(),
            ];
            assert_eq!(
                (found, Feature::needed_for(action)),
                (expected, feature),
                "{entry}"
            );
        }
    }
}
