//! Whether a history could have shown a loss. It cannot if every key is overwritten before anybody reads it in a way that counts.

use std::collections::HashMap;

use record::Nanos;
use stores::store::Allows;

use super::CheckContext;
use super::operation::{FIRST_STRONG_READER, Operation};
use crate::analysis::Period;
use crate::analysis::timeline::Cause;

/// Why a loss would have gone unnoticed in a history without indexes, and what to change. Among faults with the same effect and number of
/// targets, at least one has to lie between a write and a read of its key.
pub(super) fn blind_spot(
    recorded: &[Operation],
    context: CheckContext<'_>,
    final_reads_from: Option<Nanos>,
) -> Option<String> {
    let guarantees = context.demands.tighten(context.guarantees);
    // A store that may diverge may lose anything, so no read would count.
    let allows = |allows| guarantees.allows(allows) && !guarantees.allows(Allows::Divergence);
    let (may_be_stale, may_ignore_condition) = (allows(Allows::StaleReads), allows(Allows::LostUpdates));
    let looks = looks(recorded, |one| {
        let is_final = final_reads_from.is_some_and(|from| one.start() >= from);
        let is_current = !may_be_stale || is_final || one.invoke.process >= FIRST_STRONG_READER;
        (one.read().is_some() && is_current)
            || (one.is_ok() && one.replaced().is_some() && !(may_be_stale && may_ignore_condition))
    });
    let is_looked_across = |fault: &Cause<'_>| {
        let healing = fault.window.healing.unwrap_or(Nanos::MAX);
        // A node may cause a loss only when it rejoins. With stale reads, few of the later operations can show that.
        let after = if may_be_stale {
            fault.healed()
        } else {
            fault.window.injected.unwrap_or_default().max(fault.begins())
        };
        looks
            .iter()
            .any(|look| look.from <= healing && (look.until > after || after == Nanos::MAX))
    };
    let mut faults: Vec<Cause<'_>> = context.timeline.events.causes().collect();
    if faults.iter().any(|fault| fault.separates()) {
        faults.retain(|fault| fault.separates());
    }
    let class = |fault: &Cause<'_>| (fault.effect, fault.window.targets.len());
    let (seen, unseen): (Vec<_>, Vec<_>) = faults.into_iter().partition(is_looked_across);
    let fault = unseen
        .iter()
        .find(|fault| seen.iter().all(|other| class(other) != class(fault)))?;
    let exception = if may_be_stale {
        ", except by reads that may be stale"
    } else {
        ""
    };
    Some(format!(
        "a loss could not have been seen: no write from before {} was read after it{exception}; add keys that are written once, with \
         `fresh_keys: 50%` in the workload or `keys: fresh` in a group",
        fault.named()
    ))
}

/// For each operation that `looks` at a key: from the last acknowledgement of a write to that key before it, to its own end.
fn looks(recorded: &[Operation], looks: impl Fn(&Operation) -> bool) -> Vec<Period> {
    let mut acknowledged: HashMap<&str, Vec<Nanos>> = HashMap::new();
    for write in recorded.iter().filter(|one| one.is_acknowledged_write()) {
        acknowledged.entry(write.key()).or_default().push(write.finish());
    }
    acknowledged.values_mut().for_each(|times| times.sort_unstable());
    let periods = recorded.iter().filter(|one| looks(one)).filter_map(|look| {
        let times = acknowledged.get(look.key())?;
        let from = *times[..times.partition_point(|time| *time < look.start())].last()?;
        Some(Period {
            from,
            until: look.finish(),
        })
    });
    periods.collect()
}
