//! What earlier releases had on the types of this package.

use crate::store::Feature;

/// The `Fault` of `chaos`, which this package cannot name.
pub trait NeedsFeature {
    /// What a store needs for it.
    fn needed_feature(self) -> Option<Feature>;
}

#[doc(hidden)]
impl Feature {
    #[deprecated(since = "0.2.0", note = "use `Fault::needs`")]
    pub fn needed_for(action: impl NeedsFeature) -> Option<Feature> {
        action.needed_feature()
    }
}
