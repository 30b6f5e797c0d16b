//! The wire formats of Whitewater, generated from the `.proto` files in this folder.
//!
//! [`raft`] is what clients see (`kv.proto`, `admin.proto`, `membership.proto`, `maintenance.proto`, `state.proto`), [`peer`] what
//! the nodes of one cluster say to each other (`peer.proto`), [`storage`] what they write into their logs (`storage.proto`),
//! [`agent`] how load generators work together (`agent.proto`), [`chaos`] how the fault suite runs nodes on other machines
//! (`host.proto`).
//! The `.proto` files are the documentation: read those.
//!
//! Compatibility: every service and field of a release stays; `.github/CHANGELOG.md` lists the exceptions.

// Generated code is exempt from the lints of this workspace.
#![allow(unreachable_pub, clippy::all)]

mod codec;

/// The client API: `raft.KeyValueService`.
pub mod raft {
    tonic::include_proto!("raft");
}

/// The protocol between nodes: `raft.peer.PeerService`.
pub mod peer {
    tonic::include_proto!("raft.peer");
}

/// The formats of log entries and snapshots.
pub mod storage {
    tonic::include_proto!("raft.storage");
}

/// How a load run is spread over machines: `loadgen.AgentService`.
pub mod agent {
    tonic::include_proto!("loadgen");
}

/// How the fault suite runs nodes on other machines: `chaos.HostService`.
pub mod chaos {
    tonic::include_proto!("chaos");
}

/// The descriptors of everything above, for server reflection.
pub const DESCRIPTORS: &[u8] = tonic::include_file_descriptor_set!("descriptors");

/// Names of the gRPC metadata that accompanies an error; the values are described in `kv.proto`.
pub mod metadata {
    /// Whether the refused operation took effect: [`NOT_EXECUTED`] or [`UNKNOWN`].
    pub const OUTCOME: &str = "raft-outcome";
    /// Value of [`OUTCOME`]: the operation did not happen and never will. Safe to retry.
    pub const NOT_EXECUTED: &str = "not-executed";
    /// Value of [`OUTCOME`]: the operation may have happened, may happen later, or may never happen.
    pub const UNKNOWN: &str = "unknown";
    /// Identifier of the node believed to lead, for example `node2`.
    pub const LEADER_ID: &str = "raft-leader-id";
    /// Address of the leader as the answering node knows it, for example `localhost:50052`.
    pub const LEADER_ADDRESS: &str = "raft-leader-address";
    /// Current term of the answering node.
    pub const TERM: &str = "raft-term";
    /// The machine-readable reason why an operation was refused: one of the following values.
    pub const REASON: &str = "raft-reason";
    /// Value of [`REASON`]: the session is unknown, closed, or was evicted.
    pub const SESSION_EXPIRED: &str = "session-expired";
    /// Value of [`REASON`]: the command was carried out before, and the client has acknowledged its reply.
    pub const REPLY_FORGOTTEN: &str = "reply-forgotten";
    /// Value of [`REASON`]: the leader is transferring its leadership.
    pub const TRANSFERRING: &str = "transferring";
    /// Value of [`REASON`]: the leader's disk is full.
    pub const DISK_FULL: &str = "disk-full";
    /// With OUT_OF_RANGE on a watch: the first index from which this node can still begin.
    pub const FIRST_INDEX: &str = "raft-first-index";
}
