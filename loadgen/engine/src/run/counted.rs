//! A run that is limited to a number of operations. It begins with an ample duration, which is shortened when that number is reached.

use std::num::NonZeroU64;
use std::time::Duration;

use super::driver::Driver;
use super::source::Source;
use crate::clock::{LENGTH_MAX, nanos};
use crate::schedule::Arrivals;
use crate::writer::INTERVALS_KEPT_MAX;

/// A safety margin: a Poisson process practically never has this many standard deviations fewer arrivals than expected.
const DEVIATIONS: f64 = 10.0;

/// The initial duration of a run of this many operations. A plan with a length of its own keeps that length, and a closed loop gets as many
/// intervals as are kept without merging. `None` if the operations take more than a year.
pub fn duration_for(
    operations: NonZeroU64,
    arrivals: &Arrivals,
    warmup: Duration,
    interval: Duration,
) -> Option<Duration> {
    if let Some(length) = arrivals.measured_length(warmup) {
        return Some(length);
    }
    let operations = operations.get() as f64;
    let seconds = match arrivals {
        Arrivals::Closed { .. } => {
            return Some(interval.saturating_mul(INTERVALS_KEPT_MAX as u32).min(LENGTH_MAX));
        }
        // The warm-up may end just after a burst.
        Arrivals::Burst { size, every } => ((operations / *size as f64).ceil() + 1.0) * every.as_secs_f64(),
        _ => (operations + DEVIATIONS * (operations.sqrt() + DEVIATIONS)) / arrivals.rate()?.as_f64(),
    };
    Duration::try_from_secs_f64(seconds).ok().filter(|duration| *duration <= LENGTH_MAX)
}

impl Driver {
    /// How many operations may still be planned after the warm-up.
    pub(super) fn operations_left(&self) -> u64 {
        let most = self.operations_max;
        most.map_or(u64::MAX, |most| most - self.recorder.planned_so_far())
    }

    /// Shortens the run once all its operations are planned: an open loop ends when the next one would be due, and a closed loop with the
    /// last response.
    pub(super) fn end_if_counted(&mut self) {
        if self.operations_left() > 0 {
            return;
        }
        let end = match &self.source {
            Source::Planned(plan) => plan.ends_early,
            Source::Closed { .. } => self.in_flight.is_empty().then(|| self.clock.now() - self.begins),
        };
        if let Some(end) = end {
            let measured = end.saturating_sub(nanos(self.config.warmup));
            self.config.duration = self.config.duration.min(Duration::from_nanos(measured));
        }
    }

    /// The length of the load with its warm-up, estimated from its progress if it ends with a number of operations.
    pub(super) fn expected_length(&self) -> Duration {
        let (planned, left) = (self.recorder.planned_so_far(), self.operations_left());
        let rate = match self.config.arrivals.rate() {
            _ if self.operations_max.is_none() => return self.config.warmup + self.config.duration,
            Some(rate) if planned == 0 => rate.as_f64(),
            _ if planned == 0 => return self.config.warmup,
            _ => planned as f64 * 1e9 / self.noticed_until.saturating_sub(self.measured_from()).max(1) as f64,
        };
        let estimate = Duration::try_from_secs_f64((planned + left) as f64 / rate).unwrap_or(Duration::MAX);
        self.config.warmup + estimate.min(self.config.duration)
    }
}
