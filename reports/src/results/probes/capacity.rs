//! What a search found out about the capacity of a store.

use serde::{Deserialize, Serialize};

/// The result of a search.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "kebab-case")]
pub enum Capacity {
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
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Unknown {
    /// The generator was the limit.
    GeneratorBound,
    /// `--max-rate` was reached.
    RateMax,
    /// `--max-probes` was reached.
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
    #[must_use]
    pub fn interrupted(self) -> Capacity {
        let because = Unknown::Interrupted;
        match self {
            Capacity::AtLeast { rate, .. } => Capacity::AtLeast { rate, because },
            _ => Capacity::Unknown { because },
        }
    }
}

pub(super) fn capacity(capacity: &Capacity) -> String {
    let why = |because: &Unknown| match because {
        Unknown::GeneratorBound => "generator-bound",
        Unknown::RateMax => "--max-rate reached",
        Unknown::ProbesUsed => "--max-probes reached",
        Unknown::TooThin => "too few operations, see below",
        Unknown::Undecided => "undecided, see below",
        Unknown::Interrupted => "interrupted",
    };
    match capacity {
        Capacity::Exactly { rate, fails_at } => format!("= {rate}/s (fails at {fails_at}/s)"),
        Capacity::Between { rate, fails_at } => {
            format!("from {rate}/s to {fails_at}/s (not tried or undecided between them, see below)")
        }
        Capacity::AtLeast { rate, because } => format!(">= {rate}/s ({})", why(because)),
        Capacity::Below { rate } => format!("< {rate}/s: no rate passed"),
        Capacity::Unknown { because } => format!("unknown ({})", why(because)),
    }
}

#[cfg(test)]
#[test]
fn only_a_confirmed_limit_is_an_equality() {
    let range = Capacity::Between { rate: 1500.0, fails_at: 1700.0 };
    assert!(capacity(&range).starts_with("from 1500/s to 1700/s (not tried or undecided"));
    let exactly = Capacity::Exactly { rate: 1500.0, fails_at: 1560.0 };
    assert_eq!(capacity(&exactly), "= 1500/s (fails at 1560/s)");
    let bound = Capacity::AtLeast { rate: 1500.0, because: Unknown::GeneratorBound };
    assert_eq!(capacity(&bound), ">= 1500/s (generator-bound)");
    assert_eq!(capacity(&Capacity::Below { rate: 20.0 }), "< 20/s: no rate passed");
}
