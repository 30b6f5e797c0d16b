//! What follows from the episodes of a scenario, and from all its faults, wherever they are written.

use std::time::Duration;

use analysis::timeline::Tolerance;
use engine::groups::Shape;
use judge::facts::Deadline;
use judge::fault::NodeEffects;
use storefile::model::Kind;

use super::{Scenario, Spanned};
use crate::fault::episode::{EpisodePlan, Load, Step};
use crate::fault::{Obligations, Words};
use crate::store::{Assumption, Store};
use crate::syntax::Time;

/// Stands in for `T` in the defaults of a scenario that has none, and needs none.
const NOMINAL_FAILOVER_TIME: Duration = Duration::from_secs(1);
/// Far more than the last episode and the wait after it can take.
const OVERTIME_MAX: Duration = Duration::from_secs(3600);

impl Scenario {
    /// The scenario's episodes for a run with this seed, if it has any. The failover time has to be known if they refer to it.
    pub fn episode_plan(&self, seed: u64) -> Option<EpisodePlan> {
        let failover_time = self.failover_time_or_nominal();
        self.has_steps().then(|| EpisodePlan {
            background: self.background.clone(),
            episodes: self.episodes.clone(),
            failover_time,
            listed: self.faults.len(),
            // Probes would delay the faults of a list.
            probes_before_restarts: self.services() == super::Services::BeforeRestarts
                && self.faults.is_empty(),
            seed,
        })
    }

    /// Whether the scenario has episodes or a background, whose end is that of the load.
    pub fn has_steps(&self) -> bool {
        !self.episodes.is_empty() || !self.background.is_empty()
    }

    /// Whether the scenario has episodes, or is going to draw some.
    pub(super) fn has_episodes(&self) -> bool {
        !self.episodes.is_empty() || matches!(self.faults, super::Faults::Episodes(_))
    }

    /// Whether a run takes the deadlines that are not written from the times of its store. With episodes and `short-timeouts`, they follow
    /// from the failover time alone.
    pub fn measures_deadlines(&self) -> bool {
        self.cluster.target.file().is_some_and(|file| {
            file.recovers_within.is_some()
                || !(self.has_episodes() && file.assumes(Assumption::ShortTimeouts))
        })
    }

    /// The kinds of the nodes; none if all are alike, or only their addresses are known.
    pub fn kinds(&self) -> &'static [Kind] {
        if self.is_drill() { &[] } else { self.cluster.target.kinds() }
    }

    /// Whether clients connect to this node, which is counted from 0.
    pub fn takes_clients(&self, node: usize) -> bool {
        self.is_drill() || self.cluster.target.takes_clients(node)
    }

    /// Those of the nodes with these names that keep keys.
    pub fn with_keys(&self, nodes: &[String]) -> Vec<String> {
        if self.is_drill() { nodes.to_vec() } else { self.cluster.target.with_keys(nodes) }
    }

    /// Which faults the store has to withstand.
    pub fn tolerance(&self) -> Tolerance {
        let store = &self.cluster.target.value;
        let episodes = store.file().map(|file| (file.episodes.survives_delays, file.settle_time()));
        let (survives_delays, settle_time) = episodes.unwrap_or((true, None));
        Tolerance {
            fails_over: store.file().is_none_or(|file| file.fails_over()),
            shard_failures: store.file().and_then(|file| Some(file.shards?.tolerated_failures)),
            kinds: self.kinds(),
            is_reference: *store == Store::Raft,
            failover_time: self.failover_time.map(|time| time.0),
            timeout: self
                .workload
                .timeout
                .0
                .min(self.checks.recovers_within.deadline().unwrap_or(Duration::MAX)),
            survives_delays,
            survives_slow_disks: store.file().is_none_or(|file| file.episodes.survives_slow_disks),
            settle_time,
        }
    }

    /// The deadline if none is written, for a cluster that has taken `start` until its first write.
    pub fn measured_deadline(&self, start: Duration) -> Deadline {
        Deadline::measured((!self.is_drill()).then_some(start), self.failover_time.map(|time| time.0))
    }

    /// What a run waits for from the store; `None` if the scenario has neither episodes nor a deadline for recoveries.
    pub fn obligations(&self) -> Option<Obligations> {
        let (recovers, converges) =
            (self.checks.recovers_within.deadline(), self.checks.converges.deadline());
        let deadline = recovers.max(converges).unwrap_or_else(|| self.usual_deadline());
        // Not all nodes of a store with a fixed number of replicas hold data.
        let has_replicas = self.guarantees(&self.given_settings(&[])).replicas.is_some();
        let compares_indexes =
            converges.is_some() && self.assumes(Assumption::ComparableIndexes) && !has_replicas;
        let waits = recovers.is_some() || self.has_steps();
        waits.then(|| Obligations::new(deadline, self.tolerance(), compares_indexes))
    }

    /// The longest that the load may last. With episodes, it is ended when they are over, which may be after `duration`.
    pub(super) fn load_length_max(&self) -> Duration {
        self.duration.0 + OVERTIME_MAX * u32::from(self.has_steps())
    }

    /// The steps of the background and of all episodes.
    pub fn steps(&self) -> impl Iterator<Item = &Spanned<Step>> {
        let in_episodes = self.episodes.iter().flat_map(|episode| &episode.steps);
        self.background.iter().chain(in_episodes)
    }

    /// The commands that faults run and heal with.
    pub fn commands(&self) -> impl Iterator<Item = &Words> {
        self.faults.iter().flat_map(|fault| fault.kind.commands())
    }

    /// The shapes that episodes give the load.
    pub fn loads(&self) -> impl Iterator<Item = &Load> {
        self.episodes.iter().filter_map(|episode| episode.load.as_deref())
    }

    /// The time in which the usual load starts as many operations as the bursts of all episodes add, at most. `factor` is that of the
    /// operations which are meant.
    pub fn burst_seconds(&self, factor: fn(&Shape) -> f64) -> f64 {
        let bursts = self.episodes.iter().filter_map(|episode| {
            let shape = episode.load?.shape();
            let length = episode.longest(self.failover_time_or_nominal()) * episode.repetitions();
            Some((factor(&shape) - 1.0).max(0.0) * length.as_secs_f64())
        });
        bursts.sum()
    }

    /// The bytes of the large values of all episodes.
    pub fn large_bytes(&self) -> u64 {
        let bytes = self.episodes.iter().filter_map(|episode| {
            let shape = episode.load?.shape();
            Some(u64::from(episode.repetitions()) * u64::from(shape.large_values) * shape.large_size as u64)
        });
        bytes.sum()
    }

    /// Whether any fault, listed or in a step, has such effects. Random faults have to be drawn.
    pub fn has_fault(&self, is_meant: impl Fn(NodeEffects) -> bool) -> bool {
        let listed = self.faults.iter().map(|fault| fault.kind.node_effects());
        let in_steps = self.steps().map(|step| step.kind.node_effects());
        listed.chain(in_steps).any(is_meant)
    }

    /// Whether the scenario has multiples of `T`, and does not say how long that is.
    pub fn lacks_failover_time(&self) -> bool {
        let mut timeouts =
            self.workload.groups.iter().filter_map(|group| group.timeout).chain(self.workload.chores);
        let is_used = timeouts.any(|timeout| timeout.is_relative())
            || self.steps().any(|step| step.uses_failover_time())
            || self.loads().flat_map(Load::times).any(Time::is_relative);
        is_used && self.failover_time.is_none()
    }

    /// `T`, or one second as long as it is unknown.
    pub fn failover_time_or_nominal(&self) -> Duration {
        self.failover_time.map_or(NOMINAL_FAILOVER_TIME, |time| time.0)
    }
}
