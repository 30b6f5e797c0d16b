//! The faults that a store file refuses.

use storefile::guarantees::Allows;
use storefile::model::Refuse;

use super::{Refusal, Scenario};
use crate::store::settings::is_same;

/// The refusal of the first listed fault that the file of the store refuses. What the user demands counts more than what the maker
/// promises, and a recorded run has the consent to be repeated.
pub(super) fn refusal(scenario: &Scenario) -> Option<Refusal> {
    let store = &scenario.cluster.target.value;
    let is_demanded = scenario.demands.against(Allows::LossInFailover).is_some();
    let file = store.file().filter(|_| !is_demanded && !scenario.has_consent)?;
    let settings = file.resolve(&scenario.given_settings(&[]));
    let applies = |entry: &&Refuse| {
        entry.when.iter().all(|(name, wanted)| settings.get(name).is_some_and(|value| is_same(value, wanted)))
    };
    scenario.faults.iter().find_map(|fault| {
        let is_meant = |refused: &_| fault.is(*refused, scenario.cluster.nodes.value);
        let entry = file.refuse.iter().filter(applies).find(|entry| entry.faults.iter().any(is_meant))?;
        Some(Refusal::Unsuited {
            store: store.clone(),
            fault: fault.kind.name(),
            reason: entry.reason.trim(),
        })
    })
}
