//! The reads of the written keys after a load that has many.

use std::collections::{BTreeMap, btree_set};

use record::Nanos;

use super::{ClientAction, Clients, Route};

/// Keys that are read at a time, as in real runs.
const CONCURRENT_MAX: usize = 16;

/// One pass over all keys.
pub(super) struct FinalReads {
    route: Route,
    unread: btree_set::IntoIter<u64>,
    /// Keys whose read has failed.
    again: Vec<u64>,
    /// The first node that has answered for each key.
    answered_by: BTreeMap<u64, usize>,
    /// The pass ends after so long without an answer.
    silence: Nanos,
    last_answer: Nanos,
}

impl FinalReads {
    /// The read of a key has ended, with an answer of this node or without one.
    pub(super) fn ended(&mut self, key: u64, node: Option<usize>, now: Nanos) {
        if let Some(node) = node {
            self.answered_by.entry(key).or_insert(node);
            self.last_answer = now;
        } else {
            self.again.push(key);
        }
    }

    /// The next key to read. No node is asked again for a key that it has returned.
    fn next_key(&mut self) -> Option<u64> {
        let is_new =
            |key: &u64| !matches!(self.route, Route::Node(node) if self.answered_by.get(key) == Some(&node));
        self.again.pop().or_else(|| self.unread.find(is_new))
    }
}

impl Clients {
    pub(crate) fn begin_final_reads(&mut self, route: Route, silence: Nanos, now: Nanos) {
        let earlier = self.final_reads.take();
        self.final_reads = Some(FinalReads {
            answered_by: earlier.map(|earlier| earlier.answered_by).unwrap_or_default(),
            route,
            unread: self.written.clone().into_iter(),
            again: Vec::new(),
            silence,
            last_answer: now,
        });
    }

    /// The number of keys for which the last pass has got no answer.
    pub(crate) fn unread_keys(&mut self) -> u64 {
        let reads = self.final_reads.as_mut();
        reads.map_or(0, |reads| std::iter::from_fn(|| reads.next_key()).count() as u64)
    }

    pub(super) fn start_final_reads(&mut self, now: Nanos, actions: &mut Vec<ClientAction>) {
        while self.in_flight.len() < CONCURRENT_MAX
            && let Some(reads) = &mut self.final_reads
            && now < reads.last_answer + reads.silence
            && let Some(key) = reads.next_key()
        {
            let route = reads.route;
            actions.push(self.read_key(key, route, now));
        }
    }
}
