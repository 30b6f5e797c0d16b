//! Tags of the series in `latency.hlog`, such as `put.ok.response`.

use std::fmt;

use super::{Measure, Operation, OutcomeKind};

/// Operation, outcome and measure of a series of latencies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Tag {
    pub operation: Operation,
    /// The operation's outcome.
    pub outcome: OutcomeKind,
    /// The kind of latency.
    pub measure: Measure,
}

impl Tag {
    /// Parses `operation.outcome.measure`.
    pub fn parse(text: &str) -> Option<Tag> {
        let mut words = text.split('.');
        let (operation, outcome, measure) = (words.next()?, words.next()?, words.next()?);
        let tag = Tag {
            operation: Operation::ALL.into_iter().find(|o| o.as_str() == operation)?,
            outcome: OutcomeKind::ALL.into_iter().find(|o| o.as_str() == outcome)?,
            measure: Measure::ALL.into_iter().find(|m| m.as_str() == measure)?,
        };
        words.next().is_none().then_some(tag)
    }
}

impl fmt::Display for Tag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (operation, outcome) = (self.operation.as_str(), self.outcome.as_str());
        write!(f, "{operation}.{outcome}.{}", self.measure.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tags_round_trip_and_invalid_ones_are_refused() {
        for operation in Operation::ALL {
            for measure in Measure::ALL {
                let tag = Tag { operation, outcome: OutcomeKind::Ok, measure };
                assert_eq!(Tag::parse(&tag.to_string()), Some(tag));
            }
        }
        for text in ["", "put", "put.ok", "put.ok.response.", "put.ok.response.x", "steal.ok.response"] {
            assert_eq!(Tag::parse(text), None, "{text}");
        }
    }
}
