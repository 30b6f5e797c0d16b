//! The clock of a simulated machine, which can jump and drift.

use record::Nanos;

/// What a clock shows at time 0, so that it can be set back.
const CLOCK_START: i64 = 1 << 50;

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct SimClock {
    /// Simulated time of the last adjustment, and what the clock showed then.
    adjusted_at: Nanos,
    shown: i64,
    /// Relative speed error: 0.1 is 10 % fast.
    drift: f64,
}

impl Default for SimClock {
    fn default() -> SimClock {
        SimClock { adjusted_at: 0, shown: CLOCK_START, drift: 0.0 }
    }
}

impl SimClock {
    pub(super) fn read(&self, now: Nanos) -> Nanos {
        let passed = (now - self.adjusted_at) as f64 * (1.0 + self.drift);
        (self.shown + passed as i64).max(0) as Nanos
    }

    /// Makes the clock jump by `offset`, and sets its drift.
    pub(super) fn adjust(&mut self, now: Nanos, offset: i64, drift: f64) {
        *self = SimClock { shown: self.read(now) as i64 + offset, adjusted_at: now, drift };
    }

    /// Simulated time until `duration` has passed on this clock.
    pub(super) fn sim_duration(&self, duration: Nanos) -> Nanos {
        ((duration as f64 / (1.0 + self.drift)) as Nanos).max(1)
    }
}

/// Combines drifts in per cent by multiplying the speeds, limited to between 0.01 and 11 times normal speed.
pub fn combined_drift(drifts: impl Iterator<Item = f64>) -> f64 {
    let speed: f64 = drifts.map(|drift| 1.0 + drift / 100.0).product();
    (speed.clamp(0.01, 11.0) - 1.0) * 100.0
}
