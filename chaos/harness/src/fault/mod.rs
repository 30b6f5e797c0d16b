//! The faults: one file for each kind.
//!
//! To add one, write a file like `example.rs` with its scenario fields, what it needs, its properties, and the `Testbed` calls that
//! inject and heal it. Declare the file below, and add a line at the end of a list in `faults!`. The parser, the schema, random
//! schedules that name it, admission, both engines and the verdict pick it up from there.

mod backup_restore;
mod bandwidth;
mod clock;
mod disk;
mod kill;
mod latency;
mod limit_data;
mod membership;
mod move_address;
mod partition;
mod pause;
mod power_loss;
mod reset;
mod rolling_restart;
mod slice;
mod slow_close;
mod snapshot;
mod stop;
mod transfer;

mod availability;
mod effects;
pub(crate) mod episode;
#[cfg(test)]
pub mod example;
mod failover;
mod fields;
pub(crate) mod injector;
mod limits;
mod obligations;
mod pacer;
mod patience;
mod planned;
mod random;
mod runner;
mod schedule;
mod situations;
mod target;
#[cfg(test)]
pub(crate) mod tests;

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::store::{Capability, Feature};
use crate::syntax::{Location, Problem, Spanned, Target};
use crate::testbed::{Injection, LinkFault, Result, Route, Testbed};
pub(crate) use availability::{Availability, Hit, Needs, Tolerance};
use fields::Fields;
pub(crate) use obligations::Obligations;
pub(crate) use pacer::Pacer;
pub(crate) use patience::{Deadline, FAILOVERS_PER_DEADLINE, Patience};

#[doc(hidden)]
pub use crate::compat::fault::*;
pub use disk::Effect;
pub(crate) use effects::{Data, Impact, NodeEffects, Process};
pub use fields::Timing;
pub(crate) use planned::INJECTIONS_MAX;
pub use planned::PlannedFault;
pub(crate) use random::{ExclusionGroup, FaultProfile, RandomParams, WARM_UP};
pub use runner::FaultStep;
pub(crate) use runner::{FaultProgress, FaultRunner};
pub(crate) use situations::capability_for;
pub(crate) use target::needs_leader;

/// A kind of fault. The rest of the suite uses faults only through this trait.
pub(crate) trait FaultKind: Fields + Sized {
    /// Its name in records and reports.
    const NAME: &'static str;
    /// All that a [`random`](FaultKind::random) fault of this kind may need. A refusal names the first one that is missing.
    const NEEDS: &'static [Capability];
    /// What a store has to offer besides, for a plain `random` to draw this kind.
    const DEFAULT_MIX_NEEDS: &'static [Capability] = &[];

    /// What this very fault needs to be injected and healed. A fault of links only needs those that it affects.
    fn needs(&self) -> Vec<Capability> {
        self.on_links()
            .map_or_else(|| Self::NEEDS.to_vec(), |fault| fault.route.needs())
    }

    /// What it does to nodes; the linter and the verdict use this.
    fn node_effects(&self) -> NodeEffects {
        NodeEffects::default()
    }

    /// In a random schedule, faults of the same group never overlap.
    const GROUP: ExclusionGroup = ExclusionGroup::Nodes;

    /// How it affects the cluster's availability.
    fn impact(&self) -> Impact {
        Impact::Targets
    }

    /// By how much it delays each message or sync at most, if it does nothing else.
    fn delay(&self) -> Option<Duration> {
        None
    }

    /// The bytes per second that it still lets through, if it does nothing else.
    fn throughput(&self) -> Option<u64> {
        None
    }

    /// The link fault, for a kind that only affects links.
    fn on_links(&self) -> Option<LinkFault> {
        None
    }

    /// One line for reports: the fault and its target.
    fn describe(&self, target: &str) -> String {
        format!("{} {target}", Self::NAME)
    }

    /// The target to use when a scenario names this one.
    fn effective_target(&self, target: Target) -> Target {
        target
    }

    /// Reports mistakes that are specific to this kind.
    fn check(&self, _cluster: ClusterContext, _found: &mut Vec<Problem>) {}

    /// Reports why random faults of this kind are impossible in a cluster, whatever their parameters.
    fn check_random(_cluster: ClusterContext, _found: &mut Vec<Problem>) {}

    /// The faults that it stands for, if it is planned as several. Only their own fields count: copy `for`, `every`, `times`, `when` and
    /// `until` from this one if they should apply. Each resolves its own target, so `leader` may be another node each time.
    fn steps(&self, _nodes: u8) -> Option<Vec<Fault>> {
        None
    }

    /// Random parameters. Only called for the kinds in the `random` list of `faults!`.
    fn random(_params: &mut RandomParams<'_>) -> Self {
        unreachable!("`{}` is not part of random schedules", Self::NAME)
    }

    /// Injects the fault. Kinds with [`on_links`](FaultKind::on_links) use the default.
    ///
    /// `for` begins when this returns, and until then, no other fault begins or ends. To spread a fault over a longer time, plan it as
    /// several [`steps`](FaultKind::steps).
    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        let fault = self
            .on_links()
            .expect("a fault without `on_links` implements `inject`");
        testbed.inject_link_fault(&fault, injection).await
    }

    /// Heals the fault. Returns false while healing is still in progress.
    async fn heal(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result<bool> {
        if let Some(fault) = self.on_links() {
            testbed.heal_link_fault(&fault, injection).await?;
        }
        Ok(true)
    }
}

/// The cluster that a fault is checked against.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ClusterContext {
    pub(crate) nodes: u32,
    /// Where the fault is in the scenario file.
    pub(crate) place: Option<Location>,
}

/// Defines [`Fault`] and everything else that depends on the list of kinds.
macro_rules! faults {
    (
        random: { $($(#[$about:meta])* $random:ident in $module:ident,)* }
        listed only: { $($(#[$about_listed:meta])* $listed:ident in $module_listed:ident,)* }
    ) => {
        $(pub use $module::$random;)*
        $(pub use $module_listed::$listed;)*

        /// One entry in a scenario's list of faults.
        #[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
        #[serde(rename_all = "kebab-case")]
        pub enum Fault {
            $($(#[$about])* $random($random),)*
            $($(#[$about_listed])* $listed($listed),)*
        }

        /// A kind of fault that random schedules can use, named as in a list of faults.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
        #[serde(rename_all = "kebab-case")]
        #[expect(missing_docs, reason = "documented at the variants of `Fault`")]
        pub enum RandomKind {
            $($random,)*
        }

        impl RandomKind {
            /// All kinds. Those of a plain `random` come first, so that a new kind at the end does not change the schedule of a seed.
            pub(crate) const ALL: &'static [RandomKind] = &[$(RandomKind::$random,)*];

            /// Its name in records and reports.
            pub(crate) fn name(self) -> &'static str {
                match self {
                    $(RandomKind::$random => $random::NAME,)*
                }
            }

            /// All that a random fault of this kind may need.
            pub(crate) fn needs(self) -> &'static [Capability] {
                match self {
                    $(RandomKind::$random => $random::NEEDS,)*
                }
            }

            fn default_mix_needs(self) -> &'static [Capability] {
                match self {
                    $(RandomKind::$random => $random::DEFAULT_MIX_NEEDS,)*
                }
            }

            /// Reports why random faults of this kind are impossible in a cluster.
            pub(crate) fn check_random(self, cluster: ClusterContext, found: &mut Vec<Problem>) {
                match self {
                    $(RandomKind::$random => $random::check_random(cluster, found),)*
                }
            }

            fn group(self) -> ExclusionGroup {
                match self {
                    $(RandomKind::$random => $random::GROUP,)*
                }
            }

            fn random(self, params: &mut RandomParams<'_>) -> Fault {
                match self {
                    $(RandomKind::$random => Fault::$random($random::random(params)),)*
                }
            }
        }

        /// Evaluates an expression for the fault inside any variant.
        macro_rules! each {
            ($self:ident, $fault:ident => $call:expr) => {
                match $self {
                    $(Fault::$random($fault) => $call,)*
                    $(Fault::$listed($fault) => $call,)*
                }
            };
        }
    };
}

faults! {
    random: {
        /// Adds a new node as a voter, and removes it after `for`.
        Membership in membership,
        /// Kills the process (SIGKILL), and restarts it on the same data after `for`.
        Kill in kill,
        /// Stops the process gracefully (SIGTERM), and restarts it on the same data after `for`.
        Stop in stop,
        /// Suspends the process (SIGSTOP), and resumes it (SIGCONT) after `for`.
        Pause in pause,
        /// Cuts the target's power: the process ends and unsynced writes are lost. It is restarted after `for`.
        PowerLoss in power_loss,
        /// Makes the target's disk fail, fill up, stall, slow down or return corrupt data.
        Disk in disk,
        /// Skews the clock that the target uses for elections, heartbeats and leases, and corrects it after `for`.
        Clock in clock,
        /// Asks the leader to transfer leadership to the target.
        Transfer in transfer,
        /// Makes the target take a snapshot and compact its log.
        Snapshot in snapshot,
        /// Cuts links between nodes, or between nodes and clients.
        Partition in partition,
        /// Adds latency to the target's links.
        Latency in latency,
        /// Limits the bandwidth of the target's links.
        Bandwidth in bandwidth,
        /// Resets the target's connections (TCP RST) as soon as anything is sent over them.
        Reset in reset,
        /// Delays the close of the target's connections: the other end learns of it late.
        SlowClose in slow_close,
        /// Closes each of the target's connections after a number of bytes, even in the middle of a message.
        LimitData in limit_data,
        /// Splits everything sent over the target's links into small pieces.
        Slice in slice,
        /// Copies the target's data directory; after `for`, kills the process and restarts it on the copy.
        BackupRestore in backup_restore,
        /// Stops the process (SIGTERM), and restarts it on the same data at another address after `for`. The other nodes are not
        /// informed.
        Move in move_address,
    }
    listed only: {
        /// Restarts all nodes in order: each is stopped gracefully and started again after `for`; the next one follows after
        /// `between`.
        RollingRestart in rolling_restart,
    }
}

impl Fault {
    /// Its name in records: the one in scenario files, but `stop` for each step of a rolling restart.
    pub fn name(&self) -> &'static str {
        fn name<K: FaultKind>(_: &K) -> &'static str {
            K::NAME
        }
        each!(self, fault => name(fault))
    }

    /// When it begins and ends, and how often it repeats.
    pub fn timing(&self) -> Timing<'_> {
        each!(self, fault => fault.timing())
    }

    /// Its target; `None` if the fault does not take one.
    pub fn target(&self) -> Option<&Spanned<Target>> {
        each!(self, fault => fault.target())
    }

    pub(crate) fn target_mut(&mut self) -> Option<&mut Target> {
        each!(self, fault => fault.target_mut())
    }

    /// One line for reports: the fault and its target.
    pub fn describe(&self, target: &str) -> String {
        each!(self, fault => fault.describe(target))
    }

    fn effective_target(&self, target: Target) -> Target {
        each!(self, fault => fault.effective_target(target))
    }

    pub(crate) fn steps(&self, nodes: u8) -> Option<Vec<Fault>> {
        each!(self, fault => fault.steps(nodes))
    }

    /// The feature that a store must support for this kind of fault, if any.
    pub fn needs(&self) -> Option<Feature> {
        fn needs<K: FaultKind>(_: &K) -> &'static [Capability] {
            K::NEEDS
        }
        let needs = each!(self, fault => needs(fault));
        needs.iter().find_map(|capability| capability.feature())
    }

    /// What it needs to be injected and healed, whatever its target.
    pub(crate) fn capabilities(&self) -> Vec<Capability> {
        each!(self, fault => fault.needs())
    }

    pub(crate) fn node_effects(&self) -> NodeEffects {
        each!(self, fault => fault.node_effects())
    }

    pub(crate) fn impact(&self) -> Impact {
        each!(self, fault => fault.impact())
    }

    pub(crate) fn delay(&self) -> Option<Duration> {
        each!(self, fault => fault.delay())
    }

    fn throughput(&self) -> Option<u64> {
        each!(self, fault => fault.throughput())
    }

    pub(crate) fn on_links(&self) -> Option<LinkFault> {
        each!(self, fault => fault.on_links())
    }

    /// Reports mistakes that are specific to this kind.
    pub(crate) fn check(&self, cluster: ClusterContext, found: &mut Vec<Problem>) {
        each!(self, fault => fault.check(cluster, found));
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        each!(self, fault => fault.inject(testbed, injection).await)
    }

    async fn heal(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result<bool> {
        each!(self, fault => fault.heal(testbed, injection).await)
    }
}
