//! A wait after the load, in which a run asks the nodes again and again.

use std::time::Duration;

use notation::units::Span;
use serde::{Deserialize, Serialize};

/// The last two rounds of a wait. They decide any deadline, because the run has only gone on after rounds that showed something amiss.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Wait<T> {
    previous: Option<Round<T>>,
    last: Round<T>,
}

/// What the nodes have answered once. Times count from the beginning of the wait.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Round<T> {
    #[serde(with = "record::nanos")]
    pub began: Duration,
    #[serde(with = "record::nanos")]
    pub ended: Duration,
    pub seen: T,
}

impl<T> Wait<T> {
    pub fn new(previous: Option<Round<T>>, last: Round<T>) -> Wait<T> {
        Wait { previous, last }
    }

    /// A round that began after the deadline, or else the last one.
    pub(super) fn deciding(&self, limit: Duration) -> &Round<T> {
        self.previous.as_ref().filter(|round| round.began >= limit).unwrap_or(&self.last)
    }
}

/// Why a finding is in doubt, if the run has not waited until this deadline.
pub(super) fn not_awaited(limit: Duration) -> String {
    format!("the run did not wait until a deadline of {}; repeat it with that deadline", Span(limit))
}
