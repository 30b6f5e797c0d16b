//! Batches writes before they are proposed. While the leader's disk writes one request and another one is queued, new writes
//! wait, so that they share one disk request and one message per follower. A write is never delayed while the disk keeps up, and
//! only briefly if it does not, since a majority of other disks may be faster.

use std::time::Duration;

use crate::limits::Limits;
use crate::raft::IoSeq;

/// With this many disk requests pending, including the one being written, new writes wait.
const IN_FLIGHT_WRITES_MAX: u64 = 2;

/// Longest time that a write waits for the disk: a few times the duration of a sync, and short for a client.
pub(super) const PROPOSAL_DELAY_MAX: Duration = Duration::from_millis(1);

/// Writes that have arrived but are not proposed yet.
#[derive(Debug)]
pub(super) struct ProposalBatcher<T> {
    waiting: Vec<T>,
    /// The size of the waiting writes.
    bytes: usize,
    /// When the first waiting write must be proposed, if it was delayed.
    propose_by: Option<Duration>,
    /// The last disk request submitted.
    submitted: IoSeq,
    /// The last disk request completed.
    durable: IoSeq,
}

impl<T> Default for ProposalBatcher<T> {
    fn default() -> ProposalBatcher<T> {
        ProposalBatcher { waiting: Vec::new(), bytes: 0, propose_by: None, submitted: 0, durable: 0 }
    }
}

impl<T> ProposalBatcher<T> {
    pub(super) fn push(&mut self, write: T, bytes: usize) {
        self.waiting.push(write);
        self.bytes += bytes;
    }

    /// Whether further writes must be refused.
    pub(super) fn is_full(&self, limits: &Limits) -> bool {
        self.bytes >= limits.waiting_bytes
    }

    pub(super) fn len(&self) -> usize {
        self.waiting.len()
    }

    pub(super) fn submitted(&mut self, seq: IoSeq) {
        self.submitted = seq;
    }

    pub(super) fn durable(&mut self, seq: IoSeq) {
        self.durable = seq;
    }

    /// When to call [`ProposalBatcher::take_due`] again, even without an event.
    pub(super) fn propose_by(&self) -> Option<Duration> {
        self.propose_by
    }

    /// Moves the writes to propose now into an empty buffer. If this node is not the leader, takes them all, because they will be
    /// refused.
    pub(super) fn take_due(&mut self, leads: bool, now: Duration, into: &mut Vec<T>) {
        if self.waiting.is_empty() {
            return;
        }
        let busy = self.submitted.saturating_sub(self.durable) >= IN_FLIGHT_WRITES_MAX;
        if !leads || !busy || now >= *self.propose_by.get_or_insert(now + PROPOSAL_DELAY_MAX) {
            self.take_all(into);
        }
    }

    /// Takes all writes, due or not.
    pub(super) fn take_all(&mut self, into: &mut Vec<T>) {
        (self.propose_by, self.bytes) = (None, 0);
        std::mem::swap(&mut self.waiting, into);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Duration = Duration::from_secs(7);

    fn push(batcher: &mut ProposalBatcher<()>, writes: usize) {
        (0..writes).for_each(|_| batcher.push((), 1 << 20));
    }

    fn due(batcher: &mut ProposalBatcher<()>, leads: bool, now: Duration) -> usize {
        let mut due = Vec::new();
        batcher.take_due(leads, now, &mut due);
        due.len()
    }

    #[test]
    fn waiting_writes_are_limited_by_their_bytes() {
        let mut batcher = ProposalBatcher::default();
        push(&mut batcher, 63);
        assert!(!batcher.is_full(&Limits::USUAL));
        push(&mut batcher, 1);
        assert!(batcher.is_full(&Limits::USUAL));
        assert_eq!((due(&mut batcher, true, NOW), batcher.is_full(&Limits::USUAL)), (64, false));
    }

    #[test]
    fn writes_are_batched_only_while_the_disk_is_busy() {
        let mut batcher = ProposalBatcher::default();
        push(&mut batcher, 1);
        assert_eq!(due(&mut batcher, true, NOW), 1);
        batcher.submitted(1);
        push(&mut batcher, 1);
        assert_eq!(due(&mut batcher, true, NOW), 1, "one request is pending");
        batcher.submitted(2);
        push(&mut batcher, 3);
        assert_eq!(due(&mut batcher, true, NOW), 0, "another one is queued");
        batcher.durable(1);
        assert_eq!(due(&mut batcher, true, NOW), 3);
        assert_eq!(batcher.propose_by(), None);
    }

    #[test]
    fn a_slow_disk_delays_writes_briefly_and_only_on_the_leader() {
        let mut batcher = ProposalBatcher::default();
        batcher.submitted(2);
        push(&mut batcher, 2);
        assert_eq!(due(&mut batcher, false, NOW), 2);
        push(&mut batcher, 1);
        assert_eq!(due(&mut batcher, true, NOW), 0);
        assert_eq!(batcher.propose_by(), Some(NOW + PROPOSAL_DELAY_MAX));
        push(&mut batcher, 1);
        assert_eq!(due(&mut batcher, true, NOW + PROPOSAL_DELAY_MAX / 2), 0);
        assert_eq!(due(&mut batcher, true, NOW + PROPOSAL_DELAY_MAX), 2);
        push(&mut batcher, 1);
        let later = NOW + 2 * PROPOSAL_DELAY_MAX;
        assert_eq!(due(&mut batcher, true, later), 0);
        assert_eq!(
            batcher.propose_by(),
            Some(later + PROPOSAL_DELAY_MAX),
            "the delay starts again with each batch"
        );
    }
}
