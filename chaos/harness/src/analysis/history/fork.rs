//! Altered files can fork the log of a cluster. Its nodes then disagree on some keys for the rest of the run.

use std::collections::HashSet;

use record::{Nanos, Witness};
use stores::store::{Allows, Crashed, Ending};

use super::CheckContext;
use super::anomalies::Search;
use super::causes::Cause;
use super::excuses::{self, CATCH_UP, Excuse};
use super::operation::Operation;
use crate::analysis::Period;
use crate::analysis::replication::Leadership;

/// A fork that the record of the run shows.
pub(super) struct Fork {
    /// The writes of this period may be on one branch only.
    writes: Period,
    /// From when on clients can see the fork.
    visible_from: Nanos,
    /// A read that misses an acknowledged write, if that is how the fork was found.
    pub(super) proof_of_loss: Option<Witness>,
}

impl Fork {
    /// Removes what clients did after the fork with the keys that the branches may disagree on.
    pub(super) fn remove_diverged_keys(&self, operations: &mut Vec<&Operation>) {
        let Period { from, until } = self.writes;
        let writes = operations
            .iter()
            .copied()
            .filter(|one| one.written().is_some() && one.finish() >= from && one.start() <= until);
        let diverged: HashSet<&str> = writes.map(Operation::key).collect();
        operations.retain(|one| {
            // Cut off writes by their start and reads by their end, so that no read is left without its write.
            let time = if one.written().is_some() {
                one.start()
            } else {
                one.finish()
            };
            time <= self.visible_from || !diverged.contains(one.key())
        });
    }
}

/// The forks after `faults`, which have altered files. `context` allow the losses that follow from them.
pub(super) fn find(recorded: &[Operation], faults: &[Cause<'_>], context: CheckContext<'_>) -> Vec<Fork> {
    let after_loss = loss_by_majority(recorded, context).map(|(loss, proof)| {
        // A node that has applied the lost writes cannot undo them, and skips as many that take their place in the log.
        let replaced = loss.until.saturating_add(loss.until.saturating_sub(loss.from));
        Fork {
            writes: Period {
                from: loss.from,
                until: replaced.saturating_add(CATCH_UP),
            },
            visible_from: loss.until,
            proof_of_loss: Some(proof),
        }
    });
    let leaderships = context.events.replication().leaderships;
    let split = faults
        .iter()
        .filter_map(|fault| split_brain(*fault, &leaderships, context));
    after_loss.into_iter().chain(split).collect()
}

/// A node that has lost its membership with its log may lead a cluster of its own. It then begins to lead beside a leader that no fault has
/// cut off, and that does not step down.
fn split_brain(fault: Cause<'_>, leaderships: &[Leadership<'_>], context: CheckContext<'_>) -> Option<Fork> {
    let from = fault.window.healing?;
    let is_cut_off = |node: &str, at: Nanos| {
        let mut causes = context.events.causes();
        causes.any(|cause| {
            cause.separates() && cause.hits(node) && (cause.begins()..=cause.healed()).contains(&at)
        })
    };
    let has_rival = |own: &&Leadership<'_>| {
        let mut others = leaderships.iter().filter(|other| other.node != own.node);
        others.any(|other| {
            other.from < own.from && other.until >= own.until && !is_cut_off(other.node, own.from)
        })
    };
    let of_target = leaderships
        .iter()
        .filter(|one| fault.hits(one.node) && one.from >= from);
    let mut until = None;
    // The node may crash, and lead again after each restart.
    for own in of_target.filter(has_rival) {
        if own.from <= until.unwrap_or(fault.healed()).saturating_add(CATCH_UP) {
            until = Some(own.until);
        }
    }
    Some(Fork {
        writes: Period { from, until: until? },
        visible_from: from,
        proof_of_loss: None,
    })
}

/// The first time that altered files left a majority without some writes, and a later read that misses one of them.
fn loss_by_majority(recorded: &[Operation], context: CheckContext<'_>) -> Option<(Excuse, Witness)> {
    let excuses = excuses::find(context.guarantees, context.events);
    let is_of_majority = |excuse: &&Excuse| {
        matches!(
            excuse.allowance.allows,
            Allows::LossInCrash {
                after: Ending::Damage | Ending::Restore,
                of: Crashed::Majority,
                ..
            }
        )
    };
    let seen = excuses.iter().filter(is_of_majority).filter_map(|loss| {
        let is_unrelated = |write: &Operation, read: &Operation| {
            !loss.reaches(write)
                || !loss.lies_between(write, read)
                || excuses.iter().any(|one| one.allows_stale(read))
        };
        let stale = Search::new(recorded, recorded).stale_reads_unless(is_unrelated)?;
        Some((loss.clone(), stale.witness?))
    });
    seen.min_by_key(|(loss, _)| loss.until)
}
