//! Scans and reads of watches that may be served, and wait for a turn. One copies or visits thousands of keys, so all that a turn has
//! taken in could outlast an election timeout.
//!
//! A scan may read a later state than the one that confirmed it: the map only moves forward, and the client has no response yet.

use std::collections::VecDeque;

use proto::raft::Consistency;

use super::requests::{EventsRequest, Failure, ReadRequest};
use crate::replica::PendingRequest;

pub(super) enum SlowRead {
    /// With the consistency that it has achieved.
    Scan(ReadRequest, Consistency),
    Events(EventsRequest),
}

impl SlowRead {
    fn is_cancelled(&self) -> bool {
        match self {
            SlowRead::Scan(scan, _) => scan.is_cancelled(),
            SlowRead::Events(events) => events.reply.is_closed(),
        }
    }

    /// Refuses the read because the node is stopping.
    pub(super) fn reject(self) {
        // For events, dropping the responder has the same effect.
        if let SlowRead::Scan(scan, _) = self {
            scan.reply.send(Err(Failure::Stopping));
        }
    }
}

/// Each kind in the order in which its reads became ready. The kinds alternate: behind all scans, a watch would fall out of the history.
#[derive(Default)]
pub struct SlowReads {
    scans: VecDeque<SlowRead>,
    events: VecDeque<SlowRead>,
    was_scan_last: bool,
}

impl SlowReads {
    /// Queues a read. Refuses a scan if `scans_max` wait; a watch has only one read at a time.
    pub(super) fn push(&mut self, read: SlowRead, scans_max: usize) {
        match read {
            SlowRead::Scan(scan, _) if self.scans.len() >= scans_max => {
                scan.reply.send(Err(Failure::Overloaded))
            }
            SlowRead::Scan(..) => self.scans.push_back(read),
            SlowRead::Events(_) => self.events.push_back(read),
        }
    }

    /// Whether no read waits.
    pub fn is_empty(&self) -> bool {
        self.scans.is_empty() && self.events.is_empty()
    }

    fn pop(&mut self) -> Option<SlowRead> {
        self.was_scan_last = self.events.is_empty() || !self.was_scan_last && !self.scans.is_empty();
        if self.was_scan_last { self.scans.pop_front() } else { self.events.pop_front() }
    }

    /// Serves reads until the time `is_over`, but at least one. Drops those whose clients have given up.
    pub(super) fn serve(&mut self, is_over: impl Fn() -> bool, mut answer: impl FnMut(SlowRead)) {
        while let Some(read) = self.pop() {
            if read.is_cancelled() {
                continue;
            }
            answer(read);
            if is_over() {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::super::requests::{Query, Responder};
    use super::*;

    const WAITING_MAX: usize = 8;

    fn scan(keys_max: usize, reply: Responder) -> SlowRead {
        let query = Query::Range { start: String::new(), end: None, keys_max, bytes_max: 0 };
        let scan = ReadRequest { query, consistency: Consistency::Stale, deadline: None, reply };
        SlowRead::Scan(scan, Consistency::Stale)
    }

    #[test]
    fn a_turn_serves_scans_and_watches_alternately_until_its_time_is_over() {
        let (mut reads, mut clients) = (SlowReads::default(), Vec::new());
        for keys_max in 0..4 {
            let (reply, client) = Responder::one();
            reads.push(scan(keys_max, reply), WAITING_MAX);
            clients.push(client);
        }
        drop(clients.remove(1));
        let (reply, _watch) = oneshot::channel();
        reads.push(
            SlowRead::Events(EventsRequest { prefix: String::new(), from: 1, bytes_max: 4, reply }),
            WAITING_MAX,
        );
        let turns = [true, true, false].map(|is_over| {
            let mut served = Vec::new();
            reads.serve(
                || is_over,
                |read| match read {
                    SlowRead::Scan(scan, _) => {
                        if let Query::Range { keys_max, .. } = scan.query {
                            served.push(keys_max);
                        }
                    }
                    SlowRead::Events(events) => served.push(events.bytes_max),
                },
            );
            served
        });
        assert_eq!(turns, [vec![0], vec![4], vec![2, 3]]);
        assert!(reads.is_empty());
    }

    #[test]
    fn a_scan_is_refused_if_too_many_wait() {
        let mut reads = SlowReads::default();
        let refusals = (0..=WAITING_MAX).filter(|_| {
            let (reply, mut client) = Responder::one();
            reads.push(scan(1, reply), WAITING_MAX);
            matches!(client.try_recv(), Ok(Err(Failure::Overloaded)))
        });
        assert_eq!(refusals.count(), 1);
        assert_eq!(reads.scans.len(), WAITING_MAX);
    }
}
