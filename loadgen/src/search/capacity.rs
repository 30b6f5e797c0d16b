//! What a search found out about the capacity of a store.

use serde::Serialize;

/// The result of a search.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
#[serde(tag = "is", rename_all = "kebab-case")]
pub(crate) enum Capacity {
    /// `= rate`: `rate` passed repeatedly, and `fails_at`, within the precision above it, failed and did not pass when it was repeated.
    Exactly {
        /// Operations per second.
        rate: f64,
        /// The lowest rate that failed.
        fails_at: f64,
    },
    /// From `rate` to `fails_at`: the former passed repeatedly, the latter failed, and rates between them were not tried or
    /// undecided.
    Between {
        /// Operations per second.
        rate: f64,
        /// The lowest rate that failed.
        fails_at: f64,
    },
    /// `>= rate`: `rate` passed, repeatedly unless the probes ran out; higher rates are inconclusive.
    AtLeast {
        /// Operations per second.
        rate: f64,
        /// The reason why there is no upper bound.
        because: Unknown,
    },
    /// `< rate`: `rate` failed, and no rate passed. Lower rates may not be tried, or were undecided.
    Below {
        /// Operations per second.
        rate: f64,
    },
    /// No probe was conclusive.
    Unknown {
        /// The reason.
        because: Unknown,
    },
}

/// Why a search is inconclusive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Unknown {
    /// The generator was the limit.
    GeneratorBound,
    /// [`super::SearchConfig::rate_max`] was reached.
    RateMax,
    /// [`super::SearchConfig::probes_max`] was reached.
    ProbesUsed,
    /// Even the longest probe had too few operations.
    TooThin,
    /// Even longer probes were undecided: the objectives were neither met nor missed with statistical certainty.
    Undecided,
    /// The search was interrupted.
    Interrupted,
}

impl Capacity {
    /// Changes the reason to an interrupt.
    pub(super) fn interrupted(self) -> Capacity {
        let because = Unknown::Interrupted;
        match self {
            Capacity::AtLeast { rate, .. } => Capacity::AtLeast { rate, because },
            _ => Capacity::Unknown { because },
        }
    }
}
