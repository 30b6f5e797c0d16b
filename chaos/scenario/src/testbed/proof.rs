//! What is observed after a fault has acted.

use judge::facts::Deviation;
use record::{Evidence, Nanos};

use super::Result;

/// The result of an injection or a healing that was completed in the background.
#[derive(Debug)]
pub struct Proof {
    /// The fault's index in the plan.
    pub number: usize,
    /// When the operation was complete at all nodes.
    pub at: Nanos,
    pub evidence: Vec<Evidence>,
    pub deviations: Vec<Deviation>,
    pub result: Result,
}
