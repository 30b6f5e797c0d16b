//! Decides whether a restarted node that is not ready in time gets more time.
//!
//! Some stores, such as Galera, are ready only once they have joined a quorum. While another fault keeps them from that, a late start is
//! no failure of the store.

use std::collections::BTreeMap;
use std::ops::Range;

use record::Nanos;

use super::Fault;

/// The waits for the nodes of faults that are being healed.
#[derive(Default)]
pub(super) struct Restarts {
    /// By the index of each fault in the plan: when its present wait began, and its nodes.
    waits: BTreeMap<usize, (Nanos, Vec<usize>)>,
    /// By the same index: when each fault that can delay a start was in force. It ends at `Nanos::MAX` until its healing begins.
    obstacles: BTreeMap<usize, Range<Nanos>>,
}

impl Restarts {
    pub(super) fn note_injection(&mut self, number: usize, fault: &Fault, now: Nanos) {
        if fault.keeps_from_serving() || fault.on_links().is_some() {
            self.obstacles.insert(number, now..Nanos::MAX);
        }
    }

    /// The healing of a fault begins. From now on it excuses no other start, even if the healing fails or is repeated.
    pub(super) fn note_healing(&mut self, number: usize, nodes: &[usize], now: Nanos) {
        self.waits.insert(number, (now, nodes.to_vec()));
        self.obstacles.entry(number).and_modify(|period| period.end = period.end.min(now));
    }

    /// Begins a new wait if another fault was in force during the one that has expired, and returns its nodes.
    pub(super) fn renew(&mut self, number: usize, expired: Nanos, now: Nanos) -> Option<&[usize]> {
        let (since, nodes) = self.waits.get_mut(&number)?;
        let since = std::mem::replace(since, now);
        let mut periods = self.obstacles.values();
        periods.any(|period| period.start < expired && period.end > since).then_some(nodes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::file::Scenario;

    #[test]
    fn a_node_gets_one_whole_wait_without_other_faults() {
        for (other, is_obstacle) in [
            ("kill: {", true),
            ("pause: {", true),
            ("partition: { shape: isolate,", true),
            ("backup-restore: {", false),
        ] {
            let text = format!(
                "name: two\nduration: 20s\nfaults:\n- kill: {{ target: n1, at: 1s, for: 2s }}\n- {other} target: n2, at: 2s, for: 4s }}\n"
            );
            let scenario = Scenario::parse("two.yaml", &text).unwrap_or_else(|error| panic!("{error}"));
            let mut restarts = Restarts::default();
            let plan = scenario.expand();
            let (kill, second) = (&plan[0].kind, &plan[1].kind);
            restarts.note_injection(0, kill, 1);
            restarts.note_injection(1, second, 2);
            let expected = is_obstacle.then_some(&[0][..]);
            restarts.note_healing(0, &[0], 3);
            assert_eq!(restarts.renew(0, 63, 63), expected, "{other}");
            restarts.note_healing(1, &[1], 122);
            assert_eq!(restarts.renew(0, 123, 123), expected, "{other}");
            // Neither a repeated healing counts, nor a fault after the wait.
            restarts.note_healing(1, &[1], 150);
            restarts.note_injection(2, second, 185);
            assert_eq!(restarts.renew(0, 183, 190), None, "{other}");
        }
    }
}
