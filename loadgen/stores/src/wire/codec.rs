//! Protocols other than gRPC.

use std::fmt;
use std::sync::Arc;

use thiserror::Error;

use super::RpcStatus;
use crate::call::Call;

/// What a node is asked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    /// An operation.
    Call {
        /// The operation.
        call: Call,
        /// Whether a read may return the node's local state, which may be stale.
        serializable: bool,
    },
    /// The status of the node.
    Status,
}

impl Request {
    pub(crate) fn of(call: &Call, serializable: bool) -> Request {
        let call = call.clone();
        Request::Call { call, serializable }
    }
}

/// What a message from the server means.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Received {
    /// Nothing that a caller waits for.
    Nothing,
    /// The server accepts requests from now on.
    Ready,
    /// The result of a request: the answer in a form that the target decodes, or an error of the server.
    Result {
        /// The number of the request.
        number: u64,
        /// The answer or the error.
        result: Result<Vec<u8>, RpcStatus>,
    },
}

/// Why a codec gives up its connection. The text is for people.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum CodecError {
    /// The server refuses this client, and another credential or other TLS settings may help. The text names the options.
    #[error("{0}")]
    Settings(String),
    /// The server has as many connections as it allows. The text is its own.
    #[error("the server refuses the connection: {0}; pass fewer --connections")]
    Full(String),
    /// The server refuses or ends the connection for another reason.
    #[error("{0}")]
    Closed(String),
    /// The server does not follow the protocol.
    #[error("{0}")]
    Protocol(String),
}

impl CodecError {
    pub(crate) fn protocol(what: &str) -> CodecError {
        CodecError::Protocol(what.to_owned())
    }
}

/// The client's side of one connection, without I/O: requests in, bytes out, and back.
///
/// A request may take several messages in both directions, such as reading a version before a conditional write: then
/// [`Codec::decode`] appends the next message to `out`, and reports a result only at the end.
pub trait Codec: fmt::Debug + Send {
    /// Asks for TLS, in a protocol whose connections begin without it. `received` is all that the server has sent so
    /// far. Appends to `plain` what is sent unencrypted, and to `out` what follows the handshake. Returns whether the
    /// handshake comes next; otherwise this is called again when more has arrived.
    ///
    /// # Errors
    /// If the server does not agree.
    fn negotiate_tls(
        &mut self,
        _received: &[u8],
        _plain: &mut Vec<u8>,
        _out: &mut Vec<u8>,
    ) -> Result<bool, CodecError> {
        Ok(true)
    }

    /// Appends what a client sends first. Returns whether requests must wait until the server is [`Received::Ready`].
    fn open(&mut self, _out: &mut Vec<u8>) -> bool {
        false
    }

    /// Most requests that may be in flight at once.
    fn pipeline_max(&self) -> usize {
        usize::MAX
    }

    /// Appends request number `number`. Numbers increase from 0.
    fn request(&mut self, number: u64, request: &Request, out: &mut Vec<u8>);

    /// Like [`Codec::request`]. A codec that overrides it saves a copy of the operation.
    fn call(&mut self, number: u64, call: &Call, serializable: bool, out: &mut Vec<u8>) {
        self.request(number, &Request::of(call, serializable), out);
    }

    /// Reads the message at the beginning of `received`. Returns its length and its meaning, or `None` if it is
    /// incomplete.
    ///
    /// # Errors
    /// If the server does not speak this protocol, or refuses the connection. The connection is then closed.
    fn decode(&mut self, received: &[u8], out: &mut Vec<u8>)
    -> Result<Option<(usize, Received)>, CodecError>;

    /// Whether nothing was sent for a request that could change the store: it has only read so far. If the connection
    /// ends now, the request was certainly not executed.
    fn has_only_read(&self, _number: u64) -> bool {
        false
    }

    /// Abandons a request that nobody waits for any more, provided that it has only read so far. Returns whether it is
    /// abandoned: nothing more is then sent for it, and there will be no result.
    fn abandon(&mut self, _number: u64) -> bool {
        false
    }

    /// The protocol of a second connection, for a node that answers questions about itself only there. The answer to [`Request::Status`] is
    /// appended to this connection's answer, and is left out if the node does not give it.
    fn more_status(&self) -> Option<NewCodec> {
        None
    }

    /// Tells the codec the address (host:port) of its connection, before anything else.
    fn connects_to(&mut self, _address: &str) {}

    /// Reads what a server sends in plain text after the client has begun the TLS handshake. `received` is all that has arrived since.
    /// Returns where the records of TLS begin, or `None` if that is not known yet. `out` follows the handshake.
    fn before_tls_records(
        &mut self,
        _received: &[u8],
        _out: &mut Vec<u8>,
    ) -> Result<Option<usize>, CodecError> {
        Ok(Some(0))
    }

    /// Why nothing was appended for the last request, if so. The connection then ends, and the request counts as not sent.
    fn unwritable(&mut self) -> Option<String> {
        None
    }

    /// The server has closed the socket. Returns the meaning of a message that ends with the socket.
    fn end_of_stream(&mut self, _out: &mut Vec<u8>) -> Option<Received> {
        None
    }

    /// Whether the message that was just decoded was the last one on its socket. What the codec has appended for it, and all further
    /// requests, are then sent on a new socket. Only for a protocol without a greeting, and with one request at a time.
    fn leaves_socket(&self) -> bool {
        false
    }

    /// Forgets the request in flight, for which nobody waits any more, if the protocol cancels a request by closing the
    /// socket. Returns whether it does; see [`Codec::leaves_socket`].
    fn interrupt(&mut self) -> bool {
        false
    }
}

/// Creates the codec of a new connection.
#[derive(Clone)]
pub struct NewCodec {
    create: Arc<dyn Fn() -> Box<dyn Codec> + Send + Sync>,
    pub(super) turns_away: Arc<dyn Fn(&RpcStatus) -> bool + Send + Sync>,
}

impl NewCodec {
    /// Each connection calls `create` once.
    pub fn new(create: impl Fn() -> Box<dyn Codec> + Send + Sync + 'static) -> NewCodec {
        NewCodec { create: Arc::new(create), turns_away: Arc::new(|_| false) }
    }

    /// The errors for which `turns_away` holds end the [`Tenure`](super::Tenure) of a socket.
    pub(crate) fn replaced_after(
        self,
        turns_away: impl Fn(&RpcStatus) -> bool + Send + Sync + 'static,
    ) -> NewCodec {
        let turns_away = Arc::new(turns_away);
        NewCodec { turns_away, ..self }
    }

    pub(super) fn create(&self) -> Box<dyn Codec> {
        (self.create)()
    }
}

impl fmt::Debug for NewCodec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("NewCodec")
    }
}
