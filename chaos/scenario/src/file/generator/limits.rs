//! What a run may do: what its store and its place offer, and what a correct store has to survive.

use judge::fault::{Data, Impact, Process};
use storefile::model::Episodes;

use super::Generator;
use super::exclusions::{EXCLUSIONS, Exclusion};
use crate::fault::episode::{Episode, NodeSelector, Nodes, Step};
use crate::file::{Scenario, Spanned, Target, lint};
use crate::store::Capability;

/// Decides which episodes a run may have.
pub(super) struct Limits<'a> {
    /// The scenario with its size and its settings, and without episodes.
    pub(super) scenario: &'a Scenario,
    pub(super) generator: &'a Generator,
    pub(super) store: &'a Episodes,
    /// Whether the run removes members.
    pub(super) removes: bool,
    /// Whether it restores a node from a backup.
    pub(super) restores: bool,
}

impl Limits<'_> {
    /// Whether the run may have this episode, with this background.
    pub(super) fn allow(&self, episode: &Episode, background: &[Spanned<Step>]) -> bool {
        let mut scenario = self.scenario.clone();
        (scenario.episodes, scenario.background) = (vec![episode.clone()], background.to_vec());
        lint::accepts_episodes(&scenario)
            && scenario.needed_by_steps().all(|need| self.offers(need))
            && self.has_nodes_for(episode)
            && can_begin(episode)
            && !self.excludes(episode)
    }

    fn excludes(&self, episode: &Episode) -> bool {
        self.exclusions().any(|exclusion| (exclusion.refuses)(self, episode))
    }

    pub(super) fn nodes(&self) -> usize {
        self.scenario.cluster.nodes.value as usize
    }

    fn offers(&self, capability: Capability) -> bool {
        let is_possible = match capability {
            Capability::Transfers => self.nodes() > 1,
            Capability::Removal => self.removes,
            Capability::Copies => self.restores,
            _ => true,
        };
        is_possible && self.generator.offers(capability, &self.scenario.cluster.target)
    }

    /// The exclusions that hold for this store.
    pub(super) fn exclusions(&self) -> impl Iterator<Item = &'static Exclusion> {
        EXCLUSIONS.iter().filter(|exclusion| (exclusion.applies)(self))
    }

    /// Whether a node may come back from this step with other data than it has synced.
    pub(super) fn alters_data(&self, step: &Step) -> bool {
        let effects = step.kind.node_effects();
        // With a later power loss, a failed sync is damage.
        effects.data != Data::Kept
            || (effects.fails_syncs && !self.scenario.cluster.target.injects_own_faults())
    }

    /// Whether an episode that is allowed may also hit the recovery from the one before.
    pub(super) fn may_hurry(&self, episode: &Episode) -> bool {
        !self.excludes(&Episode { wait: false, ..episode.clone() })
    }

    /// How many nodes the run may damage, from `n1` on.
    pub(super) fn damaged_max(&self) -> u32 {
        if self.removes { 1 } else { Target::Minority.count(self.nodes()).max(1) as u32 }
    }

    /// Whether each role gets nodes of its own, whichever node leads.
    fn has_nodes_for(&self, episode: &Episode) -> bool {
        let is_follower =
            |who: &&NodeSelector| matches!(who, NodeSelector::Target(Target::Follower | Target::Node(_)));
        let is_inherited = |nodes: &&Spanned<Nodes>| matches!(nodes.0[..], [NodeSelector::Previous(_)]);
        let followers = episode.roles.values().flat_map(|nodes| &nodes.0).filter(is_follower);
        let (followers, inherited) = (followers.count(), episode.roles.values().filter(is_inherited).count());
        let has_leader = episode.roles.values().any(|nodes| nodes.as_target() == Some(Target::Leader));
        // The inherited node may be a follower.
        followers + inherited < self.nodes() || (followers == 0 && !has_leader)
    }

    /// Whether no process ends, or else a majority is neither ended nor otherwise disturbed.
    pub(super) fn leaves_a_majority(&self, episode: &Episode) -> bool {
        let ends = |step: &Spanned<Step>| {
            let effects = step.kind.node_effects();
            effects.process == Process::Ends || effects.fails_calls
        };
        let disturbs = |step: &&Spanned<Step>| !matches!(step.kind.impact(), Impact::None | Impact::Leader);
        if !episode.steps.iter().any(ends) {
            return true;
        }
        let (mut roles, mut down) = (Vec::new(), 0);
        for step in episode.steps.iter().filter(disturbs) {
            if step.sides().next().is_none() {
                return false;
            }
            for nodes in step.sides() {
                // Only a role is the same node each time.
                if !roles.contains(&nodes) {
                    down += nodes.count_max(&episode.roles, self.nodes());
                    roles.extend(matches!(nodes.0[..], [NodeSelector::Role(_)]).then_some(nodes));
                }
            }
        }
        down <= Target::Minority.count(self.nodes())
    }
}

/// Whether the first step has its nodes. Nothing has made a successor by then, so the episode would only wait, and be skipped.
fn can_begin(episode: &Episode) -> bool {
    let first = episode.steps.iter().take(1).flat_map(|step| step.sides());
    !first.flat_map(|nodes| &nodes.0).any(|who| matches!(who, NodeSelector::Successor))
}
