//! `stop`: stops a process gracefully (SIGTERM).

use super::fields::fields;
use super::random::lasting;
use super::{FaultKind, NodeEffects, Process, RandomParams};
use crate::store::Capability;
use crate::syntax::{Spanned, Target};
use crate::testbed::{Injection, Result, Testbed};

fields! {
    /// Stops a process (SIGTERM), and restarts it on the same data.
    lasting Stop aimed at target {
        /// The node to stop.
        pub target: Spanned<Target>,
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

    fn random(params: &mut RandomParams<'_>) -> Stop {
        lasting!(params => Stop { target: params.target })
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        testbed.stop(injection).await
    }

    async fn heal(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result<bool> {
        testbed.restart(injection).await.map(|()| true)
    }
}
