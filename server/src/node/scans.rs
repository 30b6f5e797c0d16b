//! Scans that may be served, and wait for a turn. One copies up to a thousand keys, so all that a turn has taken in could outlast an
//! election timeout.
//!
//! A scan may read a later state than the one that confirmed it: the map only moves forward, and the client has no response yet.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use proto::raft::Consistency;

use super::requests::ReadRequest;
use crate::replica::PendingRequest;

/// No further scan begins in a turn that has spent this long on them.
pub(super) const SCAN_TIME_PER_TURN: Duration = Duration::from_millis(1);

/// In the order in which they were confirmed, each with the consistency that it has achieved.
#[derive(Default)]
pub(super) struct Scans(VecDeque<(ReadRequest, Consistency)>);

impl Scans {
    pub(super) fn push(&mut self, scan: ReadRequest, consistency: Consistency) {
        self.0.push_back((scan, consistency));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Serves scans until `time` has passed, but at least one. Drops those whose clients have given up.
    pub(super) fn serve(&mut self, time: Duration, mut answer: impl FnMut(ReadRequest, Consistency)) {
        let began = Instant::now();
        while let Some((scan, consistency)) = self.0.pop_front() {
            if scan.is_cancelled() {
                continue;
            }
            answer(scan, consistency);
            if began.elapsed() >= time {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::requests::{Query, Responder};
    use super::*;

    #[test]
    fn a_turn_serves_scans_in_order_until_its_time_is_over() {
        let (mut scans, mut clients) = (Scans::default(), Vec::new());
        for keys_max in 0..5 {
            let (reply, client) = Responder::one();
            let query = Query::Range {
                start: String::new(),
                end: None,
                keys_max,
                bytes_max: 0,
            };
            let scan = ReadRequest {
                query,
                consistency: Consistency::Stale,
                deadline: None,
                reply,
            };
            scans.push(scan, Consistency::Stale);
            clients.push(client);
        }
        drop(clients.remove(1));
        let turns = [Duration::ZERO, Duration::ZERO, Duration::MAX].map(|time| {
            let mut served = Vec::new();
            scans.serve(time, |scan, _| {
                if let Query::Range { keys_max, .. } = scan.query {
                    served.push(keys_max);
                }
            });
            served
        });
        assert_eq!(turns, [vec![0], vec![2], vec![3, 4]]);
        assert!(scans.is_empty());
    }
}
