//! Which nodes an episode may restart. A restart cures most of what can be wrong with a process, so it has to be looked at before.

use judge::fault::{Data, Process};

use super::Steps;
use crate::fault::episode::NodeSelector;
use crate::fault::episode::roles::Choice;
use crate::fault::target::TargetPicker;
use crate::syntax::Target;
use crate::testbed::Testbed;

impl Steps {
    /// The nodes whose processes the steps may end. If a step chooses its nodes only when it begins, these are all.
    pub(in crate::fault::episode) fn may_restart(&self, testbed: &impl Testbed) -> Vec<usize> {
        let ending = self.episode.steps.iter().filter(|step| {
            let effects = step.kind.node_effects();
            effects.process == Process::Ends
                || effects.data != Data::Kept
                || effects.fails_calls
                || effects.removes_member
        });
        let targets: Vec<NodeSelector> =
            ending.flat_map(|step| step.sides()).flat_map(|side| side.0.clone()).collect();
        let is_bound = |who: &NodeSelector| {
            matches!(who, NodeSelector::Role(_) | NodeSelector::Rest | NodeSelector::Target(Target::Node(_)))
        };
        // Nothing is left to choose for those.
        let mut choice = Choice { picker: &mut TargetPicker::new(0), source: None };
        let bound = targets.iter().all(is_bound).then(|| self.roles.find(&targets, testbed, &mut choice));
        bound.and_then(Result::ok).unwrap_or_else(|| (0..testbed.running().len()).collect())
    }
}
