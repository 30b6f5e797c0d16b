//! What the clients of locks and of transactions share.

use std::time::Duration;

use crate::outcome::Disposition;
use crate::wire::{CallError, Options, RpcStatus};

impl Options {
    /// For a connection with one call at a time, which has this timeout.
    pub(crate) fn for_one_caller(timeout: Duration) -> Options {
        Options { connect_timeout: timeout, keep_alive: timeout, waiting_max: 16 }
    }
}

impl CallError {
    /// Whether the call was certainly not executed.
    pub(crate) fn is_definite(&self, disposition: impl Fn(&RpcStatus) -> Disposition) -> bool {
        match self {
            CallError::Status(status) => !matches!(disposition(status), Disposition::Ambiguous(_)),
            other => matches!(other, CallError::NotSent { .. }),
        }
    }
}
