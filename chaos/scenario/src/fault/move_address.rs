//! `move`: restarts a node at another address. Healing does not move it back.

use judge::fault::{NodeEffects, Process};

use super::fields::fields;
use super::{FaultKind, RandomParams};
use crate::store::Capability;
use crate::testbed::{Injection, Result, Testbed};

fields! {
    /// Stops the process (SIGTERM), and restarts it on the same data at another address after `for`. The other nodes are not
    /// informed.
    lasting Move {
        /// The node to move.
        target,
    }
}

impl FaultKind for Move {
    const NAME: &'static str = "move";
    const NEEDS: &'static [Capability] = &[Capability::Relocation, Capability::Stop];

    fn node_effects(&self) -> NodeEffects {
        NodeEffects {
            process: Process::Ends,
            is_graceful: true,
            changes_address: true,
            ..NodeEffects::default()
        }
    }

    fn random(_: &mut RandomParams<'_>) -> Move {
        Move {}
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        testbed.stop(injection).await
    }

    async fn heal(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result<bool> {
        testbed.restart_elsewhere(injection).await.map(|()| true)
    }
}
