//! The reads of all keys after the load of groups.

use std::ops::Range;

use record::Nanos;

use super::{ClientAction, Clients, Route};

/// Keys that are read at a time, as in real runs.
const CONCURRENT_MAX: usize = 16;

/// One pass over all keys.
pub(super) struct FinalReads {
    route: Route,
    unread: Range<u64>,
    /// Keys whose read has failed.
    again: Vec<u64>,
    /// It ends after so long without an answer.
    silence: Nanos,
    last_answer: Nanos,
}

impl FinalReads {
    /// The read of a key has ended.
    pub(super) fn ended(&mut self, key: u64, is_answered: bool, now: Nanos) {
        if is_answered {
            self.last_answer = now;
        } else {
            self.again.push(key);
        }
    }
}

impl Clients {
    pub(crate) fn begin_final_reads(&mut self, route: Route, silence: Nanos, now: Nanos) {
        self.final_reads = Some(FinalReads {
            route,
            unread: 0..self.key_count(),
            again: Vec::new(),
            silence,
            last_answer: now,
        });
    }

    pub(super) fn start_final_reads(&mut self, now: Nanos, actions: &mut Vec<ClientAction>) {
        while self.in_flight.len() < CONCURRENT_MAX
            && let Some(reads) = &mut self.final_reads
            && now < reads.last_answer + reads.silence
            && let Some(key) = reads.again.pop().or_else(|| reads.unread.next())
        {
            let route = reads.route;
            actions.push(self.read_key(key, route, now));
        }
    }
}
