//! `remove`: an original member leaves the cluster, and a node with empty data takes its place.
//!
//! The removed process keeps running for the length of the fault, and clients still reach it. Its replacement has the same links and the
//! same name in the report.
//!
//! A request to `via` is sent once, past all partitions, and nothing waits for the answer. If `raft` drops it, the member stays. Other
//! stores may still forward it later, so on these the run always completes the removal.

use judge::fault::{NodeEffects, Process};

use super::episode::Nodes;
use super::fields::fields;
use super::{Context, Contribution, FaultKind};
use crate::store::Capability;
use crate::syntax::{Problem, Spanned};
use crate::testbed::{Injection, Result, Testbed};

fields! {
    /// Removes an original member. After `for`, a node with empty data takes its place.
    lasting Remove {
        /// The member to remove.
        target,
        /// Sends the request for the removal only once, to this node, whether it is the leader or not. By default, the leader is asked
        /// repeatedly until the member is gone.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        via: Option<Spanned<Nodes>>,
    }
}

impl FaultKind for Remove {
    const NAME: &'static str = "remove";
    const NEEDS: &'static [Capability] = &[Capability::Removal];

    /// To the verdict, a removed member is down until another one has taken its place.
    fn node_effects(&self) -> NodeEffects {
        NodeEffects {
            process: Process::Ends,
            is_graceful: true,
            removes_member: true,
            ..NodeEffects::default()
        }
    }

    fn contribution(&self) -> Option<Contribution> {
        Some(Contribution::Removal)
    }

    fn via(&self) -> Option<&Spanned<Nodes>> {
        self.via.as_ref()
    }

    fn describe(&self, target: &str) -> String {
        let via = self.via.as_ref().map(|via| format!(" via {}", via.value));
        format!("{} {target}{}", Self::NAME, via.unwrap_or_default())
    }

    fn check(&self, context: Context, found: &mut Vec<Problem>) {
        if context.nodes < 2 {
            let message = "the only member of a cluster cannot be removed";
            found.push(Problem::error(context.place, message).note("add nodes, or leave the fault out"));
        }
        let Some(target) = context.target else { return };
        for group in [target.with_value(target.value.into())].iter().chain(&self.via) {
            let size = group.count_max(&Default::default(), context.nodes as usize);
            if size > 1 {
                self.check_group(group, size, found);
            }
        }
    }

    fn check_group(&self, group: &Spanned<Nodes>, size: usize, found: &mut Vec<Problem>) {
        let message =
            format!("a removal is about one node and goes to one, but `{}` may be {size}", group.value);
        found.push(Problem::error(group.location(), message).note("write a `remove` for each node"));
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        testbed.remove_original(injection.via, injection).await
    }

    async fn heal(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result<bool> {
        testbed.replace_removed(injection).await
    }
}
