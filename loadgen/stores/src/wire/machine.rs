//! The state machine of a connection: gRPC, or the protocol of a codec.

use super::codec::CodecError;
use super::core::{Cancelled, Core, Sink};
use super::pipeline::Pipeline;
use super::tokens::Field;

/// One of the two state machines, which have the same interface towards the socket.
#[derive(Debug)]
pub(super) enum Machine<R> {
    Grpc(Box<Core<R>>),
    Codec(Pipeline<R>),
}

/// Calls the same method of either state machine.
macro_rules! either {
    ($machine:expr, $inner:ident => $call:expr) => {
        match $machine {
            Machine::Grpc($inner) => $call,
            Machine::Codec($inner) => $call,
        }
    };
}

impl<R> Machine<R> {
    /// Prepares the TLS handshake: see [`super::Codec::negotiate_tls`].
    pub(super) fn start_tls(&mut self, received: &[u8], plain: &mut Vec<u8>) -> Result<bool, CodecError> {
        match self {
            Machine::Grpc(_) => Ok(true),
            Machine::Codec(pipeline) => pipeline.start_tls(received, plain),
        }
    }

    /// See [`super::Codec::before_tls_records`].
    pub(super) fn before_tls_records(&mut self, received: &[u8]) -> Result<Option<usize>, CodecError> {
        match self {
            Machine::Grpc(_) => Ok(Some(0)),
            Machine::Codec(pipeline) => pipeline.before_tls_records(received),
        }
    }

    /// See [`Core::use_token`].
    pub(super) fn use_token(&mut self, field: Option<Field>) {
        if let Machine::Grpc(core) = self {
            core.use_token(field);
        }
    }

    /// The state machine that takes requests without a method.
    pub(super) fn pipeline(&mut self) -> &mut Pipeline<R> {
        match self {
            Machine::Codec(pipeline) => pipeline,
            Machine::Grpc(_) => panic!("a request without a method on a gRPC connection"),
        }
    }

    /// Whether new calls need another connection.
    pub(super) fn is_spent(&self) -> bool {
        either!(self, inner => inner.is_spent())
    }

    /// Whether there are neither open nor queued calls.
    pub(super) fn is_idle(&self) -> bool {
        either!(self, inner => inner.is_idle())
    }

    /// Whether the queue of calls is full.
    pub(super) fn is_full(&self) -> bool {
        either!(self, inner => inner.is_full())
    }

    /// Bytes to write to the socket.
    pub(super) fn outgoing(&self) -> &[u8] {
        either!(self, inner => inner.outgoing())
    }

    /// Removes `bytes` bytes from the output after they were written.
    pub(super) fn handed_over(&mut self, bytes: usize) {
        either!(self, inner => inner.handed_over(bytes));
    }

    /// Cancels a call, whose completion will never be delivered.
    pub(super) fn cancel(&mut self, number: u64) -> Cancelled {
        match self {
            Machine::Grpc(core) => core.cancel(number as u32),
            Machine::Codec(pipeline) => pipeline.cancel(number),
        }
    }

    /// Asks an unresponsive server for a sign of life, if the protocol has such a message.
    pub(super) fn ping(&mut self) {
        if let Machine::Grpc(core) = self {
            core.ping();
        }
    }

    /// Processes received bytes. After an error the connection is unusable and must be closed.
    pub(super) fn receive(&mut self, bytes: &[u8], sink: &mut impl Sink<R>) -> Result<(), CodecError> {
        match self {
            Machine::Grpc(core) => core.receive(bytes, sink).map_err(CodecError::Protocol),
            Machine::Codec(pipeline) => pipeline.receive(bytes, sink),
        }
    }

    /// See [`super::Codec::unwritable`].
    pub(super) fn unwritable(&mut self) -> Option<String> {
        match self {
            Machine::Grpc(_) => None,
            Machine::Codec(pipeline) => pipeline.unwritable(),
        }
    }

    /// The server has closed the socket.
    pub(super) fn end_of_stream(&mut self, sink: &mut impl Sink<R>) {
        if let Machine::Codec(pipeline) = self {
            pipeline.end_of_stream(sink);
        }
    }

    /// Whether the socket has no further use: see [`super::Codec::leaves_socket`].
    pub(super) fn has_left_socket(&self) -> bool {
        matches!(self, Machine::Codec(pipeline) if pipeline.has_left_socket())
    }

    /// Whether the connection goes on with a new socket.
    pub(super) fn renew_socket(&mut self) -> bool {
        match self {
            Machine::Grpc(_) => false,
            Machine::Codec(pipeline) => pipeline.renew_socket(),
        }
    }

    /// Ends the connection and all its calls.
    pub(super) fn close(&mut self, reason: &str, sink: &mut impl Sink<R>) {
        either!(self, inner => inner.close(reason, sink));
    }
}
