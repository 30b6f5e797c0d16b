//! How long a store may take to serve again. That is fixed before the first fault, so that a store cannot earn more time by being slow.

use std::fmt;
use std::time::Duration;

use notation::units::Span;
use serde::{Deserialize, Serialize};

/// Some stores start at once, and wait half a minute before they replace a leader.
const MEASURED_MIN: Duration = Duration::from_secs(60);
/// An election may need several rounds, each with a random timeout.
const MEASURED_FACTOR: u32 = 4;
/// A deadline is at least so many times the failover time `T`, if that is known.
pub const FAILOVERS_PER_DEADLINE: u32 = 20;

/// A time limit, and where it comes from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deadline {
    #[serde(with = "record::nanos")]
    pub limit: Duration,
    pub basis: Basis,
}

/// Where a deadline comes from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Basis {
    Scenario,
    /// With the file and the line.
    StoreFile(String),
    GivenAfterRun,
    FailoverTime,
    /// A multiple of the time that a step took.
    Slowest {
        step: TimedStep,
        #[serde(with = "record::nanos")]
        took: Duration,
    },
    NeedNotAgree,
    /// The run has not seen the cluster start.
    RunningCluster,
}

/// What a run has timed. Only stored runs have another step than the start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TimedStep {
    Restart,
    Recovery,
    Start,
}

impl Deadline {
    pub fn new(limit: Duration, basis: Basis) -> Deadline {
        Deadline { limit, basis }
    }

    /// The deadline for a cluster that has taken `start` until its first write; `None` if it was running already.
    pub fn measured(start: Option<Duration>, failover_time: Option<Duration>) -> Deadline {
        let limit =
            Duration::from_secs((start.unwrap_or_default() * MEASURED_FACTOR).as_secs()).max(MEASURED_MIN);
        let failovers = failover_time.unwrap_or_default() * FAILOVERS_PER_DEADLINE;
        if failovers > limit {
            return Deadline::new(failovers, Basis::FailoverTime);
        }
        let step = TimedStep::Start;
        Deadline::new(limit, start.map_or(Basis::RunningCluster, |took| Basis::Slowest { step, took }))
    }

    /// Whether a step after the first fault has raised this deadline of a stored run.
    pub fn was_raised(&self) -> bool {
        matches!(self.basis, Basis::Slowest { step, .. } if step != TimedStep::Start)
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
            Basis::RunningCluster => write!(f, "{seconds} s, the default for a running cluster"),
            Basis::Slowest { took, .. } => write!(
                f,
                "{seconds} s: {MEASURED_FACTOR} times the {:.1} s that the cluster took to start, and at least {} s",
                took.as_secs_f64(),
                MEASURED_MIN.as_secs()
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_measured_deadline_follows_the_start_and_the_failover_time() {
        for (start, failover_time, limit) in
            [(1, None, 60), (21, None, 84), (21, Some(1), 84), (21, Some(5), 100)]
        {
            let deadline =
                Deadline::measured(Some(Duration::from_secs(start)), failover_time.map(Duration::from_secs));
            assert_eq!(deadline.limit.as_secs(), limit, "{deadline}");
            assert!(!deadline.was_raised());
        }
    }
}
