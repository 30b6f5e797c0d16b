//! Bounds for the parameters of faults, so that their effect can be measured.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::syntax::{ByteRate, Problem, Span, Spanned, Time};

/// Shorter delays are lost in normal variation.
pub(super) const DELAY_MIN: Duration = Duration::from_millis(1);
/// Rates are applied in whole kilobytes per second. The upper bound is about what links and disks deliver anyway.
const RATE_RANGE: RangeInclusive<u64> = 1_000..=100_000_000;

/// Rejects a duration below `least`.
pub(super) fn check_min(time: &Spanned<Time>, least: Duration, what: &str, found: &mut Vec<Problem>) {
    if time.fixed() < least {
        let message = format!("{what} of {} is too short to measure", time.value);
        found.push(
            Problem::error(time.location(), message).note(format!("allowed: {} and more", Span(least))),
        );
    }
}

/// Rejects rates that are too low or too high to have a measurable effect. The fields are parts of the message.
pub(super) struct RateBounds {
    /// What a lower rate looks like.
    pub(super) stopped: &'static str,
    /// What a higher rate looks like.
    pub(super) unlimited: &'static str,
    /// The setting that lets nothing through.
    pub(super) to_stop: &'static str,
}

impl RateBounds {
    pub(super) fn check(&self, rate: &Spanned<ByteRate>, found: &mut Vec<Problem>) {
        let (problem, other) = match rate.0 {
            slow if slow < *RATE_RANGE.start() => ("narrow", self.stopped),
            fast if fast > *RATE_RANGE.end() => ("wide", self.unlimited),
            _ => return,
        };
        let message = format!("{} is too {problem} to be told from {other}", rate.value);
        let (least, most) = (ByteRate(*RATE_RANGE.start()), ByteRate(*RATE_RANGE.end()));
        let to_stop = self.to_stop;
        let note = format!("allowed: {least} to {most}; to let nothing through, use {to_stop}");
        found.push(Problem::error(rate.location(), message).note(note));
    }
}
