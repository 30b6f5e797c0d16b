//! `pause`: suspends a process, as a long garbage collection or a live migration does. It then continues where it was.

use judge::fault::{NodeEffects, Process};

use super::fields::fields;
use super::{FaultKind, RandomParams};
use crate::store::Capability;
use crate::testbed::{Injection, Result, Testbed};

fields! {
    /// Suspends the process (SIGSTOP), and resumes it (SIGCONT) after `for`.
    lasting Pause {
        /// The node to suspend.
        target,
    }
}

impl FaultKind for Pause {
    const NAME: &'static str = "pause";
    const NEEDS: &'static [Capability] = &[Capability::Pause];

    fn node_effects(&self) -> NodeEffects {
        NodeEffects { process: Process::Paused, ..NodeEffects::default() }
    }

    fn random(_: &mut RandomParams<'_>) -> Pause {
        Pause {}
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        testbed.pause(injection).await
    }

    async fn heal(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result<bool> {
        testbed.resume(injection).await.map(|()| true)
    }
}
