//! A clock that can jump and drift away from the machine's clock.

use std::io;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::clock::{Clock, OsClock};

/// Initial lead over the machine's clock, so that the clock can be set back even on a machine that has just booted.
const INITIAL_LEAD: Duration = Duration::from_secs(1 << 20);

/// The last adjustment of a clock.
struct Adjustment {
    /// Machine time of the adjustment.
    at: Duration,
    /// The clock's time at that moment.
    shown: Duration,
    /// Relative speed: 0.1 is 10 % faster than the machine's clock.
    drift: f64,
}

/// A clock with faults; it starts without any.
pub(super) struct FaultyClock {
    adjustment: Mutex<Adjustment>,
    looks: AtomicU64,
}

/// A reading of the clock, with the machine's clock for comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockReading {
    /// The clock's time.
    pub shows_ns: u64,
    /// The machine's time at the same moment.
    pub machine_ns: u64,
    /// How often the node has read the clock.
    pub looks: u64,
}

impl ClockReading {
    /// Whether the clock shows the same time as without any fault.
    pub fn is_right(&self) -> bool {
        self.shows_ns.checked_sub(self.machine_ns) == Some(INITIAL_LEAD.as_nanos() as u64)
    }
}

impl Default for FaultyClock {
    fn default() -> FaultyClock {
        FaultyClock { adjustment: Mutex::new(Adjustment::none()), looks: AtomicU64::new(0) }
    }
}

impl Adjustment {
    fn none() -> Adjustment {
        let at = OsClock.now();
        Adjustment { at, shown: at + INITIAL_LEAD, drift: 0.0 }
    }

    fn at(&self, machine: Duration) -> Duration {
        let elapsed = machine.saturating_sub(self.at);
        match self.drift {
            // Avoid floating-point rounding.
            0.0 => self.shown + elapsed,
            drift => self.shown + elapsed.mul_f64(1.0 + drift),
        }
    }
}

impl FaultyClock {
    /// Adds `by_ms` to the clock and sets its drift.
    pub(super) fn set(&self, by_ms: i64, drift: f64) -> io::Result<()> {
        if !(drift > -1.0 && drift <= 10.0) {
            return Err(io::Error::other("the drift must be above -1 and at most 10"));
        }
        let mut adjustment = self.adjustment.lock().expect("the clock's lock is not poisoned");
        let at = OsClock.now();
        let (now, by) = (adjustment.at(at), Duration::from_millis(by_ms.unsigned_abs()));
        let shown = match by_ms {
            0.. => now.checked_add(by),
            _ => now.checked_sub(by),
        };
        let shown = shown.filter(|_| by <= INITIAL_LEAD);
        let shown = shown.ok_or_else(|| io::Error::other("the clock cannot be moved that far"))?;
        *adjustment = Adjustment { at, shown, drift };
        Ok(())
    }

    /// Removes all faults.
    pub(super) fn reset(&self) {
        *self.adjustment.lock().expect("the clock's lock is not poisoned") = Adjustment::none();
    }

    pub(super) fn reading(&self) -> ClockReading {
        let adjustment = self.adjustment.lock().expect("the clock's lock is not poisoned");
        let machine = OsClock.now();
        ClockReading {
            shows_ns: adjustment.at(machine).as_nanos() as u64,
            machine_ns: machine.as_nanos() as u64,
            looks: self.looks.load(Relaxed),
        }
    }
}

impl Clock for FaultyClock {
    fn now(&self) -> Duration {
        self.looks.fetch_add(1, Relaxed);
        let adjustment = self.adjustment.lock().expect("the clock's lock is not poisoned");
        adjustment.at(OsClock.now())
    }

    fn until(&self, time: Duration) -> Duration {
        let adjustment = self.adjustment.lock().expect("the clock's lock is not poisoned");
        let left = time.saturating_sub(adjustment.at(OsClock.now()));
        left.div_f64(1.0 + adjustment.drift)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn set(by_ms: i64, drift: f64) -> Adjustment {
        let clock = FaultyClock::default();
        clock.set(by_ms, drift).unwrap();
        clock.adjustment.into_inner().unwrap()
    }

    #[test]
    fn jumps_and_drifts_change_the_clock() {
        for (by_ms, drift, after_10_s) in [
            (0, 0.0, 10.0),
            (5000, 0.0, 15.0),
            (-5000, 0.0, 5.0),
            (0, 0.2, 12.0),
            (0, -0.5, 5.0),
            (1000, 1.0, 21.0),
        ] {
            let adjustment = set(by_ms, drift);
            let unadjusted = adjustment.at + INITIAL_LEAD;
            let shown = adjustment.at(adjustment.at + 10 * SECOND).as_secs_f64() - unadjusted.as_secs_f64();
            assert!((shown - after_10_s).abs() < 1e-3, "{by_ms} ms, {drift}: {shown}");
        }
    }

    #[test]
    fn the_time_until_a_deadline_accounts_for_drift() {
        let clock = FaultyClock::default();
        clock.set(0, 1.0).unwrap();
        let hour = 3600 * SECOND;
        let wait = clock.until(clock.now() + hour);
        // A little time has passed since the first call.
        assert!(wait <= hour / 2 && wait > hour / 4, "{wait:?}");
        assert_eq!(clock.until(Duration::ZERO), Duration::ZERO);
    }

    #[test]
    fn a_clock_can_be_set_back_but_not_stopped() {
        let clock = FaultyClock::default();
        clock.set(-3_600_000, 0.0).unwrap();
        let reading = clock.reading();
        assert!(reading.shows_ns > 0 && reading.looks == 0 && !reading.is_right());
        for (by_ms, drift) in [(i64::MIN, 0.0), (i64::MAX, 0.0), (0, -1.0), (0, f64::NAN), (0, 11.0)] {
            assert!(clock.set(by_ms, drift).is_err(), "{by_ms} {drift}");
        }
        let later = clock.reading();
        assert_eq!(
            later.shows_ns - reading.shows_ns,
            later.machine_ns - reading.machine_ns,
            "a rejected adjustment must not change the clock"
        );
        clock.set(3_600_000, 0.0).unwrap();
        assert!(clock.reading().is_right(), "the two jumps must cancel out");
        clock.set(5, 1.0).unwrap();
        clock.reset();
        assert!(clock.reading().is_right());
    }
}
