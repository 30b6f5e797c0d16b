//! `kill`: ends a process at once (SIGKILL), so that it loses everything in memory.

use super::fields::fields;
use super::{FaultKind, NodeEffects, Process, RandomParams};
use crate::store::Capability;
use crate::testbed::{Injection, Result, Testbed};

fields! {
    /// Kills the process (SIGKILL), and restarts it on the same data after `for`.
    lasting Kill {
        /// The node to kill.
        target,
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

    fn random(_: &mut RandomParams<'_>) -> Kill {
        Kill {}
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        testbed.kill(injection).await
    }

    async fn heal(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result<bool> {
        testbed.restart(injection).await.map(|()| true)
    }
}
