//! `transfer`: requests a leadership transfer, as before planned maintenance.

use super::fields::fields;
use super::random::immediate;
use super::{ClusterContext, FaultKind, Impact, RandomParams};
use crate::store::Capability;
use crate::syntax::{Problem, Spanned, Target};
use crate::testbed::{Injection, Result, Testbed};

fields! {
    /// Requests a leadership transfer.
    immediate Transfer aimed at target {
        /// The node that should become leader.
        pub target: Spanned<Target>,
    }
}

impl FaultKind for Transfer {
    const NAME: &'static str = "transfer";
    const NEEDS: &'static [Capability] = &[Capability::Transfers];

    fn impact(&self) -> Impact {
        Impact::None
    }

    /// A random node might be the current leader, which has nothing to take over.
    fn effective_target(&self, target: Target) -> Target {
        match target {
            Target::Random => Target::Follower,
            target => target,
        }
    }

    fn check(&self, _: ClusterContext, found: &mut Vec<Problem>) {
        if matches!(self.target.value, Target::All | Target::Majority) {
            let message = format!("leadership cannot be transferred to {}", self.target.value);
            let note = "allowed: follower, most-up-to-date, most-behind, random, or a node by name";
            found.push(Problem::error(self.target.location(), message).note(note));
        }
    }

    fn random(params: &mut RandomParams<'_>) -> Transfer {
        immediate!(params => Transfer { target: Target::Random.into() })
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        testbed.transfer_leadership(injection).await
    }
}
