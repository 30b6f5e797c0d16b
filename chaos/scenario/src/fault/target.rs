//! Resolves the target of a fault to nodes, at the moment of injection.

use rand::RngExt;
use rand::seq::SliceRandom;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

use super::PlannedFault;
use crate::monitor::Monitor;
use crate::syntax::Target;
use crate::testbed::Route;

/// Makes the random choices of a run.
pub(super) struct TargetPicker(ChaCha8Rng);

impl TargetPicker {
    /// A picker whose choices are derived from `seed`.
    pub(super) fn new(seed: u64) -> TargetPicker {
        TargetPicker(ChaCha8Rng::seed_from_u64(seed))
    }

    /// The generator for random choices within a fault.
    pub(super) fn rng(&mut self) -> &mut ChaCha8Rng {
        &mut self.0
    }

    /// The nodes that a fault hits now; their order matters to some partitions. Empty if no node matches, or if the fault adds its own
    /// node. `runs` tells for each node whether its process is running.
    pub(crate) fn pick(&mut self, fault: &PlannedFault, runs: &[bool], monitor: &Monitor) -> Vec<usize> {
        let route = fault.kind.on_links().map(|links| links.route);
        if matches!(route, Some(Route::Cut(shape)) if shape.involves_all()) {
            return self.shuffled(runs.len());
        }
        if fault.kind.node_effects().adds_member {
            Vec::new()
        } else {
            self.resolve(fault.kind.effective_target(fault.target), runs, monitor.leader(), monitor)
        }
    }

    /// Like [`TargetPicker::resolve`], as if the cluster had only these `members`.
    pub(super) fn pick_among(
        &mut self,
        target: Target,
        members: &[usize],
        runs: &[bool],
        monitor: &Monitor,
    ) -> Vec<usize> {
        let runs = Vec::from_iter(members.iter().map(|node| runs[*node]));
        let leader = members.iter().position(|node| Some(*node) == monitor.leader());
        self.resolve_among(target, &runs, leader, monitor)
            .into_iter()
            .map(|position| members[position])
            .collect()
    }

    /// The nodes that match `target` now, in ascending order. Empty if none does, for example `leader` without a leader.
    pub(super) fn resolve(
        &mut self,
        target: Target,
        runs: &[bool],
        leader: Option<usize>,
        monitor: &Monitor,
    ) -> Vec<usize> {
        // A node without keys follows nobody.
        let may_be_hit = |node: usize| !needs_leader(target) || monitor.stores_keys(node);
        let runs = Vec::from_iter(runs.iter().enumerate().map(|(node, runs)| *runs && may_be_hit(node)));
        self.resolve_among(target, &runs, leader, monitor)
    }

    fn resolve_among(
        &mut self,
        target: Target,
        runs: &[bool],
        leader: Option<usize>,
        monitor: &Monitor,
    ) -> Vec<usize> {
        let all_nodes = 0..runs.len();
        match target {
            Target::All => all_nodes.collect(),
            Target::Node(number) => all_nodes.filter(|node| node + 1 == usize::from(number)).collect(),
            // Only running nodes: a fault on a node that is down has no effect.
            Target::Random => {
                let running: Vec<usize> = all_nodes.filter(|node| runs[*node]).collect();
                match running.len() {
                    0 => Vec::new(),
                    count => vec![running[self.0.random_range(0..count)]],
                }
            }
            // Include the leader if it is known: that side is the harder case.
            Target::Minority | Target::Majority => {
                let mut all: Vec<usize> = all_nodes.collect();
                all.shuffle(&mut self.0);
                // Prefer running nodes: a fault on one that is still down from an earlier fault has no effect.
                all.sort_by_key(|node| (Some(*node) != leader, !runs[*node]));
                all.truncate(target.count(runs.len()));
                all.sort_unstable();
                all
            }
            Target::Leader => leader.into_iter().collect(),
            Target::Follower | Target::MostBehind | Target::MostUpToDate => {
                let running = |node: &usize| Some(*node) != leader && runs[*node];
                let mut followers: Vec<usize> = all_nodes.filter(running).collect();
                if monitor.events().has_shards() {
                    let leaders = monitor.log().leaders();
                    if followers.iter().any(|node| !leaders.contains(node)) {
                        followers.retain(|node| !leaders.contains(node));
                    }
                }
                // Break ties at random.
                followers.shuffle(&mut self.0);
                let last = |node: &usize| monitor.up_to_date(*node);
                let chosen = match target {
                    Target::MostBehind => followers.into_iter().min_by_key(last),
                    Target::MostUpToDate => followers.into_iter().max_by_key(last),
                    _ => followers.into_iter().next(),
                };
                chosen.into_iter().collect()
            }
        }
    }

    fn shuffled(&mut self, nodes: usize) -> Vec<usize> {
        let mut order: Vec<usize> = (0..nodes).collect();
        order.shuffle(&mut self.0);
        order
    }
}

/// Whether a target can only be resolved while there is a leader.
pub(crate) fn needs_leader(target: Target) -> bool {
    matches!(target, Target::Leader | Target::Follower | Target::MostBehind | Target::MostUpToDate)
}
