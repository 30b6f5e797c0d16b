//! `membership`: a node joins the running cluster as a voter, and is removed again.

use judge::fault::{Impact, NodeEffects};

use super::fields::fields;
use super::{ExclusionGroup, FaultKind, RandomParams};
use crate::store::Capability;
use crate::syntax::Target;
use crate::testbed::{Injection, Result, Testbed};

fields! {
    /// Adds a new node as a voter, and removes it after `for`. It has no target.
    lasting Membership {
    }
}

impl FaultKind for Membership {
    const NAME: &'static str = "membership";
    const NEEDS: &'static [Capability] = &[Capability::Membership];
    const GROUP: ExclusionGroup = ExclusionGroup::Members;

    fn node_effects(&self) -> NodeEffects {
        NodeEffects { adds_member: true, ..NodeEffects::default() }
    }

    fn impact(&self) -> Impact {
        Impact::None
    }

    /// The fault has no target: the name of the new node is known only at injection.
    fn describe(&self, target: &str) -> String {
        if target == Target::All.to_string() {
            Self::NAME.to_owned()
        } else {
            format!("{} {target}", Self::NAME)
        }
    }

    fn random(_: &mut RandomParams<'_>) -> Membership {
        Membership {}
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        testbed.add_member(injection).await
    }

    async fn heal(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result<bool> {
        testbed.remove_member(injection).await
    }
}
