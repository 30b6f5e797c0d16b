//! Watches and scans, in the messages and with the errors of `proto/kv.proto`.

use std::time::Duration;

use proto::raft::{ScanRequest, ScanResponse, WatchRequest, WatchResponse};
use tonic::{Status, Streaming};

use super::BoxFuture;
use crate::wire::Security;

/// How a [`RangeClient`] connects.
#[derive(Debug, Clone)]
pub struct RangeOptions {
    /// The time limit for a connection.
    pub timeout: Duration,
    /// TLS and the credential.
    pub security: Security,
    /// Set if the client is to draw the options that its protocol has for a watch.
    pub seed: Option<u64>,
}

/// Watches and scans at one node. The caller enforces the time limits.
pub trait RangeClient: Send + Sync {
    /// Reads a range of keys.
    fn scan(&self, request: ScanRequest) -> BoxFuture<'_, Result<ScanResponse, Status>>;

    /// Returns once the node has accepted the watch.
    fn watch(&self, request: WatchRequest) -> BoxFuture<'_, Result<Box<dyn WatchStream>, Status>>;
}

/// An open watch. Dropping it ends the watch.
pub trait WatchStream: Send {
    /// The next message; `None` at the end of the stream.
    fn next(&mut self) -> BoxFuture<'_, Result<Option<WatchResponse>, Status>>;
}

impl WatchStream for Streaming<WatchResponse> {
    fn next(&mut self) -> BoxFuture<'_, Result<Option<WatchResponse>, Status>> {
        Box::pin(self.message())
    }
}
