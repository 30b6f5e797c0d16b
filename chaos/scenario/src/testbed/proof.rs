//! What is observed after a fault has acted.

use record::{Evidence, Nanos};
use serde::{Deserialize, Serialize};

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

/// How a fault did more or less to a target than its kind says. Its evidence says the same for people.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Deviation {
    /// A graceful stop took too long, so the process was killed.
    KilledAfterSigterm,
    /// A power cut found no unsynced data.
    NothingUnsynced,
    /// A power cut kept unsynced data that the tracer could not see.
    KeptUnseen,
    /// The node lost data that an earlier process had failed to sync.
    LostFailedSync,
    /// The process ended after a disk error.
    EndedAfterError,
    /// The process outlived the errors of its disk.
    KeptRunning,
    /// Every node stopped answering after a command, which may therefore have ended them all.
    AllFellSilent,
}
