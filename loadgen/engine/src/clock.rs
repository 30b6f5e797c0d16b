//! The clock of a run: monotonic nanoseconds since an origin that everything in the record shares.
//!
//! The clock never goes backwards and never follows wall-clock adjustments.

use std::time::{Duration, Instant};

use record::Nanos;

/// Limit of every configurable duration.
pub const LENGTH_MAX: Duration = Duration::from_secs(366 * 24 * 3600);

/// Nanoseconds since the origin of a run. Copies share the origin.
#[derive(Debug, Clone, Copy)]
pub struct RunClock {
    origin: Instant,
}

impl RunClock {
    /// A clock whose zero is now.
    pub fn start() -> RunClock {
        RunClock::at(Instant::now())
    }

    /// A clock whose zero is `origin`.
    pub fn at(origin: Instant) -> RunClock {
        RunClock { origin }
    }

    /// The instant that reads zero.
    pub fn origin(&self) -> Instant {
        self.origin
    }

    /// Time since the origin.
    pub fn now(&self) -> Nanos {
        self.nanos_of(Instant::now())
    }

    /// The time that this clock shows at `instant`; zero before the origin.
    pub fn nanos_of(&self, instant: Instant) -> Nanos {
        nanos(instant.saturating_duration_since(self.origin))
    }

    /// The instant at which this clock shows `time`.
    pub fn instant_of(&self, time: Nanos) -> Instant {
        self.origin + Duration::from_nanos(time)
    }
}

/// A duration in nanoseconds, capped at the largest number (584 years).
pub fn nanos(duration: Duration) -> Nanos {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

/// Serializes a duration as text such as `1m 30s`, for `serde(with)`. Exact to the nanosecond.
pub(crate) mod duration_text {
    use std::time::Duration;

    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};

    pub(crate) fn serialize<S: Serializer>(duration: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&humantime::format_duration(*duration))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
        let text = String::deserialize(deserializer)?;
        humantime::parse_duration(&text).map_err(D::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instants_and_readings_convert_both_ways() {
        let clock = RunClock::start();
        assert_eq!(clock.nanos_of(clock.instant_of(1_234_567_890)), 1_234_567_890);
        assert_eq!(clock.nanos_of(clock.origin()), 0);
        let copy = clock;
        assert!(copy.now() >= clock.nanos_of(clock.origin()));
    }

    #[test]
    fn an_instant_before_the_origin_reads_zero() {
        let before = Instant::now();
        let clock = RunClock::at(before + Duration::from_secs(5));
        assert_eq!(clock.nanos_of(before), 0);
    }
}
