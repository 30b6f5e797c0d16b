//! Connections to the nodes of a store: unary gRPC calls over HTTP/2, and other protocols with a [`Codec`].
//!
//! The gRPC client is optimized for a very high number of calls. A general client spends most of its time on a task, a
//! timer and a header map for each call, which a load generator does not need. Here a call is encoded directly into the
//! connection's buffer, many calls share a system call, repeated headers are neither encoded nor decoded again, and
//! answers arrive in batches. With the crate `h2` in the same place, the load generator needed 2.1 times as much CPU time
//! for each put (median of six runs in turns, 128 in flight, against a bare echo).
//!
//! A call counts as *not sent* only if the server certainly did not act on it; in doubt it is *lost*. Every call ends
//! exactly once, and all queues are bounded. Streaming and retries are not supported.

mod carrier;
mod channel;
mod codec;
mod completions;
mod connection;
mod core;
mod frame;
mod hpack;
mod huffman;
mod keep_alive;
mod machine;
mod pending;
mod pipeline;
mod refusal;
mod response;
mod socket;
mod tenure;
mod tls_check;
mod tokens;

use std::fmt;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tonic::Code;

pub use self::core::{Cancelled, Core, Sink, StreamId};
pub use carrier::{Carrier, Interpreter};
pub(crate) use channel::channel;
pub use codec::{Codec, CodecError, NewCodec, Received, Request};
pub use completions::{Completion, Completions};
pub use connection::Connection;
pub use hosts::security::wire::{Security, WireSecurityError};
pub(crate) use pending::finished;
pub use pending::{CallId, Reply};
pub use refusal::ConnectRefusal;
pub(crate) use socket::{Preamble, Socket};
pub(crate) use tenure::Tenure;
pub use tls_check::speaks_tls;
pub use tokens::Login;
pub(crate) use tokens::Tokens;

/// An RPC method.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Method {
    path: &'static str,
    /// Names in lower case, and values.
    metadata: &'static [(String, String)],
}

impl Method {
    /// The method of a target that needs no RPC.
    pub const NONE: Method = Method::new("");

    /// A method with this path, such as `/raft.KeyValueService/Put`.
    pub const fn new(path: &'static str) -> Method {
        Method { path, metadata: &[] }
    }

    /// A method that is only known at run time, with the metadata of each call. It is kept until the process ends, once.
    pub(crate) fn with_metadata(path: &str, metadata: Vec<(String, String)>) -> Method {
        static KNOWN: Mutex<Vec<Method>> = Mutex::new(Vec::new());
        let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(method) = known.iter().find(|method| method.path == path && method.metadata == metadata) {
            return *method;
        }
        let method = Method { path: path.to_owned().leak(), metadata: metadata.leak() };
        known.push(method);
        method
    }

    pub fn path(self) -> &'static str {
        self.path
    }
}

/// Options of a connection.
#[derive(Debug, Clone)]
pub struct Options {
    /// Time limit for connecting.
    pub connect_timeout: Duration,
    /// With calls in flight, a PING is sent after this time without any data; after the same time again, the connection
    /// is closed.
    pub keep_alive: Duration,
    /// Most calls that may be queued because of the server's stream limit; further ones fail as not sent.
    pub waiting_max: usize,
}

/// A successful response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    /// The message, with a length prefix in gRPC.
    message: Vec<u8>,
    prefix: usize,
}

impl Answer {
    /// A message without a prefix.
    pub(crate) fn of(message: Vec<u8>) -> Answer {
        Answer { message, prefix: 0 }
    }

    /// The message.
    #[inline]
    pub fn body(&self) -> &[u8] {
        &self.message[self.prefix..]
    }

    pub(crate) fn into_body(mut self) -> Vec<u8> {
        self.message.drain(..self.prefix);
        self.message
    }
}

/// Why a call failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CallError {
    /// The server certainly did not act on the call.
    NotSent {
        /// The cause.
        reason: String,
    },
    /// The connection or the stream ended, so the outcome is unknown.
    Lost {
        /// The cause.
        reason: String,
    },
    /// The server returned an error.
    Status(Box<RpcStatus>),
    /// The response is invalid.
    Protocol {
        /// What is wrong.
        reason: String,
    },
}

impl CallError {
    pub(crate) fn not_sent(reason: &str) -> CallError {
        let reason = reason.to_owned();
        CallError::NotSent { reason }
    }

    pub(crate) fn lost(reason: &str) -> CallError {
        let reason = reason.to_owned();
        CallError::Lost { reason }
    }
}

impl fmt::Display for CallError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CallError::NotSent { reason } | CallError::Lost { reason } | CallError::Protocol { reason } => {
                f.write_str(reason)
            }
            CallError::Status(status) if status.code == RpcStatus::OF_STORE => f.write_str(&status.message),
            CallError::Status(status) => write!(f, "{:?}: {}", status.grpc_code(), status.message),
        }
    }
}

impl std::error::Error for CallError {}

/// An error returned by the server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RpcStatus {
    /// The gRPC status code, never zero; [`RpcStatus::OF_STORE`] for other protocols.
    pub code: u32,
    /// The error message.
    pub message: String,
    /// The remaining metadata.
    pub metadata: Vec<(String, String)>,
}

impl RpcStatus {
    /// The code of an error that is described by its message only.
    pub const OF_STORE: u32 = u32::MAX;

    /// An error in another protocol than gRPC.
    pub fn of_store(message: impl Into<String>) -> RpcStatus {
        RpcStatus { code: RpcStatus::OF_STORE, message: message.into(), metadata: Vec::new() }
    }

    /// The same error with a metadata field, by which a codec tells its target what the error means.
    pub(crate) fn with_field(mut self, name: &str, value: &str) -> RpcStatus {
        self.metadata.push((name.to_owned(), value.to_owned()));
        self
    }

    /// The first non-empty metadata field with this name.
    pub fn field(&self, name: &str) -> Option<&str> {
        let found = self.metadata.iter().find(|(key, _)| key == name);
        found.map(|(_, value)| value.as_str()).filter(|value| !value.is_empty())
    }

    /// The status code. One that gRPC does not define is `Unknown`.
    pub fn grpc_code(&self) -> Code {
        Code::from_i32(self.code.cast_signed())
    }
}
