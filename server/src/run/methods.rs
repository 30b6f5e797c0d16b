//! What the transport has to know about a gRPC method, by its path.

use crate::counters::Operation;
use crate::grpc::REQUEST_BYTES_MAX;

/// The limit of a request to a service that sets none.
const TONIC_REQUEST_BYTES_MAX: usize = 4 << 20;

/// How large the responses of a method can be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Responses {
    /// Small, or limited by the handler.
    Unpaced,
    /// One message with values.
    Values,
    /// A stream of messages with values.
    StreamOfValues,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Method {
    /// A method of this project whose request is one message. Its handler runs only when all of that is decoded.
    pub(super) takes_one_message: bool,
    /// The limit of each message of its request.
    pub(super) request_bytes_max: usize,
    /// Whether its request is a stream of batches.
    pub(super) takes_batches: bool,
    /// What the request counters count it as.
    pub(super) operation: Option<Operation>,
    pub(super) responses: Responses,
    /// Whether its deadline also ends a response that has begun. That of a backup does not: `server ctl` of all releases sets it for the
    /// start of a transfer of any length.
    pub(super) ends_at_deadline: bool,
}

impl Method {
    pub(super) fn of(path: &str) -> Method {
        let name = path.strip_prefix("/raft.KeyValueService/");
        let is_of_peers = path.starts_with("/raft.peer.");
        let is_own = path.starts_with("/raft.") && !is_of_peers;
        Method {
            takes_one_message: is_own && name != Some("Batch"),
            request_bytes_max: match name {
                Some(_) => REQUEST_BYTES_MAX,
                None if is_of_peers => crate::FRAME_BYTES_MAX,
                None => TONIC_REQUEST_BYTES_MAX,
            },
            takes_batches: name == Some("Batch"),
            operation: match name {
                Some("Get" | "Scan") => Some(Operation::Read),
                Some("Put" | "Delete" | "CompareAndSwap" | "OpenSession" | "CloseSession") => {
                    Some(Operation::Write)
                }
                _ => None,
            },
            responses: match name {
                Some("Get" | "Scan" | "CompareAndSwap") => Responses::Values,
                Some("Watch" | "Batch") => Responses::StreamOfValues,
                _ => Responses::Unpaced,
            },
            ends_at_deadline: path != "/raft.MaintenanceService/Backup",
        }
    }
}
