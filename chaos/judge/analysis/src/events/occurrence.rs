//! The kinds of events that a step of an episode can wait for.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Something that a cluster does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Occurrence {
    /// A node has acknowledged a write.
    Acknowledgement,
    /// A node has become the leader.
    Election,
    /// A node that was restarted responds.
    Restart,
    /// A node is sent a snapshot, or has taken one on request.
    Snapshot,
    /// A node has joined the cluster, has become a voter, or was removed.
    Membership,
}

impl fmt::Display for Occurrence {
    /// Writes the name used in scenarios.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Occurrence::Acknowledgement => "acknowledgement",
            Occurrence::Election => "election",
            Occurrence::Restart => "restart",
            Occurrence::Snapshot => "snapshot",
            Occurrence::Membership => "membership",
        })
    }
}
