//! How long a run waits for a store whose times nobody knows beforehand.

use std::fmt;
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
    pub(crate) basis: Basis,
}

/// Where a deadline comes from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Basis {
    Scenario,
    /// With the file and the line.
    StoreFile(String),
    GivenAfterRun,
    FailoverTime,
    Slowest {
        step: TimedStep,
        #[serde(with = "crate::syntax::nanos")]
        took: Duration,
    },
    NeedNotAgree,
}

/// What a run times to learn the pace of its store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum TimedStep {
    Restart,
    Recovery,
    Start,
}

/// The longest that a store has needed for anything in this run.
#[derive(Debug, Clone)]
pub(crate) struct DeadlineEstimator {
    /// The deadline for recoveries that the user has written.
    written: Option<Deadline>,
    /// How long the cluster has taken until its first write.
    pub(crate) start: Duration,
    slowest: (Duration, TimedStep),
    failover_time: Duration,
}

impl Deadline {
    pub(crate) fn new(limit: Duration, basis: Basis) -> Deadline {
        Deadline { limit, basis }
    }
}

/// Completes "the deadline is …".
impl fmt::Display for Deadline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (limit, seconds) = (Span(self.limit), self.limit.as_secs());
        match &self.basis {
            Basis::Scenario => write!(f, "{limit}, as written in the scenario"),
            Basis::StoreFile(line) => write!(f, "{limit}, as written in {line}"),
            Basis::GivenAfterRun => write!(f, "{limit}, as given after the run"),
            Basis::FailoverTime => write!(f, "{limit}: {FAILOVERS_PER_DEADLINE} times the failover time"),
            Basis::NeedNotAgree => write!(f, "{seconds} s, since the nodes need not agree"),
            Basis::Slowest { step, took } => {
                let step = match step {
                    TimedStep::Restart => "restart",
                    TimedStep::Recovery => "return to steady service",
                    TimedStep::Start => "start",
                };
                write!(
                    f,
                    "{seconds} s: {MEASURED_FACTOR} times the slowest step of this run (a {step} of {:.1} s), and at least {} s",
                    took.as_secs_f64(),
                    MEASURED_MIN.as_secs()
                )
            }
        }
    }
}

impl DeadlineEstimator {
    /// An estimator for a cluster that has taken `start` until its first write.
    pub(crate) fn new(written: Option<Deadline>, start: Duration) -> DeadlineEstimator {
        let slowest = (start, TimedStep::Start);
        DeadlineEstimator {
            written,
            start,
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
    pub(super) fn learn(&mut self, took: Duration, what: TimedStep) {
        self.slowest = self.slowest.max((took, what));
    }

    /// The deadline from the times so far.
    pub(crate) fn measured(&self) -> Deadline {
        let (took, step) = self.slowest;
        let limit = Duration::from_secs((took * MEASURED_FACTOR).as_secs()).max(MEASURED_MIN);
        let failovers = self.failover_time * FAILOVERS_PER_DEADLINE;
        if failovers > limit {
            Deadline::new(failovers, Basis::FailoverTime)
        } else {
            Deadline::new(limit, Basis::Slowest { step, took })
        }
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
        estimator.learn(seconds(21), TimedStep::Restart);
        estimator.learn(seconds(10), TimedStep::Recovery);
        let (limit, why) = (estimator.recovery().limit, estimator.recovery().to_string());
        assert!(
            limit == seconds(84) && why.contains("a restart of 21.0 s"),
            "{why}"
        );
        estimator = estimator.with_failover_time(Some(seconds(5)));
        assert_eq!(estimator.recovery().limit, seconds(100));
        estimator.written = Some(Deadline::new(seconds(3), Basis::StoreFile("a.yaml:7".to_owned())));
        assert_eq!(estimator.recovery().to_string(), "3s, as written in a.yaml:7");
    }
}
