//! Operations per second, exact to a thousandth.
//!
//! Parsing uses no floating point and does not round: a rate that cannot be represented exactly is an error.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::PlanError;

/// The highest rate: one operation per nanosecond, the resolution of a plan.
pub const RATE_MAX: Rate = Rate::per_second(1_000_000_000);

/// A rate in thousandths of operations per second, so that plans are computed in integers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Rate {
    per_1000_seconds: u64,
}

impl Rate {
    /// No operation starts.
    pub const ZERO: Rate = Rate::per_second(0);

    /// A rate in whole operations per second.
    pub const fn per_second(operations: u64) -> Rate {
        Rate { per_1000_seconds: operations * 1000 }
    }

    /// A rate in operations per thousand seconds: 2500 is 2.5 per second.
    pub const fn per_1000_seconds(operations: u64) -> Rate {
        Rate { per_1000_seconds: operations }
    }

    /// Operations per second.
    pub fn as_f64(self) -> f64 {
        self.per_1000_seconds as f64 / 1000.0
    }

    /// Whether the rate is zero.
    pub fn is_zero(self) -> bool {
        self.per_1000_seconds == 0
    }

    /// The rate in operations per thousand seconds.
    pub(super) const fn thousandths(self) -> u64 {
        self.per_1000_seconds
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/s", self.as_f64())
    }
}

/// Parses `500`, `2.5`, `20k` and `1.5m`, each with or without `/s`. Zero is valid, because a stage may be a pause.
impl FromStr for Rate {
    type Err = PlanError;

    fn from_str(text: &str) -> Result<Rate, PlanError> {
        let number = text.strip_suffix("/s").unwrap_or(text);
        let thousandths =
            edges::units::count_in_parts(number, 1000).map_err(|reason| PlanError::text(text, reason))?;
        let rate = Rate::per_1000_seconds(thousandths);
        if rate <= RATE_MAX {
            Ok(rate)
        } else {
            Err(PlanError::text(text, format!("is above the highest rate, {RATE_MAX} (m is a million)")))
        }
    }
}
