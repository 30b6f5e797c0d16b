//! `kill`: ends a process at once (SIGKILL), so that it loses everything in memory.

use super::fields::fields;
use super::random::lasting;
use super::{FaultKind, NodeEffects, Process, RandomParams};
use crate::store::Capability;
use crate::syntax::{Spanned, Target};
use crate::testbed::{Injection, Result, Testbed};

fields! {
    /// Kills a process (SIGKILL), and restarts it on the same data.
    lasting Kill aimed at target {
        /// The node to kill.
        pub target: Spanned<Target>,
    }
}

impl FaultKind for Kill {
    const NAME: &'static str = "kill";
    const NEEDS: &'static [Capability] = &[Capability::Kill, Capability::Restart];

    fn node_effects(&self) -> NodeEffects {
        NodeEffects {
            process: Process::Ends,
            ..NodeEffects::default()
        }
    }

    fn random(params: &mut RandomParams<'_>) -> Kill {
        lasting!(params => Kill { target: params.target })
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        testbed.kill(injection).await
    }

    async fn heal(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result<bool> {
        testbed.restart(injection).await.map(|()| true)
    }
}
