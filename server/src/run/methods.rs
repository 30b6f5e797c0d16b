//! What the transport has to know about a gRPC method, by its path.

use crate::grpc::REQUEST_BYTES_MAX;

/// What the paths of the key-value service begin with.
pub(super) const KEY_VALUES: &str = "/raft.KeyValueService/";
/// The limit of a message to [`Service::Other`]. Such a message has only names and addresses, and so needs no budget.
const OTHER_REQUEST_BYTES_MAX: usize = 16 << 10;

/// The services that the transport treats differently.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Service {
    KeyValues,
    Peers,
    /// Administration, state, backups, health and reflection.
    Other,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Method {
    pub(super) service: Service,
    /// A method of this project whose request is one message. Its handler runs only when all of that is decoded.
    pub(super) takes_one_message: bool,
    /// The limit of each message of its request.
    pub(super) request_bytes_max: usize,
    /// Whether its request is a stream of batches.
    pub(super) takes_batches: bool,
    /// Whether its response is a stream of messages with values.
    pub(super) streams_values: bool,
    /// Whether its deadline also ends a response that has begun. That of a backup does not: `server ctl` of all releases sets it for the
    /// start of a transfer of any length.
    pub(super) ends_at_deadline: bool,
}

impl Method {
    pub(super) fn of(path: &str) -> Method {
        let name = path.strip_prefix(KEY_VALUES);
        let (service, request_bytes_max) = match name {
            Some(_) => (Service::KeyValues, REQUEST_BYTES_MAX),
            None if path.starts_with("/raft.peer.") => (Service::Peers, crate::FRAME_BYTES_MAX),
            None => (Service::Other, OTHER_REQUEST_BYTES_MAX),
        };
        let takes_batches = name == Some("Batch");
        Method {
            service,
            takes_one_message: path.starts_with("/raft.") && service != Service::Peers && !takes_batches,
            request_bytes_max,
            takes_batches,
            streams_values: matches!(name, Some("Watch" | "Batch")),
            ends_at_deadline: path != "/raft.MaintenanceService/Backup",
        }
    }
}
