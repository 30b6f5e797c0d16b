//! What the names under `refuse` in a store file stand for.

use storefile::model::RefusedFault;

use super::{Effect, Fault, ListedFault};
use crate::store::Capability;
use crate::syntax::Target;

impl ListedFault {
    /// Whether a store file means this fault by `refused`, in a cluster of so many nodes.
    pub(crate) fn is(&self, refused: RefusedFault, nodes: u32) -> bool {
        let (effect, target) = (self.kind.disk_effect(), self.target.map(|target| target.value));
        match refused {
            RefusedFault::BackupRestore => matches!(self.kind, Fault::BackupRestore(_)),
            RefusedFault::Transfer => matches!(self.kind, Fault::Transfer(_)),
            RefusedFault::BitFlip => effect == Some(Effect::BitFlip),
            RefusedFault::MisdirectedWrite => effect == Some(Effect::MisdirectedWrite),
            RefusedFault::IoError => effect == Some(Effect::IoError),
            RefusedFault::SlowDisk => matches!(effect, Some(Effect::Stall | Effect::Slow)),
            RefusedFault::FullDisk => effect == Some(Effect::Full),
            RefusedFault::AllDisksFull => effect == Some(Effect::Full) && target == Some(Target::All),
            RefusedFault::TornWrites => self.kind.capabilities().contains(&Capability::TornWrites),
            RefusedFault::TwoNodesDown => {
                self.kind.node_effects().is_outage() && target == Some(Target::Minority) && nodes >= 5
            }
        }
    }
}
