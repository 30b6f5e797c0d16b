//! Random schedules for `faults: random`, with the default kinds of faults or with selected ones.
//!
//! This is swarm testing (Groce et al., ISSTA 2012; TigerBeetle's simulator does the same). Each seed first selects some kinds of
//! faults and their frequency, duration and spacing, and then draws the faults. One run may be all about leaders that crash in
//! quick succession, the next about long partitions with slow links; few runs are average.
//!
//! A correct cluster must survive every schedule. The same seed gives the same schedule.

use std::time::Duration;

use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

use super::{ListedFault, RandomKind, Timing};
use crate::store::{Capability, Store};
use crate::syntax::{Links, Span, Spanned, Target};

/// Time before the first fault, as a baseline.
pub(crate) const WARM_UP: Duration = Duration::from_secs(3);
/// Time between two faults of the same group.
const EXCLUSIVE_FAULT_GAP: Duration = Duration::from_millis(300);
/// Separates the random numbers of the schedule from those used later to pick targets.
const SCHEDULE_RNG_STREAM: u64 = 1;
/// The number of kinds in a plain `random`.
const DEFAULT_KIND_COUNT: usize = 16;

/// The common parameters of a random fault.
pub(crate) struct RandomParams<'a> {
    /// The number of nodes in the cluster.
    pub(super) nodes: u32,
    pub(super) store: &'a Store,
    /// Mostly one node, often the leader; sometimes so many that the cluster loses its quorum, since they come back.
    pub(super) target: Spanned<Target>,
    /// Mostly the links between nodes, unless there is only one node.
    pub(super) links: Spanned<Links>,
    /// For all other parameters.
    pub(super) rng: &'a mut ChaCha8Rng,
}

/// Faults of the same group must not overlap, because one would remove what the other needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ExclusionGroup {
    /// Changes of membership.
    Members,
    /// Faults of processes and machines.
    Nodes,
    /// Cut links.
    Partitions,
    /// Slow or unreliable links.
    Traffic,
}

impl RandomKind {
    /// The kinds in a plain `random`.
    pub(crate) fn default_kinds() -> &'static [RandomKind] {
        &RandomKind::ALL[..DEFAULT_KIND_COUNT]
    }

    /// Whether nodes lose what they have not synced.
    pub fn cuts_power(self) -> bool {
        self == RandomKind::PowerLoss
    }

    /// Whether a plain `random` may draw this kind for this store.
    pub(crate) fn is_default_for(self, store: &Store) -> bool {
        // The schedule of a seed must not depend on the `operators` of a store file.
        if matches!(self, RandomKind::Transfer | RandomKind::Snapshot) && *store != Store::Raft {
            return false;
        }
        let mut needs = self.needs().iter();
        self.default_mix_needs().iter().all(|need| store.declares(*need))
            && needs.all(|need| {
                store.offers(*need) && (*need != Capability::PeerLinks || store.draws_link_faults())
            })
    }
}

/// The distribution from which one run's faults are drawn.
pub(crate) struct FaultProfile<'a> {
    nodes: u32,
    store: &'a Store,
    rng: ChaCha8Rng,
    /// The relative frequency of each kind.
    weights: Vec<(RandomKind, f64)>,
    /// Mean time between the starts of two faults.
    gap: Duration,
    /// Mean duration of a fault.
    length: Duration,
}

impl<'a> FaultProfile<'a> {
    /// The profile for this seed, with faults of the `named` kinds, or else of the default ones for the store.
    pub(crate) fn draw(nodes: u32, store: &'a Store, named: Option<&[RandomKind]>, seed: u64) -> Self {
        let kinds = named.unwrap_or(RandomKind::default_kinds());
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(SCHEDULE_RNG_STREAM);
        let random_weight = |kind: &RandomKind| {
            if kinds.contains(kind) && rng.random_bool(0.5) {
                (*kind, rng.random_range(0.2..1.0))
            } else {
                (*kind, 0.0)
            }
        };
        let mut weights: Vec<(RandomKind, f64)> = RandomKind::ALL.iter().map(random_weight).collect();
        for (kind, weight) in &mut weights {
            if named.is_none() && !kind.is_default_for(store) {
                *weight = 0.0;
            }
        }
        if weights.iter().all(|(_, weight)| *weight == 0.0) {
            let fallback = if kinds.contains(&RandomKind::Kill) { RandomKind::Kill } else { kinds[0] };
            weights = vec![(fallback, 1.0)];
        }
        // Log-uniform, so that short times are as likely as long ones.
        let gap = Duration::from_millis(500).mul_f64(8f64.powf(rng.random()));
        let length = Duration::from_millis(400).mul_f64(20f64.powf(rng.random()));
        FaultProfile { nodes, store, rng, weights, gap, length }
    }

    /// Random faults until `end`, and at most `count_max`. A fault starts only after all earlier faults of its group have ended.
    pub(crate) fn faults(mut self, end: Duration, count_max: usize) -> Vec<Spanned<ListedFault>> {
        let mut faults = Vec::new();
        let mut free_from = [
            (ExclusionGroup::Members, WARM_UP),
            (ExclusionGroup::Nodes, WARM_UP),
            (ExclusionGroup::Partitions, WARM_UP),
            (ExclusionGroup::Traffic, WARM_UP),
        ];
        let mut now = WARM_UP;
        while now < end && faults.len() < count_max {
            let kind = self.kind();
            let group = free_from.iter_mut().find(|(group, _)| *group == kind.group());
            let free_from = &mut group.expect("every group is in the list").1;
            let (at, length) = (now.max(*free_from), self.random_duration(self.length));
            if at + length <= end {
                faults.push(self.fault(kind, at, length).into());
                *free_from = at + length + EXCLUSIVE_FAULT_GAP;
            }
            now += self.random_duration(self.gap);
        }
        faults
    }

    fn kind(&mut self) -> RandomKind {
        let chosen = self.weights.choose_weighted(&mut self.rng, |(_, weight)| *weight);
        chosen.expect("at least one weight is positive").0
    }

    /// A log-uniform duration between a third and three times the mean, in whole milliseconds.
    fn random_duration(&mut self, mean: Duration) -> Duration {
        let factor = 3f64.powf(self.rng.random_range(-1.0..1.0));
        Duration::from_millis((mean.mul_f64(factor).as_millis() as u64).max(100))
    }

    fn target(&mut self) -> Target {
        let has_leader = self.store.offers(Capability::Leader);
        let several = [Target::Minority, Target::Majority, Target::All];
        let single = match self.nodes {
            _ if !has_leader => &[Target::Random][..],
            1 => &[Target::Leader, Target::Random][..],
            _ => &[
                Target::Leader,
                Target::Leader,
                Target::Follower,
                Target::Random,
                Target::MostBehind,
                Target::MostUpToDate,
            ],
        };
        // Without a leader, it is unknown which node has to start first after all were stopped.
        let candidates = if self.rng.random_bool(0.2) && has_leader {
            &several[usize::from(self.nodes < 3)..]
        } else {
            single
        };
        *candidates.choose(&mut self.rng).expect("the list is not empty")
    }

    fn links(&mut self) -> Links {
        let candidates = match self.nodes {
            1 => &[Links::Clients][..],
            _ => &[Links::Peers, Links::Peers, Links::Peers, Links::Clients, Links::All],
        };
        *candidates.choose(&mut self.rng).expect("the list is not empty")
    }

    fn fault(&mut self, kind: RandomKind, at: Duration, length: Duration) -> ListedFault {
        let (target, links) = (self.target(), self.links());
        // Clients talk to the leader only, so a fault on other client links would have no effect.
        let target = match (kind.group(), links) {
            (ExclusionGroup::Traffic, Links::Clients) if self.store.offers(Capability::Leader) => {
                Target::Leader
            }
            _ => target,
        };
        let mut params = RandomParams {
            nodes: self.nodes,
            store: self.store,
            target: target.into(),
            links: links.into(),
            rng: &mut self.rng,
        };
        let kind = kind.random(&mut params);
        ListedFault {
            of: None,
            target: kind.has_target().then_some(params.target),
            timing: Timing::once(Span(at).into(), kind.is_lasting().then(|| Span(length).into())),
            kind,
        }
    }
}
