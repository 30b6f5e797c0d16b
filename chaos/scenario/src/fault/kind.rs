//! What every kind of fault implements, and the same methods on [`Fault`].

use std::time::Duration;

use judge::fault::{Impact, NodeEffects, Process};
use tracer::Watch;

use super::episode::Nodes;
use super::fields::Fields;
use super::limits::DELAY_MIN;
use super::{Contribution, ExclusionGroup, Fault, ListedFault, RandomParams, Timing, each};
use crate::store::{Capability, Feature};
use crate::syntax::{Location, Problem, Spanned, Target, Time};
use crate::testbed::{Injection, LinkFault, Result, Testbed};

/// A kind of fault. The rest of the suite uses faults only through this trait.
pub(crate) trait FaultKind: Fields + Sized {
    /// The name of the kind in records and reports.
    const NAME: &'static str;
    /// All that a [`random`](FaultKind::random) fault of this kind may need. A refusal names the first one that is missing.
    const NEEDS: &'static [Capability];
    /// What a store has to offer without the tracer, for a plain `random` to draw this kind. Its seeds must not depend on the machine.
    const DEFAULT_MIX_NEEDS: &'static [Capability] = &[];
    /// In a random schedule, faults of the same group never overlap.
    const GROUP: ExclusionGroup = ExclusionGroup::Nodes;
    /// A multiple of `T` in a field is rounded to a multiple of this duration, and is at least as long.
    const RESOLUTION: Duration = DELAY_MIN;

    /// The capabilities needed to inject and heal this particular fault. A link fault needs only the links that it affects.
    fn capabilities(&self) -> Vec<Capability> {
        self.on_links().map_or_else(|| Self::NEEDS.to_vec(), |fault| fault.route.needs())
    }

    /// What the fault does to nodes; the linter and the verdict use this.
    fn node_effects(&self) -> NodeEffects {
        NodeEffects::default()
    }

    /// What the tracer has to watch, if it injects the fault.
    fn watch(&self) -> Watch {
        Watch::default()
    }

    /// How the fault affects the cluster's availability.
    fn impact(&self) -> Impact {
        Impact::Targets
    }

    /// Whether the target cannot serve, however long a client waits.
    fn keeps_from_serving(&self) -> bool {
        self.node_effects().is_outage()
    }

    /// What the fault contributes to the situations that a hunt counts.
    fn contribution(&self) -> Option<Contribution> {
        let effects = self.node_effects();
        match effects.process {
            Process::Runs => None,
            Process::Paused => Some(Contribution::Pause),
            Process::Ends if effects.is_graceful => Some(Contribution::Stop),
            Process::Ends => Some(Contribution::Crash),
        }
    }

    /// By how much the fault delays each message or sync at most, if it does nothing else.
    fn delay(&self) -> Option<Duration> {
        None
    }

    /// The bytes per second that the fault still lets through, if it does nothing else.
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

    /// One line for reports about a step with `between`.
    fn describe_between(&self, one: &str, other: &str) -> String {
        self.describe(&format!("between {one} and {other}"))
    }

    /// For a step with `between`: changes the fields by which the verdict would assume that other links are affected.
    fn limit_to_two_sides(&mut self) {}

    /// Restores the relations between fields after multiples of `T` have become durations.
    fn after_scaling(&mut self) {}

    /// The node through which the fault is requested, if the scenario names one. [`Injection::via`] has its number.
    fn via(&self) -> Option<&Spanned<Nodes>> {
        None
    }

    /// The target to use when a scenario names this one.
    fn effective_target(&self, target: Target) -> Target {
        target
    }

    /// Reports mistakes that are specific to this kind.
    fn check(&self, _context: Context, _found: &mut Vec<Problem>) {}

    /// Reports a step that names a group of up to `size` nodes, more than one, where this kind takes a single node.
    fn check_group(&self, _group: &Spanned<Nodes>, _size: usize, _found: &mut Vec<Problem>) {}

    /// Reports why random faults of this kind are impossible in a cluster, whatever their parameters.
    fn check_random(_context: Context, _found: &mut Vec<Problem>) {}

    /// The faults that a listed fault with this timing stands for, if it is planned as several. Only for the kinds that are `listed only`.
    fn parts(&self, _timing: &Timing, _nodes: u8) -> Option<Vec<ListedFault>> {
        None
    }

    /// Draws the fields, and may replace the target in `params`. Only called for the kinds in the `random` list of `faults!`.
    fn random(_params: &mut RandomParams<'_>) -> Self {
        unreachable!("`{}` is not part of random schedules", Self::NAME)
    }

    /// Injects the fault. Kinds with [`on_links`](FaultKind::on_links) use the default.
    ///
    /// `for` begins when this returns, and until then, no other fault begins or ends.
    ///
    /// In a run with episodes, an operation returns before its effect is proven. Call `testbed.defer_proofs(false)` first if a second
    /// operation depends on that effect.
    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        let fault = self.on_links().expect("a fault without `on_links` implements `inject`");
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

/// What the fields of a fault are checked against.
#[derive(Debug, Clone, Copy)]
pub struct Context {
    pub nodes: u32,
    /// Where the fault is in the scenario file.
    pub place: Option<Location>,
    /// The target of a listed fault; `None` for a step.
    pub target: Option<Spanned<Target>>,
    /// How long the fault lasts; zero if that is unknown.
    pub length: Duration,
}

/// Defines methods of [`Fault`] that call the method of its kind.
macro_rules! forward {
    ($($visibility:vis fn $name:ident($($argument:ident: $type:ty),*) $(-> $result:ty)?;)*) => {$(
        #[doc = concat!("See `FaultKind::", stringify!($name), "`.")]
        $visibility fn $name(&self, $($argument: $type),*) $(-> $result)? {
            each!(self, kind => kind.$name($($argument),*))
        }
    )*};
}

/// The constants of a kind.
struct Constants {
    name: &'static str,
    needs: &'static [Capability],
    resolution: Duration,
    has_target: bool,
    is_lasting: bool,
}

impl Fault {
    forward! {
        pub fn describe(target: &str) -> String;
        pub(super) fn describe_between(one: &str, other: &str) -> String;
        pub fn capabilities() -> Vec<Capability>;
        pub fn node_effects() -> NodeEffects;
        pub(crate) fn watch() -> Watch;
        pub(crate) fn impact() -> Impact;
        pub(crate) fn keeps_from_serving() -> bool;
        pub fn contribution() -> Option<Contribution>;
        pub fn delay() -> Option<Duration>;
        pub(super) fn throughput() -> Option<u64>;
        pub fn on_links() -> Option<LinkFault>;
        pub fn via() -> Option<&Spanned<Nodes>>;
        pub(super) fn effective_target(target: Target) -> Target;
        pub(super) fn parts(timing: &Timing, nodes: u8) -> Option<Vec<ListedFault>>;
        pub fn check(context: Context, found: &mut Vec<Problem>);
        pub(crate) fn check_group(group: &Spanned<Nodes>, size: usize, found: &mut Vec<Problem>);
    }

    fn constants(&self) -> Constants {
        fn of<K: FaultKind>(_: &K) -> Constants {
            Constants {
                name: K::NAME,
                needs: K::NEEDS,
                resolution: K::RESOLUTION,
                has_target: K::HAS_TARGET,
                is_lasting: K::IS_LASTING,
            }
        }
        each!(self, kind => of(kind))
    }

    /// The name of the kind in scenarios and records.
    pub fn name(&self) -> &'static str {
        self.constants().name
    }

    pub fn has_target(&self) -> bool {
        self.constants().has_target
    }

    /// Whether the fault stays in force until it is healed.
    pub(crate) fn is_lasting(&self) -> bool {
        self.constants().is_lasting
    }

    /// The feature that a store must support for this kind of fault, if any.
    pub fn feature(&self) -> Option<Feature> {
        self.constants().needs.iter().find_map(|capability| capability.feature())
    }

    /// The times among the fields of the kind, such as a delay.
    pub fn times(&self) -> Vec<Spanned<Time>> {
        let mut fault = self.clone();
        let times = each!(&mut fault, kind => kind.times_mut());
        times.into_iter().map(|time| *time).collect()
    }

    /// The fault with durations in the place of all multiples of `T`. Only such a fault may be checked or injected.
    pub(crate) fn scaled(&self, failover_time: Duration) -> Fault {
        let (mut fault, resolution) = (self.clone(), self.constants().resolution);
        let mut relative = each!(&mut fault, kind => kind.times_mut());
        relative.retain(|time| time.is_relative());
        if !relative.is_empty() {
            for time in relative {
                let units = time.at(failover_time).div_duration_f64(resolution);
                time.value = Time::Fixed(resolution * units.round().max(1.0) as u32);
            }
            each!(&mut fault, kind => kind.after_scaling());
        }
        fault
    }

    pub(super) fn limit_to_two_sides(&mut self) {
        each!(self, kind => kind.limit_to_two_sides());
    }

    pub(super) async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        each!(self, kind => kind.inject(testbed, injection).await)
    }

    pub(super) async fn heal(
        &self,
        testbed: &mut impl Testbed,
        injection: &mut Injection<'_>,
    ) -> Result<bool> {
        each!(self, kind => kind.heal(testbed, injection).await)
    }
}
