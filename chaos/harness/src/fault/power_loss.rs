//! `power-loss`: a machine without power. Unlike after a kill, unsynced writes are lost.
//!
//! Nodes of the reference store discard them by themselves. The data of other stores lies on disks whose power can be cut
//! (`cluster/disks`).

use rand::RngExt;

use super::fields::fields;
use super::{FaultKind, NodeEffects, Process, RandomParams};
use crate::store::Capability;
use crate::testbed::{Injection, Result, Testbed};

fields! {
    /// Cuts the target's power: the process ends and unsynced writes are lost. It is restarted after `for`.
    lasting PowerLoss {
        /// The node that loses power.
        target,
        /// Whether some unsynced sectors survive. By default, all unsynced data is lost. Only the reference store
        /// supports this.
        #[serde(default)]
        torn: bool,
    }
}

impl FaultKind for PowerLoss {
    const NAME: &'static str = "power-loss";
    const NEEDS: &'static [Capability] = &[Capability::PowerLoss, Capability::Restart];
    /// For other stores, the rights to mount disks may be missing, and a schedule must not depend on that.
    const DEFAULT_MIX_NEEDS: &'static [Capability] = &[Capability::TornWrites];

    fn capabilities(&self) -> Vec<Capability> {
        let torn = self.torn.then_some(Capability::TornWrites);
        Self::NEEDS.iter().copied().chain(torn).collect()
    }

    fn node_effects(&self) -> NodeEffects {
        NodeEffects {
            process: Process::Ends,
            needs_fault_injection: true,
            cuts_power: true,
            ..NodeEffects::default()
        }
    }

    fn describe(&self, target: &str) -> String {
        let torn = if self.torn { " (torn)" } else { "" };
        format!("{} {target}{torn}", Self::NAME)
    }

    fn random(params: &mut RandomParams<'_>) -> PowerLoss {
        let torn = params.rng.random::<bool>() && params.store.offers(Capability::TornWrites);
        PowerLoss { torn }
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        testbed.cut_power(self.torn, injection).await
    }

    async fn heal(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result<bool> {
        testbed.restart(injection).await.map(|()| true)
    }
}
