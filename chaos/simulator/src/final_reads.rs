//! The reads and the write after the load.

use record::{EventKind, Nanos};

use super::clients::Route;
use super::world::World;

/// How often the final reads and writes check for progress.
const POLL_INTERVAL: Nanos = 5_000_000;
/// So many keys are read one after the other well within the time for the final reads.
const SEQUENTIAL_MAX: usize = 1000;

impl World {
    /// Runs while a condition holds, at most for `timeout`.
    pub(super) fn run_while(&mut self, timeout: Nanos, condition: impl Fn(&World) -> bool) {
        let until = self.now.saturating_add(timeout);
        while condition(self) && self.now < until && self.violation.is_none() {
            self.run_until(self.now + POLL_INTERVAL);
        }
    }

    fn wait_until_idle(&mut self) {
        self.run_while(Nanos::MAX, |world| !world.clients.is_idle());
    }

    /// Reads every written key until each read has succeeded, or `timeout` is over.
    pub(super) fn read_every_key(&mut self, timeout: Nanos) {
        if self.clients.adds_keys() || self.clients.written.len() > SEQUENTIAL_MAX {
            return self.read_keys_together(Route::Leader, timeout);
        }
        let until = self.now + timeout;
        for key in self.clients.written.clone() {
            let mut is_read = false;
            while !is_read && self.now < until && self.violation.is_none() {
                let action = self.clients.read_key(key, Route::Leader, self.load_time());
                self.run_client_actions(vec![action]);
                self.wait_until_idle();
                let last = self.clients.events.last();
                is_read = last.is_some_and(|event| event.kind == EventKind::Ok);
            }
        }
    }

    /// Reads every key at each node. Returns the nodes that have left keys unread, each with their number.
    pub(super) fn read_at_every_node(&mut self, timeout: Nanos) -> Vec<(usize, u64)> {
        let mut unread = Vec::new();
        for node in 0..self.clients.nodes {
            self.read_keys_together(Route::Node(node), timeout);
            let keys = self.clients.unread_keys();
            if keys > 0 && self.violation.is_none() {
                unread.push((node, keys));
            }
        }
        unread
    }

    /// Reads all keys, several at a time. The load may have written any number, so it gives up only after `silence` without an answer.
    fn read_keys_together(&mut self, route: Route, silence: Nanos) {
        if self.violation.is_some() {
            return;
        }
        let (mut actions, time) = (Vec::new(), self.load_time());
        self.clients.begin_final_reads(route, silence, time);
        self.clients.start_operations(time, &mut actions);
        self.run_client_actions(actions);
        self.wait_until_idle();
    }

    /// Whether a write succeeds within `timeout`.
    pub(super) fn final_write(&mut self, timeout: Nanos) -> bool {
        let (until, before) = (self.now + timeout, self.clients.probes);
        while self.clients.probes == before && self.now < until && self.violation.is_none() {
            let action = self.clients.probe(self.load_time());
            self.run_client_actions(vec![action]);
            self.wait_until_idle();
        }
        self.clients.probes > before
    }
}
