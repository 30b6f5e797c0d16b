//! The clock of the protocol, behind a trait.
//!
//! Elections, heartbeats, leader stickiness and leases are measured with one [`Clock`]: the machine's ([`OsClock`]),
//! unless a test injects a faulty one. Everything else always uses the machine's clock: deadlines of requests,
//! keep-alive, backoff, snapshot rates, and timestamps in logs.

use std::time::Duration;

/// A monotonic clock that also runs while the machine sleeps.
pub trait Clock: Send + Sync {
    /// The time since an arbitrary moment in the past.
    fn now(&self) -> Duration;

    /// How long to wait, on the machine's clock, until this one shows `time`.
    fn until(&self, time: Duration) -> Duration {
        time.saturating_sub(self.now())
    }
}

/// The protocol core's unit of time.
pub const TICK: Duration = Duration::from_millis(10);

/// When the next tick is due, if one was due at `due` and the clock shows `now`.
pub fn next_tick(due: Duration, now: Duration) -> Duration {
    match now.checked_sub(due) {
        Some(late) if late <= TICK / 2 => due + TICK,
        // After a pause of the process, the time missed must not count as silence of the leader: the node could not
        // receive anything.
        Some(_) => now + TICK,
        // If the clock was set back, ticks continue at once and not only when it reaches its old value.
        None => due.min(now + TICK),
    }
}

/// The clock of this machine.
#[derive(Debug, Clone, Copy, Default)]
pub struct OsClock;

impl Clock for OsClock {
    fn now(&self) -> Duration {
        #[cfg(target_os = "linux")]
        return read(nix::time::ClockId::CLOCK_BOOTTIME);
        #[cfg(not(target_os = "linux"))]
        return read(nix::time::ClockId::CLOCK_MONOTONIC);
    }
}

/// The machine's monotonic clock, the same for all its processes.
pub(crate) fn monotonic_ns() -> u64 {
    read(nix::time::ClockId::CLOCK_MONOTONIC).as_nanos() as u64
}

fn read(clock: nix::time::ClockId) -> Duration {
    nix::time::clock_gettime(clock).expect("every system has these clocks").into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clock_jumps_neither_stop_ticks_nor_add_more() {
        let ms = Duration::from_millis;
        for (due, now, next, why) in [
            (100, 100, 110, "on time"),
            (100, 105, 110, "a little late, without putting off the next"),
            (100, 106, 116, "late: the time missed is not made up for"),
            (100, 5100, 5110, "set forward: one tick, not five hundred"),
            (100, 95, 100, "not yet"),
            (5100, 100, 110, "set back: not silent for five seconds"),
        ] {
            assert_eq!(next_tick(ms(due), ms(now)), ms(next), "{why}");
        }
    }
}
