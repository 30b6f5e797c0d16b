//! When the writes of a run were pending, and when they were acknowledged.

use std::collections::HashMap;

use foldhash::fast::FixedState;
use record::{Event, EventKind, Function, Nanos};

/// A write that was acknowledged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct AckedWrite {
    /// When the write was invoked.
    pub started: Nanos,
    /// When the write was acknowledged.
    pub acked: Nanos,
}

/// The writes of a run, with their times in order.
#[derive(Debug, Default)]
pub struct Writes {
    /// The acknowledged writes, ordered by time of acknowledgement.
    pub acked: Vec<AckedWrite>,
    /// Start times of all writes.
    pub started: Vec<Nanos>,
    /// End times of all writes, whatever their outcome.
    pub ended: Vec<Nanos>,
}

impl Writes {
    /// The writes in a history.
    pub fn from_events(events: &[Event]) -> Writes {
        Writes::of(events, |event| event.f != Function::Read)
    }

    /// The writes that store a value. A delete changes nothing if its key is absent.
    pub fn of_values(events: &[Event]) -> Writes {
        Writes::of(events, |event| matches!(event.f, Function::Write | Function::Cas))
    }

    fn of(events: &[Event], is_meant: impl Fn(&Event) -> bool) -> Writes {
        let mut open: HashMap<u64, Nanos, FixedState> = HashMap::default();
        let mut writes = Writes::default();
        for event in events.iter().filter(|event| is_meant(event)) {
            if event.kind == EventKind::Invoke {
                open.insert(event.process, event.time);
                writes.started.push(event.time);
            } else if let Some(started) = open.remove(&event.process) {
                writes.ended.push(event.time);
                if event.kind == EventKind::Ok {
                    let acked = event.time;
                    writes.acked.push(AckedWrite { started, acked });
                }
            }
        }
        writes.acked.sort_by_key(|write| write.acked);
        writes.started.sort_unstable();
        writes.ended.sort_unstable();
        writes
    }

    /// The first acknowledgement at or after `from` of a write that also started then.
    pub fn first_ack_from(&self, from: Nanos) -> Option<Nanos> {
        let after = self.acked.partition_point(|write| write.acked < from);
        let mut after = self.acked[after..].iter();
        after.find(|write| write.started >= from).map(|write| write.acked)
    }

    /// The first time at or after `from` at which a write is pending. Without one, a missing acknowledgement is no
    /// sign of an outage.
    pub fn first_pending_from(&self, from: Nanos) -> Option<Nanos> {
        let started = self.started.partition_point(|started| *started <= from);
        let ended = self.ended.partition_point(|ended| *ended <= from);
        if started > ended { Some(from) } else { self.started.get(started).copied() }
    }

    /// The number of acknowledgements in `from..=until`.
    pub fn count_acked(&self, from: Nanos, until: Nanos) -> usize {
        let later = &self.acked[self.acked.partition_point(|write| write.acked < from)..];
        later.partition_point(|write| write.acked <= until)
    }

    /// The periods of more than `limit` from an acknowledgement to the next one, or to `end`.
    pub fn gaps_longer_than(&self, limit: Nanos, end: Nanos) -> Vec<(Nanos, Nanos)> {
        let acked = self.acked.iter().map(|write| write.acked);
        let acked: Vec<Nanos> = acked.take_while(|acked| *acked < end).chain([end]).collect();
        let gaps = acked.windows(2).map(|pair| (pair[0], pair[1]));
        gaps.filter(|(from, until)| until - from > limit).collect()
    }

    /// The longest time in `from..until` without an acknowledgement.
    pub fn longest_gap(&self, from: Nanos, until: Nanos) -> Option<Nanos> {
        let first = self.acked.partition_point(|write| write.acked < from);
        let inside = self.acked[first..].iter().map(|write| write.acked);
        let inside = inside.take_while(|acked| *acked < until);
        let mut before = from;
        let mut longest = 0;
        for acked in inside.chain([until]) {
            longest = longest.max(acked.saturating_sub(before));
            before = acked;
        }
        (until > from).then_some(longest)
    }
}

#[cfg(test)]
mod tests {
    use record::Value;

    use super::*;

    const SECOND: Nanos = 1_000_000_000;

    fn event(process: u64, kind: EventKind, f: Function, seconds: u64) -> Event {
        Event::bare(process, kind, f, "k".into(), Value::Absent, seconds * SECOND)
    }

    #[test]
    fn only_times_with_pending_writes_count() {
        let writes = Writes::from_events(&[
            event(1, EventKind::Invoke, Function::Write, 1),
            event(2, EventKind::Invoke, Function::Read, 2),
            event(1, EventKind::Ok, Function::Write, 3),
            event(2, EventKind::Ok, Function::Read, 6),
            event(1, EventKind::Invoke, Function::Cas, 7),
            event(1, EventKind::Info, Function::Cas, 9),
        ]);
        let pending = |seconds| writes.first_pending_from(seconds * SECOND).map(|at| at / SECOND);
        assert_eq!(pending(0), Some(1));
        assert_eq!(pending(2), Some(2), "the first one is in flight");
        assert_eq!(pending(3), Some(7), "reads do not count");
        assert_eq!(pending(8), Some(8));
        assert_eq!(pending(9), None);
        assert_eq!(writes.acked.len(), 1);
        assert_eq!(writes.count_acked(3 * SECOND, 3 * SECOND), 1, "both edges count");
        assert_eq!(writes.count_acked(4 * SECOND, 9 * SECOND), 0);
        assert_eq!(writes.first_ack_from(SECOND), Some(3 * SECOND));
        assert_eq!(writes.first_ack_from(2 * SECOND), None, "it started before");
    }

    #[test]
    fn the_longest_gap_includes_the_edges() {
        let acked = |millis: u64| AckedWrite { started: 0, acked: millis * SECOND / 1000 };
        let writes = Writes { acked: vec![acked(6000), acked(6500)], ..Writes::default() };
        assert_eq!(writes.longest_gap(5 * SECOND, 8 * SECOND), Some(SECOND + SECOND / 2));
        let none = Writes::default();
        assert_eq!(none.longest_gap(5 * SECOND, 8 * SECOND), Some(3 * SECOND));
    }
}
