//! `move`: restarts a node at another address. Healing does not move it back.

use super::fields::fields;
use super::random::lasting;
use super::{FaultKind, NodeEffects, Process, RandomParams};
use crate::store::Capability;
use crate::syntax::{Spanned, Target};
use crate::testbed::{Injection, Result, Testbed};

fields! {
    /// Stops a process (SIGTERM), and restarts it on the same data at another address.
    lasting Move aimed at target {
        /// The node to move.
        pub target: Spanned<Target>,
    }
}

impl FaultKind for Move {
    const NAME: &'static str = "move";
    const NEEDS: &'static [Capability] = &[Capability::Relocation, Capability::Stop];

    fn node_effects(&self) -> NodeEffects {
        NodeEffects {
            process: Process::Ends,
            is_graceful: true,
            ..NodeEffects::default()
        }
    }

    fn random(params: &mut RandomParams<'_>) -> Move {
        lasting!(params => Move { target: params.target })
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        testbed.stop(injection).await
    }

    async fn heal(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result<bool> {
        testbed.restart_elsewhere(injection).await.map(|()| true)
    }
}
