//! Tells an outage from a gap in a load that has groups of clients.
//!
//! Their operations start at random times, and some are always refused by a follower or hang at an isolated node. So a pending request
//! without an acknowledgement does not show that the cluster has stopped serving.

use std::collections::HashMap;

use record::{Event, EventKind, Nanos};

use super::Period;
use super::invocations::{ended, is_unserved};

/// Of random arrivals, one gap in 30,000 is longer than this many times their median gap.
const MEDIANS_MAX: u64 = 15;

/// The requests of one kind, such as all writes.
pub(super) struct IdleGaps<'a> {
    /// The time and the node of each acknowledgement, in order.
    acks: Vec<(Nanos, Option<&'a str>)>,
    /// By node, the requests that it did not serve promptly, in the order of their starts. `until` is the latest end so far.
    unserved: HashMap<Option<&'a str>, Vec<Period>>,
    longest_by_chance: Nanos,
}

impl<'a> IdleGaps<'a> {
    /// A request that takes `slow` or longer is not served promptly.
    pub(super) fn of(events: impl Iterator<Item = &'a Event>, slow: Nanos) -> IdleGaps<'a> {
        let mut acks = Vec::new();
        let mut unserved: HashMap<_, Vec<Period>> = HashMap::new();
        for (from, event) in ended(events) {
            let (node, until) = (event.node.as_deref(), event.time);
            acks.extend((event.kind == EventKind::Ok).then_some((until, node)));
            if is_unserved(event) || until.saturating_sub(from) >= slow {
                unserved.entry(node).or_default().push(Period { from, until });
            }
        }
        for requests in unserved.values_mut() {
            requests.sort_by_key(|request| request.from);
            let mut latest = 0;
            for request in requests {
                latest = request.until.max(latest);
                request.until = latest;
            }
        }
        acks.sort_unstable();
        let mut gaps = Vec::from_iter(acks.windows(2).map(|pair| pair[1].0 - pair[0].0));
        gaps.sort_unstable();
        IdleGaps {
            longest_by_chance: gaps.get(gaps.len() / 2).map_or(0, |median| median * MEDIANS_MAX),
            acks,
            unserved,
        }
    }

    /// Whether chance explains a wait: it is short enough, and the node that ended it had no request in it that it did not serve.
    pub(super) fn explains(&self, wait: Period) -> bool {
        let Some((_, node)) = self.acks.get(self.acks.partition_point(|(at, _)| *at < wait.until)) else {
            return wait.length() <= self.longest_by_chance;
        };
        let requests = self.unserved.get(node).map_or(&[][..], Vec::as_slice);
        let begun = &requests[..requests.partition_point(|request| request.from < wait.until)];
        wait.length() <= self.longest_by_chance && begun.last().is_none_or(|last| last.until <= wait.from)
    }
}
