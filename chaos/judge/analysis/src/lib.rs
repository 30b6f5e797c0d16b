//! What the history and the samples of a run show.
//!
//! * [`timeline`]: when nodes are away or suspect, and where the manual of a store allows a rollback.
//! * [`history`] holds a history to the guarantees of its store; [`coverage()`] tells what a pass has shown.
//! * [`writes`]: when writes were pending and acknowledged.
//! * [`events`]: what a running cluster has done that a fault can wait for.
//! * [`attempts`]: when clients tried to use a service in vain, [`kinds`]: with each kind of request; [`lag`]: when a node stayed behind.
//! * [`outages`]: which fault an outage belongs to.
//! * [`recovery`]: how long the cluster took to recover from each fault, and the throughput that it lost.
//! * `replication`: who led when, and how far the followers had copied that leader.
//! * [`situations`]: which of the situations in which stores go wrong a run has reached.
//!
//! This module knows no scenario and no kind of fault, starts no process and opens no socket.

pub mod attempts;
pub mod cost;
mod coverage;
pub mod events;
pub mod history;
mod idle_gaps;
mod invocations;
pub mod kinds;
pub mod lag;
pub mod outages;
pub mod recovery;
pub(crate) mod replication;
pub mod situations;
mod throughput;
pub mod timeline;
pub mod writes;

use record::{FaultWindow, Nanos};
use serde::{Deserialize, Serialize};

pub use coverage::coverage;

/// A part of a run. It is empty if `until` is before `from`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Period {
    /// The start of the period.
    pub from: Nanos,
    /// The end of the period.
    pub until: Nanos,
}

impl Period {
    /// The whole run, and all after it.
    pub const ALWAYS: Period = Period { from: 0, until: Nanos::MAX };

    /// The length of the period; zero if it is empty.
    pub fn length(self) -> Nanos {
        self.until.saturating_sub(self.from)
    }

    /// Whether the periods have a moment in common.
    pub fn overlaps(self, other: Period) -> bool {
        self.from <= other.until && other.from <= self.until
    }

    /// The intersection with `other`.
    pub fn within(self, other: Period) -> Period {
        Period { from: self.from.max(other.from), until: self.until.min(other.until) }
    }
}

/// The latest time at which one of these numbered faults was being injected or healed, or was healed.
pub fn last_change(faults: &[(usize, FaultWindow)]) -> Nanos {
    let change =
        |(_, window): &(usize, FaultWindow)| Some(window.injecting).max(window.healing).max(window.healed);
    faults.iter().filter_map(change).max().unwrap_or(0)
}

/// Formats a time in seconds, for messages.
pub fn seconds(time: Nanos) -> String {
    format!("{:.2} s", time as f64 / 1e9)
}
