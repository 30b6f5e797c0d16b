//! What the manual of a store allows its locks in this run.

use std::collections::BTreeSet;

use record::Nanos;
use stores::store::Expiry;

use super::clocks::Skew;
use crate::analysis::history::CheckContext;
use crate::analysis::replication::Leadership;
use crate::analysis::timeline::{Rollback, Span};
use crate::analysis::{Period, seconds};
use crate::locks::LockOperation;
use crate::scenario::Scenario;
use crate::verdict::RunRecord;
use crate::verdict::standing::{Excuse, named, trusts_errors};

/// Roles are sampled, so a node may have led this long before it was seen to.
const SAMPLING: Nanos = 1_000_000_000;

/// How far wrong clocks may have moved an expiry.
pub(super) struct Shift {
    pub(super) amount: Nanos,
    pub(super) excuse: Excuse,
}

/// The excuses for one check.
pub(super) struct Excuses<'a> {
    pub(super) context: CheckContext<'a>,
    /// The rollbacks that may lose acknowledged changes.
    pub(super) losses: Vec<&'a Rollback<'a>>,
    /// Empty if the samples do not show which node decides about a lock.
    pub(super) leaderships: &'a [Leadership<'a>],
    /// Whether each `fail` of the client is known to be right.
    pub(super) trusts_errors: bool,
    skews: Vec<Skew<'a>>,
    demand: Option<String>,
}

impl<'a> Excuses<'a> {
    pub(super) fn new(
        scenario: &Scenario,
        record: &'a RunRecord,
        context: CheckContext<'a>,
        rollbacks: &[&'a Rollback<'a>],
        demand: Option<String>,
    ) -> Excuses<'a> {
        let store = &scenario.cluster.target;
        Excuses {
            context,
            losses: rollbacks
                .iter()
                .copied()
                .filter(|rollback| rollback.is_loss())
                .collect(),
            leaderships: if store.has_shards() {
                &[]
            } else {
                &context.timeline.replication.leaderships
            },
            trusts_errors: trusts_errors(scenario),
            skews: Skew::all(record),
            demand,
        }
    }

    /// The allowed losses by which the node of `later` may not have known of `earlier`.
    pub(super) fn losses_between(&self, earlier: &LockOperation, later: &LockOperation) -> Vec<Excuse> {
        let [earlier, later] = [earlier, later].map(|operation| Span {
            node: Some(&operation.node),
            from: operation.invoked,
            until: operation.completed,
            is_final: false,
        });
        let between = self.losses.iter().filter(|loss| loss.separates(earlier, later));
        between.map(|loss| self.of_loss(loss)).collect()
    }

    pub(super) fn of_loss(&self, loss: &Rollback<'_>) -> Excuse {
        Excuse::of(loss, self.context, self.demand.clone())
    }

    /// How far the manual lets the lock of `acquire` expire early or late, until `later`. Only the clocks of the nodes count that have
    /// answered either operation, or have led in between.
    pub(super) fn shift(
        &self,
        expiry: Expiry,
        acquire: &LockOperation,
        later: &LockOperation,
    ) -> Option<Shift> {
        let life = Period {
            from: acquire.invoked,
            until: later.completed,
        };
        let leaders = self
            .leaderships
            .iter()
            .filter(|one| one.from <= life.until + SAMPLING && life.from <= one.until);
        let mut nodes: BTreeSet<&str> = leaders.map(|one| one.node).collect();
        if nodes.is_empty() {
            nodes.extend(self.context.timeline.events.replicas.iter().map(String::as_str));
        }
        nodes.extend([acquire.node.as_str(), later.node.as_str()]);
        let mut allowances: Vec<_> = self
            .context
            .guarantees
            .expiries
            .iter()
            .filter(|one| one.allows == expiry)
            .collect();
        allowances.sort_by_key(|one| one.after as u8);
        allowances.dedup_by_key(|one| one.after);
        let mut parts = Vec::new();
        for skew in self.skews.iter().filter(|skew| {
            skew.window
                .targets
                .iter()
                .any(|node| nodes.contains(node.as_str()))
        }) {
            parts.extend(allowances.iter().map(|one| {
                (
                    skew.shift(one.after, expiry, life, nodes.len() > 1),
                    skew.window,
                    one.manual,
                )
            }));
        }
        let amount: Nanos = parts.iter().map(|(amount, ..)| amount).sum();
        let (_, window, manual) = parts
            .into_iter()
            .max_by_key(|(amount, ..)| *amount)
            .filter(|_| amount > 0)?;
        let healing = window
            .healing
            .filter(|at| *at <= life.until)
            .map(|at| format!(", healed at {}", seconds(at)));
        let cause = Some(named(window) + &healing.unwrap_or_default());
        Some(Shift {
            amount,
            excuse: Excuse {
                cause,
                manual,
                demand: self.demand.clone(),
            },
        })
    }
}
