//! The capabilities that the situations of a hunt depend on.

use super::Contribution;
use crate::store::Capability;

/// What a store and a place have to offer for a fault with this effect.
pub fn capability_for(effect: Contribution) -> Capability {
    match effect {
        Contribution::Crash => Capability::Kill,
        Contribution::Stop => Capability::Stop,
        Contribution::Pause => Capability::Pause,
        Contribution::Cut => Capability::PeerLinks,
        Contribution::SlowDisk => Capability::SlowSyncs,
        Contribution::Removal => Capability::Removal,
    }
}
