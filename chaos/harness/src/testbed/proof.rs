//! What is observed after a fault has acted.

use record::{Evidence, Nanos};

use super::Result;

/// The end of an injection or a healing that went on beside the schedule.
#[derive(Debug)]
pub(crate) struct Proof {
    /// The fault's index in the plan.
    pub(crate) number: usize,
    /// When it was complete at all nodes.
    pub(crate) at: Nanos,
    pub(crate) evidence: Vec<Evidence>,
    pub(crate) result: Result,
}
