//! Which losses of nodes a store has to make up for, provided that a majority remains.

use std::collections::BTreeSet;

use record::Nanos;

use super::availability::Tolerance;

/// Follows the nodes that are out of service through a run.
pub(super) struct Failover<'a> {
    tolerance: Tolerance,
    state: State<'a>,
}

enum State<'a> {
    /// All nodes are available, and one may be lost from this time on.
    Whole { settled_at: Nanos },
    /// A settled cluster has lost these nodes.
    Lost(BTreeSet<&'a str>),
    /// The node that would have to take over may be missing, or may not know it.
    Unsettled,
}

impl<'a> Failover<'a> {
    pub(super) fn new(tolerance: Tolerance) -> Failover<'a> {
        Failover { tolerance, state: State::Whole { settled_at: 0 } }
    }

    /// Whether the store has to serve without the nodes that are `out` from `now` on. Calls are in the order of time.
    pub(super) fn covers(&mut self, now: Nanos, out: &BTreeSet<&'a str>) -> bool {
        let is_whole = out.is_empty();
        let settle_time = self.tolerance.settle_time.unwrap_or_default().as_nanos() as Nanos;
        self.state = match std::mem::replace(&mut self.state, State::Unsettled) {
            whole @ State::Whole { .. } if is_whole => whole,
            _ if is_whole => State::Whole { settled_at: now + settle_time },
            State::Whole { settled_at } if now >= settled_at => State::Lost(out.clone()),
            State::Lost(lost) if lost == *out => State::Lost(lost),
            _ => State::Unsettled,
        };
        let is_able = self.tolerance.settle_time.is_none() || !matches!(self.state, State::Unsettled);
        let are_few = |most| out.len() <= most;
        is_whole || self.tolerance.fails_over && is_able && self.tolerance.shard_failures.is_none_or(are_few)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Each change is a second, and the nodes that are out from then on.
    fn covered(settle_time: Option<Duration>, changes: &[(u64, &'static str)]) -> Vec<bool> {
        let mut failover = Failover::new(Tolerance {
            shard_failures: None,
            fails_over: true,
            kinds: &[],
            is_reference: false,
            failover_time: Some(Duration::from_secs(1)),
            timeout: Duration::from_secs(1),
            survives_delays: true,
            survives_slow_disks: true,
            settle_time,
        });
        let covers = |(second, out): &(u64, &'static str)| {
            failover.covers(second * 1_000_000_000, &out.split_whitespace().collect())
        };
        changes.iter().map(covers).collect()
    }

    #[test]
    fn only_the_first_loss_of_a_settled_cluster_is_covered() {
        let changes = [(1, "n1"), (2, "n1"), (3, "n2"), (4, ""), (8, "n3"), (9, ""), (14, "n3")];
        assert_eq!(
            covered(Some(Duration::from_secs(5)), &changes),
            [true, true, false, true, false, true, true]
        );
        assert_eq!(covered(None, &changes), [true; 7]);
    }
}
