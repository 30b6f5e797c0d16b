//! Resizable histograms with a common precision.

use hdrhistogram::{Counter, Histogram};

/// Significant digits of a recorded value.
pub const DIGITS: u8 = 3;

/// A histogram that resizes itself.
pub fn growing<C: Counter>() -> Histogram<C> {
    Histogram::new(DIGITS).expect("three digits are supported")
}

/// Adds a value. (`saturating_record` would clamp to the current size instead of resizing.)
pub fn record<C: Counter>(histogram: &mut Histogram<C>, value: u64) {
    histogram.record(value).expect("a histogram can hold any u64");
}
