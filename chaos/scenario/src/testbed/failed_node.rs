//! The fact that a node has exited by itself, or has not come back.

use record::Nanos;
use serde::{Deserialize, Serialize};

use crate::testbed::{Cause, ClusterError};

/// One failure of a node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct FailedNode {
    /// Absent if the error does not tell, as that from the agent of another host.
    pub node: Option<String>,
    /// When it was noticed, measured from the start of the load.
    pub at: Nanos,
    pub kind: FailureKind,
    /// What a fault had done to the node that may make it fail.
    pub after: Option<Cause>,
    /// The error, with the last lines of the node's log. It is only quoted.
    pub message: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailureKind {
    Exit,
    ExitDuringStart,
    OutOfMemory,
    /// The node ran, but was not ready in time.
    LateStart,
}

impl FailedNode {
    pub fn of(error: &ClusterError, at: Nanos) -> FailedNode {
        let (node, kind) = match error {
            ClusterError::Segfault(crash) => return FailedNode::of(crash, at),
            ClusterError::NotReady { node, .. } | ClusterError::Spawn { node, .. } => {
                (Some(node), FailureKind::LateStart)
            }
            ClusterError::EndedEarly { node, .. } => (Some(node), FailureKind::ExitDuringStart),
            ClusterError::OutOfMemory { node } => (Some(node), FailureKind::OutOfMemory),
            ClusterError::Crashed { node, .. } => (Some(node), FailureKind::Exit),
            _ => (None, FailureKind::Exit),
        };
        FailedNode { kind, ..FailedNode::exit(node.cloned(), at, error.to_string()) }
    }

    pub fn exit(node: Option<String>, at: Nanos, message: String) -> FailedNode {
        FailedNode { node, at, kind: FailureKind::Exit, after: None, message }
    }
}
