//! Clock offset of another machine.
//!
//! The exchange follows NTP (RFC 5905, section 8), with four timestamps: the outer two from our clock, the inner two from the remote one.
//! The error of the estimate is at most half the round trip, even if the delays are asymmetric. Of several exchanges, the one with the
//! shortest round trip counts, as in NTP's clock filter (section 10). Drift is not corrected: runs are short, but a clock that is off by 50
//! ppm drifts by 3 ms per minute, which the error does not include.

use record::Nanos;
use serde::Serialize;

/// One clock exchange; all times in nanoseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Exchange {
    /// Our clock when the request was sent.
    pub asked: Nanos,
    /// Remote clock when the request arrived.
    pub received: Nanos,
    /// Remote clock when the response was sent.
    pub sent: Nanos,
    /// Our clock when the response arrived.
    pub answered: Nanos,
}

/// Offset of the remote clock relative to ours.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct ClockOffset {
    /// Estimate in nanoseconds.
    pub offset: i64,
    /// Maximum error of the estimate in nanoseconds.
    pub error: Nanos,
}

impl Exchange {
    /// Network time of both directions.
    fn round_trip(&self) -> Nanos {
        let away = self.answered.saturating_sub(self.asked);
        away.saturating_sub(self.sent.saturating_sub(self.received))
    }

    fn offset(&self) -> ClockOffset {
        let ahead = |theirs: Nanos, ours: Nanos| i128::from(theirs) - i128::from(ours);
        let twice = ahead(self.received, self.asked) + ahead(self.sent, self.answered);
        ClockOffset {
            offset: i64::try_from(twice / 2).unwrap_or(if twice < 0 { i64::MIN } else { i64::MAX }),
            // One more nanosecond for the rounding of both halves.
            error: self.round_trip() / 2 + 1,
        }
    }
}

impl ClockOffset {
    /// The estimate of the exchange with the shortest round trip; `None` without exchanges.
    pub fn estimate(exchanges: &[Exchange]) -> Option<ClockOffset> {
        let best = exchanges.iter().min_by_key(|exchange| exchange.round_trip());
        best.map(Exchange::offset)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(testkit::properties(256))]

        /// The error bound holds for any delays.
        #[test]
        fn the_true_offset_is_within_the_error(
            offset in -1_000_000_000_i64..1_000_000_000,
            ways in proptest::collection::vec((0_u64..50_000_000, 0_u64..50_000_000, 0_u64..1_000_000), 1..20),
        ) {
            let mut now = 10_000_000_000_u64;
            let exchanges: Vec<Exchange> = ways
                .iter()
                .map(|(there, back, between)| {
                    let asked = now;
                    let received = (asked + there).saturating_add_signed(offset);
                    now = asked + there + between + back;
                    Exchange { asked, received, sent: received + between, answered: now }
                })
                .collect();
            let shortest = ways.iter().map(|(there, back, _)| there + back).min();
            let found = ClockOffset::estimate(&exchanges);
            prop_assert_eq!(found.map(|found| found.error), shortest.map(|shortest| shortest / 2 + 1));
            prop_assert!(found.is_some_and(|found| found.offset.abs_diff(offset) <= found.error));
        }
    }

    #[test]
    fn without_exchanges_there_is_no_estimate() {
        assert_eq!(ClockOffset::estimate(&[]), None);
    }
}
