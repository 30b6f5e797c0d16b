//! The fact that a node has exited by itself, or has not come back.

use record::Nanos;
use serde::{Deserialize, Serialize};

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
    /// The node has reported that one of its own assertions has failed, and may have gone on.
    Assertion,
}

impl FailedNode {
    pub fn exit(node: Option<String>, at: Nanos, message: String) -> FailedNode {
        FailedNode { node, at, kind: FailureKind::Exit, after: None, message }
    }
}

/// Why a node may fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    Removal,
    Damage,
    /// The damage is gone, but the node has run on it, and may have copied it. Nobody knows whether it then fails because of that.
    EarlierDamage,
    /// The node runs on an earlier copy of its data, so it lacks what it has confirmed. Some stores exit when they notice that.
    Restore,
    /// The node's disk has returned an error to this process.
    DiskError,
    /// The node's files lack the data of a sync that has failed in an earlier process.
    FailedSync,
}

impl Cause {
    /// Whether a failure may just as well have another cause.
    pub fn is_uncertain(self) -> bool {
        matches!(self, Cause::EarlierDamage | Cause::Restore | Cause::FailedSync)
    }
}
