//! `transfer`: requests a leadership transfer, as before planned maintenance.

use judge::fault::Impact;

use super::episode::Nodes;
use super::fields::fields;
use super::{Context, FaultKind, RandomParams};
use crate::store::Capability;
use crate::syntax::{Problem, Spanned, Target};
use crate::testbed::{Injection, Result, Testbed};

fields! {
    /// Asks the leader to transfer leadership to the target. It has no duration.
    immediate Transfer {
        /// The node that should become leader.
        target,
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

    fn check(&self, context: Context, found: &mut Vec<Problem>) {
        if let Some(target) = context.target
            && matches!(target.value, Target::All | Target::Majority)
        {
            let message = format!("leadership cannot be transferred to {}", target.value);
            let note = "allowed: follower, most-up-to-date, most-behind, random, or a node by name";
            found.push(Problem::error(target.location(), message).note(note));
        }
    }

    fn check_group(&self, group: &Spanned<Nodes>, size: usize, found: &mut Vec<Problem>) {
        let message =
            format!("leadership cannot be transferred to `{}`, which may be {size} nodes", group.value);
        found.push(
            Problem::error(group.location(), message).note("allowed: a role or a target that is one node"),
        );
    }

    fn random(params: &mut RandomParams<'_>) -> Transfer {
        params.target = Target::Random.into();
        Transfer {}
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        testbed.transfer_leadership(injection).await
    }
}
