//! `clock`: skews the clock of a node.

use std::ops::RangeInclusive;

use judge::fault::{Impact, NodeEffects};
use rand::RngExt;
use tracer::Watch;

use super::fields::fields;
use super::{Context, FaultKind, RandomParams};
use crate::store::Capability;
use crate::syntax::{Drift, Jump, Problem, Spanned};
use crate::testbed::{Injection, Result, Testbed};

const JUMP_MS_RANGE: RangeInclusive<u64> = 100..=24 * 3600 * 1000;
/// Below, the clock would almost stand still; above, no node could keep up with its timeouts.
const DRIFT_PERCENT_RANGE: RangeInclusive<f64> = -90.0..=200.0;

fields! {
    /// Skews the clocks of the target, and corrects them after `for`.
    lasting Clock {
        /// The node whose clock is skewed.
        target,
        /// Sets the wall clock forward or back, by 100ms to 24h: `5s`, `-5s`. On `raft`, it moves the clock that times elections,
        /// heartbeats and leases. The fault needs `jump`, `drift` or both.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        jump: Option<Spanned<Jump>>,
        /// Makes the wall clock and the monotonic clock run faster or slower, from `-90%` to `200%`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        drift: Option<Spanned<Drift>>,
    }
}

impl Clock {
    fn skew(&self) -> (Jump, Drift) {
        let (jump, drift) = (self.jump.as_ref(), self.drift.as_ref());
        (jump.map_or(Jump::default(), |jump| jump.value), drift.map_or(Drift::default(), |drift| drift.value))
    }
}

impl super::Fault {
    /// What this fault does to the clocks of its targets.
    pub fn skew(&self) -> Option<(Jump, Drift)> {
        match self {
            Self::Clock(clock) => Some(clock.skew()),
            _ => None,
        }
    }
}

impl FaultKind for Clock {
    const NAME: &'static str = "clock";
    const NEEDS: &'static [Capability] = &[Capability::Clocks];
    const DEFAULT_MIX_NEEDS: &'static [Capability] = Self::NEEDS;

    fn watch(&self) -> Watch {
        Watch { clocks: true, drift: self.drift.is_some(), ..Watch::default() }
    }

    fn node_effects(&self) -> NodeEffects {
        NodeEffects { needs_fault_injection: true, skews_clocks: true, ..NodeEffects::default() }
    }

    /// A jump alone has no impact, because no time passes with it.
    fn impact(&self) -> Impact {
        match self.skew() {
            (_, Drift(0.0)) => Impact::None,
            _ => Impact::Targets,
        }
    }

    fn describe(&self, target: &str) -> String {
        let name = Self::NAME;
        match self.skew() {
            (jump, Drift(0.0)) => format!("{name} {target} {jump}"),
            (Jump { ms: 0 }, drift) => format!("{name} {target} {drift}"),
            (jump, drift) => format!("{name} {target} {jump} {drift}"),
        }
    }

    fn check(&self, context: Context, found: &mut Vec<Problem>) {
        let is_out_of_range = |jump: &&Spanned<Jump>| !JUMP_MS_RANGE.contains(&jump.ms.unsigned_abs());
        if let Some(jump) = self.jump.as_ref().filter(is_out_of_range) {
            let note = "allowed: 100ms to 24h, forward or back; what is shorter cannot be shown";
            found.push(Problem::error(jump.location(), format!("a jump by {}", jump.value)).note(note));
        }
        let is_out_of_range =
            |drift: &&Spanned<Drift>| drift.0 == 0.0 || !DRIFT_PERCENT_RANGE.contains(&drift.0);
        if let Some(drift) = self.drift.as_ref().filter(is_out_of_range) {
            let message = format!("a clock that drifts by {}", drift.value);
            found.push(Problem::error(drift.location(), message).note("allowed: -90% to 200%, but not 0%"));
        }
        if self.jump.is_none() && self.drift.is_none() {
            let message = "a clock fault needs `jump` or `drift`";
            found.push(
                Problem::error(context.target.and_then(|target| target.location()), message)
                    .note("add `jump: 5s` or `drift: 20%`"),
            );
        }
    }

    fn random(params: &mut RandomParams<'_>) -> Clock {
        let (mut jump, mut drift) = (None, None);
        if params.rng.random() {
            let ms: i64 = params.rng.random_range(100..60_000);
            let ms = if params.rng.random() { ms } else { -ms };
            jump = Some(Jump { ms }.into());
        } else {
            let percent: i32 = params.rng.random_range(1..=80);
            let percent = if params.rng.random() { percent } else { -percent };
            drift = Some(Drift(percent.into()).into());
        }
        Clock { jump, drift }
    }

    async fn inject(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result {
        let (jump, drift) = self.skew();
        testbed.skew_clocks(jump, drift, injection).await
    }

    async fn heal(&self, testbed: &mut impl Testbed, injection: &mut Injection<'_>) -> Result<bool> {
        testbed.correct_clocks(injection).await.map(|()| true)
    }
}

/// Combines drifts by multiplying the speeds. The result is limited to between 0.01 and 11 times normal speed, so the clock never stops.
pub fn drift_of_all(drifts: impl IntoIterator<Item = Drift>) -> Drift {
    Drift(simulator::combined_drift(drifts.into_iter().map(|drift| drift.0)))
}
