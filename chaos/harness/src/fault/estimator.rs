//! How long a run waits for a store whose times nobody knows beforehand.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::syntax::Span;

/// Some stores start at once, and wait half a minute before they replace a leader.
const MEASURED_MIN: Duration = Duration::from_secs(60);
/// An election may need several rounds, each with a random timeout.
const MEASURED_FACTOR: u32 = 4;
/// A deadline is at least so many times the failover time `T`, if that is known.
pub(crate) const FAILOVERS_PER_DEADLINE: u32 = 20;

/// A time limit, and where it comes from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Deadline {
    #[serde(with = "crate::syntax::nanos")]
    pub(crate) limit: Duration,
    /// Completes "the deadline is …".
    pub(crate) why: String,
}

/// The longest that a store has needed for anything in this run.
#[derive(Debug, Clone)]
pub(crate) struct DeadlineEstimator {
    /// The deadline for recoveries that the user has written.
    written: Option<Deadline>,
    slowest: (Duration, &'static str),
    failover_time: Duration,
}

impl Deadline {
    /// A deadline that the user has written into this `place`.
    pub(crate) fn written(limit: Duration, place: &str) -> Deadline {
        let why = format!("{}, as written in {place}", Span(limit));
        Deadline { limit, why }
    }
}

impl DeadlineEstimator {
    /// An estimator for a cluster that has taken `start` until its first write.
    pub(crate) fn new(written: Option<Deadline>, start: Duration) -> DeadlineEstimator {
        let slowest = (start, "start");
        DeadlineEstimator {
            written,
            slowest,
            failover_time: Duration::ZERO,
        }
    }

    /// Sets the failover time of the store, if it is known.
    pub(crate) fn with_failover_time(self, failover_time: Option<Duration>) -> DeadlineEstimator {
        DeadlineEstimator {
            failover_time: failover_time.unwrap_or_default(),
            ..self
        }
    }

    /// Takes into account that the store has needed this time for `what`.
    pub(super) fn learn(&mut self, took: Duration, what: &'static str) {
        self.slowest = self.slowest.max((took, what));
    }

    /// The deadline from the times so far.
    pub(crate) fn measured(&self) -> Deadline {
        let (took, what) = self.slowest;
        let limit = Duration::from_secs((took * MEASURED_FACTOR).as_secs()).max(MEASURED_MIN);
        let failovers = self.failover_time * FAILOVERS_PER_DEADLINE;
        if failovers > limit {
            let why = format!(
                "{}: {FAILOVERS_PER_DEADLINE} times the failover time",
                Span(failovers)
            );
            return Deadline {
                limit: failovers,
                why,
            };
        }
        let why = format!(
            "{} s: {MEASURED_FACTOR} times the slowest step of this run (a {what} of {:.1} s), and at least {} s",
            limit.as_secs(),
            took.as_secs_f64(),
            MEASURED_MIN.as_secs()
        );
        Deadline { limit, why }
    }

    /// The deadline for a recovery.
    pub(crate) fn recovery(&self) -> Deadline {
        self.written.clone().unwrap_or_else(|| self.measured())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deadline_follows_the_slowest_step_unless_it_is_written() {
        let seconds = Duration::from_secs;
        let mut estimator = DeadlineEstimator::new(None, seconds(1));
        assert_eq!(estimator.recovery().limit, MEASURED_MIN);
        estimator.learn(seconds(21), "restart");
        estimator.learn(seconds(10), "return to steady service");
        let Deadline { limit, why } = estimator.recovery();
        assert!(
            limit == seconds(84) && why.contains("a restart of 21.0 s"),
            "{why}"
        );
        estimator = estimator.with_failover_time(Some(seconds(5)));
        assert_eq!(estimator.recovery().limit, seconds(100));
        estimator.written = Some(Deadline::written(seconds(3), "a.yaml:7"));
        assert_eq!(estimator.recovery().why, "3s, as written in a.yaml:7");
    }
}
