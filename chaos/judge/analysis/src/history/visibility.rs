//! Whether a history could have shown a loss. It cannot if every key is overwritten before anybody reads it in a way that counts.

use std::collections::HashMap;

use record::Nanos;
use storefile::guarantees::Allows;

use super::CheckContext;
use super::operation::{FIRST_STRONG_READER, Operation};
use crate::Period;

/// Why a loss would have gone unnoticed in a history without indexes, and what to change.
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
    let fault = context.timeline.unobserved_fault(&looks, may_be_stale)?;
    let exception = if may_be_stale { ", except by reads that may be stale" } else { "" };
    Some(format!(
        "a loss could not have been seen: no write from before {fault} was read after it{exception}; add keys that are written once, with \
         `fresh_keys: 50%` in the workload or `keys: fresh` in a group"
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
        Some(Period { from, until: look.finish() })
    });
    periods.collect()
}
