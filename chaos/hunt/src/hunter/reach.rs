//! Which situations a hunt can reach.
//!
//! The generator knows what the store, the place and this machine offer. So reachability is derived from the scenarios that it draws for
//! many seeds, and needs no separate list.

use std::collections::BTreeSet;

use analysis::situations::{Effect, SITUATIONS, Situation};
use hosts::place::Inventory;
use record::SituationCount;
use scenario::Scenario;
use scenario::fault::capability_for;
use scenario::store::{Capability, Store};

use super::job::draw;

/// This many consecutive seeds cover every cluster size and every pattern.
const SEEDS_MAX: u64 = 20;

/// All situations, none of them reached yet.
pub(super) fn situations(scenario: &Scenario, place: Option<&Inventory>) -> Vec<SituationCount> {
    let (mut effects, mut nodes) = (BTreeSet::new(), 0);
    let store = &scenario.cluster.target.value;
    let needed = SITUATIONS.iter().flat_map(|situation| situation.needs.iter().copied().flatten());
    let offered: BTreeSet<Effect> =
        needed.copied().filter(|effect| store.offers(capability_for(*effect))).collect();
    for seed in 0..SEEDS_MAX {
        // Drawing takes time, so it ends as soon as the store itself is the only obstacle.
        let is_open = |one: &Situation| {
            obstacle(one, store, nodes, &effects).is_some()
                && obstacle(one, store, u32::MAX, &offered).is_none()
        };
        if seed > 0 && !SITUATIONS.iter().any(is_open) {
            break;
        }
        let drawn = draw(scenario, place, seed);
        effects.extend(drawn.steps().filter_map(|step| step.kind.contribution()));
        nodes = nodes.max(drawn.cluster.nodes.value);
    }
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
    if situation.needs_leader && store.has_shards() {
        return Some("with shards, the samples do not show which leader replaces which".to_owned());
    }
    let survives_total_outages = store.file().is_none_or(|file| file.episodes.survives_total_outages);
    if situation.needs_total_outage && !survives_total_outages {
        return Some("the store file says `survives_total_outages: false`".to_owned());
    }
    if nodes < situation.nodes_min {
        return Some(format!("it takes {} nodes", situation.nodes_min));
    }
    let missing = situation.needs.iter().filter(|any| !any.iter().any(|effect| effects.contains(effect)));
    // What the store lacks is the better reason.
    let missing = missing.filter_map(|any| any.first().copied().map(capability_for));
    let capability = missing.min_by_key(|capability| store.offers(*capability))?;
    let with = if store.offers(capability) { "here" } else { "with this store" };
    Some(format!("chaos cannot {capability} {with}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::selection::Conditions;

    #[test]
    fn the_reference_store_can_reach_everything() {
        let selected = Conditions::default().select_built_in(super::super::SCENARIO).unwrap();
        for situation in situations(&selected.scenario, None) {
            assert_eq!(situation.unreachable, None, "{}", situation.name);
        }
    }

    #[test]
    fn only_a_store_that_survives_a_total_outage_is_expected_to_meet_one() {
        let situation = SITUATIONS.iter().find(|one| one.needs_total_outage).unwrap();
        let excluded = Store::names().into_iter().filter(|name| {
            let store = Store::built_in(name).unwrap();
            obstacle(situation, &store, 3, &[Effect::Crash].into()).is_some()
        });
        assert_eq!(Vec::from_iter(excluded), ["galera"]);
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
        assert_eq!(why("lagging_node_needed", 2, &[Effect::Crash]).unwrap(), "it takes 3 nodes");
    }
}
