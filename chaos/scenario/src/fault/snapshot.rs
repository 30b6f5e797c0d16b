//! `snapshot`: requests a snapshot, after which the log is compacted.

use judge::fault::Impact;

use super::fields::fields;
use super::{FaultKind, RandomParams};
use crate::store::Capability;
use crate::syntax::Target;
use crate::testbed::{Injection, Result, Testbed};

fields! {
    /// Makes the target take a snapshot and compact its log. It has no duration.
    immediate Snapshot {
        /// The node that takes it.
        target,
    }
}

impl FaultKind for Snapshot {
    const NAME: &'static str = "snapshot";
    const NEEDS: &'static [Capability] = &[Capability::Snapshots];

    fn impact(&self) -> Impact {
        Impact::None
    }

    fn random(params: &mut RandomParams<'_>) -> Snapshot {
        params.target = Target::All.into();
        Snapshot {}
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        testbed.take_snapshots(injection).await
    }
}
