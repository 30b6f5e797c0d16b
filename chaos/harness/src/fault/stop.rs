//! `stop`: stops a process gracefully (SIGTERM).

use super::fields::fields;
use super::{FaultKind, NodeEffects, Process, RandomParams};
use crate::store::Capability;
use crate::testbed::{Injection, Result, Testbed};

fields! {
    /// Stops the process gracefully (SIGTERM), and restarts it on the same data after `for`.
    lasting Stop {
        /// The node to stop.
        target,
    }
}

impl FaultKind for Stop {
    const NAME: &'static str = "stop";
    const NEEDS: &'static [Capability] = &[Capability::Stop, Capability::Restart];

    fn node_effects(&self) -> NodeEffects {
        NodeEffects {
            process: Process::Ends,
            is_graceful: true,
            ..NodeEffects::default()
        }
    }

    fn random(_: &mut RandomParams<'_>) -> Stop {
        Stop {}
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        testbed.stop(injection).await
    }

    async fn heal(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result<bool> {
        testbed.restart(injection).await.map(|()| true)
    }
}
