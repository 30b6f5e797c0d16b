//! Times that may depend on the store: `300ms`, or `1.5T` for one and a half times its failover time.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use edges::units::{self, not_in_form};

use super::{Span, number_and_unit};

pub(super) const TIME_FORM: &str =
    "a duration such as 300ms, or a multiple of the failover time such as 1.5T";
const FACTOR_MAX: f64 = 100_000.0;

/// A duration, or a multiple of the failover time `T`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Time {
    Fixed(Duration),
    /// In thousandths of `T`.
    Relative(u32),
}

impl Time {
    pub const ZERO: Time = Time::Fixed(Duration::ZERO);

    /// `factor` times `T`, rounded to a thousandth.
    pub fn failovers(factor: f64) -> Time {
        Time::Relative((factor * 1e3).round() as u32)
    }

    /// Whether the time depends on `T`.
    pub fn is_relative(self) -> bool {
        matches!(self, Time::Relative(_))
    }

    pub fn is_zero(self) -> bool {
        self == Time::ZERO || self == Time::Relative(0)
    }

    /// The duration; zero for a multiple of `T`, which has no length until it is scaled.
    pub fn fixed(self) -> Duration {
        self.at(Duration::ZERO)
    }

    /// The duration for a store with this failover time.
    pub fn at(self, failover_time: Duration) -> Duration {
        match self {
            Time::Fixed(duration) => duration,
            Time::Relative(thousandths) => failover_time.saturating_mul(thousandths) / 1000,
        }
    }
}

impl FromStr for Time {
    type Err = String;

    fn from_str(text: &str) -> Result<Time, String> {
        match number_and_unit(text) {
            Some((factor, "T")) if factor > FACTOR_MAX => {
                Err(format!("`{text}` is longer than {FACTOR_MAX}T"))
            }
            Some((factor, "T")) => Ok(Time::failovers(factor)),
            _ if units::duration(text).is_ok() => text.parse().map(|Span(duration)| Time::Fixed(duration)),
            _ => Err(not_in_form(text, TIME_FORM)),
        }
    }
}

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Time::Fixed(duration) => Span(duration).fmt(f),
            Time::Relative(thousandths) => write!(f, "{}T", f64::from(thousandths) / 1e3),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_a_duration_or_a_multiple_of_the_failover_time() {
        for (text, ms) in [("1.5T", 300), ("0.05T", 10), ("3T", 600), ("70ms", 70)] {
            let time: Time = text.parse().unwrap();
            assert_eq!(time.at(Duration::from_millis(200)), Duration::from_millis(ms));
            assert_eq!(time.to_string(), text);
        }
        for text in ["3", "T", "3t", "-1T", "1e9T", "999999T"] {
            assert!(text.parse::<Time>().is_err(), "{text}");
        }
    }
}
