//! `power-loss`: a machine without power. Unlike after a kill, unsynced writes are lost.
//!
//! Nodes of the reference store discard them by themselves. The data of other stores lies on disks whose power can be cut
//! (`cluster/disks`).

use rand::RngExt;

use super::fields::fields;
use super::random::lasting;
use super::{ClusterContext, FaultKind, NodeEffects, Process, RandomParams};
use crate::store::Feature;
use crate::syntax::{Placed, Problem, Target};
use crate::testbed::{Injection, Result, Testbed};

fields! {
    /// Cuts the power of a node.
    lasting PowerLoss aimed at target {
        /// The node that loses power.
        pub target: Placed<Target>,
        /// Whether some unsynced sectors survive. By default, all unsynced data is lost. Only the reference store
        /// supports this.
        #[serde(default)]
        pub torn: bool,
    }
}

impl FaultKind for PowerLoss {
    const NAME: &'static str = "power-loss";
    /// For other stores, the rights to mount disks may be missing, and a schedule must not depend on that.
    const DEFAULT_MIX_NEEDS: Option<Feature> = Some(Feature::PowerLoss);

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

    fn check(&self, cluster: ClusterContext<'_>, found: &mut Vec<Problem>) {
        cluster.check_known_data(found);
        if self.torn && !cluster.store.supports(Feature::PowerLoss) {
            let message = format!(
                "{} are for `target: raft` only, not for {}",
                Feature::PowerLoss,
                cluster.store
            );
            found.push(Problem {
                is_lack: true,
                ..Problem::error(cluster.place, message).note("leave out `torn`")
            });
        }
    }

    fn check_random(cluster: ClusterContext<'_>, found: &mut Vec<Problem>) {
        cluster.check_known_data(found);
    }

    fn random(params: &mut RandomParams<'_>) -> PowerLoss {
        let torn = params.rng.random::<bool>() && params.store.supports(Feature::PowerLoss);
        lasting!(params => PowerLoss { target: params.target, torn: torn })
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        testbed.cut_power(self.torn, injection).await
    }

    async fn heal(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result<bool> {
        testbed.restart(injection).await.map(|()| true)
    }
}
