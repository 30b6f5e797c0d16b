//! The times of all faults in a run, and ways to reduce them.

use std::time::Duration;

/// Times are rounded up to multiples of this, to keep scenarios readable.
const RESOLUTION: Duration = Duration::from_millis(100);
/// Minimum time of undisturbed load before the first fault and after the last.
const MARGIN: Duration = Duration::from_millis(500);

/// The faults of a run and its duration.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Plan {
    /// The injections, ordered by time.
    pub(super) faults: Vec<Injection>,
    /// Duration of the load.
    pub(super) duration: Duration,
}

/// A single injection of a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Injection {
    /// Identifies the fault for the creator of the plan.
    pub(super) what: usize,
    /// Time since the start of the load.
    pub(super) at: Duration,
    /// Time until the fault is healed.
    pub(super) length: Duration,
}

impl Injection {
    fn end(&self) -> Duration {
        self.at + self.length
    }
}

impl Plan {
    /// The same plan with other faults.
    pub(super) fn with(&self, faults: Vec<Injection>) -> Plan {
        Plan { faults, duration: self.duration }
    }

    /// The plan up to `moment`, extended to the end of faults that are active then.
    pub(super) fn until(&self, moment: Duration) -> Plan {
        let faults = self.faults.iter().filter(|fault| fault.at < moment);
        let faults: Vec<Injection> = faults.copied().collect();
        let end = faults.iter().map(Injection::end).max().unwrap_or(moment);
        Plan { faults, duration: round_up(end.max(moment) + MARGIN).min(self.duration) }
    }

    /// Number of times that [`halved`](Plan::halved) can halve.
    pub(super) fn times(&self) -> usize {
        2 * self.faults.len() + 1
    }

    /// The plan with the time `only` halved, or all of them. Each fault has two: the delay after the start of the previous fault,
    /// and its duration. The last one is the rest of the run after all faults. Later faults move forward.
    pub(super) fn halved(&self, only: Option<usize>) -> Plan {
        let half = |time: usize, value: Duration, min: Duration| match only {
            Some(chosen) if chosen != time => value,
            _ => half(value).max(min).min(value),
        };
        let mut previous = (Duration::ZERO, Duration::ZERO);
        let mut faults = Vec::new();
        for (number, fault) in self.faults.iter().enumerate() {
            let min = if number == 0 { MARGIN } else { Duration::ZERO };
            let at = previous.1 + half(2 * number, fault.at - previous.0, min);
            previous = (fault.at, at);
            let length = half(2 * number + 1, fault.length, RESOLUTION);
            faults.push(Injection { at, length, ..*fault });
        }
        let end = |faults: &[Injection]| faults.iter().map(Injection::end).max().unwrap_or_default();
        let rest = self.duration.saturating_sub(end(&self.faults));
        let duration = end(&faults) + half(2 * faults.len(), rest, MARGIN);
        Plan { faults, duration }
    }
}

fn half(time: Duration) -> Duration {
    round_up(time / 2)
}

/// Rounds up to a multiple of [`RESOLUTION`].
fn round_up(time: Duration) -> Duration {
    let steps = time.as_nanos().div_ceil(RESOLUTION.as_nanos());
    RESOLUTION * u32::try_from(steps).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn plan(faults: &[(u64, u64)], duration: u64) -> Plan {
        let injection =
            |(what, (at, length)): (usize, &(u64, u64))| Injection { what, at: ms(*at), length: ms(*length) };
        Plan { faults: faults.iter().enumerate().map(injection).collect(), duration: ms(duration) }
    }

    #[test]
    fn halving_keeps_the_order_and_the_margins() {
        let whole = plan(&[(5000, 2000), (6000, 500), (12_000, 4000)], 30_000);
        assert_eq!(whole.halved(None), plan(&[(2500, 1000), (3000, 300), (6000, 2000)], 15_000));
        // Halving the delay of the second fault moves everything after it forward.
        assert_eq!(whole.halved(Some(2)), plan(&[(5000, 2000), (5500, 500), (11_500, 4000)], 29_500));
        assert_eq!(whole.halved(Some(6)).duration, ms(23_000));
        let smallest = plan(&[(500, 100)], 1100);
        assert_eq!(smallest.halved(None), smallest);
        assert_eq!(plan(&[], 4000).halved(None), plan(&[], 2000));
    }

    #[test]
    fn faults_after_the_violation_are_removed() {
        let whole = plan(&[(1000, 1000), (5000, 4000), (6000, 1000)], 30_000);
        assert_eq!(whole.until(ms(5500)), plan(&[(1000, 1000), (5000, 4000)], 9500));
        assert_eq!(whole.until(ms(512)), plan(&[], 1100));
        assert_eq!(whole.until(ms(40_000)), whole);
    }
}
