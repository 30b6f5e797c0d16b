//! Waiting for a condition: polling, with a pause and a deadline.

use std::fmt::Debug;
use std::thread;
use std::time::{Duration, Instant};

/// Timeout of a wait. Nothing that a test waits for takes so long, however busy the machine is.
const LIMIT: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(20);

/// Polls until the result is `Ok`, and returns it. Panics with the last `Err` after a minute.
#[track_caller]
pub fn eventually<T, E: Debug>(what: &str, mut poll: impl FnMut() -> Result<T, E>) -> T {
    let deadline = Deadline::start();
    loop {
        match poll() {
            Ok(value) => return value,
            Err(last) => thread::sleep(deadline.pause(what, &last)),
        }
    }
}

/// The deadline of one wait, for loops that sleep by themselves, as asynchronous ones do.
#[derive(Debug)]
pub struct Deadline(Instant);

impl Deadline {
    /// A minute from now.
    pub fn start() -> Deadline {
        Deadline(Instant::now() + LIMIT)
    }

    /// How long to sleep before the next attempt. Panics with `last`, the last observation, if the deadline has passed.
    #[track_caller]
    pub fn pause(&self, what: &str, last: &impl Debug) -> Duration {
        assert!(Instant::now() < self.0, "timed out after {LIMIT:?} waiting for {what}; last seen: {last:?}");
        PAUSE
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_success_ends_the_wait() {
        let mut results = [Err(()), Err(()), Ok(3), Ok(4)].into_iter();
        assert_eq!(eventually("a number", || results.next().unwrap()), 3);
    }

    #[test]
    #[should_panic(expected = "waiting for a leader; last seen: \"none\"")]
    fn a_timeout_names_the_last_observation() {
        Deadline(Instant::now()).pause("a leader", &"none");
    }
}
