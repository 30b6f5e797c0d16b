//! The effect that a link fault should show, and its effect on the cluster's own traffic.

use std::time::Duration;

use record::format::count;
use record::{Evidence, evidence_of, neutral_evidence};

/// The observable effect of a link fault. If no traffic of the cluster met the fault, it counts as "no effect", except with
/// [`Refused`](Symptom::Refused). So choose that one for short or repeated cuts.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Symptom {
    /// A request gets no response, because its bytes are dropped.
    Dropped,
    /// A request gets no response until the fault is healed, because its bytes are held.
    Held,
    /// Open connections are closed, and new ones are refused.
    Refused,
    /// A request of `bytes` takes at least the time `least` for the round trip.
    Delayed {
        /// The size of the request.
        bytes: u64,
        /// The minimum time of its round trip.
        least: Duration,
        /// The minimum average delay of the cluster's own traffic, including bytes that were in flight when the fault began.
        average: Duration,
    },
    /// A connection is reset as soon as it is used.
    Reset,
    /// A connection is closed after this many bytes.
    CutOff {
        /// The bytes that pass.
        bytes: u64,
    },
    /// The close of a connection arrives this much later.
    ClosesLate(Duration),
}

impl Symptom {
    /// The minimum response time under the fault; `None` if there must be no response.
    pub fn least(self) -> Option<Duration> {
        match self {
            Symptom::Delayed { least, .. } | Symptom::ClosesLate(least) => Some(least),
            _ => None,
        }
    }
}

/// Totals over all links of a fault while it was active.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Bytes that have passed.
    pub forwarded_bytes: u64,
    /// Bytes that were dropped.
    pub dropped_bytes: u64,
    /// Bytes that were held back.
    pub held_bytes: u64,
    /// Connections that the fault has closed.
    pub connections_cut: u64,
    /// Ends of connections that were delayed.
    pub closed_late: u64,
    /// The sum of the delays of all forwarded bytes, in microseconds.
    pub waited_byte_us: u64,
}

impl Traffic {
    /// Whether this proves that a fault on this many links took effect. Without any cluster traffic it did not.
    pub fn evidence(self, symptom: Symptom, links: usize) -> Evidence {
        let Traffic {
            forwarded_bytes,
            dropped_bytes,
            held_bytes,
            connections_cut,
            closed_late,
            waited_byte_us,
        } = self;
        let on_links = format!("on {}", count(links, "link"));
        match symptom {
            Symptom::Dropped => evidence_of(
                dropped_bytes > 0,
                format!("{} of cluster traffic dropped {on_links}", count(dropped_bytes, "byte")),
            ),
            Symptom::Held => evidence_of(
                held_bytes > 0,
                format!("{} of cluster traffic held {on_links}", count(held_bytes, "byte")),
            ),
            Symptom::Refused => {
                let what = format!("{} closed {on_links}", count(connections_cut, "connection"));
                // Perhaps no connections were open after an earlier fault. A probe shows whether new ones are refused.
                match connections_cut {
                    0 => neutral_evidence(what),
                    _ => evidence_of(true, what),
                }
            }
            Symptom::Reset | Symptom::CutOff { .. } => evidence_of(
                connections_cut > 0,
                format!("{} closed {on_links}", count(connections_cut, "connection")),
            ),
            Symptom::Delayed { average, .. } if forwarded_bytes > 0 => {
                let waited = Duration::from_micros(waited_byte_us / forwarded_bytes);
                let what = format!(
                    "{} of cluster traffic {on_links} delayed by {waited:.1?} on average",
                    count(forwarded_bytes, "byte")
                );
                if waited >= average && waited_byte_us > 0 {
                    evidence_of(true, what)
                } else {
                    // A probe may still show the delay.
                    neutral_evidence(what)
                }
            }
            Symptom::ClosesLate(_) if closed_late > 0 => {
                evidence_of(true, format!("{} ended late {on_links}", count(closed_late, "connection")))
            }
            Symptom::Delayed { .. } | Symptom::ClosesLate(_) => {
                let what = format!(
                    "{} of cluster traffic passed {}",
                    count(forwarded_bytes, "byte"),
                    count(links, "affected link")
                );
                // The count alone does not show whether the bytes were affected.
                match forwarded_bytes {
                    0 => evidence_of(false, what),
                    _ => neutral_evidence(what),
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_that_no_traffic_met_did_not_take_effect() {
        let delayed = Symptom::Delayed {
            bytes: 1,
            least: Duration::from_millis(10),
            average: Duration::from_millis(5),
        };
        let late = Symptom::ClosesLate(Duration::from_millis(10));
        for symptom in [Symptom::Dropped, Symptom::Held, Symptom::Reset, delayed, late] {
            let evidence = Traffic::default().evidence(symptom, 2);
            assert!(!evidence.effective && !evidence.neutral, "{symptom:?}: {evidence:?}");
        }
        let evidence = Traffic::default().evidence(Symptom::Refused, 2);
        assert!(!evidence.effective && evidence.neutral, "{evidence:?}");
    }

    #[test]
    fn a_delay_is_shown_by_the_average_over_all_bytes() {
        let symptom = Symptom::Delayed {
            bytes: 1,
            least: Duration::from_millis(10),
            average: Duration::from_millis(5),
        };
        let traffic = |waited_byte_us| Traffic { forwarded_bytes: 100, waited_byte_us, ..Traffic::default() };
        assert!(traffic(500_000).evidence(symptom, 1).effective);
        assert!(traffic(499_999).evidence(symptom, 1).neutral);
    }
}
