//! Which nodes may have held damaged or restored data, and when. The reference store has to notice damage, so its nodes are never among them.

use std::ops::Range;

use record::Nanos;
use serde::{Deserialize, Serialize};

use crate::Period;

/// The periods of damage, by node. A period ends if the node is repaired before it has come up, is replaced, or has caught up after a
/// restore.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct DamageLog(Vec<(String, Range<Nanos>)>);

impl DamageLog {
    pub fn begin(&mut self, node: &str, now: Nanos) {
        self.0.push((node.to_owned(), now..Nanos::MAX));
    }

    pub fn end(&mut self, node: &str, now: Nanos) {
        for (_, period) in self.0.iter_mut().filter(|(damaged, _)| damaged == node) {
            period.end = period.end.min(now);
        }
    }

    pub fn covers(&self, node: &str, time: Nanos) -> bool {
        self.0.iter().any(|(damaged, period)| damaged == node && period.contains(&time))
    }

    /// Whether damage to a node has both begun and ended in this period.
    pub(super) fn was_repaired(&self, node: &str, within: Period) -> bool {
        let is_within = |period: &Range<Nanos>| within.from <= period.start && period.end <= within.until;
        self.0.iter().any(|(damaged, period)| damaged == node && is_within(period))
    }

    /// Whether the node may still hold damaged data.
    pub fn lasts(&self, node: &str) -> bool {
        self.covers(node, Nanos::MAX - 1)
    }

    /// The periods in which the node held no damaged data, in order.
    pub fn sound_periods(&self, node: &str) -> Vec<Period> {
        let (mut periods, mut from) = (Vec::new(), 0);
        for (_, damaged) in self.0.iter().filter(|(damaged, _)| damaged == node) {
            periods.push(Period { from, until: damaged.start });
            from = from.max(damaged.end);
        }
        periods.push(Period { from, until: Nanos::MAX });
        periods
    }

    /// The `nodes` that hold no damaged data.
    pub fn sound(&self, nodes: &[String]) -> Vec<String> {
        nodes.iter().filter(|node| !self.lasts(node)).cloned().collect()
    }
}
