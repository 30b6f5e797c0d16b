//! The faults that a store file refuses.

use storefile::guarantees::Allows;
use storefile::model::{Refuse, RefusedFault};

use super::{Refusal, Scenario};
use crate::fault::{Effect, Fault, ListedFault};
use crate::store::Capability;
use crate::store::settings::is_same;
use crate::syntax::Target;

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
        let is_meant = |refused: &RefusedFault| is(fault, *refused, scenario.cluster.nodes.value);
        let entry = file.refuse.iter().filter(applies).find(|entry| entry.faults.iter().any(is_meant))?;
        Some(Refusal::Unsuited {
            store: store.clone(),
            fault: fault.kind.name(),
            reason: entry.reason.trim(),
        })
    })
}

fn is(fault: &ListedFault, refused: RefusedFault, nodes: u32) -> bool {
    let (effect, target) = (fault.kind.disk_effect(), fault.target.map(|target| target.value));
    match refused {
        RefusedFault::BackupRestore => matches!(fault.kind, Fault::BackupRestore(_)),
        RefusedFault::Transfer => matches!(fault.kind, Fault::Transfer(_)),
        RefusedFault::BitFlip => effect == Some(Effect::BitFlip),
        RefusedFault::MisdirectedWrite => effect == Some(Effect::MisdirectedWrite),
        RefusedFault::IoError => effect == Some(Effect::IoError),
        RefusedFault::SlowDisk => matches!(effect, Some(Effect::Stall | Effect::Slow)),
        RefusedFault::FullDisk => effect == Some(Effect::Full),
        RefusedFault::AllDisksFull => effect == Some(Effect::Full) && target == Some(Target::All),
        RefusedFault::TornWrites => fault.kind.capabilities().contains(&Capability::TornWrites),
        RefusedFault::TwoNodesDown => {
            fault.kind.node_effects().is_outage() && target == Some(Target::Minority) && nodes >= 5
        }
    }
}
