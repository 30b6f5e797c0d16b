//! Keep-alive: decides when to send a PING, and when to close an unresponsive connection.
//!
//! A connection is closed only if nothing was received for the whole limit after a PING, and only if this process was
//! running during that time; after a suspension it sends another PING first. Time without pending calls does not count.
//! PINGs are rare enough for gRPC servers, which disconnect clients that send too many. The clock is passed in.

use std::time::{Duration, Instant};

/// If the timer is late by more than the limit divided by this, the process was suspended.
const SUSPENDED_LIMIT_DIVISOR: u32 = 2;

/// Shortest time between two PINGs. etcd allows one in five seconds, and disconnects a client at the fourth violation.
const PING_INTERVAL_MIN: Duration = Duration::from_secs(5);

/// What to do with the connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    /// Nothing yet.
    Wait,
    /// Send a PING.
    Ping,
    /// Close the connection.
    Close,
}

/// Keep-alive state of a connection.
#[derive(Debug)]
pub(super) struct KeepAlive {
    limit: Duration,
    /// When to check again.
    due: Instant,
    /// When data was last received, or when the first pending call started.
    since: Instant,
    ping_pending: bool,
    /// When the last PING was sent.
    last_ping: Option<Instant>,
    has_pending_calls: bool,
}

impl KeepAlive {
    /// The state of a connection without pending calls.
    pub(super) fn new(limit: Duration, now: Instant) -> KeepAlive {
        KeepAlive {
            limit,
            due: now + limit,
            since: now,
            ping_pending: false,
            last_ping: None,
            has_pending_calls: false,
        }
    }

    /// When to call [`KeepAlive::check`] next.
    pub(super) fn due(&self) -> Instant {
        self.due
    }

    /// Sets whether calls are pending. `now` is called only if there were none.
    pub(super) fn set_pending(&mut self, pending: bool, now: impl FnOnce() -> Instant) {
        if pending && !self.has_pending_calls {
            (self.since, self.ping_pending) = (now(), false);
        }
        self.has_pending_calls = pending;
    }

    /// Data was received.
    pub(super) fn received(&mut self, now: Instant) {
        (self.since, self.ping_pending) = (now, false);
    }

    /// Decides what to do now.
    pub(super) fn check(&mut self, now: Instant) -> Action {
        let late = now.saturating_duration_since(self.due) > self.limit / SUSPENDED_LIMIT_DIVISOR;
        let received_recently = now < self.since + self.limit;
        if !self.has_pending_calls || (received_recently && !self.ping_pending) {
            self.ping_pending = false;
            self.due = if self.has_pending_calls { self.since } else { now } + self.limit;
            return Action::Wait;
        }
        if self.ping_pending && now < self.due {
            return Action::Wait;
        }
        if self.ping_pending && !late {
            return Action::Close;
        }
        let allowed = self.last_ping.map(|last| last + PING_INTERVAL_MIN);
        if let Some(allowed) = allowed.filter(|allowed| *allowed > now) {
            self.due = allowed;
            return Action::Wait;
        }
        (self.ping_pending, self.last_ping) = (true, Some(now));
        self.due = now + self.limit;
        Action::Ping
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_secs(2);

    /// Calls `check` whenever it is due, until it closes the connection.
    fn actions(keep_alive: &mut KeepAlive, most: usize) -> Vec<Action> {
        let mut seen = Vec::new();
        while seen.len() < most && seen.last() != Some(&Action::Close) {
            let due = keep_alive.due();
            seen.push(keep_alive.check(due));
        }
        seen
    }

    #[test]
    fn an_unresponsive_connection_gets_a_ping_and_is_then_closed() {
        let now = Instant::now();
        let mut keep_alive = KeepAlive::new(LIMIT, now);
        assert_eq!(actions(&mut keep_alive, 5), [Action::Wait; 5], "there is no pending call");
        let then = keep_alive.due() - LIMIT / 2;
        keep_alive.set_pending(true, || then);
        assert_eq!(keep_alive.check(keep_alive.due()), Action::Wait, "only half of the limit has passed");
        assert_eq!(keep_alive.due(), then + LIMIT);
        assert_eq!(actions(&mut keep_alive, 9), [Action::Ping, Action::Close]);
    }

    #[test]
    fn any_data_restarts_the_limit() {
        let now = Instant::now();
        let mut keep_alive = KeepAlive::new(LIMIT, now);
        keep_alive.set_pending(true, || now);
        keep_alive.received(now + LIMIT / 2);
        assert_eq!(keep_alive.check(now + LIMIT), Action::Wait);
        assert_eq!(keep_alive.due(), now + LIMIT * 3 / 2);
        assert_eq!(keep_alive.check(keep_alive.due()), Action::Ping);
        keep_alive.received(now + LIMIT * 2);
        assert_eq!(keep_alive.check(keep_alive.due()), Action::Wait);
        assert_eq!(actions(&mut keep_alive, 9), [Action::Wait, Action::Ping, Action::Close]);
    }

    #[test]
    fn pings_are_no_more_frequent_than_servers_allow() {
        let now = Instant::now();
        let mut keep_alive = KeepAlive::new(LIMIT, now);
        keep_alive.set_pending(true, || now);
        let mut pings = Vec::new();
        while pings.len() < 10 {
            let due = keep_alive.due();
            if keep_alive.check(due) == Action::Ping {
                pings.push(due);
                keep_alive.received(due + Duration::from_millis(1));
            }
        }
        for pair in pings.windows(2) {
            assert!(pair[1] - pair[0] >= PING_INTERVAL_MIN, "{:?}", pair[1] - pair[0]);
        }
    }

    #[test]
    fn after_a_suspension_there_is_another_ping_before_closing() {
        let now = Instant::now();
        let mut keep_alive = KeepAlive::new(LIMIT, now);
        keep_alive.set_pending(true, || now);
        keep_alive.received(now);
        let woken = now + LIMIT * 10;
        assert_eq!(keep_alive.check(woken), Action::Ping);
        assert_eq!(keep_alive.due(), woken + LIMIT, "a whole limit after the PING");
        let again = woken + LIMIT * 10;
        assert_eq!(keep_alive.check(again), Action::Ping, "the process could not receive the answer");
        assert_eq!(keep_alive.check(again + LIMIT), Action::Close);
    }

    #[test]
    fn time_without_pending_calls_does_not_count() {
        let now = Instant::now();
        let mut keep_alive = KeepAlive::new(LIMIT, now);
        keep_alive.received(now);
        // The process is suspended while idle; then a call starts.
        let late = now + LIMIT * 10;
        keep_alive.set_pending(true, || late);
        assert_eq!(keep_alive.check(late), Action::Wait);
        assert_eq!(actions(&mut keep_alive, 9), [Action::Ping, Action::Close]);
    }
}
