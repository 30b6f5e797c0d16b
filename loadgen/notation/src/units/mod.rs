//! Numbers with units, such as `30s`, `400/s` or `64KB/s`.
//!
//! A number without a unit is an error, whose message shows the expected form.

mod schema;
mod time;

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use edges::units::{self, BYTE_RATE_FORM, DURATION_FORM, not_in_form};
use serde::de::{self, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use self::time::TIME_FORM;

pub use self::time::Time;

/// A duration, or a time since the start of the load: `30s`, `500ms`, `1.5s`, `2m`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Span(pub Duration);

/// Operations per second: `400/s`, `0.5/s`.
#[derive(Debug, Clone, Copy, PartialEq, PartialOrd)]
pub struct Rate(pub f64);

/// Bytes per second: `500B/s`, `64KB/s`, `1MB/s`; K is 1000.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ByteRate(pub u64);

/// An offset added to a clock: `5s` forward, `-5s` back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Jump {
    /// Milliseconds; negative for back.
    pub ms: i64,
}

/// Change of a clock's speed in percent: `20%` for faster, `-20%` for slower.
#[derive(Debug, Clone, Copy, PartialEq, PartialOrd, Default)]
pub struct Drift(pub f64);

/// A percentage of a whole: `75%`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Share(pub u8);

/// An optional deadline: `10s`, `true` (ten seconds) or `false`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Within {
    /// No deadline.
    Off,
    /// The deadline.
    By(Span),
    /// A run on a store other than `raft`, or with episodes, measures the deadline.
    Measured,
    /// Like `Measured`, and the faults wait for the store.
    Adaptive,
}

impl Within {
    /// The meaning of `true`.
    pub const DEFAULT: Within = Within::By(Span(Duration::from_secs(10)));

    /// Whether the run measures the deadline.
    pub fn is_measured(self) -> bool {
        matches!(self, Within::Measured | Within::Adaptive)
    }

    /// The deadline, if there is one. Until it is measured, it is the default.
    pub fn deadline(self) -> Option<Duration> {
        match self {
            Within::Off => None,
            Within::By(span) => Some(span.0),
            Within::Measured | Within::Adaptive => Within::DEFAULT.deadline(),
        }
    }
}

const RATE_FORM: &str = "a rate with its unit, such as 400/s";
const SHARE_FORM: &str = "a percentage from 0% to 100%";
const JUMP_FORM: &str = "a duration such as 5s for forward, or -5s for back";
const DRIFT_FORM: &str = "a percentage such as 20% for faster, or -20% for slower";

/// Splits `1.5T` into `1.5` and `T`.
fn number_and_unit(text: &str) -> Option<(f64, &str)> {
    let text = text.trim();
    let end = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
    let number: f64 = text[..end].parse().ok()?;
    number.is_finite().then(|| (number, text[end..].trim_start()))
}

impl FromStr for Span {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let duration = units::duration(text)?;
        // Thirty days is longer than any run, and low enough that a sum of two cannot overflow.
        if duration > Duration::from_secs(30 * 24 * 3600) {
            return Err(format!("`{text}` is longer than thirty days"));
        }
        Ok(Span(duration))
    }
}

impl fmt::Display for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nanos = self.0.as_nanos();
        match nanos {
            _ if nanos.is_multiple_of(1_000_000_000) => write!(f, "{}s", nanos / 1_000_000_000),
            _ if nanos.is_multiple_of(1_000_000) => write!(f, "{}ms", nanos / 1_000_000),
            _ if nanos.is_multiple_of(1_000) => write!(f, "{}us", nanos / 1_000),
            _ => write!(f, "{}us", nanos as f64 / 1e3),
        }
    }
}

impl FromStr for Rate {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match number_and_unit(text) {
            Some((number, "/s")) => Ok(Rate(number)),
            _ => {
                let count = text.trim().strip_suffix("/s");
                let thousandths = count.and_then(|count| units::count_in_parts(count, 1000).ok());
                thousandths
                    .map(|thousandths| Rate(thousandths as f64 / 1000.0))
                    .ok_or_else(|| not_in_form(text, RATE_FORM))
            }
        }
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/s", self.0)
    }
}

impl FromStr for Share {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match number_and_unit(text) {
            Some((number, "%")) if number <= 100.0 && number.fract() == 0.0 => Ok(Share(number as u8)),
            _ => Err(not_in_form(text, SHARE_FORM)),
        }
    }
}

impl fmt::Display for Share {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}%", self.0)
    }
}

impl FromStr for ByteRate {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        units::bytes_per_second(text).map(ByteRate)
    }
}

impl fmt::Display for ByteRate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            bytes if bytes > 0 && bytes.is_multiple_of(1_000_000) => write!(f, "{}MB/s", bytes / 1_000_000),
            bytes if bytes > 0 && bytes.is_multiple_of(1_000) => write!(f, "{}KB/s", bytes / 1_000),
            bytes => write!(f, "{bytes}B/s"),
        }
    }
}

/// Whether the text has a minus sign, and the text without its sign.
fn split_sign(text: &str) -> (bool, &str) {
    let text = text.trim();
    match text.strip_prefix('-') {
        Some(rest) => (true, rest),
        None => (false, text.strip_prefix('+').unwrap_or(text)),
    }
}

impl FromStr for Jump {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (back, length) = split_sign(text);
        let length: Span = length.parse().map_err(|_| not_in_form(text, JUMP_FORM))?;
        let ms = length.0.as_millis() as i64;
        Ok(Jump { ms: if back { -ms } else { ms } })
    }
}

impl fmt::Display for Jump {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.ms < 0 { "-" } else { "" };
        write!(f, "{sign}{}", Span(Duration::from_millis(self.ms.unsigned_abs())))
    }
}

impl FromStr for Drift {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (slower, percent) = split_sign(text);
        match number_and_unit(percent) {
            Some((number, "%")) => Ok(Drift(if slower { -number } else { number })),
            _ => Err(not_in_form(text, DRIFT_FORM)),
        }
    }
}

impl fmt::Display for Drift {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}%", self.0)
    }
}

/// Deserializes with `FromStr`. Passes a bare number on as text, so that the message can ask for a unit.
struct TextVisitor<T> {
    form: &'static str,
    read: fn(&str) -> Result<T, String>,
}

impl<T> Visitor<'_> for TextVisitor<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.form)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<T, E> {
        (self.read)(text).map_err(E::custom)
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<T, E> {
        self.visit_str(&number.to_string())
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<T, E> {
        self.visit_str(&number.to_string())
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<T, E> {
        self.visit_str(&number.to_string())
    }
}

macro_rules! serde_as_text {
    ($($type:ty, $form:expr;)*) => {$(
        impl Serialize for $type {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_str(self)
            }
        }

        impl<'de> Deserialize<'de> for $type {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                deserializer.deserialize_any(TextVisitor { form: $form, read: <$type>::from_str })
            }
        }
    )*};
}

serde_as_text! {
    Span, DURATION_FORM;
    Time, TIME_FORM;
    Rate, RATE_FORM;
    Share, SHARE_FORM;
    ByteRate, BYTE_RATE_FORM;
    Jump, JUMP_FORM;
    Drift, DRIFT_FORM;
}

impl Serialize for Within {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Within::Off => serializer.serialize_bool(false),
            Within::By(span) => span.serialize(serializer),
            Within::Measured => serializer.serialize_str("measured"),
            Within::Adaptive => serializer.serialize_str("adaptive"),
        }
    }
}

impl<'de> Deserialize<'de> for Within {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct WithinVisitor;

        impl Visitor<'_> for WithinVisitor {
            type Value = Within;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a deadline such as 10s, or true or false")
            }

            fn visit_bool<E: de::Error>(self, on: bool) -> Result<Within, E> {
                Ok(if on { Within::DEFAULT } else { Within::Off })
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<Within, E> {
                match text {
                    "measured" => Ok(Within::Measured),
                    "adaptive" => Ok(Within::Adaptive),
                    "true" | "false" => self.visit_bool(text == "true"),
                    _ => text.parse().map(Within::By).map_err(E::custom),
                }
            }

            fn visit_u64<E: de::Error>(self, number: u64) -> Result<Within, E> {
                self.visit_str(&number.to_string())
            }

            fn visit_i64<E: de::Error>(self, number: i64) -> Result<Within, E> {
                self.visit_str(&number.to_string())
            }

            fn visit_f64<E: de::Error>(self, number: f64) -> Result<Within, E> {
                self.visit_str(&number.to_string())
            }
        }

        deserializer.deserialize_any(WithinVisitor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_may_have_a_prefix_and_needs_its_unit() {
        for (text, rate) in [("400/s", 400.0), ("1k/s", 1000.0), ("2.5k/s", 2500.0)] {
            assert_eq!(text.parse(), Ok(Rate(rate)));
        }
        for text in ["1k", "k/s", "1x/s"] {
            assert_eq!(text.parse::<Rate>(), Err(not_in_form(text, RATE_FORM)));
        }
    }
}
