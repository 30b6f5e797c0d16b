//! Measures how much of an outage is due to the client's own backoff: the time in which operations paused between
//! attempts and no attempt was in flight.
//!
//! A store may have recovered long before a client in backoff asks it again. The number of periods kept is bounded.
//! Beyond it the shortest are dropped first, so the result may be too low but never too high.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Most periods kept. A pause lasts 10 ms or more, so this covers minutes of nothing but pauses.
const PERIODS_MAX: usize = 20_000;

#[derive(Debug, Default)]
pub(super) struct Backoff {
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// Attempts in flight.
    in_flight: usize,
    /// Operations that pause between attempts.
    pausing: usize,
    /// Start of the current period, if operations are pausing and no attempt is in flight.
    since: Option<Instant>,
    periods: Vec<(Instant, Instant)>,
}

impl Backoff {
    /// Counts an attempt as in flight until the guard is dropped.
    pub(super) fn attempt(&self) -> InFlight<'_> {
        self.attempt_started();
        InFlight(self)
    }

    /// Counts an operation as pausing until the guard is dropped.
    pub(super) fn pause(&self) -> Pause<'_> {
        self.update(|state| state.pausing += 1);
        Pause(self)
    }

    /// Counts an attempt as in flight until [`Backoff::attempt_ended`].
    pub(super) fn attempt_started(&self) {
        self.update(|state| state.in_flight += 1);
    }

    /// Ends an attempt.
    pub(super) fn attempt_ended(&self) {
        self.update(|state| state.in_flight = state.in_flight.saturating_sub(1));
    }

    /// The backoff time between two instants.
    pub(super) fn within(&self, from: Instant, to: Instant) -> Duration {
        let state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let open = state.since.map(|since| (since, Instant::now()));
        let overlap =
            |(start, end): &(Instant, Instant)| (*end).min(to).saturating_duration_since((*start).max(from));
        state.periods.iter().chain(&open).map(overlap).sum()
    }

    fn update(&self, update: impl FnOnce(&mut State)) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        update(&mut state);
        let idle = state.pausing > 0 && state.in_flight == 0;
        match (idle, state.since) {
            (true, None) => state.since = Some(Instant::now()),
            (false, Some(since)) => {
                state.since = None;
                state.add_period((since, Instant::now()));
            }
            _ => {}
        }
    }
}

impl State {
    fn add_period(&mut self, period: (Instant, Instant)) {
        if self.periods.len() >= PERIODS_MAX {
            self.periods.sort_by_key(|(start, end)| std::cmp::Reverse(*end - *start));
            self.periods.truncate(PERIODS_MAX / 2);
        }
        self.periods.push(period);
    }
}

/// Guard of an attempt in flight.
pub(super) struct InFlight<'a>(&'a Backoff);

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.0.attempt_ended();
    }
}

/// Guard of an operation that pauses between attempts.
pub(super) struct Pause<'a>(&'a Backoff);

impl Drop for Pause<'_> {
    fn drop(&mut self) {
        self.0.update(|state| state.pausing -= 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_pauses_without_attempts_in_flight_count() {
        let backoff = Backoff::default();
        let before = Instant::now();
        let sum = |backoff: &Backoff| backoff.within(before, Instant::now());
        let in_flight = backoff.attempt();
        let pausing = backoff.pause();
        assert_eq!(sum(&backoff), Duration::ZERO, "an attempt is in flight");
        drop(in_flight);
        let began = Instant::now();
        while began.elapsed() < Duration::from_millis(2) {
            std::hint::spin_loop();
        }
        drop(pausing);
        let total = sum(&backoff);
        assert!(total >= Duration::from_millis(2));
        assert_eq!(sum(&backoff), total, "no operation pauses any more");
        assert_eq!(backoff.within(before, before), Duration::ZERO);
    }

    #[test]
    fn the_longest_periods_are_kept() {
        let (mut state, origin) = (State::default(), Instant::now());
        for n in 0..PERIODS_MAX as u64 + 10 {
            let length = if n == 5 { 1_000 } else { 1 };
            state.add_period((origin, origin + Duration::from_millis(length)));
        }
        assert!(state.periods.len() <= PERIODS_MAX);
        let longest = state.periods.iter().map(|(start, end)| *end - *start).max();
        assert_eq!(longest, Some(Duration::from_secs(1)));
    }
}
