//! What the kinds of faults contribute to the situations that a hunt counts.

use crate::analysis::situations::Effect as Contribution;
use record::FaultWindow;

use super::episode::Action;
use super::injector::REMOVE;
use super::{Effect, Fault, Process};
use crate::store::Capability;
use crate::syntax::Shape;

impl Action {
    /// What it does to its targets, if any situation depends on that.
    pub(crate) fn situation_effect(&self) -> Option<Contribution> {
        if self.is_removal() {
            Some(Contribution::Removal)
        } else {
            self.kind().own_effect()
        }
    }
}

impl Fault {
    /// The same for the fault of this window. That of a removal only stands in for it.
    pub(crate) fn situation_effect(&self, window: &FaultWindow) -> Option<Contribution> {
        if window.kind == REMOVE {
            Some(Contribution::Removal)
        } else {
            self.own_effect()
        }
    }

    fn own_effect(&self) -> Option<Contribution> {
        match self {
            Fault::Kill(_) | Fault::PowerLoss(_) => Some(Contribution::Crash),
            Fault::Pause(_) => Some(Contribution::Pause),
            Fault::Partition(cut) => {
                let parts = matches!(
                    cut.shape.value,
                    Shape::Isolate | Shape::Split | Shape::OneWay | Shape::Deaf
                );
                parts.then_some(Contribution::Cut)
            }
            Fault::Disk(disk) if matches!(disk.effect.value, Effect::Stall | Effect::Slow) => {
                Some(Contribution::SlowDisk)
            }
            // Its node runs until the healing.
            Fault::BackupRestore(_) => None,
            other => (other.node_effects().process == Process::Ends).then_some(Contribution::Stop),
        }
    }
}

/// What a store and a place have to offer for a fault with this effect.
pub(crate) fn capability_for(effect: Contribution) -> Capability {
    match effect {
        Contribution::Crash => Capability::Kill,
        Contribution::Stop => Capability::Stop,
        Contribution::Pause => Capability::Pause,
        Contribution::Cut => Capability::PeerLinks,
        Contribution::SlowDisk => Capability::SlowSyncs,
        Contribution::Removal => Capability::Removal,
    }
}
