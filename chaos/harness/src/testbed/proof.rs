//! What is observed after a fault has acted.

use record::{Evidence, Nanos};

use super::Result;

/// The result of an injection or a healing that was completed in the background.
#[derive(Debug)]
pub(crate) struct Proof {
    /// The fault's index in the plan.
    pub(crate) number: usize,
    /// When the operation was complete at all nodes.
    pub(crate) at: Nanos,
    pub(crate) evidence: Vec<Evidence>,
    pub(crate) result: Result,
}
