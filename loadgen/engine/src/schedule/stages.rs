//! Plans with a changing rate: consecutive stages, each constant or a linear ramp.
//!
//! [`Stages`] are always valid: each has a length and no rate above [`RATE_MAX`], and at least one operation is
//! planned. How operations are spaced within a stage is determined by [`Spacing`].

use std::time::Duration;

use record::Nanos;
use serde::{Deserialize, Serialize};

use super::curve::{AREA_OF_ONE, Curve};
use super::rate::RATE_MAX;
use super::{PlanError, Rate};
use crate::clock::nanos;

/// Most stages in a plan.
pub const STAGES_MAX: usize = 1000;

/// Longest plan with stages: a year.
pub const STAGES_LENGTH_MAX: Duration = Duration::from_secs(365 * 86_400);

/// One stage of a plan: constant if both rates are equal, otherwise a linear ramp.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stage {
    #[serde(with = "crate::clock::duration_text")]
    pub length: Duration,
    /// Rate at the start.
    pub from: Rate,
    /// Rate at the end.
    pub to: Rate,
}

/// How operations are spaced at a given rate.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Spacing {
    /// Equal gaps, in terms of the cumulative rate.
    Constant,
    /// A Poisson process, like independent users.
    #[default]
    Poisson,
}

/// A valid sequence of stages.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "Vec<Stage>", try_from = "Vec<Stage>")]
pub struct Stages {
    stages: Vec<Stage>,
}

impl From<Stages> for Vec<Stage> {
    fn from(stages: Stages) -> Vec<Stage> {
        stages.stages
    }
}

impl TryFrom<Vec<Stage>> for Stages {
    type Error = PlanError;

    fn try_from(stages: Vec<Stage>) -> Result<Stages, PlanError> {
        Stages::new(stages)
    }
}

impl Stages {
    /// Validates stages. Fails if there are none or more than [`STAGES_MAX`], if a stage has no length, if the plan is
    /// longer than [`STAGES_LENGTH_MAX`] or has no operation, or if a rate exceeds [`RATE_MAX`].
    pub fn new(stages: Vec<Stage>) -> Result<Stages, PlanError> {
        if stages.is_empty() || stages.len() > STAGES_MAX {
            let reason = format!("is not a valid number of stages; use 1 to {STAGES_MAX}");
            return Err(PlanError::text(&stages.len().to_string(), reason));
        }
        let mut total = Duration::ZERO;
        for (index, stage) in stages.iter().enumerate() {
            let refuse = |text: String, reason: &str| PlanError::Stage {
                number: index + 1,
                source: Box::new(PlanError::text(&text, reason)),
            };
            let length = humantime::format_duration(stage.length).to_string();
            if stage.length.is_zero() {
                return Err(refuse(length, "is not a valid length; a stage must be longer than zero"));
            }
            let highest = stage.from.max(stage.to);
            if highest > RATE_MAX {
                return Err(refuse(
                    highest.to_string(),
                    "is above the highest rate, one operation per nanosecond",
                ));
            }
            total = total.saturating_add(stage.length);
            if total > STAGES_LENGTH_MAX {
                return Err(refuse(length, "makes the plan longer than a year"));
            }
        }
        let stages = Stages { stages };
        if stages.curve().area() == 0 {
            return Err(PlanError::text(
                "0/s",
                "is the rate of every stage; at least one must be above zero",
            ));
        }
        Ok(stages)
    }

    /// The stages, in order.
    pub fn stages(&self) -> &[Stage] {
        &self.stages
    }

    /// Length of the whole plan.
    pub fn length(&self) -> Duration {
        self.stages.iter().map(|stage| stage.length).sum()
    }

    /// The mean rate over the whole plan, rounded to a thousandth.
    pub fn mean_rate(&self) -> Rate {
        let length = u128::from(nanos(self.length()));
        let thousandths = (self.curve().area() + length) / (2 * length);
        // At most RATE_MAX, so the cast cannot fail.
        Rate::per_1000_seconds(u64::try_from(thousandths).unwrap_or(u64::MAX))
    }

    /// Number of operations in an equally spaced plan.
    pub fn operations(&self) -> u64 {
        u64::try_from(self.curve().area().div_ceil(AREA_OF_ONE)).unwrap_or(u64::MAX)
    }

    /// These stages, after one of `length` at the rate with which they begin.
    pub(crate) fn after_warmup(&self, length: Duration) -> Stages {
        let first = self.stages.first().filter(|_| !length.is_zero());
        let warmup = first.map(|first| Stage { length, from: first.from, to: first.from });
        Stages { stages: warmup.into_iter().chain(self.stages.iter().copied()).collect() }
    }

    /// Name, start and end of each stage that starts before `end`.
    pub(super) fn phases(&self, end: Nanos) -> Vec<(String, Nanos, Nanos)> {
        let mut starts = 0;
        let mut phases = Vec::new();
        for (index, stage) in self.stages.iter().enumerate() {
            if starts >= end {
                break;
            }
            let ends = starts + nanos(stage.length);
            phases.push((format!("stage-{}", index + 1), starts, ends.min(end)));
            starts = ends;
        }
        phases
    }

    pub(super) fn curve(&self) -> Curve {
        Curve::new(self.stages.iter().map(|stage| (nanos(stage.length), stage.from, stage.to)))
    }
}
