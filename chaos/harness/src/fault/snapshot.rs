//! `snapshot`: requests a snapshot, after which the log is compacted.

use super::fields::fields;
use super::random::immediate;
use super::{FaultKind, Impact, RandomParams};
use crate::store::Capability;
use crate::syntax::{Spanned, Target};
use crate::testbed::{Injection, Result, Testbed};

fields! {
    /// Requests a snapshot.
    immediate Snapshot aimed at target {
        /// The node that takes it.
        pub target: Spanned<Target>,
    }
}

impl FaultKind for Snapshot {
    const NAME: &'static str = "snapshot";
    const NEEDS: &'static [Capability] = &[Capability::Snapshots];

    fn impact(&self) -> Impact {
        Impact::None
    }

    fn random(params: &mut RandomParams<'_>) -> Snapshot {
        immediate!(params => Snapshot { target: Target::All.into() })
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        testbed.take_snapshots(injection).await
    }
}
