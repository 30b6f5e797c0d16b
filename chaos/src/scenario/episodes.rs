//! What follows from the episodes of a scenario, and from all its faults, wherever they are written.

use std::time::Duration;

use super::{Fault, ScenarioSpec, Span, Spanned};
use crate::fault::NodeEffects;
use crate::fault::episode::Step;

/// Stands in for `T` in the defaults of a scenario that has none, and needs none.
const NOMINAL_FAILOVER_TIME: Duration = Duration::from_secs(1);

impl ScenarioSpec {
    /// The steps of the background and of all episodes.
    pub(crate) fn steps(&self) -> impl Iterator<Item = &Spanned<Step>> {
        let in_episodes = self.episodes.iter().flat_map(|episode| &episode.steps);
        self.background.iter().chain(in_episodes)
    }

    /// Whether any fault, listed or in a step, has such effects. Random faults have to be drawn.
    pub(crate) fn has_fault(&self, is_meant: impl Fn(NodeEffects) -> bool) -> bool {
        let listed = self.faults.iter().map(|fault| Fault::node_effects(fault));
        let in_steps = self.steps().map(|step| step.action.kind().node_effects());
        listed.chain(in_steps).any(is_meant)
    }

    /// Whether it has multiples of `T`, and does not say how long that is.
    pub(crate) fn lacks_failover_time(&self) -> bool {
        let mut timeouts = self.workload.groups.iter().filter_map(|group| group.timeout);
        let is_used = timeouts.any(|timeout| timeout.is_relative())
            || self.steps().any(|step| step.uses_failover_time());
        is_used && self.failover_time.is_none()
    }

    /// The scenario for a store with this failover time.
    pub(crate) fn with_failover_time(&self, failover_time: Duration) -> ScenarioSpec {
        ScenarioSpec {
            failover_time: Some(Span(failover_time).into()),
            ..self.clone()
        }
    }

    /// `T`, or one second as long as it is unknown.
    pub(crate) fn failover_time_or_nominal(&self) -> Duration {
        self.failover_time.map_or(NOMINAL_FAILOVER_TIME, |time| time.0)
    }
}
