//! What a run notes in its record as it goes, beside the histories and the samples. The names of the fields are a stored format.

mod deadline;
mod errors;
mod failed_node;
mod probes;
mod stalls;

use serde::{Deserialize, Serialize};

pub use self::deadline::{Basis, Deadline, FAILOVERS_PER_DEADLINE};
pub use self::errors::{Abort, RunError, RunErrors};
pub use self::failed_node::{Cause, FailedNode, FailureKind};
pub use self::probes::{Miss, NodeService, ProbeReport, Shown};
pub use self::stalls::{Stall, stalled};

/// How a fault did more or less to a target than its kind says. Its evidence says the same for people.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Deviation {
    /// A graceful stop took too long, so the process was killed.
    KilledAfterSigterm,
    /// A power cut kept unsynced data that the tracer could not see.
    KeptUnseen,
    /// The node lost data that an earlier process had failed to sync.
    LostFailedSync,
    /// The process ended after a disk error.
    EndedAfterError,
    /// The process outlived the errors of its disk.
    KeptRunning,
    /// A proxy acknowledged the bytes of a partition, and the store may have no other way to notice one than the timeouts of TCP.
    AcknowledgedBytes,
    /// One that no check asks for.
    #[serde(other)]
    Other,
}

/// A panic, by its message.
#[derive(Debug, Clone, Serialize, Deserialize, thiserror::Error)]
#[error("internal error: `chaos` panicked: {message}; please report this bug of Whitewater")]
pub struct Panic {
    pub message: String,
}

/// The message for a node that read damaged data without reporting it.
pub fn unreported_damage(node: &str) -> String {
    format!("{node} started over a damaged log and did not report it")
}
