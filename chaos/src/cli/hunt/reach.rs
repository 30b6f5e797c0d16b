//! Which situations a hunt can reach.
//!
//! The generator knows what the store, the place and this machine offer. So what it draws for many seeds decides, and not a second list.

use std::collections::BTreeSet;

use analysis::situations::{Effect, SITUATIONS, Situation};
use hosts::place::Inventory;
use record::SituationCount;

use super::super::selection::SelectedScenario;
use super::job::draw;
use crate::fault::capability_for;
use crate::store::{Capability, Store};

/// These seeds draw every size and every kind of step.
const SEEDS: u64 = 48;

/// All situations, none of them reached yet.
pub(super) fn situations(selected: &SelectedScenario, place: Option<&Inventory>) -> Vec<SituationCount> {
    let (mut effects, mut nodes) = (BTreeSet::new(), 0);
    for seed in 0..SEEDS {
        let drawn = draw(selected, place, seed);
        effects.extend(
            drawn
                .steps()
                .filter_map(|step| step.action.kind().situation_effect()),
        );
        nodes = nodes.max(drawn.cluster.nodes.value);
    }
    let store = &selected.scenario.cluster.target.value;
    let count = |situation: &Situation| SituationCount {
        name: situation.name.to_owned(),
        about: situation.about.to_owned(),
        count: 0,
        runs: 0,
        unreachable: obstacle(situation, store, nodes, &effects),
    };
    SITUATIONS.iter().map(count).collect()
}

/// Why a situation cannot arise in clusters of up to `nodes` nodes, under faults with these effects.
fn obstacle(situation: &Situation, store: &Store, nodes: u32, effects: &BTreeSet<Effect>) -> Option<String> {
    if situation.needs_leader && !store.offers(Capability::Leader) {
        return Some("the store reports no leader".to_owned());
    }
    if nodes < situation.nodes_min {
        return Some(format!("it takes {} nodes", situation.nodes_min));
    }
    let mut needs = situation.needs.iter();
    let missing = needs.find(|any| !any.iter().any(|effect| effects.contains(effect)))?;
    let capability = capability_for(*missing.first()?);
    let with = if store.offers(capability) {
        "here"
    } else {
        "with this store"
    };
    Some(format!("chaos cannot {capability} {with}"))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::super::super::selection::Conditions;
    use super::*;

    #[test]
    fn the_reference_store_can_reach_everything() {
        let selected = Conditions::default()
            .select_built_in(super::super::SCENARIO)
            .unwrap();
        for situation in situations(&selected, None) {
            assert_eq!(situation.unreachable, None, "{}", situation.name);
        }
    }

    #[test]
    fn a_situation_is_out_of_reach_without_its_faults_or_its_nodes() {
        let why = |name: &str, nodes, effects: &[Effect]| {
            let situation = SITUATIONS.iter().find(|one| one.name == name).unwrap();
            obstacle(situation, &Store::Raft, nodes, &effects.iter().copied().collect())
        };
        assert_eq!(why("read_at_deposed_leader", 3, &[Effect::Pause]), None);
        assert_eq!(
            why("read_at_deposed_leader", 3, &[Effect::Crash]).unwrap(),
            "chaos cannot disturb links between nodes here"
        );
        assert_eq!(
            why("lagging_node_needed", 2, &[Effect::Crash]).unwrap(),
            "it takes 3 nodes"
        );
    }
}
