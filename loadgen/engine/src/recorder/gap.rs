//! Tracks the gaps in writes: from a write that is due to the next acknowledgement.
//!
//! A failed write does not end a gap. In a closed loop a write is always due, because its clients may all be waiting for reads. The
//! longest gap is exact. Of the others, those of at least [`GAP_MIN`] are kept, up to [`GAPS_MAX`].

use record::Nanos;

use super::{Class, Ended};

/// Shortest gap that is listed.
pub const GAP_MIN: Nanos = 100_000_000;
/// Most gaps listed.
pub const GAPS_MAX: usize = 10_000;

/// Tracks the gaps in writes.
#[derive(Debug)]
pub(super) struct WriteGapTracker {
    open_loop: bool,
    /// When the last write was acknowledged.
    acknowledged: Nanos,
    /// When the last gap ended.
    closed: Nanos,
    /// Start of the current gap, if there is one.
    due: Option<Nanos>,
    /// Writes that were sent and have not ended.
    pending: u64,
    /// Whether a write has failed in the current gap.
    has_failed: bool,
    /// Length and start of the longest gap.
    pub(super) longest: (Nanos, Nanos),
    /// Start and length of the listed gaps.
    pub(super) gaps: Vec<(Nanos, Nanos)>,
    /// Like `gaps`, from one acknowledgement to the next, whether a write was due or not.
    pub(super) silences: Vec<(Nanos, Nanos)>,
}

impl WriteGapTracker {
    /// No gap starts before `begins`.
    pub(super) fn since(open_loop: bool, begins: Nanos) -> WriteGapTracker {
        WriteGapTracker {
            open_loop,
            acknowledged: begins,
            closed: begins,
            due: (!open_loop).then_some(begins),
            pending: 0,
            has_failed: false,
            longest: (0, begins),
            gaps: Vec::new(),
            silences: Vec::new(),
        }
    }

    /// Adds a write that was due at `planned` and is sent now.
    pub(super) fn sent(&mut self, planned: Nanos) {
        self.pending += 1;
        self.due_at(planned);
    }

    /// Notes an operation that has ended, sent or not.
    pub(super) fn ended(&mut self, ended: &Ended) {
        if !ended.acknowledged_write && !ended.operation.is_write() {
            return;
        }
        self.pending = self.pending.saturating_sub(u64::from(ended.class != Class::Unsent));
        self.due_at(ended.planned);
        self.has_failed |= ended.class != Class::Ok && ended.done >= self.closed;
        if ended.acknowledged_write {
            self.until(ended.done);
        } else if self.open_loop && self.pending == 0 && !self.has_failed {
            // Such as a compare-and-swap that found another value: nothing is left to write.
            self.close(ended.done);
        }
    }

    /// Ends a gap at `time`, because a write was acknowledged or the load ended.
    pub(super) fn until(&mut self, time: Nanos) {
        list(&mut self.silences, self.acknowledged, time.saturating_sub(self.acknowledged));
        self.acknowledged = self.acknowledged.max(time);
        self.close(time);
    }

    fn due_at(&mut self, planned: Nanos) {
        let from = planned.max(self.closed);
        self.due = Some(self.due.map_or(from, |due| due.min(from)));
    }

    fn close(&mut self, time: Nanos) {
        if let Some(due) = self.due {
            let length = time.saturating_sub(due);
            if length > self.longest.0 {
                self.longest = (length, due);
            }
            list(&mut self.gaps, due, length);
        }
        self.closed = self.closed.max(time);
        self.has_failed = false;
        self.due = (!self.open_loop || self.pending > 0).then_some(self.closed);
    }
}

fn list(periods: &mut Vec<(Nanos, Nanos)>, start: Nanos, length: Nanos) {
    if length >= GAP_MIN && periods.len() < GAPS_MAX {
        periods.push((start, length));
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
        tracker.until(10 * S);
        tracker.gaps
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
        tracker.until(10 * S);
        assert_eq!(tracker.gaps, [(S, 3 * S), (4 * S, S)]);
    }

    #[test]
    fn a_closed_loop_that_waits_for_a_read_has_a_gap() {
        let read = Ended { operation: Operation::Get, ..ended(MS, MS, 10 * S, OutcomeKind::TimeoutClient) };
        assert_eq!(gaps(false, &[put(0, OutcomeKind::Ok), read]), [(MS, 10 * S - MS)]);
    }
}
