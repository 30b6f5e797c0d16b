//! The arrival process of a run: an open loop with a plan, or a closed loop. The position in a plan is kept by
//! [`Schedule`].

use std::time::Duration;

use record::{LoopKind, Nanos};
use serde::{Deserialize, Serialize};

use super::curve::Curve;
use super::{Rate, Replay, Schedule, Spacing, Stages};
use crate::clock::nanos;

/// What determines when the next operation starts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Arrivals {
    /// An open loop with equal gaps.
    Constant {
        /// Operations per second.
        rate: Rate,
    },
    /// An open loop with exponentially distributed gaps, like independent users.
    Poisson {
        /// Mean number of operations per second.
        rate: Rate,
    },
    /// An open loop whose rate changes.
    Stages {
        /// The rate over time, from the start of the plan.
        stages: Stages,
        /// How operations are spaced within a stage.
        spacing: Spacing,
    },
    /// An open loop with regular bursts, the first one at zero.
    Burst {
        /// Operations per burst; above zero.
        size: u64,
        /// Time between bursts; above zero.
        #[serde(with = "crate::clock::duration_text")]
        every: Duration,
    },
    /// An open loop with a plan from a file.
    Replay(Replay),
    /// A closed loop: each client starts its next operation when the previous one has ended. Without a plan there is no
    /// response time.
    Closed {
        /// Number of clients, and of operations in flight.
        clients: usize,
    },
}

impl Arrivals {
    /// The kind of arrivals in the record.
    pub fn kind(&self) -> LoopKind {
        match self {
            Arrivals::Constant { .. } => LoopKind::Constant,
            Arrivals::Poisson { .. } => LoopKind::Poisson,
            Arrivals::Stages { .. } => LoopKind::Stages,
            Arrivals::Burst { .. } => LoopKind::Burst,
            Arrivals::Replay(_) => LoopKind::Replay,
            Arrivals::Closed { .. } => LoopKind::Closed,
        }
    }

    /// Whether this is an open loop.
    pub fn is_open(&self) -> bool {
        !matches!(self, Arrivals::Closed { .. })
    }

    /// The planned rate, averaged over the whole plan if it changes; `None` in a closed loop. A plan that starts no
    /// operation, such as bursts without time between them, has rate zero.
    pub fn rate(&self) -> Option<Rate> {
        match self {
            Arrivals::Constant { rate } | Arrivals::Poisson { rate } => Some(*rate),
            Arrivals::Stages { stages, .. } => Some(stages.mean_rate()),
            Arrivals::Burst { size, every } => {
                let thousandths = u128::from(*size) * 1_000_000_000_000;
                let thousandths = thousandths.checked_div(every.as_nanos()).unwrap_or(0);
                Some(Rate::per_1000_seconds(u64::try_from(thousandths).unwrap_or(u64::MAX)))
            }
            Arrivals::Replay(replay) => Some(replay.mean_rate()),
            Arrivals::Closed { .. } => None,
        }
    }

    /// Length of the plan, if it has its own: the sum of all stages, or the time just after the last arrival of a file.
    pub fn length(&self) -> Option<Duration> {
        match self {
            Arrivals::Stages { stages, .. } => Some(stages.length()),
            Arrivals::Replay(replay) => Some(replay.length()),
            Arrivals::Constant { .. }
            | Arrivals::Poisson { .. }
            | Arrivals::Burst { .. }
            | Arrivals::Closed { .. } => None,
        }
    }

    /// The part of [`Arrivals::length`] that is measured. A warm-up comes before stages, but takes the beginning of a file.
    pub fn measured_length(&self, warmup: Duration) -> Option<Duration> {
        match self {
            Arrivals::Stages { .. } => self.length(),
            _ => self.length().map(|length| length.saturating_sub(warmup)),
        }
    }

    /// Phases of the first `duration` of the plan: `stage-1`, `stage-2` and so on for stages, otherwise one called
    /// `steady`. Each has its start and end in nanoseconds since the start of the plan.
    pub fn phases(&self, duration: Duration) -> Vec<(String, Nanos, Nanos)> {
        match self {
            Arrivals::Stages { stages, .. } => stages.phases(nanos(duration)),
            _ => vec![("steady".into(), 0, nanos(duration))],
        }
    }

    /// Expected number of operations that start in this part of the plan, in nanoseconds since its start; `None` in a
    /// closed loop.
    pub fn operations_between(&self, start: Nanos, end: Nanos) -> Option<f64> {
        let before = |time: Nanos| match self {
            Arrivals::Constant { rate } | Arrivals::Poisson { rate } => {
                Some(rate.as_f64() * time as f64 / 1e9)
            }
            Arrivals::Stages { stages, .. } => Some(stages.curve().operations_before(time)),
            Arrivals::Burst { size, every } => {
                Some(*size as f64 * time.div_ceil(nanos(*every).max(1)) as f64)
            }
            Arrivals::Replay(replay) => Some(replay.offsets().partition_point(|at| *at < time) as f64),
            Arrivals::Closed { .. } => None,
        };
        Some(before(end)? - before(start)?)
    }

    /// The plan for `duration`, or for its own length if that is shorter; `None` in a closed loop. A constant plan
    /// starts at zero, and every arrival is strictly before `duration`. Bursts of size zero or without time between
    /// them give an empty plan.
    pub fn schedule(&self, duration: Duration, seed: u64) -> Option<Schedule> {
        let end = nanos(self.length().map_or(duration, |length| length.min(duration)));
        let flat = |rate: &Rate| Curve::new([(Nanos::MAX, *rate, *rate)]);
        Some(match self {
            Arrivals::Closed { .. } => return None,
            Arrivals::Constant { rate } => Schedule::equal(flat(rate), end),
            Arrivals::Poisson { rate } => Schedule::poisson(flat(rate), end, seed),
            Arrivals::Stages { stages, spacing } => match spacing {
                Spacing::Constant => Schedule::equal(stages.curve(), end),
                Spacing::Poisson => Schedule::poisson(stages.curve(), end, seed),
            },
            Arrivals::Burst { size, every } => Schedule::burst(*size, nanos(*every), end),
            Arrivals::Replay(replay) => Schedule::replay(replay.offsets().clone(), end),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::super::{parse_arrival, parse_stages};
    use super::*;

    #[test]
    fn the_expected_operations_are_those_of_the_plan() {
        const MS: Nanos = 1_000_000;
        let stages = Arrivals::Stages {
            stages: parse_stages("2s@100,2s@100..1k,1s@0,2s->10").unwrap(),
            spacing: Spacing::Constant,
        };
        let constant = parse_arrival("constant", Some(Rate::per_second(250)));
        let bursts = parse_arrival("burst:30@700ms", None);
        for arrivals in [constant.unwrap(), stages, bursts.unwrap()] {
            let plan = arrivals.schedule(Duration::from_secs(7), 1).unwrap();
            let plan: Vec<Nanos> = plan.map(|arrival| arrival.at).collect();
            for (start, end) in [(0, 7000), (0, 1000), (1500, 3300), (2500, 6100), (4000, 4000)] {
                let (start, end) = (start * MS, end * MS);
                let planned = plan.iter().filter(|at| (start..end).contains(*at)).count();
                let expected = arrivals.operations_between(start, end).unwrap();
                // The plan has whole operations only.
                let difference = (expected - planned as f64).abs();
                assert!(difference < 1.001, "{arrivals:?}, {start}: {expected}, {planned}");
            }
        }
        let closed = Arrivals::Closed { clients: 1 };
        assert_eq!(closed.operations_between(0, MS), None);
    }
}
