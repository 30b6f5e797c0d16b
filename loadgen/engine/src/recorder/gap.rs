//! Tracks the gaps in writes, by the rule of [`record::outage`].
//!
//! In a closed loop a write is always due, because its clients may all be waiting for reads.

use record::Nanos;
use record::outage::{End, OUTAGE_MIN, Outages, Waits};

use super::{Class, Ended};

/// Shortest gap that is listed.
pub const GAP_MIN: Nanos = OUTAGE_MIN;
/// Most gaps listed.
pub const GAPS_MAX: usize = 10_000;

/// Tracks the gaps in writes.
#[derive(Debug)]
pub(super) struct WriteGapTracker {
    open_loop: bool,
    waits: Waits,
    /// When the last write was acknowledged.
    acknowledged: Nanos,
    /// Start and length of the times from one acknowledgement to the next, whether a write was due or not.
    silences: Vec<(Nanos, Nanos)>,
}

impl WriteGapTracker {
    /// No gap starts before `begins`.
    pub(super) fn since(open_loop: bool, begins: Nanos) -> WriteGapTracker {
        let waits = Waits::since(begins, !open_loop, GAPS_MAX);
        WriteGapTracker { open_loop, waits, acknowledged: begins, silences: Vec::new() }
    }

    /// Adds a write that was due at `planned` and is sent now.
    pub(super) fn sent(&mut self, planned: Nanos) {
        self.waits.sent(planned);
    }

    /// Notes an operation that has ended, sent or not.
    pub(super) fn ended(&mut self, ended: &Ended) {
        let end = if ended.acknowledged_write {
            self.silent_until(ended.done);
            if ended.retries > 0 {
                self.waits.refused();
            }
            End::Acknowledged
        } else if !ended.operation.is_write() {
            if !self.open_loop && ended.class == Class::Ok {
                self.waits.answered(ended.done);
            }
            return;
        } else if ended.class == Class::Ok {
            End::Declined
        } else {
            End::Failed
        };
        if ended.class == Class::Unsent {
            self.waits.sent(ended.planned);
        }
        self.waits.ended(ended.planned, ended.first, ended.done, end);
    }

    /// The gaps and the silences of a load that has ended at this time.
    pub(super) fn finish(mut self, end: Nanos) -> (Outages, Vec<(Nanos, Nanos)>) {
        self.silent_until(end);
        (self.waits.finish(end), self.silences)
    }

    fn silent_until(&mut self, time: Nanos) {
        let length = time.saturating_sub(self.acknowledged);
        if length >= GAP_MIN && self.silences.len() < GAPS_MAX {
            self.silences.push((self.acknowledged, length));
        }
        self.acknowledged = self.acknowledged.max(time);
    }
}

#[cfg(test)]
mod tests {
    use record::{Operation, OutcomeKind};

    use super::super::tests::ended;
    use super::*;

    const MS: Nanos = 1_000_000;
    const S: Nanos = 1_000 * MS;

    fn put(planned: Nanos, outcome: OutcomeKind) -> Ended {
        ended(planned, planned, planned + MS, outcome)
    }

    /// The gaps of a load of ten seconds that sends one operation at a time.
    fn gaps(open_loop: bool, operations: &[Ended]) -> Vec<(Nanos, Nanos)> {
        let mut tracker = WriteGapTracker::since(open_loop, 0);
        for operation in operations {
            if operation.operation.is_write() {
                tracker.sent(operation.planned);
            }
            tracker.ended(operation);
        }
        tracker.finish(10 * S).0.listed
    }

    #[test]
    fn a_pause_is_no_gap() {
        let conflict = Ended { acknowledged_write: false, ..put(2 * S, OutcomeKind::Ok) };
        assert!(gaps(true, &[put(S, OutcomeKind::Ok), conflict, put(6 * S, OutcomeKind::Ok)]).is_empty());
    }

    #[test]
    fn refused_writes_are_one_gap() {
        let refused = |at| put(at, OutcomeKind::Unavailable);
        let writes = [refused(S), refused(3 * S), put(5 * S, OutcomeKind::Ok), refused(8 * S)];
        assert_eq!(gaps(true, &writes), [(S, 4 * S + MS), (8 * S, 2 * S)]);
    }

    #[test]
    fn a_gap_begins_with_the_oldest_pending_write() {
        let mut tracker = WriteGapTracker::since(true, 0);
        tracker.sent(S);
        tracker.sent(3 * S);
        tracker.ended(&ended(3 * S, 3 * S, 4 * S, OutcomeKind::Ok));
        tracker.ended(&ended(S, S, 5 * S, OutcomeKind::Ok));
        assert_eq!(tracker.finish(10 * S).0.listed, [(S, 3 * S), (4 * S, S)]);
    }

    #[test]
    fn slow_answers_are_no_gaps_in_any_loop() {
        let operations = Vec::from_iter((0..50).map(|n| {
            let write = ended(n * 200 * MS, n * 200 * MS, (n + 1) * 200 * MS, OutcomeKind::Ok);
            if n % 5 == 0 {
                write
            } else {
                Ended { operation: Operation::Get, acknowledged_write: false, ..write }
            }
        }));
        assert!(gaps(true, &operations).is_empty() && gaps(false, &operations).is_empty());
    }

    #[test]
    fn a_closed_loop_that_waits_for_a_read_has_a_gap() {
        let read = Ended { operation: Operation::Get, ..ended(MS, MS, 10 * S, OutcomeKind::TimeoutClient) };
        assert_eq!(gaps(false, &[put(0, OutcomeKind::Ok), read]), [(MS, 10 * S - MS)]);
    }
}
